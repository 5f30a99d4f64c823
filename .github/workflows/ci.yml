# This workflow passes actionlint, but has never run on GitHub.
name: CI

on:
  push:
    branches: [main]
    tags: ["v[0-9]*"]
  pull_request:
  release:
    types: [published]
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:
    inputs:
      site:
        description: Publish the manual on GitHub Pages, instead of running the long checks
        type: boolean

permissions:
  contents: read

env:
  # Mounts, systemd hosts and Podman need a privileged container. The damage tests copy data directories to /dev/shm.
  IN_DEBIAN: >-
    docker run --rm --init --privileged --cgroupns=host --shm-size=1g --volume ${{ github.workspace }}:/src
    --workdir /src --volume ${{ github.workspace }}/../micromamba:/usr/local/bin/micromamba debian:12 .ci/bootstrap

jobs:
  check:
    if: ${{ !inputs.site && github.event_name != 'release' }}
    strategy:
      fail-fast: false
      matrix:
        # Every change gets the quick checks. The long ones are split so that each fits a job's time and disk.
        command: >-
          ${{ fromJSON(contains(fromJSON('["push", "pull_request"]'), github.event_name) && '[".ci/run"]' || '[
            ".ci/extended long advisories",
            ".ci/extended future oldest",
            ".ci/extended seeds mutants damage torture porcupine fuzz counts",
            ".ci/extended clients openapi alerts witness systemd container bench",
            ".ci/extended migration",
            ".ci/extended upgrade",
            ".ci/extended artifacts"
          ]') }}
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the migration and upgrade tests build earlier releases from history
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: ${{ github.workspace }}/../micromamba
      - if: endsWith(matrix.command, 'migration')
        uses: actions/cache@v5
        with:
          path: target/releases
          key: releases-${{ hashFiles('tests/releases/build') }}
      - run: ${{ env.IN_DEBIAN }} ${{ matrix.command }}

  dockerfile:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' && !inputs.site
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: docker build --tag raftbank .
      - run: docker run --rm --entrypoint bankctl raftbank --version

  artifacts:
    if: github.event_name == 'push' && github.ref_type == 'tag'
    runs-on: ubuntu-latest
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Check that the tag names the version in Cargo.toml
        run: grep --fixed-strings --line-regexp "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: ${{ github.workspace }}/../micromamba
      - run: ${{ env.IN_DEBIAN }} .ci/extended artifacts damage torture porcupine systemd migration
      - uses: actions/upload-artifact@v6
        with:
          name: artifacts
          path: target/artifacts
          if-no-files-found: error

  # This job and the next may write. They have no checkout, so neither the project's code nor a dependency's runs there.
  draft:
    needs: [check, artifacts]
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: artifacts
      - run: sha256sum --check SHA256SUMS
      - name: Attach the files to a draft release
        run: |
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "raftbank ${GITHUB_REF_NAME#v}" \
            --notes "CHANGELOG.md has the changes and the upgrade steps." ./*

  # Runs once the owner has published the draft, and pushes the very image that was attached to it.
  image:
    if: github.event_name == 'release'
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: read
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - run: gh release download "$GITHUB_REF_NAME"
      - run: sha256sum --check SHA256SUMS
      - name: Push the image
        run: |
          version=${GITHUB_REF_NAME#v}
          image=ghcr.io/${GITHUB_REPOSITORY,,}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker load --input "raftbank-$version-image.tar"
          for arch in amd64 arm64; do
            docker tag "localhost/raftbank:$version-$arch" "$image:$version-$arch"
            docker push "$image:$version-$arch"
          done
          docker manifest create "$image:$version" "$image:$version-amd64" "$image:$version-arm64"
          docker manifest push "$image:$version"

  site:
    if: inputs.site
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: read
      pages: write
      id-token: write
    environment: github-pages
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          environment-name: site
          create-args: mdbook=0.5.2
      - run: micromamba run --name site mdbook build
        shell: bash -el {0}
      - uses: actions/upload-pages-artifact@v5
        with:
          path: target/site
      - uses: actions/deploy-pages@v5

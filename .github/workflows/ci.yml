# This workflow passes actionlint, but has never run on GitHub.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

env:
  # As root on Debian 12, the scripts install what they need. Mounts and systemd hosts need a privileged container.
  IN_DEBIAN: >-
    docker run --rm --privileged --cgroupns=host --volume ${{ github.workspace }}:/src --workdir /src
    --volume ${{ github.workspace }}/../micromamba:/usr/local/bin/micromamba
    --env GIT_CONFIG_COUNT=1 --env GIT_CONFIG_KEY_0=safe.directory --env GIT_CONFIG_VALUE_0=/src
    rust:1.95-bookworm

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        # Every change gets the quick checks. The long ones are split so that each fits a job's time and disk.
        command: >-
          ${{ fromJSON(contains(fromJSON('["push", "pull_request"]'), github.event_name) && '[".ci/run"]' || '[
            ".ci/extended long advisories",
            ".ci/extended future busy oldest",
            ".ci/extended seeds mutants damage torture porcupine fuzz counts",
            ".ci/extended openapi alerts witness systemd container bench",
            ".ci/extended upgrade"
          ]') }}
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases from history
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: ${{ github.workspace }}/../micromamba
      - run: ${{ env.IN_DEBIAN }} sh -c 'rustup component add clippy rustfmt && ${{ matrix.command }}'

  image:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - run: docker build --tag raftbank .
      - run: docker run --rm --entrypoint bankctl raftbank --version

# shellcheck shell=bash
# A release's archive and package on a blank host: the commands of the downloads page, then the README's for systemd.

# downloads_block HEADING: the commands below a heading of the downloads page.
downloads_block() { sed -n "/^## $1\$/,/^#/s/^    //p" "$REPO/docs/guide/downloads.md" | grep .; }

has_no_compiler() {
  as_root n1 '! command -v cargo rustc cc python3' && on n1 sed -n 's/^PRETTY_NAME=//p' /etc/os-release
}
archive_runs_the_demo() {
  local commands since
  commands=$(downloads_block "Run the demo") &&
    cp "$ARTIFACTS"/{SHA256SUMS,raftbank-*-x86_64-linux.tar.gz} "$STAGE" &&
    on_machine 'useradd --create-home guest; cp /mnt/SHA256SUMS /mnt/raftbank-*.tar.gz /home/guest' || return 1
  since=$(milliseconds)
  quietly on n1 runuser --user guest -- bash -ec "cd; $commands" && echo "$(($(milliseconds) - since)) ms"
}

download_suite() {
  # shellcheck disable=SC2034 # read by logs and under_load
  local HOSTS=n1 NODES=n1
  must "a blank host boots" blank n1
  must "it has no compiler" has_no_compiler
  check "an ordinary user unpacks the archive and runs the demo" archive_runs_the_demo
  must "README: three nodes are installed" readme_sets_up_the_machine new
  must "README: money moves" machine_readme 2
  must "the gateway serves" gateway_starts_for_load
  must "README: a partition and kill -9, under load" with_http_load machine under_load machine_readme 3
  check "only one node was killed" until_true only_n2_was_restarted
  check "doctor is content" until_true machine_is_healthy
  must "all is back after a reboot" machine_reboots
  check "nothing is lost" nothing_lost n1
}

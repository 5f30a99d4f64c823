# shellcheck shell=bash
# A cluster that was set up from bundles is upgraded under load with nobody to answer dpkg. Every host goes back on its
# own data, and forward again. The older package has this build's programs under a lower version number.

old_cluster_is_installed() {
  local name
  install_everywhere && quietly as_root n1 'bankctl cluster new bank n1=10.77.0.11 n2=10.77.0.12 n3=10.77.0.13' &&
    cp -r "$(host root n1)/root/bank" "$STAGE/unattended" || return 1
  for name in $NODES; do install_bundle "$name" "unattended/$name.bundle" || return 1; done
  until_true all_serve && money_moves && on n2 sed -i 's/^token_requests_per_second = 0/&  # ours/' /etc/raftbank/httpd.toml
}
configuration() {
  local name
  for name in $NODES; do
    on "$name" find /etc/raftbank -type f ! -path '*/memberships/*' -printf "$name %M %u:%g %T@ %s %p\n" | sort || return 1
  done
}
# keeps_configuration CMD...
keeps_configuration() {
  local before
  before=$(configuration) && "$@" && diff <(echo "$before") <(configuration)
}
gateway_runs_the_new_program() {
  local pid
  pid=$(property n1 raftbank-httpd MainPID)
  on n1 test "/proc/$pid/exe" -ef /usr/bin/raftbank-httpd && on n1 raftbank-httpd --version
}
# dpkg asks only about conffiles.
has_no_conffiles() { refused dpkg-deb -I "$STAGE/deb/new.deb" conffiles 2>/dev/null; }
rolls_back_in_place() {
  local name
  for name in $NODES; do
    apt_install "$name" --allow-downgrades /mnt/deb/old.deb && until_true all_serve &&
      on "$name" test "/proc/$(property "$name" raftbankd MainPID)/exe" -ef /usr/bin/raftbankd || return 1
  done
}
others_go_forward_again() { upgrade_one n1 && until_true all_serve && upgrade_one n3 && until_true all_serve; }
doctor_finds_an_unfinished_upgrade() {
  local unit
  quietly on n2 dpkg --unpack /mnt/deb/new.deb || return 1
  for unit in raftbankd raftbank-relayd raftbank-httpd; do
    has_problem n2 unit.program "$unit.service" || { on n2 bankctl doctor; return 1; }
  done
}
deleted_file_stays_deleted() {
  on n3 systemctl disable --now --quiet raftbank-relayd && on n3 rm /etc/raftbank/relayd.toml &&
    apt_install n3 --reinstall /mnt/deb/new.deb && on n3 test ! -e /etc/raftbank/relayd.toml
}
purge_keeps_only_the_ledger() {
  apt_away n3 purge && [ "$(on n3 ls -A /etc/raftbank)" = memberships ] && on n3 test -f /var/lib/raftbank/n3/meta
}
samples_are_installed() {
  apt_install n3 /mnt/deb/new.deb && diff -r -x node.key -x memberships "$REPO/etc" "$(host root n3)/etc/raftbank" &&
    [ "$(on n3 stat -c '%a %G' /etc/raftbank/genesis.toml)" = "640 raftbank" ]
}

unattended_suite() {
  # shellcheck disable=SC2034 # read by logs and rolling_upgrade
  local HOSTS=$NODES
  check "the package has no conffiles" has_no_conffiles
  must "three blank hosts boot" blank n1 n2 n3
  must "the older package sets them up" old_cluster_is_installed
  must "its gateway serves" gateway_starts_for_load
  must "a rolling upgrade under load changes no file" keeps_configuration with_http_load unattended rolling_upgrade
  check "the gateway was upgraded with its host" gateway_runs_the_new_program
  must "nor does a rollback" keeps_configuration with_http_load back under_load rolls_back_in_place
  must "two hosts go forward again" under_load others_go_forward_again
  check "doctor finds the programs that an unfinished upgrade leaves running" doctor_finds_an_unfinished_upgrade
  must "its remedy finishes the upgrade" keeps_configuration quietly on n2 dpkg --configure -a </dev/null
  check "doctor is content" until_true doctor_is_content
  check "nothing is lost" nothing_lost n2
  check "every node's books verify" verify_all
  check "an upgrade does not recreate a deleted file" deleted_file_stays_deleted
  check "a purge keeps only the ledger and the record of memberships" purge_keeps_only_the_ledger
  check "a new installation gets the samples" samples_are_installed
}

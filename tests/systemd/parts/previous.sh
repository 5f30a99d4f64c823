# shellcheck shell=bash
# From the previous release's package (--old) to this one and back, one host at a time, following the installation guide.
# That release's own `bankctl` sets the cluster up.

previous_installs() { quietly on "$1" dpkg -i /mnt/deb/old.deb; }
previous_bundle() { install_bundle "$1" "previous/$1.bundle"; }
previous_sets_up() {
  dpkg-deb -x "$STAGE/deb/old.deb" "$STAGE/previous-package" || return 1
  quietly "$STAGE/previous-package/usr/bin/bankctl" cluster new "$STAGE/previous" n1=10.77.0.11 n2=10.77.0.12 n3=10.77.0.13 &&
    in_parallel previous_installs n1 n2 n3 && in_parallel previous_bundle n1 n2 n3 && until_true all_serve
}

# previous_pays AT ID: a payment commits within the bound.
previous_pays() { until_true ctl "$1" credit alice 1 --id "$2" && echo "$2" >>"$STAGE/acknowledged"; }

# switch_to FILE NAME: the host's services run the programs of that package afterwards.
switch_to() {
  local unit
  apt_install "$2" --allow-downgrades --reinstall "/mnt/deb/$1.deb" || return 1
  for unit in raftbankd raftbank-relayd raftbank-httpd; do
    on "$2" systemctl is-enabled --quiet "$unit" || continue
    on "$2" sh -c "[ \$(readlink /proc/$(property "$2" "$unit" MainPID)/exe) -ef /usr/bin/$unit ]" ||
      { echo "$2: $unit does not run the installed program"; return 1; }
  done
}

says_unfinished() {
  on "$1" bankctl "$2" 2>&1 | tr -s ' \n' ' ' >"$STAGE/said"
  was_said "two different releases are running" || return 1
  if sed 's/do not recover//g' "$STAGE/said" | grep -E 'recover|refound|replace'; then return 1; fi
}

recovery_is_refused() {
  local before; before=$(property n1 raftbankd MainPID)
  refused as_root n1 "bankctl cluster recover --lost n2,n3 --yes" >"$STAGE/said" 2>&1 && was_said "release" &&
    [ "$(property n1 raftbankd MainPID)" = "$before" ]
}

# The old node keeps running, and the new `bankctl` cannot talk to it.
doctor_explains_a_rejected_configuration() {
  on n3 sed -i.good 's/^id = .*/&\noutdated = 1/' /etc/raftbank/raftbankd.toml || return 1
  refused apt_install n3 --allow-downgrades --reinstall /mnt/deb/new.deb >/dev/null || { echo "apt-get did not fail"; return 1; }
  refused on n3 bankctl doctor >"$STAGE/said" 2>&1 && was_said outdated && was_said "protocol version 1" || return 1
  on n3 mv /etc/raftbank/raftbankd.toml.good /etc/raftbank/raftbankd.toml && noted on n3 dpkg --configure -a
}

previous_suite() {
  must "three blank hosts boot" blank n1 n2 n3
  must "the previous release sets up a cluster" previous_sets_up
  must "an account is opened" noted ctl n1 open alice
  must "n1 is upgraded" switch_to new n1
  check "the old majority pays" previous_pays n2 old-majority
  check "status on n1 says that the upgrade is unfinished" until_true says_unfinished n1 status
  check "doctor on n1 says so too" until_true says_unfinished n1 doctor
  check "n1 refuses a recovery" recovery_is_refused
  must "doctor explains an upgrade that the configuration has stopped" doctor_explains_a_rejected_configuration
  check "the new majority pays" previous_pays n3 new-majority
  must "n2 is upgraded" switch_to new n2
  check "all serve" until_true all_serve
  for name in n2 n1 n3; do must "$name is rolled back" switch_to old "$name"; done
  check "the old release pays again" previous_pays n1 rolled-back
  for name in n3 n2 n1; do must "$name is upgraded again" switch_to new "$name"; done
  check "the new release pays again" previous_pays n1 upgraded
  check "doctor finds no problem" until_true doctor_is_content
  check "nothing is lost" nothing_lost n1
  check "every node's books verify" verify_all
}

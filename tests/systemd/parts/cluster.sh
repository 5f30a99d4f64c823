# shellcheck shell=bash
# The installation guide's set-up, command by command, and the ways in which a member could return with an empty disk.

# commands_block FILE SECTION N: the Nth block of commands in that section of a page.
commands_block() {
  awk -v wanted="$3" -v heading="## $2" '/^## / { inside = $0 == heading }
    inside && /^    / { if (!open) count++; open = 1; if (count == wanted) { print substr($0, 5); found = 1 }; next }
    { open = 0 }
    END { exit !found }' "$REPO/$1"
}
setup_block() { commands_block docs/guide/installation.md "Set up a cluster" "$1"; }
# setup_for NAME N: that block, with the name and address of NAME in place of n1's.
setup_for() { setup_block "$2" | sed "s/n1\.bundle/$1.bundle/; s/@10\.0\.0\.11:/@10.0.0.$(octet "$1"):/"; }

# The hosts have no SSH server, so this stands in for `scp FILE... root@10.0.0.1N:`.
scp() {
  local to=${*: -1} root
  to=${to#root@10.0.0.1}
  root=$(host root "n${to%:}") && cp -p "${@:1:$#-1}" "$root/root/"
}
# at_desk SCRIPT: runs the guide's commands on the operator's machine.
at_desk() (cd "$STAGE/desk" && eval "${1//$'\n'/ \&\& }")

guide_defines_the_cluster() {
  local name desk=$STAGE/desk
  for name in $NODES; do host near "$name" ip address add "10.0.0.$(octet "$name")/24" dev eth0 || return 1; done
  # The real build-deb has already run, so its stand-in only puts the results where it leaves them.
  mkdir -p "$desk"/{packaging,target/{debian,dist}} || return 1
  printf '#!/bin/sh\nln -s ../../../deb/new.deb target/debian/raftbank_1_all.deb && ln -s %s target/dist/\n' \
    "$STAGE/package/usr/bin/bankctl" >"$desk/packaging/build-deb"
  chmod +x "$desk/packaging/build-deb" && quietly at_desk "$(setup_block 1)" || return 1
  # An operator who ignores the advice to keep no copy.
  cp -r "$desk/bank" "$STAGE/kept"
}
# n1 also gets the options for remote clients.
guide_installs() {
  local options=""
  if [ "$1" = n1 ]; then
    options=$(grep -o -- '--listen [^`]*' "$REPO/docs/guide/installation.md") && balancer_certificate n1 10.0.0.11 &&
      as_root n1 'cp /mnt/n1.crt fullchain.pem; cp /mnt/n1.key privkey.pem' || return 1
  fi
  at_desk "$(setup_for "$1" 2)" || return 1
  # A port that the gateway cannot use must not cost the bundle.
  [ -z "$options" ] || refused as_root "$1" "$(setup_for "$1" 3) ${options/:8645/:443}" >/dev/null 2>&1 || return 1
  quietly as_root "$1" "$(setup_for "$1" 3) $options"
}
remote_client_is_served() {
  local token; token=$(on n1 raftbank-httpd token add remote --role read 2>/dev/null | grep -o '[^ ]*$' | tail -n 1)
  until_true host near n2 curl -sSf -m 5 --noproxy '*' --cacert "$STAGE/n1.crt" -H "Authorization: Bearer $token" \
    https://10.0.0.11:8645/v1/accounts/alice
}
guide_kills_the_node() {
  local pid; pid=$(property n1 raftbankd MainPID)
  quietly as_root n1 "$(setup_block 5)" && [ "$(property n1 raftbankd MainPID)" != "$pid" ] && until_true all_serve
}

units_run() {
  local name
  for name in $NODES; do
    # shellcheck disable=SC2016 # expanded on the host
    as_root "$name" 'for unit in raftbankd raftbank-relayd raftbank-httpd raftbank-backup.timer; do
      systemctl is-enabled --quiet $unit; systemctl is-active --quiet $unit; done' || { echo "$name"; return 1; }
  done
}
configuration_keeps_its_comments() {
  local file
  for file in raftbankd.toml relayd.toml httpd.toml; do
    diff <(grep '^#' "$REPO/etc/$file") <(on n1 grep '^#' "/etc/raftbank/$file") || return 1
  done
}
# gateway_answers TOKEN ADDRESS
gateway_answers() { host near n3 curl -sSf -m 5 --noproxy '*' -H "Authorization: Bearer $1" "http://$2:8645/v1/accounts/alice"; }
gateway_serves_only_loopback() {
  local token; token=$(on n3 raftbank-httpd token add reader --role read 2>/dev/null | grep -o '[^ ]*$' | tail -n 1)
  until_true gateway_answers "$token" 127.0.0.1 && refused gateway_answers "$token" 10.0.0.13 2>/dev/null
}
keys_file_verifies_a_backup() {
  quietly on n2 systemctl start raftbank-backup && quietly on n2 bankctl backup verify /var/backups/raftbank --keys /mnt/kept/keys.txt
}
survives_a_power_failure() { host crash n2 && up_again n2 && host wait n2 >/dev/null && until_true has_balance n2 alice 12.50; }

# n1 and n2 are installed and commit. n2 stops, and only then is n3 installed.
n3_never_meets_n2() {
  quietly as_root n3 "$(sed -n '/^### Start over/,/^## /s/^    //p' "$REPO/docs/guide/installation.md" | sed 's|/n1 |/n3 |')" &&
    new_cluster second n1=10.0.0.11 n2=10.0.0.12 n3=10.0.0.13 || return 1
  install_bundle n1 second/n1.bundle && install_bundle n2 second/n2.bundle && until_true serves n1 >/dev/null &&
    lose_data n2 && install_bundle n3 second/n3.bundle && on n1 systemctl stop raftbankd
}
single_member_serves() { new_cluster single n2=10.0.0.12 && install_bundle n2 single/n2.bundle && until_true serves n2; }
# As after an upgrade from a release that kept no record. The service must write it from within its sandbox.
service_records_its_membership() {
  as_root n2 'rm /etc/raftbank/memberships/*; systemctl restart raftbankd' && until_true serves n2 >/dev/null &&
    [ -n "$(on n2 ls /etc/raftbank/memberships)" ]
}
# The reboot makes the relay forget whom it has met.
init_is_refused_after_a_reboot() {
  on n2 sync && host crash n2 && up_again n2 && host wait n2 >/dev/null || return 1
  refused on n2 raftbankd --init 2>"$STAGE/said" && was_said "has already been a member" &&
    refused on n2 test -e /var/lib/raftbank/n2
}
reinstall_package() { quietly on "$1" dpkg --purge raftbank && install_package "$1"; }

cluster_suite() {
  local name
  must "three blank hosts boot" blank n1 n2 n3
  must "guide: the cluster is defined" guide_defines_the_cluster
  must "guide: the three machines are installed" in_parallel guide_installs n1 n2 n3
  check "guide: the originals are deleted" at_desk "$(setup_block 4) && [ \"\$(ls bank)\" = keys.txt ]"
  must "guide: systemd repairs a kill -9" guide_kills_the_node
  check "install has deleted the bundle" refused on n1 test -e /root/n1.bundle
  check "the units are enabled and active" units_run
  check "the configuration keeps its comments" configuration_keeps_its_comments
  must "money moves" quietly as_root n1 'bankctl open alice; bankctl credit alice 12.50'
  check "the gateway of n1 serves a remote client over TLS" remote_client_is_served
  check "that of n3 serves only loopback" gateway_serves_only_loopback
  check "the keys file verifies a backup" keys_file_verifies_a_backup
  check "doctor finds no problem" doctor_is_content
  check "a member survives a power failure" survives_a_power_failure

  # The other relays' machines are lost, and the survivor has no relay to speak through.
  must "n3 stops its relay" on n3 systemctl stop raftbank-relayd
  must "two of three machines are replaced" blank_with_package n1 n2
  for name in n1 n2; do
    check "the survivor stops the bundle of $name" install_is_refused "$name" "kept/$name.bundle" member_known
  done

  must "a new cluster has a member that never met n2" n3_never_meets_n2
  check "the record stops the bundle of n2" install_is_refused n2 second/n2.bundle bundle_used
  must "n2's machine is replaced" blank_with_package n2
  must "the member that has met n2 returns" on n1 systemctl start raftbankd
  check "that member stops the bundle of n2" install_is_refused n2 second/n2.bundle member_known
  must "that cluster is stopped" eval 'host crash n1 && host crash n3'

  must "a short-lived bundle is written" new_cluster expired n2=10.0.0.12 --expires-in 1s
  must "a cluster of one serves" single_member_serves
  must "its service records the membership" service_records_its_membership
  must "it loses its disk" lose_data n2
  check "the record stops its bundle" install_is_refused n2 single/n2.bundle bundle_used
  check "--init does not recreate it after a reboot" init_is_refused_after_a_reboot
  must "the package is purged and installed again" reinstall_package n2
  check "the record still stops its bundle" install_is_refused n2 single/n2.bundle bundle_used
  check "expiry stops a bundle without a record" install_is_refused n2 expired/n2.bundle bundle_expired
}

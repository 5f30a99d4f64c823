# shellcheck shell=bash
# A cluster of the older package (--old, from 0.7.0 on) is upgraded under load. It then repairs a range, promotes a
# learner, and rebuilds a member from copied files. The older package must run on the files that these leave behind.

install_old_package() { quietly on "$1" dpkg -i /mnt/deb/old.deb; }

# index_salt NAME: the seventh field in the seal of a segment. Merges keep it, and a rebuild draws a new one.
index_salt() { cat "$(disk "$1")/$1"/index/*/seal 2>/dev/null | awk 'NF >= 8 { print $7 }' | sort -u; }

# switch_package FILE: installs the package on one host after the other. Each node must keep its index.
switch_package() {
  local name before
  for name in $NODES; do
    before=$(index_salt "$name")
    [ -n "$before" ] && apt_install "$name" --allow-downgrades "/mnt/deb/$1" &&
      until_true all_serve >/dev/null &&
      on "$name" test "/proc/$(property "$name" raftbankd MainPID)/exe" -ef /usr/bin/raftbankd || return 1
    [ "$(index_salt "$name")" = "$before" ] || { echo "$name has a new index"; return 1; }
    as_root "$name" '! journalctl -q -o cat -u raftbankd | grep -E "rebuilt|discarding"' || return 1
  done
  on n1 raftbankd --version
}

needs_no_finalize() {
  ctl n1 upgrade | python3 -c 'import json, sys
upgrade = json.load(sys.stdin)
sys.exit(upgrade["level"] != upgrade["supported"])'
}

rebuild_from_a_copy() {
  copy_files n1 "$(disk n2)/copy" && lose_data n2 &&
    rebuild_member n1 n2 --from /var/lib/raftbank/copy &&
    as_root n2 'find /var/lib/raftbank/copy -type f -links 2 | grep -c .'
}

# The first payment is in the range that n1 has repaired and n2 has copied.
every_node_leads_and_knows_the_first_payment() {
  local name
  for name in $NODES; do
    quietly ctl "$name" lead "$name" && quietly ctl "$name" deposit bob 1 &&
      ctl "$name" transfer alice bob 1 --id first-1 | grep -F '"duplicate":true' >/dev/null || return 1
  done
}

backup_continues() { quietly on n1 systemctl start raftbank-backup && quietly on n1 systemctl start raftbank-backup-verify; }

rollback_suite() {
  local NODES=$NODES
  # shellcheck disable=SC2034 # read by logs
  local HOSTS="n1 n2 n3 n4"
  local name
  must "four blank hosts boot" blank n1 n2 n3 n4
  must "three get the older package" in_parallel install_old_package n1 n2 n3
  must "all get small log ranges" in_parallel use_small_ranges n1 n2 n3 n4
  must "the older package defines a cluster" quietly as_root n1 \
    'bankctl cluster new bank n1=10.77.0.11 n2=10.77.0.12 n3=10.77.0.13'
  cp -r "$(host root n1)/root/bank" "$STAGE/rollback"
  for name in $NODES; do must "$name is installed" install_bundle "$name" "rollback/$name.bundle"; done
  must "money moves" money_moves
  must "ranges are sealed" seal_ranges n1
  must "its gateway serves" released_gateway_starts
  check "it makes a backup" backup_continues

  must "a rolling upgrade under load keeps every index" with_http_load forward under_load switch_package new.deb
  check "there is nothing to finalize" needs_no_finalize
  check "the new package continues the backup" backup_continues
  must "old history is damaged on n1" damage_history n1
  must "n1 repairs it" has_repaired n1
  must "n4 gets the new package" install_package n4
  must "n4 is added as a standby" add_standby
  must "n4 replaces n3" standby_takes_over
  must "n3 is retired" on n3 systemctl stop raftbankd
  NODES="n1 n2 n4"
  must "n2 is rebuilt from a copy of n1's files" rebuild_from_a_copy
  check "n2 keeps its old key, although its data was gone" as_root n2 'ls /etc/raftbank/node.key.old-*'

  must "a rollback under load keeps every index" with_http_load backward under_load switch_package old.deb
  check "the voters are still n1, n2 and n4" voters_are n1 n1 n2 n4
  check "every node can lead, and knows the first payment" every_node_leads_and_knows_the_first_payment
  check "the older package verifies every node's books" verify_all
  check "the older package continues the backup" backup_continues
  check "its doctor is content" until_true doctor_is_content

  must "a second upgrade under load keeps every index" with_http_load again under_load switch_package new.deb
  check "every node's books verify" verify_all
  for name in $NODES; do check "nothing is lost on $name" nothing_lost "$name"; done
}

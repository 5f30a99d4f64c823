# shellcheck shell=bash
# Loses every disk and key, then restores from the timer's backup and grows to three, following docs/guide/backup.md.

timer_backs_up() {
  on n1 systemctl enable --now --quiet raftbank-backup.timer || return 1
  on n1 systemctl list-timers --no-legend | grep raftbank-backup.service >/dev/null || { echo "no timer is set"; return 1; }
  on n1 systemctl start raftbank-backup.service || { on n1 journalctl --no-pager -n 5 -u raftbank-backup; return 1; }
  on n1 bankctl status | grep '^backup  *finished'
}
# The service must be able to continue after an increment that root has added.
root_and_timer_take_turns() {
  load_start n2 n3
  sleep 1
  on n1 bankctl backup /var/backups/raftbank >/dev/null || return 1
  load_stop && load_sum && on n1 systemctl start raftbank-backup.service
}
backup_leaves_the_machine() {
  on n1 sh -c 'bankctl keys >/root/keys.txt' && mkdir "$STAGE/offsite" || return 1
  cp -r "$(host root n1)/var/backups/raftbank" "$(host root n1)/root/keys.txt" "$STAGE/offsite/" &&
    on relay bankctl backup verify /mnt/offsite/raftbank --keys /mnt/offsite/keys.txt | grep increments
}
all_machines_are_replaced() {
  local name
  for name in $NODES; do
    host lose "$name" && disk_unmount "$name" && disk_make "$name" && up_again "$name" || return 1
  done
  for name in $NODES; do
    [ "$(host wait "$name")" = running ] && apt_install "$name" /mnt/deb/new.deb && name_and_relays "$name" 10.77.0.10 || return 1
  done
}
restore_first_member() {
  on n1 bankctl restore /mnt/offsite/raftbank --config /etc/raftbank/raftbankd.toml --keys /mnt/offsite/keys.txt >"$STAGE/said" 2>&1 ||
    { cat "$STAGE/said"; return 1; }
  on relay sh -c 'rm /var/lib/raftbank-relay/members && systemctl restart raftbank-relayd' || return 1
  copy relay n1 /etc/raftbank/relay.secret && on n1 systemctl enable --now --quiet raftbankd && until_true serves n1
}
grow_to_three() { let_in n2 && let_in n3 && are n1 n1 n2 n3; }
doctor_accepts_the_restored_node() {
  local said
  said=$(on n1 bankctl doctor)
  refused grep -E '^(problem|warning) +(config|data|node|cluster)\.' <<<"$said"
}

backup_suite() {
  must "the timer's service takes a backup" timer_backs_up
  check "root and the service take turns under load" root_and_timer_take_turns
  must "a copy verifies on another machine" backup_leaves_the_machine
  must "all machines are lost and replaced" all_machines_are_replaced
  must "the first member is restored with a new key" restore_first_member
  check "the cluster grows to three" grow_to_three
  check "nothing is lost" nothing_lost n3
  check "every node's books verify" verify_all
  check "doctor accepts the restored node" doctor_accepts_the_restored_node
  check "the restored cluster is backed up" timer_backs_up
}

# shellcheck shell=bash
# The backup timers, and a restore without bundles that keeps the old relay, following docs/guide/backup.md.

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
  on n1 sh -c 'umask 077; bankctl backup /var/backups/raftbank' >/dev/null || return 1
  load_stop && load_sum || return 1
  [ -z "$(on n1 find /var/backups/raftbank ! -user raftbank)" ] || { echo "root has kept files"; return 1; }
  on n1 systemctl start raftbank-backup.service
}
service_repairs_what_root_kept() {
  on n1 sh -c 'cd /var/backups/raftbank && chown -R root:root ./* && chmod -R go= ./*' || return 1
  on n1 systemctl start raftbank-backup.service
}
# verification_is LEVEL: runs the service, and compares what doctor says then.
verification_is() {
  local said
  on n1 systemctl start raftbank-backup-verify.service 2>/dev/null || [ "$1" = problem ] ||
    { on n1 journalctl --no-pager -n 5 -u raftbank-backup-verify; return 1; }
  said=$(on n1 bankctl doctor) || true
  grep -E "^$1 +data.backup_verified" <<<"$said" || { echo "$said"; return 1; }
}
timer_verifies() { on n1 systemctl is-active --quiet raftbank-backup-verify.timer && verification_is ok; }
damage_is_reported_until_repaired() {
  local file result=0
  file=$(on n1 sh -c 'ls /var/backups/raftbank/*/000001/keys.txt') || return 1
  # The size stays, so only a verification notices.
  on n1 sh -c "cp $file /root/intact && tr a b </root/intact >$file" || return 1
  verification_is problem || result=1
  on n1 cp /root/intact "$file" && verification_is ok && return $result
}
verification_follows_the_directory() {
  local dropin=/etc/systemd/system/raftbank-backup.service.d result=0
  on n1 sh -c "install -d -o raftbank /srv/other && mkdir -p $dropin &&
    printf '[Service]\nEnvironment=BACKUP_DIR=/srv/other\nReadWritePaths=/srv/other\n' >$dropin/other.conf &&
    systemctl daemon-reload && systemctl start raftbank-backup.service" || return 1
  on n1 sh -c 'rm /srv/other/*/000001/keys.txt' && verification_is problem || result=1
  on n1 sh -c "rm -r $dropin /srv/other && systemctl daemon-reload && systemctl start raftbank-backup.service" &&
    verification_is ok && return $result
}
timers_stop_together() {
  on n1 systemctl disable --now --quiet raftbank-backup.timer &&
    until_true refused on n1 systemctl is-active --quiet raftbank-backup-verify.timer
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
  # The hosts' disks are small.
  said=$(on n1 bankctl doctor | grep -v 'cluster.space .* short of disk space')
  refused grep -E '^(problem|warning) +(config|data|node|cluster)\.' <<<"$said"
}

backup_suite() {
  must "the timer's service takes a backup" timer_backs_up
  check "root and the service take turns under load" root_and_timer_take_turns
  check "the service repairs files that root has kept" service_repairs_what_root_kept
  check "the second timer verifies the backup" timer_verifies
  check "doctor reports a damaged backup until it is repaired" damage_is_reported_until_repaired
  check "verification follows BACKUP_DIR" verification_follows_the_directory
  check "both timers stop together" timers_stop_together
  must "a copy verifies on another machine" backup_leaves_the_machine
  must "all machines are lost and replaced" all_machines_are_replaced
  must "the first member is restored with a new key" restore_first_member
  check "the cluster grows to three" grow_to_three
  check "nothing is lost" nothing_lost n3
  check "every node's books verify" verify_all
  check "doctor accepts the restored node" doctor_accepts_the_restored_node
  check "the restored cluster is backed up" timer_backs_up
}

# shellcheck shell=bash
# Backs up, copies off-site, loses every machine, restores, grows to three, and backs up and copies again, with the
# commands of docs/guide/backup.md and runbook.md.

# guide_block PAGE TEXT: the first block of commands in a guide that contains TEXT, for these hosts' addresses.
guide_block() {
  awk -v text="$2" 'BEGIN { RS = "" } /^    / && index($0, text) { print; found = 1; exit } END { exit !found }' \
    "$REPO/docs/guide/$1" | sed 's/^ *//; s/ *#.*//; s/10\.0\.0\./10.77.0./g'
}
# rsync_for NAME COMMAND: the hosts have neither rsync nor SSH, and this machine's rsync cannot enter their mounts. It
# therefore works on copies of their directories, and `vault:` is a directory too.
rsync_for() {
  local root work command
  root=$(host root "$1") && work=$(mktemp -d -p "$STAGE") && mkdir "$work/home" || return 1
  cp -a "$root/var/backups/raftbank" "$work/" || return 1
  command=${2//\/var\/backups/$work}
  (cd "$work/home" && eval "${command//vault:/$STAGE/vault/}") && cp -a "$work/home/." "$root/root/"
}
# follow NAME PAGE TEXT: runs that block on a host.
follow() {
  local block line
  block=$(guide_block "$2" "$3") || return 1
  while read -r line <&3; do
    case $line in
    rclone*) ;; # the alternative to rsync
    rsync*) rsync_for "$1" "$line" ;;
    *"cluster recover"*) quietly as_root "$1" "$line --lost n1,n2,n3" ;;
    *) quietly as_root "$1" "$line" ;;
    esac || { echo "$line"; return 1; }
  done 3<<<"$block"
}

backs_up_off_site() { quietly on "$1" systemctl start raftbank-backup && follow "$1" backup.md --ignore-existing; }
# The keys file that is kept apart from the backups, as $STAGE/NAME.keys.
keep_keys() { on n1 bankctl keys >"$STAGE/$1.keys"; }
bring_keys() { as_root "$1" "cp /mnt/$2.keys keys.txt"; }
vault_sums() { (cd "$STAGE/vault" && find . -type f -exec sha256sum {} +); }

install_member() { install_bundle "$1" "lost/$1.bundle"; }
first_cluster_is_backed_up() {
  mkdir "$STAGE/vault" && until_true all_serve >/dev/null && keep_keys old || return 1
  quietly as_root n1 'bankctl open alice; bankctl credit alice 10.00' && backs_up_off_site n1 || return 1
  quietly as_root n1 'bankctl credit alice 2.50 --id second' && backs_up_off_site n1 || return 1
  vault_sums >"$STAGE/old.sums" && ls "$STAGE/vault/raftbank" >"$STAGE/old.name"
}
backups_are_bounded() { on n1 systemctl show -p Environment raftbank-backup | grep -o BACKUP_KEEP=3; }
backups_are_frequent() { on n1 systemctl show -p TimersCalendar raftbank-backup.timer | grep -oF '*:00/5:00'; }
drill_passes() { bring_keys "$1" "$2" && follow "$1" runbook.md --dry-run; }
blank_machine_needs_the_lost_members() {
  advises '--lost n1,n2,n3' recover_is_refused n1 not_confirmed '--from-backup /mnt/vault/raftbank --yes'
}
restores() { bring_keys n1 "$1" && follow n1 backup.md 'cluster recover' && until_true has_balance n1 alice "$2"; }
retry_pays_nothing() { quietly as_root n1 'bankctl credit alice 2.50 --id second' && has_balance n1 alice 12.50; }
restored_cluster_grows() { take_bundle n1 n2 && take_bundle n1 n3; }
second_cluster_is_backed_up() {
  keep_keys new && quietly as_root n3 'bankctl credit alice 7.50' && backs_up_off_site n1 && backs_up_off_site n3
}
old_copy_is_unchanged() { (cd "$STAGE/vault" && sha256sum --quiet --check "$STAGE/old.sums"); }
# copy_restores DIR KEYS TOTAL
copy_restores() {
  local dir=/mnt/vault/raftbank/$1 keys=/mnt/$2.keys
  quietly on n2 bankctl backup verify "$dir" --keys "$keys" &&
    ctl n2 restore "$dir" --dry-run --keys "$keys" | grep -o "\"positive\":\"$3\""
}
# The wrong keys file fails after the configuration is written. The same bundle must then still work.
failed_restore_can_be_repeated() {
  local install="bankctl -o json cluster install n2.bundle --restore /mnt/vault/raftbank/$1 --keys"
  new_cluster again n2=10.77.0.12 && as_root n2 'cp /mnt/again/n2.bundle .' || return 1
  { as_root n2 "$install /mnt/new.keys" 2>&1 || true; } | grep -o '"code":"not_restored"' || return 1
  refused on n2 systemctl is-active --quiet raftbankd || return 1
  install_is_refused n2 again/n2.bundle restore_unfinished || return 1
  { on n2 bankctl doctor || true; } | grep -o "install /root/n2.bundle --restore /mnt/vault/raftbank/$1 --keys" || return 1
  as_root n2 "$install /mnt/old.keys" 2>/dev/null | grep -o '"trusted_keys":true' && until_true has_balance n2 alice 12.50
}

IN_PLACE="third/n1.bundle --restore /mnt/vault/raftbank --keys /mnt/new.keys --from /mnt/files"
restores_in_place() {
  on n2 systemctl stop raftbankd && on n1 systemctl stop raftbankd || return 1
  as_root n1 "bankctl cluster install --rebuild $IN_PLACE" 2>&1 | grep 'took the blocks' &&
    until_true has_balance n1 alice 20.00 && refused on n1 systemctl is-active --quiet raftbank-httpd
}

is_restored_by_force() {
  local source='--from-backup /mnt/vault/raftbank --keys /mnt/new.keys --from /mnt/files'
  as_root n1 "bankctl -o json cluster recover $source --lost n2,n3 --again $(cluster_id n1) --force" 2>/dev/null |
    grep -o '"used_height":[1-9][0-9]*' && has_balance n1 alice 20.00
}

offsite_suite() {
  local old
  must "three blank hosts boot" blank_with_package n1 n2 n3
  must "a cluster is defined" new_cluster lost n1=10.77.0.11 n2=10.77.0.12 n3=10.77.0.13 --asset EUR
  must "it is installed" in_parallel install_member n1 n2 n3
  must "it is backed up and copied off-site, twice" first_cluster_is_backed_up
  old=$(cat "$STAGE/old.name")
  check "a new installation keeps three backups" backups_are_bounded
  check "it backs up every five minutes" backups_are_frequent
  check "the runbook's drill passes beside production" drill_passes n3 old
  check "production has not noticed" doctor_is_content

  must "every machine is lost" blank_with_package n1 n2 n3
  must "n3 gets small log ranges" use_small_ranges n3
  check "a script must name the backup's members as lost" blank_machine_needs_the_lost_members
  must "the guide restores the first member" restores old 12.50
  check "its gateway serves the new cluster" gateway_serves_new_cluster n1
  check "a retry of a restored payment pays nothing" retry_pays_nothing
  must "the cluster grows to three" restored_cluster_grows
  must "n3 seals some ranges" seal_ranges n3
  must "its files are copied off-site" copy_files n3 "$STAGE/files"
  must "two members back up and copy to the same place" second_cluster_is_backed_up
  check "doctor finds no problem" doctor_is_content
  check "the old off-site backup is unchanged" old_copy_is_unchanged
  check "it verifies and passes a dry run" copy_restores "$old" old 12.50
  check "so does the new one" copy_restores "" new 20.00

  must "a restore on the same machines is prepared" quietly as_root n1 'bankctl cluster new third n1=10.77.0.11'
  check "--rebuild spares a healthy member" rebuild_is_refused n1 "$IN_PLACE"
  must "n1 is restored in place, from the backup and the files" restores_in_place
  check "n2 is rebuilt for the new cluster" rebuild_member n1 n2
  check "so is n3, whose old node still runs" rebuild_member n1 n3

  must "every machine is lost again" eval 'host lose n3 && blank_with_package n1 n2'
  check "the guide restores the new backup" restores new 20.00
  check "--force restores it again over the serving node, with the files" is_restored_by_force
  check "the old one restores too, after a failed attempt" failed_restore_can_be_repeated "$old"
}

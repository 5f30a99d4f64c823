# shellcheck shell=bash
# `bankctl cluster recover` after a lost quorum and after the loss of all machines: its refusals, a kill after each of its
# steps, and the return of the old machines. Sourced by `run`.

OTHER_MEMBERS="n2=10.77.0.12 n3=10.77.0.13"
RECOVERY="$OTHER_MEMBERS --lost n2,n3"
RESTORE="--from-backup /mnt/second --keys /mnt/second.keys"
# The line that the command prints as it begins each step, and so after the step before.
RECOVERY_STEPS=('stopping raftbankd' 'making this machine the only' 'starting raftbankd' 'resetting raftbank-relayd'
  'starting raftbank-httpd' "setting the new cluster" 'saving the new keys' 'adding n2' 'adding n3' 'taking the new')

install_quorum_member() { install_bundle "$1" "quorum/$1.bundle"; }

# recover_is_refused NAME CODE ARGUMENTS: it fails with this error code and changes nothing. Prints the advice.
recover_is_refused() {
  local before output
  before=$(lasting_files "$1") || return 1
  output=$(as_root "$1" "bankctl -o json cluster recover $3" 2>/dev/null)
  [[ $output == *"\"code\":\"$2\""* ]] || { echo "$output"; return 1; }
  diff <(echo "$before") <(lasting_files "$1") &&
    python3 -c 'import json, sys; o = json.load(sys.stdin); print(o.get("next", [o["error"]["message"]])[0])' <<<"$output"
}
# advises TEXT CMD...
advises() { "${@:2}" | grep -F -- "$1"; }
# Both n1 and the backup have more blocks than n3.
refusal_lists_both_sources() {
  [ "$({ on n3 bankctl cluster recover --backup /mnt/first --yes 2>&1 || true; } | grep -c 'has newer blocks')" = 2 ]
}
loss_must_be_stated() {
  local options
  for options in '' --yes --force; do
    advises '--lost n2,n3' recover_is_refused n1 not_confirmed "$OTHER_MEMBERS $options" || return 1
  done
}
wrong_lists_are_refused() {
  local list
  for list in n2 '' n2,m3 n1,n2,n3; do
    advises '--lost n2,n3' recover_is_refused n1 bad_argument "$OTHER_MEMBERS --lost=$list --force" || return 1
  done
}
# repeat_is_refused ARGUMENTS
repeat_is_refused() {
  recover_is_refused n1 already_recovered "$1" && recover_is_refused n1 already_recovered "$1 --force"
}
# repeat_finishes ARGUMENTS: the cluster keeps its id.
repeat_finishes() {
  local before
  before=$(cluster_id n1) && quietly as_root n1 "bankctl cluster recover $1" || return 1
  [ "$(cluster_id n1)" = "$before" ] && as_root n1 'test ! -e /var/lib/raftbank/n1/.staging'
}
old_cluster_is_reported() {
  until_true tells n1 cluster.split && refused on n1 bankctl status --check >/dev/null &&
    { on n1 bankctl doctor || true; } | grep -E '^problem +cluster.split'
}
# A running node writes to its data directory, so that counts only while it is stopped.
lasting_files() {
  as_root "$1" 'find /etc/raftbank /root -type f -printf "%p %M %u %s %T@\n" | sort
    systemctl show -p MainPID raftbankd raftbank-relayd raftbank-httpd
    pgrep -x raftbankd >/dev/null || find /var/lib/raftbank -type f -printf "%p %M %u %s %T@\n" | sort'
}

# killed_at NAME TEXT ARGUMENTS: kills the command as soon as it prints TEXT. Fails if it never does.
killed_at() {
  # shellcheck disable=SC2016 # expanded on the host
  on "$1" bash -c 'cd /root; exec 5< <(exec bankctl cluster recover $2 --yes 2>&1)
    while read -r line <&5; do
      said+=$line$IFS
      if [[ $line == "$1"* ]]; then kill -KILL $!; exit 0; fi
    done
    echo "$said"; exit 1' - "$2" "$3" 2>/dev/null
}
# killed_at_each_step NAME ARGUMENTS STEP...: every run continues after the kill of the run before it. A last run must
# then finish the job, and the node may only ever have served under one new identity.
killed_at_each_step() {
  local name=$1 arguments=$2 old step
  old=$(cluster_id "$name") && : >"$STAGE/identities" || return 1
  for step in "${@:3}"; do
    killed_at "$name" "$step" "$arguments" || { echo "it never said: $step"; return 1; }
    cluster_id "$name" >>"$STAGE/identities" 2>/dev/null
  done
  { on "$name" bankctl doctor || true; } | grep -q 'cluster recover has not finished' || { echo "doctor is silent"; return 1; }
  quietly as_root "$name" "bankctl cluster recover $arguments --yes" && cluster_id "$name" >>"$STAGE/identities" || return 1
  [ "$(grep -v "$old" "$STAGE/identities" | sort -u | wc -l)" = 1 ] || { cat "$STAGE/identities"; return 1; }
  as_root "$name" 'test ! -e /var/lib/raftbank/n1/.staging && ls n2.bundle n3.bundle keys-*.txt | xargs'
}

gateway_serves_new_cluster() {
  host near "$1" curl -fsSi http://127.0.0.1:8645/readyz | grep -qi "^raftbank-cluster: $(cluster_id "$1")"
}
# take_bundle FROM NAME: the runbook's two commands for each of the other machines.
take_bundle() {
  copy "$1" "$2" "/root/$2.bundle" && as_root "$1" "rm $2.bundle" && installs_by_runbook "$2"
}
installs_by_runbook() {
  quietly as_root "$1" "$(guide_block runbook.md 'install n2.bundle --rebuild' | sed "s/n2/$1/")" && is_voter "$1" "$1"
}
old_cluster_is_not_overwritten() {
  copy n1 n3 /root/n3.bundle && rebuild_is_refused n3 n3.bundle
}
# The newest backup is the new cluster's, and the keys file that the command has saved vouches for it.
new_backup_verifies() {
  quietly as_root "$1" "bankctl backup verify /var/backups/raftbank --keys keys-$(cluster_id "$1" | cut -c1-8).txt"
}
doctor_leaves_the_relay_alone() { sleep 5 && ! { on n1 bankctl doctor || true; } | grep 'disable --now raftbank-relayd'; }

# The outage lasts from the start of the command, which includes its look at the survivors, until the gateway is ready.
recovers_by_runbook() {
  local begun command ready
  command=$(guide_block runbook.md 'cluster recover' | sed 's/n3=10.77.0.13/n1=10.77.0.11/') && begun=$(milliseconds) || return 1
  { until_true gateway_is_ready n3 >/dev/null && echo $(($(milliseconds) - begun)) >"$STAGE/outage"; } 9>&- &
  ready=$!
  quietly as_root n3 "$command --lost n1,n2" && wait $ready && echo "the gateway was ready after $(cat "$STAGE/outage") ms"
}
gateway_is_ready() { host near "$1" curl -fsS -m 1 -o /dev/null http://127.0.0.1:8645/readyz; }

# A backup's name says when it began, and the newest counts unless a keys file chooses another.
old_backup_arrives_last() { cp -a "$STAGE"/first/2* "$STAGE/second/29990101T000000Z-000000000000"; }

# No line is printed between the renames, so the last one is undone by hand.
half_refound_is_finished() {
  local new
  killed_at n1 'resetting raftbank-relayd' "--lost n2,n3 --again $(cluster_id n1)" && new=$(cluster_id n1) || return 1
  as_root n1 'systemctl stop raftbankd; cd /var/lib/raftbank/n1; mv meta .staging/ready/
    sed -i s/\"Made\"/\"Swapping\"/ .staging/job' || return 1
  { on n1 bankctl status 2>&1 || true; } | grep -q 'run as root: bankctl cluster recover' || { echo "no advice"; return 1; }
  quietly as_root n1 'bankctl cluster recover --yes' && [ "$(cluster_id n1)" = "$new" ] && gateway_serves_new_cluster n1
}

old_keys_verify_old_backup() { quietly as_root n1 'bankctl backup verify /mnt/first --keys old-keys-*.txt'; }

# As doctor describes it.
restore_is_given_up() {
  { on n1 bankctl doctor || true; } | tr -s ' \n' ' ' | grep -q 'rm -r /var/lib/raftbank/n1/.staging' &&
    as_root n1 'rm -r /var/lib/raftbank/n1/.staging; systemctl start raftbankd' && [ "$(cluster_id n1)" = "$1" ]
}

# The steps of backup.md, with the height of a block in place of its time.
mistake_is_undone() {
  local before height command
  before=$(balance n1 bob) && height=$(ctl n1 put marker kept | grep -o '"height":[0-9]*' | head -n 1 | cut -d: -f2) &&
    quietly on n1 bankctl deposit bob 5000 && as_root n1 'bankctl keys --history >keys.txt' &&
    each_host 'systemctl stop raftbank-httpd' n1 n2 n3 && on n1 systemctl start raftbank-backup &&
    each_host 'systemctl stop raftbankd' n1 n2 n3 || return 1
  command=$(guide_block backup.md 'cluster recover n2=10.0.0.12 n3=10.0.0.13 --from-backup /var' | sed "s/2026.*Z/block:$height/")
  quietly as_root n1 "$command --lost n2,n3 --again $1" && take_bundle n1 n2 && take_bundle n1 n3 &&
    [ "$(balance n3 bob)" = "$before" ] && each_host '! systemctl is-active --quiet raftbank-httpd' n1 n2 n3 &&
    each_host 'systemctl enable --now --quiet raftbank-httpd' n1 n2 n3 && until_true gateway_serves_new_cluster n3
}

# The data disk is only unmounted, so an installation without --rebuild takes the machine for blank.
unmounted_member_keeps_its_key() {
  local key
  key=$(as_root n3 'cat /etc/raftbank/node.key') || return 1
  as_root n3 'systemctl stop raftbankd; mv /var/lib/raftbank/n3 /root/unmounted' &&
    quietly as_root n1 'bankctl cluster add n3=10.77.0.13' && copy n1 n3 /root/n3.bundle && as_root n1 'rm n3.bundle' &&
    quietly as_root n3 'bankctl cluster install n3.bundle' && is_voter n3 n3 &&
    [[ $(as_root n3 'cat /etc/raftbank/node.key.old-*') == *"$key"* ]]
}

quorum_suite() {
  # shellcheck disable=SC2034 # read by logs
  local HOSTS=$NODES second again
  must "three blank hosts boot" blank_with_package n1 n2 n3
  must "a cluster of three is defined" new_cluster quorum n1=10.77.0.11 n2=10.77.0.12 n3=10.77.0.13
  must "it is installed" in_parallel install_quorum_member n1 n2 n3
  must "it serves" until_true all_serve
  must "accounts are funded" quietly as_root n1 'bankctl open alice; bankctl open bob; bankctl deposit alice 100000'
  load_start n1
  check "a working cluster is not recovered" recover_is_refused n1 has_leader "$OTHER_MEMBERS --yes"
  must "n3 stops" on n3 systemctl stop raftbankd
  check "nor is it from a stopped member" recover_is_refused n3 has_leader --yes
  load_stop
  check "no payment has failed" load_sum
  must "n1 takes a backup" eval "quietly on n1 systemctl start raftbank-backup && cp -a $(host root n1)/var/backups/raftbank $STAGE/first"

  must "n2 loses power" host crash n2
  check "doctor does not advise against the relay" doctor_leaves_the_relay_alone
  check "n3 is sent to n1, which has more blocks" advises 'machine of n1 instead: bankctl cluster recover n3=10.77.0.13 n2=' \
    recover_is_refused n3 source_behind 'n1=10.77.0.11 n2=10.77.0.12 --yes'
  check "the refusal lists every source with more blocks" refusal_lists_both_sources
  check "a member that answers is not lost" recover_is_refused n3 bad_argument '--lost n1,n2 --force'
  must "n1 stops" on n1 systemctl stop raftbankd
  check "n3 is then sent to the backup" advises '--from-backup /mnt/first/' \
    recover_is_refused n3 source_behind '--backup /mnt/first --yes'
  must "n1 starts" on n1 systemctl start raftbankd
  must "n3 loses power" host crash n3
  check "a script must pass --lost" loss_must_be_stated
  check "it must name exactly the members that do not answer" wrong_lists_are_refused
  must "n1 recovers, although it is killed after each step" killed_at_each_step n1 "$RECOVERY" "${RECOVERY_STEPS[@]}"
  check "its gateway serves the new cluster" gateway_serves_new_cluster n1
  check "its backup verifies" new_backup_verifies n1
  check "the old keys are saved" old_keys_verify_old_backup
  check "a further run is refused" recover_is_refused n1 has_leader --yes
  must "n3 boots" eval 'up_again n3 && host wait n3 >/dev/null'
  check "it does not recover a second time" recover_is_refused n3 already_recovered --yes
  must "n2 boots too, and the two form the old cluster" eval 'up_again n2 && until_true serves n3'
  check "the new cluster reports them" old_cluster_is_reported
  check "their data is not set aside while they serve" old_cluster_is_not_overwritten
  must "their nodes are stopped" each_host 'systemctl stop raftbankd' n2 n3
  check "the report ends" until_true refused tells n1 cluster.split
  must "n3 joins, while the relay of n2 still serves the old cluster" take_bundle n1 n3
  must "n2 joins, and its relay is reset" take_bundle n1 n2
  check "all have a relay" until_true relays_are n3 10.77.0.1{1,2,3}
  check "doctor finds no problem" until_true doctor_is_content
  check "nothing is lost" nothing_lost n3
  must "an installation keeps the key that it replaces" unmounted_member_keeps_its_key

  must "n3 has no relay" eval 'quietly on n3 bankctl cluster relays 10.77.0.1{1,2} && on n3 systemctl disable --now --quiet raftbank-relayd'
  must "both machines with a relay are lost" blank_with_package n1 n2
  must "n3 recovers by the runbook" recovers_by_runbook
  must "two blank machines join" eval 'take_bundle n3 n2 && take_bundle n3 n1'
  check "all have a relay" until_true relays_are n1 10.77.0.1{1,2,3}
  check "nothing is lost" nothing_lost n1

  must "a backup and the keys are saved" eval "quietly on n1 systemctl start raftbank-backup && keep_keys second &&
    cp -a $(host root n1)/var/backups/raftbank $STAGE/second"
  must "n2 and n3 stop" each_host 'systemctl stop raftbankd' n2 n3
  check "the backup of a cluster that was replaced is refused" recover_is_refused n1 source_behind '--from-backup /mnt/first --yes'
  must "the old cluster writes to the same directory last" old_backup_arrives_last
  check "the wrong keys file is noticed before anything changes" recover_is_refused n1 other_bank "--from-backup /mnt/first --keys /mnt/second.keys --yes"
  second=$(cluster_id n1)
  must "a restore is killed before it has changed the data" killed_at n1 'stopping raftbankd' "$RESTORE --lost n2,n3"
  must "it can be given up" restore_is_given_up "$second"
  must "n1 restores in place, although it is killed after each step" \
    killed_at_each_step n1 "$RECOVERY $RESTORE" "${RECOVERY_STEPS[@]}"
  check "its old data is kept" as_root n1 'ls -d /var/lib/raftbank/n1.old-*/meta'
  check "its gateway serves the new cluster" gateway_serves_new_cluster n1
  must "the old machines join" eval 'take_bundle n1 n3 && take_bundle n1 n2'
  check "doctor finds no problem" until_true doctor_is_content
  check "nothing is lost" nothing_lost n2
  check "every ledger verifies" verify_all

  must "n1 loses sight of n2 and n3" each_host 'systemctl stop raftbankd' n2 n3
  check "a repeat of the finished restore begins no other" repeat_is_refused "$RECOVERY $RESTORE"
  again="$RECOVERY --again $(cluster_id n1)"
  must "a second recovery names the cluster, and is killed during its backup" killed_at n1 'taking the new' "$again"
  must "its bundles are installed" eval 'take_bundle n1 n3 && take_bundle n1 n2'
  must "n1 loses sight of them" each_host 'systemctl stop raftbankd' n2 n3
  check "a repeat of the interrupted recovery begins no other" repeat_is_refused "$again"
  must "n1 reboots" eval 'host crash n1 && up_again n1 && host wait n1 >/dev/null && until_true on n1 bankctl status'
  check "nor does it after that" repeat_is_refused "$again"
  must "n2 and n3 return" eval "each_host 'systemctl start --no-block raftbankd' n2 n3 && until_true all_serve"
  must "the repeat then finishes the recovery" repeat_finishes "$again"

  must "a mistake is undone by a restore to an earlier point" mistake_is_undone "$(cluster_id n1)"

  must "n2 and n3 stop again" each_host 'systemctl stop raftbankd' n2 n3
  check "a refound that was killed between two renames is finished" half_refound_is_finished
}

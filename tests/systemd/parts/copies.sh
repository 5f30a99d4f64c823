# shellcheck shell=bash
# Machines are cloned and reverted to snapshots under load. The copies stay out, and the genuine members do not.

MACHINES=$TARGET/systemd/hosts
SNAPSHOTS=$MACHINES/snapshots

# switch_off NAME: cuts the power, and detaches the data disk.
switch_off() { disk_power_off "$1" && host crash "$1" && disk_unmount "$1"; }
switch_on() { disk_mount "$1" && up_again "$1" && host wait "$1" >/dev/null; }

# take_snapshot NAME: copies both disks of a machine that is off.
take_snapshot() {
  mkdir -p "$SNAPSHOTS" && rm -rf "${SNAPSHOTS:?}/$1" && cp -a "$MACHINES/$1/upper" "$SNAPSHOTS/$1" &&
    cp --sparse=always "$(disk "$1").img" "$SNAPSHOTS/$1.img"
}
# boot_snapshot OF [NAME]: boots a snapshot as the machine NAME, by default as the one that it was taken of.
boot_snapshot() {
  local name=${2:-$1}
  rm -rf "${MACHINES:?}/$name" && mkdir -p "$MACHINES/$name" "$(disk "$name")" || return 1
  cp -a "$SNAPSHOTS/$1" "$MACHINES/$name/upper" && cp --sparse=always "$SNAPSHOTS/$1.img" "$(disk "$name").img" &&
    switch_on "$name"
}
# on_each FUNCTION: one member after the other.
on_each() { local name; for name in $NODES; do "$1" "$name" || return 1; done; }
snapshot_all() { on_each switch_off && on_each take_snapshot && in_parallel switch_on n1 n2 n3 && until_true all_serve; }
revert_all() { on_each switch_off && in_parallel boot_snapshot n1 n2 n3 && until_true all_serve; }

# while_n1_pays CMD...
while_n1_pays() {
  local result=0
  load_start n1
  sleep 1
  "$@" || result=1
  sleep 1
  load_stop && load_sum && return $result
}
# status_says NAME TEXT
status_says() { on "$1" bankctl status | grep -F "$2" >/dev/null; }
payment_is_fenced() {
  local output status=0
  output=$(ctl "$1" transfer alice bob 1 --id at-copy 2>&1) || status=$?
  [[ $status == 4 && $output == *'"code":"fenced"'* ]] || { echo "exit $status: $output"; return 1; }
}
advice_is_harmless() {
  local output
  output=$(as_root "$1" 'bankctl status; bankctl doctor || true' 2>&1)
  [[ $output == *node.copy* && $output != *'cluster relays'* ]] || { echo "$output"; return 1; }
}

install_copies_founder() { install_bundle "$1" "copies/$1.bundle"; }
boot_clones() {
  local number
  for number in 1 2 3; do boot_snapshot "n$number" "n$((number + 4))" || return 1; done
  for number in 1 2 3; do
    until_true status_says n1 "10.77.0.$((number + 14)) is a duplicate of n$number" >/dev/null || return 1
  done
}
clone_cannot_replace_n3() {
  on n3 systemctl stop raftbankd && on n7 systemctl restart raftbankd && payment_is_fenced n7 &&
    on n3 systemctl start raftbankd && until_true serves n3
}
power_cycle() { switch_off "$1" && switch_on "$1" && until_true serves "$1"; }
# The relays never learn that the old connections have ended.
returns_at_another_address() {
  host near n3 ip -4 address flush dev eth0 && on n3 systemctl kill --signal=KILL raftbankd &&
    host near n3 ip address add 10.77.0.23/24 dev eth0 && until_true serves n3
}
# For longer than the relays wait, and shorter than the watchdog does.
resumes_after_a_pause() {
  on n3 systemctl kill --signal=STOP raftbankd && sleep 6 && on n3 systemctl kill --signal=CONT raftbankd &&
    until_true serves n3
}
revert_n3() { switch_off n3 && boot_snapshot n3 && until_true status_says n3 'runs from an old copy of n3'; }
rebuild_n3() {
  on n3 systemctl is-active --quiet raftbankd && ADDRESS=10.77.0.23 rebuild_member n1 n3
}

copies_suite() {
  must "three blank hosts boot" blank_with_package n1 n2 n3
  must "a cluster of three is defined" new_cluster copies n1=10.77.0.11 n2=10.77.0.12 n3=10.77.0.13
  must "it is installed" in_parallel install_copies_founder n1 n2 n3
  must "it serves" until_true all_serve
  must "accounts are funded" quietly as_root n1 'bankctl open alice; bankctl open bob; bankctl credit alice 1000; sync'
  must "all machines lose power, and their disks are imaged" snapshot_all

  must "three clones boot, and production names their addresses" while_n1_pays boot_clones
  check "a clone gives no harmful advice" advice_is_harmless n5
  check "a restarted clone does not replace a stopped member" while_n1_pays clone_cannot_replace_n3
  check "a member with a relay loses power beside its clone" while_n1_pays power_cycle n2
  check "a member is killed, and returns at another address" while_n1_pays returns_at_another_address
  check "a member resumes after a pause" while_n1_pays resumes_after_a_pause
  must "the clones are switched off" in_parallel switch_off n5 n6 n7
  check "production stops reporting them" until_true refused tells n1 cluster.copy

  must "n3 is reverted to its snapshot, and says so" while_n1_pays revert_n3
  check "the cluster names the remedy" until_true status_says n2 'bankctl cluster add n3='
  check "n3 stays out after a restart" eval 'on n3 systemctl restart raftbankd && payment_is_fenced n3'
  must "the printed commands rebuild it" while_n1_pays rebuild_n3
  check "the report ends" until_true refused tells n2 cluster.copy
  check "nothing is lost" nothing_lost n3
  check "no copy has paid" refused grep -qx at-copy "$STAGE/ids"

  check "all machines are reverted together, and serve" revert_all
}

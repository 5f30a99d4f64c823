# shellcheck shell=bash
# The relays follow the members: machines are lost, replaced and renumbered, with no step but the printed ones.

# relays_are AT HOST...: the node lists exactly these relays, and is connected to all of them.
relays_are() {
  ctl "$1" status | python3 -c 'import json, sys
relays = json.load(sys.stdin)["relays"]
found = sorted((relay["address"].rsplit(":", 1)[0], relay["connected"]) for relay in relays)
sys.exit(None if found == sorted((host, True) for host in sys.argv[1:]) else str(relays))' "${@:2}"
}
# no_relay_findings NAME...
no_relay_findings() {
  local name
  for name in "$@"; do
    { ctl "$name" doctor || true; } | python3 -c 'import json, sys
relay = [found for found in json.load(sys.stdin)["findings"] if "relay" in found["check"]]
sys.exit("\n".join(str(found) for found in relay if found["level"] in ("warning", "problem")) or None)' || return 1
  done
}
doctor_reports() { { ctl "$1" doctor || true; } | grep -F "\"check\":\"$2\"" >/dev/null; }
is_missing() { ctl "$1" member | python3 -c 'import json, sys
sys.exit(any(member["reachable"] for member in json.load(sys.stdin)["members"] if member["id"] in sys.argv))' "${@:2}"; }
# with_load CMD...: payments through n3 and n4 go on before, during and after the command.
with_load() {
  local result=0
  load_start n3 n4
  sleep 1
  "$@" || result=1
  sleep 2
  load_stop && load_sum && return $result
}
install_founder() { install_bundle "$1" "relays/$1.bundle"; }
lose_both() { host lose "$1" && host lose "$2" && until_true is_missing n3 "$@" >/dev/null; }
# Both bundles are written, on different members, before either is installed.
replace_both() {
  local name
  as_root n3 'bankctl cluster replace n1 n6=10.77.0.16' >"$STAGE/advice" || return 1
  as_root n4 'bankctl cluster replace n2 n7=10.77.0.17' >>"$STAGE/advice" || return 1
  refused grep 'cluster relays' "$STAGE/advice" && copy n3 n6 /root/n6.bundle && copy n4 n7 /root/n7.bundle || return 1
  for name in n6 n7; do
    quietly as_root $name "bankctl cluster install $name.bundle" && until_true is_voter n3 $name >/dev/null || return 1
  done
}
# renumber NAME OCTET
renumber() {
  host near "$1" ip -4 address flush dev eth0 && host near "$1" ip address add "10.77.0.$2/24" dev eth0 &&
    host crash "$1" && up_again "$1" && until_true serves "$1"
}
dead_list_is_refused() {
  local before
  before=$(footprint n3) && refused on n3 bankctl cluster relays 10.77.0.12 >/dev/null 2>&1 &&
    diff <(grep ^/etc <<<"$before") <(footprint n3 | grep ^/etc)
}

relays_suite() {
  # shellcheck disable=SC2034 # read by logs
  local HOSTS="n1 n2 n3 n4 n5 n6 n7" pid
  must "seven blank hosts boot" blank_with_package n1 n2 n3 n4 n5 n6 n7
  must "a cluster of three is defined" new_cluster relays n1=10.77.0.11 n2=10.77.0.12 n3=10.77.0.13
  must "it is installed" in_parallel install_founder n1 n2 n3
  must "it serves" until_true serves n3
  must "accounts are funded" quietly as_root n3 'bankctl open alice; bankctl open bob; bankctl credit alice 1000'
  must "n3, which has no relay, cuts itself off" quietly on n3 bankctl partition set n1,n2/n3
  check "its doctor names the fault" until_true doctor_reports n3 relay.faults
  check "it cannot serve" refused serves n3
  must "it heals the partition" quietly on n3 bankctl partition heal
  must "it serves again" until_true serves n3
  pid=$(property n3 raftbankd MainPID)
  must "n4 is added" add_member n1 n4 add n4=10.77.0.14
  must "n5 is added" with_load add_member n1 n5 add n5=10.77.0.15
  check "five voters have three relays" until_true relays_are n3 10.77.0.1{1,2,5}

  must "two of the relays' machines are lost" with_load lose_both n1 n2
  check "status reports too few relays" until_true tells n3 relay.redundancy
  must "both are replaced" with_load replace_both
  check "their successors have the relays" until_true relays_are n3 10.77.0.1{5,6,7}
  check "doctor is content with the relays" until_true no_relay_findings n3 n4 n5 n6 n7
  must "two others are lost" with_load lose_both n5 n7
  check "n3 was never restarted" test "$pid" = "$(property n3 raftbankd MainPID)"
  must "n3 loses power, with only dead relays in its configuration" eval 'host crash n3 && up_again n3'
  check "it remembers the list" until_true serves n3
  check "nothing is lost" nothing_lost n3

  must "all but n3, which has no relay, are lost" eval 'host lose n4 && host lose n6 && disk_unmount n1 && disk_unmount n2'
  must "n3 forces a new cluster" quietly as_root n3 'systemctl stop raftbankd; raftbankd --refound; systemctl start raftbankd'
  must "two blank hosts boot" blank_with_package n1 n2
  must "n1 is added" add_member n3 n1 add n1=10.77.0.11
  must "n2 is added" add_member n3 n2 add n2=10.77.0.12
  check "n3 and n1 have the relays" until_true relays_are n2 10.77.0.1{1,3}
  check "nothing is lost" nothing_lost n2

  check "a list without a working relay is refused" dead_list_is_refused
  must "n1 reboots with another address" renumber n1 21
  must "one command moves its relay" quietly on n1 bankctl cluster relays 10.77.0.13 10.77.0.21
  check "the others follow" until_true relays_are n2 10.77.0.{13,21}
  check "doctor is content with the relays" until_true no_relay_findings n1 n2 n3
  must "the relay of n3 moves to n2" quietly on n2 bankctl cluster relays 10.77.0.12 10.77.0.21
  check "doctor on n3 reports the dropped relay" until_true doctor_reports n3 relay.unused
  must "the command is repeated there" quietly on n3 bankctl cluster relays 10.77.0.12 10.77.0.21
  check "that stops the relay" refused on n3 systemctl is-active --quiet raftbank-relayd
  check "doctor is content with the relays" until_true no_relay_findings n1 n2 n3
  # The next part has another ledger.
  rm -f "$STAGE/acknowledged"
}

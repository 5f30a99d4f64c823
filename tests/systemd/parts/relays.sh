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
# with_load CMD...: payments through $PAYERS go on before, during and after the command.
with_load() {
  local result=0
  load_start "${PAYERS[@]}"
  sleep 1
  "$@" || result=1
  sleep 2
  load_stop && load_sum && return $result
}
# n3_has_no_relay OTHER...: as in a cluster that an earlier release has set up.
n3_has_no_relay() {
  quietly on n3 bankctl cluster relays "$@" && until_true relays_are n3 "$@" >/dev/null &&
    as_root n3 'systemctl disable --now --quiet raftbank-relayd; rm -r /var/lib/raftbank-relay'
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
once_ran_a_relay() {
  on n3 mkdir /var/lib/raftbank-relay && copy n6 n3 /var/lib/raftbank-relay/members &&
    on n3 chown -R raftbank-relay: /var/lib/raftbank-relay
}
dead_list_is_refused() {
  local before
  before=$(footprint n3) && refused on n3 bankctl cluster relays 10.77.0.19 >/dev/null 2>&1 &&
    diff <(grep ^/etc <<<"$before") <(footprint n3 | grep ^/etc)
}

install_mover() { install_bundle "$1" "moves/$1.bundle"; }
# firewall add|del: between the other members and n1's relay.
firewall() {
  local name
  for name in n3 n4; do host near $name ip rule "$1" to 10.77.0.11 dport 7400 prohibit || return 1; done
}
# all_use HOST...
all_use() { relays_are n1 "$@" && relays_are n3 "$@" && relays_are n4 "$@"; }
advises_stopping() {
  ctl n2 status >"$STAGE/advice"
  grep -q 'stop this node' "$STAGE/advice" && refused grep 'cluster relays' "$STAGE/advice"
}
partition_from_n2_is_harmless() {
  quietly on n2 bankctl partition set "$1" && sleep 2 && serves n1 && serves n3 && refused tells n1 relay.faults
}
# move_is_held_up AT [FLAG]
move_is_held_up() {
  on "$1" bankctl cluster relays 10.77.0.11 "${@:2}" >"$STAGE/advice" 2>&1
  grep -o 'n3, n4 may still depend on 10.77.0.13' "$STAGE/advice" || { cat "$STAGE/advice"; return 1; }
  refused grep disable "$STAGE/advice" && on n3 systemctl is-active --quiet raftbank-relayd
}
restart_old_relay() { on n3 systemctl restart raftbank-relayd && host crash n4 && up_again n4 && until_true serves n4; }

# A removed machine comes back, and a firewall holds up a move.
relays_are_left() {
  # shellcheck disable=SC2034 # read by logs
  local HOSTS="n1 n2 n3 n4" PAYERS=(n1 n3)
  must "four blank hosts boot" blank_with_package n1 n2 n3 n4
  must "a cluster of three is defined" new_cluster moves n1=10.77.0.11 n2=10.77.0.12 n3=10.77.0.13
  must "it is installed" in_parallel install_mover n1 n2 n3
  must "n3 has no record of its seeds, as after an installation by 0.5.0" \
    as_root n3 'rm /etc/raftbank/raftbankd.seeds && mkdir /etc/raftbank/used-bundles && systemctl restart raftbankd'
  must "it serves" until_true serves n3
  must "accounts are funded" quietly as_root n3 'bankctl open alice; bankctl open bob; bankctl credit alice 1000'
  must "n2, which has a relay, is switched off" eval 'host poweroff n2 && until_true is_missing n1 n2'
  must "n4 replaces it" with_load add_member n1 n4 replace n2 n4=10.77.0.14
  must "n2 boots" up_again n2
  check "its status advises stopping it" until_true advises_stopping
  check "a partition on its relay stops nothing" with_load partition_from_n2_is_harmless n1/n2/n3
  check "nobody is connected to its relay" all_use 10.77.0.1{1,3,4}

  must "the cluster moves to a relay on n3" with_load quietly on n3 bankctl cluster relays 10.77.0.13
  check "all leave the installed relays, which still run" until_true all_use 10.77.0.13
  must "a firewall keeps n3 and n4 from n1's relay" firewall add
  check "a move there names them, and stops nothing" with_load move_is_held_up n1
  check "nor does it on the old relay's machine" move_is_held_up n3 --force
  check "doctor does not call that relay unused" refused doctor_reports n3 relay.unused
  check "the old relay and n4 restart, and payments go on" with_load restart_old_relay
  must "the firewall opens" firewall del
  check "the move ends by itself" with_load until_true all_use 10.77.0.11
  check "doctor now calls the old relay unused" until_true doctor_reports n3 relay.unused

  must "an operator gives n1 the address of n2's relay" as_root n1 \
    "sed -i 's/^addresses = ./&\"10.77.0.12:7400\", /' /etc/raftbank/raftbankd.toml && systemctl restart raftbankd"
  check "n1 dials it" until_true relays_are n1 10.77.0.1{1,2}
  must "the list is set again" quietly on n1 bankctl cluster relays 10.77.0.11
  check "the address stays" on n1 grep -q '^addresses.*10.77.0.12' /etc/raftbank/raftbankd.toml
  check "nothing is lost" nothing_lost n3
  rm -f "$STAGE/acknowledged"
}

tolerates() { case $(ctl "$1" status | tr -d ' \n') in *"\"fault_tolerance\":$2,"*) ;; *) return 1 ;; esac; }

relays_suite() {
  relays_are_left
  host down
  disks_away
  relays_follow_members
}

relays_follow_members() {
  # shellcheck disable=SC2034 # read by logs
  local HOSTS="n1 n2 n3 n4 n5 n6 n7" PAYERS=(n3 n4) pid
  must "seven blank hosts boot" blank_with_package n1 n2 n3 n4 n5 n6 n7
  must "a cluster of three is defined" new_cluster relays n1=10.77.0.11 n2=10.77.0.12 n3=10.77.0.13
  must "it is installed" in_parallel install_founder n1 n2 n3
  must "it serves" until_true serves n3
  must "accounts are funded" quietly as_root n3 'bankctl open alice; bankctl open bob; bankctl credit alice 1000'
  must "n3 gives up its relay" n3_has_no_relay 10.77.0.1{1,2}
  must "n3, which has no relay, cuts itself off" quietly on n3 bankctl partition set n1,n2/n3
  check "its doctor names the fault" until_true doctor_reports n3 relay.faults
  check "it cannot serve" refused serves n3
  must "it heals the partition" quietly on n3 bankctl partition heal
  must "it serves again" until_true serves n3
  pid=$(property n3 raftbankd MainPID)
  must "n4 is added" add_member n1 n4 add n4=10.77.0.14
  must "n5 is added" with_load add_member n1 n5 add n5=10.77.0.15
  check "each new member has a relay" until_true relays_are n3 10.77.0.1{1,2,4,5}
  check "two of them can fail" until_true tolerates n3 2
  must "two relays are dropped" quietly on n1 bankctl cluster relays 10.77.0.1{1,2}
  check "only one voter can fail, because two run the relays" until_true tolerates n3 1
  must "n4 stops its relay" on n4 systemctl disable --now --quiet raftbank-relayd
  must "one is listed again" quietly on n5 bankctl cluster relays 10.77.0.1{1,2,5}
  check "two can fail again" until_true tolerates n3 2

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

  must "n3 has a disabled relay that knows the members" once_ran_a_relay
  must "all but n3, which has no relay, are lost" eval 'host lose n4 && host lose n6 && disk_unmount n1 && disk_unmount n2'
  must "n3 forces a new cluster" quietly as_root n3 'systemctl stop raftbankd; raftbankd --refound; systemctl start raftbankd'
  must "two blank hosts boot" blank_with_package n1 n2
  must "n1 is added" add_member n3 n1 add n1=10.77.0.11
  must "n2 is added" add_member n3 n2 add n2=10.77.0.12
  check "all have a relay" until_true relays_are n2 10.77.0.1{1,2,3}
  check "nothing is lost" nothing_lost n2

  check "a list without a working relay is refused" dead_list_is_refused
  must "n1 reboots with another address" renumber n1 21
  check "doctor names the lost address" until_true has_problem n1 unit.relay "10.77.0.11:7400: this machine does not have"
  must "one command moves its relay" quietly on n1 bankctl cluster relays 10.77.0.13 10.77.0.21
  must "n2 stops the relay that this has dropped" eval 'until_true relays_are n2 10.77.0.{13,21} && on n2 systemctl disable --now --quiet raftbank-relayd'
  check "the others follow" until_true relays_are n3 10.77.0.{13,21}
  check "doctor is content with the relays" until_true no_relay_findings n1 n2 n3
  must "the relay of n3 moves to n2" quietly on n2 bankctl cluster relays 10.77.0.12 10.77.0.21
  check "doctor on n3 reports the dropped relay" until_true doctor_reports n3 relay.unused
  must "the command is repeated there" quietly on n3 bankctl cluster relays 10.77.0.12 10.77.0.21
  check "that stops the relay" refused on n3 systemctl is-active --quiet raftbank-relayd
  check "doctor is content with the relays" until_true no_relay_findings n1 n2 n3
}

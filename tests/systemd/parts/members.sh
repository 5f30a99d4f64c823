# shellcheck shell=bash
# Adds and removes relays and members under load, following docs/guide/membership.md.

MEMBERS_HOSTS="n4 n5"

two_more_machines() {
  local name
  for name in $MEMBERS_HOSTS; do disk_make "$name" && up_again "$name" || return 1; done
  for name in $MEMBERS_HOSTS; do
    [ "$(host wait "$name")" = running ] && apt_install "$name" /mnt/deb/new.deb && name_and_relays "$name" 10.77.0.10 10.77.0.11 || return 1
  done
}
# relays AT: how many it is connected to.
relays() { ctl "$1" status | python3 -c 'import json, sys; print(sum(relay["connected"] for relay in json.load(sys.stdin)["relays"]))'; }
all_have_two_relays() { local name; for name in $NODES; do [ "$(relays "$name")" = 2 ] || { echo "$name: $(relays "$name")"; return 1; }; done; }
# On a machine that has a node, and so the secret. The nodes learn of it one after the other.
second_relay() {
  local name
  on n1 sed -i 's|^listen = .*|listen = "10.77.0.11:7400"|' /etc/raftbank/relayd.toml && on n1 systemctl enable --now --quiet raftbank-relayd || return 1
  # shellcheck disable=SC2086 # a list
  load_start $NODES
  for name in $NODES; do
    name_and_relays "$name" 10.77.0.10 10.77.0.11 && on "$name" systemctl restart raftbankd && until_true serves "$name" >/dev/null || { echo "$name"; return 1; }
  done
  until_true all_have_two_relays >/dev/null && load_stop && load_sum
}
relay_machine_is_lost() {
  local since
  # shellcheck disable=SC2086 # a list
  load_start $NODES
  sleep 0.5
  since=$(milliseconds)
  host lose relay || return 1
  sleep 1
  load_stop && load_sum && echo "    longest time without service: $(gap "$since") ms"
}
relay_machine_is_replaced() {
  relay_up && [ "$(host wait relay)" = running ] && apt_install relay /mnt/deb/new.deb && copy n1 relay /etc/raftbank/relay.secret || return 1
  on relay sed -i 's|^listen = .*|listen = "10.77.0.10:7400"|' /etc/raftbank/relayd.toml && on relay systemctl enable --now --quiet raftbank-relayd || return 1
  until_true all_have_two_relays
}

# are AT NAME...: exactly these are members, and vote.
are() { [ "$(members "$1" | sort | cut -d' ' -f1,2 | tr '\n' ' ')" = "$(printf '%s voter ' "${@:2}")" ] || { members "$1"; return 1; }; }
grow() {
  local name
  for name in $MEMBERS_HOSTS; do let_in "$name" || return 1; done
  are n1 n1 n2 n3 n4 n5
}
# leaves NAME: its machine has no node any more.
leaves() { on "$1" systemctl disable --now --quiet raftbankd && on "$1" rm -r "/var/lib/raftbank/$1"; }
shrink() {
  local name
  for name in $MEMBERS_HOSTS; do on n1 bankctl member remove "$name" && leaves "$name" || return 1; done
  are n1 n1 n2 n3
}
# The old machine runs, and stays until the new one votes.
replace_running() {
  local key replacing
  key=$(on n4 raftbankd --key) || return 1
  # Otherwise the join file of n4's first membership would pass for the new one.
  on n1 rm -f /root/n4.join || return 1
  on n1 sh -c "umask 077; bankctl --timeout 2m member replace n2 n4 '$key' >/root/n4.join" & replacing=$!
  printed() { [ -s "$(host root n1)/root/n4.join" ]; }
  until_true printed >/dev/null && copy n1 n4 /root/n4.join && join n4 && wait "$replacing" || return 1
  leaves n2 && are n1 n1 n3 n4
}
# The old machine is gone.
replace_lost() {
  host crash n4 || return 1
  gone() { ctl n1 member | tr -d ' \n' | tr '{' '\n' | grep '"id":"n4".*"reachable":false' >/dev/null; }
  until_true gone >/dev/null && let_in n2 replace n4 && are n1 n1 n2 n3
}
new_key() {
  local key
  key=$(on n3 raftbankd --new-key) && reload n3 raftbankd && on n3 systemctl restart raftbankd && on n1 bankctl member rekey n3 "$key" || return 1
  has_it() { members n1 | grep -F "n3 voter $(echo "$key" | cut -d'"' -f2)" >/dev/null; }
  has_it || { echo "$key"; members n1; return 1; }
  until_true serves n3 && on n3 systemctl restart raftbankd && until_true serves n3
}
# n1 goes on alone, as a new bank, and takes the others in.
majority_is_lost() {
  local name
  leaves n2 && leaves n3 && on n1 systemctl stop raftbankd || return 1
  on n1 raftbankd --refound >"$STAGE/said" 2>&1 && on n1 systemctl start raftbankd || { cat "$STAGE/said"; return 1; }
  for name in relay n1; do
    on "$name" sh -c 'systemctl stop raftbank-relayd && rm /var/lib/raftbank-relay/members && systemctl start raftbank-relayd' || return 1
  done
  until_true serves n1 && let_in n2 && let_in n3 && are n1 n1 n2 n3
}

members_suite() {
  must "two more machines" two_more_machines
  check "a second relay" second_relay
  check "the first relay's machine is lost" relay_machine_is_lost
  check "another one takes its place" relay_machine_is_replaced
  load_start n1 n3
  check "from three members to five" grow
  check "and back" shrink
  check "a member's machine is replaced while it runs" replace_running
  check "a member's machine is lost and replaced" replace_lost
  load_stop
  check "clients saw nothing of it" load_sum
  check "a member gets a new key" new_key
  check "the majority is lost for good" majority_is_lost
  check "nothing is lost" nothing_lost n2
  check "every node's books verify" verify_all
}

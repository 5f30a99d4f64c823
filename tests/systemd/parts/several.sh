# shellcheck shell=bash
# Several nodes and a relay on one host: the nodes are instances of raftbankd@.

solo() { on solo "$@"; }
solo_up() {
  host up solo 20 "--bind-ro=$STAGE:/mnt" && [ "$(host wait solo)" = running ] && apt_install solo /mnt/deb/new.deb
}
solo_start() {
  local name
  solo sh -c 'cd /etc/raftbank && (umask 077; raftbank-relayd --new-secret >relay.secret) &&
    sed -i "s|^addresses = .*|addresses = [\"127.0.0.1:7400\"]|" raftbankd.toml &&
    sed -i "s|^salt = .*|salt = \"solo\"|; /^n[0-9] = /d" genesis.toml &&
    for name in n1 n2 n3; do RAFTBANKD_NODE__ID=$name RAFTBANKD_NODE__KEY=/etc/raftbank/$name.key raftbankd --new-key; done >>genesis.toml' || return 1
  for name in $NODES; do solo systemctl start "raftbankd-init@$name" || { solo journalctl -n 5 -o cat -u "raftbankd-init@$name"; return 1; }; done
  # shellcheck disable=SC2046 # a list
  solo systemctl enable --now --quiet raftbank-relayd $(printf 'raftbankd@%s ' $NODES) || return 1
  until_true solo_serves n1
}
solo_ctl() { local at=$1; shift; solo bankctl -o json --socket "/run/raftbank/$at/raftbankd.sock" "$@"; }
solo_serves() { solo_ctl "$1" balance world >/dev/null; }
# The relay reads nothing of a node, and neither a node nor a teller partitions the bank.
relay_and_nodes_are_apart() {
  local user what
  as() { solo runuser -u "$1" -- "${@:2}" >/dev/null 2>&1; }
  solo useradd -G raftbank teller && solo useradd -G raftbank-relay keeper || return 1
  as teller bankctl --socket /run/raftbank/n1/raftbankd.sock status || { echo "a teller may not ask"; return 1; }
  as keeper bankctl partition set n1,n2/n3 --for 1s || { echo "the relay's group may not partition the bank"; return 1; }
  for user in teller raftbank; do
    refused as "$user" bankctl partition set n1,n2/n3 --for 1s || { echo "$user partitions the bank"; return 1; }
  done
  refused as teller cat /etc/raftbank/relay.secret || { echo "a teller reads the secret"; return 1; }
  for what in /etc/raftbank/n1.key /etc/raftbank/genesis.toml /var/lib/raftbank-n1/n1/meta; do
    as raftbank cat $what || { echo "a node does not read $what"; return 1; }
    refused as raftbank-relay cat $what || { echo "the relay reads $what"; return 1; }
  done
  refused as raftbank-relay bankctl --socket /run/raftbank/n1/raftbankd.sock status || { echo "the relay asks a node"; return 1; }
}
one_stops_the_others_stay() {
  solo systemctl stop raftbankd@n2 raftbank-relayd && solo test -S /run/raftbank/n1/raftbankd.sock && solo test -S /run/raftbank/n3/raftbankd.sock || return 1
  solo systemctl start raftbank-relayd && until_true solo_serves n3 || return 1
  solo systemctl start raftbankd@n2 && until_true solo_serves n2
}
instances_are_killed() {
  local name
  for name in $NODES; do
    kill_one solo "raftbankd@$name" && until_true solo_serves "$name" >/dev/null || { echo "$name"; return 1; }
  done
}
instance_joins() {
  local key
  solo systemctl stop raftbankd@n3 && solo rm -r /var/lib/raftbank-n3/n3 || return 1
  key=$(solo env RAFTBANKD_NODE__KEY=/etc/raftbank/n3.key raftbankd --key) || return 1
  solo sh -c "umask 077; bankctl member add n3 '$key' >/etc/raftbank/n3.join" || return 1
  solo systemctl start raftbankd-join@n3 || { solo journalctl -n 5 -o cat -u raftbankd-join@n3; return 1; }
  solo systemctl start raftbankd@n3 && until_true solo_serves n3
}
instances_are_restarted_by_an_upgrade() {
  local pid; pid=$(property solo raftbankd@n1 MainPID)
  apt_install solo --reinstall /mnt/deb/new.deb || return 1
  [ "$(property solo raftbankd@n1 MainPID)" != "$pid" ] || { echo "n1 is the same process"; return 1; }
  until_true solo_serves n1
}
solo_target() {
  solo systemctl stop raftbank.target || return 1
  nothing_runs() { [ -z "$(solo systemctl list-units --plain --no-legend --state=active,deactivating 'raftbank*.service')" ]; }
  until_true nothing_runs >/dev/null || { echo "something still runs"; return 1; }
  solo systemctl start raftbank.target && until_true solo_serves n1
}
solo_reboot() {
  host poweroff solo && host up solo 20 "--bind-ro=$STAGE:/mnt" && [ "$(host wait solo)" = running ] && until_true solo_serves n1
}

solo_purge() {
  apt_away solo purge || return 1
  solo sh -c 'for left in /etc/raftbank/*.* /run/raftbank /var/log/raftbank-n1 /var/lib/raftbank-relay /etc/systemd/system/multi-user.target.wants/raftbankd@n1.service; do
      if [ -e $left ] || [ -L $left ]; then echo "$left is still there"; exit 1; fi; done; [ -f /var/lib/raftbank-n1/n1/meta ]'
}

several_suite() {
  must "one more host" solo_up
  must "a relay and three nodes on it" solo_start
  check "relay, nodes and tellers are kept apart" relay_and_nodes_are_apart
  check "one stops, the others' sockets stay" one_stops_the_others_stay
  check "each is killed and comes back" instances_are_killed
  check "one loses its disk and is taken in again" instance_joins
  check "an upgrade restarts them" instances_are_restarted_by_an_upgrade
  check "the target stops and starts them all" solo_target
  check "they are back after a boot" solo_reboot
  check "a purge keeps their books and nothing else" solo_purge
  check "the host shuts down" host poweroff solo
}

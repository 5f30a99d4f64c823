# shellcheck shell=bash
# From release 9810521 (--old) to this one, following docs/guide/migration.md with the old configuration files: a cluster
# of three hosts and a relay, then three instances on one host.

# noted CMD...: keeps the output for was_said, and shows it only if CMD fails.
noted() { "$@" >"$STAGE/said" 2>&1 || { cat "$STAGE/said"; return 1; }; }
was_said() { grep -qF -- "$1" "$STAGE/said" || { cat "$STAGE/said"; return 1; }; }

format3_starts() {
  local name
  on relay sed -i 's|^listen = .*|listen = "10.77.0.10:7400"|' /etc/raftbank/relayd.toml &&
    on relay systemctl enable --now --quiet raftbank-relayd || return 1
  for name in $NODES; do
    on "$name" sed -i "s|^id = .*|id = \"$name\"|; s|^data_dir = .*|data_dir = \"/var/lib/raftbank/$name\"|
      s|^address = .*|address = \"10.77.0.10:7400\"|" /etc/raftbank/raftbankd.toml &&
      on "$name" sed -i 's|^salt = .*|salt = "format 3"|' /etc/raftbank/genesis.toml &&
      noted on "$name" runuser -u raftbank -- raftbankd --init || return 1
  done
  start_all
}

format3_pays() {
  noted on n1 sh -ec 'cd /root
    bankctl transfer alice bob 40 --id rent
    bankctl transfer alice carol 5 --pending 24h --id order
    bankctl checkpoint --min-height 2 >old-head.txt
    bankctl keys >old-keys.txt
    bankctl receipt rent >rent.txt'
}

running_node_is_refused() {
  local pid
  pid=$(property n1 raftbankd MainPID)
  refused apt_install n1 /mnt/deb/new.deb >/dev/null && was_said "a node is running on /var/lib/raftbank/n1" &&
    [ "$(property n1 raftbankd MainPID)" = "$pid" ] && serves n1
}

checksums() { on "$1" sh -c "cd $2 && find . -type f | sort | xargs sha256sum"; }

installs_over_stopped_nodes() {
  local name before
  for name in $HOSTS; do on "$name" systemctl stop raftbank.target && until_true nothing_runs "$name" >/dev/null || return 1; done
  apt_install relay /mnt/deb/new.deb && nothing_runs relay || return 1
  for name in $NODES; do
    before=$(checksums "$name" "/var/lib/raftbank/$name")
    apt_install "$name" /mnt/deb/new.deb && was_said "raftbankd --migrate" && nothing_runs "$name" &&
      [ "$(checksums "$name" "/var/lib/raftbank/$name")" = "$before" ] || return 1
  done
}
nothing_runs() {
  [ -z "$(on "$1" systemctl list-units --plain --no-legend --state=active,failed,activating,deactivating 'raftbank*.service')" ]
}

unmigrated_node_names_the_migration() {
  fails_without_retry n2 2 && on n2 journalctl --sync && noted on n2 journalctl -o cat -n 20 -u raftbankd && was_said "--migrate"
}

first_member_migrates() {
  local name
  for name in $NODES; do on "$name" mv "/var/lib/raftbank/$name" "/var/lib/raftbank/$name.format3" || return 1; done
  noted on n1 raftbankd --migrate /var/lib/raftbank/n1.format3 --checkpoint /root/old-head.txt &&
    copy n1 relay /etc/raftbank/relay.secret && on relay systemctl start raftbank-relayd &&
    on n1 systemctl start raftbankd && until_true serves n1
}

ledger_is_the_same() {
  [ "$(balance n3 bob)" = 140 ] && noted ctl n2 transfer alice bob 40 --id rent && was_said '"duplicate":true' &&
    noted on n3 bankctl post order && [ "$(balance n2 carol)" = 15 ] &&
    noted on n1 bankctl verify-receipt /root/rent.txt --keys /root/old-keys.txt &&
    noted on relay bankctl partition && verify_all
}

# The old directory is still there, and must not hold back later versions.
next_upgrade_restarts_the_node() {
  local pid
  pid=$(property n1 raftbankd MainPID)
  apt_install n1 --reinstall /mnt/deb/new.deb && [ "$(property n1 raftbankd MainPID)" != "$pid" ] && until_true serves n1
}

format3_instances_start() {
  host up solo 20 "--bind-ro=$STAGE:/mnt" && [ "$(host wait solo)" = running ] && apt_install solo /mnt/deb/old.deb &&
    solo systemctl start raftbankd-init@n{1,2,3} && solo systemctl enable --now --quiet raftbank-relayd raftbankd@n{1,2,3} &&
    until_true solo_serves n1 >/dev/null && noted solo_ctl n1 transfer alice bob 40 &&
    until_true solo_serves n2 && until_true solo_serves n3
}

# as_instance NAME ARGUMENT...: raftbankd with the settings of raftbankd@NAME.
as_instance() {
  solo env "RAFTBANKD_NODE__ID=$1" "RAFTBANKD_NODE__KEY=/etc/raftbank/$1.key" \
    "RAFTBANKD_NODE__DATA_DIR=/var/lib/raftbank-$1/$1" raftbankd "${@:2}"
}

instances_migrate() {
  local name key
  solo systemctl stop raftbank.target && until_true nothing_runs solo >/dev/null &&
    apt_install solo /mnt/deb/new.deb && was_said "raftbank-n2/n2 has format 3" || return 1
  for name in $NODES; do solo mv "/var/lib/raftbank-$name/$name" "/var/lib/raftbank-$name/$name.format3" || return 1; done
  noted as_instance n1 --migrate /var/lib/raftbank-n1/n1.format3 &&
    solo systemctl start raftbank-relayd raftbankd@n1 && until_true solo_serves n1 >/dev/null &&
    key=$(as_instance n2 --new-key) &&
    noted solo sh -c "umask 077; bankctl --socket /run/raftbank/n1/raftbankd.sock member add n2 '$key' >/etc/raftbank/n2.join" &&
    solo systemctl start raftbankd-join@n2 && solo systemctl start raftbankd@n2 && until_true solo_serves n2 >/dev/null &&
    noted solo_ctl n2 balance bob && was_said '"balance":"140"' && return
  solo journalctl -q -n 20 -o cat -u 'raftbank*'
  return 1
}

migration_suite() {
  must "packages are built" build_packages
  must "the image of the hosts" timeout 1200 "$HOST" image
  must "four hosts boot" boot
  must "release 9810521 is installed" install_everywhere
  must "its cluster starts" format3_starts
  must "and takes payments" format3_pays
  must "the package is refused while a node runs, and the node goes on" running_node_is_refused
  must "it installs over stopped nodes, starts nothing and changes no data" installs_over_stopped_nodes
  check "systemd has nothing to say against the units" units_are_clean
  check "an unmigrated node exits with 2 and names the migration" unmigrated_node_names_the_migration
  must "one member is migrated and serves" first_member_migrates
  must "the second joins" let_in n2
  must "the third joins" let_in n3
  check "balances, ids, holds and receipts are kept" ledger_is_the_same
  check "the next upgrade restarts the node" next_upgrade_restarts_the_node
  must "release 9810521 runs three instances on one host" format3_instances_start
  check "the instances are migrated" instances_migrate
}

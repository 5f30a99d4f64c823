# shellcheck shell=bash
# A cluster on one machine: the README's commands under load, then members come and go, and a backup is restored.
# The host is n1, and so is one of its nodes.

ONE_MACHINE=(n1=127.0.0.1 n2=127.0.0.1 n3=127.0.0.1)

on_machine() { quietly as_root n1 "$1"; }
machine_readme() { local commands; commands=$(commands_block README.md "Try it under systemd" "$1") && on_machine "$commands"; }
# machine_guide HEADING: runs the commands below a heading of the installation guide.
machine_guide() { on_machine "$(sed -n "/^### $1\$/,/^#/s/^    //p" "$REPO/docs/guide/installation.md")"; }
instance_serves() { ctl n1 --socket "/run/raftbank/$1/raftbankd.sock" accounts >/dev/null; }
instances_serve() { local name; for name in "$@"; do until_true instance_serves "$name" >/dev/null || return 1; done; }
# machine_refuses CODE ARGUMENTS: `bankctl cluster ARGUMENTS` fails with this error code.
machine_refuses() {
  local said
  said=$(as_root n1 "bankctl -o json cluster $2" 2>&1)
  [[ $said == *"\"code\":\"$1\""* ]] || { echo "$said"; return 1; }
}
# has_problem AT CHECK WORDS: doctor reports this problem.
has_problem() { { on "$1" bankctl doctor || true; } | grep -iE "^problem +$2 .*$3" >/dev/null; }
machine_is_healthy() { on_machine 'bankctl doctor' && no_relay_findings n1; }

build_trial_package() {
  local since package
  quietly env -C "$REPO" cargo dev-build --locked || return 1
  since=$(milliseconds)
  package=$("$REPO/packaging/build-deb" --from "$TARGET/debug" --out "$STAGE/deb") &&
    mv "$package" "$STAGE/deb/trial.deb" && echo "$(($(milliseconds) - since)) ms"
}
doctor_names_the_trial_package() { { on n1 bankctl doctor || true; } | grep -E '^warning +unit.package '; }
real_package_upgrades_the_trial() {
  apt_install n1 /mnt/deb/new.deb && was_said "1 upgraded" && instances_serve n1 n2 n3 &&
    until_true machine_is_healthy && ! doctor_names_the_trial_package
}

# readme_sets_up_the_machine PACKAGE
readme_sets_up_the_machine() {
  # The real build-deb has already run, so its stand-in only puts the package where it leaves it.
  on_machine "mkdir -p packaging target/debian/trial
    echo 'cp /mnt/deb/$1.deb target/debian/trial/raftbank_1_all.deb' >packaging/build-deb
    chmod +x packaging/build-deb" &&
    machine_readme 1 && [ "$(on n1 ls /root/bank)" = keys.txt ]
}
only_n2_was_restarted() {
  local name restarts=""
  for name in n1 n2 n3; do restarts+=$(property n1 "raftbankd@$name" NRestarts); done
  [ "$restarts" = 010 ] || { echo "$restarts"; return 1; }
}
# pays_and_backs_up ID: the gateway takes a payment, and the next backup has it.
pays_and_backs_up() {
  local height
  until_true pays_over_http "$1" >/dev/null && height=$(grep -o '"height":[0-9]*' "$STAGE/body" | cut -d: -f2) || return 1
  on_machine 'systemctl start raftbank-backup || { journalctl -n 10 -o cat -u raftbank-backup; false; }' || return 1
  [ "$(ctl n1 backup verify /var/backups/raftbank --keys /root/bank/keys.txt | grep -o '"height":[0-9]*' | cut -d: -f2)" -ge "$height" ]
}
pays_over_http() { [[ $(pay n1 payer "$1") == 20[01] ]]; }
# works_without NAME: and doctor names the unit that is down.
works_without() {
  local status=0
  on n1 systemctl stop "raftbankd@$1" && pays_and_backs_up "without-$1-$SECONDS" || status=1
  { on n1 bankctl doctor || true; } | grep "^warning *unit.node *raftbankd@$1.service is inactive" || status=1
  on n1 systemctl start "raftbankd@$1" && instances_serve "$1" && return $status
}
machine_reboots() {
  host poweroff n1 && up_again n1 && [ "$(host wait n1)" = running ] && instances_serve n1 n2 n3 &&
    on_machine 'systemctl is-active raftbank-backup.timer' && pays_and_backs_up rebooted
}
doctor_finds_a_gateway_without_nodes() {
  local status=0
  on n1 sed -i.good '/^nodes = /d' /etc/raftbank/httpd.toml && has_problem n1 unit.gateway bank.nodes || status=1
  on n1 mv /etc/raftbank/httpd.toml{.good,} && return $status
}
instance_is_added_again() {
  on_machine 'systemctl stop raftbankd@n3; rm -r /var/lib/raftbank-n3/n3' && until_true is_unreachable n3 >/dev/null &&
    on_machine 'bankctl cluster add n3=127.0.0.1; bankctl cluster install n3.bundle' && until_true is_voter n1 n3
}
instance_is_rebuilt_from_a_copy() {
  use_small_ranges n1 && on n1 systemctl restart raftbankd@n1 && instances_serve n1 && seal_ranges n1 &&
    until_true as_root n1 '! ls /var/lib/raftbank-n1/n1/ranges/*/db' >/dev/null 2>&1 || return 1
  on_machine 'mkdir copy; cp -a /var/lib/raftbank-n1/n1/{ranges,index} copy; systemctl stop raftbankd@n2' &&
    until_true is_unreachable n2 >/dev/null &&
    on_machine 'bankctl cluster add n2=127.0.0.1; bankctl cluster install n2.bundle --rebuild --from copy' &&
    on_machine 'test -f /var/lib/raftbank-n2/n2.old-*/meta' && until_true is_voter n1 n2
}
is_unreachable() { on n1 bankctl status | grep -E "^$1 +unreachable " >/dev/null; }
instance_is_replaced() {
  on_machine 'bankctl cluster replace n1 n4=127.0.0.1; bankctl cluster install n4.bundle' &&
    until_true is_voter n1 n4 >/dev/null && on_machine 'bankctl member remove n1; systemctl disable --now raftbankd@n1' &&
    until_true voters_are n1 n2 n3 n4 && on n1 grep -q /n4/ /etc/raftbank/httpd.toml
}
machine_is_restored() {
  on_machine 'bankctl cluster new restored n1=127.0.0.1
    bankctl cluster install restored/n1.bundle --restore /var/backups/raftbank --keys bank/keys.txt
    bankctl cluster add n2=127.0.0.1; bankctl cluster add n3=127.0.0.1; bankctl cluster install n3.bundle n2.bundle' &&
    until_true voters_are n1 n1 n2 n3 && refused on n1 systemctl is-active --quiet raftbank-httpd
}
restored_machine_outlives_its_first_node() {
  on_machine 'systemctl start raftbank-httpd; systemctl stop raftbankd' && until_true pays_over_http restored
}
machine_recovers() {
  on_machine 'bankctl cluster recover n2=127.0.0.1 n3=127.0.0.1 --node n1 --lost n2,n3
    bankctl cluster install n2.bundle --rebuild; bankctl cluster install n3.bundle --rebuild; bankctl balance carol' &&
    until_true voters_are n1 n1 n2 n3
}
# Each attempt is killed at a later step.
machine_installs_despite_kills() {
  # shellcheck disable=SC2016 # expanded on the host
  on_machine 'cp /mnt/machine/n[12].bundle .
    for step in "configuration of n1" "creating.*n1" "creating.*n2" "starting raftbank-relayd" "starting raftbankd@"; do
      exec 3< <(exec bankctl cluster install n[12].bundle 2>&1)
      grep -qm1 "$step" <&3; kill -9 $!
    done
    bankctl cluster install n[12].bundle | grep "install n3.bundle"'
}

machine_suite() {
  # shellcheck disable=SC2034 # read by logs and under_load
  local HOSTS=n1 NODES=n1
  must "a blank host boots" blank n1
  must "the trial package is built" build_trial_package
  must "README: three nodes are installed" readme_sets_up_the_machine trial
  must "README: money moves" machine_readme 2
  must "the gateway serves" gateway_starts_for_load
  must "README: a partition and kill -9, under load" with_http_load machine under_load machine_readme 3
  check "only one node was killed" until_true only_n2_was_restarted
  check "doctor is content" until_true machine_is_healthy
  check "doctor points out the trial package" doctor_names_the_trial_package
  # With --from target/debug, there is no real package.
  if [ ! -e "$STAGE/package/usr/share/raftbank/unoptimised" ]; then
    must "the real package upgrades the trial package" under_load real_package_upgrades_the_trial
  fi
  check "the installation cannot be repeated" machine_refuses unreadable 'install bank/*.bundle'
  check "gateway and backups work without n1" works_without n1
  must "n1 is cut off" on_machine 'bankctl partition set n1/n2,n3'
  check "gateway and backups work meanwhile" pays_and_backs_up partitioned
  must "the partition heals" on_machine 'bankctl partition heal'
  must "all is back after a reboot" machine_reboots
  check "doctor finds a gateway without nodes" doctor_finds_a_gateway_without_nodes
  must "a second cluster is defined" new_cluster machine "${ONE_MACHINE[@]}"
  check "it is refused" install_is_refused n1 machine/n1.bundle other_data

  check "a member on another machine is refused" machine_refuses bad_relay 'add n4=10.77.0.14'
  must "n3 loses its disk and is added again" under_load instance_is_added_again
  must "n2 is rebuilt from a copy of n1" instance_is_rebuilt_from_a_copy
  must "n4 replaces n1" under_load instance_is_replaced
  check "gateway and backups work without n2" works_without n2
  check "doctor is content" until_true machine_is_healthy
  must "guide: the cluster is discarded" machine_guide "Discard the instances"
  must "its backup is restored, and grows to three nodes" machine_is_restored
  check "nothing is lost" nothing_lost n1
  check "the gateway serves without the restored node" restored_machine_outlives_its_first_node

  must "guide: that cluster is discarded too" eval 'machine_guide "Start over" && machine_guide "Discard the instances"'
  must "two of three bundles are installed, with kills" machine_installs_despite_kills
  must "the third follows" install_bundle n1 machine/n3.bundle
  check "all three serve" instances_serve n1 n2 n3
  check "doctor is content" until_true machine_is_healthy
  must "n3 loses its disk" on_machine 'systemctl stop raftbankd@n3; rm -r /var/lib/raftbank-n3'
  check "the record stops its bundle" install_is_refused n1 machine/n3.bundle bundle_used
  must "n2 stops for good" on_machine 'bankctl open carol; systemctl stop raftbankd@n2'
  check "a recovery needs the survivor's name" machine_refuses bad_argument 'recover n2=127.0.0.1 n3=127.0.0.1 --yes'
  must "n1 recovers, and the other two join" machine_recovers
  check "doctor is content" until_true machine_is_healthy
}

# shellcheck shell=bash
# More on bundles: host names and IPv6, refused and killed installations, and adding and replacing members.

name_the_hosts() {
  local name
  for name in n1 n2 n3 n4; do
    host near "$name" ip address add "fd77::$(octet "$name")/64" dev eth0 nodad || return 1
    # As on Debian, a machine resolves its own name to a loopback address.
    as_root "$name" "echo $([ "$name" = n1 ] && echo 127.0.1.1 || echo 10.77.0.11) db1.test >>/etc/hosts" || return 1
  done
}
# refused_for_port NAME FILE PORT
refused_for_port() {
  on "$1" systemd-run --quiet --unit squatter --socket-property "ListenStream=$3" true || return 1
  install_is_refused "$1" "$2" port_taken && on "$1" systemctl stop squatter.socket
}
refused_for_other_data() {
  as_root n1 'mkdir /var/lib/raftbank/old; touch /var/lib/raftbank/old/meta' &&
    install_is_refused n1 growth/n1.bundle other_data && as_root n1 'rm -r /var/lib/raftbank/old'
}
# install_despite_kills NAME: kills each attempt 20 ms later than the one before, until one gets to its end.
# Without --preserve-status, timeout exits with 124 if the kill meets a process that is already exiting with success.
install_despite_kills() {
  # shellcheck disable=SC2016 # expanded on the host
  as_root "$1" 'for ms in $(seq 20 20 30000); do
      status=0
      timeout --preserve-status --foreground -s KILL "$ms"e-3 bankctl cluster install *.bundle >output 2>&1 || status=$?
      [ $status = 137 ] || break
      if [ ! -e /var/lib/raftbank/*/.staging/job ]; then
        [ ! -e /var/lib/raftbank/*/meta ] || break
      elif grep -q "^id = .$HOSTNAME" /etc/raftbank/raftbankd.toml; then
        bankctl doctor | grep config.install >/dev/null || { echo "doctor misses the interrupted installation"; exit 1; }
      fi
    done
    [ $status = 0 ] || [ $status = 137 ] || { cat output; exit 1; }
    [ $ms -gt 20 ]; rm -f *.bundle; echo "$((ms / 20 - 1)) kills"'
}
n3_is_added_despite_kills() {
  quietly as_root n2 'bankctl cluster add n3=10.77.0.13' && copy n2 n3 /root/n3.bundle &&
    as_root n2 'rm n3.bundle' && install_despite_kills n3 && until_true is_voter n1 n3
}
voters_are() { diff <(members "$1" | awk '$2 == "voter" { print $1 }' | sort) <(printf '%s\n' "${@:2}"); }

bundle_spares_another_member() {
  refused as_root n1 'bankctl cluster add n9=10.77.0.13 --learner' 2>"$STAGE/said" && was_said 'is the machine of n3' &&
    quietly as_root n1 'bankctl cluster add n9=10.77.0.13 --learner --force' && copy n1 n3 /root/n9.bundle &&
    rebuild_is_refused n3 n9.bundle && as_root n3 'rm n9.bundle' && quietly as_root n1 'bankctl member remove n9'
}
corrupt_member_is_rebuilt_from_a_copy() {
  seal_ranges n1 && copy_files n1 "$(disk n3)/copy" &&
    as_root n3 'echo damage >/var/lib/raftbank/n3/corrupt; ! systemctl restart raftbankd' 2>/dev/null &&
    rebuild_member n1 n3 --from /var/lib/raftbank/copy &&
    as_root n3 'test -f /var/lib/raftbank/n3.old-*/corrupt; find /var/lib/raftbank/copy -type f -links 2 | grep -c .'
}
advice_has_the_commands() {
  as_root n1 'grep -Fq "rsync -aL --delete 10.77.0.11:/var/lib/raftbank/n1/{ranges,index} /var/lib/raftbank/copy/" advice &&
    grep -Fq "install n3.bundle --rebuild --from /var/lib/raftbank/copy" advice || { cat advice; false; }'
}
member_on_a_mount_point_is_rebuilt() {
  as_root n3 'systemctl stop raftbankd; mount --bind /var/lib/raftbank/n3{,}' &&
    rebuild_member n1 n3 --from /var/lib/raftbank/copy && as_root n3 'ls /var/lib/raftbank/n3/old-*/meta'
}

growth_suite() {
  must "four blank hosts boot" blank_with_package n1 n2 n3 n4
  must "they get small log ranges" in_parallel use_small_ranges n1 n2 n3 n4
  must "they get names and IPv6 addresses" name_the_hosts
  must "a cluster of one is defined by host name" new_cluster growth n1=db1.test --asset EUR
  check "another machine refuses the bundle" install_is_refused n2 growth/n1.bundle other_machine
  check "a taken relay port is refused" refused_for_port n1 growth/n1.bundle 7400
  check "a taken gateway port is refused" refused_for_port n1 growth/n1.bundle 8645
  check "other data is refused" refused_for_other_data
  must "the bundle is installed from standard input" quietly as_root n1 'bankctl cluster install - </mnt/growth/n1.bundle'
  must "money moves" quietly as_root n1 'bankctl open alice; bankctl credit alice 12.50'

  must "n2 is added by IPv6" add_member n1 n2 add 'n2=[fd77::12]:7500'
  must "n3 is added, with kills at every stage" n3_is_added_despite_kills

  must "n3 loses its disk" lose_data n3
  must "n3 is added again on the same machine" add_member n1 n3 add n3=10.77.0.13
  must "--rebuild spares a member that the bundle does not replace" bundle_spares_another_member
  must "n3 is corrupt, and is rebuilt from a copy of n1" corrupt_member_is_rebuilt_from_a_copy
  check "cluster add has printed the commands" advice_has_the_commands
  check "n3 verifies its history" until_true refused tells n3 storage.unverified
  must "n3 is rebuilt on a mount point" member_on_a_mount_point_is_rebuilt

  must "n1 and its relay are lost" host lose n1
  check "the others serve" until_true has_balance n3 alice 12.50
  must "n4 replaces n1" add_member n2 n4 replace n1 n4=10.77.0.14
  check "the voters are n2, n3 and n4" voters_are n4 n2 n3 n4

  must "n1 gets a new machine" eval 'disk_unmount n1 && blank_with_package n1'
  must "n1 replaces n2, which is running" add_member n3 n1 replace n2 n1=10.77.0.11
  must "n2 is removed" quietly on n3 bankctl member remove n2
  check "n3 has learned both new relays, and left that of n2" until_true relays_are n3 10.77.0.1{1,3,4}
  must "n2 is retired, and n4 and its relay are lost" eval 'host lose n2 && host lose n4'
  check "the others serve" until_true has_balance n3 alice 12.50
}

# shellcheck shell=bash
# Under load, every member repairs its damaged history, and a standby takes over from a dead voter. Sourced by `run`.

OLDEST_RANGE=ranges/000000000000

has_compressed_range() { as_root "$1" "grep -qs db.lz4 /var/lib/raftbank/$1/$OLDEST_RANGE/seal"; }

damage_history() {
  until_true has_compressed_range "$1" >/dev/null &&
    as_root "$1" "printf DAMAGE | dd of=/var/lib/raftbank/$1/$OLDEST_RANGE/db.lz4 bs=1 seek=100 conv=notrunc status=none"
}

has_repaired() {
  until_true tells "$1" storage.repaired >/dev/null && quietly ctl "$1" verify &&
    [ "$(property "$1" raftbankd NRestarts)" = 0 ]
}

add_standby() {
  quietly as_root n1 'bankctl cluster add n4=10.77.0.14 --learner' && copy n1 n4 /root/n4.bundle &&
    as_root n4 'bankctl cluster install n4.bundle 2>&1' | grep 'as a learner'
}

standby_takes_over() {
  local begun
  begun=$(milliseconds)
  quietly on n1 bankctl member replace n3 n4 && echo "$(($(milliseconds) - begun)) ms"
}

recovery_suite() {
  local name
  must "four blank hosts boot" blank_with_package n1 n2 n3 n4
  must "they get small log ranges" in_parallel use_small_ranges n1 n2 n3 n4
  must "a cluster of three is defined" new_cluster recovery n1=10.77.0.11 n2=10.77.0.12 n3=10.77.0.13
  for name in n1 n2 n3; do must "$name is installed" install_bundle "$name" "recovery/$name.bundle"; done
  must "money moves" quietly as_root n1 'bankctl open alice; bankctl open bob; bankctl deposit alice 100'
  must "n4 is added as a standby" add_standby

  load_start n1
  must "old history is damaged on all three voters" in_parallel damage_history n1 n2 n3
  check "each repairs it without a restart" in_parallel has_repaired n1 n2 n3
  must "n3 is lost" host lose n3
  must "n4 replaces n3" standby_takes_over
  check "the voters are n1, n2 and n4" voters_are n1 n1 n2 n4
  check "the relays have followed" until_true relays_are n1 10.77.0.1{1,2,4}
  check "another voter can fail" until_true tolerates n1 1
  must "n2 is lost too" host lose n2
  check "payments continue" quietly ctl n4 deposit bob 1
  load_stop
  check "no payment has failed" load_sum
  check "no payment is lost" nothing_lost n4

  # As on a member that has joined without a bundle.
  must "n4 has the relay secret only in its join file" as_root n4 'rm /etc/raftbank/relay.secret'
  check "n4 sets up its relay again" quietly on n4 bankctl cluster relays 10.77.0.11 10.77.0.14
}

# shellcheck shell=bash
# Halfway through an upgrade from the older package (--old, from 0.8.0 on), a voter dies and a standby replaces that
# voter. Each release leads once, and both must give a true verdict throughout. Sourced by `run`.

# all_tolerate COUNT NAME...
all_tolerate() {
  local name
  for name in "${@:2}"; do tolerates "$name" "$1" || { on "$name" bankctl status; return 1; }; done
}
calls_it_an_estimate() { on "$1" bankctl doctor | grep -o 'This is only an estimate'; }
leads() { [ "$(leader)" = "$1" ]; }
replaces_n3() { quietly on "$1" bankctl member replace n3 n4; }

# mixed_round LEADER FOLLOWER STANDBY_PACKAGE: n1 runs the new release, and n2 and n3 run the old release.
mixed_round() {
  local NODES=$NODES leader=$1 follower=$2
  local name
  must "four blank hosts boot" blank n1 n2 n3 n4
  must "three get the older package" in_parallel install_old_package n1 n2 n3
  must "the older package defines a cluster" quietly as_root n1 \
    'bankctl cluster new bank n1=10.77.0.11 n2=10.77.0.12 n3=10.77.0.13'
  cp -r "$(host root n1)/root/bank" "$STAGE/mixed-$leader"
  for name in $NODES; do must "$name is installed" install_bundle "$name" "mixed-$leader/$name.bundle"; done
  must "money moves" money_moves
  must "n1 is upgraded" eval 'apt_install n1 /mnt/deb/new.deb && until_true all_serve'
  must "n4 gets $3" quietly on n4 dpkg -i "/mnt/deb/$3"
  must "n4 is added as a standby" add_standby
  must "$leader leads" until_true ctl "$leader" lead "$leader"
  check "every member says that one voter can fail" until_true all_tolerate 1 n1 n2 n3 n4
  [ "$leader" = n1 ] || check "n1 says that it lacks the leader's report" calls_it_an_estimate n1

  load_start "$follower"
  must "n3 is lost" host lose n3
  NODES="n1 n2 n4"
  check "every member says that no voter can fail" until_true all_tolerate 0 n1 n2 n4
  check "$leader still leads" leads "$leader"
  must "$follower replaces n3 with n4" replaces_n3 "$follower"
  check "the voters are n1, n2 and n4" voters_are n1 n1 n2 n4
  check "every member says again that one voter can fail" until_true all_tolerate 1 n1 n2 n4
  must "$leader is lost too" host lose "$leader"
  NODES="$follower n4"
  check "payments continue" until_true ctl n4 deposit bob 1
  check "both survivors say that no voter can fail" until_true all_tolerate 0 "$follower" n4
  load_stop
  check "no payment has failed" load_sum
  check "no payment is lost" nothing_lost n4
  check "both ledgers verify" verify_all
  rm -f "$STAGE/acknowledged" # the next round has another ledger
}

mixed_suite() {
  # shellcheck disable=SC2034 # read by logs
  local HOSTS="n1 n2 n3 n4"
  mixed_round n1 n2 old.deb
  mixed_round n2 n1 new.deb
}

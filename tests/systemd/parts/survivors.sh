# shellcheck shell=bash
# Two survivors of four voters, which both run `bankctl cluster recover`. Only one new cluster may result. Sourced by
# `run`.

install_survivors_member() { install_bundle "$1" "survivors/$1.bundle"; }

# For a moment, a member that has just gone still counts as answering.
could_recover() { as_root "$1" 'bankctl cluster recover --lost n3,n4 --dry-run' >/dev/null 2>&1; }

# The command runs at a terminal on n1, and gets its answer only after n2 has recovered.
late_answer_is_refused() {
  local old asking
  old=$(cluster_id n1) || return 1
  as_root n1 '{ timeout 120 sh -c "until [ -e answer ]; do sleep 0.1; done"; echo y; } |
    script -fqec "bankctl cluster recover" dialogue' >/dev/null 2>&1 9>&- &
  asking=$!
  until_true as_root n1 'grep -q "Are n3 and n4 lost for good" dialogue' >/dev/null || return 1
  quietly as_root n2 'bankctl cluster recover --lost n3,n4' && as_root n1 'touch answer' || return 1
  refused wait $asking && as_root n1 'grep -o "no longer hears n2" dialogue' || return 1
  until_true on n1 bankctl status >/dev/null && [ "$(cluster_id n1)" = "$old" ]
}

survivors_suite() {
  # shellcheck disable=SC2034 # read by logs
  local HOSTS=$NODES
  must "three blank hosts boot" blank_with_package n1 n2 n3
  must "a cluster of four is defined" new_cluster survivors n1=10.77.0.11 n2=10.77.0.12 n3=10.77.0.13 n4=10.77.0.14
  must "three of its members are installed" in_parallel install_survivors_member n1 n2 n3
  must "it takes a payment" until_true as_root n1 'bankctl open alice --id open && bankctl deposit alice 5 --id fund'
  must "n3 loses power" host crash n3
  must "either survivor could recover" eval 'until_true could_recover n1 && until_true could_recover n2'
  check "n1 does not, if n2 has recovered while it asked" late_answer_is_refused
  check "n2 has the payment" has_balance n2 alice 5
}

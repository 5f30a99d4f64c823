# shellcheck shell=bash
# Four ways to a second ledger or a token that outlives its revocation, behind HAProxy and under load. Each is ended by
# the printed advice and the runbook. HAProxy runs on n1, so n1 is the member that is never reverted.

pay_balanced() { balanced /v1/transfers -H "Idempotency-Key: $1" --json "$PAYMENT" -o /dev/null; }
# Pays through HAProxy until payer_stop, each id until it is acknowledged.
payer_start() {
  rm -f "$STAGE/payer.stop"
  (
    number=1
    while [ ! -e "$STAGE/payer.stop" ] && [ -d "$STAGE" ]; do
      {
        flock 8
        if pay_balanced "payer-$number" 2>/dev/null; then echo "payer-$((number++))" >>"$STAGE/acknowledged"; fi
      } 8>"$STAGE/payer.lock"
      sleep 0.1
    done
  ) 9>&- &
  payer=$!
}
# between_payments SCRIPT: runs it while the payer waits, and once n1 has all that was acknowledged. A payment that only
# n2 and n3 have is on no disk after they are reverted or lost, and no procedure can bring it back.
between_payments() { { flock 8 && until_true serves n1 >/dev/null && eval "$1" 8>&-; } 8>"$STAGE/payer.lock"; }
payer_stop() { touch "$STAGE/payer.stop" && wait "$payer"; }
has_paid() { [ "$(wc -l <"$STAGE/acknowledged")" -ge "$1" ]; }
payments_go_on() { until_true has_paid $(($(wc -l <"$STAGE/acknowledged") + 10)); }

# each_host SCRIPT NAME...: NODE in the script stands for the host's name.
each_host() { local name; for name in "${@:2}"; do quietly as_root "$name" "${1//NODE/$name}" || return 1; done; }
archive_pair() {
  local name
  for name in n2 n3; do
    each_host 'systemctl stop raftbankd; tar -C /var/lib/raftbank -cf old.tar NODE; systemctl start raftbankd' "$name" &&
      until_true serves "$name" >/dev/null || return 1
  done
  payments_go_on
}
revert_pair() {
  each_host 'systemctl stop raftbankd; rm -r /var/lib/raftbank/NODE; tar -C /var/lib/raftbank -xf old.tar' n2 n3 &&
    each_host 'systemctl start --no-block raftbankd' n2 n3
}
all_tell() { local name; for name in $NODES; do tells "$name" "$1" || { echo "$name"; return 1; }; done; }
none_tells() { local name; for name in $NODES; do ! tells "$name" "$1" || { echo "$name"; return 1; }; done; }

fork_is_listed() {
  local status=0
  on n1 systemctl stop raftbankd && cp -a "$(disk n1)/n1" "$(host root n2)/root/n1.forked" || return 1
  as_root n2 'bankctl -o json diff /run/raftbank/raftbankd.sock /root/n1.forked' >"$STAGE/diff.json" || status=$?
  python3 -c 'import json, sys
for row in json.load(sys.stdin)["only_on_one_side"]:
    if row["side"] == 1: print(row["request"]["id"])' <"$STAGE/diff.json" >"$STAGE/retired"
  [ $status = 6 ] && [ -s "$STAGE/retired" ] && echo "$(wc -l <"$STAGE/retired") payments only on n1"
}
retired_payments_are_repeated() { local id; while read -r id; do until_true pay_balanced "$id" >/dev/null || return 1; done <"$STAGE/retired"; }
fork_is_cleared() {
  local name
  for name in n2 n3; do
    as_root "$name" "$(guide_block runbook.md '/forked &&' | sed "s/n2/$name/")" && until_true serves "$name" >/dev/null || return 1
  done
  sleep 3
  none_tells cluster.forked
}

revocation_is_local() {
  local status=0
  each_host 'systemctl stop raftbankd' n2 n3 || return 1
  on n1 raftbank-httpd token revoke bert 2>/dev/null || status=$?
  each_host 'systemctl start --no-block raftbankd' n2 n3 && [ $status = 4 ] && until_true all_serve
}
pending_revocations_are() { balancer_curl https://10.0.0.11:8645/metrics | grep -x "raftbank_http_revocations_pending $1" >/dev/null; }
doctors_command_revokes() {
  local command
  command=$({ on n1 bankctl doctor || true; } | grep -o 'raftbank-httpd token revoke bert') &&
    quietly as_root n1 "$command" && until_true token_gets 401 bert 10.0.0.1{1,2,3}:8645
}

# The runbook's first step is left out on purpose: the health check alone must keep the old machines out.
recover_on_n1() {
  local command
  command="$(guide_block runbook.md 'cluster recover') --lost n2,n3 $*" || return 1
  # For a moment, members that have just gone still count as answering.
  until_true as_root n1 "$command --dry-run" >/dev/null && quietly as_root n1 "$command" || return 1
  sed -i -E "s/[0-9a-f]{64}/$(cluster_id n1)/" "$STAGE/haproxy/haproxy.cfg" && balancer_run && payments_go_on
}
pair_is_added_again() { take_bundle n1 n2 && take_bundle n1 n3 && until_true readiness_is 200 n1 n2 n3; }
boots_again() { up_again "$1" && host near "$1" ip address replace "10.0.0.$(octet "$1")/24" dev eth0; }
height_of() { ctl "$1" status | python3 -c 'import json, sys; print(json.load(sys.stdin)["height"])'; }
old_ledger_gets_nothing() {
  local before
  before=$(height_of n2) && sleep 5 && payments_go_on && [ "$(height_of n2)" = "$before" ]
}

forks_suite() {
  # shellcheck disable=SC2034 # read by logs and the balancer's functions
  local HOSTS=$NODES BUNDLES=forks CLIENT=n1 payer
  must "three blank hosts boot" blank_with_package n1 n2 n3
  must "a cluster of three is defined" new_cluster forks n1=10.77.0.11 n2=10.77.0.12 n3=10.77.0.13
  must "it is installed" in_parallel balancer_install n1 n2 n3
  must "it serves" until_true all_serve
  must "accounts are funded" quietly as_root n1 'bankctl open alice; bankctl open bob; bankctl credit alice 100000'
  must "two tokens are added" eval 'token app --role pay && token bert --role pay'
  must "the gateways listen with TLS" in_parallel balancer_gateway n1 n2 n3
  must "HAProxy starts" balancer_start
  must "it serves" until_true balancer_serves before 3
  payer_start

  must "fork: n2 and n3 are archived" archive_pair
  must "they are reverted while n1 is down" between_payments 'on n1 systemctl stop raftbankd && revert_pair'
  must "they take payments" payments_go_on
  must "n1 returns" on n1 systemctl start --no-block raftbankd
  must "all three name the fork" until_true all_tell cluster.forked
  check "n1 is not ready, and the others are" eval 'readiness_is 503 n1 && readiness_is 200 n2 n3'
  check "payments go on" payments_go_on
  check "some acknowledged ones are missing there" eval 'refused nothing_lost n2'
  must "diff lists them" fork_is_listed
  must "n1 runs its side again" eval 'on n1 systemctl start --no-block raftbankd && until_true tells n1 cluster.forked'
  must "n1 is rebuilt" rebuild_member n2 n1
  check "the finding lasts" tells n2 cluster.forked
  check "the listed payments are repeated" retired_payments_are_repeated
  check "nothing is lost" between_payments 'nothing_lost n2'
  check "the runbook clears the finding" fork_is_cleared

  must "revocation: a token is revoked without a quorum" revocation_is_local
  check "it still pays at another gateway" until_true token_gets 2 bert 10.0.0.12:8645
  check "the metrics say so" pending_revocations_are 1
  check "the command that doctor prints ends it" doctors_command_revokes
  check "the metric ends" until_true pending_revocations_are 0

  must "fencing: n2 and n3 are archived" archive_pair
  must "they are reverted while n1 runs" between_payments revert_pair
  must "both are fenced, and name n1" eval "until_true status_says n2 'not reverted (n1' && until_true status_says n3 'not reverted (n1'"
  must "n1 names the procedure" until_true status_says n1 'new cluster from n1 (runbook.md, Quorum loss)'
  check "a fenced member is no survivor" recover_is_refused n2 member_fenced --yes
  must "it works" recover_on_n1
  must "the other two are added again" pair_is_added_again
  check "payments go on" payments_go_on
  check "nothing is lost" between_payments 'nothing_lost n2'

  must "quorum loss: n2 and n3 lose power" between_payments 'host crash n2 && host crash n3'
  must "n1 forces a new cluster" recover_on_n1 --again "$(cluster_id n1)"
  must "the old machines boot, and serve the old ledger" eval 'in_parallel boots_again n2 n3 && until_true readiness_is 200 n2 n3'
  check "HAProxy sends them nothing" old_ledger_gets_nothing
  must "they are stopped and added again" eval "each_host 'systemctl stop raftbankd' n2 n3 && pair_is_added_again"
  check "payments go on" payments_go_on
  payer_stop
  check "nothing is lost" nothing_lost n3
  check "every ledger verifies" verify_all
}

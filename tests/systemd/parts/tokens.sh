# shellcheck shell=bash
# Cluster tokens on three hosts behind HAProxy, under load: one command each while a host is off. Then the runbook's
# checklists for a stolen machine and a staging copy, with its commands as they stand.

# issues NAME FILE ARGUMENT...: runs `token ARGUMENT...` on a host, which must name n3 as not reached. Keeps the secret.
issues() {
  { on "$1" raftbank-httpd token "${@:3}" 2>"$STAGE/said" >"$STAGE/token.$2" && grep -o 'not reached: n3' "$STAGE/said"; } ||
    { cat "$STAGE/said"; return 1; }
}
# token_gets STATUS TOKEN ADDRESS...: a payment and a balance at each address. The status is 2 for any success.
token_gets() {
  local address id said
  for address in "${@:3}"; do
    id=token-$(date +%s%N)
    said=$(TOKEN=$2 balancer_curl "https://$address/v1/transfers" -H "Idempotency-Key: $id" --json "$PAYMENT" -o /dev/null -w '%{http_code}')
    [ "$said" != 201 ] || echo "$id" >>"$STAGE/acknowledged"
    said+=" $(TOKEN=$2 balancer_curl "https://$address/v1/accounts/alice" -o /dev/null -w '%{http_code}')"
    [[ $said == "$1"*" $1"* ]] || { echo "$address: $said"; return 1; }
  done
}
# From the first answer of n3's gateway until it is ready, a revoked token must get nothing.
returns_refusing() {
  local said deadline=$((SECONDS + BOUND))
  up_again n3 && host near n3 ip address replace 10.0.0.13/24 dev eth0 || return 1
  while [ $SECONDS -lt $deadline ]; do
    said=$(TOKEN=$1 balancer_curl https://10.0.0.13:8645/v1/accounts/alice -o /dev/null -w '%{http_code}' 2>/dev/null)
    case $said in
    401) readiness_is 200 n3 && return ;;
    2*) echo "it answered $said"; return 1 ;;
    esac
  done
  return 1
}

# theft_step NAME PAGE TEXT: runs the guide's block of commands that contains TEXT on a host.
theft_step() {
  local block
  block=$(guide_block "$2" "$3") || { echo "$2 has no commands with \"$3\""; return 1; }
  as_root "$1" "$block" >"$STAGE/said" 2>&1 || { cat "$STAGE/said"; return 1; }
}
stolen_member_is_replaced() {
  host near n4 ip address add 10.0.0.14/24 dev eth0 && theft_step n1 runbook.md 'cluster replace n2 n4' &&
    copy n1 n4 /root/n4.bundle && quietly as_root n1 'rm n4.bundle' &&
    theft_step n4 runbook.md 'cluster install n4.bundle' && until_true is_voter n1 n4
}
relay_secret_is_rotated() {
  local name
  theft_step n1 membership.md '--new-secret' || return 1
  for name in n3 n4; do copy n1 "$name" /root/relay.secret || return 1; done
  for name in $NODES; do theft_step "$name" membership.md 'rm relay.secret' || return 1; done
  until_true all_serve
}
token_is_rotated() {
  cp "$STAGE/token.shop" "$STAGE/token.seen" && theft_step n4 runbook.md 'token renew shop' &&
    grep -o '^raftbank_.*' "$STAGE/said" >"$STAGE/token.shop" && token_gets 2 shop 10.0.0.11 &&
    theft_step n3 runbook.md 'token renew shop --end-old' && until_true token_gets 401 seen 10.0.0.1{1,3,4}:8645
}
audit_runs() { as_root n1 'cp /mnt/tokens/keys.txt .' && theft_step n1 runbook.md 'raftbank-httpd token list'; }
balancer_is_updated() {
  balancer_gateway n4 && cat "$STAGE"/bank[134].crt >"$STAGE/haproxy/gateways-ca.pem" && cat "$STAGE/bank4.crt" >>"$STAGE/ca.pem" &&
    sed -i 's/server n2 .*/server n4 10.0.0.14:8645 verifyhost bank4.example sni str(bank4.example)/' "$STAGE/haproxy/haproxy.cfg" &&
    balancer_run && until_true balancer_serves updated 6
}
thief_gets_nowhere() {
  up_again n2 && host wait n2 >/dev/null || return 1
  refused on n2 raftbank-httpd token add thief --role pay 2>/dev/null && refused ctl n2 transfer alice bob 1 >/dev/null &&
    refused grep thief <(on n1 raftbank-httpd token list --local) && all_serve && host lose n2
}
staging_is_restored() {
  quietly on n1 systemctl start raftbank-backup && cp -r "$(host root n1)/var/backups/raftbank" "$STAGE/staged" &&
    quietly as_root n2 'cp -r /mnt/staged backup; cp /mnt/tokens/keys.txt .' || return 1
  as_root n2 "$(guide_block runbook.md 'cluster new staging' | sed 's/10\.77\.0\.21/10.77.0.12/')" 2>&1 |
    grep -A2 'tokens that become valid: 2'
}
staging_answers() {
  [ "$(host near n2 curl -s --noproxy '*' -H "Authorization: Bearer $(cat "$STAGE/token.$2")" -o /dev/null -w '%{http_code}' \
    http://127.0.0.1:8645/v1/accounts/alice)" = "$1" ]
}
tokens_survive_the_restore() {
  on n2 systemctl start raftbank-httpd && until_true staging_answers 200 shop && staging_answers 401 eve &&
    on n2 systemctl stop raftbank-httpd
}
staging_has_its_own_tokens() {
  as_root n2 "$(guide_block runbook.md 'xargs')" 2>/dev/null >"$STAGE/token.tester" && until_true staging_answers 200 tester &&
    staging_answers 401 shop && staging_answers 401 app && token_gets 2 shop 10.0.0.11 && token_gets 401 tester 10.0.0.11
}

tokens_suite() {
  # shellcheck disable=SC2034 # read by logs and the balancer's functions
  local HOSTS=$NODES NODES=$NODES BUNDLES=tokens CLIENT=n1 gateways=(10.0.0.11 10.0.0.1{1,2}:8645)
  must "three blank hosts boot" blank_with_package n1 n2 n3
  must "a cluster of three is defined" new_cluster tokens n1=10.77.0.11 n2=10.77.0.12 n3=10.77.0.13
  must "it is installed" in_parallel balancer_install n1 n2 n3
  must "it serves" until_true all_serve
  must "accounts are funded" quietly as_root n1 'bankctl open alice; bankctl open bob; bankctl credit alice 100000'
  must "two tokens are added" eval 'token app --role pay && token eve --role pay'
  must "the gateways listen with TLS" in_parallel balancer_gateway n1 n2 n3
  must "HAProxy starts" balancer_start
  must "the tokens work everywhere" until_true token_gets 2 eve "${gateways[@]}" 10.0.0.13:8645

  load_start n1 n2
  must "n3 is switched off" host crash n3
  must "HAProxy takes it out" until_true balancer_serves off 6
  check "one command adds a token" issues n2 first add shop --role pay
  check "it works at every gateway" token_gets 2 first "${gateways[@]}"
  check "one command rotates it" issues n1 shop renew shop
  check "both secrets work" eval "token_gets 2 first ${gateways[*]} && token_gets 2 shop ${gateways[*]}"
  check "one command ends the old secret" issues n2 none renew shop --end-old
  check "one command revokes a token" issues n1 none revoke eve
  sleep 1
  check "a second later, both are refused" eval "token_gets 401 first ${gateways[*]} && token_gets 401 eve ${gateways[*]}"
  check "n3 returns, and never serves the revoked token" returns_refusing eve
  check "it refuses the old secret, and takes the new one" eval 'token_gets 401 first 10.0.0.13:8645 && token_gets 2 shop 10.0.0.13:8645'
  load_stop
  check "the clients saw no failure" load_sum

  load_start n1 n3
  must "n2 is stolen" eval 'host crash n2 && blank_with_package n4'
  # shellcheck disable=SC2034 # read by logs
  NODES="n1 n3 n4" HOSTS="n1 n3 n4"
  must "theft: n4 replaces it" stolen_member_is_replaced
  must "theft: the relay secret is rotated" relay_secret_is_rotated
  must "theft: HAProxy has the new gateway, and no longer trusts the stolen one" balancer_is_updated
  check "the new member has the tokens" eval 'token_gets 2 shop 10.0.0.14:8645 && token_gets 401 eve 10.0.0.14:8645'
  check "theft: a token is rotated" token_is_rotated
  check "theft: the audit runs, and the keys file is updated" audit_runs
  load_stop
  check "the clients saw no failure" load_sum
  check "the stolen machine gets nowhere" thief_gets_nowhere
  check "doctor finds no problem" until_true doctor_is_content
  check "nothing is lost" nothing_lost n4
  check "every ledger verifies" verify_all

  must "a machine for staging boots" eval 'disk_unmount n2 && blank_with_package n2'
  must "staging: the restore lists production's tokens" staging_is_restored
  check "the tokens survive the restore" tokens_survive_the_restore
  check "staging: it has its own tokens, and production is unaffected" staging_has_its_own_tokens
}

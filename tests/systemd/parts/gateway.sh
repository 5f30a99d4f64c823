# shellcheck shell=bash
# The gateway on n1, following docs/guide/gateway.md: tokens, payments by curl, TLS for other machines, a new certificate, a
# revoked token, kill and upgrade.

PAYMENT='{"from":"alice","to":"bob","amount":"1"}'
URL=http://127.0.0.1:8645
OTHERS=https://10.77.0.11:8645 # where other machines ask

token() { on n1 raftbank-httpd token add "$@" 2>/dev/null >"$STAGE/token.$1"; }
# ask FROM TOKEN PATH [FLAG...]: curl in the network of a host. The body is in $STAGE/body, or $BODY; prints the status.
ask() {
  host near "$1" curl -sS --max-time "$BOUND" --cacert "$STAGE/ca.pem" -H "Authorization: Bearer $(cat "$STAGE/token.$2")" \
    -o "${BODY:-$STAGE/body}" -w '%{http_code}\n' "$URL$3" "${@:4}"
}
# answers STATUS ask...
answers() {
  local said; said=$("${@:2}" 2>&1)
  [ "$said" = "$1" ] || { echo "$said in place of $1: $(head -c 500 "$STAGE/body")"; return 1; }
}
pay() { ask "$1" "$2" /v1/transfers -H "Idempotency-Key: $3" -H 'Content-Type: application/json' -d "$PAYMENT"; }
gateway_serves() { answers 200 ask "${1:-n1}" shop /v1/accounts/alice; }

gateway_starts() {
  : >"$STAGE/ca.pem"
  token shop --role pay --account alice --ids shop: && token books --role audit || return 1
  on n1 systemctl enable --now --quiet raftbank-httpd && gateway_serves
}
pays_once() {
  local before; before=$(balance n1 bob)
  answers 201 pay n1 shop shop:1 && answers 200 pay n1 shop shop:1 && grep -q '"duplicate":true' "$STAGE/body" || return 1
  [ "$(balance n1 bob)" = $((before + 1)) ] || { echo "bob had $before and has $(balance n1 bob)"; return 1; }
  # The token's name is the author: the node takes it from this user.
  ctl n1 show shop:1 | grep -q '"by":"shop"' || { ctl n1 show shop:1; return 1; }
}
rights_are_kept() {
  answers 403 pay n1 books books-1 && answers 403 pay n1 shop other:1 && answers 403 ask n1 shop /v1/accounts/bob || return 1
  echo nobody >"$STAGE/token.nobody"
  answers 401 ask n1 nobody /v1/accounts/alice
}
# As after a restore: the copy belongs to root.
copied_tokens_are_handed_over() {
  local file=/var/lib/raftbank-httpd/tokens.toml verb
  token own --role read --local || return 1
  for verb in reload restart; do
    on n1 sh -c "cp $file $file.copy && mv $file.copy $file" && on n1 systemctl $verb raftbank-httpd || return 1
    [ "$(on n1 stat -c %U $file)" = raftbank-httpd ] && answers 200 ask n1 own /v1/accounts/alice || return 1
  done
}
# What somebody gets who takes the gateway over: the nodes' sockets, and nothing else.
gateway_is_apart() {
  as() { on n1 systemd-run --pipe --wait --collect --quiet -p User=raftbank-httpd -p SupplementaryGroups=raftbank -- "$@" >"$STAGE/said" 2>&1; }
  local secret
  as bankctl status || { cat "$STAGE/said"; return 1; }
  for secret in /etc/raftbank/node.key /etc/raftbank/relay.secret; do
    refused as cat $secret || { echo "it reads $secret"; return 1; }
  done
  refused as bankctl -o json member remove n3 && grep -q not_permitted "$STAGE/said" || { cat "$STAGE/said"; return 1; }
}
# certificate SERIAL: one for n1, signed by an authority of our own, and its key; installed as root copies files.
certificate() {
  local to; to=$(host root n1)/etc/raftbank
  openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj "/CN=test" -keyout "$STAGE/httpd-key.pem" -out "$STAGE/httpd.pem" \
    -set_serial "$1" -addext "subjectAltName=IP:10.77.0.11" 2>"$STAGE/said" || { cat "$STAGE/said"; return 1; }
  cp "$STAGE/httpd.pem" "$STAGE/ca.pem" && (umask 077; cat "$STAGE/httpd.pem" >"$to/httpd.pem"; cat "$STAGE/httpd-key.pem" >"$to/httpd-key.pem")
}
serves_others_by_tls() {
  certificate 1 && on n1 sed -i 's|^listen = .*|listen = "10.77.0.11:8645"|' /etc/raftbank/httpd.toml || return 1
  refused on n1 systemctl restart raftbank-httpd 2>/dev/null || { echo "it serves other machines without TLS"; return 1; }
  on n1 sed -i 's|^certificate = .*|certificate = "/etc/raftbank/httpd.pem"|; s|^key = .*|key = "/etc/raftbank/httpd-key.pem"|' \
    /etc/raftbank/httpd.toml && on n1 systemctl restart raftbank-httpd || return 1
  URL=$OTHERS && gateway_serves relay && answers 201 pay relay shop shop:2
}
# The old one is not trusted any more by then, so an answer shows that the new one is served.
new_certificate_is_taken() { URL=$OTHERS && certificate 2 && reload n1 raftbank-httpd && until_true gateway_serves relay; }
bad_certificate_changes_nothing() {
  URL=$OTHERS
  on n1 sh -c 'echo nonsense >/etc/raftbank/httpd.pem' && refused on n1 systemctl reload raftbank-httpd 2>/dev/null || { echo "it was taken"; return 1; }
  gateway_serves relay && certificate 3 && reload n1 raftbank-httpd && until_true gateway_serves relay
}
# As the guide has it for https://NAME without a port.
port_443() {
  mkdir -p "$(host root n1)/etc/systemd/system/raftbank-httpd.service.d" || return 1
  printf '[Service]\nPrivateUsers=no\nCapabilityBoundingSet=CAP_NET_BIND_SERVICE\nAmbientCapabilities=CAP_NET_BIND_SERVICE\n' \
    >"$(host root n1)/etc/systemd/system/raftbank-httpd.service.d/override.conf"
  on n1 sed -i 's|^listen = .*|listen = "10.77.0.11:443"|' /etc/raftbank/httpd.toml && on n1 systemctl daemon-reload || return 1
  on n1 systemctl restart raftbank-httpd && URL=https://10.77.0.11 && gateway_serves relay || return 1
  on n1 rm -r /etc/systemd/system/raftbank-httpd.service.d && on n1 systemctl daemon-reload || return 1
  on n1 sed -i 's|^listen = .*|listen = "10.77.0.11:8645"|' /etc/raftbank/httpd.toml && on n1 systemctl restart raftbank-httpd
}
gateway_is_killed() { URL=$OTHERS && kill_one n1 raftbank-httpd && until_true gateway_serves relay; }
upgrade_restarts_the_gateway() {
  local pid; pid=$(property n1 raftbank-httpd MainPID)
  apt_install n1 --reinstall /mnt/deb/new.deb || return 1
  [ "$(property n1 raftbank-httpd MainPID)" != "$pid" ] || { echo "it is the same process"; return 1; }
  URL=$OTHERS && gateway_serves relay
}
revoked_token_ends() {
  local since listener
  URL=$OTHERS
  BODY=$STAGE/events ask relay books "/v1/events?from=0" -N >"$STAGE/listener" 2>&1 & listener=$!
  listens() { grep -q shop:2 "$STAGE/events"; }
  until_true listens >/dev/null || { echo "no events"; return 1; }
  on n1 raftbank-httpd token revoke books && on n1 raftbank-httpd token revoke shop || return 1
  since=$(milliseconds)
  wait $listener
  [ $(($(milliseconds) - since)) -lt 5000 ] || { echo "its stream went on"; return 1; }
  echo "its stream ended after $(($(milliseconds) - since)) ms"
  answers 401 ask relay shop /v1/accounts/alice
}

gateway_suite() {
  must "the gateway starts, and reads a balance" gateway_starts
  check "the gateway runs as raftbank-httpd, without privileges" runs_unprivileged n1 raftbank-httpd raftbank-httpd
  check "its status line" status_line_says n1 raftbank-httpd "serving http://127.0.0.1:8645"
  check "a payment by curl, sent twice, is made once" pays_once
  check "a token does what it may" rights_are_kept
  check "a tokens file that root has copied is handed over" copied_tokens_are_handed_over
  check "the gateway reads no secrets and changes no members" gateway_is_apart
  check "other machines are served by TLS only" serves_others_by_tls
  check "a new certificate is taken without a restart" new_certificate_is_taken
  check "a bad certificate is refused, and the old one stays" bad_certificate_changes_nothing
  check "port 443" port_443
  check "the gateway is killed, and comes back" gateway_is_killed
  check "an upgrade restarts the gateway" upgrade_restarts_the_gateway
  check "a revoked token gets nothing, and its stream ends" revoked_token_ends
}

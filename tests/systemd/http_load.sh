# shellcheck shell=bash
# Payments that go on while a part disturbs the hosts, through the gateway on n1 and through every node. Sourced by `run`.

# http_load PREFIX: pays through the gateway on n1 until $STAGE/http.stop exists, and prints the id of each payment.
# As the guide says, a payment is repeated under its id after a 5xx or a lost connection.
http_load() {
  local number=0 id status since
  until [ -e "$STAGE/http.stop" ]; do
    number=$((number + 1)) since=$SECONDS
    id=$1-$number
    until status=$(BODY=$STAGE/http.body pay n1 payer "$id" 2>/dev/null); [[ $status == 20[01] ]]; do
      if [[ $status != 000 && $status != 5?? ]] || [ $((SECONDS - since)) -gt "$BOUND" ]; then
        echo "$id failed with $status: $(cat "$STAGE/http.body")" >&2
        return 1
      fi
      sleep 0.05
    done
    echo "$id"
    sleep 0.1
  done
}

# with_http_load NAME CMD...: CMD succeeds, and no payment over HTTP fails before, during or after it.
with_http_load() {
  local client status=0 paid=$STAGE/http.$1
  rm -f "$STAGE/http.stop"
  : >"$paid"
  http_load "http-$1" >"$paid" &
  client=$!
  until_true paid_more_than "$paid" 0 >/dev/null && "${@:2}" &&
    until_true paid_more_than "$paid" "$(wc -l <"$paid")" >/dev/null || status=1
  touch "$STAGE/http.stop"
  wait $client || status=1
  cat "$paid" >>"$STAGE/acknowledged"
  echo "    $(wc -l <"$paid") payments over HTTP"
  return $status
}
paid_more_than() { [ "$(wc -l <"$1")" -gt "$2" ]; }

gateway_starts_for_load() {
  : >"$STAGE/ca.pem"
  on n1 bankctl credit alice 100000 >/dev/null 2>&1 && token payer --role pay --account alice &&
    on n1 systemctl enable --now --quiet raftbank-httpd && until_true answers 200 ask n1 payer /v1/accounts/alice
}

# under_load CMD...: the clients of `load` run on every node meanwhile.
under_load() {
  local status=0
  # shellcheck disable=SC2086 # a list
  load_start $NODES
  "$@" || status=1
  load_stop && load_sum && return $status
}

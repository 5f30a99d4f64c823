# shellcheck shell=bash
# Three gateways behind Debian's HAProxy, configured with the text of docs/guide/gateway.md. The leader's disk hangs.

balancer_install() {
  host near "$1" ip address add "10.0.0.$(octet "$1")/24" dev eth0 && install_bundle "$1" "${BUNDLES:-balancer}/$1.bundle"
}
# balancer_certificate NAME ADDRESS: a self-signed certificate for NAME.example.
balancer_certificate() {
  quietly openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/CN=$1.example" \
    -addext "subjectAltName=DNS:$1.example,IP:$2" -keyout "$STAGE/$1.key" -out "$STAGE/$1.crt"
}
balancer_gateway() {
  local name=$1 site=bank${1#n} address
  address=10.0.0.$(octet "$name")
  balancer_certificate "$site" "$address" || return 1
  quietly as_root "$name" "cd /etc/raftbank; cp /mnt/$site.crt httpd.pem; cp /mnt/$site.key httpd-key.pem
    sed -i 's|^listen = .*|listen = \"$address:8645\"|; s|^# behind_proxy|behind_proxy|
      s|^certificate = .*|certificate = \"/etc/raftbank/httpd.pem\"|
      s|^key = .*|key = \"/etc/raftbank/httpd-key.pem\"|' httpd.toml
    systemctl restart raftbank-httpd"
}
cluster_id() { on "$1" bankctl status | sed -n 's/^cluster  *//p'; }
balancer_start() {
  local dir=$STAGE/haproxy
  rm -rf "$dir" && cp -r /etc/haproxy "$dir" && balancer_certificate bank 10.0.0.11 || return 1
  cat "$STAGE"/bank.{crt,key} >"$dir/bank.pem"
  cat "$STAGE"/bank[123].crt >"$dir/gateways-ca.pem"
  cat "$STAGE"/bank*.crt >"$STAGE/ca.pem"
  sed -n '/^    frontend raftbank/,/^[^ ]/s/^    //p' "$REPO/docs/guide/gateway.md" |
    sed "s/CLUSTER_ID/$(cluster_id n1)/" >>"$dir/haproxy.cfg"
  cp "$dir/bank.pem" "$dir/receipts.pem"
  sed -n '/^    frontend receipts/,/^[^ ]/s/^    //p' "$REPO/docs/guide/receipts.md" >>"$dir/haproxy.cfg"
  balancer_run
}
# Runs this machine's HAProxy in the network and process namespaces of n1, so that it ends with that host. Like a
# reload, it takes over from one that is running there.
balancer_run() {
  local dir=$STAGE/haproxy root running
  root=$(host root n1) || return 1
  running=$(on n1 pgrep -x haproxy || true)
  # shellcheck disable=SC2016 # expanded by the inner shell
  host near n1 nsenter --pid="${root%/root}/ns/pid" unshare -m sh -ec '
    umount -l "$1"/*/; mount --bind "$0" /etc/haproxy; mount -t tmpfs tmpfs /run; mkdir /run/haproxy
    "$2" -dW -f /etc/haproxy/haproxy.cfg -sf $3' \
    "$dir" "$DISKS" "${HAPROXY:-/usr/sbin/haproxy}" "$running" >"$STAGE/said" 2>&1 ||
    { cat "$STAGE/said"; return 1; }
}
# balanced PATH [FLAG...]: a request through HAProxy, which must succeed.
balanced() { balancer_curl "https://10.0.0.11$1" -f "${@:2}"; }
balancer_curl() {
  host near "${CLIENT:-n3}" curl -sS -m 10 --noproxy '*' --cacert "$STAGE/ca.pem" \
    -H "Authorization: Bearer $(cat "$STAGE/token.${TOKEN:-app}")" "$@"
}
only_the_verifier_is_public() {
  balanced :8443/check -o /dev/null && balanced :8443/keys.txt | grep -q '^raftbank/' &&
    refused balanced :8443/v1/status && refused balanced :8443/login
}
# readiness_is STATUS NAME...
readiness_is() {
  local name
  for name in "${@:2}"; do
    [ "$(balancer_curl "https://10.0.0.$(octet "$name"):8645/readyz" -o /dev/null -w '%{http_code}')" = "$1" ] || return 1
  done
}
# balancer_serves PREFIX COUNT: so many payments and balances in a row. Three reach every gateway in the rotation.
balancer_serves() {
  local number
  for number in $(seq "$2"); do
    quietly balanced /v1/transfers -H "Idempotency-Key: $1-$number" --json '{"from":"alice","to":"bob","amount":"1"}' || return 1
    echo "$1-$number" >>"$STAGE/acknowledged"
    quietly balanced /v1/accounts/alice || return 1
  done
}
balancer_streams() { { balanced '/v1/events?from=1' -N -m 3 2>/dev/null || true; } | grep -F before-1 >/dev/null; }
metrics_report_stall() { balancer_curl "https://10.0.0.$(octet "$1"):8645/metrics" | grep -F 'check="disk.sync"' >/dev/null; }
leads_no_more() { local now; now=$(leader) && [ "$now" != "$1" ]; }
# Not run as a service, because systemd would wait for the child process that the disk holds.
doctor_reports_stall() {
  local root report status=0
  root=$(host root "$1") || return 1
  report=$(timeout "$BOUND" nsenter -t "${root//[^0-9]/}" -a /usr/bin/bankctl doctor 9>&-) || status=$?
  [ $status = 1 ] && grep -E '^problem +disk.sync' <<<"$report"
}

balancer_suite() {
  # shellcheck disable=SC2034 # read by logs
  local HOSTS=$NODES hung others
  must "three blank hosts boot" blank_with_package n1 n2 n3
  must "a cluster of three is defined" new_cluster balancer n1=10.77.0.11 n2=10.77.0.12 n3=10.77.0.13
  must "it is installed" in_parallel balancer_install n1 n2 n3
  must "it serves" until_true all_serve
  must "accounts are funded" quietly as_root n1 'bankctl open alice; bankctl open bob; bankctl credit alice 1000'
  must "a token is added" token app --role pay
  must "the gateways listen with TLS" in_parallel balancer_gateway n1 n2 n3
  must "HAProxy starts with the guide's configuration" balancer_start
  must "it serves" until_true balancer_serves before 3
  check "its frontend for receipts serves only the verifier and the keys" until_true only_the_verifier_is_public
  check "it does not buffer events" until_true balancer_streams

  hung=$(leader)
  read -ra others <<<"${NODES/$hung/}"
  load_start "${others[@]}"
  must "the disk of the leader, $hung, hangs" fsfreeze --freeze "$(disk "$hung")"
  check "its status says so" until_true tells "$hung" disk.sync
  check "another node leads" until_true leads_no_more "$hung"
  check "its metrics say so" metrics_report_stall "$hung"
  check "its doctor says so" doctor_reports_stall "$hung"
  check "its gateway is not ready" readiness_is 503 "$hung"
  check "the other gateways are" readiness_is 200 "${others[@]}"
  check "HAProxy takes it out" until_true balancer_serves failover 3
  check "no request fails from then on" balancer_serves during 15
  must "the disk recovers" fsfreeze --unfreeze "$(disk "$hung")"
  check "its gateway is ready again" until_true readiness_is 200 "$hung"
  check "the finding ends" until_true refused tells "$hung" disk.sync
  load_stop
  check "the other nodes' clients saw no failure" load_sum

  must "the other gateways stop" eval "on ${others[0]} systemctl stop raftbank-httpd && on ${others[1]} systemctl stop raftbank-httpd"
  check "HAProxy has taken $hung back" until_true balancer_serves after 3
  check "nothing is lost" nothing_lost "$hung"
  check "every ledger verifies" verify_all

  must "a node stops" on "$hung" systemctl stop raftbankd
  must "its disk hangs" fsfreeze --freeze "$(disk "$hung")"
  check "doctor finds that by itself, and exits" doctor_reports_stall "$hung"
  must "the disk recovers" fsfreeze --unfreeze "$(disk "$hung")"
}

# shellcheck shell=bash
# From a released package (--old) to this one: hosts and gateway are upgraded one at a time under load, one host goes back
# and forward again, and the feature level is raised. Run by tests/upgrade/run.

# http_load PREFIX: pays through the gateway on n1 until $STAGE/http.stop exists, and prints the id of each payment.
# As the guide says, a payment is repeated under its id after a 5xx or a lost connection.
http_load() {
  local number=0 id status since
  until [ -e "$STAGE/http.stop" ]; do
    number=$((number + 1)) since=$SECONDS
    id=$1-$number
    until status=$(BODY=$STAGE/http.body pay n1 release "$id" 2>/dev/null); [[ $status == 20[01] ]]; do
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

released_gateway_starts() {
  : >"$STAGE/ca.pem"
  on n1 bankctl credit alice 100000 >/dev/null 2>&1 && token release --role pay --account alice &&
    on n1 systemctl enable --now --quiet raftbank-httpd && until_true answers 200 ask n1 release /v1/accounts/alice
}

gateway_runs_the_new_program() {
  local pid
  pid=$(property n1 raftbank-httpd MainPID)
  on n1 test "/proc/$pid/exe" -ef /usr/bin/raftbank-httpd && on n1 raftbank-httpd --version
}

# upgrade_says NAME FIELD VALUE: a top-level field of `bankctl upgrade`.
upgrade_says() {
  [ "$(ctl "$1" upgrade | python3 -c 'import json, sys; print(json.load(sys.stdin)[sys.argv[1]])' "$2")" = "$3" ]
}

# under_load CMD...: the clients of `load` run on every node meanwhile.
under_load() {
  local status=0
  # shellcheck disable=SC2086 # a list
  load_start $NODES
  "$@" || status=1
  load_stop && load_sum && return $status
}

# 16 MiB are enough for the running node, but not for the conversion.
small_disk_is_refused() {
  local pid before status=0
  pid=$(property n2 raftbankd MainPID) before=$(on n2 sha256sum /usr/bin/raftbankd)
  fallocate -l $(($(df --output=avail -B1 "$(disk n2)" | tail -n 1) - 16 * 1048576)) "$(disk n2)/filler" || return 1
  refused apt_install n2 /mnt/deb/new.deb >/dev/null || status=1
  disk_empty n2
  [ $status = 0 ] || { echo "it was installed"; return 1; }
  grep "^raftbank: converting the data in /var/lib/raftbank/n2 needs" "$STAGE/said" || { cat "$STAGE/said"; return 1; }
  [ "$(property n2 raftbankd MainPID)" = "$pid" ] && [ "$(on n2 sha256sum /usr/bin/raftbankd)" = "$before" ] && serves n2
}

# The release cannot read a converted directory, so n2 is added again and copies the log from the others.
roll_back() {
  local status=0
  load_start n1 n3
  on n2 systemctl stop raftbankd && on n2 mv /var/lib/raftbank/n2 /root/n2.converted &&
    apt_install n2 --allow-downgrades /mnt/deb/old.deb && let_in n2 && until_true all_serve >/dev/null || status=1
  load_stop && load_sum && return $status
}

forward_again() {
  local said
  said=$(ctl n1 upgrade finalize --force)
  [[ $said == *'"upgrade_required"'* ]] || { echo "finalize with a released member: $said"; return 1; }
  upgrade_one n2 && until_true all_serve >/dev/null
}

finalize() {
  local name
  until_true upgrade_says n1 supported 5 >/dev/null && upgrade_says n1 level 1 || return 1
  ctl n1 upgrade finalize >"$STAGE/said" || { cat "$STAGE/said"; return 1; }
  for name in $NODES; do until_true upgrade_says "$name" level 5 >/dev/null || return 1; done
}

released_package_is_refused() {
  local pid
  pid=$(property n2 raftbankd MainPID)
  refused apt_install n2 --allow-downgrades /mnt/deb/old.deb >/dev/null || { echo "it was installed"; return 1; }
  grep "^raftbank: the data in " "$STAGE/said" || { cat "$STAGE/said"; return 1; }
  [ "$(property n2 raftbankd MainPID)" = "$pid" ] && serves n2
}

# The new package's own check of the data must accept what the new programs wrote.
new_package_reinstalls() { apt_install n2 --reinstall /mnt/deb/new.deb && until_true serves n2; }

release_suite() {
  must "the released gateway starts" released_gateway_starts
  must "a disk that is too small for the conversion is refused, and the node goes on" small_disk_is_refused
  must "a rolling upgrade from the release under load" with_http_load upgrade rolling_upgrade
  check "the gateway was upgraded with its host" gateway_runs_the_new_program
  check "the configuration is kept" configuration_is_kept
  must "the released package is refused on converted data, and the node goes on" released_package_is_refused
  must "a host goes back to the release by being added again" with_http_load rollback roll_back
  must "and forward again" with_http_load forward under_load forward_again
  must "finalize raises the level under load" with_http_load finalize under_load finalize
  check "after finalize the released package is refused, and the node goes on" released_package_is_refused
  check "the new package installs over finalized data" new_package_reinstalls
  check "nothing is lost" nothing_lost n1
  check "every node's books verify" verify_all
}

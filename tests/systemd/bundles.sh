# shellcheck shell=bash
# Helpers for the parts that set up blank hosts from bundles. Sourced by `run`.

# quietly CMD...: prints the command's output only if it fails.
quietly() {
  local output
  output=$("$@" 2>&1) || { echo "$output"; return 1; }
}

# as_root NAME SCRIPT: runs shell commands in root's home directory, and stops at the first that fails.
as_root() { on "$1" bash -ec "cd /root; $2"; }

# in_parallel FUNCTION NAME...
in_parallel() {
  local name pid pids=() result=0
  for name in "${@:2}"; do "$1" "$name" & pids+=($!); done
  for pid in "${pids[@]}"; do wait "$pid" || result=1; done
  return $result
}

# blank NAME...: boots new machines with empty disks, in place of any that have these names.
blank() {
  local name
  for name in "$@"; do
    if host root "$name" >/dev/null 2>&1; then host lose "$name" || return 1; fi
    # A host that was lost earlier has left its disk mounted.
    disk_unmount "$name" && disk_make "$name" && up_again "$name" || return 1
  done
  for name in "$@"; do host wait "$name" >/dev/null || return 1; done
}

install_package() { quietly on "$1" dpkg -i /mnt/deb/new.deb; }

# blank_with_package NAME...
blank_with_package() { blank "$@" && in_parallel install_package "$@"; }

# new_cluster DIR ARGUMENT...: runs `cluster new` on this machine. The bundles go to $STAGE/DIR, which hosts see as
# /mnt/DIR.
new_cluster() { quietly "$STAGE/package/usr/bin/bankctl" cluster new "$STAGE/$1" "${@:2}"; }

# install_bundle NAME FILE: installs a copy of $STAGE/FILE.
install_bundle() { quietly as_root "$1" "cp /mnt/$2 .; bankctl cluster install ${2##*/}"; }

# add_member AT NAME ARGUMENT...: runs `cluster ARGUMENT...` on the member AT, and installs the bundle on NAME.
add_member() {
  local at=$1 name=$2
  quietly as_root "$at" "bankctl cluster ${*:3}" && copy "$at" "$name" "/root/$name.bundle" || return 1
  quietly as_root "$at" "rm $name.bundle" && quietly as_root "$name" "bankctl cluster install $name.bundle" || return 1
  until_true is_voter "$at" "$name"
}
is_voter() { members "$1" | grep "^$2 voter " >/dev/null; }

# The files and units that an installation changes.
footprint() {
  as_root "$1" 'find /etc/raftbank /etc/systemd/system /var/lib/raftbank -printf "%p %M %u %s %T@\n" | sort
    systemctl list-units --plain --no-legend "raftbank*"'
}

# install_is_refused NAME FILE CODE: installing a copy of $STAGE/FILE fails with this error code, and changes nothing.
install_is_refused() {
  local name=$1 before output status=0
  before=$(footprint "$name") || return 1
  output=$(as_root "$name" "cp /mnt/$2 refused.bundle; bankctl -o json cluster install refused.bundle" 2>&1) || status=$?
  if [ $status != 2 ] || [[ $output != *"\"code\":\"$3\""* ]]; then echo "exit $status: $output"; return 1; fi
  diff <(echo "$before") <(footprint "$name") && as_root "$name" 'rm refused.bundle'
}

# lose_data NAME: stops the node and deletes its data directory. The rest of the machine stays.
lose_data() { as_root "$1" "systemctl stop raftbankd; rm -r /var/lib/raftbank/$1"; }

# has_balance AT ACCOUNT AMOUNT
has_balance() { ctl "$1" balance "$2" | grep -F "\"balance\":\"$3\"" >/dev/null; }

use_small_ranges() {
  # shellcheck disable=SC2016 # expanded on the host
  as_root "$1" 'for dir in /etc/systemd/system/raftbankd{,@}.service.d; do
      mkdir -p "$dir"
      printf "%s\n" [Service] Environment=RAFTBANKD_STORAGE__{RANGE_BYTES=32768,SCRUB_INTERVAL_S=2,SCRUB_MIB_PER_S=500} \
        >"$dir/ranges.conf"
    done
    systemctl daemon-reload'
}

# seal_ranges AT: writes enough for four small ranges, and moves no money.
# shellcheck disable=SC2016 # expanded on the host
seal_ranges() { quietly as_root "$1" 'for n in $(seq 32); do bankctl put filler "$(printf %05000d "$n")"; done'; }

# copy_files NAME DIR: copies a member's sealed files to a directory of this machine. The hosts have no rsync.
copy_files() {
  local deadline=$((SECONDS + BOUND))
  until_true as_root "$1" "! ls /var/lib/raftbank/$1/ranges/*/db" >/dev/null 2>&1 || return 1
  # The guides say to run it again if files have vanished, which is exit code 24.
  until rsync -aL --delete "$(disk "$1")/$1"/{ranges,index} "$2/"; do
    [ $? = 24 ] && [ $SECONDS -lt $deadline ] || return 1
  done
}

# [ADDRESS=IP] rebuild_member AT NAME [OPTION...]: adds the member again at AT, and rebuilds it on its machine.
rebuild_member() {
  local at=$1 name=$2
  until_true as_root "$at" "bankctl cluster add $name=${ADDRESS:-10.77.0.$(octet "$name")} >advice" >/dev/null &&
    copy "$at" "$name" "/root/$name.bundle" && as_root "$at" "rm $name.bundle" &&
    quietly as_root "$name" "bankctl cluster install $name.bundle --rebuild ${*:3}" && is_voter "$name" "$name"
}

# rebuild_is_refused NAME ARGUMENTS: and the node keeps running.
rebuild_is_refused() {
  local said
  said=$(as_root "$1" "bankctl -o json cluster install --rebuild $2" 2>&1)
  [[ $said == *'"code":"member_in_use"'* ]] || { echo "$said"; return 1; }
  on "$1" systemctl is-active --quiet raftbankd
}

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
    if host root "$name" >/dev/null 2>&1; then host lose "$name" && disk_unmount "$name" || return 1; fi
    disk_make "$name" && up_again "$name" || return 1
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

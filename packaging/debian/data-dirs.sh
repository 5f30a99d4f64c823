# shellcheck shell=sh
# Finds the data directories on this machine. build-deb pastes this into preinst and postinst.
root=${DPKG_ROOT:-}

# Data folders: where the units put them, and where configurations say they are.
folders() {
  for folder in "$root"/var/lib/raftbank/* "$root"/var/lib/raftbank-*/*; do printf '%s\n' "$folder"; done
  cat "$root"/etc/raftbank/*.toml "$root"/etc/raftbank/*.env 2>/dev/null |
    sed -n 's/^[[:space:]]*\(node\.\)\{0,1\}data_dir[[:space:]]*=[[:space:]]*["'\'']\([^"'\'']*\)["'\''].*/\2/p
      s/^[[:space:]]*RAFTBANKD_NODE__DATA_DIR=["'\'']\{0,1\}\([^"'\'']*\)["'\'']\{0,1\}.*/\1/p' |
    while IFS= read -r folder; do printf '%s\n' "$root$folder"; done
}

# The file meta: 8 bytes of magic, then the format as four bytes, the highest first.
format_of() {
  head -c 12 "$1" 2>/dev/null | od -An -v -tu1 -w12 |
    while read -r r a f t b n1 n2 k w x y z; do
      [ "$r $a $f $t $b $n1 $n2 $k" = "82 65 70 84 66 65 78 75" ] || continue
      [ -n "$z" ] || continue
      echo $((((w * 256 + x) * 256 + y) * 256 + z))
    done
}

# The real paths of the data directories whose format passes a test, such as: folders_of_format -eq 3
folders_of_format() {
  folders | while IFS= read -r folder; do
    [ -f "$folder/meta" ] || continue
    found=$(format_of "$folder/meta")
    if [ -n "$found" ] && test "$found" "$1" "$2"; then readlink -f "$folder"; fi
  done | sort -u
}

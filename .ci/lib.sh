# shellcheck shell=bash
# The step runner and the tool installers shared by .ci/run, .ci/extended and packaging/release. Source it from the
# repository root.
#
# A failed step does not stop the run. On exit, a summary lists every step with its time and repeats the relevant lines
# of each failure, because CI systems often keep only the tail of a log.
#
# A test that lacks a prerequisite prints a line "skipped: REASON", and a whole suite also exits with 77. Either fails
# the step, unless the caller sets ALLOW_SKIPS.

export CARGO_TERM_COLOR=never CARGO_INCREMENTAL=0
# Left over from running a client's example, it would make the tests run other programs.
unset RAFTBANK_BIN
export TARGET=${CARGO_TARGET_DIR:-$PWD/target}
export TOOLS=$TARGET/tools
export PATH=$PATH:$TOOLS/cargo-deny/bin:$TOOLS/schemathesis/bin
LOGS=$TARGET/ci/$(basename "$0")
export LOGS
# A hung step must leave time for the others and for the summary.
STEP_TIMEOUT_S=${STEP_TIMEOUT_S:-1800}

# The second form is how unittest reports skipped tests.
SKIPPED='^skipped: |^OK \(skipped='

steps=()
# A line for each step that is not run, because it has passed before.
earlier=()
declare -A running=()

rm -rf "$LOGS"
mkdir -p "$LOGS"

# launch NAME COMMAND...: starts a step, which may be a shell function. It leaves NAME.log and NAME.result
# ("STATUS SECONDS") in $LOGS.
launch() {
  local name=$1
  shift
  steps+=("$name")
  : >"$LOGS/$name.log"
  (
    began=$SECONDS status=0
    # A new shell, because `set -e` has no effect inside a function whose status is being tested.
    timeout --kill-after=60 "$STEP_TIMEOUT_S" bash -euo pipefail -c "$(declare -f); \"\$@\"" "$name" "$@" \
      </dev/null >>"$LOGS/$name.log" 2>&1 &
    trap 'kill "$!"; wait "$!"; exit 143' TERM
    wait "$!" || status=$?
    if [ -n "${ALLOW_SKIPS:-}" ]; then
      [ "$status" != 77 ] || status=0
    elif skips=$(grep -aE "$SKIPPED" "$LOGS/$name.log"); then
      printf 'FAILED: a prerequisite is missing\n%s\n' "$(sort -u <<<"$skips")" >>"$LOGS/$name.log"
      status=77
    fi
    [ "$status" != 124 ] || echo "FAILED: timed out after $STEP_TIMEOUT_S s" >>"$LOGS/$name.log"
    echo "$status $((SECONDS - began))" >"$LOGS/$name.result"
  ) &
  running[$name]=$!
}

# await NAME: streams the output of a launched step until it ends.
await() {
  printf '\n== %s (at %d s)\n' "$1" "$SECONDS"
  tail --lines=+1 --follow --sleep-interval=0.2 --pid="${running[$1]}" "$LOGS/$1.log" &
  wait "${running[$1]}" "$!" || true
  unset "running[$1]"
}

# step NAME COMMAND...: runs a step in the foreground.
step() {
  launch "$@"
  await "$1"
}

passed() { grep -qs '^0 ' "$LOGS/$1.result"; }

# Prints the lines of a log that name a failure, then its last lines.
excerpt() {
  {
    grep -aE -A3 '^(FAILED|FAIL:|ERROR:|Error:|error(\[|:)|Diff in )|panicked at' "$1" | head -n 30 || true
    echo "..."
    tail -n 12 "$1"
  } | cut -c1-300
}

summarize() {
  local code=$? name status seconds failed=()
  trap - EXIT
  for name in "${!running[@]}"; do
    kill "${running[$name]}" 2>/dev/null || true
    wait "${running[$name]}" || true
  done
  printf '\n== summary: %d min %d s in total (some steps overlap)\n' $((SECONDS / 60)) $((SECONDS % 60))
  for name in "${earlier[@]}"; do printf '%-19s  %s\n' "not repeated" "$name"; done
  for name in "${steps[@]}"; do
    status=interrupted seconds=0
    [ ! -e "$LOGS/$name.result" ] || read -r status seconds <"$LOGS/$name.result"
    case $status in
    0) status=ok ;;
    interrupted) failed+=("$name") ;;
    *) status=FAILED failed+=("$name") ;;
    esac
    printf '%-11s %5d s  %s\n' "$status" "$seconds" "$name"
    grep -aE "$SKIPPED|^not checked: " "$LOGS/$name.log" | sort -u | sed 's/^/                       /' || true
  done
  for name in "${failed[@]}"; do
    printf '\n== FAILED: %s (full log: %s)\n' "$name" "${LOGS#"$PWD"/}/$name.log"
    excerpt "$LOGS/$name.log"
  done
  [ -z "${SEED:-}" ] || printf '\nTo repeat this run, set SEED=%s.\n' "$SEED"
  [ ${#failed[@]} = 0 ] || printf '\nFailed steps: %s\n' "${failed[*]}"
  echo "steps: $((${#steps[@]} - ${#failed[@]})) passed, ${#failed[@]} failed"
  [ ${#failed[@]} = 0 ] || code=1
  exit "$code"
}
trap summarize EXIT
trap 'exit 130' INT TERM HUP

# missing_packages PACKAGE...: prints those Debian packages that are not installed. COMMAND:PACKAGE accepts the command
# from any source, such as a version manager.
missing_packages() {
  local package
  for package in "$@"; do
    if [[ $package == *:* ]] && command -v "${package%:*}" >/dev/null; then continue; fi
    package=${package#*:}
    [ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || echo "$package"
  done
}

# install_packages PACKAGE...: installs the missing ones.
install_packages() {
  local missing
  if [ "$(id -u)" != 0 ] || [ -n "${SKIP_INSTALL:-}" ]; then
    echo "not installing Debian packages: not root, or SKIP_INSTALL is set"
    return
  fi
  mapfile -t missing < <(missing_packages "$@")
  [ ${#missing[@]} -gt 0 ] || return 0
  echo "installing ${missing[*]}"
  local apt=(apt-get -qq -o Acquire::Retries=3 -o DPkg::Lock::Timeout=300)
  "${apt[@]}" update
  DEBIAN_FRONTEND=noninteractive "${apt[@]}" install -y --no-install-recommends "${missing[@]}" >/dev/null
}

# Optional for `cargo test`: the tests that need one of these return early without it.
# shellcheck disable=SC2034 # used by the scripts that source this file
TEST_PACKAGES=(python3:python3 strace e2fsprogs hledger beancount nginx libnss-wrapper curl jq openssl
  tzdata rsync rclone procps libfaketime)

install_cargo_deny() {
  local version=0.19.0
  if [ "$(cargo deny --version 2>/dev/null)" != "cargo-deny $version" ] && [ -z "${SKIP_INSTALL:-}" ]; then
    # A prebuilt binary if possible: compiling it takes several minutes.
    micromamba create --yes --quiet --prefix "$TOOLS/cargo-deny" --channel conda-forge "cargo-deny=$version" ||
      cargo install cargo-deny --version "$version" --locked --debug --quiet --root "$TOOLS/cargo-deny"
  fi
}

# The JavaScript verifier and the TypeScript client need Node 20, and Debian 12 has 18.
PATH=$TOOLS/node/bin:$PATH
install_node() {
  local major
  major=$(node -p 'process.versions.node.split(".")[0]' 2>/dev/null || echo 0)
  if [ "$major" -ge 20 ] && command -v npm >/dev/null; then return 0; fi
  command -v micromamba >/dev/null || { echo "skipped: install Node 20 or newer with npm, or micromamba"; return 77; }
  micromamba create --yes --quiet --prefix "$TOOLS/node" --channel conda-forge nodejs=20
}

# Debian 12 has Go 1.19, and the client needs 1.23.
PATH=$TOOLS/go/bin:$PATH
install_go() {
  [[ ! $(go env GOVERSION 2>/dev/null) =~ ^go1\.([0-9]+) ]] || [ "${BASH_REMATCH[1]}" -lt 23 ] || return 0
  command -v micromamba >/dev/null || { echo "skipped: install Go 1.23 or newer, or micromamba"; return 77; }
  micromamba create --yes --quiet --prefix "$TOOLS/go" --channel conda-forge go-nocgo=1.26
}

# shellcheck disable=SC2034 # used by the scripts that source this file
JAVA_PACKAGES=(javac:openjdk-17-jdk-headless mvn:maven)

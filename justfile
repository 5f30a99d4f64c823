# Shortcuts. Every line also works without just; docs/internals/testing.md explains the suites.

# The checks that every change must pass
ci:
    .ci/run

# The long checks, all or some: `just extended seeds mutants`
extended *parts:
    .ci/extended {{parts}}

# Build all programs and run the demo
demo:
    cargo build --release && target/release/bankctl demo

# The README's test command
test:
    cargo test --workspace

# Formatting, clippy, rustdoc, and the Python, shell and JavaScript linters
lint:
    cargo fmt --all --check
    cargo clippy --workspace --all-targets -- -D warnings
    RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps
    .ci/lint

# Licences, sources and advisories of the dependencies
deny:
    cargo deny check

# The verifier in Python: known answers, and every published vector
verifier:
    python3 -m unittest discover -s verifier/tests

# The Python client, against the release build
python:
    cd clients/python && python3 -m unittest discover -s tests

# The page in a real browser (chromium and chromium-driver)
browser *arguments:
    tests/browser/run {{arguments}}

# Ask a real gateway what its description allows, and what it does not (schemathesis)
openapi seconds="60":
    tests/openapi/run --seconds {{seconds}}

# Simulate whole banks: `just sim 100000`
sim seeds="2000":
    cargo run --release -p raftbank-tests -- sim --seeds {{seeds}}

# Plant bugs and see whether they are caught: `just mutants --only ack-before-sync`
mutants *arguments:
    cargo run --release -p raftbank-tests -- mutants {{arguments}}

# Real clusters and every fault there is (root for the disks' faults)
torture minutes="5":
    cargo run --release -p raftbank-tests -- torture --minutes {{minutes}}

# Damage a stopped node's files
damage count="10000":
    cargo run --release -p raftbank-tests -- damage --count {{count}}

# Fuzz every decoder (cargo-fuzz and a nightly toolchain)
fuzz seconds="60":
    tests/fuzz/run --seconds {{seconds}}

# Cut the power (root)
powercut cuts="20":
    cargo run --release -p raftbank-tests -- powercut --cuts {{cuts}}
    cargo run --release -p raftbank-tests -- powercut --cuts {{cuts}} --without-sync

# The Debian package
deb:
    packaging/build-deb

# Install the package on real systemd hosts; kill, hang, fill, cut, upgrade (root)
systemd *arguments:
    tests/systemd/run {{arguments}}

# Break a bank, and see which alerts Prometheus raises
monitoring:
    tests/monitoring/run

# What a transfer costs in hashes, allocations, syncs, bytes, frames and instructions, against the record (valgrind)
counts:
    tests/counts/run

# Record these counts anew
counts-record:
    tests/counts/run --record

# Banks of growing size, their figures and plots: an hour
growth:
    tests/bench/grow

# In rounds, beside etcd and PostgreSQL where they are installed: `just bench --runs 5 --seconds 5`
bench *arguments:
    tests/bench/run {{arguments}}

# Measure a running bank: `just measure --mode read` (sockets by --socket)
measure *arguments:
    cargo run --release -p bankctl -- bench {{arguments}}

# What trees, proofs and signatures cost
bench-proofs:
    cargo run --release -p raftbank-tests -- proofs

# Write the published test vectors anew
vectors:
    cargo run -p raftbank-tests -- vectors

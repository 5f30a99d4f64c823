# Shortcuts: every command also works without just. docs/internals/testing.md describes the test suites.

# Run the checks that every change must pass
ci:
    .ci/run

# Run all or some of the long checks: `just extended seeds mutants`
extended *parts:
    .ci/extended {{parts}}

# Build all programs and run the demo
demo:
    cargo dev-build && target/debug/bankctl demo

# Run the Rust tests
test:
    cargo test --workspace

# Check formatting; run clippy, rustdoc and the Python, shell and JavaScript linters
lint:
    cargo fmt --all --check
    cargo clippy --workspace --all-targets -- -D warnings
    RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps
    .ci/lint

# Check the licences, sources and security advisories of dependencies
deny:
    cargo deny check

# Test the Python verifier against known answers and the published vectors
verifier:
    python3 -m unittest discover -s verifier/tests

# Test the Python client against the release build
python:
    cd clients/python && python3 -m unittest discover -s tests

# Install the clients' packages, and test them against faults in a real cluster
clients:
    tests/clients/run

# Test the web UI in a browser (needs chromium and chromium-driver)
browser *arguments:
    tests/browser/run {{arguments}}

# Test a real gateway against its OpenAPI description with valid and invalid requests (needs schemathesis)
openapi seconds="60":
    tests/openapi/run --seconds {{seconds}}

# Run the deterministic cluster simulator: `just sim 100000`
sim seeds="2000":
    cargo run --release -p raftbank-tests -- sim --seeds {{seeds}}

# Check that the tests catch each mutant: `just mutants --only ack-before-sync`
mutants *arguments:
    cargo run -p raftbank-tests -- mutants {{arguments}}

# Inject faults into real clusters (disk faults need root)
torture minutes="5":
    cargo run --release -p raftbank-tests -- torture --minutes {{minutes}}

# Corrupt a stopped node's files and check how it reacts
damage count="10000":
    cargo run --release -p raftbank-tests -- damage --count {{count}}

# Fuzz every decoder (needs a C++ compiler)
fuzz seconds="60":
    tests/fuzz/run --seconds {{seconds}}

# Simulate power cuts (needs root)
powercut cuts="20":
    cargo run --release -p raftbank-tests -- powercut --cuts {{cuts}}
    cargo run --release -p raftbank-tests -- powercut --cuts {{cuts}} --without-sync

# Build the Debian package
deb:
    packaging/build-deb

# Build every file of a release, for x86-64 and arm64
release:
    packaging/release

# Test the package on systemd hosts: kills, hangs, full disks, partitions, upgrades (needs root)
systemd *arguments:
    tests/systemd/run {{arguments}}

# Break a cluster and check which alerts Prometheus raises
monitoring:
    tests/monitoring/run

# Compare a transfer's hashes, allocations, syncs, bytes, frames and instructions with the baseline (needs valgrind)
counts:
    tests/counts/run

# Record a new baseline for `just counts`
counts-record:
    tests/counts/run --record

# Measure and plot how a ledger performs as it ages (half an hour, 35 GB of disk)
growth:
    tests/bench/age

# Benchmark in rounds, alongside PostgreSQL if installed: `just bench --runs 5 --seconds 5`
bench *arguments:
    tests/bench/run {{arguments}}

# Benchmark a running cluster: `just measure --mode read` (select nodes with --socket)
measure *arguments:
    cargo run --release -p bankctl -- bench {{arguments}}

# Benchmark Merkle trees, proofs and signatures
bench-proofs:
    cargo run --release -p raftbank-tests -- proofs

# Regenerate the published test vectors
vectors:
    cargo run -p raftbank-tests -- vectors

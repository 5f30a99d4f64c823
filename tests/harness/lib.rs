//! The test harness: clusters of real processes with fault injection, and measuring tools. The simulators belong to
//! this crate too, because they share its history checker.
//!
//! Tests must pass on any day, in any time zone and on a busy machine. Beyond the rules in `docs/internals/testing.md`:
//!
//! - Do not let a short timeout race the work that must precede it. In a unit test, wait for that work and then advance
//!   tokio's clock.
//! - Call `avoid_midnight` if a report ends today.
//! - Use `preload` or `clock_variables` when you set or clear a child's environment, so that a fake clock reaches it.
//! - Text that a test searches for must not fit into a random id or hash: `fee` is hexadecimal.
//! - Nodes tick every 25 or 50 ms in tests, because ticks take most of an idle node's CPU time. Use `Plan::shipped` if
//!   the test depends on the default of 10 ms.
//! - Get listening addresses from `free_address` and seeds from `seed`. Report a skip with `raftbank_os::skipped`.
//! - If the name of a slow test starts with `extended_`, only `.ci/extended long` runs it.

pub mod accounting;
pub mod binaries;
pub mod cluster;
pub mod counts;
pub mod ctl;
pub mod damage;
pub mod fill;
pub mod gateway;
pub mod history;
pub mod http_load;
pub mod hung_disk;
pub mod load;
pub mod members;
pub mod mutants;
pub mod powercut;
pub mod process;
pub mod proofs;
pub mod rules;
#[path = "../simulators/mod.rs"]
pub mod simulators;
pub mod supervisor;
pub mod tap;
pub mod terminal;
pub mod torture;
pub mod vectors;
pub mod volume;
pub mod wait;

use std::process::Command;
use std::sync::LazyLock;

/// The seed of a randomised test: `default`, unless `SEED` is set. It is printed, so a failure shows it.
pub fn seed(default: u64) -> u64 {
    let seed = std::env::var("SEED").map_or(default, |seed| seed.parse().expect("SEED is a number"));
    println!("SEED={seed}");
    seed
}

/// A command for `python3`. It bypasses a version manager's shim, which takes longer to start than Python does.
pub fn python() -> Command {
    static PROGRAM: LazyLock<String> = LazyLock::new(|| {
        let asked = Command::new("python3").args(["-c", "import sys; print(sys.executable, end='')"]).output();
        let path = asked.ok().and_then(|output| String::from_utf8(output.stdout).ok());
        path.filter(|path| !path.is_empty()).unwrap_or_else(|| "python3".to_owned())
    });
    Command::new(&*PROGRAM)
}

/// Whether `python3` is installed. If not, prints that the calling test skips `what`.
pub fn has_python(what: &str) -> bool {
    let found = python().arg("--version").output().is_ok();
    if !found {
        raftbank_os::skipped(format!("{what} needs python3"));
    }
    found
}

/// Whether tests run in their long form: `RAFTBANK_LONG=1`, as in `.ci/extended long`.
pub fn long() -> bool {
    raftbank_codec::hostile::is_long()
}

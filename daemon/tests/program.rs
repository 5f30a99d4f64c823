//! The command line of `raftbankd`, without a cluster.
//!
//! Cargo builds a package's program for its integration tests only. Without one here, the end-to-end tests would compile
//! it and all its libraries a second time.

use std::process::Command;

#[test]
fn help_and_version() {
    let version = concat!("raftbankd ", env!("CARGO_PKG_VERSION"));
    for (flag, code, text) in [("--help", 0, "Examples:"), ("--version", 0, version), ("--bogus", 2, "")] {
        let output = Command::new(env!("CARGO_BIN_EXE_raftbankd")).arg(flag).output().expect("it starts");
        assert_eq!(output.status.code(), Some(code), "{flag}");
        assert!(String::from_utf8_lossy(&output.stdout).contains(text), "{flag}: {output:?}");
    }
}

//! `bankctl`, the raftbank command-line client.

use std::process::ExitCode;

fn main() -> ExitCode {
    ExitCode::from(bankctl::run())
}

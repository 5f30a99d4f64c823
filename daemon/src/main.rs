//! `raftbankd`: one node of a raftbank cluster.

use std::process::ExitCode;

use raftbankd::args::Args;
use rustix::io::Errno;
use rustix::process::{Pid, Signal, set_parent_process_death_signal, test_kill_process};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// When `bankctl` runs this program for a restore, an import or a verification, killing `bankctl` must stop the work.
fn end_with_bankctl() {
    let Some(parent) = std::env::var("BANKCTL_PID").ok().and_then(|pid| Pid::from_raw(pid.parse().ok()?)) else {
        return;
    };
    // If it was killed before this call, no signal will come.
    if set_parent_process_death_signal(Some(Signal::TERM)).is_ok() && test_kill_process(parent) == Err(Errno::SRCH) {
        std::process::exit(1);
    }
}

fn main() -> ExitCode {
    raftbankd::finish_if_interrupted();
    end_with_bankctl();
    let args = raftbank_args::parse::<Args>();
    let result = match raftbankd::commands::run(&args) {
        Err(failure) if args.json_failure => {
            let json = serde_json::json!({ "failure": failure.to_string() });
            raftbank_service::output::line(json).map(|()| failure.exit_code())
        }
        result => result,
    };
    raftbank_service::exit("raftbankd", result)
}

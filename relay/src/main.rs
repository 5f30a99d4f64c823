//! `raftbank-relayd`, the relay daemon.

use std::process::ExitCode;

use raftbank_relayd::args::Args;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    raftbank_service::exit("raftbank-relayd", raftbank_relayd::server::run(&raftbank_args::parse::<Args>()))
}

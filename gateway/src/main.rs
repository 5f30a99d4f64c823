//! `raftbank-httpd`: the HTTP gateway of a raftbank cluster.

use std::process::ExitCode;

use clap::Parser;
use raftbank_httpd::args::Args;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    raftbank_service::exit("raftbank-httpd", raftbank_httpd::program::run(&Args::parse()))
}

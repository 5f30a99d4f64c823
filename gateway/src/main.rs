//! `raftbank-httpd`: the HTTP gateway of a raftbank cluster.

use std::process::ExitCode;

use clap::CommandFactory;
use clap::error::ErrorKind;
use raftbank_httpd::args::{Args, Command, TokenCommand};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let args: Args = raftbank_args::parse();
    // clap can only make all options conflict with a subcommand, and --config must not.
    if args.check_config && !matches!(args.command, None | Some(Command::Token(TokenCommand::List { .. }))) {
        let why = "--check-config changes nothing, so it cannot be used with a command that changes the tokens";
        Args::command().error(ErrorKind::ArgumentConflict, why).exit();
    }
    raftbank_service::exit("raftbank-httpd", raftbank_httpd::program::run(&args))
}

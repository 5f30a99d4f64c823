//! `bankctl`, the raftbank command-line client. Other crates use only [`command`] and [`GROUPS`], for manual pages,
//! completions and tests.

mod args;
mod caveats;
mod cli;
mod commands;
mod context;
mod dev_advice;
mod failure;
mod files;
mod interrupt;
mod local;
mod membership;
mod moment;
mod output;
mod payment_file;
mod prompt;
#[cfg(test)]
mod properties;
mod shell;
mod submit;
mod survey;

use std::ffi::OsString;
use std::io::{IsTerminal, stdout};

use clap::error::ErrorKind;

pub use crate::cli::{GROUPS, command};

use crate::cli::BankCommand;
use crate::context::Context;
use crate::failure::Failure;
use crate::output::{Format, Out};

/// Parses the command line, runs the command and returns the exit code.
pub fn run() -> u8 {
    let words: Vec<OsString> = std::env::args_os().collect();
    let args = match cli::parse(&words) {
        Ok(args) => args,
        Err(error) => return usage(&error, &words),
    };
    let out = Out::new(args.options.output);
    // clap would silently replace the sockets before the command name by those after it.
    let is_socket_flag = |word: &&OsString| *word == "--socket" || word.as_encoded_bytes().starts_with(b"--socket=");
    if words.iter().filter(is_socket_flag).count() > args.options.sockets.len() {
        out.failure(&Failure::usage("usage", "put every --socket on the same side of the command name"));
        return 2;
    }
    if std::env::var_os("TZ").is_some()
        && let Err(reason) = raftbank_client::when::local_zone()
    {
        output::note(&format!("warning: {reason}. Times are shown in UTC."));
    }
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            out.failure(&Failure::internal(format!("cannot start the async runtime: {error}")));
            return 1;
        }
    };
    let done = runtime.block_on(async {
        // Beside a development cluster, a write may be about to reach the installed ledger by mistake.
        cli::two_ledgers::confirm(&args).await?;
        let mut context = Context::new(args.options.with_node_selected(&[]).await?);
        match args.command {
            BankCommand::Shell => shell::run(&mut context).await,
            command => cli::dispatch(&mut context, command).await,
        }
    });
    // Do not wait for a blocking task that is stuck on a hung disk.
    runtime.shutdown_background();
    match done {
        Ok(()) => 0,
        Err(failure) => {
            out.failure(&failure);
            failure.exit_code()
        }
    }
}

/// Prints a clap error, as JSON if that was requested, and returns the exit code.
fn usage(error: &clap::Error, words: &[OsString]) -> u8 {
    if matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion) {
        // Only clap knows when to use colours, but it cannot wait for a non-blocking pipe.
        if stdout().is_terminal() {
            output::written(error.print());
        } else {
            output::bytes(error.to_string().as_bytes());
        }
        return 0;
    }
    let words: Vec<String> = words.iter().map(|word| word.to_string_lossy().into_owned()).collect();
    let json = words.windows(2).any(|pair| ["-o", "--output"].contains(&&*pair[0]) && pair[1].starts_with("json"))
        || words.iter().any(|word| ["-ojson", "-o=json", "--output=json"].iter().any(|start| word.starts_with(start)))
        || words.iter().any(|word| word == "--json");
    if json {
        Out::new(Format::Json).failure(&Failure::from_clap(error));
    } else {
        Out::new(Format::Table).usage(error);
    }
    2
}

/// For fuzzing: parses a batch file with `flags`, and returns each transfer's id, payer, payee, amount, memo and date,
/// or `None` if the file is rejected.
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub fn transfers(file: &[u8], flags: &[&str]) -> Option<Vec<[String; 6]>> {
    let args = payment_file::FileArgs::of(flags);
    let mut file =
        payment_file::PaymentFile::read(file, &commands::accounts::batch::SCHEMA, &args, Some("prefix")).ok()?;
    let cells = |row: Result<payment_file::Row, Failure>| {
        let row = row.expect("it was checked");
        let id = row.id.expect("a batch has ids");
        let date = row.date.map(|day| day.to_string());
        [id.to_string(), row.from.to_string(), row.to.to_string(), row.number, row.memo, date.unwrap_or_default()]
    };
    Some(file.rows().expect("it is in memory").map(cells).collect())
}

//! Runs `raftbank-httpd token` and prints its results.

use std::path::Path;

use raftbank_service::{Failure, output};

use super::commands::{self, Issued};
use crate::args::TokenCommand;

/// Runs a subcommand on the tokens file at `path`, and returns the exit code.
///
/// # Errors
/// See [`commands`].
pub fn run(path: &Path, command: &TokenCommand) -> Result<u8, Failure> {
    match command {
        TokenCommand::Add(args) => {
            let issued = commands::add(path, args.clone())?;
            output::note(format_args!(
                "Created token {}. The secret is shown only once; store it like a password.",
                args.name
            ));
            announce(&issued, args.expires.as_deref())?;
        }
        TokenCommand::Renew { name, end_old: true, .. } => {
            commands::end_old(path, name)?;
            output::note(format_args!("Revoked the old secret of token {name}."));
        }
        TokenCommand::Renew { name, expires, .. } => {
            let issued = commands::renew(path, name, expires.as_deref())?;
            output::note(format_args!(
                "Renewed token {name}. The old secret stays valid until: token renew {name} --end-old"
            ));
            announce(&issued, expires.as_deref())?;
        }
        TokenCommand::List => {
            let (table, tokens) = commands::list(path)?;
            output::text(table)?;
            tokens.check(path)?;
        }
        TokenCommand::Revoke { name } => {
            let warnings = commands::revoke(path, name)?;
            output::note(format_args!("Revoked token {name}."));
            warn(&warnings);
        }
    }
    Ok(0)
}

/// Prints a secret, and on standard error when it expires. `asked` is the argument of `--expires`.
fn announce(Issued { secret, expires, warnings }: &Issued, asked: Option<&str>) -> Result<(), Failure> {
    if let Some(expires) = expires {
        let minutes = asked.and_then(|text| text.strip_suffix('m')?.parse::<u64>().ok());
        let hint = minutes.map(|count| format!(" {count}m means minutes; for months, write {count}months."));
        output::note(format_args!("It expires at {expires}.{}", hint.unwrap_or_default()));
    }
    warn(warnings);
    output::line(secret)
}

fn warn(warnings: &[String]) {
    warnings.iter().for_each(|warning| output::note(format_args!("warning: {warning}")));
}

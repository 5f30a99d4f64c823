//! Keeps a user who is trying out a development cluster from writing to the installed ledger by mistake.

use std::path::Path;

use clap::ArgMatches;

use super::{Args, BankCommand};
use crate::failure::Failure;
use crate::local::paths::DEV_DIR;
use crate::local::{host, sockets};
use crate::prompt;

/// The commands that change something. The shell is among them, because it cannot ask once its commands overlap.
const WRITES: [&str; 23] = [
    "open",
    "deposit",
    "withdraw",
    "transfer",
    "draw",
    "sweep",
    "linked",
    "transaction",
    "refund",
    "overdraft",
    "annotate",
    "close",
    "freeze",
    "unfreeze",
    "put",
    "shell",
    "hold",
    "capture",
    "adjust",
    "void",
    "attest",
    "lead",
    "bench",
];
/// The commands whose subcommands change something, apart from `show` and `list`.
const GROUPS_OF_WRITES: [&str; 6] = ["period", "asset", "member", "upgrade", "partition", "link"];

/// Whether this command line may change the ledger, the cluster or its network.
pub fn is_write(matches: &ArgMatches) -> bool {
    let Some((name, given)) = matches.subcommand() else { return false };
    let innermost = given.subcommand().map_or(given, |(_, inner)| inner);
    if matches!(innermost.try_get_one::<bool>("dry_run"), Ok(Some(true))) {
        return false;
    }
    match given.subcommand_name() {
        Some(action) => GROUPS_OF_WRITES.contains(&name) && !["show", "list"].contains(&action),
        None => WRITES.contains(&name) || (name == "time-zone" && given.contains_id("zone")),
    }
}

/// Asks before a write that could be meant for either ledger. A script must name one.
pub async fn confirm(args: &Args) -> Result<(), Failure> {
    let uses_named_relay =
        matches!(args.command, BankCommand::Partition(_) | BankCommand::Link(_)) && args.options.names_relay();
    if !args.is_write || args.options.names_cluster() || uses_named_relay {
        return Ok(());
    }
    let Some(installed) = sockets::hiding_dev(host::root(), Path::new("")).await else { return Ok(()) };
    let installed = installed.iter().map(|socket| socket.to_string_lossy()).collect::<Vec<_>>().join(":");
    prompt::confirm(
        &format!("this command would use the installed ledger, but a development cluster runs in ./{DEV_DIR} too"),
        "Go on with the installed ledger?",
        &format!("name the ledger with BANKCTL_SOCKET={DEV_DIR} or BANKCTL_SOCKET={installed}"),
    )
}

#[cfg(test)]
mod tests {
    use super::{GROUPS_OF_WRITES, WRITES};
    use crate::cli::{command, parse};

    #[test]
    fn every_command_with_an_id_is_known_to_write() {
        let all = command();
        let listed = [&WRITES[..], &GROUPS_OF_WRITES, &["time-zone"]].concat();
        assert!(listed.iter().all(|name| all.get_subcommands().any(|subcommand| subcommand.get_name() == *name)));
        for subcommand in all.get_subcommands().filter(|subcommand| !listed.contains(&subcommand.get_name())) {
            assert!(subcommand.get_arguments().all(|arg| arg.get_long() != Some("id")), "{}", subcommand.get_name());
        }
    }

    #[test]
    fn reads_and_dry_runs_are_no_writes() {
        let is_write = |line: &str| parse(["bankctl"].into_iter().chain(line.split(' '))).expect(line).is_write;
        for line in ["credit a 1", "partition heal", "time-zone UTC", "period close 2020-01-01", "member remove n1"] {
            assert!(is_write(line), "{line}");
        }
        for line in ["balance a", "credit a 1 --dry-run", "partition", "link show", "time-zone", "member list"] {
            assert!(!is_write(line), "{line}");
        }
    }
}

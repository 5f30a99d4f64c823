//! `cluster install --restore`: the ledger comes from a backup, and the bundle only configures the machine.

use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use raftbank_backup::Backup;
use raftbank_os::write::{Owner, replace};
use serde_json::Value;

use super::InstallArgs;
use super::plan::Plan;
use crate::commands::cluster::deployment::bundle::{Bundle, unwritable};
use crate::commands::cluster::restore::{Source, shell_path};
use crate::failure::Failure;
use crate::files;
use crate::local::command;
use crate::local::raftbankd;
use crate::local::restore::{command_file, unfinished};
use crate::output::{Out, note};

/// A restore that the bundle allows.
pub struct Restore {
    dir: PathBuf,
    flags: Vec<OsString>,
    /// The command that finishes it after an interruption.
    command: String,
}

impl Restore {
    /// Checks what it can without reading the blocks.
    pub(super) fn for_install(bundle: &Bundle, dir: &Path, args: &InstallArgs) -> Result<Self, Failure> {
        if !bundle.is_sole_member() {
            let Bundle { node, address, .. } = bundle;
            return Err(Failure::usage("bad_argument", "--restore needs the bundle of a new cluster with one member")
                .hint(format!("write one with: bankctl cluster new restored {node}={address}; add the others later")));
        }
        Backup::newest(dir)?;
        let given = &args.bundles[0];
        let file = match given.canonicalize() {
            Ok(file) if file.is_file() && !files::is_stdin(given) => shell_path(&file),
            _ => format!("{}.bundle", bundle.node),
        };
        let command = format!(
            "bankctl cluster install {file}{} --restore {}{}",
            if args.nat { " --nat" } else { "" },
            shell_path(dir),
            args.source.for_shell()?
        );
        Ok(Self { dir: dir.to_owned(), flags: args.source.flags(dir)?, command })
    }

    /// The restore of `cluster recover`, which gives its own advice.
    pub fn for_recovery(dir: &Path, source: &Source, command: String) -> Result<Self, Failure> {
        let mut flags = source.flags(dir)?;
        flags.push("--recovering".into());
        Ok(Self { dir: dir.to_owned(), flags, command })
    }

    pub(super) fn dir(&self) -> &Path {
        &self.dir
    }

    /// Records the command, for `status`, `doctor` and [`refuse_new_ledger`].
    pub(super) fn save_command(&self, etc: &Path) -> Result<(), Failure> {
        let path = command_file(etc);
        let line = format!("{}\n", self.command);
        replace(&path, line.as_bytes(), Some(0o644), Owner::Writer).map_err(|error| unwritable(&path, &error))
    }

    /// Lets an interrupted installation continue with its data directory, unless that has the bundle's empty ledger.
    pub(super) fn accept_earlier(&self, plan: &Plan<'_>) -> Result<(), Failure> {
        let data_dir = plan.data_dir.display();
        let dir = self.dir.display();
        if plan.is_restored() {
            note(&format!("keeping {data_dir}, which an earlier run has restored; {dir} is not read again"));
            return Ok(());
        }
        Err(Failure::usage("other_data", format!("this bundle has already created a new ledger in {data_dir}"))
            .hint("to restore instead, discard it (installation.md, Start over) and write a new bundle"))
    }

    /// Creates the data directory, and returns the report if that is JSON. It runs as root, because a copy of a backup
    /// is rarely readable by the service, and has no time limit.
    pub(super) fn run(&self, out: Out, plan: &Plan<'_>) -> Result<Option<Value>, Failure> {
        let arguments = plan.config_arguments().into_iter().chain(self.flags.iter().cloned());
        let restore = command::prepare(&command::binary("raftbankd")?, arguments, &[]);
        let (report, result) = raftbankd::finish(out, restore.into_std(), "not_restored");
        if result.is_err() && !out.is_json() {
            note("nothing was started. You can repeat this command, also with another backup or keys file");
        }
        result.map(|()| serde_json::from_slice(&report).ok())
    }
}

/// Fails if a restore into `data_dir` has begun, with whichever bundle.
pub fn refuse_new_ledger(etc: &Path, data_dir: &Path) -> Result<(), Failure> {
    let Some(why) = unfinished(etc, data_dir) else { return Ok(()) };
    let message = format!("without --restore this would start an empty ledger, but {}", why.message);
    Err(Failure { next: why.next, ..Failure::usage(why.code, message) })
}

/// Removes the recorded command.
pub fn forget(etc: &Path) -> Result<(), Failure> {
    let path = command_file(etc);
    match std::fs::remove_file(&path) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(unwritable(&path, &error)),
        _ => Ok(()),
    }
}

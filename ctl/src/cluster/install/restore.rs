//! `cluster install --restore`: the ledger comes from a backup, and the bundle only configures the machine.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use raftbank_backup::Backup;
use serde_json::Value;

use super::plan::Plan;
use crate::cluster::bundle::Bundle;
use crate::failure::Failure;
use crate::local::command;
use crate::output::{Out, note};
use crate::verbs::raftbankd;
use crate::verbs::restore::Source;

/// A restore that the bundle allows.
pub struct Restore {
    dir: PathBuf,
    flags: Vec<OsString>,
}

impl Restore {
    /// Checks what it can without reading the blocks.
    pub fn new(bundle: &Bundle, dir: &Path, source: &Source) -> Result<Self, Failure> {
        if !bundle.is_sole_member() {
            let Bundle { node, address, .. } = bundle;
            return Err(Failure::usage("bad_argument", "--restore needs the bundle of a new cluster with one member")
                .hint(format!("write one with: bankctl cluster new restored {node}={address}; add the others later")));
        }
        Backup::newest(dir)?;
        Ok(Self { dir: dir.to_owned(), flags: source.flags(dir)? })
    }

    /// Lets an interrupted installation continue with its data directory, unless that has the bundle's empty ledger.
    pub fn accept_earlier(&self, plan: &Plan<'_>) -> Result<(), Failure> {
        let (data_dir, dir) = (plan.data_dir.display(), self.dir.display());
        if plan.is_restored() {
            note(&format!("keeping {data_dir}, which an earlier run has restored; {dir} is not read again"));
            return Ok(());
        }
        Err(Failure::usage("other_data", format!("this bundle has already created a new ledger in {data_dir}"))
            .hint("to restore instead, discard it (installation.md, Start over) and write a new bundle"))
    }

    /// Creates the data directory, and returns the report if that is JSON. It runs as root, because a copy of a backup
    /// is rarely readable by the service, and has no time limit.
    pub fn run(&self, out: Out, plan: &Plan<'_>) -> Result<Option<Value>, Failure> {
        let arguments = plan.config_arguments().into_iter().chain(self.flags.iter().cloned());
        let restore = command::prepare(&command::binary("raftbankd")?, arguments, &[]);
        let (report, result) = raftbankd::finish(out, restore.into_std(), "not_restored");
        if result.is_err() && !out.is_json() {
            note("nothing was started. Repeat this command; it takes --to and --keys as bankctl restore does");
        }
        result.map(|()| serde_json::from_slice(&report).ok())
    }
}

//! Questions before a change that is allowed, but is probably not what the operator means.

use clap::Args;
use raftbank_frontend::replacement::{Seat, overlooked_voters};
use raftbank_frontend::words::listed;
use raftbank_ledger::NodeName;

use crate::failure::Failure;
use crate::output::note;
use crate::prompt;

/// What the operator has allowed in advance.
#[derive(Clone, Copy, Debug, Args)]
pub struct Overrides {
    /// Skip the leader's checks. The cluster may then stall, lock out a running member, or be unable to sign the
    /// change, which breaks backups and new receipts.
    #[arg(long)]
    pub force: bool,
    /// Do not ask before a working voter leaves while another voter is down.
    #[arg(long)]
    pub yes: bool,
}

/// Asks before a working voter leaves while another voter is down. A script only gets a warning.
pub fn confirm_choice(seats: &[Seat], leaving: &NodeName, overrides: Overrides) -> Result<(), Failure> {
    let down = overlooked_voters(seats, leaving.as_str());
    let (noun, verb) = match down.len() {
        0 => return Ok(()),
        1 => ("voter", "does"),
        _ => ("voters", "do"),
    };
    note(&format!("warning: {leaving} works, but the {noun} {} {verb} not", listed(&down)));
    let is_answered = overrides.yes || overrides.force;
    if !is_answered && prompt::is_declined(&format!("Take {leaving} out of the cluster anyway?"), false) {
        return Err(prompt::cancelled());
    }
    Ok(())
}

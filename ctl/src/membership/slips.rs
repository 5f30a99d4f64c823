//! Questions before a change that is allowed, but is probably not what the operator means.

use clap::Args;
use raftbank_api::MemberPart;
use raftbank_client::replacement::{Seat, overlooked_voters};
use raftbank_client::words::listed;
use raftbank_ledger::NodeName;

use crate::failure::Failure;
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

/// Asks before a working voter leaves while another voter is down.
pub fn confirm_choice(seats: &[Seat], leaving: &NodeName, overrides: Overrides) -> Result<(), Failure> {
    let down = overlooked_voters(seats, leaving.as_str());
    if down.is_empty() || overrides.yes || overrides.force {
        return Ok(());
    }
    let doubt = format!("{leaving} works, but {}", do_not(&down));
    let question = format!("Take {leaving} out of the cluster anyway?");
    prompt::confirm(&doubt, &question, &format!("if you do mean {leaving}, add --yes"))
}

/// Asks before a learner joins voters of which one is down. That raises the quorum, whereas a replacement does not.
pub fn confirm_promotion(seats: &[Seat], learner: &NodeName) -> Result<(), Failure> {
    let is_learner = seats.iter().any(|seat| seat.name == learner.as_str() && seat.part == MemberPart::Learner);
    let down = seats.iter().filter(|seat| seat.part == MemberPart::Voter && !seat.is_working);
    let down: Vec<&str> = down.map(|seat| seat.name.as_str()).collect();
    if !is_learner || down.is_empty() {
        return Ok(());
    }
    let replace = format!("bankctl member replace {} {learner}", down[0]);
    let doubt = format!("{} work, and this command replaces no voter. `{replace}` does", do_not(&down));
    prompt::confirm(&doubt, &format!("Promote {learner} anyway?"), "for an additional voter, add --yes")
}

fn do_not(voters: &[&str]) -> String {
    let (noun, verb) = if voters.len() == 1 { ("voter", "does") } else { ("voters", "do") };
    format!("the {noun} {} {verb} not", listed(voters))
}

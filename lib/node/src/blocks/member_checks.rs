//! Validates the membership changes in a block.

use raftbank_consensus::Record;
use raftbank_ledger::{Block, Executed, MemberChange, Members, Operation, Outcome, Violation};
use raftbank_proofs::{Checkpoint, is_key};

use crate::checkpoints::verify::is_signed_by;
use crate::context::Context;
use crate::membership::roster::roster;

/// Checks what the ledger cannot: that the record names the members that its block produces, that new keys are valid,
/// and that the previous voters have signed a change that is recorded as signed.
pub(super) fn check_members(
    record: &Record,
    block: &Block,
    executed: &Executed,
    before: &Members,
    cx: &Context,
) -> Result<(), Violation> {
    if record.members.as_deref() != executed.members().map(roster).as_ref() {
        return Err(Violation::Members("its record does not match the resulting membership"));
    }
    for entry in block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed) {
        match &entry.request.operation {
            Operation::Member(MemberChange::Add { key, .. } | MemberChange::Rekey { key, .. }) if !is_key(&key.0) => {
                return Err(Violation::Members("it contains an invalid key"));
            }
            Operation::Member(MemberChange::Signed { note }) => {
                let changed = before.unsigned().ok_or(Violation::Members("there is nothing to sign"))?;
                let signed = Checkpoint::parse(note).ok().filter(|signed| {
                    (changed + 1..=block.header.height).contains(&signed.head.size)
                        && signed.head.cluster_id == before.identity(block.header.cluster_id)
                        && is_signed_by(signed, &before.voters_before(changed))
                });
                signed.ok_or(Violation::Members("it lacks the signatures of the previous voters"))?;
            }
            // Nodes that join later replay this record. But a member from before it was not lost, and must not accept
            // it.
            Operation::Member(MemberChange::Refound { number, .. })
                if *number != cx.id().0 && before.get(cx.id().0).is_some() =>
            {
                return Err(Violation::Members("a new cluster was forced without this node, which is still a member"));
            }
            _ => {}
        }
    }
    Ok(())
}

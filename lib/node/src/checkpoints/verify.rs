//! Verifies the signatures of a checkpoint.

use raftbank_ledger::{Member, MemberNumber, Members};
use raftbank_proofs::{Checkpoint, SignatureLine};

use crate::context::verifier;

/// Returns whether the checkpoint is signed by the voters before its last block.
pub(crate) fn is_valid_checkpoint(checkpoint: &Checkpoint, members: &Members) -> bool {
    is_signed_by(checkpoint, &members.voters_before(checkpoint.head.size - 1))
}

/// Returns whether exactly a quorum of these voters has signed, in their order.
pub(crate) fn is_signed_by(checkpoint: &Checkpoint, voters: &[(MemberNumber, &Member)]) -> bool {
    let text = checkpoint.head.text();
    let cluster = &checkpoint.head.cluster_id;
    let mut keys = voters.iter().filter_map(|(_, member)| verifier(cluster, member));
    let mut has_signed = |line: &SignatureLine| {
        let key = keys.find(|key| key.name() == line.name && key.id() == line.id);
        key.is_some_and(|key| key.verify(&text, &line.signature))
    };
    checkpoint.signatures.len() == voters.len() / 2 + 1 && checkpoint.signatures.iter().all(&mut has_signed)
}

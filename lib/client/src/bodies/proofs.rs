//! Proofs: the texts that anyone can check, and what they say.

use raftbank_proofs::{BalanceProof, Checkpoint, Keys, Receipt, ReceiptRequest, origin};

use super::EntryBody;
use crate::{Found, signer};

bodies! {
    /// A head of the log tree that members have signed.
    struct CheckpointBody {
        /// The bank that it is of.
        origin: String,
        /// How many blocks it covers.
        size: u64,
        /// The height of the last of them.
        height: u64,
        /// The root of the log tree over them.
        root: String,
        /// Who has signed it.
        signers: Vec<String>,
        /// The checkpoint, as a file.
        note: String,
        ;
        /// Present if no quorum answered, so that newer blocks may exist.
        stale: bool,
    }

    /// The public keys of the members that vote.
    struct KeysBody {
        /// The bank that they are of.
        origin: String,
        /// How many of them must sign.
        majority: usize,
        /// Each with its key.
        members: Vec<KeyBody>,
        /// The keys file.
        keys: String,
    }

    /// A member's public key.
    struct KeyBody {
        /// The member's id.
        id: String,
        /// Its line of the keys file.
        key: String,
    }

    /// That a request is in the chain, with which outcome.
    struct ReceiptBody {
        /// The request's id.
        id: String,
        /// `committed`, or why the bank refused.
        outcome: String,
        /// Height of its block.
        height: u64,
        /// Its place in the block, from 0.
        index: u32,
        /// How many blocks the checkpoint covers that the receipt leads to.
        size: u64,
        /// The request.
        request: EntryBody,
        /// The request is too long for a receipt, which holds only its hash: keep the request as well.
        request_apart: bool,
        /// The receipt, as a file.
        receipt: String,
    }

    /// What an account had after a block.
    struct BalanceProofBody {
        /// Its name.
        account: String,
        /// What it had; `null` if there was no such account.
        balance: Option<String>,
        /// The block's height.
        height: u64,
        /// How many blocks the checkpoint covers that the proof leads to.
        size: u64,
        /// The proof, as a file.
        proof: String,
    }
}

impl From<&Checkpoint> for CheckpointBody {
    fn from(checkpoint: &Checkpoint) -> Self {
        let head = &checkpoint.head;
        Self {
            origin: origin(&head.cluster_id),
            size: head.size,
            height: head.size - 1,
            root: head.root.to_string(),
            signers: checkpoint.signatures.iter().map(|line| signer(&line.name).to_owned()).collect(),
            note: checkpoint.to_string(),
            stale: None,
        }
    }
}

impl From<&Keys> for KeysBody {
    fn from(keys: &Keys) -> Self {
        let members = keys.nodes().iter();
        let members = members.map(|key| KeyBody { id: signer(key.name()).to_owned(), key: key.to_string() }).collect();
        Self { origin: keys.origin().to_owned(), majority: keys.majority(), members, keys: keys.to_string() }
    }
}

impl ReceiptBody {
    /// Of a receipt for this request.
    pub fn new(found: &Found, receipt: &Receipt) -> Self {
        Self {
            id: found.entry.request.id.to_string(),
            outcome: found.entry.outcome.code().to_owned(),
            height: receipt.header.height,
            index: receipt.index,
            size: receipt.log.checkpoint.head.size,
            request: EntryBody::from(&found.entry),
            request_apart: matches!(receipt.request, ReceiptRequest::Leaf(_)),
            receipt: receipt.to_string(),
        }
    }
}

impl From<&BalanceProof> for BalanceProofBody {
    fn from(proof: &BalanceProof) -> Self {
        Self {
            account: proof.account.to_string(),
            balance: proof.state.map(|state| state.asset.show(state.balance)),
            height: proof.header.height,
            size: proof.log.checkpoint.head.size,
            proof: proof.to_string(),
        }
    }
}

//! Checkpoints, keys, receipts and balance proofs, each with its verifiable text.

use raftbank_proofs::{AnyReceipt, BalanceProof, Checkpoint, Keys, Receipt, ReceiptRequest, origin};

use super::{EntryBody, OperationBody};
use crate::{Found, signer};

bodies! {
    /// A signed head of the Merkle log of blocks.
    struct CheckpointBody {
        /// Identifies the cluster.
        origin: String,
        /// Number of blocks covered.
        size: u64,
        /// Height of the last block covered.
        height: u64,
        /// Merkle root over those blocks.
        root: String,
        /// Names of the signers.
        signers: Vec<String>,
        /// The checkpoint in its file format.
        note: String,
    }

    /// The voters' public keys.
    struct KeysBody {
        /// Identifies the cluster.
        origin: String,
        /// Number of signatures required.
        majority: usize,
        /// The voters and their keys.
        members: Vec<KeyBody>,
        /// Contents of the keys file.
        keys: String,
    }

    /// A member's public key.
    struct KeyBody {
        /// Member name.
        id: String,
        /// The member's line in the keys file.
        key: String,
    }

    /// Proof that a request is in the chain, and of its outcome.
    struct ReceiptBody {
        /// Request id.
        id: String,
        /// `committed`, or the refusal code.
        outcome: String,
        /// Height of the block.
        height: u64,
        /// Zero-based index of the request in its block.
        index: u32,
        /// Number of blocks covered by the proof's checkpoint.
        size: u64,
        /// The request. If the receipt has only one account's movements: its id, verb, value date and outcome.
        request: EntryBody,
        /// True if the request is too long for the receipt, which then holds only its hash: store `request` as well.
        request_apart: bool,
        /// The receipt in its file format.
        receipt: String,
    }

    /// Proof of an account's balance after a block.
    struct BalanceProofBody {
        /// Account name.
        account: String,
        /// The balance; `null` if the account did not exist.
        balance: Option<String>,
        /// Height of the block.
        height: u64,
        /// Number of blocks covered by the proof's checkpoint.
        size: u64,
        /// The proof in its file format.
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
    /// Builds the body of a request's receipt.
    pub fn new(found: &Found, receipt: &Receipt) -> Self {
        Self::of(found, &AnyReceipt::Request(Box::new(receipt.clone())))
    }

    /// Builds the body of any receipt. It has no movements that the receipt hides.
    pub fn of(Found { entry, index, .. }: &Found, receipt: &AnyReceipt) -> Self {
        let id = entry.request.id.to_string();
        let outcome = entry.outcome.code().to_owned();
        let request = match receipt.account() {
            None => EntryBody::from(entry),
            Some(_) => {
                let verb = entry.request.verb().to_owned();
                let date = entry.request.date.map(|date| date.to_string());
                let operation = OperationBody { verb, date, ..OperationBody::default() };
                EntryBody { id: id.clone(), by: String::new(), outcome: outcome.clone(), operation }
            }
        };
        let is_apart = |receipt: &Receipt| matches!(receipt.request, ReceiptRequest::Leaf(_));
        Self {
            id,
            outcome,
            height: receipt.log().height,
            index: *index,
            size: receipt.log().checkpoint.head.size,
            request,
            request_apart: matches!(receipt, AnyReceipt::Request(receipt) if is_apart(receipt)),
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

//! Receipts and balance proofs of format 3. They differ from today's in one line each, so today's parsers read the
//! rest.

use raftbank_ledger::{Entry, Hash, merkle};

use super::{encode_entry, is_entry, parse_entry};
use crate::balance::BalanceProof;
use crate::error::ProofError;
use crate::keys::Keys;
use crate::receipt::{REQUEST_LINE_MAX, Receipt, ReceiptRequest};
use crate::text;

/// Whether a receipt has an inline request of format 3. One that holds only a hash looks the same in every format.
pub fn is_receipt(text: &str) -> bool {
    request_line(text).and_then(|line| line.strip_prefix("request ")).is_some_and(is_entry)
}

/// Reads a receipt of format 3. Returns it as a receipt for a leaf hash, and the request if it is inline.
///
/// # Errors
/// It is malformed.
pub fn parse_receipt(text: &str) -> Result<(Receipt, Option<Entry>), ProofError> {
    let Some(line) = request_line(text).filter(|line| line.starts_with("request ")) else {
        return Ok((Receipt::parse(text)?, None));
    };
    if line.len() > REQUEST_LINE_MAX {
        return Err(ProofError::malformed("the receipt", "its request is too long to be inlined in a receipt"));
    }
    let entry = parse_entry(&line["request ".len()..])?;
    let leaf = format!("request-leaf {}", text::base64(&merkle::leaf_hash(&encode_entry(&entry)).0));
    Ok((Receipt::parse(&text.replacen(line, &leaf, 1))?, Some(entry)))
}

/// Checks that a receipt from [`parse_receipt`] proves this request. Returns the signers' names.
///
/// # Errors
/// The receipt is invalid.
pub fn check_request<'a>(receipt: &Receipt, entry: &Entry, keys: Option<&'a Keys>) -> Result<Vec<&'a str>, ProofError> {
    let bytes = encode_entry(entry);
    let leaf = merkle::leaf_hash(&bytes);
    if receipt.request != ReceiptRequest::Leaf(leaf) || receipt.salt.is_some() {
        return Err(ProofError::NotProven("the receipt is for another request".to_owned()));
    }
    // Nothing in a receipt says which format its chain has, and crafted bytes can be valid in both. Otherwise a client
    // of a current ledger could pass its request off as a payment from the account that is named like its author.
    if Entry::decode(&bytes).is_ok() {
        let why =
            "its request is written in format 3, but its bytes are those of another request in the current format";
        return Err(ProofError::NotProven(why.to_owned()));
    }
    receipt.check_leaf(leaf, keys)
}

/// Whether a balance proof is of format 3: it has a balance and no overdraft. Proofs of absence have not changed.
pub fn is_balance(text: &str) -> bool {
    let mut lines = text.split('\n').skip(3);
    lines.next().is_some_and(|line| line != "balance none")
        && lines.next().is_some_and(|line| line.starts_with("block "))
}

/// Reads and checks a balance proof for which [`is_balance`] holds. Returns it with the signers' names.
///
/// # Errors
/// The proof is invalid.
pub fn check_balance<'a>(text: &str, keys: Option<&'a Keys>) -> Result<(BalanceProof, Vec<&'a str>), ProofError> {
    let proof = BalanceProof::parse(&text.replacen("\nblock ", "\noverdraft 0\nblock ", 1))?;
    // The leaf has no asset, so a proof that names one would claim more than it proves.
    if proof.state.is_none_or(|state| !state.asset.is_none()) || proof.header.blinding_hash.is_some() {
        return Err(ProofError::malformed("the balance proof", "a line that begins with \"overdraft\" is missing"));
    }
    let signers = proof.check_with(|state| Hash::of(&[&state.balance.to_be_bytes()]), keys)?.signers;
    Ok((proof, signers))
}

fn request_line(text: &str) -> Option<&str> {
    text.split('\n').nth(1)
}

//! A proof of one format never passes for a different claim in the other.

use raftbank_ledger::{
    Account, Amount, Author, Day, Entry, Hash, Header, NodeName, Operation, Outcome, Request, RequestId, merkle,
};

use super::{check_request, decode_block, encode_entry, entry_json, is_receipt, parse_receipt};
use crate::{Checkpoint, Head, LogProof, Receipt};

/// The receipt of a block that holds only this entry, in the current format.
fn receipt(entry: &Entry) -> Receipt {
    let header = Header {
        version: 1,
        blinding_hash: None,
        cluster_id: Hash::ZERO,
        height: 0,
        previous: Hash::ZERO,
        term: 0,
        proposer: NodeName::parse("n1").expect("a name"),
        time_ms: 0,
        request_count: 1,
        transaction_root: merkle::leaf_hash(&entry.encode()),
        state_root: Hash::ZERO,
        difficulty: 0,
        nonce: 0,
    };
    let head = Head { cluster_id: header.hash(), size: 1, root: merkle::leaf_hash(&header.hash().0) };
    let log = LogProof { height: 0, hashes: Vec::new(), checkpoint: Checkpoint { head, signatures: Vec::new() } };
    Receipt::new(entry.clone(), 0, header, Vec::new(), log)
}

#[test]
fn current_transfer_cannot_be_reinterpreted_as_a_payment_by_its_author() {
    // In format 3, the author reads as the payer, the date as the payee, and the amount's top as a memo length.
    let account = |name| Account::parse(name).expect("a name");
    let amount = Amount::new(8 << 48 | 1).expect("an amount").into();
    let transfer = Operation::Transfer { from: account("a"), to: account("b"), amount, memo: String::new() };
    let request = Request::new(RequestId::parse("t").expect("an id"), transfer).expect("a request");
    let request = request.by(Author::parse("mallory").ok()).dated(Day::new(2026, 1, 1)).expect("a date");
    let entry = Entry { request, outcome: Outcome::Committed };
    let genuine = receipt(&entry);
    let bytes = entry.encode();
    genuine.check(None, None).expect("the current reading holds");

    let length = u32::try_from(bytes.len()).expect("short").to_be_bytes();
    let block = decode_block(&[&genuine.header.encode()[..], &length, &bytes].concat()).expect("also format 3");
    let respelled = &block.entries[0];
    assert_eq!(encode_entry(respelled), bytes);
    assert_eq!(entry_json(respelled)["from"], "mallory");

    let forged =
        genuine.to_string().replace(&crate::entry_json(&entry).to_string(), &entry_json(respelled).to_string());
    assert!(is_receipt(&forged));
    let (forged, inline) = parse_receipt(&forged).expect("well formed");
    let error = check_request(&forged, &inline.expect("inline"), None).expect_err("ambiguous");
    assert!(error.to_string().contains("current format"), "{error}");
}

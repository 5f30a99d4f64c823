//! Proofs, keys, join files and exports: no input crashes a parser or a verifier.
#![no_main]

use libfuzzer_sys::fuzz_target;
use raftbank_ledger::Violation;
use raftbank_proofs::{
    BalanceProof, Checkpoint, ConsistencyProof, Export, Head, Join, Keys, MovementReceipt, Receipt, SignerKey,
    VotersProof, parse_entry,
};

fuzz_target!(|text: &str| {
    if let Ok(receipt) = Receipt::parse(text) {
        let _ = receipt.check(None, None);
    }
    if let Ok(receipt) = MovementReceipt::parse(text) {
        let _ = receipt.check(None);
    }
    if let Ok(proof) = BalanceProof::parse(text) {
        let _ = proof.check(None);
    }
    if let Ok(proof) = ConsistencyProof::parse(text) {
        let _ = proof.check(&Head { size: proof.old_size, ..proof.new.head.clone() }, None);
    }
    if let Ok(keys) = Keys::parse(text) {
        assert_eq!(Keys::parse(&keys.to_string()).as_ref(), Ok(&keys));
    }
    let _ = (Checkpoint::parse(text), VotersProof::parse(text), Join::parse(text), SignerKey::parse(text));
    let _ = (parse_entry(text.trim_end()), Export::new(text.as_bytes()).count());
    // As if execution had found a movement root that the line omits.
    let _ = Export::new(text.as_bytes()).next_with(|block| Some(Violation::Movements { expected: Some(block.hash()) }));
});

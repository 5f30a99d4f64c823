mod pace;
mod protocol;
mod transport;

use raftbank_httpd::internals::witness::*;
use raftbank_proofs::{AnyReceipt, KeyKind, RECEIPT_BYTES_MAX, Receipt, SignerKey};

#[test]
fn long_receipt_loses_only_surplus_cosignatures() {
    let mut long = Receipt::parse(include_str!("../../../tests/vectors/receipt-cosigned.txt")).unwrap();
    for number in 0..15 {
        long.log.checkpoint.sign(&SignerKey::new(&"w".repeat(128), KeyKind::Witness, &[number; 32]).unwrap(), 1);
    }
    let trimmed = |surplus| {
        let mut receipt = AnyReceipt::Request(Box::new(long.clone()));
        Witnessed { checkpoint: long.log.checkpoint.clone(), surplus }.trim(&mut receipt);
        receipt
    };
    assert!((RECEIPT_BYTES_MAX - 240..=RECEIPT_BYTES_MAX).contains(&trimmed(15).to_string().len()));
    assert_eq!(trimmed(1).log().checkpoint.signatures.len(), long.log.checkpoint.signatures.len() - 1);
    assert_eq!(trimmed(0).to_string(), long.to_string());
}

//! Keys and notes against published test vectors, and the limits in `docs/reference/formats.md`.

use raftbank_ledger::{
    Account, Amount, Entry, Hash, Header, NodeName, Operation, Outcome, Request, RequestId, Salt, entry_leaf,
};

use crate::{
    Checkpoint, Head, KeyKind, Keys, LogProof, Receipt, ReceiptRequest, SignerKey, VerifierKey, node_key_name,
};

/// The example of Go's `golang.org/x/mod/sumdb/note`.
const GO_SIGNER: &str = "PRIVATE+KEY+PeterNeumann+c74f20a3+AYEKFALVFGyNhPJEMzD1QIDr+Y7hfZx09iUvxdXHKDFz\n";
const GO_VERIFIER: &str = "PeterNeumann+c74f20a3+ARpc2QcUPDhMQegwxbzhKqiBfsVkmqq/LDE4izWy10TW";
const GO_TEXT: &str =
    "If you think cryptography is the answer to your problem,\nthen you don't know what your problem is.\n";
const GO_SIGNATURE: &str =
    "x08go/ZJkuBS9UG/SffcvIAQxVBtiFupLLr8pAcElZInNIuGUgYN1FFYC2pZSNXgKvqfqdngotpRZb6KE6RyyBwJnAM=";

#[test]
fn keys_and_signatures_match_the_go_signed_note_example() {
    let signer = SignerKey::parse(GO_SIGNER).expect("a key");
    assert_eq!(signer.secret(), GO_SIGNER);
    assert_eq!(signer.verifier().to_string(), GO_VERIFIER);
    assert_eq!(VerifierKey::parse(GO_VERIFIER).expect("a key"), signer.verifier());
    let signature = signer.sign(GO_TEXT, 0);
    assert_eq!(crate::text::base64(&[&signer.verifier().id()[..], &signature].concat()), GO_SIGNATURE);
    assert!(signer.verifier().verify(GO_TEXT, &signature));
    assert!(!signer.verifier().verify(&GO_TEXT.replace("don't", "do"), &signature));
}

#[test]
fn altered_private_key_is_rejected() {
    for bit in 0..GO_SIGNER.len() * 8 {
        let mut bytes = GO_SIGNER.as_bytes().to_vec();
        bytes[bit / 8] ^= 1 << (bit % 8);
        if let Ok(text) = String::from_utf8(bytes) {
            assert!(SignerKey::parse(&text).is_err(), "bit {bit}");
        }
    }
    assert!(!format!("{:?}", SignerKey::parse(GO_SIGNER)).contains("AYEKFALV"));
}

#[test]
fn cosignature_covers_the_time() {
    let witness = SignerKey::new("witness.example/w1", KeyKind::Witness, &[7; 32]).expect("a key");
    let mut signature = witness.sign("text\n", 1_700_000_000);
    assert_eq!(signature.len(), 72);
    assert!(witness.verifier().verify("text\n", &signature));
    signature[7] ^= 1;
    assert!(!witness.verifier().verify("text\n", &signature));
    assert!(!witness.verifier().verify("text\n", &[]));
}

#[test]
fn small_order_key_is_rejected() {
    // The identity element, for which any signature would verify.
    let mut weak = [0; 32];
    weak[0] = 1;
    assert!(VerifierKey::new("n", KeyKind::Node, &weak).is_err());
}

fn signers(names: &[&str], cluster: &Hash) -> Vec<SignerKey> {
    let signer = |(name, seed): (&&str, u8)| {
        let name = node_key_name(cluster, &NodeName::parse(name).expect("a name"));
        SignerKey::new(&name, KeyKind::Node, &[seed; 32]).expect("a key")
    };
    names.iter().zip(1..).map(signer).collect()
}

#[test]
fn keys_file_has_one_cluster_and_no_duplicates() {
    let cluster = Hash([1; 32]);
    let other = Hash([2; 32]);
    let keys = |signers: &[SignerKey]| Keys::new(signers.iter().map(SignerKey::verifier).collect());
    let good = keys(&signers(&["n1", "n2", "n3"], &cluster)).expect("keys");
    assert_eq!((good.majority(), good.cluster_id()), (2, cluster));
    assert_eq!(Keys::parse(&good.to_string()).expect("what was printed"), good);
    assert!(Keys::parse(good.to_string().trim_end()).is_err(), "the last line is unterminated");
    assert!(Keys::parse("# nothing\n").is_err());
    assert!(keys(&[signers(&["n1", "n2"], &cluster), signers(&["n3"], &other)].concat()).is_err());
    assert!(
        keys(&[signers(&["n1"], &cluster), signers(&["n2"], &cluster)].concat()).is_err(),
        "one key under two names"
    );
    assert!(keys(&signers(&["n1"], &cluster)).expect("keys").to_string().starts_with("# the only member of"));
    let witness = SignerKey::new("w", KeyKind::Witness, &[9; 32]).expect("a key");
    assert!(keys(&[witness]).is_err(), "a witness alone is not enough");
    for size in 1..=7 {
        let names: Vec<String> = (0..size).map(|number| format!("n{number}")).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        assert_eq!(keys(&signers(&names, &cluster)).expect("keys").majority(), size / 2 + 1);
    }
}

fn transfer(memo: &str) -> Entry {
    let account = |byte: &str| Account::parse(&byte.repeat(64)).expect("a name");
    let operation = Operation::Transfer {
        from: account("a"),
        to: account("b"),
        amount: Amount::new((1 << 63) - 1).expect("an amount").into(),
        memo: memo.to_owned(),
    };
    let id = RequestId::parse(&"i".repeat(64)).expect("an id");
    Entry { request: Request::new(id, operation).expect("a request"), outcome: Outcome::Committed }
}

#[test]
fn receipts_stay_within_their_size_limit() {
    let cluster = Hash([0xfe; 32]);
    let names: Vec<String> = ["t", "u", "v", "w", "x", "y", "z"].iter().map(|letter| letter.repeat(32)).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let signers = signers(&names, &cluster);
    let hashes = |count: u8| (0..count).map(|number| Hash([number; 32])).collect::<Vec<_>>();
    let header = Header {
        version: 1,
        blinding_hash: None,
        cluster_id: cluster,
        height: u64::from(u32::MAX),
        previous: cluster,
        term: u64::MAX,
        proposer: NodeName::parse(names[0]).expect("a name"),
        time_ms: u64::MAX,
        request_count: 16_384,
        transaction_root: cluster,
        state_root: cluster,
        difficulty: 24,
        nonce: u64::MAX,
    };
    let blinded = (Header { version: 2, blinding_hash: Some(cluster), ..header.clone() }, Some(Salt([1; 16])));
    // Quotes take two bytes each, so with one letter more or less these reach every length around the limits.
    let memos = (0..256).flat_map(|quotes| ["", "m"].map(|letter| "\"".repeat(quotes) + letter));
    let memos = memos.chain(["m".repeat(256), "\u{1}".repeat(256), "\u{20ac}".repeat(85)]);
    let mut checkpoint = Checkpoint::new(Head { cluster_id: cluster, size: 1 << 32, root: cluster });
    for signer in signers.iter().take(4) {
        checkpoint.sign(signer, 0);
    }
    for (memo, (header, salt)) in
        memos.flat_map(|memo| [(memo.clone(), (header.clone(), None)), (memo, blinded.clone())])
    {
        let log = LogProof { height: header.height, hashes: hashes(32), checkpoint: checkpoint.clone() };
        let entry = transfer(&memo);
        let receipt = Receipt::salted(entry.clone(), 16_383, header, salt, hashes(14), log);
        let text = receipt.to_string();
        assert!(text.len() <= crate::RECEIPT_BYTES_MAX, "{} bytes with the memo {memo:?}", text.len());
        assert_eq!(Receipt::parse(&text).expect("what was printed"), receipt);
        match &receipt.request {
            ReceiptRequest::Whole(whole) => assert_eq!(*whole, entry),
            ReceiptRequest::Leaf(leaf) => assert_eq!(*leaf, entry_leaf(salt.as_ref(), &entry.encode())),
        }
    }
}

#[test]
fn oversized_export_line_is_rejected_before_parsing() {
    let line = include_str!("../../../tests/vectors/chain.jsonl").lines().next().expect("block 0");
    let (before, after) = line.split_once("\"requests\":[").expect("a block");
    let objects = "{\"a\":0},".repeat(250_000);
    let value = Operation::Put { key: vec![0], value: vec![0; 60_000] };
    let request = Request::new(RequestId::parse("put").expect("an id"), value).expect("a request");
    let put = format!("{},", crate::entry_json(&Entry { request, outcome: Outcome::Committed }));
    for (line, why) in [
        (format!("{before}\"requests\":[{objects}{after}"), "more than 16384 requests"),
        (format!("{before}\"requests\":[[{objects}0],{after}"), "bytes of JSON"),
        (format!("{before}\"a\":[{objects}0],\"requests\":[{after}"), "bytes of JSON"),
        (format!("[{objects}0]"), "bytes of JSON"),
        (format!("{before}\"requests\":[{}{after}", put.repeat(71)), "its requests exceed"),
    ] {
        let error = crate::parse_block(&line).expect_err("too large").to_string();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn requests_with_the_largest_json_round_trip() {
    use raftbank_ledger::{Leg, Metadata, Original, Step, Transaction};
    let account = Account::parse("a").expect("a name");
    let id = |n| RequestId::parse(&format!("{n}")).expect("an id");
    let amount = Amount::new(1).expect("an amount").into();
    let escaped = Step::Transfer(Leg { from: account.clone(), to: account, amount, memo: "\u{1}".repeat(256) });
    for filler in [escaped, Step::Void { hold: id(0) }] {
        let mut steps = vec![filler; 127];
        steps.push(Step::Post { hold: id(0), amount: None, memo: String::new() });
        let operation = Operation::Transaction(Box::new(Transaction::new(steps, Vec::new())));
        let refund_of = |payments: usize| {
            let refund =
                |n| Step::Refund { request: id(n), step: Some(127), amount: None, memo: String::new(), force: false };
            let original =
                |n| Original { id: id(n), date: None, metadata: Metadata::default(), operation: operation.clone() };
            let all = Transaction::new((0..payments).map(refund).collect(), (0..payments).map(original).collect());
            Request::new(id(999), Operation::Transaction(Box::new(all))).ok()
        };
        let request = (1..=128).rev().find_map(refund_of).expect("one refund fits");
        let entry = Entry { request, outcome: Outcome::Committed };
        assert_eq!(crate::parse_entry(&crate::entry_json(&entry).to_string()), Ok(entry));
    }
}

use axum::http::StatusCode;
use raftbank_client::ledger::Hash;
use raftbank_httpd::internals::witness::protocol::*;
use raftbank_proofs::{Checkpoint, Head, KeyKind, SignerKey};

#[test]
fn only_a_valid_cosignature_of_the_expected_key_is_kept() {
    let head = |size| Head { cluster_id: Hash::ZERO, size, root: Hash::ZERO };
    let key = |seed| SignerKey::new("w", KeyKind::Witness, &[seed; 32]).unwrap();
    let line = |seed, size, time_s| {
        let mut checkpoint = Checkpoint::new(head(size));
        checkpoint.sign(&key(seed), time_s);
        format!("{}\n", checkpoint.signatures[0])
    };
    let read = |response: &str| cosignature(&key(1).verifier(), &head(5), response, 1_000);
    let response = format!("junk\n\u{2014} w {}\n{}{}", "A".repeat(3_244), line(2, 5, 9), line(1, 5, 9));
    assert_eq!(format!("{}\n", read(&response).unwrap()), line(1, 5, 9));
    for (response, why) in [
        (String::new(), "no cosignature"),
        (line(2, 5, 9), "no cosignature"),
        (line(1, 4, 9), "invalid"),
        (line(1, 5, u64::MAX), "future"),
    ] {
        assert!(read(&response).unwrap_err().to_string().contains(why), "{response}");
    }
}

#[test]
fn only_a_contradiction_counts_as_inconsistent() {
    for (status, old_size, expected) in [(422, 3, true), (409, 5, true), (409, 3, false), (403, 5, false)] {
        let refusal = refusal(StatusCode::from_u16(status).unwrap(), &"a\n".repeat(9_000), old_size, 5);
        assert_eq!(matches!(refusal, NotCosigned::Inconsistent(_)), expected, "{refusal}");
        assert!(refusal.to_string().len() < 500 && !refusal.to_string().contains('\n'));
    }
}

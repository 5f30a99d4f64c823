//! Every altered bit is detected, and none is reported as a usage error.

use std::path::{Path, PathBuf};

use raftbank_proofs::{Keys, parse_entry};

use super::{Supplied, check};

fn read(name: &str) -> String {
    let path: PathBuf = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/vectors").join(name);
    std::fs::read_to_string(path).expect("a vector")
}

fn keys() -> Keys {
    Keys::parse(&read("keys.txt")).expect("keys")
}

/// The receipt that holds only its request's hash, and the request.
fn long() -> (String, Supplied) {
    let request = parse_entry(read("request-long.json").trim_end()).expect("a request");
    let name = format!("receipt-{}.txt", request.request.id);
    (read(&name), Supplied::Current(request))
}

#[test]
fn a_flipped_bit_exits_with_6_unless_it_raises_the_version() {
    let (long, request) = long();
    let files = [(long, Some(&request)), (read("checkpoint-9.txt"), None)];
    for (text, request) in files {
        check(Path::new("f"), &text, request, &keys()).expect("proven");
        // The long form flips every bit. A stride of 7 still reaches every byte and every position within a byte.
        let stride = if raftbank_codec::hostile::is_long() { 1 } else { 7 };
        for bit in (0..text.len() * 8).step_by(stride) {
            let mut bytes = text.clone().into_bytes();
            bytes[bit / 8] ^= 1 << (bit % 8);
            // Invalid UTF-8 is rejected when the file is read.
            let Ok(altered) = String::from_utf8(bytes) else { continue };
            let failure = check(Path::new("f"), &altered, request, &keys()).expect_err("altered");
            // The digit in the first line, and the base64 digits of the last byte of the header's version.
            let block = text.find("\nblock ").map(|at| at + "\nblock ".len());
            let is_version =
                block.is_some_and(|block| ["raftbank receipt v".len(), block + 4, block + 5].contains(&(bit / 8)));
            if is_version && failure.code == "newer_version" {
                continue;
            }
            assert_eq!(failure.exit_code(), 6, "bit {bit} of {text}: {failure:?}");
        }
    }
}

#[test]
fn hash_only_receipt_needs_its_request() {
    let (text, request) = long();
    let failure = check(Path::new("f"), &text, None, &keys()).expect_err("without its request");
    assert_eq!((failure.exit_code(), failure.code.as_str()), (2, "request_needed"));
    let proven = check(Path::new("f"), &text, Some(&request), &keys()).expect("proven");
    assert_eq!(proven.fields["request"].to_string(), read("request-long.json").trim_end());
    let failure = check(Path::new("f"), &read("receipt-r4.txt"), Some(&request), &keys()).expect_err("another request");
    assert_eq!(failure.exit_code(), 6);
    let failure = check(Path::new("f"), &read("checkpoint-9.txt"), Some(&request), &keys()).expect_err("no receipt");
    assert_eq!(failure.exit_code(), 2);
}

#[test]
fn rejection_says_whether_the_proof_was_damaged_or_altered_or_needs_other_keys() {
    let genuine = read("receipt-r1.txt");
    let wrapped: Vec<_> = genuine.lines().map(|line| line.replacen(" n", "\nn", 1).replacen('+', "\n+", 1)).collect();
    let history = Keys::parse(&read("retired-keys.txt")).expect("keys");
    for (text, keys, words) in [
        (wrapped.join("\n") + "\n", keys(), "damaged in transit"),
        (genuine.replace('\u{2014}', "ΓÇö"), keys(), "damaged in transit"),
        (format!("{genuine}\nKind regards\n"), keys(), "damaged in transit"),
        (format!("{}\n", serde_json::json!({ "receipt": genuine })), keys(), "damaged in transit"),
        (genuine.replace("\"5\"", "\"50\""), keys(), "altered or forged"),
        (read("bad-retired-receipt.txt"), history.clone(), "altered or forged"),
        (read("bad-retired-long-receipt.txt"), history, "altered or forged"),
        (read("retired-receipt-after.txt"), keys(), "f: not checkable with these keys"),
        (read("receipt-r1.txt"), Keys::parse(&read("keys-other.txt")).expect("keys"), "f: not checkable"),
    ] {
        let failure = check(Path::new("f"), &text, None, &keys).expect_err("not valid");
        assert_eq!(failure.exit_code(), 6, "{failure:?} for {text}");
        assert!(failure.message.starts_with(words), "{failure:?} for {text}");
    }
}

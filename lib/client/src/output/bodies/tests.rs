//! A block's body equals its line in an export, apart from the schema version.

use std::collections::BTreeSet;

use raftbank_proofs::parse_block;
use serde_json::{Value, json};

use super::{BlockBody, cell};

/// Chains with every kind of request.
const CHAINS: [&str; 4] = [
    include_str!("../../../../../tests/vectors/chain.jsonl"),
    include_str!("../../../../../tests/vectors/members-refounded-chain.jsonl"),
    include_str!("../../../../../tests/vectors/money-chain.jsonl"),
    include_str!("../../../../../tests/vectors/two-phase-chain.jsonl"),
];

#[test]
fn no_field_of_a_request_is_lost() {
    let mut verbs = BTreeSet::new();
    for line in CHAINS.into_iter().flat_map(str::lines) {
        let body = BlockBody::from(&parse_block(line).expect("a block"));
        verbs.extend(body.requests.iter().map(|request| request.operation.verb.clone()));
        let mut object = serde_json::to_value(body).expect("an object");
        object["schema"] = json!(1);
        assert_eq!(object, serde_json::from_str::<Value>(line).expect("JSON"));
    }
    assert_eq!(verbs.len(), 14, "{verbs:?}");
}

#[test]
fn text_is_harmless_and_numbers_stay_numbers() {
    for text in ["=1+1", "+a", "-a", "@sum", "\t=1", "-5 apples"] {
        assert_eq!(cell(text), format!("'{}", text.replace('\t', " ")));
    }
    for text in ["-12.50", "+5", "rent", "", "a=1"] {
        assert_eq!(cell(text), text);
    }
}

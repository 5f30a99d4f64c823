//! A block's body equals its line in an export, apart from the schema version and what blinds the block's proofs.

use std::collections::BTreeSet;

use raftbank_ledger::Verb;
use raftbank_proofs::parse_block;
use serde_json::{Map, Value, json};

use super::{BlockBody, cell};

/// Chains with every kind of request.
const CHAINS: [&str; 10] = [
    include_str!("../../../../../tests/vectors/attested-chain.jsonl"),
    include_str!("../../../../../tests/vectors/blinded-chain.jsonl"),
    include_str!("../../../../../tests/vectors/market-chain.jsonl"),
    include_str!("../../../../../tests/vectors/movement-chain.jsonl"),
    include_str!("../../../../../tests/vectors/settings-chain.jsonl"),
    include_str!("../../../../../tests/vectors/wallet-chain.jsonl"),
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
        let mut exported: Map<String, Value> = serde_json::from_str(line).expect("JSON");
        exported.retain(|name, _| !["seed", "backfill_cursor", "movement_root"].contains(&name.as_str()));
        assert_eq!(object, Value::Object(exported));
    }
    assert_eq!(verbs, Verb::ALL.iter().map(|verb| verb.name().to_owned()).collect());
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

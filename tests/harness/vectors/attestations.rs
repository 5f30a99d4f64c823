//! Vectors of attested totals, and forgeries with consistent hashes.

use anyhow::{Context, Result};
use raftbank_ledger::{
    Attestation, Genesis, LEVEL_BLINDED, OVERDRAFT_UNLIMITED, Operation, Prefix, Request, Total, Totals,
};
use raftbank_proofs::{ReceiptRequest, entry_json};

use super::SampleLedger;
use super::files::Vectors;
use super::levels::export;
use super::money::{close, eur, genesis, money, open, pay, request};

const KEYS: &str = "attested-keys.txt";

pub(super) fn attest(prefix: &str) -> Result<Operation> {
    Ok(Operation::Attest(Box::new(Attestation::new(Prefix::parse(prefix)?))))
}

pub(super) fn all(vectors: &mut Vectors) -> Result<()> {
    let mut ledger = SampleLedger::begin(&Genesis { level: LEVEL_BLINDED, ..genesis()? })?;
    ledger.push(customers()?, 0)?;
    let prefixes = [("none", "nobody"), ("all", ""), ("large", "large:"), ("owed", "customer:")];
    for (number, (id, prefix)) in (1..).zip(prefixes) {
        // It precedes the attestation in the block, and is not counted.
        let payment = request(&format!("pay-{id}"), "kim", pay("customer:1", "shop", "1.00 EUR", ""))?;
        ledger.push(vec![payment, request(id, "kim", attest(prefix))?], number)?;
    }
    let size = ledger.blocks.len();
    vectors.file(KEYS, ledger.keys()?);
    let chain = vectors.file("attested-chain.jsonl", export(&ledger.blocks));
    vectors.case(0, "attestations of a prefix, of nothing, of everything, and above 64 bits", &["export", &chain]);
    for (height, (id, _)) in (2..).zip(prefixes) {
        let receipt = ledger.receipt(height, 1, size);
        let name = vectors.file(&format!("attested-receipt-{id}.txt"), &receipt);
        let detached = matches!(receipt.request, ReceiptRequest::Leaf(_)).then(|| {
            let entry = entry_json(&ledger.blocks[height].entries[1]);
            vectors.file(&format!("attested-request-{id}.json"), format!("{entry}\n"))
        });
        let detached = detached.iter().flat_map(|file| ["--request", file]);
        vectors.case(
            0,
            "an attestation",
            &["receipt", &name, "--keys", KEYS].into_iter().chain(detached).collect::<Vec<_>>(),
        );
    }
    let counted = vectors.file("attested-balance.txt", ledger.balance("customer:1", size - 2, size)?);
    vectors.case(0, "a balance that the last attestation counted", &["balance", &counted, "--keys", KEYS]);

    // Those after the first three would give the bytes of the genuine entry to a lenient reader.
    for (name, why, height, old, new) in [
        ("total", "a changed total", 5, r#""positive":"70.00""#, r#""positive":"69.00""#),
        ("count", "a changed count", 5, r#""accounts":3"#, r#""accounts":2"#),
        ("height", "a changed height", 5, r#""as_of":4"#, r#""as_of":3"#),
        ("decimals", "a sum with other decimals", 5, r#""negative":"-5.00""#, r#""negative":"-50.0""#),
        ("sign", "a negative sum without its sign", 5, r#""negative":"-5.00""#, r#""negative":"5.00""#),
        ("zero", "minus zero", 5, r#""negative":"0.00""#, r#""negative":"-0.00""#),
        ("no-totals", "no list of totals", 2, r#""totals":[],"#, ""),
    ] {
        let text = ledger.receipt(height, 1, size).to_string();
        anyhow::ensure!(text.contains(old), "{old} is not in {text}");
        let name = vectors.file(&format!("bad-attested-receipt-{name}.txt"), text.replacen(old, new, 1));
        vectors.case(6, why, &["receipt", &name, "--keys", KEYS]);
    }
    forged_chains(ledger, vectors)
}

/// Before the last attestation, the customers have 70.00 EUR and 2.50 USD, and owe 5.00 EUR.
fn customers() -> Result<Vec<Request>> {
    let usd = money("0.01 USD")?.asset;
    let most = "92233720368547758.07 EUR";
    let mut operations = vec![
        open("customer:1", eur()?, 0),
        open("customer:2", eur()?, 1_000),
        open("customer:3", eur()?, 0),
        open("customer:4", usd, 0),
        close("customer:3"),
        pay("world:EUR", "customer:1", "73.00 EUR", ""),
        pay("customer:2", "shop", "5.00 EUR", ""),
        pay("world:USD", "customer:4", "2.50 USD", ""),
    ];
    for number in 0..3 {
        let creditor = format!("large:{number}");
        let debtor = format!("large:{number}:debt");
        operations.extend([open(&creditor, eur()?, 0), open(&debtor, eur()?, OVERDRAFT_UNLIMITED)]);
        operations.push(pay(&debtor, &creditor, most, ""));
    }
    (0..).zip(operations).map(|(number, operation)| request(&format!("r{number}"), "kim", operation)).collect()
}

/// Only summing the accounts exposes these forgeries.
fn forged_chains(mut ledger: SampleLedger, vectors: &mut Vectors) -> Result<()> {
    let (last, before) = ledger.blocks.split_last().context("a block")?;
    let genuine = last.entries[1].request.attestation().context("an attestation")?;
    let &[euros, dollars] = genuine.totals.rows() else { anyhow::bail!("{genuine:?}") };
    let with = |rows| Totals::new(rows).map(|totals| Attestation { totals, ..genuine.clone() });
    let netted = Total { positive: euros.positive + euros.negative, negative: 0, ..euros };
    for (name, why, forgery) in [
        ("total", "a cent less is attested", with(vec![Total { positive: euros.positive - 1, ..euros }, dollars])?),
        ("netted", "an overdraft offsets what is owed", with(vec![netted, dollars])?),
        ("asset", "an asset is left out", with(vec![euros])?),
        ("height", "the totals claim another height", Attestation { as_of: genuine.as_of + 1, ..genuine.clone() }),
    ] {
        let forged =
            ledger.altered("owed", |request| request.operation = Operation::Attest(Box::new(forgery.clone())))?;
        let file = vectors.file(&format!("bad-attested-{name}.jsonl"), export(before) + &export(&[forged]));
        vectors.case(6, why, &["export", &file]);
    }
    let mut early = SampleLedger::begin(&Genesis { level: 2, ..genesis()? })?;
    early.push(vec![request("early", "kim", attest(""))?], 0)?;
    ledger.push(vec![request("one", "kim", attest(""))?, request("two", "kim", attest(""))?], 5)?;
    for (name, why, ledger) in [("level", "an attestation at level 2", early), ("twice", "two in a block", ledger)] {
        let file = vectors.file(&format!("bad-attested-{name}.jsonl"), export(&ledger.blocks));
        vectors.case(6, why, &["export", &file]);
    }
    Ok(())
}

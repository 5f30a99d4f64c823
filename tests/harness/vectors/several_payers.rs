//! Vectors of holds on several accounts: a chain with their captures, adjustments and refunds, its receipts, and
//! forgeries.

use anyhow::{Context, Result};
use raftbank_ledger::{Genesis, LEVEL_SETTINGS, Operation, Request, RequestId, SOURCES_LEVEL, Step, Transaction};

use super::SampleLedger;
use super::files::Vectors;
use super::levels::export;
use super::market::{capture, refund, transaction, transfer};
use super::money::{account, genesis, money, post, request};
use super::wallet::{Script, adjust, force, open, partial};

const KEYS: &str = "payers-keys.txt";

fn hold(id: &str, amount: &str) -> Result<Step> {
    Ok(Step::Hold {
        id: RequestId::parse(id)?,
        from: vec![account("promo")?, account("cash")?],
        to: account("shop")?,
        amount: money(amount)?,
        memo: "call".into(),
        timeout_ms: 1_000,
        four_eyes: false,
    })
}

/// The chain up to the block that places and captures the holds.
fn captured() -> Result<Script> {
    let mut script = Script::new()?;
    script.add("committed", Request::raise_level(RequestId::parse("finalize")?, SOURCES_LEVEL));
    script.commit(1_000)?;

    let funds = [transfer("world:EUR", "promo", "5.00 EUR"), transfer("world:EUR", "cash", "20.00 EUR")];
    script.run(
        "onboard",
        "committed",
        [open("promo", 0), open("cash", 0)].into_iter().chain(funds).collect::<Vec<_>>(),
    )?;
    script.run("short", "insufficient_funds", [hold("short", "25.01 EUR")])?;
    script.run("brief", "committed", [hold("blink", "9.00 EUR"), capture("blink", Some("1.00 EUR"))])?;
    script.run("call", "committed", [hold("call", "10.00 EUR")])?;
    script.add("unknown_pending", request("single", "kim", post("call", None))?);
    script.run("lower", "committed", [adjust("call", Some("3.00 EUR"), None)])?;
    script.run("raise", "committed", [adjust("call", Some("12.00 EUR"), None)])?;
    script.run("chargeback", "committed", [force("cash", "world:EUR", "20.00 EUR")])?;
    script.run("minute-1", "committed", [partial("call", "3.00 EUR")])?;
    script.run("minute-2", "committed", [partial("call", "3.00 EUR")])?;
    script.run("hang-up", "committed", [capture("call", Some("2.00 EUR"))])?;
    script.commit(2_000)?;
    Ok(script)
}

fn script() -> Result<Script> {
    let mut script = captured()?;
    script.run("back-hold", "committed", [refund("call", None, Some("3.00 EUR"))])?;
    script.run("back-minute-2", "committed", [refund("minute-2", None, None)])?;
    script.run("back-hang-up", "committed", [refund("hang-up", None, None)])?;
    script.run("back-nothing", "exceeds_original", [refund("call", None, None)])?;
    script.run("top-up", "committed", [transfer("world:EUR", "cash", "20.00 EUR")])?;
    script.run("voided", "committed", [hold("voided", "6.00 EUR")])?;
    script.run("void", "committed", [Ok(Step::Void { hold: RequestId::parse("voided")? })])?;
    script.run("lapsed", "committed", [hold("lapsed", "6.00 EUR")])?;
    script.commit(2_000)?;

    script.run("late", "pending_expired", [capture("lapsed", None)])?;
    script.commit(3_000)?;
    Ok(script)
}

pub(super) fn all(vectors: &mut Vectors) -> Result<()> {
    let ledger = script()?.ledger;
    vectors.file(KEYS, ledger.keys()?);
    let chain = vectors.file("payers-chain.jsonl", export(&ledger.blocks));
    vectors.case(0, "holds on several accounts", &["export", &chain]);
    let mut receipt = |name: &str, text: String| {
        let name = vectors.file(&format!("payers-receipt-{name}.txt"), text);
        vectors.case(0, "a receipt", &["receipt", &name, "--keys", KEYS]);
    };
    for id in ["call", "short", "brief", "raise", "minute-2"] {
        receipt(id, ledger.receipt_of(id)?.0);
    }
    for (id, name) in [("call", "cash"), ("brief", "cash"), ("call", "shop")] {
        receipt(&format!("{id}-{name}"), ledger.movements_in(id, name)?.to_string());
    }
    forgeries(&captured()?.ledger, vectors)
}

fn forgeries(ledger: &SampleLedger, vectors: &mut Vectors) -> Result<()> {
    let mut publish = |name: &str, why: &'static str, id: &str, forgery: fn(&mut Transaction)| -> Result<()> {
        let forged = ledger.altered(id, |request| {
            if let Operation::Transaction(transaction) = &mut request.operation {
                forgery(transaction);
            }
        })?;
        let before = ledger.blocks.get(..usize::try_from(forged.header.height)?).context("a height")?;
        let bad = vectors.file(&format!("bad-payers-{name}.jsonl"), export(before) + &export(&[forged]));
        vectors.case(6, why, &["export", &bad]);
        Ok(())
    };
    publish("order", "a hold records its parts the other way round", "call", |all| all.effects.reverse())?;
    publish("release", "a capture does not record the part that it releases", "brief", |all| all.effects.truncate(3))?;

    let mut early = SampleLedger::begin(&Genesis { level: LEVEL_SETTINGS, ..genesis()? })?;
    early.push(vec![transaction("call", vec![hold("call", "1.00 EUR")], &[])?], 0)?;
    let bad = vectors.file("bad-payers-level.jsonl", export(&early.blocks));
    vectors.case(6, "a hold on several accounts at level 5", &["export", &bad]);
    Ok(())
}

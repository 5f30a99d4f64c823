//! All three verifiers give the same verdict: summary, facts and JSON fields.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use anyhow::{Context, Result, ensure};
use raftbank_client::text::is_invisible;
use raftbank_ledger::{Account, Operation};
use raftbank_proofs::entry_json;
use raftbank_tests::binaries::{program, workspace};
use raftbank_tests::vectors::{self, SampleLedger};
use serde_json::{Value, json};

use super::run;

/// Runs `bankctl` with the arguments of `verify.py`.
fn bankctl(dir: &Path, format: &str, arguments: &[String]) -> Result<Output> {
    let mut command = Command::new(program("bankctl")?);
    Ok(command
        .args(["-o", format, "verify-receipt"])
        .args(&arguments[1..])
        .env("TZ", "UTC")
        .current_dir(dir)
        .output()?)
}

/// The verdict of `bankctl`, in the form of `verdicts.py` and `verdicts.mjs`.
fn verdict(dir: &Path, call: &[String]) -> Result<Value> {
    let output = bankctl(dir, "json", call)?;
    if !output.status.success() {
        return Ok(json!({ "exit": output.status.code() }));
    }
    let fields: Value = serde_json::from_slice(&output.stdout)?;
    let text = String::from_utf8(bankctl(dir, "table", call)?.stdout)?;
    ensure!(!text.contains(|c| c != '\n' && is_invisible(c)), "{text:?}");
    let (_, facts) = text.split_once("\n\n").with_context(|| format!("no facts in {text}"))?;
    let state = facts.lines().next().and_then(|line| line.strip_prefix("state      ")).context("a state")?;
    let warning = ["refused: ", "committed: FORCED"].iter().any(|start| state.starts_with(start)).then_some(state);
    let headline = text.lines().take_while(|line| !line.starts_with("proven: "));
    ensure!(headline.eq(warning.into_iter().chain(fields["summary"].as_str())), "{text}");
    Ok(json!({ "exit": 0, "fields": fields, "facts": facts.lines().collect::<Vec<_>>() }))
}

/// Each call has the arguments of `verify.py` and the expected exit code.
pub fn all_agree(dir: &Path, calls: &[(Vec<String>, u8)]) -> Result<()> {
    let list = tempfile::NamedTempFile::new()?;
    fs::write(&list, serde_json::to_string(&calls.iter().map(|(call, _)| call).collect::<Vec<_>>())?)?;
    let mut others: Vec<(&str, Vec<Value>)> = Vec::new();
    for (interpreter, extension) in [("python3", "py"), ("node", "mjs")] {
        let script = format!("tests/e2e/proofs/verbs/verdicts.{extension}");
        if let Some((_, printed)) = run(interpreter, &script, dir, &[&list.path().display().to_string()]) {
            others.push((interpreter, serde_json::from_str(&printed).with_context(|| printed.clone())?));
        }
    }
    for (number, (call, exit)) in calls.iter().enumerate() {
        let rust = verdict(dir, call)?;
        assert_eq!(rust["exit"], *exit, "{call:?}");
        for (interpreter, verdicts) in &others {
            assert_eq!(verdicts[number], rust, "{interpreter}: {call:?}");
        }
    }
    Ok(())
}

/// `verifier/tests` has the expected words.
#[test]
#[ignore = "slow"]
fn verifiers_agree_on_the_published_vectors() -> Result<()> {
    let mut cases = vectors::cases()?;
    cases.retain(|case| ["receipt", "balance"].contains(&case.args[0].as_str()));
    ensure!(cases.len() > 200, "{}", cases.len());
    let calls: Vec<_> = cases.into_iter().map(|case| (case.args, case.exit)).collect();
    all_agree(&workspace().join("tests/vectors"), &calls)
}

#[test]
#[ignore = "slow"]
fn verifiers_agree_on_the_receipts_of_random_requests() -> Result<()> {
    let ledger = SampleLedger::random(raftbank_tests::seed(1), if raftbank_tests::long() { 200 } else { 15 })?;
    let dir = tempfile::tempdir()?;
    let mut calls = Vec::new();
    let file = |name: String, text: String| fs::write(dir.path().join(&name), text).map(|()| name);
    let keys = file("keys".to_owned(), ledger.keys()?.to_string())?;
    let accounts = [None, Some(Account::parse("shop")?), Some(Account::parse("a")?)];
    for (height, index, entry) in ledger.requests().filter(|(.., entry)| entry.has_movement_leaves()) {
        let request = file(format!("{height}-{index}.json"), entry_json(entry).to_string())?;
        let whole = file(format!("{height}-{index}"), ledger.receipt(height, index, ledger.blocks.len()).to_string())?;
        calls.push((["receipt", &whole, "--keys", &keys, "--request", &request].map(str::to_owned).to_vec(), 0));
        for receipt in accounts.iter().filter_map(|account| ledger.movement_receipt(height, index, account.as_ref())) {
            let name = file(format!("{whole}-{}", calls.len()), receipt.to_string())?;
            calls.push((["receipt", &name, "--keys", &keys].map(str::to_owned).to_vec(), 0));
        }
    }
    ensure!(calls.iter().any(|(call, _)| call.len() == 4), "no movement receipts");
    all_agree(dir.path(), &calls)
}

#[test]
#[ignore = "slow"]
fn verifiers_agree_on_every_verb_refusal_and_member_change() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let mut calls = Vec::new();
    let mut seen = BTreeSet::new();
    let (members, member_keys) = SampleLedger::with_changes("facts")?;
    let others = [SampleLedger::with_every_verb()?, SampleLedger::with_assets()?, SampleLedger::two_phase()?];
    let keys = others.iter().map(SampleLedger::keys).collect::<Result<Vec<_>>>()?;
    for (ledger, keys) in others.iter().zip(&keys).chain([(&members, &member_keys)]) {
        for (height, index, entry) in ledger.requests() {
            let json = entry_json(entry);
            let kind = match (entry.outcome.code(), &entry.request.operation) {
                ("committed", Operation::Member(_)) => json["change"].to_string(),
                ("committed", _) => entry.request.verb().to_owned(),
                (refusal, _) => refusal.to_owned(),
            };
            if !seen.insert(kind) {
                continue;
            }
            let file = |name: &str, text: String| {
                let name = format!("{name}-{}", seen.len());
                fs::write(dir.path().join(&name), text).map(|()| name)
            };
            // Signed by all, as the voters may have changed.
            let mut receipt = ledger.receipt(height, index, ledger.blocks.len());
            receipt.log.checkpoint =
                ledger.signed_by(ledger.blocks.len(), &(0..ledger.signers.len()).collect::<Vec<_>>());
            let receipt = file("receipt", receipt.to_string())?;
            let keys = file("keys", keys.to_string())?;
            let request = file("request", format!("{json}\n"))?;
            calls.push((["receipt", &receipt, "--keys", &keys, "--request", &request].map(str::to_owned).to_vec(), 0));
        }
    }
    ensure!(calls.len() > 35, "{seen:?}");
    all_agree(dir.path(), &calls)
}

#[test]
fn the_released_lines_stay_between_a_refusal_and_the_facts() -> Result<()> {
    let call = ["receipt", "market-receipt-short.txt", "--keys", "market-keys.txt"].map(str::to_owned);
    let expected = "\
refused: insufficient funds
No money moved: request short was refused on 10 February 1970 at 00:00 UTC (insufficient funds)
proven:    request short: transaction 0: hold h4  alice -> shop  1.00 EUR  for 15 minutes; 1: transfer  fees -> shop  9.00 \
EUR: refused (insufficient_funds)
place      block 2, request 1, made at 1970-02-10 00:00:00+00:00
signed by  n1, n2 (the bank has 3 nodes)
head       5 blocks, root 30b37a30b5dc9ad8482bd0290b022ed748f1f5018a093c91ad5fa81385aeedfb
bank       raftbank/e0e6cf76e13adcd0c867ec8c9f5c14f74717bcc865d6e5ad59dc13ef5c3f25f3

state      refused: insufficient funds
refused at step 1, account fees
value date 1970-02-10, the day it was recorded (UTC)
action     not executed: run these steps, all or none
step 0     not executed: hold 1.00 EUR from alice to shop as h4
timeout    900000 ms
step 1     not executed: transfer 9.00 EUR from fees to shop
request id short
author     kim
recorded   1970-02-10 00:00:00.000 UTC
";
    assert_eq!(String::from_utf8(bankctl(&workspace().join("tests/vectors"), "table", &call)?.stdout)?, expected);
    Ok(())
}

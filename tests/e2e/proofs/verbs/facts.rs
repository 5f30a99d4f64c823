//! All three verifiers name the same facts, in the same words.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use raftbank_client::text::is_invisible;
use raftbank_ledger::Operation;
use raftbank_proofs::entry_json;
use raftbank_tests::binaries::{program, workspace};
use raftbank_tests::vectors::{self, SampleLedger};

use super::run;

/// Runs `verify.py` once for each argument list, in one process to save time.
const PYTHON: &str = "import json, runpy, sys
verify = runpy.run_path(sys.argv[1])
print(json.dumps([verify['run'](verify['arguments'](words)) + '\\n' for words in json.loads(sys.argv[2])]))";

/// What `bankctl` prints for the arguments of `verify.py`.
fn bankctl(dir: &Path, arguments: &[String]) -> Result<String> {
    let mut command = Command::new(program("bankctl")?);
    let output = command.arg("verify-receipt").args(&arguments[1..]).env("TZ", "UTC").current_dir(dir).output()?;
    ensure!(output.status.success(), "{output:?}");
    Ok(String::from_utf8(output.stdout)?)
}

/// The facts follow the result and an empty line.
fn facts(output: &str) -> Result<&str> {
    Ok(output.split_once("\n\n").with_context(|| format!("no facts in {output}"))?.1)
}

fn all_agree(dir: &Path, calls: &[Vec<String>]) -> Result<()> {
    let mut python = raftbank_tests::python();
    python.args(["-c", PYTHON]).arg(workspace().join("verifier/verify.py")).arg(serde_json::to_string(calls)?);
    let python: Vec<String> = match python.current_dir(dir).output() {
        Ok(output) => serde_json::from_slice(&output.stdout).with_context(|| format!("{output:?}"))?,
        Err(error) => {
            raftbank_os::skipped(format!("python3 ({error})"));
            Vec::new()
        }
    };
    for (number, call) in calls.iter().enumerate() {
        let rust = bankctl(dir, call)?;
        ensure!(facts(&rust)?.starts_with("state "), "{rust}");
        let files = Vec::from_iter(call.iter().skip(1).step_by(2).map(String::as_str));
        // The web UI checks only receipts.
        let javascript = (call[0] == "receipt").then(|| run("node", "tests/browser/check-receipt.mjs", dir, &files));
        for other in
            python.get(number).into_iter().chain(javascript.iter().flatten().map(|(_, output_text)| output_text))
        {
            assert_eq!(facts(other)?, facts(&rust)?, "{call:?}");
        }
        for printed in python.get(number).into_iter().chain([&rust]) {
            ensure!(!printed.contains(|c| c != '\n' && is_invisible(c)), "{printed:?}");
            for warning in ["refused: ", "committed: FORCED"] {
                assert_eq!(printed.starts_with(warning), facts(printed)?.starts_with(&format!("state      {warning}")));
            }
        }
    }
    Ok(())
}

#[test]
#[ignore = "slow"]
fn verifiers_agree_on_the_published_vectors() -> Result<()> {
    let mut cases = vectors::cases()?;
    cases.retain(|case| case.exit == 0 && ["receipt", "balance"].contains(&case.args[0].as_str()));
    // The browser decodes files; the script that stands in for it reads only UTF-8.
    cases.retain(|case| case.args.iter().all(|argument| !argument.contains("mailed")));
    ensure!(cases.len() > 60, "{}", cases.len());
    // Each case starts a JavaScript runtime, and the next test covers every verb.
    let sample = cases.into_iter().step_by(if raftbank_tests::long() { 1 } else { 4 });
    all_agree(&workspace().join("tests/vectors"), &Vec::from_iter(sample.map(|case| case.args)))
}

/// `verifier/tests/test_wallet.py` has the expected rows.
#[test]
#[ignore = "slow"]
fn verifiers_agree_on_draws_adjustments_and_forced_steps() -> Result<()> {
    let mut cases = vectors::cases()?;
    cases.retain(|case| case.args[1].starts_with("wallet-receipt"));
    ensure!(cases.len() > 12, "{}", cases.len());
    all_agree(&workspace().join("tests/vectors"), &Vec::from_iter(cases.into_iter().map(|case| case.args)))
}

#[test]
#[ignore = "slow"]
fn verifiers_agree_on_every_verb_refusal_and_member_change() -> Result<()> {
    let (dir, mut calls, mut seen) = (tempfile::tempdir()?, Vec::new(), BTreeSet::new());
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
            receipt.log.checkpoint = ledger.signed_by(ledger.blocks.len(), &Vec::from_iter(0..ledger.signers.len()));
            let receipt = file("receipt", receipt.to_string())?;
            let (keys, request) = (file("keys", keys.to_string())?, file("request", format!("{json}\n"))?);
            calls.push(["receipt", &receipt, "--keys", &keys, "--request", &request].map(str::to_owned).to_vec());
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
proven:    request short: transaction 0: hold h4  alice -> shop  1.00 EUR  for 15m; 1: transfer  fees -> shop  9.00 \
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
    assert_eq!(bankctl(&workspace().join("tests/vectors"), &call)?, expected);
    Ok(())
}

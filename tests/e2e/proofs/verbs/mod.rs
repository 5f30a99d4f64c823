//! Every verb of the table passes all three verifiers. They share no code, so the compiler cannot tell that one lacks it.

mod facts;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use raftbank_ledger::{Outcome, Verb, Verifier};
use raftbank_proofs::{Export, Receipt, block_json, entry_json};
use raftbank_tests::binaries::{program, workspace};
use raftbank_tests::vectors::{self, SampleLedger};

/// The exit code and output of a script; `None`, with a printed reason, where its interpreter is missing.
fn run(interpreter: &str, script: &str, dir: &Path, arguments: &[&str]) -> Option<(Option<i32>, String)> {
    let mut command = if interpreter == "python3" { raftbank_tests::python() } else { Command::new(interpreter) };
    let output = command.arg(workspace().join(script)).args(arguments).current_dir(dir).output();
    let output = output.inspect_err(|error| raftbank_os::skipped(format!("{interpreter} ({error})"))).ok()?;
    Some((output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()))
}

/// Asserts that the Python and JavaScript verifiers exit with `code` on a receipt, and print `words`.
fn others_verify(dir: &Path, file: &str, code: i32, words: &str) -> Result<()> {
    others_run(dir, &["receipt", file, "--keys", "keys.txt"], code, words)
}

/// The same for the arguments of `verify.py`.
fn others_run(dir: &Path, arguments: &[&str], code: i32, words: &str) -> Result<()> {
    let files: Vec<_> = arguments.iter().copied().skip(1).step_by(2).collect();
    let python = run("python3", "verifier/verify.py", dir, arguments);
    let javascript = run("node", "tests/browser/check-receipt.mjs", dir, &files);
    for (exit, printed) in python.into_iter().chain(javascript) {
        ensure!(exit == Some(code) && printed.contains(words), "{files:?}: exit {exit:?}: {printed}");
    }
    Ok(())
}

#[test]
fn every_verb_passes_all_three_verifiers() -> Result<()> {
    let ledger = SampleLedger::with_every_verb()?;
    let dir = tempfile::tempdir()?;
    let keys = ledger.keys()?;
    fs::write(dir.path().join("keys.txt"), keys.to_string())?;
    let mut calls = Vec::new();
    for (index, verb) in Verb::ALL.iter().enumerate() {
        let text = ledger.receipt(2, index, 3).to_string();
        let entry = Receipt::parse(&text)?.check(None, Some(&keys))?.entry;
        ensure!((entry.request.operation.kind(), entry.outcome) == (*verb, Outcome::Committed), "{entry:?}");
        let file = format!("{}.txt", verb.name());
        fs::write(dir.path().join(&file), text)?;
        calls.push((["receipt", &file, "--keys", "keys.txt"].map(str::to_owned).to_vec(), 0));
    }
    facts::all_agree(dir.path(), &calls)?;

    // Two of them also execute a chain.
    let export: String = ledger.blocks.iter().map(|block| format!("{}\n", block_json(block))).collect();
    let mut verifier = Verifier::new(&ledger.blocks[0].encode())?;
    for block in Export::new(export.as_bytes()).skip(1) {
        verifier.push(&block?.encode())?;
    }
    fs::write(dir.path().join("chain.jsonl"), export)?;
    if let Some((exit, printed)) = run("python3", "verifier/verify.py", dir.path(), &["export", "chain.jsonl"]) {
        ensure!(exit == Some(0), "{printed}");
    }
    Ok(())
}

#[test]
fn python_executes_random_transactions_as_the_ledger_does() -> Result<()> {
    let seed = raftbank_tests::seed(1);
    let ledger = SampleLedger::random(seed, if raftbank_tests::long() { 1_000 } else { 100 })?;
    let outcomes: BTreeSet<_> = ledger.requests().map(|(.., entry)| entry.outcome.code()).collect();
    ensure!(outcomes.len() >= 15, "seed {seed}: {outcomes:?}");
    let dir = tempfile::tempdir()?;
    let export: String = ledger.blocks.iter().map(|block| format!("{}\n", block_json(block))).collect();
    ensure!(Export::new(export.as_bytes()).collect::<Result<Vec<_>, _>>()? == ledger.blocks, "seed {seed}");
    // Every other line is as 0.4.0 exports it.
    let forms = [str::to_owned, vectors::without_movement_roots].into_iter().cycle();
    let export: String = export.split_inclusive('\n').zip(forms).map(|(line, form)| form(line)).collect();
    fs::write(dir.path().join("chain.jsonl"), export)?;
    if let Some((exit, printed)) = run("python3", "verifier/verify.py", dir.path(), &["export", "chain.jsonl"]) {
        ensure!(exit == Some(0), "seed {seed}: {printed}");
    }
    Ok(())
}

#[test]
#[ignore = "slow"]
fn all_three_verifiers_tell_a_newer_receipt_from_a_forged_one() -> Result<()> {
    let dir = workspace().join("tests/vectors");
    for name in ["version", "verb", "outcome", "header", "step"] {
        let file = format!("newer-receipt-{name}.txt");
        let error = Receipt::parse(&fs::read_to_string(dir.join(&file))?).err();
        ensure!(error.as_ref().is_some_and(|error| error.is_newer()), "{file}: {error:?}");
        others_verify(&dir, &file, 2, "written by a newer version")?;
    }
    others_verify(&dir, "bad-receipt-forged.txt", 6, "not valid")
}

#[test]
fn all_three_verifiers_accept_the_receipt_of_a_long_transaction() -> Result<()> {
    let ledger = SampleLedger::with_long_transaction()?;
    let dir = tempfile::tempdir()?;
    let request = format!("{}\n", entry_json(&ledger.blocks[2].entries[0]));
    ensure!(request.len() > 800_000, "{} bytes", request.len());
    fs::write(dir.path().join("request.json"), request)?;
    fs::write(dir.path().join("keys.txt"), ledger.keys()?.to_string())?;
    fs::write(dir.path().join("receipt.txt"), ledger.receipt(2, 0, 3).to_string())?;
    let arguments = ["receipt", "receipt.txt", "--keys", "keys.txt", "--request", "request.json"];
    others_run(dir.path(), &arguments, 0, "committed")?;
    let output =
        Command::new(program("bankctl")?).arg("verify-receipt").args(&arguments[1..]).current_dir(&dir).output()?;
    ensure!(output.status.success(), "{output:?}");
    Ok(())
}

//! Every verb of the table passes all three verifiers. They share no code, so the compiler cannot tell that one lacks it.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use raftbank_ledger::{Outcome, Verb, Verifier};
use raftbank_proofs::{Export, Receipt, block_json};
use raftbank_tests::binaries::workspace;
use raftbank_tests::vectors::Bank;

/// The exit code and output of a script; `None`, with a printed reason, where its interpreter is missing.
fn run(interpreter: &str, script: &str, folder: &Path, arguments: &[&str]) -> Option<(Option<i32>, String)> {
    let mut command = Command::new(interpreter);
    let output = command.arg(workspace().join(script)).args(arguments).current_dir(folder).output();
    let output = output.inspect_err(|error| println!("skipped: {interpreter} ({error})")).ok()?;
    Some((output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()))
}

/// Python and JavaScript judge a receipt with this exit code, and say `words`.
fn others_judge(folder: &Path, file: &str, code: i32, words: &str) -> Result<()> {
    let python = run("python3", "verifier/verify.py", folder, &["receipt", file, "--keys", "keys.txt"]);
    let javascript = run("node", "tests/browser/check-receipt.mjs", folder, &[file, "keys.txt"]);
    for (exit, said) in python.into_iter().chain(javascript) {
        ensure!(exit == Some(code) && said.contains(words), "{file}: exit {exit:?}: {said}");
    }
    Ok(())
}

#[test]
fn every_verb_passes_all_three_verifiers() -> Result<()> {
    let (bank, folder) = (Bank::with_every_verb()?, tempfile::tempdir()?);
    let keys = bank.keys()?;
    fs::write(folder.path().join("keys.txt"), keys.to_string())?;
    for (index, verb) in Verb::ALL.iter().enumerate() {
        let text = bank.receipt(2, index, 3).to_string();
        let entry = Receipt::parse(&text)?.check(None, Some(&keys))?.entry;
        ensure!((entry.request.operation.kind(), entry.outcome) == (*verb, Outcome::Committed), "{entry:?}");
        let file = format!("{}.txt", verb.name());
        fs::write(folder.path().join(&file), text)?;
        others_judge(folder.path(), &file, 0, &format!("\"{}\"", verb.name()))?;
    }

    // Two of them also execute a chain.
    let export: String = bank.blocks.iter().map(|block| format!("{}\n", block_json(block))).collect();
    let mut verifier = Verifier::new(&bank.blocks[0].encode())?;
    for block in Export::new(export.as_bytes()).skip(1) {
        verifier.push(&block?.encode())?;
    }
    fs::write(folder.path().join("chain.jsonl"), export)?;
    if let Some((exit, said)) = run("python3", "verifier/verify.py", folder.path(), &["export", "chain.jsonl"]) {
        ensure!(exit == Some(0), "{said}");
    }
    Ok(())
}

#[test]
fn all_three_verifiers_tell_a_newer_receipt_from_a_forged_one() -> Result<()> {
    let folder = workspace().join("tests/vectors");
    for name in ["version", "verb", "outcome", "header"] {
        let file = format!("newer-receipt-{name}.txt");
        let error = Receipt::parse(&fs::read_to_string(folder.join(&file))?).err();
        ensure!(error.as_ref().is_some_and(|error| error.is_newer()), "{file}: {error:?}");
        others_judge(&folder, &file, 2, "written by a newer version")?;
    }
    others_judge(&folder, "bad-receipt-forged.txt", 6, "not valid")
}

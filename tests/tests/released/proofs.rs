//! Released receipts, balance proofs, checkpoints and exports still verify.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use raftbank_tests::binaries::workspace;
use raftbank_tests::ctl::Ctl;

use super::cluster::succeed;
use super::fixtures::{BANKS, each_release};

#[test]
fn bankctl_accepts_them() -> Result<()> {
    each_bank(|bank| {
        // These commands ask nobody.
        let ctl = Ctl::new(Path::new("none.sock"), Path::new("none.sock"), bank);
        let accepts = |arguments: &[&str]| {
            assert_eq!(ctl.json(arguments)?["ok"], true, "{arguments:?}");
            anyhow::Ok(())
        };
        for file in files(bank, &["receipt-", "balance-", "checkpoint"])? {
            let keys = match file.as_str() {
                "checkpoint-first.txt" => "keys-first.txt",
                "checkpoint-cosigned.txt" => "keys-witness.txt",
                _ => "keys.txt",
            };
            let mut arguments = vec!["verify-receipt", &file, "--keys", keys];
            let request = file.replace("receipt-", "request-").replace(".txt", ".json");
            if bank.join(&request).exists() {
                arguments.extend(["--request", &request]);
            }
            accepts(&arguments)?;
        }
        accepts(&["verify-consistency", "checkpoint-first.txt", "consistency.txt", "--keys", "keys.txt"])?;
        accepts(&["verify", "--export", "export.jsonl", "--checkpoint", "checkpoint.txt", "--keys", "keys.txt"])
    })
}

#[test]
fn the_python_verifier_accepts_them() -> Result<()> {
    if Command::new("python3").arg("--version").output().is_err() {
        raftbank_codec::skipped("python3 is not installed");
        return Ok(());
    }
    each_bank(|bank| {
        let accepts = |arguments: &[&str]| {
            let mut verifier = Command::new("python3");
            verifier.arg(workspace().join("verifier/verify.py")).args(arguments).args(["--keys", "keys.txt"]);
            succeed(verifier.current_dir(bank)).map(drop)
        };
        accepts(&["receipt", "receipt-refund-1.txt"])?;
        accepts(&["balance", "balance-alice.txt"])?;
        accepts(&["export", "export.jsonl", "--checkpoint", "checkpoint.txt"])
    })
}

fn each_bank(check: impl Fn(&Path) -> Result<()>) -> Result<()> {
    each_release(|release| BANKS.iter().try_for_each(|bank| check(&release.join(bank))))
}

/// The names that start with one of the prefixes. Each prefix must match a file.
fn files(bank: &Path, prefixes: &[&str]) -> Result<Vec<String>> {
    let names = fs::read_dir(bank)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let mut names = names.collect::<Result<Vec<_>>>()?;
    names.retain(|name| prefixes.iter().any(|prefix| name.starts_with(prefix)));
    assert!(prefixes.iter().all(|prefix| names.iter().any(|name| name.starts_with(prefix))), "{names:?}");
    Ok(names)
}

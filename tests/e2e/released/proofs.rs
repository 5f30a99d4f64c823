//! Released receipts, balance proofs, checkpoints and exports still verify.

use std::fs;
use std::path::Path;

use anyhow::Result;
use raftbank_tests::binaries::workspace;
use raftbank_tests::ctl::Ctl;

use super::cluster::succeed;
use super::fixtures::{each_release, is_since_0_4, is_since_0_5, sampled_clusters};

#[test]
fn bankctl_accepts_released_proofs() -> Result<()> {
    each_cluster(|fixture| {
        // These commands need no node.
        let ctl = Ctl::new(Path::new("none.sock"), Path::new("none.sock"), fixture);
        let accepts = |arguments: &[&str]| {
            assert_eq!(ctl.json(arguments)?["ok"], true, "{arguments:?}");
            anyhow::Ok(())
        };
        for file in files(fixture, &["receipt-", "balance-", "checkpoint"])? {
            let keys = match file.as_str() {
                "checkpoint-first.txt" => "keys-first.txt",
                "checkpoint-cosigned.txt" => "keys-witness.txt",
                "receipt-cosigned.txt" => "keys-one-of-two.txt",
                _ => "keys.txt",
            };
            let mut arguments = vec!["verify-receipt", &file, "--keys", keys];
            let request = file.replace("receipt-", "request-").replace(".txt", ".json");
            if fixture.join(&request).exists() {
                arguments.extend(["--request", &request]);
            }
            accepts(&arguments)?;
        }
        accepts(&["verify-consistency", "checkpoint-first.txt", "consistency.txt", "--keys", "keys.txt"])?;
        accepts(&["verify", "--export", "export.jsonl", "--checkpoint", "checkpoint.txt", "--keys", "keys.txt"])
    })
}

#[test]
#[ignore = "slow"]
fn python_verifier_accepts_released_proofs() -> Result<()> {
    if raftbank_tests::python().arg("--version").output().is_err() {
        raftbank_os::skipped("python3 is not installed");
        return Ok(());
    }
    each_cluster(|fixture| {
        let verify = |arguments: &[&str], keys: &str| {
            let mut verifier = raftbank_tests::python();
            verifier.arg(workspace().join("verifier/verify.py")).args(arguments).args(["--keys", keys]);
            succeed(verifier.current_dir(fixture))
        };
        let accepts = |arguments: &[&str]| verify(arguments, "keys.txt").map(drop);
        if is_since_0_4(fixture) && fixture.ends_with("raft") {
            for (kind, file, keys, fact) in [
                ("receipt", "receipt-chargeback.txt", "keys.txt", "FORCED"),
                ("receipt", "receipt-owed-1.txt", "keys.txt", "-31.00"),
                ("balance", "balance-attested.txt", "keys.txt", "-31.00"),
                ("receipt", "receipt-cosigned.txt", "keys-one-of-two.txt", "till:1"),
            ] {
                assert!(fs::read_to_string(fixture.join(file))?.contains("\nsalt "), "{file} is not blinded");
                let printed = String::from_utf8(verify(&[kind, file], keys)?.stdout)?;
                assert!(printed.contains(fact), "{file}: {printed}");
            }
        }
        if is_since_0_5(fixture) && fixture.ends_with("raft") {
            for (file, amount) in [("receipt-purchase-buyer.txt", "30.00"), ("receipt-bike-paid.txt", "12.00")] {
                let printed = String::from_utf8(verify(&["receipt", file], "keys.txt")?.stdout)?;
                assert!(printed.contains(amount), "{file}: {printed}");
            }
        }
        accepts(&["receipt", "receipt-refund-1.txt"])?;
        accepts(&["balance", "balance-alice.txt"])?;
        accepts(&["export", "export.jsonl", "--checkpoint", "checkpoint.txt"])
    })
}

fn each_cluster(check: impl Fn(&Path) -> Result<()>) -> Result<()> {
    each_release(|release| sampled_clusters().try_for_each(|fixture| check(&release.join(fixture))))
}

/// The names that start with one of the prefixes. Each prefix must match a file.
fn files(fixture: &Path, prefixes: &[&str]) -> Result<Vec<String>> {
    let names = fs::read_dir(fixture)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let mut names = names.collect::<Result<Vec<_>>>()?;
    names.retain(|name| prefixes.iter().any(|prefix| name.starts_with(prefix)));
    assert!(prefixes.iter().all(|prefix| names.iter().any(|name| name.starts_with(prefix))), "{names:?}");
    Ok(names)
}

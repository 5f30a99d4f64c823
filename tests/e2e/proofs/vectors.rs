//! The published vectors match the generator, each has the verdict that the manifest states, and every flipped bit is
//! detected.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use raftbank_ledger::{Entry, LogTree, Verifier};
use raftbank_proofs::{
    BalanceProof, Checkpoint, ConsistencyProof, Export, KEYS_BYTES_MAX, Keys, MovementReceipt, Receipt, normalize,
    parse_block, parse_entry,
};
use raftbank_tests::vectors::{self, SampleLedger};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

fn vectors_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("vectors")
}

#[test]
fn published_vectors_match_the_generator() -> Result<()> {
    let mut names = vec!["manifest.json".to_owned()];
    ensure!(
        fs::read_to_string(vectors_dir().join("manifest.json"))? == vectors::manifest()?,
        "run the vectors program"
    );
    for file in vectors::files()? {
        let published = fs::read_to_string(vectors_dir().join(&file.name)).with_context(|| file.name.clone())?;
        ensure!(published == file.text, "{} differs from the generator's output: run the vectors program", file.name);
        names.push(file.name);
    }
    for entry in fs::read_dir(vectors_dir())? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        ensure!(names.contains(&name), "{name} is not made by the code");
    }
    Ok(())
}

#[test]
fn the_worked_examples_of_the_format_are_vectors() -> Result<()> {
    let page = fs::read_to_string(vectors_dir().join("../../docs/reference/formats.md"))?;
    let page: String = page.lines().map(|line| format!("{}\n", line.strip_prefix("    ").unwrap_or(line))).collect();
    for name in ["receipt-r1.txt", "keys.txt"] {
        let text = fs::read_to_string(vectors_dir().join(name))?;
        let text: String = text.lines().filter(|line| !line.starts_with('#')).map(|line| format!("{line}\n")).collect();
        ensure!(page.contains(&text), "docs/reference/formats.md shows another {name}");
    }
    Ok(())
}

/// Verifies an export line by line, optionally against a checkpoint.
fn export(text: &str, checkpoint: Option<(&Checkpoint, &Keys)>) -> Result<()> {
    let mut verifier = None::<Verifier>;
    let mut log = LogTree::default();
    let mut seen = false;
    let mut blocks = Export::new(text.as_bytes());
    while let Some(block) = blocks.next_with(|block| verifier.as_ref()?.state().check(block).err()) {
        let block = block?;
        match &mut verifier {
            None => verifier = Some(Verifier::new(&block.encode())?),
            Some(verifier) => verifier.push(&block.encode())?,
        }
        log.push(block.hash());
        if let Some((Checkpoint { head, .. }, keys)) = checkpoint
            && head.size == log.size()
        {
            ensure!(head.root == log.root(), "another chain");
            keys.check_in_office(head.size, block.header.time_ms)?;
            seen = true;
        }
    }
    ensure!(seen || checkpoint.is_none(), "the chain does not reach the checkpoint");
    Ok(())
}

/// Verifies a file of this kind.
fn check(kind: &str, text: &str, keys: &Keys, detached: Option<&Entry>, old: Option<&Checkpoint>) -> Result<()> {
    match kind {
        "receipt" if MovementReceipt::is_format_of(text) => {
            let receipt = MovementReceipt::parse(text)?;
            receipt.check(Some(keys))?;
            ensure!(detached.is_none() || detached == receipt.leaf.entry(), "another request");
        }
        "receipt" => drop(Receipt::parse(text)?.check(detached, Some(keys))?),
        "balance" => drop(BalanceProof::parse(text)?.check(Some(keys))?),
        "checkpoint" => drop(Checkpoint::parse(text)?.check(keys)?),
        "consistency" => {
            let old = old.context("an older checkpoint")?;
            old.check(keys)?;
            ConsistencyProof::parse(text)?.check(&old.head, Some(keys))?;
        }
        other => bail!("no kind {other}"),
    }
    Ok(())
}

#[test]
fn every_case_has_its_expected_verdict() -> Result<()> {
    let raw = |name: &String| fs::read_to_string(vectors_dir().join(name)).with_context(|| name.clone());
    let read = |name: &String| anyhow::Ok(normalize(raw(name)?.as_bytes(), KEYS_BYTES_MAX)?);
    let mut wrong = Vec::new();
    for case in vectors::cases()? {
        let flag = |name: &str| {
            case.args.iter().position(|arg| arg == name).and_then(|at| case.args.get(at + 1)).map(read).transpose()
        };
        let keys = flag("--keys")?.map(|text| Keys::parse(&text)).transpose();
        let verdict = match (case.args[0].as_str(), keys.as_ref().unwrap_or(&None)) {
            _ if keys.is_err() => keys.clone().map(drop).map_err(Into::into),
            ("export", keys) => {
                let checkpoint = flag("--checkpoint")?.map(|text| Checkpoint::parse(&text)).transpose()?;
                export(&raw(&case.args[1])?, checkpoint.as_ref().zip(keys.as_ref()))
            }
            ("consistency", Some(keys)) => Checkpoint::parse(&read(&case.args[1])?)
                .map_err(Into::into)
                .and_then(|old| check("consistency", &read(&case.args[2])?, keys, None, Some(&old))),
            (kind, Some(keys)) => {
                let detached = flag("--request")?.map(|text| parse_entry(text.trim_end_matches('\n'))).transpose()?;
                check(kind, &read(&case.args[1])?, keys, detached.as_ref(), None)
            }
            (kind, None) => bail!("{kind} without keys"),
        };
        if verdict.is_ok() != (case.exit == 0) {
            wrong.push(format!("{:?} ({}) gives {verdict:?}", case.args, case.why));
        }
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

/// Flips a bit; `None` if the result is not UTF-8.
fn flipped(text: &str, bit: usize) -> Option<String> {
    let mut bytes = text.as_bytes().to_vec();
    bytes[bit / 8] ^= 1 << (bit % 8);
    String::from_utf8(bytes).ok()
}

/// The bits of a text to flip: all in the long form, otherwise one per byte (not the top bit, which only breaks UTF-8).
fn bits(text: &str) -> impl Iterator<Item = usize> + use<> {
    let all = raftbank_tests::long();
    (0..text.len() * 8).filter(move |bit| all || bit % 8 == bit / 8 % 7)
}

/// One proof of each self-contained kind, and these receipts.
fn proofs(ledger: &SampleLedger, size: usize, receipts: &[(usize, usize)]) -> Result<Vec<(&'static str, String)>> {
    let mut files = vec![
        ("checkpoint", ledger.checkpoint(size).to_string()),
        ("consistency", ledger.consistency(5, size).to_string()),
    ];
    for (height, index) in receipts {
        files.push(("receipt", ledger.receipt(*height, *index, size).to_string()));
    }
    for account in ["alice", "world", "nobody", "eve"] {
        files.push(("balance", ledger.balance(account, size - 1, size)?.to_string()));
    }
    Ok(files)
}

fn check_flips(
    kind: &str,
    text: &str,
    bits: impl Iterator<Item = usize>,
    ledger: &SampleLedger,
    keys: &Keys,
) -> Result<usize> {
    let old = ledger.checkpoint(5);
    check(kind, text, keys, None, Some(&old)).with_context(|| format!("the {kind} itself"))?;
    let mut count = 0;
    for bit in bits {
        count += 1;
        if let Some(bad) = flipped(text, bit) {
            let accepted = check(kind, &bad, keys, None, Some(&old)).is_ok();
            ensure!(!accepted, "bit {bit} of a {kind} can be flipped undetected:\n{text}\n{bad}");
        }
    }
    Ok(count)
}

#[test]
#[ignore = "slow"]
fn any_flipped_bit_of_a_proof_is_found() -> Result<()> {
    let ledger = SampleLedger::new("pepper")?;
    let keys = ledger.keys()?;
    let mut count = 0;
    for (kind, text) in proofs(&ledger, 9, &[(0, 0), (1, 0), (2, 2), (3, 1), (6, 20)])? {
        count += check_flips(kind, &text, bits(&text), &ledger, &keys)?;
    }
    let read = |name: &str| fs::read_to_string(vectors_dir().join(format!("movement-{name}.txt")));
    for text in [read("receipt-dated-cash-ada")?, read("receipt-capture")?] {
        count += check_flips("receipt", &text, bits(&text), &ledger, &Keys::parse(&read("keys")?)?)?;
    }
    // A flip can turn a signature beyond the quorum into that of an unknown key. Then it no longer counts.
    let all = ledger.signed_by(9, &[0, 1, 2]);
    let text = all.to_string();
    for bad in (0..text.len() * 8).filter_map(|bit| Checkpoint::parse(&flipped(&text, bit)?).ok()) {
        ensure!(!bad.check(&keys).is_ok_and(|signers| bad.head != all.head || signers.len() != 2), "{bad}");
    }
    // With a witness in the keys file, its signature must verify too.
    let cosigned = ledger.cosigned(9).to_string();
    let keys = ledger.keys_with_witness()?;
    count += check_flips("checkpoint", &cosigned, bits(&cosigned), &ledger, &keys)?;
    println!("{count} bits");
    Ok(())
}

#[test]
#[ignore = "slow"]
fn any_flipped_bit_of_an_export_is_found() -> Result<()> {
    let ledger = SampleLedger::new("pepper")?;
    let lines: Vec<String> = ledger.blocks.iter().map(|block| raftbank_proofs::block_json(block).to_string()).collect();
    let good = lines.join("\n") + "\n";
    export(&good, None)?;
    for (number, line) in lines.iter().enumerate() {
        let text = format!("{line}\n");
        for bit in bits(&text).step_by(if raftbank_tests::long() { 1 } else { 3 }) {
            let Some(bad) = flipped(&text, bit) else { continue };
            // A line that does not parse is refused in any position, so it needs no replay.
            if !bad.ends_with('\n') || bad.matches('\n').count() > 1 || parse_block(bad.trim_end_matches('\n')).is_ok()
            {
                let before = &lines[..number].concat();
                ensure!(before.len() < good.len(), "lines");
                let chain = [&lines[..number].iter().map(|line| format!("{line}\n")).collect::<String>(), &bad]
                    .map(String::as_str)
                    .concat();
                let rest: String = lines[number + 1..].iter().map(|line| format!("{line}\n")).collect();
                ensure!(
                    export(&(chain + &rest), None).is_err(),
                    "bit {bit} of line {number} can be flipped undetected"
                );
            }
        }
    }
    Ok(())
}

#[test]
fn flipped_bits_of_a_long_chain_are_found() -> Result<()> {
    let seed = raftbank_tests::seed(7);
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut ledger = SampleLedger::new("pepper")?;
    ledger.grow(300)?;
    let keys = ledger.keys()?;
    let size = ledger.blocks.len();
    let all: Vec<(usize, usize)> =
        ledger.requests().map(|(height, index, _)| (height, index)).filter(|(height, _)| *height != 5).collect();
    let chosen: Vec<(usize, usize)> = (0..40).map(|_| all[random.random_range(0..all.len())]).collect();
    for (kind, text) in proofs(&ledger, size, &chosen)? {
        let bits: Vec<usize> = (0..150).map(|_| random.random_range(0..text.len() * 8)).collect();
        check_flips(kind, &text, bits.into_iter(), &ledger, &keys)?;
    }
    Ok(())
}

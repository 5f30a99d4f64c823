//! Vectors of feature levels: a chain that is finalized, one that starts at level 2, and files of a newer version.

use anyhow::{Context, Result, ensure};
use raftbank_ledger::{
    Author, Block, Entry, Genesis, Header, LEVEL_MAX, LEVEL_SETTINGS, Operation, Outcome, Request, RequestId, pow,
    transaction_root,
};
use raftbank_proofs::block_json;

use super::SampleLedger;
use super::files::Vectors;

pub(super) fn raise(id: &str, level: u32) -> Result<Request> {
    Ok(Request::raise_level(RequestId::parse(id)?, level))
}

pub(super) fn export(blocks: &[Block]) -> String {
    blocks.iter().map(|block| format!("{}\n", block_json(block))).collect()
}

/// The export with other entries in its last block, and consistent hashes.
fn ending_with(ledger: &SampleLedger, entries: Vec<Entry>) -> Result<String> {
    let (last, before) = ledger.blocks.split_last().context("a block")?;
    let request_count = u32::try_from(entries.len())?;
    let header = Header { request_count, transaction_root: transaction_root(&entries), ..last.header.clone() };
    let nonce = pow::mine(&header, 0, 1 << 20).context("a nonce")?;
    Ok(export(before) + &export(&[Block { header: Header { nonce, ..header }, blinding: None, entries }]))
}

/// A setting commits from the block after the record of its level, and no other reserved key ever does.
fn settings(vectors: &mut Vectors) -> Result<()> {
    let put = |id: &str, key: &str| -> Result<Request> {
        let operation = Operation::Put { key: key.into(), value: b"on".to_vec() };
        Ok(Request::new(RequestId::parse(id)?, operation)?.by(Some(Author::parse("root")?)))
    };
    let key = "raftbank/settings/sample";
    let mut ledger = SampleLedger::begin(&super::genesis("pepper")?)?;
    ledger.push(vec![put("early", key)?], 0)?;
    let forged = Entry { request: put("early", key)?, outcome: Outcome::Committed };
    let forged = vectors.file("bad-setting-level.jsonl", ending_with(&ledger, vec![forged])?);
    vectors.case(6, "a setting commits below its level", &["export", &forged]);
    ledger.push(vec![raise("finalize", LEVEL_SETTINGS)?, put("same-block", key)?], 1)?;
    ledger.push(vec![put("set", key)?, put("other", "raftbank/settings")?], 2)?;
    let entries = ledger.blocks[1..].iter().flat_map(|block| &block.entries);
    let committed = entries.filter(|entry| entry.outcome == Outcome::Committed).map(|entry| entry.request.id.as_str());
    ensure!(committed.eq(["finalize", "set"]), "other requests have committed");
    let chain = vectors.file("settings-chain.jsonl", export(&ledger.blocks));
    vectors.case(0, "a chain with a setting, and puts that are none", &["export", &chain]);
    Ok(())
}

pub(super) fn all(vectors: &mut Vectors) -> Result<()> {
    settings(vectors)?;
    let mut ledger = SampleLedger::begin(&super::genesis("pepper")?)?;
    let by_user = raise("by-user", 2)?.by(Some(Author::parse("kim")?));
    ledger.push(vec![by_user.clone(), raise("not-first", 2)?], 0)?;
    ledger.push(vec![raise("finalize", 2)?], 1)?;
    let newer = Entry { request: raise("finalize", LEVEL_MAX + 1)?, outcome: Outcome::Committed };
    let newer = vectors.file("newer-chain-level.jsonl", ending_with(&ledger, vec![newer])?);
    vectors.case(2, "a level of a newer version", &["export", &newer]);
    let forged =
        Entry { request: Request { id: RequestId::parse("finalize")?, ..by_user }, outcome: Outcome::Committed };
    let forged = vectors.file("bad-level-author.jsonl", ending_with(&ledger, vec![forged])?);
    vectors.case(6, "a user's put raises the level", &["export", &forged]);
    ledger.push(vec![raise("again", 2)?], 2)?;
    let chain = vectors.file("level-chain.jsonl", export(&ledger.blocks));
    vectors.case(0, "a chain that is finalized, and puts that do not raise its level", &["export", &chain]);
    let receipt = ledger.receipt(2, 0, 4).to_string();
    vectors.checked(0, "the receipt of a finalize", "receipt", "level-receipt.txt", &receipt);

    let assets = [("EUR".to_owned(), 2)].into();
    for (name, assets) in [("level-genesis.jsonl", [].into()), ("level-genesis-assets.jsonl", assets)] {
        let genesis = Genesis { level: 2, assets, ..super::genesis("pepper")? };
        let chain = vectors.file(name, export(&[genesis.block()?]));
        vectors.case(0, "a chain that starts at level 2", &["export", &chain]);
    }

    let first = export(&ledger.blocks[..1]);
    for (name, why, old, new) in [
        ("schema", "an export of a newer version", "\"schema\":1", "\"schema\":2"),
        ("header", "a block of a newer version", "\"version\":1", "\"version\":3"),
        ("verb", "a verb of a newer version", "\"verb\":\"open\"", "\"verb\":\"future\""),
    ] {
        let newer = vectors.file(&format!("newer-chain-{name}.jsonl"), first.replacen(old, new, 1));
        vectors.case(2, why, &["export", &newer]);
    }
    for (name, why, old, new) in [
        ("version", "a receipt of a newer version", "receipt v1", "receipt v3"),
        ("verb", "a verb of a newer version", "\"put\"", "\"future\""),
        ("outcome", "an outcome of a newer version", "\"committed\"", "\"future\""),
        ("header", "a block of a newer version", "block AAAAA", "block AAAAB"),
    ] {
        vectors.checked(2, why, "receipt", &format!("newer-receipt-{name}.txt"), receipt.replacen(old, new, 1));
    }
    let balance = ledger.balance("alice", 1, 4)?.to_string().replacen("balance v1", "balance v2", 1);
    vectors.checked(2, "a balance proof of a newer version", "balance", "newer-balance-version.txt", balance);
    Ok(())
}

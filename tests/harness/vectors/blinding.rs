//! Vectors of feature level 3: blinded receipts and proofs, the backfill, and forgeries of both.

use anyhow::{Context, Result};
use raftbank_ledger::{
    Account, Amount, BACKFILL_PER_BLOCK, Blinding, Block, Genesis, GenesisAccount, Hash, Header, LEVEL_BLINDED,
    Operation, Original, Request, RequestId, Salt, Seed, pow,
};
use raftbank_proofs::{ReceiptRequest, entry_json};

use super::SampleLedger;
use super::files::Vectors;
use super::levels::{export, raise};

const KEYS: &str = "blinded-keys.txt";

pub(super) fn all(vectors: &mut Vectors) -> Result<()> {
    let ledger = finalized()?;
    let size = ledger.blocks.len();
    vectors.file(KEYS, ledger.keys()?.to_string());
    let chain = vectors.file("blinded-chain.jsonl", export(&ledger.blocks));
    vectors.case(0, "a chain that is finalized to level 3, with a backfill of two blocks", &["export", &chain]);
    let mut check = |exit, why, kind, name: &str, text: String| {
        let file = vectors.file(name, text);
        vectors.case(exit, why, &[kind, &file, "--keys", KEYS]);
    };

    let receipt = ledger.receipt(3, 1, size);
    check(0, "a blinded receipt", "receipt", "blinded-receipt.txt", receipt.to_string());
    check(
        0,
        "a receipt from before level 3",
        "receipt",
        "blinded-receipt-old.txt",
        ledger.receipt(1, 0, size).to_string(),
    );
    for (name, why, salt) in [
        ("other", "the salt of another entry", ledger.receipt(3, 0, size).salt),
        ("none", "a blinded receipt without its salt", None),
    ] {
        let bad = raftbank_proofs::Receipt { salt, ..receipt.clone() };
        check(6, why, "receipt", &format!("bad-blinded-receipt-salt-{name}.txt"), bad.to_string());
    }
    let bad = raftbank_proofs::Receipt { salt: receipt.salt, ..ledger.receipt(1, 0, size) };
    check(6, "a salt in a block that has none", "receipt", "bad-blinded-receipt-salt-early.txt", bad.to_string());

    for (name, why, account, height) in [
        ("changed", "an account that a blinded block changed", "alice", 3),
        ("backfilled", "an account that only the backfill blinded", "c0", size - 1),
        ("absent", "no such account in a blinded state", "nobody", size - 1),
    ] {
        let proof = ledger.balance(account, height, size)?;
        check(0, why, "balance", &format!("blinded-balance-{name}.txt"), proof.to_string());
    }
    let proofs = (0..BACKFILL_PER_BLOCK).map(|number| ledger.balance(&format!("c{number}"), 3, size));
    let waiting = proofs.flatten().find(|proof| proof.salt.is_none()).context("an account after the cursor")?;
    check(
        0,
        "an account that the backfill has not reached",
        "balance",
        "blinded-balance-waiting.txt",
        waiting.to_string(),
    );
    for (name, why, salt) in [("other", "another salt", Some(Salt([0; 16]))), ("none", "a missing salt", None)] {
        let bad = raftbank_proofs::BalanceProof { salt, ..ledger.balance("alice", 3, size)? };
        check(6, why, "balance", &format!("bad-blinded-balance-salt-{name}.txt"), bad.to_string());
    }

    let long = ledger.receipt(5, 1, size);
    anyhow::ensure!(matches!(long.request, ReceiptRequest::Leaf(_)), "the request is too long to be inlined");
    let request = vectors.file("blinded-request-long.json", format!("{}\n", entry_json(&ledger.blocks[5].entries[1])));
    let long = vectors.file("blinded-receipt-long.txt", long.to_string());
    let why = "a request that a receipt from before level 3 would inline";
    vectors.case(0, why, &["receipt", &long, "--keys", KEYS, "--request", &request]);
    forgeries(vectors)
}

/// Small chains that start at level 3, each with one defect in its last block.
fn forgeries(vectors: &mut Vectors) -> Result<()> {
    let mut ledger = SampleLedger::begin(&Genesis { level: LEVEL_BLINDED, ..super::genesis("pepper")? })?;
    ledger.push(vec![request("rent", pay("")?)?], 0)?;
    let chain = vectors.file("blinded-genesis-chain.jsonl", export(&ledger.blocks));
    vectors.case(0, "a chain that starts at level 3", &["export", &chain]);
    let last = &ledger.blocks[1];
    let blinding = ledger.blocks[1].blinding.context("a seed")?;
    let with = |blinding: Option<Blinding>| -> Result<String> {
        let version = 1 + u32::from(blinding.is_some());
        let blinding_hash = blinding.as_ref().map(Blinding::hash);
        let block = Block { blinding, ..last.clone() };
        let transaction_root = raftbank_ledger::merkle::root(&block.entry_leaves());
        let header = Header { version, blinding_hash, transaction_root, ..last.header.clone() };
        let nonce = pow::mine(&header, 0, 1 << 20).context("a nonce")?;
        Ok(export(&[ledger.blocks[0].clone(), Block { header: Header { nonce, ..header }, ..block }]))
    };
    let forged = [
        (
            "seed",
            "another seed than the state was blinded with",
            with(Some(Blinding { seed: Seed([0; 16]), ..blinding }))?,
        ),
        (
            "cursor",
            "a cursor after the backfill is done",
            with(Some(Blinding { cursor: Some(Hash::ZERO), ..blinding }))?,
        ),
        ("plain", "a block that is not blinded at level 3", with(None)?),
    ];
    ledger.push(Vec::new(), 1)?;
    for (name, why, text) in
        forged.into_iter().chain([("idle", "an empty block after the backfill", export(&ledger.blocks))])
    {
        let file = vectors.file(&format!("bad-blinded-{name}.jsonl"), text);
        vectors.case(6, why, &["export", &file]);
    }
    Ok(())
}

/// Block 1 leaves holds and a refund behind, block 2 raises the level, and blocks 3 and 4 backfill.
fn finalized() -> Result<SampleLedger> {
    let mut genesis = super::genesis("pepper")?;
    for number in 0..BACKFILL_PER_BLOCK + 16 {
        genesis.accounts.push(GenesisAccount::new(Account::parse(&format!("c{number}"))?, 0));
    }
    let alice = Account::parse("alice")?;
    let bob = Account::parse("bob")?;
    let hold = |id| {
        let from = alice.clone();
        let to = bob.clone();
        let amount = Amount::new(3)?.into();
        request(id, Operation::Pending { from, to, amount, timeout_ms: 60_000, memo: String::new(), four_eyes: false })
    };
    let post =
        |id, hold| request(id, Operation::Post { pending: RequestId::parse(hold)?, amount: None, memo: String::new() });
    let refund = |id| {
        let metadata = Default::default();
        let operation = pay("")?;
        let original = Box::new(Original { id: RequestId::parse("rent")?, date: None, metadata, operation });
        request(id, Operation::Reverse { original, amount: Some(Amount::new(1)?.into()), memo: String::new() })
    };
    let put = |id| request(id, Operation::Put { key: b"motto".to_vec(), value: b"verify".to_vec() });
    let batches = [
        vec![
            request("rent", pay("")?)?,
            refund("back-1")?,
            hold("done")?,
            post("post-1", "done")?,
            hold("open")?,
            put("put-1")?,
        ],
        vec![raise("finalize", LEVEL_BLINDED)?],
        vec![hold("new")?, request("pay", pay("blinded")?)?, post("late", "done")?],
        Vec::new(),
        vec![post("post-2", "open")?, request("long", pay(&"\u{1}".repeat(93))?)?, refund("back-2")?, put("put-2")?],
    ];
    let mut ledger = SampleLedger::begin(&genesis)?;
    for (number, batch) in (0..).zip(batches) {
        ledger.push(batch, number)?;
    }
    Ok(ledger)
}

fn request(id: &str, operation: Operation) -> Result<Request> {
    Ok(Request::new(RequestId::parse(id)?, operation)?)
}

fn pay(memo: &str) -> Result<Operation> {
    let from = Account::parse("alice")?;
    let to = Account::parse("bob")?;
    Ok(Operation::Transfer { from, to, amount: Amount::new(5)?.into(), memo: memo.to_owned() })
}

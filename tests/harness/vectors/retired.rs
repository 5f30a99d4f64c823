//! Vectors of a ledger that has replaced all three founders, and of the payments that those sign afterwards.

use anyhow::{Context, Result};
use raftbank_ledger::{Account, Amount, MemberChange, NodeName, Operation, Request, RequestId};
use raftbank_proofs::{KeyKind, Keys, Receipt, SignerKey, block_json, node_key_name};

use super::files::Vectors;
use super::members::request;
use super::{SampleLedger, public};

const DAY_MS: u64 = 86_400_000;
const KEYS: &str = "retired-keys.txt";

impl SampleLedger {
    /// Adds a block with a payment. Returns its receipt, signed by these members.
    fn pay(&mut self, id: &str, time_ms: u64, signers: &[usize]) -> Result<Receipt> {
        let transfer = Operation::Transfer {
            from: Account::parse("alice")?,
            to: Account::parse("bob")?,
            amount: Amount::new(8)?.into(),
            memo: String::new(),
        };
        self.push_on(vec![Request::new(RequestId::parse(id)?, transfer)?], time_ms)?;
        let size = self.blocks.len();
        let log = self.log_proof(size - 1, self.signed_by(size, signers));
        Ok(Receipt::of(self.blocks.last().context("a block")?, 0, log))
    }

    fn push_on(&mut self, batch: Vec<Request>, time_ms: u64) -> Result<()> {
        self.push_at(batch, self.blocks.len() as u64, time_ms)
    }
}

pub(super) fn all(vectors: &mut Vectors) -> Result<()> {
    let mut ledger = SampleLedger::new("pepper")?;
    let mut keys = ledger.keys()?;
    let mut receipts = vec![("before", ledger.pay("before", 3_000, &[0, 1])?)];
    for old in 0..3 {
        let number = old as u8 + 4;
        let name = NodeName::parse(&format!("n{number}"))?;
        let key_name = node_key_name(&ledger.cluster_id(), &name);
        ledger.signers.push(SignerKey::new(&key_name, KeyKind::Node, &[number; 32])?);
        let time_ms = (old as u64 + 1) * DAY_MS;
        let add = request(&format!("add-{number}"), MemberChange::Add { name, key: public(number), votes: true })?;
        let promote = request(&format!("promote-{number}"), MemberChange::Promote { number: number.into() })?;
        ledger.push_on(vec![add, promote], time_ms)?;
        keys.follow(ledger.sign(&format!("joined-{number}"), &[old, old + 1])?)?;
        if old == 1 {
            receipts.push(("during", ledger.pay("during", time_ms, &[1, 3, 4])?));
        }
        let name = NodeName::parse(&format!("n{}", old + 1))?;
        ledger.push_on(vec![request(&format!("remove-{name}"), MemberChange::Remove { name })?], time_ms + 1)?;
        keys.follow(ledger.sign(&format!("left-{number}"), &[old, old + 1, old + 2])?)?;
    }
    receipts.push(("after", ledger.pay("after", 4 * DAY_MS, &[3, 4])?));

    vectors.file(KEYS, &keys);
    vectors.file("retired-keys-today.txt", Keys::new(keys.nodes().to_vec())?);
    for (when, receipt) in receipts {
        let name = vectors.file(&format!("retired-receipt-{when}.txt"), receipt);
        vectors.case(0, "the history verifies a receipt of any age", &["receipt", &name, "--keys", KEYS]);
    }
    let old = ["receipt", "retired-receipt-before.txt", "--keys", "retired-keys-today.txt"];
    vectors.case(6, "today's voters cannot check an old receipt", &old);
    vectors.case(0, "an old balance proof", &["balance", "balance-alice-1.txt", "--keys", KEYS]);
    forks(vectors)
}

/// The founders continue a copy of the chain from before the first change, which is dated one day after the epoch.
fn forks(vectors: &mut Vectors) -> Result<()> {
    for (exit, prefix, why, time_ms) in [
        (0, "retired-backdated", "the founders can still backdate", DAY_MS),
        (6, "bad-retired", "signed by the founders, and dated after their term", DAY_MS + 1),
    ] {
        let mut fork = SampleLedger::new("pepper")?;
        let receipt = fork.pay("forged", time_ms, &[0, 1])?;
        let size = fork.blocks.len();
        let checkpoint = vectors.file(&format!("{prefix}-checkpoint.txt"), &receipt.log.checkpoint);
        let receipt = vectors.file(&format!("{prefix}-receipt.txt"), receipt);
        vectors.case(exit, why, &["receipt", &receipt, "--keys", KEYS]);
        let balance = vectors.file(&format!("{prefix}-balance.txt"), fork.balance("bob", size - 1, size)?);
        vectors.case(exit, why, &["balance", &balance, "--keys", KEYS]);
        let lines: String = fork.blocks.iter().map(|block| format!("{}\n", block_json(block))).collect();
        let chain = vectors.file(&format!("{prefix}-chain.jsonl"), lines);
        vectors.case(exit, why, &["export", &chain, "--checkpoint", &checkpoint, "--keys", KEYS]);
    }
    let mut fork = SampleLedger::new("pepper")?;
    fork.grow(20)?;
    let receipt = vectors.file("bad-retired-long-receipt.txt", fork.pay("forged", 3_000, &[0, 1])?);
    vectors.case(6, "signed by the founders, at a height after their term", &["receipt", &receipt, "--keys", KEYS]);
    Ok(())
}

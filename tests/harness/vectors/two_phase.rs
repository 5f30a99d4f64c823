//! Vectors of linked transfers and holds: the base ledger with three more blocks, and forgeries of the last one with
//! consistent hashes.

use anyhow::{Context, Result};
use raftbank_ledger::{
    Account, Amount, Block, Header, Leg, Money, NodeName, Operation, Request, RequestId, TIMEOUT_MS_MAX, pow,
};
use raftbank_proofs::block_json;

use super::SampleLedger;
use super::files::Vectors;

/// The size of this chain's newest checkpoint.
const SIZE: usize = 12;
/// The time of the last block, by which `hold-1` has expired.
const LAST_MS: u64 = 3_000;

fn request(id: &str, operation: Operation) -> Result<Request> {
    Ok(Request::new(RequestId::parse(id)?, operation)?)
}

fn leg(from: &str, to: &str, amount: u64, memo: &str) -> Result<Leg> {
    let from = Account::parse(from)?;
    let to = Account::parse(to)?;
    Ok(Leg { from, to, amount: Amount::new(amount)?.into(), memo: memo.to_owned() })
}

fn linked<const N: usize>(legs: [Result<Leg>; N]) -> Result<Operation> {
    Ok(Operation::Linked { legs: legs.into_iter().collect::<Result<_>>()? })
}

fn pending(from: &str, to: &str, amount: u64, timeout_ms: u64) -> Result<Operation> {
    let Leg { from, to, amount, memo } = leg(from, to, amount, "hold")?;
    Ok(Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes: false })
}

/// Captures the whole hold if `amount` is 0.
fn post(id: &str, amount: u64) -> Result<Operation> {
    let amount = Amount::new(amount).ok().map(Money::from);
    Ok(Operation::Post { pending: RequestId::parse(id)?, amount, memo: "as held".to_owned() })
}

fn void(id: &str) -> Result<Operation> {
    Ok(Operation::Void { pending: RequestId::parse(id)? })
}

/// The requests of the last block.
fn last() -> Result<Vec<Request>> {
    let requests = [
        ("late", post("hold-1", 0)?),
        ("too-late", void("hold-1")?),
        ("free", linked([leg("bob", "carol", 10, ""), leg("bob", "carol", 1, "")])?),
        ("whole", post("hold-4", 0)?),
    ];
    requests.into_iter().map(|(id, operation)| request(id, operation)).collect()
}

impl SampleLedger {
    /// The base ledger and three more blocks.
    pub fn two_phase() -> Result<Self> {
        let mut ledger = Self::new("pepper")?;
        let first = vec![
            request("hold-1", pending("bob", "carol", 35, 500)?)?,
            request("hold-2", pending("bob", "carol", 11, 500)?)?, // bob has 45
            request("hold-3", pending("world", "alice", 1 << 62, TIMEOUT_MS_MAX)?)?,
            request("hold-4", pending("carol", "world", 9, 900_000)?)?,
            request(
                "spend",
                Operation::Debit {
                    account: Account::parse("bob")?,
                    amount: Amount::new(11)?.into(),
                    memo: String::new(),
                },
            )?,
            request("both", linked([leg("bob", "carol", 10, "wages"), leg("carol", "bob", 2, "")])?)?,
            request("none", linked([leg("carol", "bob", 1, ""), leg("bob", "nobody", 1, "")])?)?,
        ];
        let second = vec![
            request("hold-5", pending("alice", "bob", 20, 900_000)?)?,
            request("hold-6", pending("alice", "bob", 20, 900_000)?)?,
            request("more", post("hold-5", 21)?)?,
            request("part", post("hold-5", 15)?)?,
            request("again", post("hold-5", 5)?)?,
            request("void", void("hold-6")?)?,
            request("void-2", void("hold-6")?)?,
            request("nothing", post("spend", 0)?)?,
        ];
        ledger.push_at(first, 8, 2_008)?;
        ledger.push_at(second, 9, 2_507)?;
        ledger.push_at(last()?, 10, LAST_MS)?;
        Ok(ledger)
    }

    /// The last block, executed at `executed_ms` but stamped with its real time. Its hashes are consistent.
    fn forged(&self, executed_ms: u64) -> Result<Block> {
        let state = &self.states[SIZE - 2];
        let executed = state.execute(last()?, executed_ms);
        let header = Header { time_ms: LAST_MS, ..executed.seal(state, 5, NodeName::parse("n3")?) };
        let nonce = pow::mine(&header, 0, 1 << 20).context("a nonce")?;
        Ok(executed.block(Header { nonce, ..header }))
    }
}

pub(super) fn all(vectors: &mut Vectors) -> Result<()> {
    let ledger = SampleLedger::two_phase()?;
    let lines: Vec<String> = ledger.blocks.iter().map(|block| format!("{}\n", block_json(block))).collect();
    let chain = vectors.file("two-phase-chain.jsonl", lines.concat());
    vectors.file("two-phase-checkpoint.txt", ledger.checkpoint(SIZE));
    vectors.case(0, "linked and pending transfers", &["export", &chain]);
    let checked = ["export", &chain, "--checkpoint", "two-phase-checkpoint.txt", "--keys", "keys.txt"];
    vectors.case(0, "linked and pending transfers, and their head", &checked);
    for (name, why, old, new) in [
        (
            "leg",
            "an altered amount of a linked transfer",
            "\"10\",\"from\":\"bob\",\"memo\":\"wages\"",
            "\"11\",\"from\":\"bob\",\"memo\":\"wages\"",
        ),
        ("timeout", "an altered timeout", "\"timeout_ms\":500", "\"timeout_ms\":501"),
        ("timeout-text", "a timeout that is no number", "\"timeout_ms\":500", "\"timeout_ms\":\"500\""),
        (
            "all",
            "another spelling of all of it",
            "{\"by\":\"\",\"id\":\"late\"",
            "{\"amount\":\"0\",\"by\":\"\",\"id\":\"late\"",
        ),
    ] {
        let bad = lines.concat().replacen(old, new, 1);
        let bad = vectors.file(&format!("bad-two-phase-{name}.jsonl"), bad);
        vectors.case(6, why, &["export", &bad]);
    }
    // Executed at the previous block's time, so an expired hold is still captured.
    let forged = format!("{}\n", block_json(&ledger.forged(0)?));
    let bad = vectors.file("bad-two-phase-expiry.jsonl", [&lines[..SIZE - 1], &[forged]].concat().concat());
    vectors.case(6, "money is moved after its time", &["export", &bad]);
    // The same without the last requests: `hold-1` expires in one empty block, and the next does nothing.
    let mut idle = SampleLedger::two_phase()?;
    idle.blocks.truncate(SIZE - 1);
    idle.states.truncate(SIZE - 1);
    for number in [10, 11] {
        idle.push_at(Vec::new(), number, LAST_MS)?;
    }
    let idle: Vec<String> = idle.blocks.iter().map(|block| format!("{}\n", block_json(block))).collect();
    let good = vectors.file("two-phase-idle-chain.jsonl", idle[..SIZE].concat());
    vectors.case(0, "a block without requests, in which something expires", &["export", &good]);
    let bad = vectors.file("bad-two-phase-idle.jsonl", idle.concat());
    vectors.case(6, "a block that does nothing", &["export", &bad]);
    for id in ["hold-1", "hold-3", "both", "none", "part", "void", "late"] {
        let found = ledger.requests().find(|(_, _, entry)| entry.request.id.as_str() == id);
        let (height, index, _) = found.context("a request")?;
        let receipt = ledger.receipt(height, index, SIZE);
        vectors.checked(0, "a receipt", "receipt", &format!("two-phase-receipt-{id}.txt"), receipt);
    }
    Ok(())
}

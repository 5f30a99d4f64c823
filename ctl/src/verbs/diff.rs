//! `diff`: where two nodes differ. The chains are compared block by block.

mod side;
mod suspect;
#[cfg(test)]
mod tests;

use std::cmp::Ordering;

use clap::Args;
use raftbank_api::FailKind;
use raftbank_ledger::{Block, Books, Hash};
use serde_json::{Value, json};

use self::side::{Item, Remarks, Side};
use crate::context::Context;
use crate::failure::Failure;

/// `diff`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl diff raftbank-dev/n1.sock raftbank-dev/n2.sock
  bankctl diff /run/raftbank/raftbankd.sock /var/lib/raftbank.corrupt")]
pub struct DiffArgs {
    /// A running node's socket, or a stopped node's data directory.
    a: String,
    /// The socket or data directory to compare it with.
    b: String,
}

/// What one side adds up to.
#[derive(Default)]
struct Sum {
    books: Books,
    blocks: u64,
    uncommitted: u64,
    /// The first thing that is wrong with the chain itself.
    broken: Option<String>,
}

impl Sum {
    /// Enters the next block, which is compared with its own header if the chain was good so far.
    fn enter(&mut self, block: &Block, committed: bool) {
        let due = self.blocks + self.uncommitted;
        if block.header.height != due && self.broken.is_none() {
            self.broken = Some(format!("found block {} where block {due} was expected", block.header.height));
        }
        if committed {
            self.books.apply(block);
            self.blocks += 1;
        } else {
            self.uncommitted += 1;
        }
    }
}

/// What differs is corruption.
pub async fn run(context: &Context, args: DiffArgs) -> Result<(), Failure> {
    let names = [args.a.as_str(), &args.b];
    let mut sides = [Side::open(names[0], context.timeout).await?, Side::open(names[1], context.timeout).await?];
    let mut sums = [Sum::default(), Sum::default()];
    let mut differ = None;
    loop {
        let (left, right) = (sides[0].next().await?, sides[1].next().await?);
        if left.is_none() && right.is_none() {
            break;
        }
        if let (Some(left), Some(right), None) = (&left, &right, &differ)
            && left.block != right.block
        {
            differ = Some(compare(&sums[0].books, left, right));
        }
        for (sum, item) in sums.iter_mut().zip([left, right]) {
            if let Some(Item { block, committed }) = item {
                sum.enter(&block, committed);
            }
        }
    }
    let report = Report { names, differ, sums, remarks: sides.map(|side| side.remarks) };
    context.out.result(report.json(), || report.text());
    if report.same() { Ok(()) } else { Err(Failure::printed(FailKind::Corruption)) }
}

/// The first block in which two chains differ.
struct Differ {
    height: u64,
    hashes: [Hash; 2],
    committed: [bool; 2],
    fields: Vec<&'static str>,
    /// For each side, what its result tells of the state that it was computed on.
    suspects: [Option<String>; 2],
}

fn compare(before: &Books, left: &Item, right: &Item) -> Differ {
    let (a, b) = (&left.block.header, &right.block.header);
    let fields = [
        ("height", a.height != b.height),
        ("version", a.version != b.version),
        ("cluster id", a.cluster_id != b.cluster_id),
        ("previous", a.previous != b.previous),
        ("term", a.term != b.term),
        ("proposer", a.proposer != b.proposer),
        ("time", a.time_ms != b.time_ms),
        ("requests", !left.block.entries.iter().map(|e| &e.request).eq(right.block.entries.iter().map(|e| &e.request))),
        ("outcomes", !left.block.entries.iter().map(|e| e.outcome).eq(right.block.entries.iter().map(|e| e.outcome))),
        ("transaction root", a.transaction_root != b.transaction_root),
        ("state root", a.state_root != b.state_root),
        ("difficulty", a.difficulty != b.difficulty),
        ("nonce", a.nonce != b.nonce),
    ];
    Differ {
        height: a.height,
        hashes: [left.block.hash(), right.block.hash()],
        committed: [left.committed, right.committed],
        fields: fields.iter().filter(|(_, differs)| *differs).map(|(name, _)| *name).collect(),
        suspects: [suspect::of(before, &left.block), suspect::of(before, &right.block)],
    }
}

struct Report<'a> {
    names: [&'a str; 2],
    differ: Option<Differ>,
    sums: [Sum; 2],
    remarks: [Remarks; 2],
}

impl Report<'_> {
    fn same(&self) -> bool {
        self.differ.is_none()
            && self.sums.iter().all(|sum| sum.broken.is_none())
            && self.remarks.iter().all(|remarks| remarks.damage.is_empty())
    }

    fn json(&self) -> Value {
        let side = |at: usize| {
            let (sum, remarks) = (&self.sums[at], &self.remarks[at]);
            json!({
                "name": self.names[at], "blocks": sum.blocks, "uncommitted": sum.uncommitted,
                "stopped": remarks.stopped, "damage": remarks.damage, "broken": sum.broken,
                "height": sum.blocks.checked_sub(1),
                // Release 9810521 stored balances as rows that could contradict its blocks. Its scripts read this list.
                "differs_from_own_chain": [],
            })
        };
        let block = self.differ.as_ref().map(|differ| {
            json!({
                "height": differ.height, "hashes": differ.hashes.map(|hash| hash.to_string()),
                "committed": differ.committed, "fields": differ.fields, "suspects": differ.suspects,
            })
        });
        json!({ "same": self.same(), "first_different_block": block, "sides": [side(0), side(1)] })
    }

    fn text(&self) -> String {
        let mut lines = Vec::new();
        match &self.differ {
            None => {
                let [a, b] = [0, 1].map(|at| self.sums[at].blocks + self.sums[at].uncommitted);
                lines.push(match a.cmp(&b) {
                    Ordering::Equal => format!("chains        the same {a} blocks"),
                    Ordering::Less => {
                        format!("chains        the same; {} has {} blocks more", self.names[1], b - a)
                    }
                    Ordering::Greater => {
                        format!("chains        the same; {} has {} blocks more", self.names[0], a - b)
                    }
                });
            }
            Some(differ) => {
                lines.push(format!(
                    "chains        differ from block {} on: {}",
                    differ.height,
                    differ.fields.join(", ")
                ));
                for at in 0..2 {
                    let state = if differ.committed[at] { "committed" } else { "not known to be committed" };
                    lines.push(format!("  {}: {}, {state}", self.names[at], differ.hashes[at]));
                    if let Some(suspect) = &differ.suspects[at] {
                        lines.push(format!("    {suspect}"));
                    }
                }
            }
        }
        for (at, remarks) in self.remarks.iter().enumerate() {
            let stopped = remarks.stopped.iter().map(|reason| format!("  it stopped: {reason}"));
            let damage = self.sums[at].broken.iter().chain(&remarks.damage).map(|damage| format!("  damage: {damage}"));
            let told: Vec<String> = stopped.chain(damage).collect();
            if !told.is_empty() {
                lines.push(self.names[at].to_owned());
                lines.extend(told);
            }
        }
        lines.join("\n")
    }
}

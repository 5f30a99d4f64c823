//! `diff`: compares the chains of two nodes block by block, and reports where they diverge and what each
//! has committed since.

mod branch;
mod one_sided;
mod side;
mod suspect;
#[cfg(test)]
mod tests;

use std::cmp::Ordering;

use clap::Args;
use raftbank_api::FailKind;
use raftbank_client::words::counted;
use raftbank_ledger::{Block, Books, Hash};
use serde_json::{Value, json};

use self::branch::Branch;
use self::side::{Diagnostics, Side, SideBlock};
use crate::context::Context;
use crate::failure::Failure;
use crate::output::report::ReportOutput;
use crate::output::{Format, waiting};

/// Progress is shown after this many blocks.
const PROGRESS_BLOCKS: u64 = 1_000;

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

/// The running totals of one side.
#[derive(Default)]
struct Totals {
    books: Books,
    blocks: u64,
    uncommitted: u64,
    /// The first inconsistency within the chain itself.
    broken: Option<String>,
}

impl Totals {
    /// Adds the next block, and checks its height.
    fn add(&mut self, block: &Block, committed: bool) {
        let expected = self.blocks + self.uncommitted;
        if block.header.height != expected && self.broken.is_none() {
            self.broken = Some(format!("found block {} where block {expected} was expected", block.header.height));
        }
        self.books.apply(block);
        if committed {
            self.blocks += 1;
        } else {
            self.uncommitted += 1;
        }
    }
}

/// Any difference is reported as corruption.
pub async fn run(context: &Context, args: DiffArgs) -> Result<(), Failure> {
    let names = [args.a.as_str(), &args.b];
    let mut sides = [Side::open(names[0], context.timeout).await?, Side::open(names[1], context.timeout).await?];
    let mut side_totals = [Totals::default(), Totals::default()];
    let mut difference = None;
    let mut has_branches = false;
    let mut branches = [Branch::new(), Branch::new()];
    let bar = waiting();
    loop {
        let left = sides[0].next().await?;
        let right = sides[1].next().await?;
        if left.is_none() && right.is_none() {
            break;
        }
        if let (Some(left), Some(right), None) = (&left, &right, &difference)
            && left.block != right.block
        {
            difference = Some(compare(&side_totals[0].books, left, right));
        }
        // A reverted quorum that has not paid yet has a prefix of the other side's chain.
        let longer = [&right, &left].iter().position(|other| other.is_none());
        has_branches |= difference.is_some() || longer.is_some_and(|at| sides[at].diagnostics.is_cut_off);
        for (at, item) in [left, right].into_iter().enumerate() {
            let Some(item) = item else { continue };
            side_totals[at].add(&item.block, item.committed);
            if has_branches {
                branches[at].push(&item, &side_totals[at].books).map_err(one_sided::no_room)?;
            }
        }
        let compared = side_totals[0].blocks.max(side_totals[1].blocks);
        if compared.is_multiple_of(PROGRESS_BLOCKS) {
            bar.set_message(format!("compared {}", counted(compared, "block")));
        }
    }
    bar.finish_and_clear();
    let report =
        DiffReport { names, difference, has_branches, side_totals, diagnostics: sides.map(|side| side.diagnostics) };
    if has_branches && context.out.format != Format::Csv {
        let mut output = ReportOutput::new(context.out, "blocks");
        let result = report.write_with_requests(&mut output, context.out.is_json(), branches).await;
        output.finish(result).await?;
    } else {
        context.out.result(report.json(), || report.text());
    }
    if report.same() { Ok(()) } else { Err(Failure::printed(FailKind::Corruption)) }
}

/// The first block in which two chains differ.
struct FirstDifference {
    height: u64,
    hashes: [Hash; 2],
    committed: [bool; 2],
    fields: Vec<&'static str>,
    /// For each side, a diagnosis of the state on which it executed the block.
    suspects: [Option<String>; 2],
}

fn compare(before: &Books, left: &SideBlock, right: &SideBlock) -> FirstDifference {
    let a = &left.block.header;
    let b = &right.block.header;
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
    FirstDifference {
        height: a.height,
        hashes: [left.block.hash(), right.block.hash()],
        committed: [left.committed, right.committed],
        fields: fields.iter().filter(|(_, differs)| *differs).map(|(name, _)| *name).collect(),
        suspects: [suspect::of(before, &left.block), suspect::of(before, &right.block)],
    }
}

struct DiffReport<'a> {
    names: [&'a str; 2],
    difference: Option<FirstDifference>,
    /// A side has blocks that the other will never get.
    has_branches: bool,
    side_totals: [Totals; 2],
    diagnostics: [Diagnostics; 2],
}

impl DiffReport<'_> {
    fn same(&self) -> bool {
        !self.has_branches
            && self.side_totals.iter().all(|totals| totals.broken.is_none())
            && self.diagnostics.iter().all(|diagnostics| diagnostics.damage.is_empty())
    }

    async fn write_with_requests(
        &self,
        output: &mut ReportOutput,
        is_json: bool,
        branches: [Branch; 2],
    ) -> Result<(), Failure> {
        if is_json {
            output.begin_list(self.json(), "only_on_one_side");
        } else {
            output.text += &format!("{}\n", self.text());
        }
        let books = self.side_totals.each_ref().map(|totals| &totals.books);
        one_sided::list(output, is_json, self.names, books, branches).await?;
        if is_json {
            output.end_object(self.json());
        }
        Ok(())
    }

    fn json(&self) -> Value {
        let side = |at: usize| {
            let totals = &self.side_totals[at];
            let diagnostics = &self.diagnostics[at];
            json!({
                "name": self.names[at], "blocks": totals.blocks, "uncommitted": totals.uncommitted,
                "stopped": diagnostics.stopped, "damage": diagnostics.damage, "broken": totals.broken,
                "height": totals.blocks.checked_sub(1),
                // Format 3 stored balances as rows that could contradict its blocks. Its scripts read this list.
                "differs_from_own_chain": [],
            })
        };
        let block = self.difference.as_ref().map(|difference| {
            json!({
                "height": difference.height, "hashes": difference.hashes.map(|hash| hash.to_string()),
                "committed": difference.committed, "fields": difference.fields, "suspects": difference.suspects,
            })
        });
        json!({ "same": self.same(), "first_different_block": block, "sides": [side(0), side(1)] })
    }

    fn text(&self) -> String {
        let mut lines = Vec::new();
        match &self.difference {
            None => {
                let [a, b] = [0, 1].map(|at| self.side_totals[at].blocks + self.side_totals[at].uncommitted);
                let same = if self.has_branches { "forked" } else { "the same" };
                lines.push(match a.cmp(&b) {
                    Ordering::Equal => format!("chains        the same {}", counted(a, "block")),
                    Ordering::Less => {
                        format!("chains        {same}; {} has {} more", self.names[1], counted(b - a, "block"))
                    }
                    Ordering::Greater => {
                        format!("chains        {same}; {} has {} more", self.names[0], counted(a - b, "block"))
                    }
                });
            }
            Some(difference) => {
                lines.push(format!(
                    "chains        differ from block {} on: {}",
                    difference.height,
                    difference.fields.join(", ")
                ));
                for at in 0..2 {
                    let state = if difference.committed[at] { "committed" } else { "not known to be committed" };
                    lines.push(format!("  {}: {}, {state}", self.names[at], difference.hashes[at]));
                    if let Some(suspect) = &difference.suspects[at] {
                        lines.push(format!("    {suspect}"));
                    }
                }
            }
        }
        for (at, diagnostics) in self.diagnostics.iter().enumerate() {
            let stopped = diagnostics.stopped.iter().map(|reason| format!("  it stopped: {reason}"));
            let damage = self.side_totals[at]
                .broken
                .iter()
                .chain(&diagnostics.damage)
                .map(|damage| format!("  damage: {damage}"));
            let problems: Vec<String> = stopped.chain(damage).collect();
            if !problems.is_empty() {
                lines.push(self.names[at].to_owned());
                lines.extend(problems);
            }
        }
        lines.join("\n")
    }
}

//! `block` and `blocks`: show the chain.

use std::fmt::Display;
use std::ops::Range;

use clap::Args;
use raftbank_api::When;
use raftbank_client::{ApiError, NodeClient, when};
use raftbank_ledger::{Block, Entry, Header, Outcome};
use raftbank_proofs::block_json;
use serde_json::json;

use super::node_blocks::NodeBlocks;
use crate::args::{height, number};
use crate::context::Context;
use crate::failure::Failure;
use crate::moment::{LocalArg, SpanArg};
use crate::output::fit::{self, Window};
use crate::output::{Format, describe, export_line, line, reader_has_gone, shown, table};

/// The maximum number of requests per block that `blocks` shows.
const REQUESTS_SHOWN: usize = 5;
/// A pipe gets the requests cut to this width.
const COLUMNS: usize = 80;

/// `block`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "Examples:\n  bankctl block 12\n  bankctl block latest")]
pub struct BlockArgs {
    /// Block height, or `latest`.
    #[arg(allow_hyphen_values = true, value_parser = choice)]
    height: Choice,
    #[command(flatten)]
    local: LocalArg,
}

#[derive(Clone, Copy, Debug)]
enum Choice {
    Height(u64),
    Latest,
}

fn choice(text: &str) -> Result<Choice, String> {
    if text == "latest" { Ok(Choice::Latest) } else { height(text).map(Choice::Height) }
}

/// `blocks`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl blocks --limit 10
  bankctl blocks --from block:10 --to block:20
  bankctl blocks --from -1h")]
pub struct BlocksArgs {
    #[command(flatten)]
    span: SpanArg,
    /// Only the newest N blocks of the range.
    #[arg(long, value_name = "N", allow_hyphen_values = true, value_parser = number::<u64, 1, { u64::MAX }>)]
    limit: Option<u64>,
    #[command(flatten)]
    local: LocalArg,
}

pub async fn block(context: &mut Context, args: BlockArgs) -> Result<(), Failure> {
    let node = &context.node;
    let (context, block) = match args.height {
        Choice::Height(height) if args.local.local => {
            let context = context.stale().await?;
            let block = context.node.block(height).await?;
            (context, block)
        }
        Choice::Height(height) => {
            let block = context.with_spinner(node.block(height)).await?;
            let context = if node.check_serving().await.is_ok() { context.clone() } else { context.stale().await? };
            (context, block)
        }
        Choice::Latest => {
            let context = context.caught_up(None, args.local).await?;
            let block = context.node.block(node.status().await?.height).await?;
            (context, block)
        }
    };
    context.out.result(block_json(&block), || block_text(&block));
    Ok(())
}

pub async fn blocks(context: &mut Context, args: BlocksArgs) -> Result<(), Failure> {
    if context.out.is_json() {
        return each(context, &args.span, args.limit, args.local, |block| export_line(block_json(block))).await;
    }
    let out = context.out;
    if out.format == Format::Csv {
        let row = |block: &Block| {
            let Header { height, time_ms, term, proposer, request_count, .. } = &block.header;
            let object = json!({
                "height": height, "time_ms": time_ms, "hash": block.hash().to_string(), "term": term,
                "proposer": proposer.as_str(), "requests": request_count,
            });
            out.result(object, String::new);
        };
        return each(context, &args.span, args.limit, args.local, row).await;
    }
    let mut title = Some(["HEIGHT", "TIME", "HASH", "TERM", "PROPOSER", "REQUESTS"]);
    let columns = Window::of_stdout().map(|window| window.columns);
    let show = |block: &Block| {
        if let Some([height, time, hash, term, proposer, requests]) = title.take() {
            line(&row([&height, &time, &hash, &term, &proposer, &requests], columns));
        }
        let Header { height, time_ms, term, proposer, request_count, .. } = &block.header;
        let hash = block.hash().to_string();
        let time = when::local(*time_ms);
        line(&row([height, &time, &&hash[..16], term, &proposer.as_str(), request_count], columns));
        for text in &requests_text(block, columns) {
            line(text);
        }
    };
    let checked = context.caught_up(args.span.to.as_ref().map(|to| to.in_utc), args.local).await;
    // A person who examines a node without a quorum sees its chain before the error.
    let listed = list(&context.node.local(), &args.span, args.limit, show).await;
    checked.and(listed)
}

/// Calls `show` for each block in `span`, or for its newest `limit`. Stops early if standard output is closed.
pub async fn each(
    context: &Context,
    span: &SpanArg,
    limit: Option<u64>,
    local: LocalArg,
    show: impl FnMut(&Block),
) -> Result<(), Failure> {
    let context = context.caught_up(span.to.as_ref().map(|to| to.in_utc), local).await?;
    list(&context.node, span, limit, show).await
}

/// [`each`] of the blocks that the node has.
async fn list(
    node: &NodeClient,
    span: &SpanArg,
    limit: Option<u64>,
    mut show: impl FnMut(&Block),
) -> Result<(), Failure> {
    let calendar = node.calendar().await?;
    let span = span.on(&calendar)?;
    let from = calendar.in_blocks(span.from.unwrap_or(When::Height(0)), true)?;
    let to = span.to.map(|to| calendar.in_blocks(to, false)).transpose()?;
    let Some(Range { start, end }) = heights(node, from, to).await? else { return Ok(()) };
    let start = limit.map_or(start, |limit| end.saturating_sub(limit).max(start));
    let mut blocks = NodeBlocks::open(node.clone(), start..=end - 1).await?;
    while !reader_has_gone()
        && let Some(block) = blocks.next().await?
    {
        show(&block);
    }
    Ok(())
}

/// The heights of a span without reading all of its blocks; `None` if it has none.
async fn heights(node: &NodeClient, from: When, to: Option<When>) -> Result<Option<Range<u64>>, ApiError> {
    let first_from = async |from: When, to: Option<When>| {
        Ok::<_, ApiError>(node.blocks(from, to).await?.next().await?.map(|block| block.header.height))
    };
    let Some(start) = first_from(from, to).await? else { return Ok(None) };
    let chain_end = node.status().await?.height + 1;
    let end = match to {
        Some(When::Height(height)) => Some(height.saturating_add(1)),
        Some(When::Time(time_ms)) => first_from(When::Time(time_ms.saturating_add(1)), None).await?,
        _ => None,
    };
    Ok(Some(start..end.unwrap_or(chain_end).min(chain_end)).filter(|heights| !heights.is_empty()))
}

/// Formats a row of `blocks`. The widths are fixed because rows are streamed.
fn row([height, time, hash, term, proposer, requests]: [&dyn Display; 6], columns: Option<usize>) -> String {
    match columns {
        None | Some(81..) => format!("{height:>8}  {time:<25}  {hash:<16}  {term:>6}  {proposer:<8}  {requests:>8}"),
        Some(79..) => format!("{height:>8}  {time:<25}  {hash:<16}  {term:>4}  {proposer:<8}  {requests:>8}"),
        Some(53..) => format!("{height:>8}  {time:<25}  {hash}"),
        Some(_) => format!("{height:>8}  {hash}"),
    }
}

/// Returns one line per request, or only the first few for a large block.
fn requests_text(block: &Block, columns: Option<usize>) -> Vec<String> {
    let all = &block.entries;
    let indent = " ".repeat(10);
    let request = |Entry { request, outcome }: &Entry| {
        let refused = match outcome {
            Outcome::Committed => String::new(),
            Outcome::Refused(refusal) => format!("refused ({}): ", refusal.code()),
        };
        let what = describe::about(request).join("; ");
        let text = format!("{indent}{:<8}  {refused}{what}", describe::verb(request.verb()));
        let id = format!("id {}", request.id);
        match columns {
            None => shortened(format!("{text}  {id}")),
            Some(columns) if fit::width(&text) + 2 + id.len() <= columns => format!("{text}  {id}"),
            Some(columns) => {
                let id_indent = columns.saturating_sub(id.len()).min(indent.len() + 2);
                format!("{}\n{:id_indent$}{id}", fit::wrap(&text, columns, indent.len() + 2), "")
            }
        }
    };
    let shown = shown(all.len(), REQUESTS_SHOWN);
    let mut lines: Vec<String> = all.iter().take(shown).map(request).collect();
    if all.len() > shown {
        lines.push(format!("{indent}and {} more: bankctl block {}", all.len() - shown, block.header.height));
    }
    lines
}

/// Truncates a line to [`COLUMNS`], with an ellipsis.
fn shortened(line: String) -> String {
    match line.char_indices().nth(COLUMNS) {
        Some(_) => line.chars().take(COLUMNS - 1).chain(['…']).collect(),
        None => line,
    }
}

fn block_text(block: &Block) -> String {
    let header = &block.header;
    let mut lines = vec![
        format!("height      {}", header.height),
        format!("hash        {}", block.hash()),
        format!("previous    {}", header.previous),
        format!("term        {}, proposed by {}", header.term, header.proposer),
        format!("time        {}", when::local(header.time_ms)),
        format!("work        difficulty {} bits, nonce {}", header.difficulty, header.nonce),
        format!("requests in {}", header.transaction_root),
        format!("state after {}", header.state_root),
        String::new(),
    ];
    let rows = block.entries.iter().flat_map(|Entry { request, outcome }| {
        // Only a request's first line has its id, verb and outcome.
        let mut first = Some([request.id.as_str(), describe::verb(request.verb()), outcome.code()]);
        describe::request(request).into_iter().map(move |what| {
            let [id, verb, outcome] = first.take().unwrap_or_default().map(str::to_owned);
            [id, verb, outcome, what]
        })
    });
    lines.push(table(["ID", "VERB", "OUTCOME", "~WHAT"], rows));
    lines.join("\n")
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::collections::BTreeMap;

    use raftbank_ledger::{
        Account, Amount, Block, Engine, Entry, Genesis, MemberKey, NodeName, Operation, Outcome, Refusal, Request,
        RequestId,
    };

    use super::{COLUMNS, requests_text};

    /// A block with these payments from alice to bob.
    fn block(payments: &[(&str, &str, Outcome)]) -> Block {
        let members = BTreeMap::from([(NodeName::parse("n1").unwrap(), MemberKey([1; 32]))]);
        let name = "bank".to_owned();
        let salt = "salt".to_owned();
        let engine = Engine::Raft;
        let accounts = Vec::new();
        let transfers = Vec::new();
        let assets = BTreeMap::new();
        let genesis = Genesis {
            time_zone: None,
            assets,
            name,
            salt,
            members,
            difficulty: 0,
            engine,
            level: 1,
            time_ms: 0,
            accounts,
            transfers,
        };
        let entry = |(id, memo, outcome): &(&str, &str, Outcome)| {
            let [from, to] = ["alice", "bob"].map(|name| Account::parse(name).unwrap());
            let transfer =
                Operation::Transfer { from, to, amount: Amount::new(5).unwrap().into(), memo: (*memo).to_owned() };
            Entry { request: Request::new(RequestId::parse(id).unwrap(), transfer).unwrap(), outcome: *outcome }
        };
        Block { entries: payments.iter().map(entry).collect(), ..genesis.block().unwrap() }
    }

    #[test]
    fn pipe_gets_one_short_line_for_each_request() {
        let long = "é".repeat(128);
        let refused = Outcome::Refused(Refusal::InsufficientFunds);
        let found = requests_text(&block(&[("r1", "rent", Outcome::Committed), ("r2", &long, refused)]), None);
        assert_eq!(found[0], "          transfer  alice -> bob  5  \"rent\"  id r1");
        assert!(found[1].starts_with("          transfer  refused (insufficient_funds): alice -> bob  5  \"é"));
        assert!(found[1].ends_with('…'), "{}", found[1]);
        assert!(found[1].chars().count() == COLUMNS, "{}", found[1]);
    }

    #[test]
    fn large_block_shows_only_its_first_requests() {
        let lines = |count| requests_text(&block(&vec![("r", "", Outcome::Committed); count]), None);
        assert_eq!(lines(6).len(), 6, "a single extra request is shown, not counted");
        assert_eq!(lines(1_000).len(), 6);
        assert_eq!(lines(1_000)[5], "          and 995 more: bankctl block 0");
    }
}

//! The accounts of `bankctl bench`: opened and credited once, under ids that are the same in every run. So a run that was
//! interrupted is resumed by the next, two at a time do no harm, and what is there already is found by its ids.

use std::ops::Range;

use raftbank_api::{FailKind, Many};
use raftbank_client::NodeClient;
use raftbank_ledger::{Asset, Operation, Request};

use super::source::{account, amount, request};
use super::tally::Fate;
use crate::failure::Failure;
use crate::output::progress_bar;

/// What each account gets: enough for a random walk of steps of 1 that no clock will see the end of.
pub const CREDIT: u64 = 1_000_000_000;
/// Accounts that are opened, then credited, before the next ones are: if one of a chunk is there, all chunks before are.
const CHUNK: u32 = 4_096;

/// The asset of the accounts that an earlier run opened, or else the ledger's first.
pub async fn asset(node: &NodeClient) -> Result<Asset, Failure> {
    let (assets, mut found) = node.assets(&[&account(0)]).await?;
    Ok(found.pop().flatten().or_else(|| assets.iter().next()).unwrap_or(Asset::NONE))
}

/// Opens and credits accounts 0 to `accounts`, those that are not there yet.
pub async fn run(node: &NodeClient, accounts: u32, asset: Asset) -> Result<(), Failure> {
    let first = first_chunk(node, accounts.div_ceil(CHUNK), asset).await? * CHUNK;
    let bar = progress_bar("requests to set up accounts");
    bar.set_length(u64::from(accounts - first) * 2);
    for begin in (first..accounts).step_by(CHUNK as usize) {
        let chunk = begin..accounts.min(begin.saturating_add(CHUNK));
        for make in [open, credit] {
            let done = all(node, chunk.clone(), |number| make(number, asset)).await;
            done.inspect_err(|_| bar.finish_and_clear())?;
            bar.inc(u64::from(chunk.end - chunk.start));
        }
    }
    bar.finish_and_clear();
    Ok(())
}

fn open(number: u32, asset: Asset) -> Request {
    request(&id("open", number, asset), Operation::Open { account: account(number), asset, overdraft: 0 })
}

fn credit(number: u32, asset: Asset) -> Request {
    let operation = Operation::Credit { account: account(number), amount: amount(CREDIT, asset), memo: String::new() };
    request(&id("credit", number, asset), operation)
}

/// The id names the asset: in a ledger with assets, 11ab487 used up the plain ids on requests that were refused.
fn id(verb: &str, number: u32, asset: Asset) -> String {
    if asset.is_none() { format!("bench-{verb}-{number:07}") } else { format!("bench-{verb}-{asset}-{number:07}") }
}

/// The first of so many chunks that may not be complete, at least the last one of those that were begun.
async fn first_chunk(node: &NodeClient, chunks: u32, asset: Asset) -> Result<u32, Failure> {
    let (mut begun, mut not_begun) = (0, chunks);
    while begun + 1 < not_begun {
        let middle = begun.midpoint(not_begun);
        match node.find(open(middle * CHUNK, asset).id.as_str()).await {
            Ok(_) => begun = middle,
            Err(error) if error.code == "unknown_request" => not_begun = middle,
            Err(error) => return Err(error.into()),
        }
    }
    Ok(begun)
}

/// Sends one request for each number in one batch, and waits until all are done.
async fn all(node: &NodeClient, numbers: Range<u32>, make: impl Fn(u32) -> Request) -> Result<(), Failure> {
    let mut many = Many::default();
    for number in numbers.clone() {
        assert!(many.push(&make(number).encode()), "a chunk is far smaller than a batch may be");
    }
    match node.write_many(many).await {
        Ok(results) => numbers.zip(results).try_for_each(|(number, result)| check(&make(number), Fate::of(result))),
        Err(error) => check(&make(numbers.start), error.into()),
    }
}

/// Done, or it was so before.
fn check(request: &Request, fate: Fate) -> Result<(), Failure> {
    let (kind, code) = match fate {
        Fate::Done => return Ok(()),
        Fate::Refused(code) if code == "account_exists" => return Ok(()),
        Fate::Refused(code) => (FailKind::Refused, code),
        Fate::Failed(kind, code) => (kind, code),
    };
    let message = format!("the accounts cannot be set up: {} {}: {code}", request.verb(), request.id);
    let hint = match kind {
        FailKind::Refused => "a refusal is final: measure a new cluster, such as one from bankctl dev up",
        _ => "run it again: it goes on where it was; bankctl status",
    };
    Err(Failure::new(kind, &code, message).hint(hint))
}

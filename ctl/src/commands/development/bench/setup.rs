//! Opens and funds the benchmark's accounts. The request ids are the same in every run, so setup is idempotent: an
//! interrupted run resumes, concurrent runs are harmless, and existing accounts are found by id.

use std::ops::Range;

use raftbank_api::{FailKind, Many, codes};
use raftbank_client::NodeClient;
use raftbank_ledger::{Asset, Operation, Request};

use super::generator::{account, amount, request};
use super::stats::RequestOutcome;
use crate::failure::Failure;
use crate::output::progress_bar;

/// Initial funds: enough that a random walk in steps of 1 never exhausts them.
pub const CREDIT: u64 = 1_000_000_000;
/// Accounts per chunk. Chunks complete in order, so any account's existence implies that all earlier chunks are done.
const CHUNK: u32 = 4_096;

/// The asset of the accounts that an earlier run opened, or else the ledger's first.
pub async fn asset(node: &NodeClient) -> Result<Asset, Failure> {
    let (assets, mut of_accounts) = node.assets(&[&account(0)]).await?;
    let of_first_account = of_accounts.pop().flatten();
    Ok(of_first_account.or_else(|| assets.iter().next()).unwrap_or(Asset::NONE))
}

/// Opens and funds whichever of the accounts `0..accounts` are missing.
pub async fn run(node: &NodeClient, accounts: u32, asset: Asset) -> Result<(), Failure> {
    let first = chunk_to_resume(node, accounts.div_ceil(CHUNK), asset).await? * CHUNK;
    let bar = progress_bar("account setup requests");
    bar.set_length(u64::from(accounts - first) * 2);
    for begin in (first..accounts).step_by(CHUNK as usize) {
        let chunk = begin..accounts.min(begin.saturating_add(CHUNK));
        for make in [open, credit] {
            let done = send_batch(node, chunk.clone(), |number| make(number, asset)).await;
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

/// A refused request uses up its id for good. In a ledger with assets, the setup of release 0.2.0 was refused under the
/// plain ids, so there the id also names the asset.
fn id(verb: &str, number: u32, asset: Asset) -> String {
    if asset.is_none() { format!("bench-{verb}-{number:07}") } else { format!("bench-{verb}-{asset}-{number:07}") }
}

/// Finds the last chunk that an earlier run started, by binary search. It may be incomplete, so setup resumes there.
async fn chunk_to_resume(node: &NodeClient, chunks: u32, asset: Asset) -> Result<u32, Failure> {
    let mut begun = 0;
    let mut not_begun = chunks;
    while begun + 1 < not_begun {
        let middle = begun.midpoint(not_begun);
        match node.find(open(middle * CHUNK, asset).id.as_str()).await {
            Ok(_) => begun = middle,
            Err(error) if error.code == codes::UNKNOWN_REQUEST => not_begun = middle,
            Err(error) => return Err(error.into()),
        }
    }
    Ok(begun)
}

/// Sends one request per account number as a single batch, and checks every outcome.
async fn send_batch(node: &NodeClient, numbers: Range<u32>, make: impl Fn(u32) -> Request) -> Result<(), Failure> {
    let mut many = Many::default();
    for number in numbers.clone() {
        assert!(many.push(&make(number).encode()), "a chunk is far smaller than a batch may be");
    }
    match node.write_many(many).await {
        Ok(results) => {
            for (number, result) in numbers.zip(results) {
                check(&make(number), RequestOutcome::of(result))?;
            }
            Ok(())
        }
        Err(error) => check(&make(numbers.start), error.into()),
    }
}

/// An account that already exists counts as success.
fn check(request: &Request, outcome: RequestOutcome) -> Result<(), Failure> {
    let (kind, code) = match outcome {
        RequestOutcome::Done => return Ok(()),
        RequestOutcome::Refused(code) if code == codes::ACCOUNT_EXISTS => return Ok(()),
        RequestOutcome::Refused(code) => (FailKind::Refused, code),
        RequestOutcome::Failed(kind, code) => (kind, code),
    };
    let message =
        format!("account setup failed: {} {}: {code}", crate::output::describe::verb(request.verb()), request.id);
    let hint = match kind {
        FailKind::Refused => {
            "a refusal is permanent for this id; benchmark a new cluster, such as one from bankctl dev up"
        }
        _ => "check bankctl status, then run it again to resume the setup",
    };
    Err(Failure::new(kind, &code, message).hint(hint))
}

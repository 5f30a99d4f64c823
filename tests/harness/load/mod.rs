//! Clients that write and read continuously through all nodes, and record a history.
//!
//! Each has one request in flight, and retries it with the same id until the outcome is known. Between writes it makes
//! linearizable and local reads.

mod transactions;

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use raftbank_api::{
    AccountPageReply, AccountQuery, AccountReply, AccountsReply, ApiError, Consistency, FailKind, Listing, NodeReply,
    NodeRequest, Query, StateQuery, Write, WriteOutcome, Written,
};
use raftbank_ledger::{Account, AccountState, Amount, Leg, Money, Operation, Original, Request, RequestId};
use raftbank_wire::client::NodeConnection;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tokio::task::JoinHandle;

use crate::cluster::Cluster;
pub use crate::history::{Attempt, Fate};
use crate::history::{History, Moment, Sight, View};

/// How long a client keeps retrying an unknown outcome after the load has been stopped.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);
/// The pause before a retry.
const PAUSE: Duration = Duration::from_millis(20);

/// The shape of a load.
#[derive(Clone, Debug)]
pub struct LoadPlan {
    /// The nodes' sockets. Client k starts at the k-th, and fails over when it gets no response.
    pub sockets: Vec<PathBuf>,
    /// The number of concurrent clients.
    pub clients: usize,
    /// Determines accounts and amounts.
    pub seed: u64,
    /// Accounts `a0`, `a1`, …
    pub accounts: usize,
    /// The largest amount. If it exceeds the balances, some transfers are refused.
    pub amount_max: u64,
    /// The prefix of all request ids.
    pub prefix: String,
    /// The timeout of one attempt.
    pub timeout: Duration,
    /// Also sends linked transfers, holds, captures, voids and refunds.
    pub mixed: bool,
    /// Half of the writes are transactions, which need feature level 3.
    pub transactions: bool,
    /// The probability of a read before each write.
    pub reads: f64,
    /// The pause after each acknowledged write.
    pub rest: Duration,
}

impl LoadPlan {
    /// Six clients of all nodes, on the four accounts of the default plan.
    pub fn new(cluster: &Cluster, prefix: impl Into<String>) -> Self {
        Self {
            sockets: cluster.sockets(),
            clients: 6,
            seed: 1,
            accounts: 4,
            amount_max: 10,
            prefix: prefix.into(),
            timeout: Duration::from_secs(3),
            mixed: true,
            transactions: false,
            reads: 0.3,
            rest: Duration::ZERO,
        }
    }
}

/// Nanoseconds since the first call in this process.
pub fn moment() -> Moment {
    static ORIGIN: OnceLock<Instant> = OnceLock::new();
    u64::try_from(ORIGIN.get_or_init(Instant::now).elapsed().as_nanos()).unwrap_or(u64::MAX)
}

/// A running load.
#[derive(Debug)]
pub struct Load {
    stopping: Arc<AtomicBool>,
    acknowledged: Arc<AtomicU64>,
    clients: Vec<JoinHandle<History>>,
}

impl Load {
    /// Starts all clients.
    pub fn start(plan: &LoadPlan) -> Self {
        let stopping = Arc::new(AtomicBool::new(false));
        let acknowledged = Arc::new(AtomicU64::new(0));
        let clients = (0..plan.clients)
            .map(|number| {
                let load_client = LoadClient {
                    rng: ChaCha8Rng::seed_from_u64(plan.seed.wrapping_mul(1_000_003).wrapping_add(number as u64)),
                    plan: plan.clone(),
                    number,
                    at: number % plan.sockets.len(),
                    client: None,
                    held: Vec::new(),
                    paid: None,
                    committed: Vec::new(),
                    stopping: Arc::clone(&stopping),
                    acknowledged: Arc::clone(&acknowledged),
                };
                tokio::spawn(load_client.run())
            })
            .collect();
        Self { stopping, acknowledged, clients }
    }

    /// The number of acknowledged writes so far.
    pub fn acknowledged(&self) -> u64 {
        self.acknowledged.load(Ordering::Relaxed)
    }

    /// Waits up to `limit` for `count` more acknowledgements. Returns whether they came.
    pub async fn progress(&self, count: u64, limit: Duration) -> bool {
        let goal = self.acknowledged() + count;
        let deadline = Instant::now() + limit;
        while self.acknowledged() < goal {
            if Instant::now() > deadline {
                return false;
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        true
    }

    /// Stops new requests, resolves unknown outcomes as far as possible, and returns the history.
    pub async fn finish(self) -> Result<History> {
        self.stopping.store(true, Ordering::Relaxed);
        let mut all = History::default();
        for client in self.clients {
            all.extend(client.await.context("a client of the load")?);
        }
        Ok(all)
    }
}

/// One client.
struct LoadClient {
    rng: ChaCha8Rng,
    plan: LoadPlan,
    number: usize,
    /// The index of its current node.
    at: usize,
    client: Option<NodeConnection>,
    /// Its holds that it has not tried to capture or void.
    held: Vec<RequestId>,
    /// Its last committed request, until it refunds it.
    paid: Option<Request>,
    /// Its first committed transactions.
    committed: Vec<Request>,
    stopping: Arc<AtomicBool>,
    acknowledged: Arc<AtomicU64>,
}

impl LoadClient {
    async fn run(mut self) -> History {
        let mut history = History::default();
        while !self.stopping.load(Ordering::Relaxed) {
            if self.rng.random_bool(self.plan.reads) {
                history.views.extend(self.read().await);
            }
            let id = format!("{}-{}-{}", self.plan.prefix, self.number, history.attempts.len());
            let attempt = match self.transfer(&id) {
                Ok(request) => self.submit(id, request).await,
                Err(error) => {
                    let now = moment();
                    Attempt { id, sent: now, known: now, tries: 0, fate: Fate::Surprise(format!("{error:#}")) }
                }
            };
            match attempt.fate {
                Fate::Acknowledged { .. } => {
                    self.acknowledged.fetch_add(1, Ordering::Relaxed);
                    if !self.plan.rest.is_zero() {
                        tokio::time::sleep(self.plan.rest).await;
                    }
                }
                // Avoid spinning while no node responds.
                _ => tokio::time::sleep(PAUSE).await,
            }
            history.attempts.push(attempt);
        }
        history
    }

    /// Reads at its current node. A failed read is not recorded.
    async fn read(&mut self) -> Option<View> {
        let client = self.client().await?;
        let timeout = self.plan.timeout;
        let sent = moment();
        let timeout_ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
        let local = self.rng.random_bool(0.3);
        let consistency = if local { Consistency::Local } else { Consistency::Linearizable };
        let query = if self.rng.random_bool(0.2) {
            Query::from(Listing::Page(AccountQuery { limit: u32::MAX, ..AccountQuery::default() }))
        } else {
            let account = format!("a{}", self.rng.random_range(0..self.plan.accounts));
            StateQuery::Account { account, with_metadata: false }.into()
        };
        let message = NodeRequest::read(query, consistency).within(timeout_ms);
        let (height, sight) = match client.call(&message, timeout + Duration::from_secs(1)).await {
            Ok(NodeReply::Account(AccountReply { balance: reply, .. })) => (reply.height, Sight::try_from(reply)),
            Ok(NodeReply::AccountPage(AccountPageReply { height, mut accounts, more: 0, .. })) => {
                // A page also lists a `world` that was never used, which has no balance.
                accounts.retain(|(name, state)| {
                    name != "world" || AccountState::decode(state).is_ok_and(|world| world.balance != 0)
                });
                (height, Sight::try_from(AccountsReply { height, accounts }))
            }
            _ => {
                self.fail_over();
                return None;
            }
        };
        let sight = sight.expect("a node sends canonical bytes");
        let node = self.at;
        let known = moment();
        Some(View { node, sent, known, linearizable: !local, height: Some(height), sight })
    }

    /// The connection, reopened if necessary.
    async fn client(&mut self) -> Option<NodeConnection> {
        if self.client.is_none() {
            self.client = NodeConnection::connect(&self.plan.sockets[self.at], self.plan.timeout).await.ok();
            if self.client.is_none() {
                self.fail_over();
            }
        }
        self.client.clone()
    }

    fn transfer(&mut self, id: &str) -> Result<Request> {
        let accounts = self.plan.accounts;
        let from = self.rng.random_range(0..accounts);
        let to = (from + self.rng.random_range(1..accounts)) % accounts;
        let amount = self.rng.random_range(1..=self.plan.amount_max);
        let from = format!("a{from}");
        let to = format!("a{to}");
        if self.plan.transactions && self.rng.random_bool(0.5) {
            return self.transaction(id, &from, &to);
        }
        let kind = if self.plan.mixed { self.rng.random_range(0..10) } else { 9 };
        let mut request = transfer(id, &from, &to, amount)?;
        let from = Account::parse(&from)?;
        let to = Account::parse(&to)?;
        let amount = money(amount)?;
        let memo = String::new();
        request.operation = match kind {
            0 => {
                let back = Leg { from: to.clone(), to: from.clone(), amount: money(1)?, memo: String::new() };
                Operation::Linked { legs: vec![Leg { from, to, amount, memo }, back] }
            }
            1 | 2 => {
                self.held.push(request.id.clone());
                // Small and short, so that most other transfers succeed.
                let amount = money(amount.amount.get().div_ceil(10))?;
                let timeout_ms = self.rng.random_range(1..3_000);
                Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes: false }
            }
            3 | 4 if !self.held.is_empty() => {
                let pending = self.held.swap_remove(self.rng.random_range(0..self.held.len()));
                if kind == 3 {
                    Operation::Post { pending, amount: None, memo: String::new() }
                } else {
                    Operation::Void { pending }
                }
            }
            5 => match self.paid.take() {
                Some(Request { id, date, operation, .. }) => {
                    let Operation::Transfer { amount, .. } = operation else { return Ok(request) };
                    let original = Box::new(Original { metadata: Default::default(), id, date, operation });
                    Operation::Reverse { original, amount: Some(amount), memo }
                }
                None => return Ok(request),
            },
            _ => return Ok(request),
        };
        Ok(request)
    }

    async fn submit(&mut self, id: String, request: Request) -> Attempt {
        let sent = moment();
        let mut attempt = Attempt { id, sent, known: sent, tries: 0, fate: Fate::Unknown };
        let mut draining_since = None;
        loop {
            attempt.tries += 1;
            let fate = self.try_once(&request).await;
            attempt.known = moment();
            match fate {
                // "Not executed" covers only this attempt; an earlier one may still be in flight.
                Fate::NotExecuted if attempt.tries > 1 => {}
                Fate::Unknown => {}
                fate => {
                    if matches!(&fate, Fate::Acknowledged { outcome, .. } if outcome == "committed") {
                        if request.transaction().is_some() && self.committed.len() < transactions::REMEMBERED_MAX {
                            self.committed.push(request.clone());
                        }
                        self.paid = Some(request);
                    }
                    attempt.fate = fate;
                    return attempt;
                }
            }
            if self.stopping.load(Ordering::Relaxed)
                && draining_since.get_or_insert_with(Instant::now).elapsed() > DRAIN_TIMEOUT
            {
                return attempt;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn try_once(&mut self, request: &Request) -> Fate {
        let Some(client) = self.client().await else { return Fate::NotExecuted };
        let fate = write(&client, request, self.plan.timeout).await;
        if matches!(fate, Fate::Unknown | Fate::NotExecuted) {
            self.fail_over();
        }
        fate
    }

    fn fail_over(&mut self) {
        self.client = None;
        self.at = (self.at + 1) % self.plan.sockets.len();
    }
}

fn money(units: u64) -> Result<Money> {
    Ok(Amount::new(units)?.into())
}

/// Builds a transfer request.
pub fn transfer(id: &str, from: &str, to: &str, amount: u64) -> Result<Request> {
    let operation = Operation::Transfer {
        from: Account::parse(from)?,
        to: Account::parse(to)?,
        amount: money(amount)?,
        memo: String::new(),
    };
    Ok(Request::new(RequestId::parse(id)?, operation)?)
}

/// Sends a request once, and classifies the response.
pub async fn write(client: &NodeConnection, request: &Request, timeout: Duration) -> Fate {
    let timeout_ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
    let message = NodeRequest::from(Write::one(request.encode())).within(timeout_ms);
    // The node responds at its deadline, so allow time for that response to arrive.
    match client.call(&message, timeout + Duration::from_secs(1)).await {
        Ok(NodeReply::Written(Written { outcome, height, index, duplicate })) => {
            let outcome = match outcome {
                WriteOutcome::Committed => "committed".to_owned(),
                WriteOutcome::Refused { code, .. } => code,
            };
            Fate::Acknowledged { height, index, outcome, duplicate }
        }
        Ok(NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. })) => Fate::NotExecuted,
        Ok(NodeReply::Failed(ApiError { kind: FailKind::Unknown, .. })) => Fate::Unknown,
        Ok(other) => Fate::Surprise(format!("{other:?}")),
        Err(error) if error.not_sent() => Fate::NotExecuted,
        Err(_) => Fate::Unknown,
    }
}

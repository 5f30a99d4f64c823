//! Linearizable reads (Raft thesis §6.4): a read is answered from a state at least as new as the commit index that the
//! leader had after the read arrived, and only if the leader still led then.

use std::collections::{BTreeMap, VecDeque};

use raftbank_api::REPLY_BYTES_MAX;
use raftbank_api::{AccountsReply, BalanceReply, FailKind, KEYS_ROWS_MAX, KeysReply, NodeReply, ValueReply};
use raftbank_consensus::{BarrierId, Index, Input};

use super::Node;
use super::answers::failed;
use super::calls::CallId;
use super::kind::{Kind, Read};

/// Barriers in flight at a time; reads that arrive meanwhile share the next one. Those of one turn share one anyway.
const BARRIERS_MAX: usize = 4;

/// More accounts than this never fit into one reply, as a row has over 40 bytes. Only 0.2.0 clients ask for that.
const ACCOUNTS_LISTED_MAX: usize = REPLY_BYTES_MAX as usize / 40;
/// Such replies are built on the node's own thread, so their rate is limited.
const ACCOUNTS_LISTED_PER_SECOND: usize = 1_000_000;

/// Reads that wait at a leader.
#[derive(Debug, Default)]
pub(super) struct Reads {
    /// For the next barrier.
    waiting: Vec<CallId>,
    asked: BTreeMap<BarrierId, Vec<CallId>>,
    /// Confirmed, for the state to reach the index.
    ready: VecDeque<(Index, Vec<CallId>)>,
    last: BarrierId,
    /// The current second of the monotonic clock, and how many accounts were listed in it.
    listed: (u64, usize),
}

impl Reads {
    pub fn add(&mut self, id: CallId) {
        self.waiting.push(id);
    }

    /// One barrier for all reads that wait.
    pub fn ask(&mut self) -> Option<Input> {
        if self.waiting.is_empty() || self.asked.len() >= BARRIERS_MAX {
            return None;
        }
        self.last += 1;
        self.asked.insert(self.last, std::mem::take(&mut self.waiting));
        Some(Input::ReadBarrier(self.last))
    }

    /// A majority has confirmed a barrier: its reads may be answered from any state that includes this index.
    pub fn confirmed(&mut self, id: BarrierId, index: Index) {
        self.ready.extend(self.asked.remove(&id).map(|calls| (index, calls)));
    }

    /// A barrier is refused: returns the reads that need another one.
    pub fn refused(&mut self, id: BarrierId) -> Vec<CallId> {
        self.asked.remove(&id).unwrap_or_default()
    }

    /// Reads that the state can answer.
    fn served(&mut self, applied: Index) -> Option<Vec<CallId>> {
        self.ready.front().filter(|(index, _)| *index <= applied)?;
        self.ready.pop_front().map(|(_, calls)| calls)
    }

    /// This node leads no more. Returns all reads that wait.
    pub fn give_up(&mut self) -> Vec<CallId> {
        let asked = std::mem::take(&mut self.asked).into_values();
        let ready = self.ready.drain(..).map(|(_, calls)| calls);
        ready.chain(asked).chain([std::mem::take(&mut self.waiting)]).flatten().collect()
    }
}

impl Node {
    /// Answers the confirmed reads whose index the state has reached.
    pub(super) fn serve_reads(&mut self) {
        while let Some(calls) = self.reads.served(self.chain.applied()) {
            for id in calls {
                // Its deadline may have passed.
                if let Some(Kind::Read(read)) = self.calls.get(id).map(|call| &call.kind) {
                    let reply = self.read(&read.clone(), false);
                    self.calls.finish(id, reply, &mut self.cx);
                }
            }
        }
    }

    /// Refuses a read whose reply cannot fit. A follower checks this too, because such a read crashes a 0.2.0 leader.
    pub(super) fn too_long(&self, read: &Read) -> Option<NodeReply> {
        (matches!(read, Read::Accounts) && self.chain.state().account_count() > ACCOUNTS_LISTED_MAX).then(|| {
            let message = "the accounts do not fit in one response; upgrade the client to read them in pages";
            failed(FailKind::Internal, "reply_too_long", message)
        })
    }

    /// Answers from the applied state.
    pub(super) fn read(&mut self, read: &Read, local: bool) -> NodeReply {
        if let Some(refusal) = self.too_long(read) {
            return refusal;
        }
        let (state, height) = (self.chain.state(), self.chain.height());
        match read {
            Read::Balance(account) => match state.account(account) {
                Some(now) => {
                    let (held, pending) = (state.pendings().held(account), self.calls.moved(account));
                    NodeReply::Balance(BalanceReply {
                        account: account.to_string(),
                        state: now.encode(),
                        held,
                        pending,
                        height,
                        local,
                    })
                }
                None => {
                    let message = match account.is_world() {
                        true => format!("account {account} does not exist; each asset has its own, such as world:EUR"),
                        false => format!("account {account} does not exist; open it first"),
                    };
                    failed(FailKind::Refused, "unknown_account", &message)
                }
            },
            Read::Accounts => {
                let (second, (counted, listed)) = (self.cx.now_ms() / 1_000, self.reads.listed);
                let listed = state.account_count() + if second == counted { listed } else { 0 };
                if listed > ACCOUNTS_LISTED_PER_SECOND {
                    return failed(
                        FailKind::NotExecuted,
                        "overloaded",
                        "too many account listings are in progress; retry shortly",
                    );
                }
                self.reads.listed = (second, listed);
                let accounts = state.accounts().filter(|row| row.1.balance != 0 || !planted!(AccountsDropRow));
                let accounts = accounts.map(|(account, state)| (account.as_str().to_owned(), state.encode())).collect();
                NodeReply::Accounts(AccountsReply { height, accounts })
            }
            Read::Get(key) => match state.value(key) {
                Some(value) => NodeReply::Value(ValueReply { key: key.clone(), value: value.to_vec(), height }),
                None => failed(FailKind::Refused, "unknown_key", "no value is stored under this key"),
            },
            Read::Keys(prefix, after) => {
                let mut values = state.values_under(prefix, after.as_deref());
                let page = values.by_ref().take(KEYS_ROWS_MAX);
                let keys: Vec<_> = page.map(|(key, value)| (key.to_vec(), value.len() as u64)).collect();
                let next = values.next().and(keys.last()).map(|(key, _)| key.clone());
                NodeReply::Keys(KeysReply { height, keys, next })
            }
            Read::Leads(node) => NodeReply::Leads { node: node.to_string(), term: self.office.term() },
        }
    }
}

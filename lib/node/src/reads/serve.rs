//! Answers reads from the applied state, once that is as recent as they ask.

use raftbank_api::{
    AccountReply, ApiError, BalanceReply, Consistency, FailKind, KEYS_ROWS_MAX, KeysReply, NodeReply, ReadIndexReply,
    StateQuery, ValueReply,
};
use raftbank_ledger::{Account, Balance};

use crate::context::failed;
use crate::node::Node;
use crate::requests::kind::{LocalRead, Read, RequestKind};
use crate::requests::parse::{ParsedRequest, parse_account};
use crate::requests::tracked::{Origin, Ticket};

/// What is known about the state from which a read is answered.
#[derive(Clone, Copy, Debug)]
enum Basis {
    /// No quorum has confirmed it, so it may be stale.
    Local,
    /// It has reached a read index.
    Confirmed,
    /// It is exactly at the read index, at which the leader had this much in flight for the account that is read.
    AtReadIndex { pending: Balance },
}

impl Node {
    /// Answers a client's read at once if the state is recent enough for it. Otherwise it waits for a read index.
    pub(crate) fn begin_read(&mut self, token: u64, read: LocalRead, consistency: Consistency, timeout_ms: u32) {
        if consistency.needs_quorum(self.chain.height()) {
            let parsed = ParsedRequest::read(Read::Local(read), timeout_ms);
            return self.admit(parsed, Origin::Client { token });
        }
        let basis = if consistency == Consistency::Local { Basis::Local } else { Basis::Confirmed };
        if let Some(reply) = self.answer(token, read, basis) {
            self.cx.reply(token, reply);
        }
    }

    /// Serves the reads whose index has been applied.
    pub(crate) fn serve_reads(&mut self) {
        while let Some(tickets) = self.reads.next_ready(self.chain.applied()) {
            for ticket in tickets {
                self.serve_read(ticket, Basis::Confirmed);
            }
        }
        let height = self.chain.height();
        for (ticket, index) in self.tracker.caught_up(height) {
            // The leader sees the writes of all nodes, but a later block may contain those that it counted as pending.
            let is_exact = index.height == height;
            let basis = if is_exact { Basis::AtReadIndex { pending: index.pending } } else { Basis::Confirmed };
            self.serve_read(ticket, basis);
        }
    }

    fn serve_read(&mut self, ticket: Ticket, basis: Basis) {
        // Its deadline may have passed.
        let Some(tracked) = self.tracker.get(ticket) else { return };
        let RequestKind::Read(read) = &tracked.kind else { return };
        let origin = tracked.origin;
        let reply = match read.clone() {
            Read::Local(read) => {
                let Origin::Client { token } = origin else { unreachable!("only the read index is forwarded") };
                let Some(reply) = self.answer(token, read, basis) else { return self.tracker.hand_over(ticket) };
                reply
            }
            Read::Index(account) => {
                let pending = account.map_or(0, |account| self.tracker.pending(&account));
                // The follower waits to apply this height.
                if let Origin::Peer { peer, .. } = origin {
                    self.announce_commit(peer);
                }
                NodeReply::ReadIndex(ReadIndexReply { height: self.chain.height(), pending })
            }
            Read::Status | Read::Members => {
                let mut status = self.status(false);
                status.consensus.report = Some(self.judge_members());
                NodeReply::Status(Box::new(status))
            }
            Read::Leads(node) => NodeReply::Leads { node: node.to_string(), term: self.leadership.term() },
        };
        self.tracker.finish(ticket, reply, &mut self.cx);
    }

    /// Returns `None` for a read that may need the archive, and therefore responds by itself.
    fn answer(&mut self, token: u64, read: LocalRead, basis: Basis) -> Option<NodeReply> {
        let query = match read {
            LocalRead::Query(query) => query,
            LocalRead::DryRun(run) => {
                self.begin_dry_run(token, run);
                return None;
            }
        };
        let height = self.chain.height();
        Some(match query {
            StateQuery::Height => NodeReply::Height(height),
            StateQuery::Account { account, .. } => {
                self.account(&account, basis).map_or_else(NodeReply::Failed, NodeReply::Account)
            }
            StateQuery::Get(key) => match self.chain.state().value(&key) {
                Some(value) => NodeReply::Value(ValueReply { value: value.to_vec(), key, height }),
                None => failed(FailKind::Refused, "unknown_key", "no value is stored under this key"),
            },
            StateQuery::Keys { prefix, after } => self.keys(&prefix, after.as_deref()),
            StateQuery::OpenHolds { accounts, needs_approval, after } => {
                self.list_holds(&accounts, needs_approval, after)
            }
            StateQuery::ExpiredHolds { after, until_ms } => self.expired_holds(after, until_ms),
            StateQuery::Settings { after } => self.settings(after.as_deref()),
            StateQuery::Ids(ids) => {
                self.query_ids(token, &ids);
                return None;
            }
        })
    }

    /// An account's metadata is not in the state, so the daemon adds it for the same height.
    fn account(&mut self, name: &str, basis: Basis) -> Result<AccountReply, ApiError> {
        let account = parse_account(name)?;
        let state = self.chain.state();
        let current = state.account(&account).ok_or_else(|| unknown_account(&account))?;
        let pending = match basis {
            Basis::AtReadIndex { pending } => pending,
            Basis::Local | Basis::Confirmed => self.tracker.pending(&account),
        };
        let balance = BalanceReply {
            account: account.to_string(),
            state: current.encode(),
            held: state.pendings().held(&account),
            pending,
            height: state.tip().height,
            local: matches!(basis, Basis::Local),
        };
        Ok(AccountReply { balance, is_frozen: state.is_frozen(&account), metadata: Vec::new() })
    }

    fn keys(&self, prefix: &[u8], after: Option<&[u8]>) -> NodeReply {
        let mut values = self.chain.state().values_under(prefix, after);
        let page = values.by_ref().take(KEYS_ROWS_MAX);
        let keys: Vec<_> = page.map(|(key, value)| (key.to_vec(), value.len() as u64)).collect();
        let next = values.next().and(keys.last()).map(|(key, _)| key.clone());
        NodeReply::Keys(KeysReply { height: self.chain.height(), keys, next })
    }
}

fn unknown_account(account: &Account) -> ApiError {
    let message = match account.is_world() {
        true => format!("account {account} does not exist; each asset has its own, such as world:EUR"),
        false => format!("account {account} does not exist; open it first"),
    };
    ApiError::new(FailKind::Refused, "unknown_account", message)
}

//! Serves balances, account listings and key-value reads from the applied state.

use raftbank_api::{AccountsReply, FailKind, KEYS_ROWS_MAX, KeysReply, NodeReply, REPLY_BYTES_MAX, ValueReply};

use crate::context::failed;
use crate::node::Node;
use crate::requests::kind::{Read, RequestKind};
use crate::requests::responses::{account_details, balance};
use crate::requests::tracked::Origin;

/// More accounts than this never fit into one response, as a row has over 40 bytes. Only 0.2.0 clients list them all.
const ACCOUNTS_LISTED_MAX: usize = REPLY_BYTES_MAX as usize / 40;
/// Such listings are built on the node's own thread, so their rate is limited.
const ACCOUNTS_LISTED_PER_SECOND: usize = 1_000_000;

impl Node {
    /// Serves the confirmed reads whose index has been applied.
    pub(crate) fn serve_reads(&mut self) {
        while let Some(tickets) = self.reads.next_ready(self.chain.applied()) {
            for ticket in tickets {
                // Its deadline may have passed.
                if let Some(RequestKind::Read(read)) = self.tracker.get(ticket).map(|tracked| &tracked.kind) {
                    let reply = self.read(&read.clone(), false);
                    let is_balance = matches!(reply, NodeReply::Balance(_));
                    // The follower may wait to apply this height.
                    if let Some(Origin::Peer { peer, .. }) = self.tracker.finish(ticket, reply, &mut self.cx)
                        && is_balance
                    {
                        self.announce_commit(peer);
                    }
                }
            }
        }
    }

    /// Refuses a read whose response cannot fit. A follower checks this too, because such a read crashes a 0.2.0
    /// leader.
    pub(crate) fn refuse_oversized(&self, read: &Read) -> Option<NodeReply> {
        (matches!(read, Read::Accounts) && self.chain.state().account_count() > ACCOUNTS_LISTED_MAX).then(|| {
            let message = "the accounts do not fit in one response; upgrade the client to read them in pages";
            failed(FailKind::Internal, "reply_too_long", message)
        })
    }

    /// Reads from the applied state.
    pub(crate) fn read(&mut self, read: &Read, local: bool) -> NodeReply {
        if let Some(refusal) = self.refuse_oversized(read) {
            return refusal;
        }
        let state = self.chain.state();
        let height = self.chain.height();
        match read {
            Read::Balance(account) => balance(state, account, self.tracker.pending(account), local)
                .map_or_else(NodeReply::Failed, NodeReply::Balance),
            Read::Account(account) => account_details(state, account, self.tracker.pending(account), local),
            Read::Accounts => {
                let second = self.cx.now_ms() / 1_000;
                let (counted, listed) = self.reads.listed;
                let listed = state.account_count() + if second == counted { listed } else { 0 };
                if listed > ACCOUNTS_LISTED_PER_SECOND {
                    return failed(
                        FailKind::NotExecuted,
                        "overloaded",
                        "too many account listings are in progress; retry shortly",
                    );
                }
                self.reads.listed = (second, listed);
                let accounts =
                    state.accounts().map(|(account, state)| (account.as_str().to_owned(), state.encode())).collect();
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
            Read::Status => NodeReply::Status(self.status()),
            Read::Members => NodeReply::LeaderReport(Some(Box::new(self.judge_members()))),
            Read::Leads(node) => NodeReply::Leads { node: node.to_string(), term: self.leadership.term() },
        }
    }
}

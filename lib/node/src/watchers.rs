//! Clients that are told what happens, as it happens.

use std::collections::BTreeMap;

use raftbank_api::{FailKind, Interest, NodeReply, WatchEvent};

use super::context::Context;
use super::{Action, Notice};

/// Most watchers of one node.
const WATCHERS_MAX: usize = 64;

#[derive(Debug, Default)]
pub(super) struct Watchers {
    tokens: BTreeMap<u64, Interest>,
}

impl Watchers {
    /// A client wants to know what happens; this is how things stand.
    pub fn add(&mut self, token: u64, interest: Interest, now: Vec<WatchEvent>, cx: &mut Context) {
        if self.tokens.len() >= WATCHERS_MAX {
            return cx.fail(
                token,
                FailKind::NotExecuted,
                "overloaded",
                "too many clients are already watching this node",
            );
        }
        self.tokens.insert(token, interest);
        cx.be_overheard(self.has(Interest::Messages));
        now.into_iter().for_each(|event| cx.act(Action::Reply { token, reply: NodeReply::Event(event), last: false }));
    }

    pub fn forget(&mut self, token: u64, cx: &mut Context) {
        self.tokens.remove(&token);
        cx.be_overheard(self.has(Interest::Messages));
    }

    fn has(&self, interest: Interest) -> bool {
        self.tokens.values().any(|of| *of == interest)
    }

    /// Somebody wants to know which balances a block has changed.
    pub fn want_balances(&self) -> bool {
        self.has(Interest::Balances)
    }

    /// A block was applied.
    pub fn committed(&self, block: &Notice, cx: &mut Context) {
        let Notice::Committed { height, hash, requests, balances } = block else { return };
        let (height, requests) = (*height, u32::try_from(*requests).unwrap_or(u32::MAX));
        let block = WatchEvent::Block { height, hash: hash.0, requests };
        self.tell_those(Interest::Blocks, &block, cx);
        if !self.want_balances() {
            return;
        }
        self.tell_those(Interest::Balances, &block, cx);
        for (account, _, after) in balances {
            let account = account.as_str().to_owned();
            self.tell_those(Interest::Balances, &WatchEvent::Balance { account, state: after.encode(), height }, cx);
        }
    }

    /// What this node has said to the others in this step.
    pub fn said(&self, cx: &mut Context) {
        for message in cx.take_said() {
            self.tell_those(Interest::Messages, &message, cx);
        }
    }

    /// Tells everybody.
    pub fn tell(&self, event: &WatchEvent, cx: &mut Context) {
        self.tokens.keys().for_each(|token| tell(*token, event, cx));
    }

    fn tell_those(&self, interest: Interest, event: &WatchEvent, cx: &mut Context) {
        self.tokens.iter().filter(|(_, of)| **of == interest).for_each(|(token, _)| tell(*token, event, cx));
    }
}

fn tell(token: u64, event: &WatchEvent, cx: &mut Context) {
    cx.act(Action::Reply { token, reply: NodeReply::Event(event.clone()), last: false });
}

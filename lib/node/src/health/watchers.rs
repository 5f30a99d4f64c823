//! Clients that subscribe to this node's events.

use std::collections::BTreeMap;

use raftbank_api::{FailKind, Interest, NodeReply, RelayConnection, WatchEvent};

use crate::action::{Action, Notice};
use crate::context::Context;

/// The most watchers of one node.
const WATCHERS_MAX: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct Watchers {
    tokens: BTreeMap<u64, Interest>,
}

impl Watchers {
    /// Adds a watcher, and sends it the events that describe the current state.
    pub fn add(&mut self, token: u64, interest: Interest, initial: Vec<WatchEvent>, cx: &mut Context) {
        if self.tokens.len() >= WATCHERS_MAX {
            return cx.fail(
                token,
                FailKind::NotExecuted,
                "overloaded",
                "too many clients are already watching this node",
            );
        }
        self.tokens.insert(token, interest);
        cx.set_tracing(self.has(Interest::Messages));
        for event in initial {
            cx.act(Action::Reply { token, reply: NodeReply::Event(event), last: false });
        }
    }

    pub fn forget(&mut self, token: u64, cx: &mut Context) {
        self.tokens.remove(&token);
        cx.set_tracing(self.has(Interest::Messages));
    }

    /// Ends the streams that report blocks with this error. Those about the node itself continue.
    pub fn end_block_streams(&mut self, code: &str, message: &str, cx: &mut Context) {
        for (token, interest) in self.tokens.clone() {
            if matches!(interest, Interest::Blocks | Interest::Balances) {
                self.tokens.remove(&token);
                cx.fail(token, FailKind::NotExecuted, code, message);
            }
        }
    }

    fn has(&self, interest: Interest) -> bool {
        self.tokens.values().any(|wanted| *wanted == interest)
    }

    pub fn wants_balances(&self) -> bool {
        self.has(Interest::Balances)
    }

    /// Publishes an applied block.
    pub fn committed(&self, block: &Notice, cx: &mut Context) {
        let Notice::Committed { height, hash, requests, balances, .. } = block else { return };
        let height = *height;
        let requests = u32::try_from(*requests).unwrap_or(u32::MAX);
        let block = WatchEvent::Block { height, hash: hash.0, requests };
        self.publish(Interest::Blocks, &block, cx);
        if !self.wants_balances() {
            return;
        }
        self.publish(Interest::Balances, &block, cx);
        for (account, _, after) in balances {
            let account = account.as_str().to_owned();
            self.publish(Interest::Balances, &WatchEvent::Balance { account, state: after.encode(), height }, cx);
        }
    }

    /// Publishes the messages that this node has sent in this step.
    pub fn publish_trace(&self, cx: &mut Context) {
        for message in cx.take_trace() {
            self.publish(Interest::Messages, &message, cx);
        }
    }

    /// Sends an event to every watcher, whatever its interest.
    pub fn broadcast(&self, event: &WatchEvent, cx: &mut Context) {
        for token in self.tokens.keys() {
            send(*token, event, cx);
        }
    }

    fn publish(&self, interest: Interest, event: &WatchEvent, cx: &mut Context) {
        for (token, _) in self.tokens.iter().filter(|(_, wanted)| **wanted == interest) {
            send(*token, event, cx);
        }
    }
}

fn send(token: u64, event: &WatchEvent, cx: &mut Context) {
    cx.act(Action::Reply { token, reply: NodeReply::Event(event.clone()), last: false });
}

pub(crate) fn relay_event(RelayConnection { address, connected, .. }: &RelayConnection) -> WatchEvent {
    WatchEvent::Relay { address: address.clone(), connected: *connected }
}

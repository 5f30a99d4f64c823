//! An administrator revokes one secret after another, while gateways that have heard of nothing write at any node.
//!
//! - **A revocation is final**: a write that is sent after the revocation of its secret was acknowledged is never
//!   recorded.
//! - A write is **refused** for its secret only if that is revoked.

use std::collections::BTreeMap;

use raftbank_api::settings::{REVOKED_PREFIX, SETTING_EXISTS};
use raftbank_api::{Many, NodeReply, NodeRequest, Write, WriteOutcome, Written};
use raftbank_ledger::{Operation, Outcome, Request, RequestId};

use super::answers::Writes;
use super::event::Event;
use super::pipeline::CONTESTANT;
use super::world::World;
use crate::rules::{Violation, violated};
use crate::simulators::kernel::Simulation;

/// The client number of the administrator and the gateways.
pub const GATEWAY: usize = CONTESTANT - 1;
/// Long enough to outlast many a partition.
const TIMEOUT_MS: u32 = 2_000;

/// The secrets of one run, which are numbered.
#[derive(Debug, Default)]
pub struct Revocations {
    /// Every lower secret has an acknowledged revocation.
    newest: u64,
    /// The secret of each attempt to revoke one.
    attempts: BTreeMap<RequestId, u64>,
    /// The secret of each write, and whether its revocation was acknowledged when it was sent.
    writes: BTreeMap<RequestId, (u64, bool)>,
}

impl Revocations {
    /// Two seeds in five have them.
    pub fn draw(seed: u64) -> Option<Self> {
        matches!(seed % 5, 0 | 2).then(Self::default)
    }
}

fn key(secret: u64) -> Vec<u8> {
    format!("{REVOKED_PREFIX}{secret}").into_bytes()
}

fn put(id: &RequestId, key: Vec<u8>) -> Vec<u8> {
    Request::new(id.clone(), Operation::Put { key, value: Vec::new() }).expect("the key is short").encode()
}

impl World {
    /// Sends a revocation or a write to any node.
    pub(super) fn use_secret(&mut self) {
        let nodes = self.ids();
        let Some(revocations) = self.revocations.as_mut().filter(|_| !self.resting) else { return };
        let rng = &mut self.kernel.rng;
        let node = rng.pick(&nodes);
        let number = revocations.attempts.len() + revocations.writes.len();
        let id = RequestId::parse(&format!("secret-{number}")).expect("an id");
        let by = "root".to_owned();
        let request = if rng.chance(200) {
            revocations.attempts.insert(id.clone(), revocations.newest);
            NodeRequest::from(Write { by, ..Write::one(put(&id, key(revocations.newest))) }).within(TIMEOUT_MS)
        } else {
            let secret = revocations.newest.saturating_sub(rng.below(2));
            revocations.writes.insert(id.clone(), (secret, secret < revocations.newest));
            let request = put(&id, b"used".to_vec());
            let write = if rng.chance(300) {
                let mut many = Many::default();
                many.push(&request);
                Write::many(many.into_bytes())
            } else {
                Write::one(request)
            };
            NodeRequest::from(Write { by, with_details: true, unless: Some(key(secret)), ..write }).within(TIMEOUT_MS)
        };
        let pause_us = rng.range(10_000, 150_000);
        let epoch = self.machine(node).epoch;
        self.later(20, Event::Request { node, epoch, client: GATEWAY, copy: 0, request });
        self.later(pause_us, Event::Secret);
    }

    /// Handles the response to one of those.
    pub(super) fn secret_answered(&mut self, asked: &Writes, reply: &NodeReply) -> Result<(), Violation> {
        let (Some(revocations), [(id, _)]) = (self.revocations.as_mut(), &asked[..]) else { return Ok(()) };
        match reply {
            NodeReply::Written(Written { outcome: WriteOutcome::Committed, .. }) => {
                if let Some(secret) = revocations.attempts.get(id) {
                    revocations.newest = revocations.newest.max(secret + 1);
                    self.counts.revoked += 1;
                }
            }
            NodeReply::Failed(error) if error.code == SETTING_EXISTS && self.liar.is_none() => {
                let (secret, _) = revocations.writes[id];
                let mut attempts = revocations.attempts.iter().filter(|(_, revoked)| **revoked == secret);
                let recorded = &self.blocks.recorded;
                if !attempts.any(|(id, _)| recorded.get(id).is_some_and(|entry| entry.outcome == Outcome::Committed)) {
                    violated!("{id} is refused, and its secret {secret} is not revoked");
                }
                self.counts.revoked_writes += 1;
            }
            _ => {}
        }
        Ok(())
    }

    /// Checks the committed chain.
    pub(super) fn check_revocations(&self) -> Result<(), Violation> {
        for (id, (secret, was_revoked)) in self.revocations.iter().flat_map(|revocations| &revocations.writes) {
            if *was_revoked && self.blocks.recorded.contains_key(id) {
                violated!("{id} is recorded, and was sent after its secret {secret} had been revoked");
            }
        }
        Ok(())
    }
}

//! Lists the requests that wait at this node, for `bankctl queue`.

use raftbank_api::{NodeReply, QUEUE_ROWS_MAX, QueuePlace, QueueReply, QueueRow, QueuedRequest, StateQuery, unpack};

use crate::context::Context;
use crate::node::Node;
use crate::requests::kind::{LocalRead, Read, RequestKind};
use crate::requests::tracked::{Origin, Stage, TrackedRequest};

/// The most bytes of requests in one response, not counting the last request.
const BYTES_MAX: usize = 4 << 20;

impl Node {
    /// Lists the tracked requests, oldest first.
    pub(crate) fn queue_status(&self) -> NodeReply {
        let mut rows = Vec::new();
        let mut bytes = 0;
        let mut total = 0;
        for tracked in self.tracker.all() {
            let Some(place) = wire_stage(tracked, &self.cx) else { continue };
            total += tracked.kind.count().max(1) as u64;
            let room = if bytes < BYTES_MAX { QUEUE_ROWS_MAX - rows.len() } else { 0 };
            let asked_at = match tracked.origin {
                Origin::Peer { peer, .. } => self.cx.name(peer),
                Origin::Client { .. } | Origin::Internal => self.cx.name(self.cx.id()),
            };
            for request in requests(&tracked.kind, room) {
                let place = place.clone();
                let asked_at = asked_at.to_owned();
                rows.push(QueueRow { request, asked_at, place, waited_ms: self.cx.since_ms(tracked.received_ms) });
            }
            bytes += if room > 0 { tracked.bytes } else { 0 };
        }
        let node = self.cx.name(self.cx.id()).to_owned();
        NodeReply::Queue(QueueReply { node, leader: self.leader_name(), total, rows })
    }
}

/// Returns `None` for a declined request, which fails at the next tick.
fn wire_stage(tracked: &TrackedRequest, cx: &Context) -> Option<QueuePlace> {
    match tracked.stage {
        Stage::Declined { .. } => None,
        Stage::Waiting => Some(QueuePlace::Waiting),
        Stage::Forwarded { to, .. } => Some(QueuePlace::Forwarded { to: cx.name(to).to_owned() }),
        Stage::Queued => Some(QueuePlace::Queued),
        Stage::InBlock => Some(QueuePlace::InBlock),
    }
}

/// Returns at most `room` rows for a request: one for each write of a batch.
fn requests(kind: &RequestKind, room: usize) -> Vec<QueuedRequest> {
    let row = match kind {
        _ if room == 0 => return Vec::new(),
        RequestKind::Batch(batch) => {
            let requests = unpack(batch.packed()).unwrap_or_default().into_iter().take(room);
            return requests.map(|request| QueuedRequest::Write(request.to_vec())).collect();
        }
        RequestKind::Write { request, .. } => QueuedRequest::Write(request.encode()),
        RequestKind::Read(Read::Local(LocalRead::Query(query))) => QueuedRequest::Read(query.clone()),
        RequestKind::Read(Read::Index(Some(account))) => {
            QueuedRequest::Read(StateQuery::Account { account: account.to_string(), with_metadata: false })
        }
        RequestKind::Read(Read::Index(None) | Read::Local(LocalRead::DryRun(_))) => {
            QueuedRequest::Read(StateQuery::Height)
        }
        RequestKind::Read(Read::Status | Read::Members) => QueuedRequest::Status,
        RequestKind::Read(Read::Leads(node)) => QueuedRequest::Lead(node.to_string()),
    };
    vec![row]
}

//! Lists the requests that wait at this node, for `bankctl queue`.

use raftbank_api::{NodeReply, NodeRequest, QUEUE_ROWS_MAX, QueuePlace, QueueReply, QueueRow, unpack};

use crate::context::Context;
use crate::node::Node;
use crate::requests::kind::{Read, RequestKind};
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
            for request in requests(tracked, room, &self.cx) {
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
fn requests(tracked: &TrackedRequest, room: usize, cx: &Context) -> Vec<NodeRequest> {
    let left_ms = tracked.deadline_ms.saturating_sub(cx.now_ms());
    let timeout_ms = u32::try_from(left_ms).unwrap_or(u32::MAX);
    match &tracked.kind {
        _ if room == 0 => Vec::new(),
        RequestKind::Batch(batch) => {
            let requests = unpack(batch.packed()).unwrap_or_default().into_iter().take(room);
            let by = batch.author().map(ToString::to_string).unwrap_or_default();
            let write = |request: &[u8]| NodeRequest::Write { request: request.to_vec(), by: by.clone(), timeout_ms };
            requests.map(write).collect()
        }
        // Clients of level 1 decode this response too, and do not know `Finalize` or the later reads.
        RequestKind::Write { request, .. } if request.raises_level().is_some() => {
            vec![NodeRequest::Write { request: request.encode(), by: String::new(), timeout_ms }]
        }
        RequestKind::Read(Read::Status | Read::Members) => vec![NodeRequest::Status],
        kind => vec![kind.to_wire(timeout_ms)],
    }
}

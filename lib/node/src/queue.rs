//! What waits at this node, for people who want to know why nothing moves.

use raftbank_api::{NodeReply, NodeRequest, QUEUE_ROWS_MAX, QueuePlace, QueueReply, QueueRow, unpack};

use super::Node;
use super::calls::{Call, Origin, Place};
use super::context::Context;
use super::kind::Kind;

/// Most bytes of requests in an answer, but for the last one.
const BYTES_MAX: usize = 4 << 20;

impl Node {
    /// The oldest calls first.
    pub(super) fn queue(&self) -> NodeReply {
        let (mut rows, mut bytes, mut total) = (Vec::new(), 0, 0);
        for call in self.calls.all() {
            let Some(place) = place(call, &self.cx) else { continue };
            total += call.kind.count().max(1) as u64;
            let room = if bytes < BYTES_MAX { QUEUE_ROWS_MAX - rows.len() } else { 0 };
            let asked_at = match call.origin {
                Origin::Peer { peer, .. } => self.cx.name(peer),
                Origin::Client { .. } | Origin::Own => self.cx.name(self.cx.id()),
            };
            for request in requests(call, room, &self.cx) {
                let (place, asked_at) = (place.clone(), asked_at.to_owned());
                rows.push(QueueRow { request, asked_at, place, waited_ms: self.cx.since_ms(call.asked_ms) });
            }
            bytes += if room > 0 { call.bytes } else { 0 };
        }
        let node = self.cx.name(self.cx.id()).to_owned();
        NodeReply::Queue(QueueReply { node, leader: self.leader_name(), total, rows })
    }
}

/// None: it is answered with the next tick.
fn place(call: &Call, cx: &Context) -> Option<QueuePlace> {
    match call.place {
        Place::Declined { .. } => None,
        Place::Waiting => Some(QueuePlace::Waiting),
        Place::Forwarded { to, .. } => Some(QueuePlace::Forwarded { to: cx.name(to).to_owned() }),
        Place::Queued => Some(QueuePlace::Queued),
        Place::InBlock => Some(QueuePlace::InBlock),
    }
}

/// What was asked, at most so many; of a batch each request.
fn requests(call: &Call, room: usize, cx: &Context) -> Vec<NodeRequest> {
    let left_ms = call.deadline_ms.saturating_sub(cx.now_ms());
    let timeout_ms = u32::try_from(left_ms).unwrap_or(u32::MAX);
    match &call.kind {
        _ if room == 0 => Vec::new(),
        Kind::Many(many) => {
            let requests = unpack(many.packed()).unwrap_or_default().into_iter().take(room);
            let by = many.author().map(ToString::to_string).unwrap_or_default();
            let write = |request: &[u8]| NodeRequest::Write { request: request.to_vec(), by: by.clone(), timeout_ms };
            requests.map(write).collect()
        }
        // Clients of level 1 decode this answer too, and do not know `Finalize`.
        Kind::Write { request, .. } if request.raises_level().is_some() => {
            vec![NodeRequest::Write { request: request.encode(), by: String::new(), timeout_ms }]
        }
        kind => vec![kind.request(timeout_ms)],
    }
}

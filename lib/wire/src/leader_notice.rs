//! Keeps the clients of a node informed of whether it knows a leader, at no cost to their requests.
//!
//! The node's hello gives the current state, and a frame with a reserved id reports each change.

use std::convert::Infallible;
use std::future::pending;

use tokio::sync::watch;

use crate::envelope::MORE;
use crate::frame::Frame;
use crate::queue::Queue;

/// The id of a notice. Its body is one byte: 1 if the node now knows a leader, and otherwise 0.
pub const NOTICE_ID: u64 = u64::MAX;

/// Queues a notice for each change. Changes coalesce while the client's queue is full.
pub async fn send_changes(knows_leader: Option<watch::Receiver<bool>>, queue: &Queue) -> Infallible {
    let Some(mut knows_leader) = knows_leader else { return pending().await };
    while knows_leader.changed().await.is_ok() {
        let body = vec![u8::from(*knows_leader.borrow_and_update())];
        let queued = queue.push_wait(Frame::numbered(NOTICE_ID, MORE, body)).await;
        if queued.is_err() {
            break;
        }
    }
    pending().await
}

//! The state behind `/v1/events`: the [`Feed`] follows the nodes and caches the events of recent blocks. The handler is in
//! `api::events`.

mod block;
mod body;
pub(crate) mod cursor;
mod failures;
mod feed;
mod holds;
mod shares;

pub(crate) use block::Events;
pub use body::EventBody;
pub use feed::Feed;

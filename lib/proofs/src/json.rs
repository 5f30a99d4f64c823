//! The canonical JSON of requests and blocks. It contains every hashed field.

mod attestation;
mod block;
mod read;
mod transaction;
mod write;

pub(crate) use self::block::parse_block_with;
pub use self::block::{block_json, parse_block};
pub use self::read::parse_entry;
pub(crate) use self::read::parse_value;
pub use self::write::{entry_json, request_json};

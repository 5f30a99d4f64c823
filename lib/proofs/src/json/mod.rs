//! The canonical JSON of requests and blocks. It contains every hashed field.

mod attestation;
mod block;
mod movement;
mod read;
mod transaction;
mod write;

pub use self::block::{block_json, parse_block};
pub(crate) use self::block::{parse_block_with, parse_exported};
pub use self::movement::movement_json;
pub(crate) use self::movement::parse_movement;
pub use self::read::parse_entry;
pub(crate) use self::read::parse_value;
pub use self::write::{entry_json, request_json};

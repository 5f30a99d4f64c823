//! A backup is a directory of numbered increments. Each holds the blocks since the one before, a keys file, a signed
//! checkpoint and a manifest with checksums. It is written as `partial/` and renamed when complete, and never changes
//! afterwards. One directory can hold several backups. `docs/reference/formats.md` specifies the files.
#![forbid(unsafe_code)]

mod chain;
mod chunk;
mod directory;
mod end;
mod error;
mod listing;
mod manifest;
mod partial;
mod prune;
mod set;
mod survey;
#[cfg(test)]
mod tests;
mod writer;

pub use chain::Tip;
pub use directory::{Backup, Increment};
pub use end::End;
pub use error::Error;
pub use manifest::Manifest;
pub use prune::{Surplus, mark_damaged, prune, surplus, verify_kept};
pub use set::{backups, claimed_height};
pub use survey::{Mark, Survey};
pub use writer::{CHUNK_BYTES, Writer};

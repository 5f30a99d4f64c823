//! Files and the wall clock, for the programs and the libraries that do I/O. The deterministic crates must not depend
//! on this one.
//!
//! The file and time functions are not generic, so each is compiled once.
#![forbid(unsafe_code)]

pub mod file;
pub mod generated;
mod skip;
#[cfg(feature = "linux")]
pub mod stream;
#[cfg(feature = "linux")]
pub mod terminal;
pub mod time;
#[cfg(any(test, feature = "write"))]
pub mod write;
pub mod zone;

pub use skip::skipped;

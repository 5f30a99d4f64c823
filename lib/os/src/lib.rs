//! Files and the wall clock, for the programs and the libraries that do I/O. The deterministic crates must not depend
//! on this one.
//!
//! Nothing here is generic, so each function is compiled once.
#![forbid(unsafe_code)]

pub mod file;
pub mod time;
#[cfg(any(test, feature = "write"))]
pub mod write;

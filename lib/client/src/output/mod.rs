//! Formats answers for people and programs: JSON bodies, accounting exports and safe text. No other module of this
//! crate depends on it.

pub mod bodies;
pub mod journal;
pub(crate) mod json_writer;
pub mod text;

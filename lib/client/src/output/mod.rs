//! Formats answers for people and programs: JSON bodies, accounting exports and safe text.

pub mod bodies;
pub mod journal;
pub(crate) mod json_writer;
pub mod payment;
pub mod text;
pub mod words;

//! Parses what users and applications write: names, amounts, dates and the JSON of a transaction. Invalid input is a
//! usage error, and is never sent to a node.

pub(crate) mod json;
pub mod money;
pub(crate) mod names;
pub(crate) mod request;
pub(crate) mod steps;
pub mod when;

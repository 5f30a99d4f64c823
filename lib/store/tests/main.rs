//! The store from outside, all in one program.
#![allow(clippy::unwrap_used)]

mod common;
mod conformance;
mod damage;
mod folder;
mod late;
mod power;
mod process;
mod read_errors;
mod starts;

//! End-to-end tests of the shipped programs, as real processes.
#![allow(clippy::unwrap_used)]

mod backup;
mod cli;
mod cluster;
mod daemon;
mod http;
mod payments;
mod project;
mod proofs;
mod relay;
mod released;
mod reports;
mod storage;
mod web_ui;

//! The store's integration tests, in one binary.
#![allow(clippy::unwrap_used)]

mod adoption;
mod aged;
mod common;
mod compression;
mod conformance;
mod conversion;
mod corruption;
mod data_dir;
mod disk;
mod full_disk;
mod huge_pages;
mod lag;
mod late_failures;
mod power_cuts;
mod process;
mod progress;
mod ranges;
mod read_errors;
mod rebuilds;
mod repairs;
mod restarts;
mod sparse;
mod start_cost;
mod steps;
mod syscalls;

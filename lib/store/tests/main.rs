//! The store from outside, all in one program.
#![allow(clippy::unwrap_used)]

mod aged;
mod common;
mod conformance;
mod conversion;
mod damage;
mod disk;
mod folder;
mod full_disk;
mod lag;
mod late;
mod power;
mod process;
mod progress;
mod ranges;
mod read_errors;
mod rebuilds;
mod start_cost;
mod starts;
mod steps;
mod syscalls;

//! The commands, with one module for each group of `bankctl --help`. Within a group, each command's file holds its
//! arguments, its help text and its implementation. Only the shell is elsewhere, because it runs the others.

pub mod accounts;
pub mod cluster;
pub mod development;
pub mod faults;
pub mod history;
pub mod holds;
pub mod proofs;

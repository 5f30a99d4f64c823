//! End-to-end tests of `bankctl`'s output and exit codes.
#![allow(clippy::unwrap_used)]

mod cluster;
mod json_errors;
mod long_input;
mod standard_output;
mod vectors;

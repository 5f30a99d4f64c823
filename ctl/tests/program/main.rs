//! `bankctl` as a program: what it prints, and how it ends.
#![allow(clippy::unwrap_used)]

mod json_errors;
mod long_input;
mod standard_output;
mod vectors;

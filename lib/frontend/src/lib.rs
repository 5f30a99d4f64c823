//! What `bankctl` and the gateway share and nobody else needs. Unlike `lib/client`, this crate may change in any release.
#![forbid(unsafe_code)]

pub mod availability;
pub mod faults;
pub mod members;
pub mod payment;
pub mod replacement;
pub mod supervisor;
pub mod turnover;
pub mod words;

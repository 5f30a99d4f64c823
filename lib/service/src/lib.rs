//! Infrastructure shared by the daemons: configuration, logging, signals, exit codes, and systemd notifications and
//! watchdog.
#![forbid(unsafe_code)]

pub mod config;
pub mod disk;
mod failure;
mod journal;
pub mod log;
mod log_queue;
pub mod notify;
pub mod output;
pub mod paths;
mod repeats;
pub mod signals;
pub mod watchdog;

pub use disk::user_name;
pub use failure::{EXIT_CORRUPT, EXIT_DISK, EXIT_INTERNAL, EXIT_USAGE, Failure};
pub use output::exit;

//! The files that make a machine a member. `raftbankd` creates the data directory, and `bankctl` sets up the machine
//! around it, so both need the [configuration](config), the [layout](data_dir) of that directory, the record of an
//! unfinished [job], and the machine's [history].

pub mod config;
pub mod data_dir;
pub mod history;
pub mod job;

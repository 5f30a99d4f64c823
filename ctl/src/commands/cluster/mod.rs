//! Cluster: the commands that an operator uses to install, watch, change, back up and repair a cluster.

pub mod asset;
pub mod backup;
pub mod debug;
pub mod deployment;
pub mod diff;
pub mod doctor;
pub mod import;
pub mod lead;
pub mod member;
pub mod queue;
pub mod restore;
pub mod status;
pub mod upgrade;
pub mod verify;
pub mod watch;

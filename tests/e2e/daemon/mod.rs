//! `raftbankd` as a process: startup, signals, logs, supervision and failing disks.

mod cluster;
mod disks;
mod fixture;
mod full_member;
mod interrupted_tools;
mod journal;
mod logs;
mod mount;
mod offline_tools;
mod operations;
mod refusals;
mod supervision;
mod units;

//! `raftbank-relayd`. Except in `list`, `other_version` and `repairs`, the tests play the nodes and the operator.

mod admission;
mod fault_merging;
mod fixture;
mod forwarding;
mod hostile;
mod inquiry;
mod list;
mod old_cluster;
mod other_version;
mod program;
mod repairs;
mod supervision;

//! `raftbank-relayd`. Except in `list` and `repairs`, the tests play the nodes and the operator.

mod admission;
mod fault_merging;
mod fixture;
mod forwarding;
mod hostile;
mod inquiry;
mod list;
mod program;
mod repairs;
mod supervision;

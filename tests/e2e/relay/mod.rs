//! `raftbank-relayd`. Except in `repairs`, the tests play the nodes, over TCP, and the operator, at its Unix socket.

mod admission;
mod fault_merging;
mod fixture;
mod forwarding;
mod hostile;
mod inquiry;
mod program;
mod repairs;
mod supervision;

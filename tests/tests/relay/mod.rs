//! `raftbank-relayd` on its own. The tests play the nodes, over TCP, and the operator, at its Unix socket.

mod admission;
mod fault_merging;
mod fixture;
mod forwarding;
mod hostile;
mod inquiry;
mod program;
mod supervision;

//! Copies of a member: telling a duplicate who has its place, and telling the cluster about a fenced node.

use raftbank_api::fencing::{FencedNode, Incumbent};
use raftbank_api::relay_problem::{Reason, RelayRefusal};
use raftbank_wire::admission::Hello;
use raftbank_wire::control::{self, Control};

use super::{Hub, HubState, Session};

impl Hub {
    /// Builds the refusal for a member whose existing connection has just answered a probe.
    pub fn refuse_second_connection(&self, hello: &Hello) -> RelayRefusal {
        already_connected(&hello.node, self.lock().incumbents.get(&hello.number).cloned())
    }

    /// Tells all connected members about a fenced node.
    pub fn report_fenced(&self, node: FencedNode) {
        self.lock().router.broadcast(control::TAG, &Control::Fenced(node));
    }
}

impl HubState {
    pub(super) fn set_incumbent(&mut self, session: &Session, process: Option<u64>) {
        match process {
            Some(process) => {
                self.incumbents.insert(session.member, Incumbent { process, address: session.address.to_string() })
            }
            None => self.incumbents.remove(&session.member),
        };
    }
}

/// Builds the refusal for a member's second connection.
pub(super) fn already_connected(node: &str, incumbent: Option<Incumbent>) -> RelayRefusal {
    let mut message = format!("{node} already has a live connection: two processes must not run as the same node");
    if let Some(incumbent) = &incumbent {
        message += &format!("; it is served by the process at {}", incumbent.address);
    }
    RelayRefusal::new(Reason::SecondConnection(incumbent), message)
}

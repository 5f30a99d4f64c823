//! Fault injection from a member's machine: passes an operator's requests to a relay, and names the active faults.
//!
//! Faults do not apply to control frames, so both work on a node that is cut off from its peers.

use std::sync::Arc;
use std::time::Duration;

use raftbank_api::{ApiError, FailKind, Finding, NodeReply, RelayReply, RelayRequest, injected, printable};
use raftbank_node::Node;
use raftbank_wire::link::LinkSender;
use raftbank_wire::paths::Paths;
use raftbank_wire::server::Responder;
use tokio::sync::Semaphore;

/// Concurrent queries, and concurrent changes.
const IN_FLIGHT_MAX: usize = 16;
/// A relay that takes longer to report its status is passed over.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// A relay waits up to 3 s for the others to confirm a change.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);
const TEXT_BYTES_MAX: usize = 1_000;

/// Adds the active faults to a status, a diagnosis, or an error that they may have caused.
pub fn annotate(reply: &mut NodeReply, paths: &Paths, node: &Node) {
    // Root causes come first.
    let prepend = |findings: &mut Vec<Finding>| drop(findings.splice(0..0, active(paths, node)));
    match reply {
        NodeReply::Status(status) => prepend(&mut status.findings),
        NodeReply::Diagnosis(diagnosis) => prepend(&mut diagnosis.findings),
        NodeReply::Failed(error) if injected::may_cause(error.kind, &error.code) => {
            let faults = active(paths, node);
            injected::mention(&mut error.message, &faults);
            error.names_faults = !faults.is_empty();
        }
        _ => {}
    }
}

/// The requests that wait for a relay. Any user may query, so queries have their own limit and cannot block a heal.
pub struct RelayRequests {
    queries: Arc<Semaphore>,
    changes: Arc<Semaphore>,
}

impl Default for RelayRequests {
    fn default() -> Self {
        Self { queries: Arc::new(Semaphore::new(IN_FLIGHT_MAX)), changes: Arc::new(Semaphore::new(IN_FLIGHT_MAX)) }
    }
}

impl RelayRequests {
    /// Passes an authorized request to one relay, which spreads a change to the others.
    pub fn forward(&self, request: RelayRequest, paths: &Paths, responder: Responder<NodeReply>) {
        let permits = if request.changes_faults() { &self.changes } else { &self.queries };
        let Ok(permit) = Arc::clone(permits).try_acquire_owned() else {
            let message = "too many requests are waiting for a relay; retry";
            responder.finish(&ApiError::new(FailKind::NotExecuted, "overloaded", message).into());
            return;
        };
        let links: Vec<_> = paths.links().map(|(address, link)| (address.to_owned(), link.clone())).collect();
        tokio::spawn(async move {
            let relay = choose(&links).await;
            // A client that has given up must not be surprised by its change later.
            if !responder.is_closed() {
                responder.finish(&match relay {
                    Some((address, link)) => ask(address, link, request).await,
                    None => no_relay(&links).into(),
                });
            }
            drop(permit);
        });
    }
}

/// Only what a connected relay reports counts: faults that just a minority remembers end when the relays restart.
fn active(paths: &Paths, node: &Node) -> Vec<Finding> {
    let reported = paths.links().filter_map(|(_, link)| link.faults());
    // A relay without a quorum changes its faults under the same version.
    let Some(faults) = reported.max_by_key(|faults| (faults.version, faults.set.len())) else { return Vec::new() };
    let members: Vec<_> = node.members().iter().map(|(_, member)| member.name.to_string()).collect();
    injected::findings(&faults.partition(&members), &faults.links())
}

/// The first relay that can spread a change, or else the first that responds. The change itself is no probe: a hung
/// relay would apply it whenever it resumes.
async fn choose(links: &[(String, LinkSender)]) -> Option<&(String, LinkSender)> {
    let mut fallback = None;
    for relay in links {
        if let Some(RelayReply::Status(status)) = relay.1.ask(RelayRequest::Status, PROBE_TIMEOUT).await {
            if status.has_majority() {
                return Some(relay);
            }
            fallback.get_or_insert(relay);
        }
    }
    fallback
}

async fn ask(address: &str, link: &LinkSender, request: RelayRequest) -> NodeReply {
    let is_change = request.changes_faults();
    match link.ask(request, REQUEST_TIMEOUT).await.map(sanitized) {
        Some(RelayReply::Failed(error)) => error.into(),
        Some(reply) => NodeReply::FromRelay(Box::new(reply)),
        None if is_change => {
            let message = format!("the relay at {address} did not respond, and may have applied the change; repeat it");
            ApiError::new(FailKind::Unknown, "outcome_unknown", message).into()
        }
        None => {
            ApiError::new(FailKind::NotExecuted, "timeout", format!("the relay at {address} did not respond")).into()
        }
    }
}

fn no_relay(links: &[(String, LinkSender)]) -> ApiError {
    let describe = |(address, link): &(String, LinkSender)| match link.software() {
        Some(_) => format!("{address} does not respond, or has yet to meet a quorum"),
        None => format!("{address} is not connected"),
    };
    let causes = links.iter().map(describe).collect::<Vec<_>>().join("; ");
    ApiError::new(FailKind::NotExecuted, "unreachable", format!("the node cannot pass this on to a relay: {causes}"))
}

/// A relay is not trusted, and these texts reach root's terminal.
fn sanitized(mut reply: RelayReply) -> RelayReply {
    let texts: Vec<&mut String> = match &mut reply {
        RelayReply::Failed(error) => vec![&mut error.code, &mut error.message],
        RelayReply::Partition(shown) => shown.groups.iter_mut().flatten().chain(&mut shown.not_at).collect(),
        RelayReply::Link(shown) => {
            shown.cuts.iter_mut().flat_map(|cut| [&mut cut.from, &mut cut.to]).chain(&mut shown.not_at).collect()
        }
        RelayReply::Status(_) | RelayReply::Diagnosis(_) => Vec::new(),
    };
    for text in texts {
        *text = printable(text, TEXT_BYTES_MAX);
    }
    reply
}

//! Handles operator requests from the Unix socket, and those that members pass on.

use std::sync::Arc;

use raftbank_api::{ApiError, FailKind, RelayReply, RelayRequest};
use raftbank_wire::control::Control;
use raftbank_wire::server::Incoming;
use tokio::sync::mpsc;

use crate::faults::FaultError;
use crate::hub::{Hub, Session};

/// Serves requests until the channel closes.
pub async fn serve(hub: Arc<Hub>, mut requests: mpsc::Receiver<Incoming<RelayRequest>>) {
    while let Some(Incoming { request, responder, .. }) = requests.recv().await {
        // The client may have disconnected.
        responder.finish(&handle(&hub, &request).await);
    }
}

/// Serves the changes that a node passes on, in order, until the channel closes.
pub async fn serve_changes(hub: &Hub, session: &Session, mut changes: mpsc::Receiver<(u64, RelayRequest)>) {
    while let Some((id, request)) = changes.recv().await {
        serve_node(hub, session, id, &request).await;
    }
}

/// Serves a request that a node has authorized and passed on. Only a change waits.
pub async fn serve_node(hub: &Hub, session: &Session, id: u64, request: &RelayRequest) {
    let Some(member) = hub.confirmed_name(session) else {
        let message = "the relay does not know the members yet: start a quorum of the nodes first";
        return respond(session, id, ApiError::new(FailKind::NotExecuted, "turned_away", message).into());
    };
    let reply = handle(hub, request).await;
    if request.changes_faults() && !matches!(reply, RelayReply::Failed(_)) {
        tracing::info!("the faults were changed through {member}");
    }
    respond(session, id, reply);
}

/// Responds to a node's request. If its queue is full, the node reports a timeout.
pub fn respond(session: &Session, id: u64, reply: RelayReply) {
    let control = |reply| Control::Reply(id, Box::new(reply));
    let _ = session.queue.push(control(reply).within_limit().unwrap_or_else(|error| control(error.into())).frame());
}

async fn handle(hub: &Hub, request: &RelayRequest) -> RelayReply {
    let refused = |code, error: FaultError| ApiError::new(FailKind::Usage, code, error.to_string()).into();
    match request {
        RelayRequest::Status => RelayReply::Status(hub.status()),
        RelayRequest::Diagnose => RelayReply::Diagnosis(hub.diagnosis()),
        RelayRequest::Partition(command) => {
            hub.partition(command).await.map_or_else(|error| refused("bad_partition", error), RelayReply::Partition)
        }
        RelayRequest::Link(command) => {
            hub.link(command).await.map_or_else(|error| refused("bad_link", error), RelayReply::Link)
        }
    }
}

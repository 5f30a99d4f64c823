//! Handles operator requests from the Unix socket.

use std::sync::Arc;

use raftbank_api::{ApiError, FailKind, RelayReply, RelayRequest};
use raftbank_wire::server::Incoming;
use tokio::sync::mpsc;

use crate::faults::FaultError;
use crate::hub::Hub;

/// Serves requests until the channel closes.
pub async fn serve(hub: Arc<Hub>, mut requests: mpsc::Receiver<Incoming<RelayRequest>>) {
    while let Some(Incoming { request, responder, .. }) = requests.recv().await {
        // The client may have disconnected.
        responder.finish(&handle(&hub, &request).await);
    }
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

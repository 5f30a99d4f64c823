//! What operators ask on the Unix socket, and the answers.

use std::sync::Arc;

use raftbank_api::{ApiError, FailKind, RelayReply, RelayRequest};
use raftbank_wire::server::Incoming;
use tokio::sync::mpsc;

use crate::faults::FaultError;
use crate::hub::Hub;

/// Answers requests until there are no more.
pub async fn serve(hub: Arc<Hub>, mut requests: mpsc::Receiver<Incoming<RelayRequest>>) {
    while let Some(Incoming { request, responder, .. }) = requests.recv().await {
        // False: whoever asked has gone.
        responder.finish(&answer(&hub, &request).await);
    }
}

async fn answer(hub: &Hub, request: &RelayRequest) -> RelayReply {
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

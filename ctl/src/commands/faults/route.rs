//! Gets a fault command to a relay: through that relay's socket on this machine, or else through the node.

use std::path::Path;
use std::time::{Duration, Instant};

use raftbank_api::{ApiError, DaemonRequest, FailKind, NodeReply, RelayReply, RelayRequest, RelayStatusReply, codes};
use raftbank_client::words::counted;

use super::QUERY_TIMEOUT;
use crate::context::Context;
use crate::failure::Failure;
use crate::output::note;

/// A local relay that takes longer to report its status is passed over.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Copy)]
enum Via {
    Socket,
    Node,
}

/// Sends a command, and warns if its relay cannot spread the change yet.
pub async fn ask(context: &Context, request: RelayRequest) -> Result<RelayReply, Failure> {
    let (via, reply) = deliver(context, &request).await?;
    // Without its nodes, a relay does not even know whether there are other relays.
    if request.changes_faults()
        && let Some(status) = via.status(context, QUERY_TIMEOUT).await.filter(|status| !status.has_majority())
    {
        let connected = status.members.iter().filter(|member| member.connected).count();
        note(&format!(
            "this relay has only {}; other relays, if any, get this change once it has a quorum",
            counted(connected, "connected member")
        ));
    }
    Ok(reply)
}

/// The error for a response of the wrong type.
pub fn unexpected() -> ApiError {
    ApiError::new(FailKind::Internal, "internal", "the relay's response does not match the command")
}

async fn deliver(context: &Context, request: &RelayRequest) -> Result<(Via, RelayReply), Failure> {
    let begun = Instant::now();
    let send = async |via: Via| {
        let left = context.timeout.saturating_sub(begun.elapsed()).max(QUERY_TIMEOUT);
        via.ask(context, request.clone(), left).await.map(|reply| (via, reply))
    };
    let probe = Via::Socket.status(context, PROBE_TIMEOUT.min(context.timeout / 4));
    // A relay that the user has named may belong to another cluster than the node.
    if context.is_relay_named || probe.await.is_some_and(|status| status.has_majority()) {
        return Ok(send(Via::Socket).await?);
    }
    let of_node = match send(Via::Node).await {
        Err(error) if matches!(error.kind, FailKind::NotExecuted | FailKind::Refused) => error,
        settled => return Ok(settled?),
    };
    let has_relay = context.relay.socket().await.parent().is_some_and(|dir| Path::new(".").join(dir).exists());
    send(Via::Socket).await.map_err(|of_socket| undelivered(of_socket, of_node, has_relay))
}

/// The failure of a command that neither way has accepted.
fn undelivered(of_socket: ApiError, of_node: ApiError, has_relay: bool) -> Failure {
    if !has_relay {
        // A user for whom there is no way to a relay gets `unreachable`.
        if of_node.code == codes::NOT_PERMITTED {
            return Failure::new(of_socket.kind, &of_socket.code, of_node.message);
        }
        return of_node.into();
    }
    if of_socket.kind == FailKind::NotExecuted {
        return ApiError { message: format!("{}; {}", of_socket.message, of_node.message), ..of_socket }.into();
    }
    of_socket.into()
}

impl Via {
    async fn ask(self, context: &Context, request: RelayRequest, limit: Duration) -> Result<RelayReply, ApiError> {
        match self {
            Self::Socket => context.relay.within(limit).ask(request).await,
            Self::Node => match context.node.within(limit).ask(DaemonRequest::ToRelay(request)).await? {
                NodeReply::FromRelay(reply) => Ok(*reply),
                _ => Err(unexpected()),
            },
        }
    }

    async fn status(self, context: &Context, limit: Duration) -> Option<RelayStatusReply> {
        let reply = self.ask(context, RelayRequest::Status, limit).await;
        if let Ok(RelayReply::Status(status)) = reply { Some(status) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_who_may_not_ask_the_node_gets_unreachable_and_the_remedy() {
        for has_relay in [false, true] {
            let of_socket = ApiError::new(FailKind::NotExecuted, "unreachable", "no relay");
            let failure =
                undelivered(of_socket, ApiError::new(FailKind::Refused, "not_permitted", "use sudo"), has_relay);
            assert_eq!((failure.kind, &*failure.code), (FailKind::NotExecuted, "unreachable"));
            assert!(failure.message.ends_with("use sudo"));
        }
    }
}

//! What an operator reaches through a link: the relay's members and faults, and the requests of its own socket.

use std::collections::BTreeMap;
use std::sync::{MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftbank_api::{RelayReply, RelayRequest};
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::LinkSender;
use crate::admission::Roster;
use crate::control::Control;
use crate::faults::Faults;

/// The operator's part of a connection's state. It ends with the connection.
#[derive(Debug, Default)]
pub(super) struct OperatorState {
    /// The relay's last report, and when it arrived.
    pub faults: Option<(Faults, Instant)>,
    /// The relay's member list.
    pub members: Option<Roster>,
    waiting: BTreeMap<u64, oneshot::Sender<RelayReply>>,
    last_id: u64,
}

impl OperatorState {
    pub fn answer(&mut self, id: u64, reply: RelayReply) {
        if let Some(waiting) = self.waiting.remove(&id) {
            // The caller may have timed out.
            let _ = waiting.send(reply);
        }
    }
}

impl LinkSender {
    /// The faults that the relay applies now; `None` if it has reported none on this connection.
    pub fn faults(&self) -> Option<Faults> {
        self.operator().faults.clone().map(|(faults, at)| faults.after(at.elapsed()))
    }

    /// The members that the relay admits; `None` if it has reported none on this connection.
    pub fn members(&self) -> Option<Roster> {
        self.operator().members.clone()
    }

    /// Sends an operator's request to the relay. `None`: no response arrived within `limit`. The caller bounds the
    /// number of concurrent requests.
    pub async fn ask(&self, request: RelayRequest, limit: Duration) -> Option<RelayReply> {
        self.software()?;
        let (sender, reply) = oneshot::channel();
        {
            let mut state = self.operator();
            let id = state.last_id + 1;
            let control = match Control::Request(id, request).within_limit() {
                Ok(control) => control,
                Err(error) => return Some(error.into()),
            };
            self.queue().as_ref()?.push(control.frame()).ok()?;
            state.last_id = id;
            state.waiting.retain(|_, waiting| !waiting.is_closed());
            state.waiting.insert(id, sender);
        }
        timeout(limit, reply).await.ok()?.ok()
    }

    pub(super) fn operator(&self) -> MutexGuard<'_, OperatorState> {
        self.operator.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

//! Reconnects a link for as long as it lives, and reports why its attempts fail.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use raftbank_api::relay_problem::RelayProblem;
use tokio::time::sleep;

use super::backoff::Backoff;
use super::connection::{AttemptEnd, attempt};
use super::operator::OperatorState;
use super::{EventSender, Introduction, LinkConfig, LinkEvent, LinkSender};
use crate::admission::other_version;
use crate::dial::Dialer;

/// A connection that lasted this long resets the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(1);
/// The number of reconnection attempts before the backoff starts to grow.
const QUICK_TRIES: u32 = 20;
/// Consecutive handshakes that must be cut short before the secret is blamed: a relay that is killed cuts one short
/// too.
const WRONG_SECRET_TRIES: u32 = 3;

pub(super) async fn run(
    config: LinkConfig,
    introduction: Arc<Mutex<Introduction>>,
    sender: LinkSender,
    events: EventSender,
) {
    let mut dialer = Dialer::new(&config.address);
    if let Some(dir) = &config.cache_dir {
        dialer.cache_in(dir).await;
    }
    let mut keys = config.keys.iter().cycle();
    let mut key = keys.next().copied().unwrap_or_default();
    let mut backoff = Backoff::new(config.backoff, QUICK_TRIES);
    let mut refused_backoff = Backoff::new(config.refused_backoff, 0);
    let mut failed_handshakes = 0_u32;
    let mut has_problem = false;
    // Consecutive refusals, one for each key that was tried.
    let mut refusals = Vec::new();
    loop {
        let started = Instant::now();
        let end = tokio::select! {
            biased;
            () = events.sender.closed() => AttemptEnd::ReceiverDropped,
            end = attempt(&config, &mut dialer, &key, &introduction, &sender, &events) => end,
        };
        let was_connected = sender.queue().take().inspect(|queue| queue.discard()).is_some();
        sender.set_round_trip(None);
        sender.set_software(None);
        *sender.operator() = OperatorState::default();
        if was_connected {
            if started.elapsed() >= STABLE_AFTER {
                backoff = Backoff::new(config.backoff, QUICK_TRIES);
            }
            refused_backoff = Backoff::new(config.refused_backoff, 0);
            if events.send(LinkEvent::Disconnected).await.is_err() {
                return;
            }
        }
        failed_handshakes = if matches!(end, AttemptEnd::Stranger) { failed_handshakes.saturating_add(1) } else { 0 };
        if !matches!(end, AttemptEnd::Refused(_)) {
            refusals.clear();
        }
        let (wait, event) = match end {
            AttemptEnd::ReceiverDropped => return,
            AttemptEnd::Failed(what) => {
                if !sender.is_quiet() {
                    tracing::warn!(address = config.address, "relay connection failed: {what}; retrying");
                }
                (backoff.next(), (has_problem && !was_connected).then_some(LinkEvent::Problem(None)))
            }
            AttemptEnd::Stranger => {
                let message = RelayProblem::WrongSecret.refusal("the handshake failed");
                tracing::warn!(address = config.address, "{message}; retrying");
                (backoff.next(), (failed_handshakes == WRONG_SECRET_TRIES).then_some(LinkEvent::Problem(Some(message))))
            }
            // Unlike other refusals, it keeps the short backoff: payments may be waiting for this relay's upgrade.
            AttemptEnd::OtherVersion(theirs) => {
                (backoff.next(), Some(LinkEvent::Refused(other_version("the relay", theirs))))
            }
            AttemptEnd::Refused(message) => {
                key = keys.next().copied().unwrap_or_default();
                refusals.push(message);
                // After a rekey the relay expects another key. A pause before trying it would cost a leader its term.
                if refusals.len() < config.keys.len() {
                    (Duration::ZERO, None)
                } else {
                    (refused_backoff.next(), std::mem::take(&mut refusals).into_iter().next().map(LinkEvent::Refused))
                }
            }
        };
        has_problem &= !was_connected;
        if let Some(event) = event {
            has_problem = event != LinkEvent::Problem(None);
            if events.send(event).await.is_err() {
                return;
            }
        }
        tokio::select! {
            () = events.sender.closed() => return,
            () = sleep(wait) => {}
        }
    }
}

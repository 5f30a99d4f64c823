//! Runs a read off the event loop, and keeps the client of a slow one from timing out while it waits or works.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use raftbank_api::NodeReply;
use raftbank_query::Sink;
use raftbank_wire::server::Responder;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{Instant, sleep};

use super::response::Response;
use crate::runtime::WorkerEvent;
use crate::runtime::pace::{CpuBudget, Pace};

/// Well below a client's default timeout of 5 s between two replies.
const KEEPALIVE_EVERY: Duration = Duration::from_secs(1);
/// Keep-alives stop after this long without progress, so that a client notices a hung disk.
const KEEPALIVE_MAX: Duration = Duration::from_secs(600);

/// The client of a background read, as the reading thread sees it.
///
/// A query calls its sink regularly and with no lock held, so that is where a slow one rests.
pub struct ClientSink<'a> {
    caller: &'a Caller,
    pace: Option<&'a Pace>,
}

/// What the reading thread shares with the task that sends keep-alives.
struct Caller {
    responder: Responder<NodeReply>,
    /// The last progress sent, and when.
    progress: Mutex<(u64, u64, Instant)>,
}

impl Sink for ClientSink<'_> {
    fn send(&self, reply: &NodeReply) {
        if let NodeReply::Progress { done, total } = reply {
            *self.caller.progress.lock().unwrap_or_else(PoisonError::into_inner) = (*done, *total, Instant::now());
        }
        // A client that does not keep up only misses some progress.
        let _ = self.caller.responder.send(reply);
        self.step();
    }

    fn send_blocking(&self, reply: &NodeReply) -> bool {
        self.step();
        self.caller.responder.send_blocking(reply)
    }

    fn is_closed(&self) -> bool {
        self.step();
        self.caller.responder.is_closed()
    }
}

impl ClientSink<'_> {
    /// Lets slow work rest. See [`Pace::step`].
    pub fn step(&self) {
        if let Some(pace) = self.pace {
            pace.step();
        }
    }
}

/// A sink that sends nothing, and counts as closed from its deadline on.
pub struct Impatient<'a> {
    pub caller: &'a ClientSink<'a>,
    pub deadline: std::time::Instant,
}

impl Sink for Impatient<'_> {
    fn send(&self, _: &NodeReply) {
        self.caller.step();
    }

    fn send_blocking(&self, _: &NodeReply) -> bool {
        !self.is_closed()
    }

    fn is_closed(&self) -> bool {
        self.caller.is_closed() || std::time::Instant::now() >= self.deadline
    }
}

impl Caller {
    fn new(responder: Responder<NodeReply>) -> Self {
        Self { responder, progress: Mutex::new((0, 1, Instant::now())) }
    }

    /// Repeats the last progress. Returns only when the client disconnects.
    async fn keep_alive(&self) {
        while !self.responder.is_closed() {
            sleep(KEEPALIVE_EVERY).await;
            let (done, total, at) = *self.progress.lock().unwrap_or_else(PoisonError::into_inner);
            if at.elapsed() < KEEPALIVE_MAX {
                let _ = self.responder.send(&NodeReply::Progress { done, total });
            }
        }
    }
}

/// Runs `work` on the calling thread, which may block, and sends its response.
pub fn run_quick(
    responder: Responder<NodeReply>,
    to_loop: &mpsc::Sender<WorkerEvent>,
    work: impl FnOnce(&ClientSink<'_>) -> Response,
) {
    if responder.is_closed() {
        return;
    }
    let caller = Caller::new(responder);
    let Response { last, failure } = work(&ClientSink { caller: &caller, pace: None });
    if let Some(last) = last {
        caller.responder.finish(&last);
    }
    if let Some(failure) = failure {
        // The receiver is gone once the node has stopped.
        let _ = to_loop.blocking_send(failure);
    }
}

/// Waits for a permit, runs `work` within the budget, and sends its response. The protocol must allow `Progress`
/// replies to the request.
pub async fn run_slow(
    permits: Arc<Semaphore>,
    cpu_budget: CpuBudget,
    responder: Responder<NodeReply>,
    to_loop: mpsc::Sender<WorkerEvent>,
    work: impl FnOnce(&ClientSink<'_>) -> Response + Send + 'static,
) {
    let caller = Arc::new(Caller::new(responder));
    let _permit = tokio::select! {
        permit = permits.acquire_owned() => permit,
        () = caller.keep_alive() => return,
    };
    let shared = Arc::clone(&caller);
    let (done, mut task) = oneshot::channel();
    // A thread of its own, because it may run for hours. If it cannot start, `done` is dropped.
    let _ = std::thread::Builder::new().name("report".to_owned()).spawn(move || {
        let pace = cpu_budget.pace();
        let response = work(&ClientSink { caller: &shared, pace: Some(&pace) });
        // An export is a series of short pages, so their last slices count too.
        pace.rest();
        drop(shared);
        let _ = done.send(response);
    });
    let response = tokio::select! {
        response = &mut task => response,
        // The permit is held until the thread has noticed, too.
        () = caller.keep_alive() => task.await,
    };
    // After a panic, dropping the responder tells the client.
    let Ok(Response { last, failure }) = response else { return };
    if let (Some(last), Some(caller)) = (last, Arc::into_inner(caller)) {
        caller.responder.finish(&last);
    }
    if let Some(failure) = failure {
        // The receiver is gone once the node has stopped.
        let _ = to_loop.send(failure).await;
    }
}

#[cfg(test)]
mod tests;

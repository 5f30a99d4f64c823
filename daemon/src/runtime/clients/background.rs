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

/// Well below a client's default timeout of 5 s between two replies.
const KEEPALIVE_EVERY: Duration = Duration::from_secs(1);
/// Keep-alives stop after this long without progress, so that a client notices a hung disk.
const KEEPALIVE_MAX: Duration = Duration::from_secs(600);

/// Reports yield the processor to payments.
const REPORT_NICENESS: i32 = 10;

/// The client of a background read.
pub struct ClientSink {
    responder: Responder<NodeReply>,
    /// The last progress sent, and when.
    progress: Mutex<(u64, u64, Instant)>,
}

impl Sink for ClientSink {
    fn send(&self, reply: &NodeReply) {
        if let NodeReply::Progress { done, total } = reply {
            *self.progress.lock().unwrap_or_else(PoisonError::into_inner) = (*done, *total, Instant::now());
        }
        // A client that does not keep up only misses some progress.
        let _ = self.responder.send(reply);
    }

    fn send_blocking(&self, reply: &NodeReply) -> bool {
        self.responder.send_blocking(reply)
    }

    fn is_closed(&self) -> bool {
        self.responder.is_closed()
    }
}

impl ClientSink {
    fn new(responder: Responder<NodeReply>) -> Self {
        Self { responder, progress: Mutex::new((0, 1, Instant::now())) }
    }

    /// Repeats the last progress. Returns only when the client disconnects.
    async fn keep_alive(&self) {
        while !self.is_closed() {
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
    work: impl FnOnce(&ClientSink) -> Response,
) {
    if responder.is_closed() {
        return;
    }
    let caller = ClientSink::new(responder);
    let Response { last, failure } = work(&caller);
    if let Some(last) = last {
        caller.responder.finish(&last);
    }
    if let Some(failure) = failure {
        // The receiver is gone once the node has stopped.
        let _ = to_loop.blocking_send(failure);
    }
}

/// Waits for a permit, runs `work` at a low priority, and sends its response. The protocol must allow `Progress`
/// replies to the request.
pub async fn run_slow(
    permits: Arc<Semaphore>,
    responder: Responder<NodeReply>,
    to_loop: mpsc::Sender<WorkerEvent>,
    work: impl FnOnce(&ClientSink) -> Response + Send + 'static,
) {
    let caller = Arc::new(ClientSink::new(responder));
    let _permit = tokio::select! {
        permit = permits.acquire_owned() => permit,
        () = caller.keep_alive() => return,
    };
    let shared = Arc::clone(&caller);
    let (done, mut task) = oneshot::channel();
    // A thread of its own, because a lowered priority cannot be raised again. If it cannot start, `done` is dropped.
    let _ = std::thread::Builder::new().name("report".to_owned()).spawn(move || {
        // On Linux this affects only the calling thread.
        let _ = rustix::process::nice(REPORT_NICENESS);
        let response = work(&shared);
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

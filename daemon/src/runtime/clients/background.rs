//! Runs a slow read on a blocking thread, and keeps its client from timing out while it waits or works.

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
    /// Repeats the last progress. Returns only when the client disconnects.
    async fn keep_alive(&self, sends_progress: bool) {
        while !self.is_closed() {
            sleep(KEEPALIVE_EVERY).await;
            let (done, total, at) = *self.progress.lock().unwrap_or_else(PoisonError::into_inner);
            if sends_progress && at.elapsed() < KEEPALIVE_MAX {
                let _ = self.responder.send(&NodeReply::Progress { done, total });
            }
        }
    }
}

/// Waits for a permit, runs `work`, and sends its response. `sends_progress`: the protocol allows `Progress`
/// replies to this request.
pub async fn run(
    permits: Arc<Semaphore>,
    responder: Responder<NodeReply>,
    sends_progress: bool,
    to_loop: mpsc::Sender<WorkerEvent>,
    work: impl FnOnce(&ClientSink) -> Response + Send + 'static,
) {
    let caller = Arc::new(ClientSink { responder, progress: Mutex::new((0, 1, Instant::now())) });
    let _permit = tokio::select! {
        permit = permits.acquire_owned() => permit,
        () = caller.keep_alive(sends_progress) => return,
    };
    let shared = Arc::clone(&caller);
    let (done, mut task) = oneshot::channel();
    let run = move || {
        let response = work(&shared);
        drop(shared);
        let _ = done.send(response);
    };
    if sends_progress {
        // A thread of its own, because a lowered priority cannot be raised again. If it cannot start, `done` is dropped.
        let _ = std::thread::Builder::new().name("report".to_owned()).spawn(|| {
            // On Linux this affects only the calling thread.
            let _ = rustix::process::nice(REPORT_NICENESS);
            run();
        });
    } else {
        tokio::task::spawn_blocking(run);
    }
    let response = tokio::select! {
        response = &mut task => response,
        // The permit is held until the thread has noticed, too.
        () = caller.keep_alive(sends_progress) => task.await,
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

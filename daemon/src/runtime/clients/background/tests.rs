use raftbank_api::{Consistency, IndexQuery, NodeRequest};
use raftbank_wire::client::Connection;
use raftbank_wire::server::{self, Incoming, ServerConfig};
use rustix::process::getpriority_process;

use super::*;

/// Only a failing run waits this long.
const TIMEOUT: Duration = Duration::from_secs(60);

/// It shares locks with the event loop, so it must get a core as soon as the loop would.
#[tokio::test]
async fn slow_work_is_paced_and_keeps_the_priority_of_the_event_loop() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("socket");
    let bound = server::bind(&path).await.expect("a free path");
    let (requests, mut incoming) = mpsc::channel::<Incoming<NodeRequest>>(1);
    let _server = server::spawn(bound, ServerConfig::new("test"), requests);
    let client = Connection::<NodeRequest>::connect(&path, TIMEOUT).await.expect("it listens");
    let _replies = client.stream(&NodeRequest::read(IndexQuery::Voters, Consistency::Local)).await;
    let responder = incoming.recv().await.expect("a request").responder;

    let (sender, seen) = oneshot::channel();
    let work = move |sink: &ClientSink<'_>| {
        // On Linux, each thread has a priority of its own.
        sender.send((getpriority_process(None), sink.pace.is_some())).expect("the test waits");
        Response { last: None, failure: None }
    };
    let (to_loop, _events) = mpsc::channel(1);
    run_slow(Arc::new(Semaphore::new(1)), CpuBudget::new(1), responder, to_loop, work).await;
    assert_eq!(seen.await, Ok((getpriority_process(None), true)));
}

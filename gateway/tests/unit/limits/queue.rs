use std::sync::Mutex;
use std::time::Duration;

use futures_util::future::join_all;
use raftbank_client::ledger::Author;
use raftbank_httpd::internals::limits::queue::*;
use tokio::time::sleep;

#[tokio::test(start_paused = true)]
async fn reads_wait_fairly_and_for_a_bounded_time() {
    let (queue, served) = (Queue::new(2, 1), Mutex::new(String::new()));
    let read = async |name: &str| {
        let _turn = queue.wait(&Author::parse(name).unwrap()).await.unwrap();
        served.lock().unwrap().push_str(name);
        sleep(Duration::from_millis(1)).await;
    };
    join_all(["a", "a", "a", "a", "a", "b"].map(read)).await;
    assert_eq!(*served.lock().unwrap(), "aabaaa");

    let token = Author::parse("a").unwrap();
    let stuck = queue.wait(&token).await;
    assert!(queue.wait(&token).await.is_none());
    drop(stuck);
    assert!(queue.wait(&token).await.is_some());
}

#[tokio::test(start_paused = true)]
async fn oversized_batch_takes_all_places_of_its_token_and_no_others() {
    let (queue, [a, b]) = (Queue::new(4, 6), ["a", "b"].map(|name| Author::parse(name).unwrap()));
    let _turn = queue.wait_for(&a, 100).await.unwrap();
    assert!(queue.wait(&a).await.is_none());
    assert!(queue.wait_for(&b, 2).await.is_some() && queue.wait_for(&b, 3).await.is_none());
}

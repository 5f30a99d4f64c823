#![allow(clippy::unwrap_used)]

use std::sync::{Arc, Mutex, mpsc};

use super::*;

const LIMIT: Duration = Duration::from_secs(600);

fn at(port: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], port))
}

/// A dialer whose name server is silent until the test sends an answer, and fails once the sender is dropped.
fn named() -> (Dialer, mpsc::Sender<Vec<SocketAddr>>, Resolver) {
    let (answers, receiver) = mpsc::channel();
    let receiver = Mutex::new(receiver);
    let resolver: Resolver = Arc::new(move |_| receiver.lock().unwrap().recv().map_err(io::Error::other));
    (Dialer::with_resolver("relay.invalid:7400", Arc::clone(&resolver)), answers, resolver)
}

/// Port 1 drops packets, port 2 refuses, and all others accept.
async fn network(address: SocketAddr) -> io::Result<u16> {
    match address.port() {
        1 => std::future::pending().await,
        2 => Err(io::ErrorKind::ConnectionRefused.into()),
        port => Ok(port),
    }
}

#[tokio::test]
async fn late_answer_is_kept_and_outlives_the_name_server_and_the_process() {
    let dir = tempfile::tempdir().unwrap();
    let (mut dialer, answers, resolver) = named();
    dialer.cache_in(dir.path()).await;
    timeout(Duration::from_millis(20), dialer.race(Duration::from_millis(1), network)).await.unwrap_err();
    answers.send(vec![at(3)]).unwrap();
    for _ in 0..10 {
        assert_eq!(dialer.race(LIMIT, network).await.unwrap(), 3);
    }
    assert!(Arc::strong_count(&resolver) <= 4, "lookups pile up");
    drop(answers);
    dialer.resolve().await.unwrap_err();
    assert_eq!(dialer.race(LIMIT, network).await.unwrap(), 3);

    let (mut restarted, _silent, _) = named();
    restarted.cache_in(dir.path()).await;
    assert_eq!(restarted.race(LIMIT, network).await.unwrap(), 3);
}

#[tokio::test]
async fn changed_address_is_followed_within_one_call() {
    for old in [1, 2] {
        let (mut dialer, answers, _) = named();
        dialer.known = vec![at(old)];
        answers.send(vec![at(3)]).unwrap();
        assert_eq!(dialer.race(LIMIT, network).await.unwrap(), 3);
        assert_eq!(dialer.known, [at(3)]);
    }
}

#[tokio::test(start_paused = true)]
async fn dead_address_delays_neither_the_next_one_nor_a_restarted_server() {
    let (mut dialer, _silent, _) = named();
    dialer.known = vec![at(1), at(3)];
    let ms = Duration::from_millis;
    for (down_ms, took_ms) in [(0, 100), (0, 0), (250, 300)] {
        let begun = Instant::now();
        let is_down = |address| address == at(3) && begun.elapsed() < ms(down_ms);
        let restarting = |address| network(if is_down(address) { at(2) } else { address });
        assert_eq!(dialer.race(LIMIT, restarting).await.unwrap(), 3);
        assert!(begun.elapsed() < ms(took_ms + 10), "{:?}", begun.elapsed());
    }
    dialer.demote();
    assert_eq!(dialer.known, [at(1), at(3)]);
}

#[tokio::test(start_paused = true)]
async fn errors_name_the_lookup_or_each_address() {
    let (mut dialer, _silent, _) = named();
    let limit = Duration::from_secs(2);
    let error = dialer.race(limit, network).await.unwrap_err();
    assert_eq!(error.to_string(), "the name lookup failed: no response within 30s");
    dialer.known = vec![at(1), at(2)];
    let error = dialer.race(limit, network).await.unwrap_err();
    assert_eq!(error.to_string(), "127.0.0.1:2: connection refused; 127.0.0.1:1: no response within 2s");
}

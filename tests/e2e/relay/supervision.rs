//! The relay's `sd_notify` messages: readiness, status and the watchdog.

use std::os::unix::net::UnixDatagram;
use std::sync::Arc;
use std::time::Duration;

use raftbank_api::LinkCommand;
use raftbank_tests::process::wait_until_stopped;
use raftbank_tests::supervisor::{Supervisor, WATCHDOG};

use super::fixture::Relay;

#[tokio::test]
async fn ready_is_delivered_despite_a_full_socket() {
    let supervisor = Supervisor::bind();
    let filler = UnixDatagram::unbound().unwrap();
    filler.set_nonblocking(true).unwrap();
    assert!((0..100_000).any(|_| filler.send_to(b"FULL=1\n", supervisor.variable().1).is_err()));
    let _relay = Relay::start_with(&[supervisor.variable()]);
    // Longer than the relay's send timeout for any other notification.
    tokio::time::sleep(Duration::from_millis(1_500)).await;
    supervisor.wait_for("READY=1");
}

#[tokio::test]
async fn status_names_connected_members_and_active_faults() {
    let supervisor = Arc::new(Supervisor::bind());
    let mut relay = Relay::start_with(&[supervisor.variable()]);
    // Off this thread, because the nodes' links run on it.
    let expect_next = async |words: &str| {
        let supervisor = Arc::clone(&supervisor);
        let text = tokio::task::spawn_blocking(move || supervisor.receive()).await.unwrap();
        assert!(text.contains(words), "{words:?} is not in {text:?}");
    };
    let ready = supervisor.receive();
    assert!(ready.contains("READY=1"), "{ready}");
    assert!(ready.contains("STATUS=listening on 127.0.0.1:"), "{ready}");
    assert!(ready.contains("no member has connected yet"), "{ready}");
    let node = relay.node(2).await;
    expect_next("; n2 connected, waiting for a quorum\n").await;
    let other = relay.node(1).await;
    expect_next("; n1, n2 of 3 members connected\n").await;
    drop(other);
    expect_next("; n2 of 3 members connected\n").await;
    let operator = relay.operator().await;
    operator.link(LinkCommand::Delay { min_ms: 1, max_ms: 2, for_ms: None }).await;
    expect_next("; n2 of 3 members connected; faults are set (bankctl partition show, link show)").await;
    operator.link(LinkCommand::Clear).await;
    expect_next("; n2 of 3 members connected\n").await;
    operator.partition("n1/n2,n3", Some(100)).await;
    expect_next("faults are set").await;
    // The partition expires.
    expect_next("; n2 of 3 members connected\n").await;
    drop(node);
    expect_next("no member of 3 connected").await;
    relay.signal(libc::SIGTERM);
    expect_next("STOPPING=1").await;
    expect_next("STATUS=stopped on request").await;
    assert_eq!(relay.exited().await.code(), Some(0));
}

#[test]
fn watchdog_pings_stop_while_the_relay_is_paused() {
    let supervisor = Supervisor::bind();
    let interval = WATCHDOG.as_micros().to_string();
    let relay = Relay::start_with(&[supervisor.variable(), ("WATCHDOG_USEC", &interval)]);
    assert!(supervisor.receive().contains("READY=1"));
    for _ in 0..6 {
        assert_eq!(supervisor.receive(), "WATCHDOG=1\n");
    }
    relay.signal(libc::SIGSTOP);
    wait_until_stopped(relay.pid());
    assert!(supervisor.stays_silent(), "a stopped process has fed the watchdog");
    relay.signal(libc::SIGCONT);
    for _ in 0..3 {
        assert_eq!(supervisor.receive(), "WATCHDOG=1\n");
    }
}

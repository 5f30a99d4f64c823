//! Broken and hostile peers are disconnected, and do not affect the others.

use std::time::Duration;

use raftbank_tests::wait::POLL_TIMEOUT;
use raftbank_wire::admission::{Answer, Hello, ask};
use raftbank_wire::frame::{Frame, PEER_BYTES_MAX};
use raftbank_wire::link::LinkEvent;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::fixture::{Relay, exchange, hello, private, secret};

/// Reads until the relay closes the connection.
async fn closed(stream: &mut TcpStream) -> Vec<u8> {
    let mut received = Vec::new();
    // A reset counts as a close.
    let _ = timeout(POLL_TIMEOUT, stream.read_to_end(&mut received)).await.expect("the relay closes it");
    received
}

#[tokio::test]
async fn garbage_gets_no_response() {
    let relay = Relay::start();
    let mut nodes = relay.three().await;
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    let mut random = vec![0; 100_000];
    rng.fill_bytes(&mut random);
    // A valid length, so that the rest is parsed.
    random[..4].copy_from_slice(&[0, 0, 4, 0]);
    for bytes in [&random[..], &[0xff; 64], b"GET / HTTP/1.1\r\nHost: relay\r\n\r\n", &[0, 0, 0, 0]] {
        let mut stream = TcpStream::connect(relay.address).await.unwrap();
        // It may be closed before all is written.
        let _ = stream.write_all(bytes).await;
        exchange(&mut nodes, "meanwhile").await;
        assert!(closed(&mut stream).await.is_empty());
    }
}

#[tokio::test]
async fn nodes_that_break_the_protocol_are_closed() {
    let relay = Relay::start();
    let mut rng = ChaCha8Rng::seed_from_u64(2);
    let mut random = vec![0; 10_000];
    rng.fill_bytes(&mut random);
    random[0] = 0x7f;
    let too_long = (PEER_BYTES_MAX + 1).to_be_bytes();
    let cases: [(&[u8], &str); 5] = [
        (&random, "exceeds the limit"),
        (&u32::MAX.to_be_bytes(), "4294967295"),
        (&too_long, "exceeds the limit"),
        (&[0, 0, 0, 0], "below the minimum"),
        (&[0, 0, 0, 5, 0, 0, 2, 0, 1], "control frame"),
    ];
    let n1 = relay.node(1).await;
    let mut n2 = relay.node(2).await;
    for (bytes, word) in cases {
        let mut stream = relay.raw(3).await;
        let _ = stream.write_all(bytes).await;
        closed(&mut stream).await;
        let line = relay.line("n3 disconnected").await;
        assert!(line.contains(word), "{line}");
        n1.send(1, "undisturbed");
        n2.assert_receives(0, "undisturbed").await;
    }
}

/// Each case lasts until one of the relay's timeouts, so they run concurrently.
#[tokio::test]
async fn silent_and_slow_connections_time_out() {
    let relay = Relay::start();
    let mut n1 = relay.node(1).await;
    let whole = Frame::plain(vec![7; 200]).into_bytes();
    let half = async {
        let mut stream = TcpStream::connect(relay.address).await.unwrap();
        stream.write_all(&whole[..100]).await.unwrap();
        assert!(closed(&mut stream).await.is_empty());
    };
    let slow = async {
        let mut stream = TcpStream::connect(relay.address).await.unwrap();
        // Each byte is on time, but the frame as a whole is not.
        for byte in &whole {
            if stream.write_all(&[*byte]).await.is_err() {
                break;
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        closed(&mut stream).await;
    };
    let silent = async { closed(&mut TcpStream::connect(relay.address).await.unwrap()).await };
    let members = async {
        let _silent = relay.raw(3).await;
        let mut n2 = relay.raw(2).await;
        n2.write_all(&[0, 0, 1, 0, 0, 1, 2, 3]).await.unwrap();
        for event in [LinkEvent::PeerUp(3), LinkEvent::PeerUp(2), LinkEvent::PeerDown(3), LinkEvent::PeerDown(2)] {
            assert_eq!(n1.next().await, event);
        }
        relay.line("n3 disconnected: no data received").await;
        let line = relay.line("n2 disconnected").await;
        assert!(line.contains("not completed"), "{line}");
    };
    tokio::join!(half, slow, silent, members);
}

#[tokio::test]
async fn queue_of_a_node_that_does_not_read_is_bounded() {
    let relay = Relay::start();
    let operator = relay.operator().await;
    let mut n1 = relay.node(1).await;
    let mut n2 = relay.node(2).await;
    // n3 never reads, but sends a frame now and then so that it does not time out as silent.
    let (mut reader, mut writer) = relay.raw(3).await.into_split();
    let keepalive = tokio::spawn(async move {
        while writer.write_all(&[0, 0, 0, 3, 0, 9, 1]).await.is_ok() {
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    });
    // 4 MiB at a time, until the relay has dropped some: its queue holds 32 MiB, the socket a few more.
    let mut sent = 0;
    while operator.status().await.counters.dropped_overflow == 0 {
        if n1.sender.send(3, vec![0; 4 << 20]) {
            sent += 1;
        }
        n1.send(1, "between");
        n2.assert_receives(0, "between").await;
        assert!(sent < 100, "nothing is dropped");
    }
    let status = operator.status().await;
    assert!(status.members[2].queued <= 8, "{status:?}");
    // The relay closes a connection whose writes stay blocked.
    operator.until(|status| !status.members[2].connected).await;
    keepalive.abort();
    let mut rest = Vec::new();
    let _ = timeout(POLL_TIMEOUT, reader.read_to_end(&mut rest)).await.unwrap();
    n2.send(0, "still here");
    n1.assert_receives(1, "still here").await;
}

#[tokio::test]
async fn a_flood_of_refused_connections_is_counted_and_not_logged_line_by_line() {
    let mut relay = Relay::start();
    for number in 0..600 {
        let mut stream = TcpStream::connect(relay.address).await.unwrap();
        if number % 2 == 0 {
            stream.write_all(&[0xff; 64]).await.unwrap();
            closed(&mut stream).await;
        } else {
            // A peer can claim any name.
            let hello = Hello { node: format!("x{number}"), ..hello(4) };
            let response = ask(&mut stream, (&secret(), &private(9)), &hello, POLL_TIMEOUT).await.unwrap();
            assert!(matches!(response.0, Answer::Refuse { .. }), "{response:?}");
        }
    }
    relay.signal(libc::SIGTERM);
    assert!(relay.exited().await.success());
    let lines = relay.rest();
    assert!(lines.len() < 20, "{} lines", lines.len());
    let counts: Vec<&String> = lines.iter().filter(|line| line.contains("more like this")).collect();
    assert_eq!(counts.len(), 2, "{lines:?}");
    assert!(counts.iter().any(|line| line.contains("299 more")), "{lines:?}");
}

#[tokio::test]
async fn idle_connections_do_not_lock_out_members() {
    let relay = Relay::start();
    let mut idle = Vec::new();
    for _ in 0..300 {
        idle.push(TcpStream::connect(relay.address).await.unwrap());
    }
    // Members connect immediately, without waiting for the idle connections to time out.
    let mut nodes = relay.three().await;
    exchange(&mut nodes, "undisturbed").await;
    for stream in &mut idle {
        closed(stream).await;
    }
}

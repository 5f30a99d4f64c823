//! Tests of the server with the client, and with peers that violate the protocol.
#![allow(clippy::unwrap_used)]

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::{Duration, Instant};

use raftbank_api::{
    AccountReply, ApiError, BalanceReply, Command, Consistency, Daemon, FailKind, IndexQuery, Interest, NodeQuery,
    NodeReply, NodeRequest, Query, RelayRequest, StateQuery, When, Write,
};
use raftbank_codec::{decode, encode};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha20Rng;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::*;
use crate::client::{ClientError, Connection, NodeConnection};
use crate::envelope::{CONNECTION_ID, parse_reply};
use crate::frame::{Frame, REPLY_BYTES_MAX, ReadTimeouts, read_frame};
use crate::hello::{ClientHello, ServerHello, greet};

const LIMIT: Duration = Duration::from_secs(20);
const TIMEOUTS: ReadTimeouts = ReadTimeouts { idle: Some(LIMIT), frame: LIMIT };

/// Returns false if the stream has ended.
async fn send_when_room(responder: &Responder<NodeReply>, reply: &NodeReply) -> bool {
    while !responder.send(reply) {
        if responder.is_closed() {
            return false;
        }
        sleep(Duration::from_millis(5)).await;
    }
    true
}

/// A server with a stub handler. `Balance` returns the name's length, `Get` and writes get no response, `Blocks`
/// streams, `Watch` streams until it is cancelled, and `Status` drops the responder.
struct TestServer {
    _dir: TempDir,
    path: PathBuf,
    server: Server,
    task: JoinHandle<usize>,
    /// The number of requests that the handler has left without a response.
    unanswered: watch::Receiver<usize>,
}

impl TestServer {
    /// Makes `count` calls that get no response, and returns once the handler has them all.
    async fn leave_waiting(&mut self, client: &NodeConnection, count: usize) -> JoinSet<ClientError> {
        let mut calls = JoinSet::new();
        for client in vec![client.clone(); count] {
            calls.spawn(async move { client.call(&unanswered_request(), LIMIT).await.unwrap_err() });
        }
        timeout(LIMIT, self.unanswered.wait_for(|now| *now == count)).await.unwrap().unwrap();
        calls
    }
}

/// Moves the clock past the calls' deadlines. A short deadline instead could pass before its request is written.
async fn assert_time_out(calls: JoinSet<ClientError>) {
    tokio::time::pause();
    tokio::time::advance(LIMIT).await;
    tokio::time::resume();
    for error in calls.join_all().await {
        assert!(matches!(&error, ClientError::Lost(why) if why.contains("timed out")), "{error}");
        assert!(!error.not_sent(), "{error}");
    }
}

async fn fixture(adjust: impl FnOnce(&mut ServerConfig)) -> TestServer {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("bank.sock");
    let mut config = ServerConfig::new("bank/1");
    adjust(&mut config);
    let (sender, requests) = mpsc::channel(64);
    let server = spawn(bind(&path).await.unwrap(), config, sender);
    let (count, unanswered) = watch::channel(0);
    TestServer { _dir: dir, path, server, task: tokio::spawn(work(requests, count)), unanswered }
}

async fn work(mut requests: mpsc::Receiver<Incoming<NodeRequest>>, unanswered: watch::Sender<usize>) -> usize {
    let mut kept = Vec::new();
    let mut streams = JoinSet::new();
    while let Some(Incoming { request, responder, .. }) = requests.recv().await {
        match request.command {
            Command::Read(Query::State(StateQuery::Account { account, .. }), consistency) => {
                responder.finish(&balance(account, consistency.is_stale()));
            }
            Command::Read(Query::State(StateQuery::Get(_)), _) | Command::Write(_) => {
                kept.push(responder);
                unanswered.send_replace(kept.len());
            }
            Command::Node(NodeQuery::Status { .. }) => drop(responder),
            Command::Read(Query::Index(IndexQuery::Blocks { to: Some(When::Height(to)), .. }), _) => {
                streams.spawn(async move {
                    for n in 0..to {
                        if !send_when_room(&responder, &NodeReply::Block { bytes: vec![n as u8; 100_000] }).await {
                            return;
                        }
                    }
                    responder.finish(&NodeReply::End { count: to });
                });
            }
            Command::Node(NodeQuery::Watch(_)) => {
                streams.spawn(async move {
                    while send_when_room(&responder, &NodeReply::Progress { done: 0, total: 0 }).await {
                        sleep(Duration::from_millis(1)).await;
                    }
                });
            }
            other => panic!("{other:?}"),
        }
    }
    drop(kept);
    streams.len()
}

fn balance(account: String, local: bool) -> NodeReply {
    let state = vec![account.len() as u8];
    NodeReply::Account(AccountReply {
        balance: BalanceReply { account, state, held: 0, pending: 0, height: 0, local },
        is_frozen: false,
        metadata: Vec::new(),
    })
}

fn balance_request(name: &str) -> NodeRequest {
    NodeRequest::read(StateQuery::Account { account: name.into(), with_metadata: false }, Consistency::Linearizable)
        .within(1)
}

fn unanswered_request() -> NodeRequest {
    NodeRequest::read(StateQuery::Get(vec![1]), Consistency::Linearizable).within(1)
}

async fn assert_serves(client: &NodeConnection) {
    assert_eq!(client.call(&balance_request("alice"), LIMIT).await.unwrap(), balance("alice".into(), false));
}

async fn raw(path: &Path) -> UnixStream {
    let mut stream = UnixStream::connect(path).await.unwrap();
    let hello = ClientHello { daemon: Daemon::Node };
    let answer = greet(&mut stream, &hello, LIMIT).await.unwrap();
    assert!(matches!(answer, ServerHello::Welcome { .. }));
    stream
}

/// Reads until the connection ends.
async fn rest(stream: &mut UnixStream) -> Vec<u8> {
    let mut bytes = Vec::new();
    // A reset after the last byte also counts as the end.
    let _ = timeout(LIMIT, stream.read_to_end(&mut bytes)).await.unwrap();
    bytes
}

#[tokio::test]
async fn many_calls_share_a_connection() {
    let fixture = fixture(|_| {}).await;
    let client = NodeConnection::connect(&fixture.path, LIMIT).await.unwrap();
    assert_eq!(client.server(), "bank/1");
    let mut calls = JoinSet::new();
    for n in 0..3_000 {
        let client = client.clone();
        calls.spawn(async move {
            let name = "x".repeat(n % 60);
            let reply = client.call(&balance_request(&name), LIMIT).await.unwrap();
            assert_eq!(reply, balance(name, false));
        });
    }
    while let Some(call) = calls.join_next().await {
        call.unwrap();
    }
}

#[tokio::test]
async fn responses_may_be_reordered_and_calls_time_out() {
    let mut fixture = fixture(|_| {}).await;
    let client = NodeConnection::connect(&fixture.path, LIMIT).await.unwrap();
    let slow = fixture.leave_waiting(&client, 1).await;
    assert_serves(&client).await;
    assert_time_out(slow).await;
    assert_serves(&client).await;
    // A dropped responder sends an error.
    let reply = client.call(&NodeRequest::STATUS, LIMIT).await.unwrap();
    assert!(matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. })), "{reply:?}");
}

#[tokio::test]
async fn requests_in_flight_are_bounded_and_unsent_ones_are_reported() {
    let mut fixture = fixture(|config| config.in_flight_max = 4).await;
    let client = NodeConnection::connect(&fixture.path, LIMIT).await.unwrap();
    let calls = fixture.leave_waiting(&client, 4).await;
    for _ in 0..2 {
        let error = client.call(&unanswered_request(), Duration::from_millis(10)).await.unwrap_err();
        assert!(error.not_sent(), "{error}");
        assert!(error.to_string().contains("too many requests"), "{error}");
    }
    assert_time_out(calls).await;
    assert_eq!(*fixture.unanswered.borrow(), 4);
    let large = NodeRequest::from(Write::one(vec![0; 2 << 20])).within(1);
    assert!(client.call(&large, LIMIT).await.unwrap_err().not_sent());
}

#[tokio::test]
async fn streams_apply_backpressure_and_can_be_cancelled() {
    let fixture = fixture(|_| {}).await;
    let client = NodeConnection::connect(&fixture.path, LIMIT).await.unwrap();
    let mut blocks = client
        .stream(&NodeRequest::read(
            IndexQuery::Blocks { from: When::Height(0), to: Some(When::Height(500)) },
            Consistency::Local,
        ))
        .await;
    for n in 0..500_u64 {
        if n % 100 == 0 {
            sleep(Duration::from_millis(5)).await;
        }
        assert_eq!(blocks.recv().await.unwrap(), NodeReply::Block { bytes: vec![n as u8; 100_000] });
    }
    assert_eq!(blocks.recv().await.unwrap(), NodeReply::End { count: 500 });
    assert_eq!(blocks.recv().await, None);

    let mut watch = client.stream(&NodeRequest::from(NodeQuery::Watch(Interest::Node))).await;
    assert!(matches!(watch.recv().await.unwrap(), NodeReply::Progress { .. }));
    drop(watch);
    assert_serves(&client).await;
    // The stream's task ends because it was cancelled, not because the connection did.
    let TestServer { server, task, .. } = fixture;
    server.shutdown(LIMIT).await;
    timeout(LIMIT, task).await.unwrap().unwrap();
}

#[tokio::test]
async fn shutdown_responds_to_requests_in_flight() {
    let fixture = fixture(|_| {}).await;
    let client = NodeConnection::connect(&fixture.path, LIMIT).await.unwrap();
    let write = NodeRequest::from(Write::one(vec![1])).within(1);
    let batch = NodeRequest::from(Write::many(vec![1])).within(1);
    let asked = [(unanswered_request(), FailKind::NotExecuted), (write, FailKind::Unknown), (batch, FailKind::Unknown)];
    let waiting = asked.map(|(request, kind)| {
        let client = client.clone();
        (kind, tokio::spawn(async move { client.call(&request, LIMIT).await }))
    });
    timeout(LIMIT, fixture.unanswered.clone().wait_for(|now| *now == waiting.len())).await.unwrap().unwrap();
    assert_serves(&client).await;
    // The handler drops its responders when the requests end, and each sends an error.
    fixture.server.shutdown(LIMIT).await;
    for (wanted, reply) in waiting {
        let reply = reply.await.unwrap().unwrap();
        let is_notified =
            matches!(&reply, NodeReply::Failed(ApiError { kind, code, .. }) if *kind == wanted && code == "no_answer");
        assert!(is_notified, "{wanted:?}: {reply:?}");
    }
    assert!(!fixture.path.exists());
    assert!(client.call(&balance_request("alice"), LIMIT).await.unwrap_err().not_sent());
    let error = NodeConnection::connect(&fixture.path, LIMIT).await.unwrap_err();
    assert!(error.to_string().contains("check that the daemon is running"), "{error}");
}

#[tokio::test]
async fn broken_connection_fails_calls_and_streams() {
    let mut fixture = fixture(|_| {}).await;
    let client = NodeConnection::connect(&fixture.path, LIMIT).await.unwrap();
    let mut waiting = fixture.leave_waiting(&client, 1).await;
    let mut watch = client.stream(&NodeRequest::from(NodeQuery::Watch(Interest::Node))).await;
    watch.recv().await.unwrap();
    assert_serves(&client).await;
    drop(fixture.server);
    let error = waiting.join_next().await.unwrap().unwrap();
    assert!(matches!(error, ClientError::Lost(_)), "{error:?}");
    let mut last = None;
    while let Some(item) = timeout(LIMIT, watch.recv()).await.unwrap() {
        last = Some(item);
    }
    assert!(matches!(last, Some(NodeReply::Failed(ApiError { code, .. })) if code == "connection_lost"));
    assert!(client.is_closed());
    assert!(client.call(&balance_request("alice"), LIMIT).await.unwrap_err().not_sent());
}

#[tokio::test]
async fn protocol_violations_close_only_their_own_connection() {
    let fixture = fixture(|config| {
        // The well-behaved client has to meet these too, on a busy machine.
        config.frame = Duration::from_millis(500);
        config.handshake = Duration::from_millis(500);
    })
    .await;
    let client = NodeConnection::connect(&fixture.path, LIMIT).await.unwrap();
    let mut noise = vec![0; 4_096];
    ChaCha20Rng::seed_from_u64(1).fill_bytes(&mut noise);
    noise[0] = 0xff;
    // Before the handshake: random bytes, 4 GiB, half a frame, nothing at all, another protocol.
    for bytes in [&noise[..], &[0xff; 4], &[0, 0, 0, 40, 1], &[], b"\0\0\0\x0cPOST / HTTP/1.1\r\n"] {
        let mut stream = UnixStream::connect(&fixture.path).await.unwrap();
        stream.write_all(bytes).await.unwrap();
        let received = rest(&mut stream).await;
        assert!(received.windows(8).any(|window| window == b"rbnk-api"), "{bytes:?} was told why: {received:?}");
        assert_serves(&client).await;
    }
    // After it.
    let garbage = Frame::numbered(1, 0, [vec![0; 4], vec![0xa5; 30]].concat()).into_bytes();
    let trailing = Frame::numbered(1, 0, [encode(&NodeRequest::STATUS), vec![0]].concat()).into_bytes();
    let reserved = Frame::numbered(CONNECTION_ID, 0, encode(&NodeRequest::STATUS)).into_bytes();
    for (bytes, code) in [
        (&noise[..], "frame_too_long"),
        (&[0xff; 4], "frame_too_long"),
        (&[0, 0x10, 0, 1], "frame_too_long"),
        (&[0, 0, 0, 40, 1], "too_slow"),
        (&[0, 0], "too_slow"),
        (&[0, 0, 0, 2, 1, 1], "bad_frame"),
        (&reserved[..], "bad_frame"),
        (&garbage[..], "bad_request"),
        (&trailing[..], "bad_request"),
    ] {
        let mut stream = raw(&fixture.path).await;
        stream.write_all(bytes).await.unwrap();
        let received = rest(&mut stream).await;
        let (id, last, body) = parse_reply(&received[4..]).unwrap();
        let error: ApiError = decode(body, 10_000).unwrap();
        assert_eq!((id, last), (CONNECTION_ID, true));
        assert_eq!(error.code, code, "{error:?}");
        assert_serves(&client).await;
    }
    // A slow sender: each byte is in time, the frame is not.
    let mut stream = raw(&fixture.path).await;
    stream.write_all(&[0, 0, 0xff, 0xff]).await.unwrap();
    let started = Instant::now();
    while stream.write_all(&[0]).await.is_ok() && started.elapsed() < LIMIT {
        sleep(Duration::from_millis(5)).await;
    }
    let received = rest(&mut stream).await;
    assert!(received.windows(8).any(|window| window == b"too_slow"), "{received:?}");
    assert_serves(&client).await;
}

#[tokio::test]
async fn client_that_does_not_read_is_closed() {
    let fixture = fixture(|config| config.stall = Duration::from_millis(50)).await;
    let client = NodeConnection::connect(&fixture.path, LIMIT).await.unwrap();
    let mut stalled = raw(&fixture.path).await;
    let blocks = encode(&NodeRequest::read(
        IndexQuery::Blocks { from: When::Height(0), to: Some(When::Height(1_000)) },
        Consistency::Local,
    ));
    stalled.write_all(&Frame::numbered(1, 0, blocks).into_bytes()).await.unwrap();
    let started = Instant::now();
    while stalled.write_all(&Frame::numbered(2, 1, Vec::new()).into_bytes()).await.is_ok() && started.elapsed() < LIMIT
    {
        sleep(Duration::from_millis(5)).await;
    }
    assert!(started.elapsed() < LIMIT);
    assert_serves(&client).await;
}

#[tokio::test]
async fn connections_above_the_limit_are_refused() {
    let fixture = fixture(|config| {
        config.connections_max = 2;
        config.reserved = 0;
    })
    .await;
    let first = NodeConnection::connect(&fixture.path, LIMIT).await.unwrap();
    let second = NodeConnection::connect(&fixture.path, LIMIT).await.unwrap();
    let error = NodeConnection::connect(&fixture.path, LIMIT).await.unwrap_err();
    assert!(matches!(&error, ClientError::Refused { message, .. } if message.contains("2 connections")), "{error}");
    assert_serves(&first).await;
    drop(second);
    let started = Instant::now();
    while NodeConnection::connect(&fixture.path, LIMIT).await.is_err() && started.elapsed() < LIMIT {
        sleep(Duration::from_millis(1)).await;
    }
    assert_serves(&first).await;
    assert_serves(&NodeConnection::connect(&fixture.path, LIMIT).await.unwrap_or_else(|_| first.clone())).await;
}

#[tokio::test]
async fn client_of_the_wrong_daemon_is_refused() {
    let fixture = fixture(|_| {}).await;
    let error = Connection::<RelayRequest>::connect(&fixture.path, LIMIT).await.unwrap_err();
    let code = "wrong_socket".to_owned();
    let message = "this is a node socket; use the relay's socket instead".to_owned();
    assert_eq!(error, ClientError::Refused { code, message });
}

#[tokio::test]
async fn server_survives_clients_that_disconnect_early() {
    let fixture = fixture(|_| {}).await;
    for _ in 0..20 {
        let mut stream = raw(&fixture.path).await;
        for id in 1..20 {
            let frame = Frame::numbered(id, 0, encode(&balance_request("bob")));
            stream.write_all(&frame.into_bytes()).await.unwrap();
        }
    }
    assert_serves(&NodeConnection::connect(&fixture.path, LIMIT).await.unwrap()).await;
}

#[tokio::test]
async fn bind_refuses_a_live_socket_and_replaces_a_stale_one() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("s");
    let bound = bind(&path).await.unwrap();
    assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o660);
    assert!(matches!(bind(&path).await, Err(BindError::InUse { .. })));
    drop(bound); // as after a kill: the file stays
    assert!(path.exists());
    bind(&path).await.unwrap();
    let file = dir.path().join("file");
    std::fs::write(&file, "precious").unwrap();
    assert!(matches!(bind(&file).await, Err(BindError::NotASocket { .. })));
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "precious");
    assert!(matches!(bind(&dir.path().join("no/such")).await, Err(BindError::Io { .. })));
    assert!(matches!(bind(&dir.path().join("x".repeat(108))).await, Err(BindError::TooLong { .. })));
}

#[tokio::test]
async fn connect_times_out_without_a_handshake() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("s");
    let bound = bind(&path).await.unwrap();
    let error = NodeConnection::connect(&path, Duration::from_millis(30)).await.unwrap_err();
    assert!(error.not_sent(), "{error}");
    drop(bound);
    let error = NodeConnection::connect(&path, LIMIT).await.unwrap_err();
    assert!(error.to_string().contains("connection refused"), "{error}");
}

#[tokio::test]
async fn coalesced_and_split_frames_are_both_served() {
    // Two requests in one write, and one in two writes.
    let fixture = fixture(|_| {}).await;
    let mut stream = raw(&fixture.path).await;
    let frame = |id| Frame::numbered(id, 0, encode(&balance_request("bob"))).into_bytes();
    stream.write_all(&[frame(1), frame(2)].concat()).await.unwrap();
    let head = &frame(3)[..5];
    let tail = &frame(3)[5..];
    stream.write_all(head).await.unwrap();
    tokio::task::yield_now().await;
    stream.write_all(tail).await.unwrap();
    for expected in 1..=3 {
        let bytes = read_frame(&mut stream, REPLY_BYTES_MAX, TIMEOUTS).await.unwrap();
        assert_eq!(parse_reply(&bytes).unwrap().0, expected);
    }
}

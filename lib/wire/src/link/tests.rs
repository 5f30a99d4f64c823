#![allow(clippy::unwrap_used)]

use std::time::Duration;

use raftbank_api::relay_problem::RelayProblem;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::Receiver;
use tokio::time::{sleep, timeout};

use super::backoff::Backoff;
use super::connection::RelayMembers;
use super::*;
use crate::admission::{self, Answer};
use crate::control::Seal;
use crate::frame::{FrameError, ReadTimeouts, read_tagged};

const LIMIT: Duration = Duration::from_secs(20);
const TIMEOUTS: ReadTimeouts = ReadTimeouts { idle: Some(LIMIT), frame: LIMIT };

fn secret() -> Secret {
    Secret::new([3; 32])
}

fn config(address: &str) -> LinkConfig {
    let quick = (Duration::from_millis(1), Duration::from_millis(5));
    LinkConfig { backoff: quick, refused_backoff: quick, ..LinkConfig::new(address, secret(), vec![[4; 32]]) }
}

fn introduction() -> Arc<Mutex<Introduction>> {
    Introduction::new(Hello {
        fenced: None,
        cluster_id: [1; 32],
        number: 1,
        node: "n1".into(),
        incarnation: 5,
        software: "test".into(),
        roster: Roster::default(),
        faults: Faults::default(),
    })
}

fn spawn(config: LinkConfig) -> (LinkSender, Receiver<(usize, LinkEvent)>) {
    let (sender, events) = mpsc::channel(256);
    (spawn_link(config, introduction(), 7, sender), events)
}

async fn listen() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    (listener, address)
}

async fn accept(listener: &TcpListener, answer: Answer) -> TcpStream {
    accept_sealed(listener, answer).await.0
}

async fn accept_sealed(listener: &TcpListener, answer: Answer) -> (TcpStream, Seal) {
    let (mut stream, _) = listener.accept().await.unwrap();
    let applicant = admission::listen(&mut stream, &secret(), LIMIT).await.unwrap();
    assert_eq!(applicant.hello.node, "n1");
    admission::answer(&mut stream, &applicant.seal, &answer, LIMIT).await.unwrap();
    (stream, applicant.seal)
}

/// A control frame as it is on the wire.
fn sealed(seal: &Seal, control: &Control) -> Frame {
    Frame::tagged(control::TAG, seal.seal(control.frame().body()))
}

/// The next control frame that the link has sent.
async fn next_control(relay: &mut TcpStream, seal: &Seal) -> Option<Control> {
    let (tag, payload) = read_tagged(relay, 100, TIMEOUTS).await.unwrap();
    assert_eq!(tag, control::TAG);
    Control::parse(&seal.open(&payload).unwrap())
}

fn welcome(connected: &[u16]) -> Answer {
    Answer::Welcome { connected: connected.to_vec() }
}

async fn next(events: &mut Receiver<(usize, LinkEvent)>) -> LinkEvent {
    let (index, event) = timeout(LIMIT, events.recv()).await.unwrap().unwrap();
    assert_eq!(index, 7);
    event
}

#[tokio::test]
async fn link_delivers_frames_and_peer_events() {
    let (listener, address) = listen().await;
    let (sender, mut events) = spawn(config(&address));
    assert!(!sender.send(1, b"early".to_vec()), "not connected: provably not sent");
    let (mut relay, seal) = accept_sealed(&listener, welcome(&[1])).await;
    assert_eq!(next(&mut events).await, LinkEvent::Connected);
    assert_eq!(next(&mut events).await, LinkEvent::PeerUp(1));
    assert!(sender.send(1, b"hello".to_vec()));
    assert_eq!(read_tagged(&mut relay, 100, TIMEOUTS).await.unwrap(), (1, b"hello".to_vec()));
    for frame in
        [Frame::tagged(1, b"back".to_vec()), sealed(&seal, &Control::LinkDown(1)), sealed(&seal, &Control::LinkUp(1))]
    {
        relay.write_all(&frame.into_bytes()).await.unwrap();
    }
    assert_eq!(next(&mut events).await, LinkEvent::Frame { from: 1, payload: b"back".to_vec() });
    assert_eq!(next(&mut events).await, LinkEvent::PeerDown(1));
    assert_eq!(next(&mut events).await, LinkEvent::PeerUp(1));
    sender.send_control(&Control::Members(Roster::default()));
    assert_eq!(next_control(&mut relay, &seal).await, Some(Control::Members(Roster::default())));
    relay.write_all(&sealed(&seal, &Control::Ping).into_bytes()).await.unwrap();
    assert_eq!(next_control(&mut relay, &seal).await, Some(Control::Pong));
}

#[tokio::test]
async fn changes_during_the_handshake_are_sent_after_it() {
    let (listener, address) = listen().await;
    let introduction = introduction();
    let (sender, _events) = mpsc::channel(8);
    spawn_link(config(&address), Arc::clone(&introduction), 7, sender);
    let (mut relay, _) = listener.accept().await.unwrap();
    let seal = admission::listen(&mut relay, &secret(), LIMIT).await.unwrap().seal;
    let roster = Roster { version: 2, ..Roster::default() };
    introduction.lock().unwrap().set_members(roster.clone());
    let faults = Faults { version: 3, ..Faults::default() };
    assert!(introduction.lock().unwrap().adopt_faults(&faults));
    admission::answer(&mut relay, &seal, &welcome(&[]), LIMIT).await.unwrap();
    assert_eq!(next_control(&mut relay, &seal).await, Some(Control::Members(roster)));
    assert_eq!(next_control(&mut relay, &seal).await, Some(Control::Faults(faults)));
}

#[tokio::test]
async fn round_trip_is_measured_while_connected() {
    let (listener, address) = listen().await;
    let (sender, mut events) = spawn(config(&address));
    let (mut relay, seal) = accept_sealed(&listener, welcome(&[])).await;
    assert_eq!(next(&mut events).await, LinkEvent::Connected);
    assert_eq!(sender.round_trip(), None);
    relay.write_all(&sealed(&seal, &Control::Ping).into_bytes()).await.unwrap();
    assert_eq!(next_control(&mut relay, &seal).await, Some(Control::Pong));
    assert_eq!(next_control(&mut relay, &seal).await, Some(Control::Ping), "it pings back");
    let pause = Duration::from_millis(20);
    sleep(pause).await;
    for control in [Control::Pong, Control::LinkUp(1)] {
        relay.write_all(&sealed(&seal, &control).into_bytes()).await.unwrap();
    }
    assert_eq!(next(&mut events).await, LinkEvent::PeerUp(1));
    assert!(sender.round_trip().is_some_and(|took| took >= pause), "{:?}", sender.round_trip());
    drop(relay);
    assert_eq!(next(&mut events).await, LinkEvent::Disconnected);
    assert_eq!(sender.round_trip(), None);
}

#[tokio::test]
async fn forged_or_replayed_control_frame_ends_the_connection() {
    let (listener, address) = listen().await;
    let (_sender, mut events) = spawn(config(&address));
    for is_replay in [false, true] {
        let (mut relay, seal) = accept_sealed(&listener, welcome(&[])).await;
        assert_eq!(next(&mut events).await, LinkEvent::Connected);
        let up = sealed(&seal, &Control::LinkUp(1)).into_bytes();
        if is_replay {
            relay.write_all(&up).await.unwrap();
            assert_eq!(next(&mut events).await, LinkEvent::PeerUp(1));
            relay.write_all(&up).await.unwrap();
        } else {
            relay.write_all(&Control::LinkUp(1).frame().into_bytes()).await.unwrap();
        }
        assert_eq!(next(&mut events).await, LinkEvent::Disconnected);
    }
}

#[tokio::test]
async fn link_reconnects() {
    let (listener, address) = listen().await;
    let (sender, mut events) = spawn(config(&address));
    for _ in 0..3 {
        let relay = accept(&listener, welcome(&[])).await;
        assert_eq!(next(&mut events).await, LinkEvent::Connected);
        drop(relay);
        assert_eq!(next(&mut events).await, LinkEvent::Disconnected);
        assert!(!sender.send(1, b"lost".to_vec()));
    }
    drop(listener); // the relay is down for a while
    sleep(Duration::from_millis(20)).await;
    let listener = TcpListener::bind(&address).await.unwrap();
    let _relay = accept(&listener, welcome(&[])).await;
    assert_eq!(next(&mut events).await, LinkEvent::Connected);
}

#[tokio::test]
async fn refusal_is_reported_and_retried() {
    let (listener, address) = listen().await;
    let (_sender, mut events) = spawn(config(&address));
    let refusal = RelayProblem::OtherCluster.refusal("compare genesis.toml");
    let refuse = Answer::Refuse(refusal.clone());
    accept(&listener, refuse).await;
    assert_eq!(next(&mut events).await, LinkEvent::Refused(refusal));
    let _relay = accept(&listener, welcome(&[])).await;
    assert_eq!(next(&mut events).await, LinkEvent::Connected);
}

#[tokio::test]
async fn silent_or_garbled_relay_is_disconnected() {
    let (listener, address) = listen().await;
    let mut config = config(&address);
    config.idle = Duration::from_millis(20);
    config.frame = Duration::from_millis(20);
    // Long enough for the valid handshakes on a busy machine.
    config.handshake = Duration::from_secs(1);
    let (_sender, mut events) = spawn(config);
    // Silence, a length of 4 GiB, a partial frame, an empty frame.
    for bytes in [&[][..], &[0xff; 64], &[0, 0, 1, 0, 7, 7], &[0; 4]] {
        let mut relay = accept(&listener, welcome(&[])).await;
        assert_eq!(next(&mut events).await, LinkEvent::Connected);
        relay.write_all(bytes).await.unwrap();
        assert_eq!(next(&mut events).await, LinkEvent::Disconnected, "{bytes:?}");
    }
    // Random bytes and silence instead of a handshake.
    let (mut noise, _) = listener.accept().await.unwrap();
    noise.write_all(&[0xa5; 300]).await.unwrap();
    let (_silence, _) = listener.accept().await.unwrap();
    let _relay = accept(&listener, welcome(&[])).await;
    assert_eq!(next(&mut events).await, LinkEvent::Connected);
}

#[tokio::test]
async fn write_queue_is_bounded_and_a_stalled_relay_is_disconnected() {
    let (listener, address) = listen().await;
    let mut config = config(&address);
    config.queue_bytes_max = 1 << 20;
    config.stall = Duration::from_millis(50);
    let (sender, mut events) = spawn(config);
    let _relay = accept(&listener, welcome(&[])).await;
    assert_eq!(next(&mut events).await, LinkEvent::Connected);
    let mut taken = 0;
    while sender.send(1, vec![0; 64 << 10]) {
        taken += 1;
        assert!(taken <= 17, "1 MiB is the bound");
    }
    assert!(!sender.send(1, vec![0; PEER_BYTES_MAX as usize]), "too long for a frame");
    assert!(!sender.send(control::TAG, vec![0]), "not a member");
    // The socket buffer fills, and then the write times out.
    while sender.queue().is_some() {
        sender.send(1, vec![0; 64 << 10]);
        sleep(Duration::from_millis(1)).await;
    }
    assert_eq!(next(&mut events).await, LinkEvent::Disconnected);
}

#[tokio::test]
async fn link_ends_when_its_receiver_is_dropped() {
    let (listener, address) = listen().await;
    let (sender, events) = spawn(config(&address));
    let mut relay = accept(&listener, welcome(&[])).await;
    drop(events);
    // Closed, or reset if the handshake response was still unread.
    let error = read_tagged(&mut relay, 100, TIMEOUTS).await.unwrap_err();
    assert!(matches!(error, FrameError::Closed | FrameError::Io(_)), "{error}");
    while sender.queue().is_some() {
        tokio::task::yield_now().await;
    }
}

#[test]
fn backoff_grows_only_after_the_quick_tries() {
    let min = Duration::from_millis(50);
    let max = Duration::from_millis(300);
    let mut pause = Backoff::new((min, max), 3);
    let within = |drawn: Duration, whole: Duration| {
        assert!(drawn >= whole / 2, "{drawn:?} of {whole:?}");
        assert!(drawn <= whole, "{drawn:?} of {whole:?}");
    };
    for whole in [50, 50, 50, 50, 100, 200, 300, 300] {
        within(pause.next(), Duration::from_millis(whole));
    }
}

#[test]
fn relay_is_stale_only_while_its_member_list_stays_behind() {
    let mut members = RelayMembers::default();
    assert!((0..9).all(|_| members.compare(5).is_none()), "a relay of level 1 sends no list");
    members.version = Some(4);
    assert_eq!([members.compare(5), members.compare(5)], [None, None]);
    members.version = Some(5);
    assert_eq!(members.compare(5), None, "it caught up in time");
    let events: Vec<LinkEvent> = (0..9).filter_map(|_| members.compare(7)).collect();
    let [LinkEvent::Problem(Some(message))] = &events[..] else { panic!("{events:?}") };
    assert_eq!(message.problem(), Some(RelayProblem::StaleMembers));
    members.version = Some(8);
    assert_eq!([members.compare(7), members.compare(7)], [Some(LinkEvent::Problem(None)), None]);
}

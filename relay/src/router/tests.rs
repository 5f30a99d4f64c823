//! Tests of routing, faults, queue limits and sessions. Messages are identified by their length.
#![allow(clippy::unwrap_used)]

use std::sync::Arc;
use std::time::{Duration, Instant};

use raftbank_api::{LinkCommand, PartitionCommand};
use raftbank_wire::admission::{Roster, RosterEntry};
use raftbank_wire::control;
use raftbank_wire::queue::Queue;

use super::{CONTROL_FRAMES_MAX, QUEUE_BYTES_MAX, QUEUE_MESSAGES_MAX, Router, TAGGED_HEAD_BYTES};

struct Fixture {
    router: Router,
    sessions: [u64; 3],
    queues: [Arc<Queue>; 3],
    now: Instant,
}

/// Three members, all connected.
fn fixture() -> Fixture {
    let mut router = Router::new(false).unwrap();
    let member = |number: u16| RosterEntry { number, name: format!("n{number}"), key: [0; 32], votes: true };
    router.set_members(&Roster { version: 1, members: (1..4).map(member).collect() });
    router.open();
    let links = [1, 2, 3].map(|member| router.connect(member, "test/1".to_owned()));
    for (_, queue) in &links {
        drain(queue);
    }
    Fixture {
        router,
        sessions: links.each_ref().map(|link| link.0),
        queues: links.map(|link| link.1),
        now: Instant::now(),
    }
}

impl Fixture {
    fn send(&mut self, from: u16, to: u16, bytes: usize) {
        self.router.route(self.now, from, to, vec![0; bytes]);
    }

    fn received(&self, member: usize) -> Vec<(u16, usize)> {
        drain(&self.queues[member - 1])
    }

    fn link(&mut self, command: &LinkCommand) {
        self.router.link_faults(command, self.now).unwrap();
    }
}

/// Drains a queue and returns each frame's sender and payload length.
fn drain(queue: &Queue) -> Vec<(u16, usize)> {
    let mut frames = Vec::new();
    queue.retain(|frame| {
        frames.push((frame.tag(), frame.wire_bytes() - TAGGED_HEAD_BYTES));
        false
    });
    frames
}

fn control_frames(frames: &[(u16, usize)]) -> usize {
    frames.iter().filter(|(tag, _)| *tag == control::TAG).count()
}

fn set(groups: &str, for_ms: Option<u64>) -> PartitionCommand {
    PartitionCommand::Set { groups: groups.to_owned(), for_ms }
}

fn delay(min_ms: u32, max_ms: u32) -> LinkCommand {
    LinkCommand::Delay { min_ms, max_ms, for_ms: None }
}

#[test]
fn messages_arrive_in_order_with_their_sender() {
    let mut relay = fixture();
    relay.send(1, 3, 1);
    relay.send(2, 3, 2);
    relay.send(1, 3, 3);
    assert_eq!(relay.router.shown_members()[2].queued, 3);
    assert_eq!(relay.received(3), [(1, 1), (2, 2), (1, 3)]);
    assert_eq!(relay.received(2), []);
    let counters = relay.router.counters();
    assert_eq!((counters.forwarded, counters.forwarded_bytes), (3, 6));
}

#[test]
fn messages_to_oneself_or_to_non_members_are_dropped() {
    let mut relay = fixture();
    for to in [1, 4, 254, 0] {
        relay.send(1, to, 1);
    }
    assert_eq!(relay.router.counters().dropped_absent, 4);
    assert!((1..4).all(|member| relay.received(member).is_empty()));
}

#[test]
fn peers_are_notified_of_connects_and_disconnects() {
    let mut relay = fixture();
    assert!(relay.router.disconnect(2, relay.sessions[1]));
    assert!(!relay.router.disconnect(2, relay.sessions[1]), "a session ends once");
    assert!(relay.queues[1].is_closed());
    assert_eq!(control_frames(&relay.received(1)), 1);
    assert_eq!(relay.router.connected(), [1, 3]);
    let (_, queue) = relay.router.connect(2, "test/2".to_owned());
    assert_eq!(
        (control_frames(&relay.received(1)), control_frames(&relay.received(3)), control_frames(&drain(&queue))),
        (1, 2, 0)
    );
}

#[test]
fn a_new_connection_replaces_the_old_one_and_starts_empty() {
    let mut relay = fixture();
    relay.send(1, 2, 10);
    let (session, queue) = relay.router.connect(2, "test/2".to_owned());
    assert!(relay.queues[1].is_closed());
    assert!(relay.queues[1].is_empty());
    assert!(queue.is_empty());
    assert!(!relay.router.disconnect(2, relay.sessions[1]), "ending the old session does not end the new one");
    assert_eq!(relay.router.session(2), Some(session));
    let counters = relay.router.counters();
    assert_eq!((counters.dropped_absent, counters.forwarded, counters.forwarded_bytes), (1, 0, 0));
}

#[test]
fn a_partition_drops_queued_and_delayed_messages() {
    let mut relay = fixture();
    relay.send(1, 3, 1);
    relay.send(1, 2, 2);
    relay.link(&delay(100, 200));
    relay.send(3, 1, 3);
    relay.send(2, 1, 4);
    assert_eq!(relay.router.counters().delayed_now, 2);

    relay.router.partition(&set("n1,n2/n3", None), relay.now).unwrap();
    let counters = relay.router.counters();
    assert_eq!((counters.dropped_partition, counters.delayed_now, counters.forwarded), (2, 1, 1));
    // Healing does not bring dropped messages back.
    relay.router.partition(&PartitionCommand::Heal, relay.now).unwrap();
    relay.router.advance(relay.now + Duration::from_secs(1));
    assert_eq!((relay.received(1), relay.received(2), relay.received(3)), (vec![(2, 4)], vec![(1, 2)], vec![]));
}

#[test]
fn a_cut_drops_queued_messages_in_its_direction() {
    let mut relay = fixture();
    relay.send(1, 3, 1);
    relay.send(3, 1, 2);
    relay.link(&LinkCommand::Cut { a: "n1".into(), b: "n3".into(), one_way: true, for_ms: None });
    relay.send(1, 3, 3);
    assert_eq!((relay.received(1), relay.received(3)), (vec![(3, 2)], vec![]));
    assert_eq!(relay.router.counters().dropped_cut, 2);
}

#[test]
fn an_invalid_command_drops_nothing() {
    let mut relay = fixture();
    relay.send(1, 3, 1);
    relay.router.partition(&set("n1,n2/n33", None), relay.now).unwrap_err();
    relay.router.link_faults(&LinkCommand::Loss { percent: 101.0, for_ms: None }, relay.now).unwrap_err();
    assert!(!relay.router.has_faults());
    assert_eq!(relay.received(3), [(1, 1)]);
}

#[test]
fn a_timed_partition_expires_without_the_timer() {
    let mut relay = fixture();
    let shown = relay.router.partition(&set("n1/n2/n3", Some(50)), relay.now).unwrap();
    assert_eq!((shown.heals_in_ms, shown.groups.len()), (Some(50), 3));
    let end = relay.now + Duration::from_millis(50);
    assert_eq!(relay.router.next_deadline(), Some(end));
    relay.router.route(end - Duration::from_millis(1), 1, 2, vec![0; 1]);
    relay.router.route(end, 1, 2, vec![0; 2]);
    assert_eq!(relay.received(2), [(1, 2)]);
    assert_eq!(relay.router.counters().dropped_partition, 1);
}

#[test]
fn delayed_messages_are_forwarded_when_due() {
    let mut relay = fixture();
    relay.link(&delay(10, 90));
    for bytes in 0..100 {
        relay.send(1, 2, bytes);
    }
    let mut order = Vec::new();
    let mut steps = 0;
    while let Some(due) = relay.router.next_deadline() {
        assert!((relay.now + Duration::from_millis(10)..=relay.now + Duration::from_millis(90)).contains(&due));
        relay.router.advance(due);
        steps += 1;
        order.extend(relay.received(2).into_iter().map(|(_, bytes)| bytes));
    }
    assert!(steps > 10);
    assert!(!order.is_sorted());
    order.sort_unstable();
    assert!(order.into_iter().eq(0..100), "no message is lost or duplicated");
}

#[test]
fn queues_are_bounded_by_messages_and_by_bytes() {
    let mut relay = fixture();
    for _ in 0..=QUEUE_MESSAGES_MAX {
        relay.send(1, 2, 0);
    }
    assert_eq!(relay.router.counters().dropped_overflow, 1);
    // Other destinations are not affected.
    relay.send(1, 3, QUEUE_BYTES_MAX - 100);
    relay.send(2, 3, 100);
    assert_eq!(relay.router.counters().dropped_overflow, 2);
    assert_eq!((relay.received(2).len(), relay.received(3).len()), (QUEUE_MESSAGES_MAX, 1));
    relay.send(2, 3, 100);
    assert_eq!(relay.received(3), [(2, 100)], "room again");

    relay.link(&delay(5, 5));
    for _ in 0..=QUEUE_MESSAGES_MAX {
        relay.send(1, 2, 0);
    }
    let counters = relay.router.counters();
    assert_eq!((counters.dropped_overflow, counters.delayed_now), (3, QUEUE_MESSAGES_MAX as u64));
    relay.router.advance(relay.now + Duration::from_millis(5));
    assert_eq!(relay.router.counters().delayed_now, 0);
    assert_eq!(relay.received(2).len(), QUEUE_MESSAGES_MAX);
}

#[test]
fn a_member_that_never_reads_is_disconnected() {
    let mut relay = fixture();
    for _ in 0..QUEUE_MESSAGES_MAX {
        relay.send(3, 1, 0);
    }
    for _ in 0..=CONTROL_FRAMES_MAX / 2 {
        let (session, _) = relay.router.connect(2, String::new());
        relay.router.disconnect(2, session);
    }
    assert!(relay.queues[0].is_closed());
    assert!(relay.queues[0].is_empty());
    assert!(!relay.queues[2].is_closed());
    // Its connection notices and ends the session.
    assert!(relay.router.disconnect(1, relay.sessions[0]));
    assert_eq!(relay.router.connected(), [3]);
}

//! The cost of linearizable reads, in barriers and messages.

use raftbank_api::{AccountReply, BalanceReply, NodeReply};
use raftbank_consensus::NodeId;

use super::cluster::{Cluster, account, balance, balance_of, credit, is_committed};
use crate::Event;
use crate::testing::Effect;

/// The messages and responses of one turn.
#[derive(Default)]
struct Output {
    frames: Vec<(NodeId, Vec<u8>)>,
    replies: Vec<(u64, NodeReply)>,
}

/// Returns a cluster in which `alice` has 5, and its leader.
fn setup() -> (Cluster, usize) {
    let (mut cluster, leader) = Cluster::with_leader(3);
    assert!(is_committed(&cluster.execute(leader, "credit", credit("alice", 5))));
    (cluster, leader)
}

/// Runs one turn of the leader, with all these events ready at once.
fn turn(cluster: &mut Cluster, leader: usize, events: Vec<Event>) -> Output {
    let mut output = Output::default();
    let now = cluster.now(leader);
    let host = &mut cluster.hosts[leader];
    for event in events {
        host.driver.push(event);
    }
    assert!(host.turn(now).is_none());
    assert_eq!(host.queued_writes().len(), 0, "a read writes nothing");
    for effect in host.outbox.effects.drain(..) {
        match effect {
            Effect::Message(to, payload) => output.frames.push((to, payload)),
            Effect::Reply { token, reply, .. } => output.replies.push((token, reply)),
            other => panic!("a read needs no {other:?}"),
        }
    }
    output
}

/// Delivers messages to the followers, and returns their responses.
fn confirmations(cluster: &mut Cluster, leader: usize, frames: Vec<(NodeId, Vec<u8>)>) -> Vec<Event> {
    for (to, payload) in frames {
        cluster.event(to.position(), Event::Frame { from: NodeId::at(leader), payload });
    }
    cluster.wire.drain(..).map(|(from, _, payload)| Event::Frame { from: NodeId::at(from), payload }).collect()
}

fn reads(tokens: std::ops::Range<u64>) -> Vec<Event> {
    tokens.map(|token| Event::Request { token, request: balance("alice") }).collect()
}

#[test]
fn reads_of_one_turn_share_one_barrier() {
    let (mut cluster, leader) = setup();
    let sent = turn(&mut cluster, leader, reads(100..164));
    assert_eq!((sent.frames.len(), sent.replies.len()), (2, 0), "one message per follower, and no response yet");
    let confirmed = confirmations(&mut cluster, leader, sent.frames);
    let answered = turn(&mut cluster, leader, confirmed);
    let tokens: Vec<u64> = answered.replies.iter().map(|(token, _)| *token).collect();
    assert_eq!(tokens, (100..164).collect::<Vec<_>>());
    let name = account("alice");
    for (_, reply) in &answered.replies {
        let NodeReply::Account(AccountReply { balance: BalanceReply { account, state, .. }, .. }) = reply else {
            panic!("{reply:?}")
        };
        assert_eq!((account.as_str(), balance_of(state)), (name.as_str(), 5));
    }
}

#[test]
fn later_reads_are_not_confirmed_by_an_earlier_barrier() {
    let (mut cluster, leader) = setup();
    let first = turn(&mut cluster, leader, reads(100..110));
    let second = turn(&mut cluster, leader, reads(110..120));
    assert_eq!(second.frames.len(), 2, "a barrier of their own");
    let confirmed = confirmations(&mut cluster, leader, first.frames);
    let answered = turn(&mut cluster, leader, confirmed);
    assert_eq!(answered.replies.iter().map(|(token, _)| *token).collect::<Vec<_>>(), (100..110).collect::<Vec<_>>());
    let confirmed = confirmations(&mut cluster, leader, second.frames);
    let answered = turn(&mut cluster, leader, confirmed);
    assert_eq!(answered.replies.len(), 10);
}

#[test]
fn confirmation_does_not_cover_a_read_of_the_same_turn() {
    let (mut cluster, leader) = setup();
    let first = turn(&mut cluster, leader, reads(100..101));
    let mut events = reads(101..102);
    events.extend(confirmations(&mut cluster, leader, first.frames));
    let mixed = turn(&mut cluster, leader, events);
    assert_eq!(mixed.replies.iter().map(|(token, _)| *token).collect::<Vec<_>>(), [100]);
    assert_eq!(mixed.frames.len(), 2);
}

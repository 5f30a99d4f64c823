//! A response to an earlier process, or to a different request, never reaches a client.

use raftbank_api::{LeaderRequest, ReadIndexReply};

use super::*;
use crate::message::CallId;
use crate::testing::linked;

#[test]
fn late_response_to_an_earlier_process_is_ignored() {
    // A write's response names its position, whereas a read's would fit any such read.
    late_response(write("old"), write("new"));
    late_response(balance("world"), balance("world"));
}

/// Delivers the response to an earlier process's request `old` while its successor waits for `new`.
fn late_response(old: NodeRequest, new: NodeRequest) {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let follower = (leader + 1) % 3;
    // The leader's response stays on the wire while the follower restarts.
    cluster.run_ms(200);
    send_undelivered(&mut cluster, follower, old);
    let mut late = Vec::new();
    for _ in 0..20 {
        let wire: Vec<_> = cluster.wire.drain(..).collect();
        for (from, to, payload) in wire {
            let envelope = decode(&payload);
            if to == follower && matches!(envelope.body, Body::Answer { .. }) {
                late.push(payload);
            } else {
                cluster.event(to, Event::Frame { from: NodeId::at(from), payload });
            }
        }
    }
    assert_eq!(late.len(), 1);
    assert!(cluster.replies[follower].is_empty());

    // The new process numbers its requests from 1 again.
    cluster.restart(follower, |config| config.seed = 4_711);
    while cluster.node(follower).role().1.is_none() {
        cluster.run_ms(10);
    }
    let token = send_undelivered(&mut cluster, follower, new);
    cluster.event(follower, Event::Frame { from: NodeId::at(leader), payload: late.pop().unwrap() });
    assert!(cluster.replies[follower].is_empty(), "{:?}", cluster.replies[follower]);
    cluster.deliver();
    cluster.run_ms(500);
    let new = RequestId::parse("new").unwrap();
    let position = cluster.node(follower).state().request(&new).map(|record| (record.height, record.index));
    let reply = &cluster.replies[follower][&token];
    match reply {
        NodeReply::Written(Written { height, index, .. }) => assert_eq!(position, Some((*height, *index))),
        reply => assert!(matches!(reply, NodeReply::Account(_)), "{reply:?}"),
    }
}

/// Opens an account named after the request id.
fn write(id: &str) -> NodeRequest {
    cluster::write(id, open(id), 3_000)
}

/// Sends a client request, and leaves the node's messages on the wire.
fn send_undelivered(cluster: &mut Cluster, at: usize, request: NodeRequest) -> u64 {
    cluster.next_token += 1;
    let token = cluster.next_token;
    cluster.event(at, Event::Request { token, request });
    token
}

#[test]
fn forwarded_request_is_never_reported_as_not_executed() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    cluster.run_ms(200);
    // The leader appends the request, but can neither commit it nor respond.
    cluster.blocked.insert((leader, follower));
    cluster.blocked.insert((leader, other));
    let token = send_undelivered(&mut cluster, follower, write("x"));
    let call = cluster.wire.iter().find_map(|(_, _, payload)| {
        let envelope = decode(payload);
        if let Body::Forward { call, .. } = envelope.body { Some(call) } else { None }
    });
    cluster.deliver();
    assert_eq!(cluster.written[leader].len(), 1, "it is in a log");
    // A duplicate of the same frame is returned unexecuted.
    let returned = Body::Answer { call: call.expect("a follower forwards"), reply: None };
    cluster.inject(leader, follower, returned);
    cluster.event(follower, Event::Link(linked(false)));
    cluster.isolate(follower);
    cluster.run_ms(4_000);
    let reply = &cluster.replies[follower][&token];
    assert!(matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::Unknown, .. })), "{reply:?}");
}

#[test]
fn response_of_the_wrong_shape_is_ignored() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    cluster.run_ms(200);
    cluster.isolate(follower);
    let requests = [
        cluster::write("x", open("alice"), 60_000),
        NodeRequest::from(LeaderRequest::ReadIndex { account: None }).within(60_000),
        NodeRequest::from(LeaderRequest::Lead("n1".into())).within(60_000),
    ];
    let outcome = WriteOutcome::Committed;
    let leads = |node: &str| NodeReply::Leads { node: node.into(), term: 1 };
    // The matching response for each request, followed by some that match none.
    let responses = [
        NodeReply::Written(Written { outcome, height: 1, index: 0, duplicate: false }),
        NodeReply::ReadIndex(ReadIndexReply { height: 1, pending: 0 }),
        leads("n1"),
        leads("n2"),
        NodeReply::Height(1),
        NodeReply::End { count: 1 },
    ];
    for (matching, request) in requests.into_iter().enumerate() {
        let token = cluster.send(follower, request);
        let number = matching as u64 + 1;
        let call = CallId { process: cluster.node(follower).cx.config().seed, ticket: number };
        let inject = |cluster: &mut Cluster, reply: &NodeReply| {
            cluster.inject(leader, follower, Body::Answer { call, reply: Some(reply.clone()) });
        };
        for (_, wrong) in responses.iter().enumerate().filter(|(number, _)| *number != matching) {
            inject(&mut cluster, wrong);
            assert_eq!(cluster.replies[follower].get(&token), None);
        }
        inject(&mut cluster, &responses[matching]);
        // A write is confirmed only by its block, which never arrives here.
        let delivered = Some(&responses[matching]).filter(|reply| !matches!(reply, NodeReply::Written(_)));
        assert_eq!(cluster.replies[follower].get(&token), delivered);
    }
}

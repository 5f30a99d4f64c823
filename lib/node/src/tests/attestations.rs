//! The scheduling of attestations.

use raftbank_api::{Consistency, LeaderRequest, Many, Write};
use raftbank_ledger::{Attestation, Prefix};

use super::cluster::request;
use super::*;

fn attest() -> Operation {
    Operation::Attest(Box::new(Attestation::new(Prefix::default())))
}

fn response(cluster: &mut Cluster, at: usize, request: NodeRequest) -> NodeReply {
    let token = cluster.send(at, request);
    cluster.run_ms(200);
    cluster.replies[at].remove(&token).expect("a response")
}

fn batch(requests: impl Iterator<Item = Request>) -> NodeRequest {
    let mut many = Many::default();
    for request in requests {
        assert!(many.push(&request.encode()));
    }
    NodeRequest::from(Write::many(many.into_bytes())).within(3_000)
}

fn code(reply: &NodeReply) -> &str {
    let NodeReply::Failed(error) = reply else { panic!("{reply:?}") };
    &error.code
}

fn at_level_3() -> (Cluster, usize) {
    let (mut cluster, leader) = Cluster::with_leader(3);
    assert_eq!(code(&cluster.execute(leader, "early", attest())), "upgrade_required");
    let finalize = NodeRequest::from(LeaderRequest::Finalize { id: "raise".to_owned(), level: 3 }).within(3_000);
    assert!(is_committed(&response(&mut cluster, leader, finalize)));
    (cluster, leader)
}

#[test]
fn attestations_get_separate_blocks_and_do_not_delay_payments() {
    let (mut cluster, leader) = at_level_3();
    cluster.stall_syncs(0..3);
    let attestations: Vec<_> = (0..10).map(|number| cluster.write(leader, &format!("a{number}"), attest())).collect();
    let payment = cluster.write(leader, "pay", credit("alice", 1));
    cluster.resume_syncs(0..3);
    cluster.run_ms(1_000);
    let height = |token: &u64| match &cluster.replies[leader][token] {
        NodeReply::Written(Written { outcome: WriteOutcome::Committed, height, .. }) => *height,
        other => panic!("{other:?}"),
    };
    let heights: Vec<_> = attestations.iter().map(height).collect();
    assert!(heights.is_sorted_by(|one, next| one < next), "{heights:?}");
    assert!(height(&payment) <= heights[1]);
    cluster.assert_same_tips();
}

#[test]
fn attestation_cannot_be_batched() {
    let (mut cluster, leader) = at_level_3();
    let reply = response(&mut cluster, (leader + 1) % 3, batch([request("a", attest())].into_iter()));
    assert_eq!(code(&reply), "bad_request");
}

#[test]
fn dry_runs_of_a_large_ledger_are_paced() {
    let (mut cluster, leader) = at_level_3();
    let accounts = (0..3_000).map(|number| request(&format!("o{number}"), open(&format!("c{number}"))));
    response(&mut cluster, leader, batch(accounts));
    let dry_run = || {
        NodeRequest::from(Write { dry_run: Some(Consistency::Local), ..Write::one(request("a", attest()).encode()) })
    };
    let first = cluster.send(leader, dry_run());
    let second = cluster.send(leader, dry_run());
    cluster.run_ms(100);
    assert!(matches!(cluster.replies[leader][&first], NodeReply::Executed(_)));
    assert_eq!(code(&cluster.replies[leader][&second]), "overloaded");
    assert!(matches!(response(&mut cluster, leader, dry_run()), NodeReply::Executed(_)));
}

//! Dry runs, and requests of feature level 2.

use raftbank_api::{Consistency, ExecutedReply, LeaderRequest, Many, Write};
use raftbank_ledger::{Entry, Leg, Metadata, Request, Step, Transaction};

use super::cluster::{money, request};
use super::*;

pub(super) fn response(cluster: &mut Cluster, at: usize, request: NodeRequest) -> NodeReply {
    let token = cluster.send(at, request);
    cluster.run_ms(200);
    cluster.replies[at].remove(&token).expect("a response")
}

pub(super) fn dry_run(request: &Request) -> NodeRequest {
    NodeRequest::from(Write { by: "ann".to_owned(), dry_run: Some(Consistency::Local), ..Write::one(request.encode()) })
}

pub(super) fn write(request: &Request) -> NodeRequest {
    NodeRequest::from(Write { by: "ann".to_owned(), with_details: true, ..Write::one(request.encode()) }).within(3_000)
}

pub(super) fn batch(request: &Request) -> NodeRequest {
    let mut many = Many::default();
    many.push(&request.encode());
    NodeRequest::from(Write::many(many.into_bytes())).within(3_000)
}

pub(super) fn error(reply: NodeReply) -> String {
    let NodeReply::Failed(error) = reply else { panic!("{reply:?}") };
    error.code
}

pub(super) fn transaction(id: &str, steps: Vec<Step>) -> Request {
    request(id, Operation::Transaction(Box::new(Transaction::new(steps, Vec::new()))))
}

/// `alice` has 100, of which the hold `order` reserves 30 for `bob`. Returns a follower.
pub(super) fn at_level_2() -> (Cluster, usize) {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let finalize = NodeRequest::from(LeaderRequest::Finalize { id: "raise".to_owned(), level: 2 }).within(3_000);
    assert!(is_committed(&response(&mut cluster, leader, finalize)));
    assert!(is_committed(&cluster.execute(leader, "in", credit("alice", 100))));
    assert!(is_committed(&cluster.execute(leader, "bob", open("bob"))));
    let leg = Leg { from: account("alice"), to: account("bob"), amount: money(30), memo: String::new() };
    let hold = Step::hold(RequestId::parse("order").unwrap(), leg, 600_000, false);
    response(&mut cluster, leader, write(&transaction("checkout", vec![hold])));
    (cluster, (leader + 1) % 3)
}

#[test]
fn dry_run_predicts_the_write_and_leaves_its_id_free() {
    for evicts in [false, true] {
        let (mut cluster, at) = at_level_2();
        for node in (0..3).filter(|_| evicts) {
            cluster.evict(node);
        }
        let hold = RequestId::parse("order").unwrap();
        let capture = transaction("capture", vec![Step::Post { hold, amount: None, memo: String::new() }]);
        let height = cluster.node(at).state().tip().height;
        let predicted = response(&mut cluster, at, dry_run(&capture));
        let ExecutedReply { entry, balances, .. } = cluster::executed(&predicted);
        assert_eq!(Entry::decode(entry).unwrap().request.transaction().unwrap().effects[0].amount, money(30));
        let reported: Vec<_> =
            balances.iter().map(|after| (&*after.account, balance_of(&after.state), after.held)).collect();
        assert_eq!(reported, [("alice", 70, 0), ("bob", 30, 0)]);
        assert_eq!((cluster.node(at).state().tip().height, cluster.balance_at(at, "bob")), (height, Some(0)));
        assert_eq!(response(&mut cluster, at, write(&capture)), predicted);

        for node in (0..3).filter(|_| evicts) {
            cluster.evict(node);
        }
        let again = response(&mut cluster, at, dry_run(&capture));
        assert!(cluster::executed(&again).written.duplicate, "{again:?}");
        for id in ["capture", "order"] {
            assert_eq!(error(response(&mut cluster, at, dry_run(&request(id, credit("bob", 1))))), "id_reused");
            assert_eq!(error(response(&mut cluster, at, write(&request(id, credit("bob", 1))))), "id_reused");
        }
        cluster.assert_same_tips();
    }
}

#[test]
fn dry_run_is_refused_like_the_write() {
    let (mut cluster, at) = at_level_2();
    let too_much = dry_run(&request("t", transfer("alice", "bob", 71)));
    let ExecutedReply { written, balances, .. } = cluster::executed(&response(&mut cluster, at, too_much)).clone();
    assert!(matches!(written.outcome, WriteOutcome::Refused { code, .. } if code == "insufficient_funds"));
    assert!(balances.is_empty());
    let void = transaction("v", vec![Step::Void { hold: RequestId::parse("order").unwrap() }]);
    assert_eq!(error(response(&mut cluster, at, batch(&void))), "bad_request");
}

#[test]
fn level_1_refuses_metadata_on_every_path() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let tagged = request("c", credit("alice", 1)).with_metadata(Metadata::new([("k", "v")]).unwrap()).unwrap();
    let original = Box::new(raftbank_ledger::Original::of(&tagged));
    let quoting = request("r", Operation::Reverse { original, amount: Some(money(1)), memo: String::new() });
    let height = cluster.node(leader).state().tip().height;
    for request in [tagged, quoting] {
        for path in [write, batch, dry_run] {
            for at in [leader, (leader + 1) % 3] {
                assert_eq!(error(response(&mut cluster, at, path(&request))), "upgrade_required");
            }
        }
    }
    assert_eq!(cluster.node(leader).state().tip().height, height);
}

#[test]
fn dry_run_uses_block_time_whatever_the_clock_of_its_node() {
    let (mut cluster, follower) = at_level_2();
    let leader = cluster.leader();
    let commits = |cluster: &mut Cluster, at| {
        let capture =
            Operation::Post { pending: RequestId::parse("order").unwrap(), amount: None, memo: String::new() };
        [capture, transfer("alice", "bob", 100)].map(|operation| {
            match response(cluster, at, dry_run(&request("try", operation))) {
                NodeReply::Executed(run) => is_committed(&NodeReply::Written(run.written)),
                other => panic!("{other:?}"),
            }
        })
    };
    for at in [follower, leader] {
        cluster.skew_ms[at] = 7_200_000;
        assert_eq!(commits(&mut cluster, at), [true, false], "the hold is still open");
        cluster.skew_ms[at] = 0;
        cluster.run_ms(1_500);
    }
}

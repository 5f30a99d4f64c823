//! The leader dates payments by the ledger's time zone. The cluster's clocks start at 22:13 UTC on 14 November 2023.

use raftbank_api::settings::{PERIOD_NOT_PAST, UNKNOWN_TIME_ZONE};
use raftbank_api::{Consistency, StateQuery, Write};
use raftbank_ledger::{Day, Entry, LEVEL_SETTINGS, TIME_ZONE_KEY};

use super::batches::pack;
use super::cluster::request;
use super::*;

const HOUR_MS: i64 = 3_600_000;

fn day(of_november: u32) -> Day {
    Day::new(2023, 11, of_november).unwrap()
}

fn zone(name: &str) -> Operation {
    Operation::Put { key: TIME_ZONE_KEY.to_vec(), value: name.into() }
}

fn set_zone(cluster: &mut Cluster, hours: i32) {
    let leader = cluster.leader();
    let id = format!("zone-{}", cluster.next_token);
    assert!(is_committed(&cluster.execute(leader, &id, zone(&format!("Fixed/{}", hours * 3_600)))));
}

/// A cluster whose clocks are this many hours further on, and one of its followers.
fn later_by(hours: i64) -> (Cluster, usize) {
    let (mut cluster, leader) = Cluster::with_leader(3);
    cluster.finalize(leader, LEVEL_SETTINGS);
    advance(&mut cluster, hours);
    (cluster, (leader + 1) % 3)
}

fn advance(cluster: &mut Cluster, hours: i64) {
    for skew_ms in &mut cluster.skew_ms {
        *skew_ms += hours * HOUR_MS;
    }
    cluster.run_ms(500);
}

fn response(cluster: &mut Cluster, at: usize, request: NodeRequest) -> NodeReply {
    let token = cluster.send(at, request);
    cluster.run_ms(200);
    cluster.replies[at].remove(&token).expect("a response")
}

/// `new`, `duplicate` or the code of the error.
fn pay(cluster: &mut Cluster, at: usize, id: &str, date: Option<Day>) -> String {
    let request = request(id, credit("alice", 1)).dated(date).unwrap().encode();
    match response(cluster, at, NodeRequest::from(Write::one(request)).within(3_000)) {
        NodeReply::Written(Written { outcome: WriteOutcome::Committed, duplicate, .. }) => {
            if duplicate { "duplicate" } else { "new" }.to_owned()
        }
        NodeReply::Failed(error) => error.code,
        other => panic!("{other:?}"),
    }
}

fn recorded_date(cluster: &Cluster, at: usize, id: &str) -> Option<Day> {
    let mut entries = cluster.written[at].iter().flat_map(|block| &block.entries);
    entries.find(|entry| entry.request.id.as_str() == id).unwrap().request.date
}

fn today(cluster: &mut Cluster, at: usize) -> Option<Day> {
    let NodeReply::Settings(reply) =
        response(cluster, at, NodeRequest::read(StateQuery::Settings { after: None }, Consistency::Local))
    else {
        panic!()
    };
    Day::of_number(reply.calendar.unwrap().today)
}

#[test]
fn payment_without_a_date_gets_the_local_day() {
    let (mut cluster, at) = later_by(0);
    assert_eq!(pay(&mut cluster, at, "before", None), "new");
    set_zone(&mut cluster, 9);
    assert_eq!(pay(&mut cluster, at, "after", None), "new");
    assert_eq!(pay(&mut cluster, at, "dated", Some(day(3))), "new");
    response(&mut cluster, at, pack(&[("row", credit("alice", 1)), ("open", open("bob"))]));
    let dates = ["before", "after", "dated", "row", "open"].map(|id| recorded_date(&cluster, at, id));
    assert_eq!(dates, [None, Some(day(15)), Some(day(3)), Some(day(15)), None]);
    assert_eq!(today(&mut cluster, at), Some(day(15)));

    let request = request("try", credit("alice", 1)).encode();
    let dry_run = NodeRequest::from(Write { dry_run: Some(Consistency::Local), ..Write::one(request) });
    let entry = cluster::executed(&response(&mut cluster, at, dry_run)).entry.clone();
    assert_eq!(Entry::decode(&entry).unwrap().request.date, Some(day(15)));
}

#[test]
fn retry_is_a_duplicate_after_midnight_a_change_of_zone_an_eviction_and_a_failover() {
    let (mut cluster, at) = later_by(0);
    assert_eq!(pay(&mut cluster, at, "before", None), "new");
    set_zone(&mut cluster, 1);
    assert_eq!(pay(&mut cluster, at, "paid", None), "new");
    let changes: [fn(&mut Cluster); 4] = [
        |cluster| advance(cluster, 48),
        |cluster| set_zone(cluster, -8),
        |cluster| {
            for node in 0..3 {
                cluster.evict(node);
            }
        },
        |cluster| {
            let leader = cluster.leader();
            cluster.isolate(leader);
            cluster.run_ms(3_000);
            cluster.blocked.clear();
            cluster.run_ms(1_000);
        },
    ];
    for change in changes {
        change(&mut cluster);
        for node in 0..3 {
            assert_eq!(["before", "paid"].map(|id| pay(&mut cluster, node, id, None)), ["duplicate"; 2]);
        }
    }
    assert_eq!([14, 15].map(|date| pay(&mut cluster, at, "paid", Some(day(date)))), ["duplicate", "id_reused"]);
    assert_eq!(cluster.balance_at(at, "alice"), Some(2));
}

#[test]
fn request_without_a_date_differs_from_a_backdated_one_and_without_a_zone_from_any() {
    let (mut cluster, at) = later_by(0);
    assert_eq!([Some(day(14)), None].map(|date| pay(&mut cluster, at, "today", date)), ["new", "id_reused"]);
    set_zone(&mut cluster, 0);
    assert_eq!([Some(day(13)), None].map(|date| pay(&mut cluster, at, "earlier", date)), ["new", "id_reused"]);
}

#[test]
fn payment_gets_the_true_day_after_all_clocks_have_run_ahead() {
    for (hours, true_day) in [(None, day(14)), (Some(9), day(15))] {
        let (mut cluster, at) = later_by(0);
        if let Some(hours) = hours {
            set_zone(&mut cluster, hours);
        }
        advance(&mut cluster, 400 * 24);
        assert_eq!(pay(&mut cluster, at, "during", None), "new");
        advance(&mut cluster, -400 * 24);
        assert_eq!(pay(&mut cluster, at, "after", None), "new");
        assert_eq!(recorded_date(&cluster, at, "after"), Some(true_day));
        assert_eq!(today(&mut cluster, at), Some(true_day));
        let close = cluster.execute(at, "close", Operation::ClosePeriod { through: day(20) });
        assert!(matches!(&close, NodeReply::Failed(error) if error.code == PERIOD_NOT_PAST), "{close:?}");

        // A retry is recognized from memory, and from the archive after the clocks have caught up.
        assert_eq!([0, 1, 2].map(|node| pay(&mut cluster, node, "after", None)), ["duplicate"; 3]);
        advance(&mut cluster, 500 * 24);
        for node in 0..3 {
            cluster.evict(node);
        }
        assert_eq!([0, 1, 2].map(|node| pay(&mut cluster, node, "after", None)), ["duplicate"; 3]);
    }
}

#[test]
fn leader_that_knows_no_quorum_of_clocks_does_not_date_by_its_own() {
    let (mut cluster, _) = later_by(0);
    set_zone(&mut cluster, 0);
    let leader = cluster.leader();
    cluster.skew_ms[leader] += 30 * 24 * HOUR_MS;
    cluster.run_ms(500);
    assert_eq!(cluster.node(leader).default_date(0), Some(day(14)));
}

#[test]
fn clocks_that_show_a_time_before_the_genesis_date_no_payment() {
    let (mut cluster, at) = later_by(0);
    assert_eq!(pay(&mut cluster, at, "before", None), "new");
    let since_genesis_ms = cluster.true_ms() - cluster.node(at).state().genesis_ms();
    advance(&mut cluster, -(since_genesis_ms as i64 / HOUR_MS + 48));
    assert_eq!(pay(&mut cluster, at, "after", None), "new");
    assert_eq!(recorded_date(&cluster, at, "after"), None);
}

#[test]
fn backdated_payment_in_the_same_millisecond_is_not_taken_for_one_that_the_leader_dated() {
    let (mut cluster, _) = later_by(0);
    let leader = cluster.leader();
    for (id, date) in [("first", None), ("backdated", Some(day(3)))] {
        let request = request(id, credit("alice", 1)).dated(date).unwrap().encode();
        cluster.send(leader, NodeRequest::from(Write::one(request)).within(3_000));
    }
    assert_eq!(pay(&mut cluster, leader, "backdated", None), "id_reused");
}

#[test]
fn day_is_closed_only_once_it_has_ended_locally() {
    let (mut cluster, at) = later_by(3);
    set_zone(&mut cluster, -8);
    let close = Operation::ClosePeriod { through: day(14) };
    let request = request("close", close.clone()).encode();
    let dry_run = response(
        &mut cluster,
        at,
        NodeRequest::from(Write { dry_run: Some(Consistency::Local), ..Write::one(request) }),
    );
    for reply in [dry_run, cluster.execute(at, "close", close.clone())] {
        let NodeReply::Failed(error) = reply else { panic!("{reply:?}") };
        assert_eq!((error.kind, error.code.as_str()), (FailKind::Refused, PERIOD_NOT_PAST));
    }
    advance(&mut cluster, 7);
    assert!(is_committed(&cluster.execute(at, "close", close.clone())));

    // Further west, the closed day has not ended yet.
    set_zone(&mut cluster, -12);
    for node in 0..3 {
        cluster.evict(node);
    }
    assert!(is_committed(&cluster.execute(at, "close", close)));
    assert_eq!(pay(&mut cluster, at, "paid", None), "new");
    assert_eq!((recorded_date(&cluster, at, "paid"), today(&mut cluster, at)), (None, Some(day(15))));
}

#[test]
fn unknown_zone_is_not_set() {
    let (mut cluster, at) = later_by(0);
    let NodeReply::Failed(error) = cluster.execute(at, "zone", zone("Mars/Olympus")) else { panic!() };
    assert_eq!(error.code, UNKNOWN_TIME_ZONE);
    assert_eq!(cluster.node(at).state().value(TIME_ZONE_KEY), None);
}

//! Draws, holds that change, forced and open steps, annotations and limits.

use raftbank_api::{Consistency, StateQuery};
use raftbank_ledger::{AmountLimit, Asset, Leg, Metadata, Original, Step, Transaction};

use super::cluster::{money, request};
use super::dry_runs::{at_level_2, batch, dry_run, error, response, transaction, write};
use super::*;

fn order() -> RequestId {
    RequestId::parse("order").unwrap()
}

fn forced() -> Step {
    Step::ForcedTransfer(Leg { from: account("bob"), to: account("alice"), amount: money(50), memo: String::new() })
}

fn draw(units: Option<u64>) -> Step {
    let from = vec![account("promo"), account("alice")];
    Step::Draw { from, to: account("bob"), amount: units.map(money), memo: String::new() }
}

fn capture_part(units: u64) -> Step {
    Step::PartialPost { hold: order(), amount: money(units), memo: String::new() }
}

fn adjust(units: u64, timeout_ms: Option<u64>) -> Step {
    Step::Adjust { hold: order(), amount: Some(money(units)), timeout_ms }
}

fn open_promo() -> Step {
    Step::Open { account: account("promo"), asset: Asset::NONE, overdraft: 0 }
}

fn refund(id: &str, payment: &Request) -> Request {
    let step =
        Step::Refund { request: payment.id.clone(), step: None, amount: None, memo: String::new(), force: false };
    request(id, Operation::Transaction(Box::new(Transaction::new(vec![step], vec![Original::of(payment)]))))
}

fn limited_post(id: &str, units: u64) -> Request {
    let post = request(id, Operation::Post { pending: order(), amount: None, memo: String::new() });
    post.with_limit(AmountLimit::new(vec![money(units)]).unwrap()).unwrap()
}

/// As [`at_level_2`].
fn at_level_3() -> (Cluster, usize) {
    let (mut cluster, follower) = at_level_2();
    let leader = cluster.leader();
    cluster.finalize(leader, 3);
    (cluster, follower)
}

/// The outcome, and each reported account with its balance and held amount.
fn summary(reply: &NodeReply) -> String {
    let raftbank_api::ExecutedReply { written, balances, .. } = cluster::executed(reply);
    let outcome = match &written.outcome {
        _ if written.duplicate => "duplicate",
        WriteOutcome::Committed => "committed",
        WriteOutcome::Refused { code, .. } => code,
    };
    let balances =
        balances.iter().map(|after| format!(" {}={}/{}", after.account, balance_of(&after.state), after.held));
    outcome.to_owned() + &balances.collect::<String>()
}

#[test]
fn level_2_refuses_wallet_requests_on_every_path() {
    let (mut cluster, follower) = at_level_2();
    let leader = cluster.leader();
    let forced_refund = Step::Refund { request: order(), step: None, amount: None, memo: String::new(), force: true };
    let steps = [draw(None), capture_part(1), adjust(1, None), forced(), forced_refund, open_promo()];
    let annotation = request("new", Operation::Annotate { account: account("alice") });
    let annotation = annotation.with_metadata(Metadata::new([("k", "v")]).unwrap()).unwrap();
    let limited = transaction("new", vec![Step::Void { hold: order() }]).with_limit(AmountLimit::default()).unwrap();
    let others = [annotation, limited, limited_post("new", 99), refund("new", &transaction("old", vec![draw(None)]))];
    let height = cluster.node(leader).state().tip().height;
    for request in steps.map(|step| transaction("new", vec![step])).into_iter().chain(others) {
        for (path, at) in [write, batch, dry_run].into_iter().flat_map(|path| [(path, leader), (path, follower)]) {
            assert_eq!(error(response(&mut cluster, at, path(&request))), "upgrade_required", "{request:?}");
        }
    }
    assert_eq!(cluster.node(leader).state().tip().height, height);
}

#[test]
fn forced_step_travels_only_as_a_single_write() {
    let (mut cluster, at) = at_level_3();
    let chargeback = transaction("chargeback", vec![forced()]);
    assert_eq!(error(response(&mut cluster, at, batch(&chargeback))), "bad_request");
    assert_eq!(summary(&response(&mut cluster, at, write(&chargeback))), "committed alice=150/30 bob=-50/0");
}

#[test]
fn dry_run_write_and_retry_report_the_same_accounts() {
    let usage = transaction("usage", vec![draw(Some(25))]);
    let night = transaction("night", vec![capture_part(20)]);
    let gift = Leg { from: account("alice"), to: account("promo"), amount: money(10), memo: String::new() };
    let script = [
        (transaction("onboard", vec![open_promo()]), "promo=0/0"),
        (transaction("gift", vec![Step::Transfer(gift)]), "alice=90/30 promo=10/0"),
        (usage.clone(), "alice=75/30 bob=25/0 promo=0/0"),
        (transaction("grow", vec![adjust(45, None)]), "alice=75/45 bob=25/0"),
        (night.clone(), "alice=55/25 bob=45/0"),
        (refund("night-back", &night), "alice=75/25 bob=25/0"),
        (refund("usage-back", &usage), "alice=90/25 bob=0/0 promo=10/0"),
        (transaction("sweep", vec![draw(None)]), "alice=25/25 bob=75/0 promo=0/0"),
        (transaction("nothing", vec![draw(None)]), "alice=25/25 bob=75/0 promo=0/0"),
        (limited_post("checkout-rest", 25), "alice=0/0 bob=100/0"),
    ];
    for evicts in [false, true] {
        let (mut cluster, at) = at_level_3();
        for (request, balances) in &script {
            for path in [dry_run, write] {
                assert_eq!(summary(&response(&mut cluster, at, path(request))), format!("committed {balances}"));
            }
            for node in (0..3).filter(|_| evicts) {
                cluster.evict(node);
            }
            for path in [dry_run, write] {
                let retry = Request { limit: None, ..request.clone() };
                assert_eq!(summary(&response(&mut cluster, at, path(&retry))), format!("duplicate {balances}"));
            }
        }
        assert_eq!(summary(&response(&mut cluster, at, write(&refund("twice", &night)))), "exceeds_original");
        let ids = ["usage", "sweep", "order"].map(str::to_owned).to_vec();
        let rows = vec![Some((0, "usage-back".to_owned())), None, Some((20, "night-back".to_owned()))];
        assert_eq!(
            cluster::refunded(&response(&mut cluster, at, NodeRequest::read(StateQuery::Ids(ids), Consistency::Local))),
            rows
        );
        cluster.assert_same_tips();
    }
}

#[test]
fn limit_holds_in_a_batch_after_the_hold_has_grown() {
    let (mut cluster, at) = at_level_3();
    response(&mut cluster, at, write(&transaction("grow", vec![adjust(31, None)])));
    let reply = response(&mut cluster, at, batch(&limited_post("capture", 30)));
    let NodeReply::WrittenMany { results, .. } = reply else { panic!("{reply:?}") };
    let [Ok(Written { outcome: WriteOutcome::Refused { code, .. }, .. })] = &results[..] else { panic!("{results:?}") };
    assert_eq!(code, "exceeds_limit");
}

#[test]
fn idle_leader_expires_a_hold_at_its_adjusted_deadline() {
    let (mut cluster, at) = at_level_3();
    let held = |cluster: &Cluster| cluster.node(at).state().pendings().held(&account("alice"));
    response(&mut cluster, at, write(&transaction("shorten", vec![adjust(40, Some(1_000))])));
    response(&mut cluster, at, write(&transaction("extend", vec![capture_part(5), adjust(20, Some(3_000))])));
    cluster.run_ms(2_000);
    assert_eq!(held(&cluster), 20);
    cluster.run_ms(2_000);
    assert_eq!((held(&cluster), cluster.balance_at(at, "bob")), (0, Some(5)));
}

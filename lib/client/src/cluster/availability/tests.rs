use raftbank_api::NodeRole;

use super::*;
use crate::members::tests::node;

const ALL: &[&str] = &["n1", "n2", "n3"];

fn following(name: &str, leader: &str, reachable: &[&str]) -> StatusReply {
    let role = if name == leader { NodeRole::Leader } else { NodeRole::Follower };
    let mut view = node(name, role, 2, reachable);
    view.leader = Some(leader.to_owned());
    view
}

fn alone(name: &str) -> StatusReply {
    node(name, NodeRole::Candidate, 1, &[])
}

fn with_finding(mut view: StatusReply, check: &str) -> StatusReply {
    view.findings.push(Finding::problem(check, "", ""));
    view
}

#[test]
fn cut_off_member_costs_tolerance_before_the_leader_has_noticed() {
    let healthy = Verdict::of(&[following("n1", "n2", ALL)], &[]);
    assert_eq!(healthy.fault_tolerance, Some(1));
    let verdict = Verdict::of(&[alone("n1"), following("n2", "n2", ALL), following("n3", "n2", ALL)], &[]);
    assert_eq!(verdict.explanation, "n2 leads. n1 is cut off. One more failure would stop payments.");
    assert_eq!((verdict.availability, verdict.fault_tolerance), (Availability::Available, Some(0)));
}

#[test]
fn outage_is_claimed_only_on_evidence_about_enough_voters() {
    let judge = |nodes: &[StatusReply], stopped: &[String]| Verdict::of(nodes, stopped).availability;
    assert_eq!(judge(&[], &[]), Availability::Unknown);
    assert_eq!(judge(&[alone("n1")], &[]), Availability::Unknown);
    assert_eq!(judge(&[alone("n1"), alone("n2")], &[]), Availability::Unavailable);
    assert_eq!(judge(&[alone("n1")], &["n3".to_owned()]), Availability::Unavailable);
    assert_eq!(judge(&[following("n1", "n1", &[])], &[]), Availability::Unknown, "a leader without followers");
    assert_eq!(judge(&[following("n1", "n2", &["n3"])], &[]), Availability::Unknown, "its leader has died");
    assert_eq!(judge(&[following("n1", "n1", ALL), alone("n2"), alone("n3")], &[]), Availability::Unavailable);
    assert_eq!(judge(&[with_finding(following("n1", "n2", ALL), "node.copy")], &[]), Availability::Unknown);
    assert_eq!(judge(&[with_finding(following("n1", "n1", ALL), "cluster.commit")], &[]), Availability::Unavailable);
}

#[test]
fn repair_that_leaves_two_voters_tolerates_no_failure() {
    let mut leader = following("n1", "n1", ALL);
    leader.members[2].part = MemberPart::Joining;
    let expected = "n1 leads. n3 is catching up and cannot vote yet. One more failure would stop payments.";
    assert_eq!(Verdict::of(&[leader], &[]).explanation, expected);
}

#[test]
fn leader_cannot_be_spared_if_its_followers_do_not_reach_each_other() {
    let nodes = [following("n1", "n1", ALL), following("n2", "n1", &["n1"]), following("n3", "n1", &["n1"])];
    assert_eq!(Verdict::of(&nodes, &[]).fault_tolerance, Some(0));
}

#[test]
fn follower_whose_requests_hang_does_not_vouch_for_its_leader() {
    let waiting = || with_finding(following("n2", "n1", ALL), "cluster.answers");
    assert_eq!(Verdict::of(&[waiting()], &[]).availability, Availability::Unknown);
    assert_eq!(Verdict::of(&[following("n3", "n1", ALL), waiting()], &[]).availability, Availability::Available);
}

#[test]
fn stalled_voter_is_no_spare() {
    for check in ["disk.sync", "cluster.behind", "cluster.denied"] {
        let verdict = Verdict::of(&[following("n1", "n1", ALL), with_finding(following("n3", "n1", ALL), check)], &[]);
        assert_eq!(verdict.explanation, "n1 leads. n3 is stalled. One more failure would stop payments.");
    }
}

#[test]
fn election_is_not_called_a_lost_quorum() {
    let electing = [node("n1", NodeRole::Candidate, 1, &["n2"]), node("n2", NodeRole::Candidate, 1, &["n1"])];
    assert!(Verdict::of(&electing, &[]).explanation.starts_with("payments are waiting for the election"));
    assert!(Verdict::of(&[alone("n1"), alone("n2")], &[]).explanation.starts_with("payments have stopped"));
}

#[test]
fn voter_that_only_this_follower_hears_is_no_spare() {
    use raftbank_api::consensus::CHECK_LINK;

    let mut follower = following("n3", "n1", ALL);
    follower.findings.push(Finding::warning(CHECK_LINK, "", "").about(["n2"]));
    assert_eq!(
        Verdict::of(&[follower], &[]).explanation,
        "n1 leads. n2 is cut off. One more failure would stop payments."
    );
}

/// The follower n2, with a report from n1 in which n3 has this condition.
fn informed(condition: Condition, change: impl FnOnce(&mut LeaderReport)) -> StatusReply {
    let mut view = following("n2", "n1", ALL);
    let mut report = estimate(&view, &[], &[]);
    report.members[2].condition = condition;
    change(&mut report);
    view.consensus.report = Some(report);
    view
}

#[test]
fn follower_passes_on_what_only_the_leader_knows() {
    let verdict = Verdict::of(&[informed(Condition::Behind, |_| {})], &[]);
    assert_eq!(verdict.explanation, "n1 leads. n3 is behind. One more failure would stop payments.");
    let verdict = Verdict::of(&[informed(Condition::Behind, |report| report.is_stalled = true)], &[]);
    assert_eq!(verdict.availability, Availability::Unavailable);
    let verdict = Verdict::of(&[informed(Condition::Working, |report| report.members[2].unheard = vec![2])], &[]);
    assert_eq!(verdict.explanation, "n1 leads. n3 does not hear n2. One more failure could stop payments.");
}

#[test]
fn reassurance_without_the_leaders_report_is_called_an_estimate() {
    let estimated = Verdict::of(&[following("n2", "n1", ALL)], &[]);
    assert_eq!(estimated.explanation, format!("n1 leads. 1 of the 3 voters can fail.{ESTIMATE_CAVEAT}"));
    assert_eq!(estimated.fault_tolerance, Some(1));
    let reported = Verdict::of(&[informed(Condition::Working, |_| {})], &[]);
    assert_eq!(reported.explanation, "n1 leads. 1 of the 3 voters can fail.");
}

#[test]
fn voter_that_is_far_behind_is_not_called_cut_off() {
    let follower = informed(Condition::Behind, |report| report.members[2].lag_ms = 40_000);
    let verdict = Verdict::of(&[follower, alone("n3")], &[]);
    assert_eq!(verdict.explanation, "n1 leads. n3 is behind. One more failure would stop payments.");
}

#[test]
fn last_of_several_relays_leaves_no_tolerance() {
    let judge = |working, listed| {
        let follower = informed(Condition::Working, |report| {
            report.relays_working = working;
            report.relays_listed = listed;
        });
        Verdict::of(&[follower], &[])
    };
    assert_eq!(
        judge(1, 2).explanation,
        "n1 leads. Only 1 of the 2 relays works. One more failure would stop payments."
    );
    let tolerances = [judge(1, 1), judge(1, 2), judge(2, 2), judge(2, 3)].map(|verdict| verdict.fault_tolerance);
    assert_eq!(tolerances, [0, 0, 1, 1].map(Some));
}

#[test]
fn only_relay_leaves_no_tolerance_although_a_voter_can_fail() {
    let follower = informed(Condition::Working, |report| {
        report.relays_working = 1;
        report.relays_listed = 1;
    });
    let verdict = Verdict::of(&[follower], &[]);
    assert_eq!(verdict.explanation, "n1 leads. 1 of the 3 voters can fail. Losing the only relay would stop payments.");
    assert_eq!((verdict.fault_tolerance, verdict.spare_voters), (Some(0), Some(1)));
}

#[test]
fn voter_whose_machine_runs_the_only_relay_cannot_fail() {
    let explain = |relays| {
        let follower = informed(Condition::Working, |report| {
            report.relays_working = relays;
            report.relays_listed = relays;
            report.are_relays_on_voters = true;
        });
        Verdict::of(&[follower], &[]).explanation
    };
    assert_eq!(explain(1), "n1 leads. The only relay runs on a voter's machine. One more failure would stop payments.");
    assert_eq!(explain(2), "n1 leads. 1 of the 3 voters can fail.");
}

#[test]
fn voter_that_is_out_of_space_is_no_spare() {
    let expected = "n1 leads. n3 is out of disk space. One more failure would stop payments.";
    assert_eq!(Verdict::of(&[informed(Condition::OutOfSpace, |_| {})], &[]).explanation, expected);
    let own_word = with_finding(following("n3", "n1", ALL), "disk.space");
    assert_eq!(Verdict::of(&[informed(Condition::Working, |_| {}), own_word], &[]).explanation, expected);

    let two = informed(Condition::OutOfSpace, |report| report.members[0].condition = Condition::OutOfSpace);
    let verdict = Verdict::of(&[two], &[]);
    assert_eq!(verdict.explanation, "n1 leads. n1 and n3 are out of disk space. Payments can stop at any moment.");
    assert_eq!((verdict.availability, verdict.fault_tolerance), (Availability::Available, Some(0)));
}

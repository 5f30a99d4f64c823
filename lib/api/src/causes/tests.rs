//! The messages here are spelt out as releases write them, so that a changed phrase fails a test.

use super::*;
use crate::FailKind;

#[test]
fn released_errors_have_their_causes() {
    for (code, message, cause) in [
        ("timeout", "no majority of voters responded in time (the leader is n1)", Some(ErrorCause::NoQuorum)),
        ("timeout", "n2 is not the leader yet (the leader is n1)", None),
        ("lagging", "this node is behind: it is at block 3, but block 4 is required", Some(ErrorCause::NodeBehind)),
        ("lagging", "this client is too slow to keep up with the event stream; restart the watch", None),
        ("unreachable", "no relay is reachable: connection refused", Some(ErrorCause::NoRelay)),
        ("unreachable", "no node is reachable: connection refused", None),
        ("not_reversible", "a: it has no step or leg 2 that can be refunded", Some(ErrorCause::StepNeeded)),
        ("bad_amount", "a partial refund must name its step", Some(ErrorCause::StepNeeded)),
    ] {
        assert_eq!(ErrorCause::of(&ApiError::new(FailKind::NotExecuted, code, message)), cause, "{message}");
    }
}

#[test]
fn only_the_label_of_the_given_step_is_removed() {
    assert_eq!(without_step_label("step 0: no such account: bob", 0), "no such account: bob");
    assert_eq!(without_step_label("step 1: no such account: bob", 0), "step 1: no such account: bob");
}

#[test]
fn released_refusals_have_their_causes() {
    for (refusal, cause) in [
        ("this relay serves another bank: compare genesis.toml", RelayRefusal::Problem(RelayProblem::OtherCluster)),
        ("this relay missed member changes: its list is older", RelayRefusal::Problem(RelayProblem::StaleMembers)),
        ("this node's key is not in the member list: the node was removed", RelayRefusal::Delisted),
        ("n1 already has a live connection: two processes must not run as one", RelayRefusal::SecondConnection),
        ("the relay is full", RelayRefusal::Other),
    ] {
        assert_eq!(RelayRefusal::of(refusal), cause, "{refusal}");
    }
}

#[test]
fn released_findings_name_their_members() {
    let link = Finding::note("cluster.link", "the leader has no working link to n2, n3 (for 4 s)");
    assert_eq!(unlinked_voters(&link), ["n2", "n3"]);
    let majority = Finding::note("cluster.majority", "2 of 3 members are reachable; missing: n12 (never seen)");
    assert!(lists_as_missing(&majority, "n12"));
    assert!(!lists_as_missing(&majority, "n1"));
    assert!(blames_own_clock(&Finding::note("clock.offset", "the clock of this node is 9 s behind")));
    assert!(!blames_own_clock(&Finding::note("clock.offset", "the clock of n2 is 9 s behind")));
    assert_eq!(exposed_by("n3 had seen it store record 9 and reach term 2"), Some("n3"));
}

#[test]
fn released_advice_is_recognised() {
    let mut stalled =
        Finding::note("cluster.majority", "the cluster is stalled or is running without this node: 1 of 3");
    resolve_stalled_or_cut_off(&mut stalled, "the cluster is stalled");
    assert_eq!(stalled.message, "the cluster is stalled: 1 of 3");
    let remedy = "run bankctl doctor on their machines. The standby can take over";
    assert!(assumes_installation(remedy));
    assert_eq!(standby_advice(remedy), Some(". The standby can take over"));
    assert!(is_self_healing("It is not repaired yet. No payment was lost, and the node keeps running"));
}

#[test]
fn released_flags_have_their_causes() {
    for (reason, cause) in [
        ("corruption: a sealed log range is corrupt: bad checksum", CorruptionCause::DamagedRange),
        ("record 7 is missing from /data/ranges/1", CorruptionCause::DamagedRange),
        ("/data/ranges/1 is not a log range, and the index cannot replace it", CorruptionCause::BeyondRepair),
        ("record 7 is missing, or does not match its digest", CorruptionCause::DamagedRecord),
        ("the file meta is missing from the data directory /data", CorruptionCause::Other),
    ] {
        assert_eq!(CorruptionCause::of(reason), cause, "{reason}");
    }
}

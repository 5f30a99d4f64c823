//! No command leaves a change of the voters unsigned, or advises a step that would.

use raftbank_ledger::{Engine, LEVEL_MAX};
use raftbank_tests::cluster::{Cluster, Plan, name};
use raftbank_tests::wait::until;

#[tokio::test]
#[ignore = "slow"]
async fn dead_voter_that_must_sign_is_removed_only_by_force_and_then_blocks_finalize() {
    // The leader must outlast its only follower for two commands.
    let plan = Plan { level: LEVEL_MAX - 1, timers: Some([50, 5_000, 6_000]), ..Plan::new(2) };
    let mut cluster = Cluster::start(plan).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    cluster.converged().await.unwrap();
    let dead = 1 - leader;
    let ctl = cluster.ctl(leader);
    ctl.save("keys.txt", &["keys"]).unwrap();
    // A leader checks no change before it has committed something.
    ctl.text(&["transfer", "a0", "a1", "1"]).unwrap();
    cluster.kill_node(dead).unwrap();
    assert_eq!(ctl.fails(3, &["member", "remove", &name(dead)]).unwrap(), "no_majority_left");

    let forced = ["member", "remove", &name(dead), "--force"];
    assert_eq!(ctl.within("2s").fails(5, &forced).unwrap(), "change_not_signed");
    assert_eq!(ctl.within("2s").fails(3, &["upgrade", "finalize", "--force"]).unwrap(), "change_under_way");
    cluster.start_node(dead).unwrap();
    assert_eq!(ctl.json(&["upgrade", "finalize"]).unwrap()["level"], LEVEL_MAX);
    ctl.text(&["keys", "--since", "keys.txt"]).unwrap();
}

/// Removes a voter whose signature is needed through its own socket, and kills it as soon as the command says so.
async fn remove_and_obey(mut plan: Plan, is_leader: bool) {
    plan.environment.push(("RAFTBANKD_CHECKPOINTS__INTERVAL_MS".to_owned(), "10000".to_owned()));
    let mut cluster = Cluster::start(plan).await.unwrap();
    cluster.converged().await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let follower = (leader + 1) % cluster.size();
    if cluster.size() == 4 {
        cluster.retire((leader + 2) % 4).unwrap();
    }
    let removed = if is_leader { leader } else { follower };
    let remaining = if is_leader { follower } else { leader };
    cluster.ctl(remaining).save("keys.txt", &["keys"]).unwrap();
    let remove = ["member", "remove", &name(removed), "--yes"];
    assert!(cluster.ctl(removed).text(&remove).unwrap().contains("stop it"));
    cluster.retire(removed).unwrap();
    until("the signatures", async || cluster.status(remaining).await.filter(|status| !status.change_under_way)).await;
    cluster.ctl(remaining).text(&["keys", "--since", "keys.txt"]).unwrap();
}

#[tokio::test]
async fn one_of_two_voters_can_be_stopped_when_it_says_so() {
    remove_and_obey(Plan::new(2), false).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn leader_and_one_of_four_voters_can_be_stopped_when_they_say_so() {
    remove_and_obey(Plan { engine: Engine::Paxos, ..Plan::new(2) }, true).await;
    remove_and_obey(Plan::new(4), false).await;
}

//! A gateway with several sockets sends its requests to the leader.

use std::time::Instant;

use raftbank_api::{ApiError, FailKind};
use raftbank_tests::cluster::{Cluster, PATIENCE, Plan, name};
use raftbank_tests::ctl::eventually;
use raftbank_tests::gateway::Gateway;
use raftbank_tests::tap::Tap;

/// The request with which the gateway checks that a node has a quorum.
const QUORUM_PROBE: &str = "ReadIndex";

/// Waits until the gateway has acted on the result of a new probe, which it has once it sends the next probe.
fn wait_for_two_probes(tap: &Tap) {
    tap.take();
    let mut probes = 0;
    eventually("the gateway keeps probing the leader", || {
        probes += tap.take().iter().filter(|request| *request == QUORUM_PROBE).count();
        probes >= 2
    });
}

#[tokio::test]
async fn gateway_follows_each_new_leader_that_has_a_quorum() {
    let cluster = Cluster::start(Plan::stable(3)).await.unwrap();
    let tap = Tap::start(&cluster.socket(1)).unwrap();
    let sockets = [cluster.socket(0), tap.socket.clone(), cluster.socket(2)];
    let gateway = Gateway::start_at(&cluster, &sockets).await.unwrap();
    let token = gateway.token(&["add", "eye", "--role", "read"]).unwrap();
    let status = || gateway.ask(&token, "GET /v1/status", &[], None).unwrap().json;
    let lead_until_asked = async |leader: usize, asked: usize| {
        let deadline = Instant::now() + PATIENCE;
        while status()["node"] != name(asked) {
            let leads = cluster.node(asked).lead(name(leader)).await;
            assert!(Instant::now() < deadline, "{} is not asked: {leads:?}", name(asked));
        }
    };
    for node in [2, 1, 0] {
        lead_until_asked(node, node).await;
    }

    // The gateway hears of the next leader, but cannot connect to it at that moment and settles for a follower.
    let hidden = tap.socket.with_extension("hidden");
    std::fs::rename(&tap.socket, &hidden).unwrap();
    tap.fail(&[QUORUM_PROBE], &ApiError::new(FailKind::NotExecuted, "no_leader", "no quorum has responded"));
    lead_until_asked(1, 2).await;
    wait_for_two_probes(&tap);
    std::fs::rename(&hidden, &tap.socket).unwrap();

    wait_for_two_probes(&tap);
    assert_eq!(status()["node"], name(2), "the leader has not shown that it has a quorum");
    tap.heal();
    eventually("the gateway moves on to the leader", || status()["role"] == "leader");
}

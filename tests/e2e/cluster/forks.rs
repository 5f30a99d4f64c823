//! A reverted quorum forks the ledger, and the runbook ends that, with real data directories, relays and gateways.
#![allow(clippy::unwrap_used)]

use std::fs;

use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::gateway::Gateway;
use raftbank_tests::wait::eventually;
use serde_json::{Value, json};

use super::copies::{copy, finding, revert};

const IMAGES: [&str; 2] = ["image1", "image2"];

fn pay(cluster: &Cluster, id: &str, amount: &str) {
    cluster.ctl(0).text(&["transfer", "a0", "a1", amount, "--id", id]).unwrap();
}

fn pay_three(cluster: &Cluster) {
    for (id, amount) in [("lost", "10"), ("both", "20"), ("reused", "30")] {
        pay(cluster, id, amount);
    }
}

/// Forks n1 and n2 from n3, which alone keeps what `forgotten` writes. Returns the height of the last common block.
pub async fn fork(cluster: &mut Cluster, forgotten: impl FnOnce(&Cluster), new_payments: &[(&str, &str)]) -> u64 {
    pay(cluster, "common", "1");
    let common = cluster.converged().await.unwrap().height;
    for (node, image) in IMAGES.into_iter().enumerate() {
        cluster.stop_node(node).await.unwrap();
        copy(&cluster.data(node), &cluster.file(image));
        cluster.start_node(node).unwrap();
        cluster.converged().await.unwrap();
    }
    forgotten(cluster);
    cluster.converged().await.unwrap();
    cluster.stop_node(2).await.unwrap();
    for node in 0..2 {
        cluster.kill_node(node).unwrap();
    }
    for (node, image) in IMAGES.into_iter().enumerate() {
        revert(cluster, node, image);
        cluster.start_node(node).unwrap();
    }
    cluster.leader_among(&[0, 1]).await.unwrap();
    for (id, amount) in new_payments {
        pay(cluster, id, amount);
    }
    common
}

#[tokio::test]
async fn fork_is_named_on_both_sides_and_the_runbook_ends_it() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    let gateway = Gateway::start_beside(&cluster, 2, false).await.unwrap();
    let token = gateway.token(&["add", "app", "--role", "read"]).unwrap();
    let common = fork(&mut cluster, pay_three, &[("both", "20"), ("reused", "31"), ("new", "40")]).await;
    cluster.start_node(2).unwrap();
    for node in 0..3 {
        let message = finding(&cluster.node(node), "cluster.forked").await.message;
        assert!(message.contains(&format!("after block {common},")), "{message}");
    }
    pay(&cluster, "meanwhile", "50");
    for read in [["balance", "a1"], ["show", "lost"], ["history", "a1"], ["receipt", "lost"], ["find", "lost"]] {
        assert_eq!(cluster.ctl(2).fails(4, &read).unwrap(), "forked", "{read:?}");
    }
    assert_eq!(gateway.ask(token.trim(), "GET /v1/requests/lost", &[], None).unwrap().status, 503);
    let status = cluster.ctl(0).text(&["status"]).unwrap();
    assert!(status.lines().any(|row| row.starts_with("n3 ") && row.contains(" forked ")), "{status}");
    let get = |path: &str| gateway.ask("", &format!("GET {path}"), &[], None).unwrap();
    assert_eq!((get("/readyz").status, get("/readyz").code()), (503, "forked"));
    assert!(get("/metrics").text.contains(r#"check="cluster.forked",level="problem"} 1"#));
    for node in [0, 2] {
        let doctor = cluster.ctl(node).run(&["doctor"]).unwrap();
        let advice = String::from_utf8_lossy(&doctor.stdout);
        assert!(advice.contains("Forked ledger"), "{advice}");
        assert!(!advice.contains("disk that keeps up"), "{advice}");
        assert_eq!(doctor.status.code(), Some(1));
    }

    cluster.stop_node(2).await.unwrap();
    cluster.kill_node(0).unwrap();
    cluster.start_node(0).unwrap();
    finding(&cluster.node(0), "cluster.forked").await;
    cluster.leader_among(&[0, 1]).await.unwrap();
    pay(&cluster, "meanwhile", "50");

    let sides = [cluster.socket(0), cluster.data(2)].map(|side| side.display().to_string());
    let (exit_code, diff) = cluster.ctl(0).object(&["diff", &sides[0], &sides[1]]).unwrap();
    assert_eq!((exit_code, &diff["first_different_block"]["height"]), (6, &json!(common + 1)));
    assert_eq!(diff["first_different_block"]["suspects"], json!([null, null]));
    let row = |row: &Value| json!([row["side"], row["request"]["id"], row["id_used_on_other_side"]]);
    let rows: Value = diff["only_on_one_side"].as_array().unwrap().iter().map(row).collect();
    let expected = json!([
        [0, "reused", true],
        [0, "new", false],
        [0, "meanwhile", false],
        [1, "lost", false],
        [1, "reused", true]
    ]);
    assert_eq!(rows, expected);
    let text = String::from_utf8(cluster.ctl(0).run(&["diff", &sides[0], &sides[1]]).unwrap().stdout).unwrap();
    assert!(text.contains("a0 -> a1  10  id lost\n"), "{text}");
    assert!(text.ends_with("  2 requests\n"), "{text}");

    fs::rename(cluster.data(2), cluster.file("n3.forked")).unwrap();
    cluster.admit(2, 0).await.unwrap();
    cluster.start_node(2).unwrap();
    cluster.wait_until_voter(2).await.unwrap();
    pay(&cluster, "lost", "10");
    for node in 0..2 {
        fs::remove_file(cluster.data(node).join("forked")).unwrap();
        cluster.stop_node(node).await.unwrap();
        cluster.start_node(node).unwrap();
        cluster.converged().await.unwrap();
    }
    eventually("the gateway is ready", || get("/readyz").status == 200);
    for node in 0..3 {
        assert!(!cluster.ctl(node).text(&["status"]).unwrap().contains("two ledgers"));
    }
    assert_eq!(cluster.ctl(2).json(&["balance", "a1"]).unwrap()["balance"], "1000152");
}

#[tokio::test]
#[ignore = "slow"]
async fn diff_lists_the_lost_payments_before_the_reverted_quorum_has_paid() {
    let mut cluster = Cluster::start(Plan::stable(3)).await.unwrap();
    cluster.converged().await.unwrap();
    // With no election while the images are taken, the first record that they lack is a block. A no-op could equal the
    // reverted quorum's, and n3's longer log would then simply win.
    cluster.ctl(0).text(&["lead", "n3"]).unwrap();
    let forgotten = |cluster: &Cluster| {
        pay(cluster, "lost", "10");
        // As the leader, n3 would stop with its successor's no-op uncommitted. `diff` then asks for its data directory.
        cluster.ctl(0).text(&["lead", "n1"]).unwrap();
        pay(cluster, "also-lost", "20");
    };
    fork(&mut cluster, forgotten, &[]).await;
    cluster.start_node(2).unwrap();
    finding(&cluster.node(2), "cluster.forked").await;
    let sides = [cluster.socket(0), cluster.socket(2)].map(|side| side.display().to_string());
    let (exit_code, diff) = cluster.ctl(0).object(&["diff", &sides[0], &sides[1]]).unwrap();
    let rows = diff["only_on_one_side"].as_array().unwrap_or_else(|| panic!("{diff}"));
    let ids: Vec<_> = rows.iter().map(|row| &row["request"]["id"]).collect();
    assert_eq!((exit_code, json!(ids)), (6, json!(["lost", "also-lost"])));
}

#[tokio::test]
async fn diff_lists_equal_requests_that_moved_different_amounts() {
    let write = |cluster: &Cluster, amount: u64| {
        let script = format!(
            "open shop --id shop\nhold a0 shop {amount} --id hold\ncapture hold --id capture\nsweep shop a1 --id sweep\n\
             refund sweep --id refund\nhold a0 a1 3 --id same\ncapture same --id same-capture"
        );
        for line in script.lines() {
            cluster.ctl(0).text(&line.split(' ').collect::<Vec<_>>()).unwrap();
        }
    };
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    fork(&mut cluster, |cluster| write(cluster, 40), &[]).await;
    write(&cluster, 10);

    let sides = [cluster.socket(0), cluster.data(2)].map(|side| side.display().to_string());
    let command = ["diff", &sides[0], &sides[1]];
    let (_, diff) = cluster.ctl(0).object(&command).unwrap();
    let ids: Vec<_> = diff["only_on_one_side"].as_array().unwrap().iter().map(|row| &row["request"]["id"]).collect();
    assert_eq!(ids, ["hold", "capture", "sweep", "refund"].repeat(2));
    let text = String::from_utf8(cluster.ctl(0).run(&command).unwrap().stdout).unwrap();
    for row in ["all of hold; a0 -> shop  40  id capture", "shop -> a1  40  id sweep", "shop -> a1  10  id sweep"] {
        assert!(text.contains(row), "{text}");
    }
}

#[tokio::test]
async fn diff_marks_what_acts_on_an_id_that_the_other_side_has_reused() {
    let run = |cluster: &Cluster, line: &str| cluster.ctl(0).text(&line.split(' ').collect::<Vec<_>>()).unwrap();
    let hold_in_transaction = |cluster: &Cluster, id: &str, amount: &str| {
        let step =
            json!({"op": "hold", "id": "held", "from": "a0", "to": "a1", "amount": amount, "expires_in_s": 3_600});
        let file = cluster.file("steps.json");
        fs::write(&file, json!({"steps": [step]}).to_string()).unwrap();
        cluster.ctl(0).text(&["transaction", file.to_str().unwrap(), "--id", id]).unwrap();
    };
    let forgotten = |cluster: &Cluster| {
        pay_three(cluster);
        for payment in ["common", "lost", "both", "reused"] {
            run(cluster, &format!("refund {payment} 1 --id refund-{payment}"));
        }
        hold_in_transaction(cluster, "order-1", "5");
        run(cluster, "void held --id void");
    };
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    fork(&mut cluster, forgotten, &[("both", "20"), ("reused", "31")]).await;
    hold_in_transaction(&cluster, "order-2", "6");

    let sides = [cluster.socket(0), cluster.data(2)].map(|side| side.display().to_string());
    let command = ["diff", &sides[0], &sides[1]];
    let (_, diff) = cluster.ctl(0).object(&command).unwrap();
    let marked =
        diff["only_on_one_side"].as_array().unwrap().iter().filter(|row| row["ambiguous_targets"] != json!([]));
    let marked: Value = marked.map(|row| json!([row["request"]["id"], row["ambiguous_targets"]])).collect();
    assert_eq!(marked, json!([["refund-reused", ["reused"]], ["void", ["held"]]]));
    let text = String::from_utf8(cluster.ctl(0).run(&command).unwrap().stdout).unwrap();
    assert!(text.contains("id refund-reused  (reused is another request on the other side)\n"), "{text}");
}

#[tokio::test]
async fn diff_marks_requests_that_may_be_retries() {
    let run = |cluster: &Cluster, script: &str| {
        for line in script.lines() {
            cluster.ctl(0).text(&line.split_whitespace().collect::<Vec<_>>()).unwrap();
        }
    };
    let common = "hold a0 a1 50 --id stay
        hold a0 a1 50 --id order
        capture order 20 --partial --id shipped";
    // Neither the capture that both sides have, nor a refund of the same hold, makes `second` a retry.
    let retired = "capture stay 10 --partial --id night
        capture order 1 --partial --id first
        capture order 1 --partial --id second
        refund shipped 5 --id return
        refund common --id undo
        transfer a0 a1 7 --meta order=1 --id paid
        transfer a0 a1 7 --meta order=2 --id another";
    let kept = "capture stay 10 --id night-again
        capture order 1 --partial --id first
        refund order 5 --id return-again
        refund common --id undo-again
        transfer a0 a1 7 --meta order=1 --id paid-again";
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    run(&cluster, common);
    fork(&mut cluster, |cluster| run(cluster, retired), &[]).await;
    run(&cluster, kept);
    let (_, refusal) = cluster.ctl(0).object(&["capture", "order", "99", "--id", "too-much"]).unwrap();
    assert!(refusal.to_string().contains("exceeds"), "{refusal}");

    let sides = [cluster.socket(0), cluster.data(2)].map(|side| side.display().to_string());
    let command = ["diff", &sides[0], &sides[1]];
    let (_, diff) = cluster.ctl(0).object(&command).unwrap();
    let rows = diff["only_on_one_side"].as_array().unwrap().iter();
    let marks = rows.map(|row| {
        json!([row["request"]["id"], row["also_captured"], row["also_refunded"], row["equal_on_other_side"]])
    });
    let expected = json!([
        ["night-again", ["stay"], [], false],
        ["return-again", [], ["order"], false],
        ["undo-again", [], ["common"], true],
        ["paid-again", [], [], true],
        ["night", ["stay"], [], false],
        ["second", [], [], false],
        ["return", [], ["order"], false],
        ["undo", [], ["common"], true],
        ["paid", [], [], true],
        ["another", [], [], false],
    ]);
    assert_eq!(marks.collect::<Value>(), expected);
    let text = String::from_utf8(cluster.ctl(0).run(&command).unwrap().stdout).unwrap();
    assert!(text.contains("id night  (the other side has also captured stay)\n"), "{text}");
    assert!(text.contains("id return  (the other side has also refunded order)\n"), "{text}");
    assert!(text.contains("id paid  (the other side has the same payment under another id)\n"), "{text}");
}

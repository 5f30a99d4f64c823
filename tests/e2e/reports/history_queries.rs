//! History queries agree with a model, a lagging node does not alarm a witness, and a ledger can be imported from its
//! export unless that was altered.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use raftbank_ledger::Hash;
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::Ctl;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

/// A cluster with a leader, and `bankctl` for its first node.
async fn start(plan: Plan) -> Result<(Cluster, Ctl)> {
    let mut cluster = Cluster::start(plan).await?;
    cluster.converged().await?;
    let ctl = cluster.ctl(0);
    Ok((cluster, ctl))
}

/// The expected balances after each block.
#[derive(Default)]
struct Model {
    after: Vec<BTreeMap<String, i128>>,
}

impl Model {
    /// Records the effect of a write that committed at this height.
    fn record(&mut self, height: usize, changes: &[(&str, i128)]) {
        while self.after.len() <= height {
            let last = self.after.last().cloned().unwrap_or_default();
            self.after.push(last);
        }
        for (name, change) in changes {
            *self.after[height].entry((*name).to_owned()).or_insert(0) += change;
        }
    }

    fn balance(&self, name: &str, height: usize) -> Option<i128> {
        self.after.get(height)?.get(name).copied()
    }
}

fn number(value: &Value) -> i128 {
    value.as_str().and_then(|text| text.parse().ok()).expect("a number in a string")
}

#[tokio::test]
#[ignore = "slow"]
async fn history_queries_match_a_model() -> Result<()> {
    let mut rng = ChaCha8Rng::seed_from_u64(raftbank_tests::seed(1));
    let mut plan = Plan::new(3);
    plan.accounts = 3;
    plan.balance = 50;
    let (_cluster, ctl) = start(plan).await?;
    let mut model = Model::default();
    model.record(0, &[("a0", 50), ("a1", 50), ("a2", 50), ("world", -150)]);
    let at = |value: &Value| usize::try_from(value["height"].as_u64().expect("a height")).expect("small");
    let opened = ctl.json(&["open", "late"])?;
    model.record(at(&opened), &[("late", 0)]);
    let names = ["a0", "a1", "a2", "late"];
    let mut refused = 0;
    let mut requests = 0;
    for number in 0..25 {
        let from = names[rng.random_range(0..4)];
        let to = names[rng.random_range(0..4)];
        let amount = rng.random_range(1..60_i128);
        let id = format!("t{number}");
        let output = ctl.run(&["-o", "json", "transfer", from, to, &amount.to_string(), "--id", &id])?;
        let value: Value = serde_json::from_slice(&output.stdout)?;
        requests += 1;
        match output.status.code() {
            Some(0) => model.record(at(&value), &[(from, -amount), (to, amount)]),
            Some(3) => {
                refused += 1;
                model.record(at(&value), &[]);
            }
            other => anyhow::bail!("{other:?}: {output:?}"),
        }
    }
    println!("{requests} transfers, {refused} refused");
    let head = model.after.len() - 1;
    for height in 0..=head {
        let text = height.to_string();
        for name in names.iter().chain(&["world"]) {
            match model.balance(name, height) {
                Some(balance) => {
                    let printed = ctl.json(&["balance", name, "--at", &text])?;
                    ensure!(number(&printed["balance"]) == balance, "{name} at {height}: {printed}, not {balance}");
                }
                None => ensure!(ctl.fails(3, &["balance", name, "--at", &text])? == "unknown_account"),
            }
        }
    }
    ensure!(ctl.fails(3, &["balance", "a0", "--at", &(head + 1).to_string()])? == "unknown_block");
    ensure!(ctl.fails(2, &["balance", "a0", "--proof", "--local"])? == "usage");

    for name in names {
        let history = ctl.json(&["history", name])?;
        let postings = history["postings"].as_array().context("postings")?;
        for (index, posting) in postings.iter().enumerate() {
            let height = at(posting);
            // The last posting of a block has the model's balance.
            if postings.get(index + 1).is_none_or(|next| at(next) > height) {
                ensure!(Some(number(&posting["balance"])) == model.balance(name, height), "{posting}");
            }
            if posting["outcome"] != "committed" {
                ensure!(number(&posting["change"]) == 0, "{posting}");
            }
        }
        let sum: i128 = postings.iter().map(|posting| number(&posting["change"])).sum();
        ensure!(Some(sum) == model.balance(name, head), "{name}: {sum}");
        let lines = ctl.text(&["-o", "jsonl", "history", name])?;
        ensure!(lines.lines().count() == postings.len());
        let newest = ctl.json(&["history", name, "--limit", "2"])?;
        let newest = newest["postings"].as_array().context("postings")?;
        ensure!(newest.as_slice() == &postings[postings.len().saturating_sub(2)..]);

        let from = rng.random_range(1..=head);
        let to = head;
        let statement = ctl.json(&["statement", name, "--from", &from.to_string(), "--to", &to.to_string()])?;
        let [opening, closing, money_in, money_out] =
            ["opening", "closing", "in", "out"].map(|key| number(&statement[key]));
        ensure!(opening == model.balance(name, from - 1).unwrap_or(0), "{name} from {from}: {statement}");
        ensure!(Some(closing) == model.balance(name, to), "{name} to {to}: {statement}");
        ensure!(opening + money_in - money_out == closing, "{statement}");
    }
    ensure!(ctl.fails(3, &["history", "nobody"])? == "unknown_account");
    ensure!(ctl.fails(3, &["statement", "nobody"])? == "unknown_account");
    Ok(())
}

#[tokio::test]
async fn ledger_is_imported_from_its_export() -> Result<()> {
    let (mut cluster, ctl) = start(Plan::new(1)).await?;
    for number in 1..=12 {
        ctl.text(&["transfer", "a0", "a1", &number.to_string(), "--id", &format!("t{number}")])?;
    }
    ctl.save("chain", &["export"])?;
    let verified = ctl.json(&["verify", "--export", "chain"])?;
    let status = cluster.node(0).status().await.context("a status")?;
    ensure!(verified["height"] == status.height, "{verified}");
    let config = cluster.config(0).display().to_string();
    ensure!(ctl.fails(2, &["import", "chain", "--config", &config])? == "not_imported");
    cluster.stop_node(0).await?;
    std::fs::rename(cluster.data(0), cluster.file("lost"))?;

    // An altered amount is refused, and nothing is left behind.
    let chain = std::fs::read_to_string(ctl.file("chain"))?;
    std::fs::write(ctl.file("altered"), chain.replacen("\"amount\":\"7\"", "\"amount\":\"9\"", 1))?;
    ensure!(ctl.fails(6, &["import", "altered", "--config", &config])? == "not_imported");
    ensure!(!cluster.data(0).exists());
    let imported = ctl.run_with(&["-o", "json", "import", "-", "--config", &config], chain.as_bytes())?;
    ensure!(imported.status.success(), "{imported:?}");
    let imported: Value = serde_json::from_slice(&imported.stdout)?;
    ensure!(imported["head"] == verified["head"] && imported["log_root"] == verified["log_root"], "{imported}");

    let new = cluster.data(0).display().to_string();
    let offline = ctl.json(&["verify", "--data-dir", &new])?;
    ensure!(offline["ok"] == true && offline["height"] == status.height + 1, "{offline}");

    cluster.start_node(0)?;
    cluster.leader().await?;
    ensure!(ctl.text(&["export"])?.starts_with(&chain));
    let again = cluster.node(0).status().await.context("a status")?;
    ensure!(again.cluster_id != status.cluster_id);
    ensure!(imported["cluster"] == Hash(again.cluster_id).to_string(), "{imported}");
    ensure!(imported["previous_cluster"] == Hash(status.cluster_id).to_string(), "{imported}");
    let repeated = ctl.json(&["transfer", "a0", "a1", "5", "--id", "t5"])?;
    ensure!(repeated["duplicate"] == true && repeated["height"] == 5, "{repeated}");
    ctl.text(&["transfer", "a0", "a1", "1", "--id", "new"])?;
    ensure!(ctl.json(&["verify"])?["ok"] == true);
    Ok(())
}

#[tokio::test]
#[ignore = "slow"]
async fn lagging_node_does_not_alarm_a_witness() -> Result<()> {
    let (mut cluster, _) = start(Plan::new(3)).await?;
    let leader = cluster.leader().await?;
    let behind = (leader + 1) % 3;
    let ctl = cluster.ctl(leader);
    ctl.text(&["transfer", "a0", "a1", "1", "--id", "before"])?;
    ctl.save("keys", &["keys"])?;
    let others: Vec<usize> = (0..3).filter(|node| *node != behind).collect();
    raftbank_tests::cluster::network::partition(&cluster, &[&[behind], &others]).await?;
    ctl.text(&["transfer", "a0", "a1", "1", "--id", "after"])?;
    let witness = ["witness", "--state", "w.state", "--keys", "keys"];
    let size_min = ["checkpoint", "--min-height", "2"];
    ctl.text(&size_min)?;
    ctl.text(&witness)?;
    ctl.save("newest", &["checkpoint"])?;
    let lagging = cluster.ctl(behind);
    let impatient = lagging.impatient();
    impatient.fails(4, &witness)?;
    impatient.fails(4, &["consistency", "newest"])?;
    // After catching up it serves both.
    raftbank_tests::cluster::network::heal(&cluster).await?;
    lagging.text(&witness)?;
    lagging.text(&["consistency", "newest"])?;
    Ok(())
}

#[tokio::test]
async fn older_export_becomes_a_new_cluster_that_the_other_members_join() -> Result<()> {
    let (mut cluster, ctl) = start(Plan::stable(3)).await?;
    ctl.text(&["transfer", "a0", "a1", "1", "--id", "exported"])?;
    ctl.save("chain", &["export"])?;
    ctl.text(&["transfer", "a0", "a1", "2", "--id", "later"])?;
    let mut identities = BTreeSet::from([cluster.converged().await?.cluster_id]);
    cluster.kill_all()?;

    // A quorum of imports must not pass for the old cluster, which has acknowledged the later transfer.
    for node in [0, 1] {
        std::fs::remove_dir_all(cluster.data(node))?;
        let config = cluster.config(node).display().to_string();
        let mut import = vec!["import", "chain", "--config", &config];
        if node > 0 {
            ensure!(ctl.fails(2, &import)? == "not_imported", "the same command on each member has forked the ledger");
            import.push("--force");
        }
        ctl.text(&import)?;
        cluster.start_node(node)?;
        cluster.responding(node).await?;
        let status = cluster.status(node).await.context("a status")?;
        ensure!(identities.insert(status.cluster_id), "the import has kept an identity");
        ensure!(status.members.len() == 1);
        cluster.stop_node(node).await?;
    }

    std::fs::remove_file(cluster.file("relay").join("members"))?;
    cluster.start_relay().await?;
    cluster.start_node(0)?;
    cluster.responding(0).await?;
    for node in [1, 2] {
        std::fs::remove_dir_all(cluster.data(node))?;
        cluster.admit(node, 0).await?;
        cluster.start_node(node)?;
        cluster.wait_until_voter(node).await?;
    }
    let ctl = cluster.ctl(2);
    ensure!(ctl.json(&["transfer", "a0", "a1", "1", "--id", "exported"])?["duplicate"] == true);
    ensure!(ctl.json(&["transfer", "a0", "a1", "2", "--id", "later"])?["duplicate"] == false);
    Ok(())
}

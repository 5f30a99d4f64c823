//! `receipt --account` and the receipts of captures, on a node that is finalized to feature level 4.

use std::fs;

use anyhow::{Context, Result, ensure};
use raftbank_proofs::{PROOF_BYTES_MAX, RECEIPT_BYTES_MAX};
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::Ctl;
use raftbank_tests::vectors::without_movement_roots;
use serde_json::{Value, json};

use super::python;

const ACCOUNTS: &[(&str, u64)] = &[("cash:ada", 5_000), ("shop", 0), ("fees:card", 0), ("bob", 0), ("eve", 0)];

#[tokio::test]
async fn customers_prove_their_own_payments() -> Result<()> {
    let mut cluster = Cluster::start(Plan { level: 3, named_accounts: ACCOUNTS, ..Plan::new(1) }).await?;
    cluster.leader().await?;
    let ctl = cluster.ctl(0);
    ctl.save("keys", &["keys"])?;
    capture_lowered_hold(&ctl, "old")?;
    ctl.text(&["upgrade", "finalize"])?;
    capture_lowered_hold(&ctl, "new")?;
    proven(&ctl, "old-paid", "Hold old captured on *: no amount is proven, and no accounts")?;
    proven(&ctl, "new-held", "500 held from cash:ada for shop on *: a hold, not yet a payment")?;
    proven(&ctl, "new-paid --account shop", "1 paid from cash:ada to shop on *")?;
    proven(&ctl, "new-paid --request-out request", "1 paid from cash:ada to shop on *")?;
    ctl.text(&words("verify-receipt receipt --keys keys --request request"))?;

    purchase_hides_its_fee(&ctl)?;
    transaction(&ctl, "undone", json!([pay("cash:ada", "shop", "500"), pay("shop", "cash:ada", "499")]))?;
    proven(&ctl, "undone --account cash:ada", "1 net paid from cash:ada to shop (500 less 499 TAKEN BACK*")?;
    let spread = ["shop", "fees:card", "bob", "eve"].map(|payee| pay("cash:ada", payee, "100"));
    transaction(&ctl, "buried", spread.into_iter().chain([pay("shop", "cash:ada", "99")]).collect())?;
    proven(
        &ctl,
        "buried --account cash:ada",
        "301 net paid from cash:ada *; money was TAKEN BACK in the same request",
    )?;
    ctl.text(&words("transfer cash:ada shop 7 --id plain"))?;
    proven(&ctl, "plain --account shop", "7 paid from cash:ada to shop on *")?;
    errors(&ctl)?;

    let chain = ctl.text(&["export"])?;
    let stripped = without_movement_roots(&chain);
    let receipt = ctl.text(&words("receipt new-paid"))?;
    ensure!(stripped.len() < chain.len());
    fs::write(ctl.file("chain"), stripped)?;
    cluster.stop_node(0).await?;
    fs::rename(cluster.data(0), cluster.file("lost"))?;
    ctl.text(&["import", "chain", "--config", &cluster.config(0).display().to_string()])?;
    cluster.start_node(0)?;
    cluster.leader().await?;
    ensure!(ctl.text(&["export"])?.starts_with(&chain));
    assert_eq!(ctl.text(&words("receipt new-paid"))?.split("\n\n").next(), receipt.split("\n\n").next());
    Ok(())
}

#[tokio::test]
#[ignore = "slow"]
async fn a_thousand_movements_fit_one_receipt() -> Result<()> {
    let plan = Plan { accounts: 1_000, balance: 2, named_accounts: ACCOUNTS, ..Plan::new(1) };
    let mut cluster = Cluster::start(plan).await?;
    cluster.leader().await?;
    let ctl = cluster.ctl(0);
    ctl.save("keys", &["keys"])?;
    let payers = (0..1_000).map(|number| format!("a{number}")).collect::<Vec<_>>();
    let memo = "\u{1}".repeat(150);
    let draw = |from: &[String]| json!({"op": "draw", "from": from, "to": "shop", "amount": "16", "memo": memo});
    transaction(&ctl, "dues", payers.chunks(8).map(draw).collect())?;
    let (text, _) = proven(&ctl, "dues --account a999", "2 paid from a999 to shop on *")?;
    ensure!(text.len() <= RECEIPT_BYTES_MAX, "{text}");

    let summary = "2000 paid from 1000 accounts to shop in 1000 movements on ";
    let (text, fields) = proven(&ctl, "dues --account shop", &format!("{summary}*"))?;
    ensure!(text.len() > PROOF_BYTES_MAX && fields["movements"][999]["from"] == "a999");
    if let Some(output) = python(&ctl.file(""), &words("receipt receipt --keys keys")) {
        ensure!(output.stdout.starts_with(summary.as_bytes()), "{output:?}");
    }
    Ok(())
}

/// Holds 500, lowers that to 1, and captures it without an amount.
fn capture_lowered_hold(ctl: &Ctl, id: &str) -> Result<()> {
    let hold =
        json!([{"op": "hold", "id": id, "from": "cash:ada", "to": "shop", "amount": "500", "expires_in_s": 3600}]);
    transaction(ctl, &format!("{id}-held"), hold)?;
    transaction(ctl, &format!("{id}-lowered"), json!([{"op": "adjust", "hold": id, "amount": "1"}]))?;
    ctl.text(&["post", id, "--id", &format!("{id}-paid")]).map(drop)
}

fn purchase_hides_its_fee(ctl: &Ctl) -> Result<()> {
    transaction(ctl, "order", json!([pay("cash:ada", "shop", "30"), pay("shop", "fees:card", "2")]))?;
    transaction(ctl, "back", json!([{"op": "reverse", "request": "order"}]))?;
    for (id, summary) in
        [("order", "30 paid from cash:ada to shop on *"), ("back", "30 refunded from shop to cash:ada *")]
    {
        let (text, fields) = proven(ctl, &format!("{id} --account cash:ada"), summary)?;
        ensure!(text.len() <= RECEIPT_BYTES_MAX && text.contains("\nc2sp.org/tlog-proof@v1\n"), "{text}");
        assert_eq!(fields["account"], "cash:ada");
        assert_eq!(fields["request"], json!({"id": id, "outcome": "committed"}));
        let body = ctl.json(&["receipt", id, "--account", "cash:ada"])?.to_string();
        ensure!(!body.contains("fees:card") && !text.contains("fees:card"), "{body}");
    }
    ensure!(ctl.fails(2, &words("verify-receipt receipt --keys keys --request request"))? == "bad_argument");
    proven(ctl, "order --account shop", "30 paid from cash:ada to shop and 2 paid *; net change for shop: +28")
        .map(drop)
}

fn errors(ctl: &Ctl) -> Result<()> {
    ensure!(transaction(ctl, "refused", json!([pay("cash:ada", "shop", "9999")])).is_err());
    for (arguments, exit, code) in [
        ("order --account a0", 3, "no_movements"),
        ("plain --account nobody", 3, "no_movements"),
        ("refused --account shop", 3, "no_movements"),
        ("old-paid --account shop", 3, "upgrade_required"),
        ("nothing --account shop", 3, "unknown_request"),
        ("order --account shop --request-out leak", 2, "bad_argument"),
    ] {
        assert_eq!(ctl.fails(exit, &words(&format!("receipt {arguments}")))?, code, "{arguments}");
    }
    ensure!(!ctl.file("leak").exists());
    ctl.fails(2, &words("receipt order --account cash:*")).map(drop)
}

/// Saves a receipt as `receipt`, and returns it with its verdict. `*` in the expected summary stands for any text.
fn proven(ctl: &Ctl, arguments: &str, expected: &str) -> Result<(String, Value)> {
    let text = ctl.save("receipt", &words(&format!("receipt {arguments}")))?;
    let fields = ctl.json(&words("verify-receipt receipt --keys keys"))?;
    let (summary, (start, end)) = fields["summary"].as_str().zip(expected.split_once('*')).context("a summary")?;
    ensure!(summary.starts_with(start) && summary.ends_with(end), "{arguments}: {summary}");
    Ok((text, fields))
}

fn transaction(ctl: &Ctl, id: &str, steps: Value) -> Result<()> {
    fs::write(ctl.file("steps"), json!({ "steps": steps }).to_string())?;
    ctl.text(&["transaction", "steps", "--id", id]).map(drop)
}

fn pay(from: &str, to: &str, amount: &str) -> Value {
    json!({"op": "transfer", "from": from, "to": to, "amount": amount})
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

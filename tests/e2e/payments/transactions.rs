//! Transactions, metadata, freezes, the closed period and dry runs, through `bankctl`.

use std::process::Command;
use std::time::UNIX_EPOCH;

use anyhow::{Result, ensure};
use raftbank_ledger::Day;
use raftbank_tests::accounting::{END, accounts, programs};
use raftbank_tests::ctl::{Ctl, DevUp};
use serde_json::{Value, json};
use tempfile::TempDir;

/// One node, where the buyer has 500 EUR.
fn market() -> Result<(DevUp, Ctl, TempDir)> {
    let dir = tempfile::tempdir()?;
    let arguments = ["-n", "1", "--asset", "EUR", "--accounts", "buyer:500,seller:0,fees:0"];
    let up = DevUp::start(&dir.path().join("bank"), &arguments)?;
    let ctl = up.ctl("n1");
    Ok((up, ctl, dir))
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// The exit code and the JSON of `bankctl transaction -`.
fn transact(ctl: &Ctl, steps: Value, flags: &str) -> Result<(i32, Value)> {
    let file = json!({ "steps": steps }).to_string();
    let output = ctl.run_with(&words(&format!("-o json transaction - {flags}")), file.as_bytes())?;
    Ok((output.status.code().unwrap_or(-1), serde_json::from_slice(&output.stdout)?))
}

/// Holds 100, and captures it with a fee of 10 as `capture`.
fn capture(ctl: &Ctl) -> Result<Value> {
    ctl.text(&words("transfer buyer seller 100 --pending 1h --id order --meta order=17"))?;
    let steps = json!([
        { "op": "post", "hold": "order" },
        { "op": "transfer", "from": "seller", "to": "fees", "amount": "10.00" },
    ]);
    let (code, done) = transact(ctl, steps, "--id capture --meta order=17")?;
    ensure!(code == 0, "{done}");
    Ok(done)
}

fn refusal(ctl: &Ctl, line: &str) -> Result<Value> {
    let (code, refused) = ctl.object(&words(line))?;
    ensure!(code == 3, "{line}: {refused}");
    Ok(refused)
}

#[test]
fn a_capture_is_refunded_step_by_step_and_never_beyond_its_amount() -> Result<()> {
    let (_up, ctl, _dir) = market()?;
    let done = capture(&ctl)?;
    assert_eq!(done["balances"], json!({ "buyer": "400.00", "seller": "90.00", "fees": "10.00" }));
    assert_eq!(done["effects"][0]["amount"], "100.00");

    assert!(ctl.object(&words("refund capture 4"))?.1["next"].to_string().contains("--step"));
    ctl.fails(2, &words("refund capture --asset USD"))?;
    let text = ctl.text(&words("refund capture 4 --step 1"))?;
    assert!(text.contains("\nrefunded 4.00 EUR of capture, step 1: fees -> seller"), "{text}");
    ctl.text(&words("refund order 40"))?;
    let refused = refusal(&ctl, "refund capture 60.01 --step 0")?;
    assert_eq!((&refused["error"]["code"], &refused["step"]), (&json!("exceeds_original"), &Value::Null));

    let text = ctl.text(&words("show capture"))?;
    for part in ["0: capture", "meta     order=\"17\"", "40.00 of 100.00 EUR refunded", "4.00 of 10.00 EUR refunded"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert!(ctl.text(&words(&format!("block {}", done["height"])))?.contains("1: transfer  seller -> fees"));

    let rest = ctl.json(&words("refund capture --id rest"))?;
    assert_eq!(rest["balances"], json!({ "buyer": "500.00", "seller": "0.00", "fees": "0.00" }));
    assert_eq!(ctl.json(&words("refund capture --id rest"))?["duplicate"], true);
    assert_eq!(refusal(&ctl, "refund capture")?["error"]["code"], "exceeds_original");
    Ok(())
}

#[test]
fn a_refusal_names_its_step_and_a_dry_run_leaves_the_id_free() -> Result<()> {
    let (_up, ctl, _dir) = market()?;
    let steps = |fee: &str| {
        json!([
            { "op": "transfer", "from": "buyer", "to": "seller", "amount": "5" },
            { "op": "transfer", "from": "seller", "to": "fees", "amount": fee },
        ])
    };
    for (flags, is_recorded) in [("--id t --dry-run", false), ("--id refused", true)] {
        let (code, refused) = transact(&ctl, steps("6"), flags)?;
        assert_eq!((code, &refused["step"], &refused["account"]), (3, &json!(1), &json!("seller")), "{refused}");
        assert_eq!((refused["height"].is_u64(), refused["dry_run"] == true), (is_recorded, !is_recorded));
    }
    let (code, wrong) = transact(&ctl, steps("0.001"), "--id t")?;
    assert_eq!((code, &wrong["step"]), (2, &json!(1)), "{wrong}");

    ctl.text(&words("transfer buyer seller 1 --pending 1h --id hold"))?;
    ctl.text(&words("credit buyer 1 --id paid"))?;
    let height = ctl.json(&["status"])?["height"].clone();
    for line in [
        "open new",
        "credit buyer 1",
        "debit buyer 1",
        "transfer buyer seller 1",
        "post hold",
        "void hold",
        "refund paid",
        "overdraft seller 5",
        "close fees",
        "freeze seller",
        "period close 2024-01-31",
        "put key value",
        "asset add USD --decimals 2",
    ] {
        assert_eq!(ctl.json(&words(&format!("{line} --id t --dry-run")))?["dry_run"], true, "{line}");
    }
    let preview = ctl.run_with(&words("linked - --dry-run"), b"buyer,seller,1\nfees,buyer,1\n")?;
    assert!(preview.status.success());
    assert!(String::from_utf8(preview.stderr)?.contains("insufficient_funds"));
    let (_, tried) = transact(&ctl, steps("1"), "--id t --dry-run")?;
    assert_eq!(ctl.json(&["status"])?["height"], height);
    let (code, done) = transact(&ctl, steps("1"), "--id t")?;
    assert_eq!((code, &done["duplicate"], &done["balances"]), (0, &json!(false), &tried["balances"]));
    ctl.json(&words("hold buyer seller 1"))?;
    for (line, end) in [
        ("freeze buyer --id f", "available 0.00  frozen"),
        ("deposit buyer 1", "available 0.00  frozen"),
        ("unfreeze buyer", "not frozen"),
        ("freeze buyer --id f", "not frozen"),
    ] {
        let text = ctl.text(&words(line))?;
        assert!(text.trim_end().ends_with(end), "{line}: {text}");
    }
    Ok(())
}

#[test]
fn freezes_and_the_closed_period_refuse_payments_until_they_are_lifted() -> Result<()> {
    let (_up, ctl, _dir) = market()?;
    ctl.text(&words("freeze buyer"))?;
    assert_eq!(ctl.json(&words("balance buyer"))?["frozen"], true);
    let refused = refusal(&ctl, "transfer buyer seller 1")?;
    assert_eq!((&refused["error"]["code"], &refused["account"]), (&json!("account_frozen"), &json!("buyer")));
    ctl.text(&words("unfreeze buyer"))?;
    ctl.text(&words("transfer buyer seller 1 --id paid"))?;

    assert_eq!(ctl.json(&["period"])?["closed_through"], Value::Null);
    let soon = Day::of(u64::try_from(UNIX_EPOCH.elapsed()?.as_millis())? + 2 * 86_400_000);
    assert_eq!(refusal(&ctl, &format!("period close {soon}"))?["error"]["code"], "period_not_past");
    ctl.text(&words("period close 2024-01-31"))?;
    assert_eq!(ctl.text(&["period"])?.trim(), "closed through 2024-01-31");
    assert_eq!(refusal(&ctl, "transfer buyer seller 1 --date 2024-01-31")?["error"]["code"], "period_closed");
    ctl.text(&words("period reopen 2024-01-31"))?;
    assert_eq!(ctl.text(&["period"])?.trim(), "closed through 2024-01-30");
    ctl.text(&words("transfer buyer seller 1 --date 2024-01-31"))?;
    Ok(())
}

#[test]
fn the_statement_of_a_closed_month_stays_as_it_is() -> Result<()> {
    let (_up, ctl, _dir) = market()?;
    ctl.text(&words("transfer buyer seller 5 --id sale --date 2024-01-16"))?;
    assert_eq!(ctl.json(&words("period close 2024-01-31"))?["warnings"], Value::Null);
    let january = "statement seller --from 2024-01-01 --to 2024-01-31";
    let read = || {
        Ok::<_, anyhow::Error>((
            ctl.text(&words(&format!("-o csv {january}")))?,
            ctl.json(&words(january))?["postings"].take(),
        ))
    };
    let before = read()?;
    assert!(before.0.contains("sale"), "{before:?}");
    ctl.text(&words("refund sale 1"))?;
    refusal(&ctl, "transfer buyer seller 1 --date 2024-01-20")?;
    for line in ["period close 2023-12-31", "period reopen 2024-02-05"] {
        assert!(ctl.json(&words(line))?["warnings"].to_string().contains("stays closed through 2024-01-31"), "{line}");
    }
    assert_eq!(read()?, before);
    assert!(ctl.text(&words("statement seller"))?.contains("1.00 refunded"));
    Ok(())
}

#[test]
#[ignore = "slow"]
fn metadata_is_found_and_exported_and_stays_text() -> Result<()> {
    let (_up, ctl, _dir) = market()?;
    assert!(!ctl.text(&words("export --format csv"))?.contains("metadata"));
    capture(&ctl)?;
    let odd = "by=x, date:2026-13-99;=1+1\n\"\\\u{202e}";
    let meta = ["--meta", odd, "--meta", "Größe 1=", "--meta", "date=soon", "--meta", "x=1"];
    let mixed = json!({ "steps": [
        { "op": "reverse", "request": "capture", "step": 1, "amount": "1" },
        { "op": "hold", "id": "later", "from": "buyer", "to": "seller", "amount": "7", "expires_in_s": 3600 },
        { "op": "transfer", "from": "buyer", "to": "fees", "amount": "2" },
    ] });
    let output =
        ctl.run_with(&[&words("transaction - --id mixed")[..], &meta].concat(), mixed.to_string().as_bytes())?;
    ensure!(output.status.success(), "{output:?}");

    // The refund in `mixed` inherits the pair from the payment that it refunds.
    let found = ctl.json(&words("find --meta order=17"))?;
    assert_eq!(found["payments"][2]["id"], "mixed");
    assert_eq!(
        (found["payments"].as_array().map(Vec::len), &found["other_requests"][0]["id"]),
        (Some(3), &json!("order"))
    );
    let found = ctl.json(&["find", "--meta", odd])?;
    assert_eq!(
        (&found["payments"][0]["reverses"], &found["payments"][1]["reverses"]),
        (&json!("capture"), &Value::Null)
    );
    assert_eq!(ctl.json(&words("find --meta order=1"))?["payments"], json!([]));
    ctl.fails(2, &words("credit buyer 1 --meta a=1 --meta a=2"))?;

    for line in ["export --format csv", "-o csv statement fees", "-o csv history fees"] {
        let csv = ctl.text(&words(line))?;
        assert!(csv.lines().next().is_some_and(|header| header.ends_with(",metadata")), "{csv}");
        assert!(csv.contains(r#""{""order"":""17""}""#), "{csv}");
        assert!(!csv.contains(";="), "{csv}");
        assert!(!csv.contains('\u{202e}'), "{csv}");
    }
    let expected = accounts(&ctl, &[])?;
    for (name, found) in programs(&ctl, &[], END)? {
        assert_eq!(found, expected, "{name}");
    }
    ctl.save("journal", &words("export --format hledger"))?;
    if let Ok(tags) =
        Command::new("hledger").env("LC_ALL", "C.UTF-8").arg("-f").arg(ctl.file("journal")).arg("tags").output()
    {
        let tags = String::from_utf8(tags.stdout)?;
        assert!(["order", "meta-by", "meta-date"].iter().all(|tag| tags.lines().any(|line| line == *tag)), "{tags}");
        assert!(tags.lines().all(|tag| tag != "date"), "{tags}");
    }

    ctl.text(&words("open seller:kim --meta tier=gold"))?;
    assert_eq!(ctl.json(&words("balance seller:kim"))?["metadata"], json!({ "tier": "gold" }));
    assert_eq!(ctl.json(&words("accounts --prefix seller"))?["accounts"].as_array().map(Vec::len), Some(2));
    Ok(())
}

#[test]
fn a_search_by_metadata_follows_its_pages() -> Result<()> {
    let (_up, ctl, _dir) = market()?;
    let rows = "buyer,seller,0.01\n".repeat(1_001);
    let line = words("transfer --batch - --id-prefix p --meta run=7");
    for _ in 0..2 {
        let output = ctl.run_with(&line, rows.as_bytes())?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
    assert_eq!(ctl.json(&words("find --meta run=7"))?["payments"].as_array().map(Vec::len), Some(1_001));
    Ok(())
}

#[test]
fn the_receipt_of_a_large_refund_verifies() -> Result<()> {
    let (_up, ctl, _dir) = market()?;
    // Each of these bytes takes six in JSON.
    let memo = "\u{1}".repeat(256);
    let steps = vec![json!({ "op": "transfer", "from": "buyer", "to": "seller", "amount": "1", "memo": memo }); 128];
    assert_eq!(transact(&ctl, steps.into(), "--id large")?.0, 0);
    let steps = (0..128).map(|step| json!({ "op": "reverse", "request": "large", "step": step, "memo": memo }));
    assert_eq!(transact(&ctl, steps.collect(), "--id back")?.1["balances"]["buyer"], "500.00");

    let [keys, receipt, request] = ["keys", "receipt", "request"].map(|name| ctl.file(name).display().to_string());
    ctl.save("keys", &["keys"])?;
    ctl.save("receipt", &["receipt", "back", "--request-out", &request])?;
    assert!(std::fs::metadata(&request)?.len() > 256 << 10);
    let proven = ctl.json(&["verify-receipt", &receipt, "--request", &request, "--keys", &keys])?;
    assert_eq!(proven["request"]["effects"].as_array().map(Vec::len), Some(128));
    Ok(())
}

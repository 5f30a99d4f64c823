//! Draws, adjustments, partial captures, forced payments and account upkeep, through `bankctl`.

use std::process::Output;

use anyhow::{Result, ensure};
use raftbank_tests::accounting::{END, accounts, programs};
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::Ctl;
use serde_json::{Value, json};

/// `bankctl` with command lines as text.
struct Bank(Ctl);

impl Bank {
    fn text(&self, line: &str) -> Result<String> {
        self.0.text(&words(line))
    }

    fn json(&self, line: &str) -> Result<Value> {
        self.0.json(&words(line))
    }

    /// The code of a refusal.
    fn refused(&self, line: &str) -> Result<String> {
        self.0.fails(3, &words(line))
    }

    fn stderr(&self, line: &str) -> Result<String> {
        Ok(String::from_utf8(self.0.run(&words(line))?.stderr)?)
    }

    fn try_transact(&self, steps: &Value, flags: &str) -> Result<(Option<i32>, Value)> {
        let file = json!({ "steps": steps }).to_string();
        let Output { status, stdout, .. } =
            self.0.run_with(&words(&format!("-o json transaction - {flags}")), file.as_bytes())?;
        Ok((status.code(), serde_json::from_slice(&stdout)?))
    }

    fn transact(&self, steps: &Value, flags: &str) -> Result<Value> {
        let (code, done) = self.try_transact(steps, flags)?;
        ensure!(code == Some(0), "{done}");
        Ok(done)
    }

    /// Opens accounts in EUR with these balances.
    fn fund(&self, accounts: &[(&str, u32)]) -> Result<()> {
        let mut steps = Vec::new();
        for (name, amount) in accounts {
            steps.push(json!({ "op": "open", "account": name, "asset": "EUR" }));
            let deposit = json!({ "op": "transfer", "from": "world:EUR", "to": name, "amount": amount.to_string() });
            steps.extend((*amount > 0).then_some(deposit));
        }
        self.transact(&steps.into(), "").map(drop)
    }
}

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// These fields of each item of a list, separated by spaces.
fn rows(list: &Value, fields: &str) -> Vec<String> {
    let cell = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let row = |item: &Value| fields.split(' ').map(|field| cell(&item[field])).collect::<Vec<_>>().join(" ");
    list.as_array().unwrap_or_else(|| panic!("no list: {list}")).iter().map(row).collect()
}

fn effects(written: &Value) -> Vec<String> {
    rows(&written["effects"], "from to amount")
}

#[track_caller]
fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is missing from:\n{text}");
    }
}

#[tokio::test]
async fn wallets_need_no_read_before_a_write() -> Result<()> {
    let mut cluster = Cluster::start(Plan { assets: &["EUR", "USD"], ..Plan::new(1) }).await?;
    cluster.leader().await?;
    let bank = Bank(cluster.ctl(0));
    onboarding_is_atomic(&bank)?;
    invalid_steps_are_named(&bank)?;
    annotations_merge(&bank)?;
    draws_are_refunded_last_source_first(&bank)?;
    sweeps_can_be_rerun(&bank)?;
    holds_change_under_one_id(&bank)?;
    captures_are_refunded_separately(&bank)?;
    forced_payments_are_marked(&bank)?;
    holds_span_accounts(&bank)?;
    let expected = accounts(&bank.0, &[])?;
    for (program, balances) in programs(&bank.0, &[], END)? {
        assert_eq!(balances, expected, "{program}");
    }
    bank.text("verify").map(drop)
}

fn holds_span_accounts(bank: &Bank) -> Result<()> {
    bank.fund(&[("lee:promo", 2), ("lee:cash", 9), ("taxi", 0)])?;
    assert_eq!(bank.refused("hold lee:promo,lee:cash taxi 11.01")?, "insufficient_funds");
    let held = bank.json("hold lee:promo,lee:cash taxi 5 --id ride")?;
    assert_eq!(effects(&held), ["lee:promo taxi 2.00", "lee:cash taxi 3.00"]);
    assert_contains(&bank.text("holds lee:cash")?, &["ride", "lee:promo"]);
    let paid = bank.text("capture ride --amount 3 --id ride-paid")?;
    assert_contains(&paid, &["captured 2.00 EUR: lee:promo -> taxi", "captured 1.00 EUR: lee:cash -> taxi"]);
    assert_contains(&bank.text("statement lee:cash")?, &["captures ride"]);
    assert_eq!(effects(&bank.json("refund ride-paid 1.50")?), ["taxi lee:cash 1.00", "taxi lee:promo 0.50"]);

    let listed = |bounds: &str| bank.json(&format!("accounts --prefix lee {bounds}"));
    assert_eq!(rows(&listed("--max-balance 0.50")?["accounts"], "account balance"), ["lee:promo 0.50"]);
    assert_eq!(rows(&listed("--min-balance 0.51 --max-balance 9")?["accounts"], "account"), ["lee:cash"]);
    Ok(())
}

fn onboarding_is_atomic(bank: &Bank) -> Result<()> {
    let many = (0..128).map(|number| json!({ "op": "open", "account": format!("user:{number}"), "asset": "USD" }));
    let many: Value = many.collect();
    for is_retry in [false, true] {
        assert_eq!(bank.transact(&many, "--id users --meta cohort=1")?["duplicate"], is_retry);
    }
    assert_eq!(bank.json("balance user:127")?["metadata"], json!({ "cohort": "1" }));

    // Neither account exists yet, so only the earlier steps can tell the asset of the amount.
    let steps = |amount| {
        json!([
            { "op": "open", "account": "house", "asset": "USD", "overdraft": "5.00" },
            { "op": "open", "account": "guest", "asset": "USD" },
            { "op": "draw", "from": "house", "to": "guest", "amount": amount },
        ])
    };
    let (code, refused) = bank.try_transact(&steps("5.01"), "")?;
    assert_eq!((code, &refused["step"], &refused["account"]), (Some(3), &json!(2), &json!("house")), "{refused}");
    assert_eq!(bank.refused("balance guest")?, "unknown_account");
    assert_eq!(bank.transact(&steps("5"), "--id guest")?["balances"], json!({ "house": "-5.00", "guest": "5.00" }));
    assert_eq!(bank.transact(&steps("5"), "--id guest")?["duplicate"], true);
    assert_contains(&bank.text("show guest")?, &["0: open  house  USD  overdraft 5.00", "2: draw  house -> guest"]);
    assert_contains(&bank.text("history guest")?, &["opens the account"]);
    Ok(())
}

fn invalid_steps_are_named(bank: &Bank) -> Result<()> {
    let nine: Value = (0..9).map(|number| format!("user:{number}")).collect();
    for (step, cause) in [
        (json!({ "op": "sweep", "from": [], "to": "a0" }), "0 sources"),
        (json!({ "op": "sweep", "from": nine, "to": "a1" }), "9 sources"),
        (json!({ "op": "sweep", "from": ["a2", "a2"], "to": "a0" }), "a2 is listed twice"),
        (json!({ "op": "sweep", "from": "world:EUR", "to": "a0" }), "no balance to sweep"),
        (json!({ "op": "sweep", "from": "a2", "to": "a0", "asset": "USD" }), "specifies asset"),
        (json!({ "op": "post", "hold": "h", "final": false }), "needs an amount"),
        (json!({ "op": "adjust", "hold": "h" }), "an amount, an expiry or both"),
        (json!({ "op": "open", "account": "new" }), "several assets"),
        (json!({ "op": "open", "account": "new", "asset": "GBP" }), "unknown asset"),
    ] {
        let hold = json!({ "op": "hold", "id": "h", "from": "a0", "to": "a2", "amount": "1", "expires_in_s": 60 });
        let (code, failed) = bank.try_transact(&json!([hold, step]), "")?;
        assert_eq!((code, &failed["step"]), (Some(2), &json!(1)), "{failed}");
        assert_contains(&failed["error"]["message"].to_string(), &[cause]);
    }
    Ok(())
}

fn annotations_merge(bank: &Bank) -> Result<()> {
    bank.text("annotate user:0 --meta kyc=open --meta tier=1 --id first")?;
    bank.text("annotate user:0 --meta kyc=passed --meta tier=")?;
    assert_eq!(bank.json("balance user:0")?["metadata"], json!({ "cohort": "1", "kyc": "passed" }));

    let pairs: String = (0..14).map(|number| format!(" --meta k{number}=v")).collect();
    bank.text(&format!("annotate user:0{pairs}"))?;
    for flags in ["", "--dry-run"] {
        assert_eq!(bank.0.fails(2, &words(&format!("annotate user:0 --meta more=1 {flags}")))?, "bad_metadata");
    }
    assert_eq!(bank.json("annotate user:0 --meta kyc=open --meta tier=1 --id first")?["duplicate"], true);
    assert_eq!(bank.refused("annotate nobody --meta k=v")?, "unknown_account");
    Ok(())
}

fn draws_are_refunded_last_source_first(bank: &Bank) -> Result<()> {
    bank.fund(&[("promo", 10), ("cash", 50), ("shop", 0)])?;
    let short = bank.stderr("draw promo,cash shop 61")?;
    assert_contains(&short, &["promo has 10.00 EUR, cash has 50.00 EUR available"]);
    for (flags, is_retry) in [("--dry-run", false), ("", false), ("", true)] {
        let done = bank.json(&format!("draw promo,cash shop 30 --id order {flags}"))?;
        assert_eq!(effects(&done), ["promo shop 10.00", "cash shop 20.00"]);
        assert_eq!(done["duplicate"], is_retry);
    }
    let shown = bank.json("show order")?;
    assert_eq!((&shown["returned"], &shown["steps"][0]["sources"]), (&Value::Null, &json!(["promo", "cash"])));

    assert_eq!(effects(&bank.json("refund order 25 --id back")?), ["shop cash 20.00", "shop promo 5.00"]);
    let shown = bank.json("show order")?;
    assert_eq!(rows(&shown["refundable"], "step from amount refunded"), ["0 promo 10.00 5.00", "0 cash 20.00 20.00"]);
    assert_eq!(rows(&shown["reversals"], "id amount"), ["back 25.00"]);
    assert_eq!(bank.refused("refund order 5.01")?, "exceeds_original");
    assert_eq!(effects(&bank.json("refund order")?), ["shop promo 5.00"]);
    Ok(())
}

fn sweeps_can_be_rerun(bank: &Bank) -> Result<()> {
    bank.fund(&[("tenant", 10), ("revenue", 0)])?;
    bank.text("overdraft tenant 100")?;
    bank.text("transfer tenant revenue 3 --pending 1h")?;
    assert_contains(&bank.text("sweep tenant revenue --id month")?, &["\nmoved 7.00 EUR: tenant -> revenue"]);
    assert_eq!(bank.json("sweep tenant revenue --id empty")?["effects"], json!([]));
    assert_contains(&bank.text("sweep tenant revenue")?, &["nothing to sweep"]);
    bank.text("credit tenant 1")?;
    assert_eq!(effects(&bank.json("sweep tenant revenue --id month")?), ["tenant revenue 7.00"]);
    // The step states no asset in which the amount could be read.
    assert_eq!(effects(&bank.json("refund month 0.50 --asset EUR")?), ["revenue tenant 0.50"]);
    assert_eq!(bank.refused("refund empty")?, "not_reversible");
    Ok(())
}

fn holds_change_under_one_id(bank: &Bank) -> Result<()> {
    bank.fund(&[("card", 200), ("hotel", 0)])?;
    bank.text("transfer card hotel 100 --pending 1h --id stay")?;
    assert_contains(&bank.stderr("adjust stay 201")?, &["card has 100.00 EUR available"]);
    assert_eq!(effects(&bank.json("adjust stay 150 --pending 3d --id raise")?), ["card hotel 150.00"]);
    bank.text("post stay --amount 60 --partial --id night-1")?;
    assert_eq!(rows(&bank.json("pending card")?["pending"], "amount held posted"), ["90.00 90.00 60.00"]);
    assert_contains(&bank.text("show stay")?, &["captured 60.00 EUR so far; 90.00 EUR held", "adjusted to 150.00 EUR"]);
    bank.text("post stay --amount 50 --id night-2")?;

    let hold = &bank.json("show stay")?["hold"];
    assert_eq!(rows(&json!([hold]), "status held posted"), ["posted 0.00 110.00"]);
    let changes = ["raise adjust 150.00", "night-1 post 60.00", "night-2 post 50.00"];
    assert_eq!(rows(&hold["changes"], "id op amount"), changes);
    assert_eq!(hold["changes"][0]["expires_ms"], hold["expires_ms"]);
    assert_contains(&bank.text("history card")?, &["adjusts stay to 150.00 EUR", "captures part of stay"]);

    bank.text("transfer card hotel 5 --pending 1h --four-eyes --id approval")?;
    assert_eq!(bank.refused("adjust approval 6")?, "four_eyes_hold");
    let lower = json!({ "op": "adjust", "hold": "approval", "amount": "1" });
    for _ in 0..2 {
        bank.transact(&vec![lower.clone(); 101].into(), "")?;
    }
    let hold = &bank.json("show approval")?["hold"];
    assert_eq!((rows(&hold["changes"], "id").len(), &hold["more_changes"]), (200, &json!(true)));
    Ok(())
}

fn captures_are_refunded_separately(bank: &Bank) -> Result<()> {
    assert_eq!(effects(&bank.json("refund night-2 --id second")?), ["hotel card 50.00"]);
    assert_eq!(bank.json("refund night-2 --id second")?["duplicate"], true);
    assert_eq!(bank.json("show night-1")?["returned"], Value::Null);
    assert_eq!(rows(&bank.json("show night-2")?["reversals"], "id amount"), ["second 50.00"]);

    bank.text("refund stay 45 --id goodwill")?;
    let shown = bank.json("show night-1")?;
    assert_eq!(rows(&shown["refundable"], "amount refunded"), ["60.00 45.00"]);
    assert_eq!(rows(&shown["reversals"], "id amount"), ["goodwill 45.00"]);
    assert_eq!(effects(&bank.json("refund night-1 --id first-night")?), ["hotel card 15.00"]);
    let reversals = ["second 50.00", "goodwill 45.00", "first-night 15.00"];
    assert_eq!(rows(&bank.json("show stay")?["reversals"], "id amount"), reversals);
    assert_eq!(bank.refused("refund stay")?, "exceeds_original");
    Ok(())
}

fn forced_payments_are_marked(bank: &Bank) -> Result<()> {
    bank.fund(&[("ada", 0), ("fees", 0)])?;
    bank.text("credit ada 20 --id top-up")?;
    bank.text("transfer ada shop 20 --meta forced=true")?;
    bank.text("freeze ada")?;
    assert_eq!(bank.refused("refund top-up")?, "account_frozen");
    for is_retry in [false, true] {
        let done = bank.json("refund top-up --force --id chargeback")?;
        assert_eq!(rows(&done["effects"], "amount forced"), ["20.00 true"]);
        assert_eq!(done["duplicate"], is_retry);
    }
    assert_eq!(bank.refused("refund top-up 1 --force")?, "exceeds_original");
    assert_eq!(bank.json("transfer ada fees 15 --force --id fee")?["balances"]["ada"], "-35.00");

    let marks = ["null", "null", "true", "true"];
    assert_eq!(rows(&bank.json("statement ada")?["postings"], "forced"), marks);
    assert_eq!(rows(&bank.json("find --account ada")?["payments"], "forced"), marks);
    for (line, mark) in [
        ("statement ada", "  forced  "),
        ("find --account ada", "(forced)"),
        ("-o csv statement ada", ",forced_transaction,"),
        ("export --format csv", ",forced_transaction,"),
        ("export --format hledger", "; forced: true\n"),
        ("export --format beancount", "  forced: "),
    ] {
        let text = bank.text(line)?;
        assert_eq!(text.matches(mark).count(), 2, "{text}");
    }
    assert_contains(&bank.text("show fee")?, &["ada -> fees  15.00 EUR  forced"]);

    assert_eq!(rows(&bank.json("accounts --prefix ada")?["accounts"], "account frozen"), ["ada true"]);
    assert_contains(&bank.text("accounts --prefix ada")?, &["frozen"]);
    assert_contains(&bank.text("-o csv accounts")?, &["closed,frozen\n", "\nada,-35.00,EUR,,,true\n"]);
    assert!(!bank.text("-o csv accounts --prefix fees")?.contains("frozen"));
    Ok(())
}

#[tokio::test]
async fn new_steps_ask_for_an_upgrade_below_level_3() -> Result<()> {
    let mut cluster = Cluster::start(Plan { level: 2, ..Plan::new(1) }).await?;
    cluster.leader().await?;
    let bank = Bank(cluster.ctl(0));
    for line in ["sweep a0 a1", "sweep a0 a1 --dry-run", "transfer a0 a1 1 --force", "annotate a0 --meta k=v"] {
        assert_eq!(bank.refused(line)?, "upgrade_required", "{line}");
    }
    Ok(())
}

//! A write that is probably a mistake is refused before anything is recorded, and the retry of a recorded one is not.

use raftbank_api::WriteOutcome;
use raftbank_client::bodies::NewStep;
use raftbank_client::{account, request, request_id};
use raftbank_ledger::{Day, Operation};
use raftbank_tests::cluster::{PATIENCE, Plan};
use serde_json::{Value, json};

use super::{Api, hold, op, steps, transfer, with};

const STEPS: &str = "/v1/transactions";
const BATCH: &str = "/v1/transfers/batch";

async fn euros() -> Api {
    Api::start(Plan { assets: &["EUR"], ..Plan::new(1) }).await
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

fn in_days(days: u64) -> String {
    Day::of(raftbank_os::time::now_ms() + days * 86_400_000).to_string()
}

fn set(mut body: Value, field: &str, value: Value) -> Value {
    body[field] = value;
    body
}

/// The write and its dry run are refused with this advice, and the id stays free.
#[track_caller]
fn assert_doubted(api: &Api, path: &str, id: &str, body: &Value, advice: &str) {
    for path in [format!("{path}?dry_run=true"), path.to_owned()] {
        let answer = api.post(&path, id, body);
        assert_eq!(answer.status, 400, "{path}: {}", answer.text);
        assert!(answer.json["detail"].as_str().unwrap().contains(advice), "{path}: {}", answer.text);
    }
    assert_eq!(api.get(&format!("/v1/requests/{id}")).status, 404, "{path}");
}

#[track_caller]
fn assert_command_doubted(api: &Api, line: &str, advice: &str) {
    let height = api.height();
    let output = api.cluster.ctl(0).run(&words(line)).unwrap();
    assert_eq!(output.status.code(), Some(2), "{line}: {output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains(advice), "{line}: {output:?}");
    assert_eq!(api.height(), height, "{line}");
}

#[track_caller]
fn assert_retry(api: &Api, path: &str, id: &str, body: &Value) {
    let answer = api.post(path, id, body);
    assert_eq!((answer.status, &answer.json["duplicate"]), (200, &json!(true)), "{path}: {}", answer.text);
}

#[track_caller]
fn assert_command_is_retry(api: &Api, line: &str) {
    assert_eq!(api.cluster.ctl(0).json(&words(line)).unwrap()["duplicate"], true, "{line}");
}

/// Records a request without any check, as a release that only warned would have.
async fn record(api: &Api, id: &str, date: Option<&str>, operation: Operation) {
    let date = date.map(|date| raftbank_client::when::day(date).unwrap());
    let written =
        api.cluster.node(0).within(PATIENCE).write(&request(request_id(id).unwrap(), date, operation).unwrap()).await;
    assert_eq!(written.unwrap().outcome, WriteOutcome::Committed, "{id}");
}

async fn transaction(api: &Api, step: Value) -> Operation {
    let step: NewStep = serde_json::from_value(step).unwrap();
    api.cluster.node(0).within(PATIENCE).transaction(&[step]).await.unwrap()
}

#[tokio::test]
async fn draw_needs_an_amount_and_a_sweep_has_its_ids() {
    let api = euros().await;
    let draw = json!({ "op": "draw", "from": ["a0"], "to": "a1" });
    for step in [draw.clone(), set(draw.clone(), "amount", Value::Null)] {
        assert_doubted(&api, STEPS, "all", &steps([step]), r#"write "op": "sweep""#);
    }
    assert_doubted(&api, STEPS, "all", &steps([with(draw.clone(), "amount", "")]), "amount");
    let file = steps([draw.clone()]).to_string();
    assert_eq!(api.cluster.ctl(0).run_with(&["transaction", "-"], file.as_bytes()).unwrap().status.code(), Some(2));

    let swept = api.commit(STEPS, "all", &steps([op("sweep", draw.clone())]));
    assert_eq!(swept["balances"]["a0"], "0.00");
    assert_retry(&api, STEPS, "all", &steps([draw]));
    assert_command_is_retry(&api, "sweep a0 a1 --id all");
}

#[tokio::test]
async fn null_or_empty_amount_does_not_mean_everything() {
    let api = euros().await;
    for id in ["h1", "h2"] {
        api.commit("/v1/holds", id, &hold("a0", "a1", "5"));
    }
    for id in ["p1", "p2"] {
        api.commit("/v1/transfers", id, &transfer("a0", "a1", "5"));
    }
    let single: fn(Value) -> Value = |body| body;
    let in_steps: fn(Value) -> Value = |step| steps([step]);
    for (number, (path, body, wrap)) in [
        ("/v1/holds/h1/adjust", json!({ "expires_in_s": 600 }), single),
        ("/v1/holds/h1/post", json!({}), single),
        ("/v1/requests/p1/reverse", json!({}), single),
        (STEPS, json!({ "op": "adjust", "hold": "h2", "expires_in_s": 600 }), in_steps),
        (STEPS, json!({ "op": "post", "hold": "h2" }), in_steps),
        (STEPS, json!({ "op": "reverse", "request": "p2" }), in_steps),
    ]
    .into_iter()
    .enumerate()
    {
        let id = format!("w{number}");
        let null = wrap(set(body.clone(), "amount", Value::Null));
        assert_doubted(&api, path, &id, &null, "the amount is null");
        assert_doubted(&api, path, &id, &wrap(with(body.clone(), "amount", "")), "amount");
        assert_eq!(api.commit(path, &id, &wrap(body))["effects"][0]["amount"], "5.00", "{path}");
        assert_retry(&api, path, &id, &null);
    }

    api.commit("/v1/transfers/linked", "two", &super::linked(&[("a0", "a1", "5"), ("a1", "a2", "1")]));
    let path = "/v1/requests/two/reverse";
    assert_doubted(&api, path, "both", &json!({ "step": null }), "the step is null");
    api.commit(path, "both", &json!({}));
    assert_retry(&api, path, "both", &json!({ "step": null }));
}

#[tokio::test]
async fn json_number_is_refused_where_it_could_mean_cents() {
    let api = euros().await;
    let bodies = |amount: Value| {
        let pay = set(transfer("a0", "a1", ""), "amount", amount.clone());
        let cash = json!({ "account": "a0", "amount": amount });
        let bare = json!({ "amount": amount });
        [
            ("/v1/transfers", "paid", pay.clone()),
            ("/v1/transfers/linked", "linked", json!({ "transfers": [transfer("a0", "a1", "7"), pay] })),
            (STEPS, "drawn", steps([op("draw", pay)])),
            (STEPS, "opened", steps([json!({ "op": "open", "account": "new", "overdraft": amount })])),
            ("/v1/accounts/a0/overdraft", "limit", json!({ "overdraft": amount })),
            ("/v1/credits", "in", cash.clone()),
            ("/v1/debits", "out", cash),
            ("/v1/holds", "held", set(hold("a0", "a1", ""), "amount", amount)),
            ("/v1/holds/held/adjust", "adjusted", bare.clone()),
            ("/v1/holds/held/post", "captured", bare.clone()),
            ("/v1/requests/paid/reverse", "refunded", bare),
        ]
    };
    for ((path, id, number), (.., text)) in bodies(json!(1250)).into_iter().zip(bodies(json!("1250"))) {
        assert_doubted(&api, path, id, &number, r#""1250.00" or "12.50""#);
        api.commit(path, id, &text);
        assert_retry(&api, path, id, &number);
    }

    // More rows than one read looks up, of which the last is recorded.
    let row = |id: &str| with(set(transfer("a0", "a1", ""), "amount", json!(1250)), "id", id);
    let mut rows: Vec<_> = (0..300).map(|number| row(&format!("r{number}"))).collect();
    rows.extend([with(transfer("a0", "a1", "7"), "id", "text"), row("paid")]);
    let results = api.post(BATCH, "-", &json!({ "transfers": rows })).json["results"].take();
    assert!((0..300).all(|number| results[number]["code"] == "bad_amount"), "{results}");
    assert_eq!([&results[300]["duplicate"], &results[301]["duplicate"]], [false, true]);

    let whole_units = Api::start(Plan::new(1)).await;
    whole_units.commit("/v1/credits", "in", &json!({ "account": "a0", "amount": 12 }));
}

#[tokio::test]
async fn script_gets_no_benefit_of_the_doubt() {
    let api = euros().await;
    let ctl = api.cluster.ctl(0);
    for line in ["transfer a0 a1 100 --id paid", "hold a0 a1 50 --id held", "hold a0 a1 50 --id other"] {
        ctl.json(&words(line)).unwrap();
    }
    for (number, command) in [
        "transfer a0 a1",
        "hold a0 a1",
        "draw a0,a2 a1",
        "deposit a0",
        "withdraw a0",
        "adjust held",
        "capture held",
        "refund paid",
        "open kim --overdraft",
        "overdraft a0",
    ]
    .into_iter()
    .enumerate()
    {
        let line = format!("{command} 3.000 --id w{number}");
        assert_command_doubted(&api, &format!("{command} 3.000"), "write 3.00 or 3000");
        assert_command_doubted(&api, &line, "write 3.00 or 3000");
        ctl.json(&words(&line.replace("3.000", "3.00"))).unwrap();
        assert_command_is_retry(&api, &line);
    }
    // An empty variable after the option leaves these words.
    for (line, meant) in [
        ("adjust other --expires-in 1h --id 7", "--id=7"),
        ("capture other --id 3.50", "--id=3.50"),
        ("refund paid --id back --memo 3", "--memo=3"),
    ] {
        assert_command_doubted(&api, line, meant);
        ctl.json(&words(&line.replace(&meant.replace('=', " "), meant))).unwrap();
        assert_command_is_retry(&api, line);
    }
}

#[tokio::test]
async fn whole_refund_does_not_take_a_later_capture_along() {
    let api = euros().await;
    let booking = |id: &str| {
        let deposit = op("hold", with(hold("a0", "a1", "500"), "id", &format!("{id}:hold")));
        api.commit(STEPS, id, &steps([op("transfer", transfer("a0", "a1", "10")), deposit]));
    };
    booking("trip");
    let path = "/v1/requests/trip/reverse";
    let whole = json!({ "op": "reverse", "request": "trip" });
    assert_doubted(&api, path, "back", &json!({}), "whatever is captured later");
    api.commit("/v1/holds/trip:hold/post", "captured", &json!({}));
    assert_doubted(&api, path, "back", &json!({}), "the 500.00 EUR that was captured later");
    assert_doubted(&api, STEPS, "back", &steps([whole]), r#""step": 0"#);
    assert_command_doubted(&api, "refund trip", "--step 0");
    assert_eq!(api.commit(path, "back", &json!({ "step": 0 }))["effects"][0]["amount"], "10.00");

    booking("cancelled");
    api.commit("/v1/holds/cancelled:hold/void", "voided", &json!({}));
    api.commit("/v1/requests/cancelled/reverse", "fee-back", &json!({}));

    booking("old");
    let mut refund = transaction(&api, json!({ "op": "reverse", "request": "old", "step": 0 })).await;
    let Operation::Transaction(all) = &mut refund else { unreachable!() };
    let raftbank_ledger::Step::Refund { step, .. } = &mut all.steps[0] else { unreachable!() };
    *step = None;
    record(&api, "old-back", None, refund).await;
    api.commit("/v1/holds/old:hold/post", "old-captured", &json!({}));
    assert_retry(&api, "/v1/requests/old/reverse", "old-back", &json!({}));
}

#[tokio::test]
async fn backdated_sweep_or_draw_must_fit_the_balance_of_its_day() {
    let api = euros().await;
    let ctl = api.cluster.ctl(0);
    let sweep = "sweep fees a0 --date 2020-12-31 --id close";
    for line in ["open fees", "deposit fees 100 --date 2020-12-15", &format!("{sweep} --dry-run"), "withdraw fees 3"] {
        ctl.json(&words(line)).unwrap();
    }
    assert_command_doubted(&api, sweep, "take 97.00 EUR from fees, whose balance on 2020-12-31 is 100.00 EUR");
    for line in ["deposit fees 10", "sweep fees a0 --dry-run", "draw fees,a1 a0 90 --date 2020-12-31 --dry-run"] {
        ctl.json(&words(line)).unwrap();
    }
    assert_command_doubted(&api, "draw fees,a1 a0 105 --date 2020-12-31", "take 105.00 EUR");
    assert_command_doubted(&api, sweep, "take 107.00 EUR");
    let step = json!({ "op": "sweep", "from": "fees", "to": "a0" });
    let body = with(steps([step.clone()]), "date", "2020-12-31");
    assert_doubted(&api, STEPS, "close", &body, "use a transfer");

    record(&api, "close", Some("2020-12-31"), transaction(&api, step).await).await;
    assert_retry(&api, STEPS, "close", &body);
    assert_command_is_retry(&api, sweep);
    for line in ["open sales", "deposit sales 5 --date 2020-06-01", "sweep sales a0 --date 2020-12-31"] {
        ctl.json(&words(line)).unwrap();
    }
}

#[tokio::test]
async fn value_date_is_neither_far_ahead_nor_before_the_refunded_payment() {
    let api = euros().await;
    let soon = in_days(30);
    let far = in_days(200);
    let dated = |date: &str| with(transfer("a0", "a1", "5"), "date", date);
    assert_doubted(&api, "/v1/transfers", "far", &dated(&far), "check its year");
    assert_command_doubted(&api, &format!("transfer a0 a1 5 --date {far}"), "check its year");
    let row = || api.post(BATCH, "-", &json!({ "transfers": [with(dated(&far), "id", "far")] })).json["results"].take();
    assert_eq!(row()[0]["code"], "bad_date");
    let [from, to] = ["a0", "a1"].map(|name| account(name).unwrap());
    let amount = api.cluster.node(0).within(PATIENCE).amount("5", &from, None).await.unwrap();
    record(&api, "far", Some(&far), Operation::Transfer { from, to, amount, memo: String::new() }).await;
    assert_retry(&api, "/v1/transfers", "far", &dated(&far));
    assert_eq!(row()[0]["duplicate"], true);

    api.commit("/v1/transfers", "past", &dated("2020-06-01"));
    api.commit("/v1/holds", "held", &hold("a0", "a1", "5"));
    api.commit("/v1/holds/held/post", "captured", &json!({ "date": soon }));
    for (payment, early, date) in [
        ("past", "2020-05-31", "2020-06-01"),
        ("held", "2020-06-01", &soon),
        ("captured", "2020-06-01", &soon),
        ("far", &soon, &far),
    ] {
        let path = format!("/v1/requests/{payment}/reverse");
        let id = format!("{payment}:back");
        assert_doubted(&api, &path, &id, &json!({ "amount": "1", "date": early }), &format!("date it {date} or later"));
        api.commit(&path, &id, &json!({ "amount": "1", "date": date }));
        api.commit(&path, &format!("{payment}:undated"), &json!({ "amount": "1" }));
    }
}

#[tokio::test]
async fn account_that_a_hold_pays_stays_open() {
    let api = euros().await;
    api.commit("/v1/accounts", "open", &json!({ "account": "shop" }));
    api.commit("/v1/holds", "order", &hold("a0", "shop", "5"));
    let path = "/v1/accounts/shop/close";
    assert_doubted(&api, path, "close", &json!({}), "the hold order pays shop");
    assert_command_doubted(&api, "close shop", "capture or void it first");
    record(&api, "close", None, Operation::Close { account: account("shop").unwrap() }).await;
    assert_retry(&api, path, "close", &json!({}));
    assert_eq!(api.post("/v1/accounts/nobody/close", "nobody", &json!({})).code(), "unknown_account");
}

#[tokio::test]
async fn reused_id_says_that_its_request_was_refused_to_those_who_may_know() {
    const SAFE: &str = "which was refused (period_closed)";
    let api = euros().await;
    let till = api.add_token("till --role pay --account a0");
    let stranger = api.add_token("stranger --role pay --account a2");
    api.commit("/v1/period/close", "closing", &json!({ "day": "2020-01-31" }));
    let pay = transfer("a0", "a1", "5");
    let late = with(pay.clone(), "date", "2020-01-15");
    assert_eq!(api.outcome(&till, "/v1/transfers", "late", &late), "422 period_closed");
    let again = |token: &str, id: &str, body: &Value| {
        let alone = api.gateway.write(token, "/v1/transfers", id, body).unwrap();
        assert_eq!((alone.status, alone.code()), (409, "id_reused"));
        let batch = json!({ "transfers": [with(body.clone(), "id", "no id"), with(body.clone(), "id", id)] });
        let rows = api.gateway.write(token, BATCH, "-", &batch).unwrap();
        assert_eq!(rows.json["results"][1]["detail"], alone.json["detail"]);
        alone.text
    };
    assert!(again(&till, "late", &pay).contains(SAFE));
    assert!(again(&api.token, "late", &pay).contains(SAFE));
    assert!(!again(&stranger, "late", &transfer("a2", "a1", "5")).contains("refused"));
    assert!(again(&api.token, "closing", &pay).contains("a new id could pay twice"));
    let output = api.cluster.ctl(0).run(&words("transfer a0 a1 5 --id late")).unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains(SAFE), "{output:?}");
}

//! A lookup by id is current after one quorum check, and that check does not tell a narrow token which ids are in use.

use std::thread;

use raftbank_api::{ApiError, FailKind, HELD_ACCOUNTS_MAX, HELD_ROWS_MAX};
use raftbank_tests::cluster::Plan;
use raftbank_tests::tap::Tap;
use raftbank_tests::wait::eventually;
use serde_json::json;

use super::round_trips::tapped;
use super::{Api, hold, transfer};

/// The routes and pages that name a request or a hold.
const LOOKUPS: [&str; 12] = [
    "GET /v1/requests/ID",
    "GET /v1/requests/ID/receipt",
    "GET /v1/holds/ID",
    "GET /request?id=ID",
    "GET /receipt?id=ID",
    "GET /refund?payment=ID&id=ada:form",
    "GET /capture/review?hold=ID&id=ada:form",
    "GET /void?hold=ID&id=ada:form",
    "POST /v1/requests/ID/reverse",
    "POST /v1/holds/ID/post",
    "POST /v1/holds/ID/void",
    "POST /v1/holds/ID/void?dry_run=true",
];
/// A payment, a hold, its capture, and a refused capture of a hold that does not exist.
const FOREIGN: [&str; 4] = ["paid", "held", "captured", "stray"];

/// Returns a token that sees none of [`FOREIGN`], and may not learn which ids outside `ada:` are unused.
fn add_stranger(api: &Api) -> String {
    api.commit("/v1/transfers", "paid", &transfer("a0", "a1", "10"));
    api.commit("/v1/holds", "held", &hold("a0", "a1", "10"));
    api.commit("/v1/holds/held/post", "captured", &json!({}));
    let ctl = api.cluster.ctl(0);
    ctl.run_with(&["capture", "missing", "5", "--id", "stray"], b"").unwrap();
    assert_eq!(api.get("/v1/requests/stray").json["outcome"], "unknown_pending");
    api.add_token("ada --role spend --account a3 --ids ada:")
}

/// The status and the problem's code of a lookup, and the number of its quorum checks.
fn look_up(api: &Api, tap: &Tap, token: &str, lookup: &str, id: &str) -> (u16, String, usize) {
    let cookie = format!("raftbank={token}");
    let headers = [("cookie", cookie.as_str()), ("idempotency-key", "ada:write")];
    let body = lookup.starts_with("POST").then(|| json!({}));
    tap.take_quorum_checks();
    let answer = api.gateway.ask(token, &lookup.replace("ID", id), &headers, body.as_ref()).unwrap();
    (answer.status, answer.code().to_owned(), tap.take_quorum_checks())
}

#[tokio::test]
async fn unused_and_foreign_ids_take_the_same_quorum_checks() {
    let (api, tap) = tapped().await;
    let stranger = add_stranger(&api);
    assert_eq!(api.outcome(&stranger, "/v1/transfers", "ada:own", &transfer("a3", "a0", "1")), "201");
    let mut wrong = Vec::new();
    let mut expect = |token: &str, lookup: &str, id: &str, expected: (u16, usize)| {
        let (status, _, checks) = look_up(&api, &tap, token, lookup, id);
        if (status, checks) != expected {
            wrong.push(format!("{lookup} with {id}: {status} after {checks} checks"));
        }
    };
    for lookup in LOOKUPS {
        // A page for a hold first checks that there is a quorum, and then reads the hold as a write would.
        let checks = if lookup.contains("?hold=") { 2 } else { 1 };
        for id in FOREIGN.into_iter().chain(["unused"]) {
            expect(&stranger, lookup, id, (403, checks));
        }
    }
    for lookup in ["GET /v1/requests/ID", "GET /request?id=ID"] {
        expect(&stranger, lookup, "ada:own", (200, 1));
        expect(&stranger, lookup, "ada:unused", (404, 1));
        expect(&api.token, lookup, "unused", (404, 1));
    }
    expect(&stranger, "GET /v1/requests/ID/receipt", "ada:own", (200, 0));
    for id in FOREIGN.into_iter().chain(["unused"]) {
        expect(&stranger, "GET /holds?done=ID", id, (200, look_up(&api, &tap, &stranger, "GET /holds", "").2));
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[tokio::test]
async fn unused_and_foreign_ids_fail_alike_without_a_quorum() {
    let (api, tap) = tapped().await;
    let stranger = add_stranger(&api);
    // A client does not retry this kind of error, so the test waits for no timeout.
    tap.fail(&[Tap::QUORUM_CHECKS], &ApiError::new(FailKind::Corruption, "no_quorum", "the check has failed"));
    let fail = |lookup: &str, id: &str| {
        let (status, code, checks) = look_up(&api, &tap, &stranger, lookup, id);
        // A page repeats its check for a fixed time, so the number depends on the machine.
        (status, code, checks.min(if lookup.contains("/v1/") { usize::MAX } else { 1 }))
    };
    let mut wrong = Vec::new();
    for lookup in LOOKUPS {
        let unused = fail(lookup, "unused");
        assert!(unused.0 >= 500, "{lookup}: {unused:?}");
        for id in FOREIGN {
            let foreign = fail(lookup, id);
            if foreign != unused {
                wrong.push(format!("{lookup}: {id} gets {foreign:?}, and an unused id {unused:?}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert_eq!(api.get("/v1/requests/paid").json["stale"], true);
    assert_eq!(api.get("/v1/requests/unused").code(), "no_quorum");
}

#[tokio::test]
async fn lookup_includes_what_is_committed_before_its_quorum_check() {
    let (api, tap) = tapped().await;
    api.commit("/v1/transfers", "paid", &transfer("a0", "a1", "10"));
    api.commit("/v1/holds", "held", &hold("a0", "a1", "10"));
    let cases = [
        ("paid", &["refund", "paid", "--id", "back"][..], "/reversed_by", "back"),
        ("held", &["capture", "held", "--id", "captured"], "/hold/ended_by", "captured"),
        ("late", &["transfer", "a0", "a1", "1", "--id", "late"], "/id", "late"),
    ];
    for (id, write, field, expected) in cases {
        // After two checks at one height, the gateway reads before it checks.
        tap.heal();
        for _ in 0..2 {
            api.get("/v1/requests/paid");
        }
        // Its node gets the next block between that read and the check.
        tap.delay("Height");
        tap.take();
        let answer = thread::scope(|scope| {
            let lookup = scope.spawn(|| api.get(&format!("/v1/requests/{id}")));
            eventually("the gateway's check", || tap.take().contains(&"Height".to_owned()));
            api.cluster.ctl(0).json(write).unwrap();
            tap.heal();
            lookup.join().unwrap()
        });
        // On a busy machine the gateway may give up first. It must then say so.
        let gave_up = answer.json["stale"] == true;
        assert!(gave_up || answer.json.pointer(field) == Some(&json!(expected)), "{id}: {}", answer.text);
    }
}

#[tokio::test]
async fn narrow_token_lists_its_holds_without_naming_its_accounts() {
    let api = Api::start(Plan::new(1)).await;
    for (id, from, to) in [("pays", "a0", "a1"), ("foreign", "a1", "a2"), ("receives", "a2", "a0")] {
        api.commit("/v1/holds", id, &hold(from, to, "5"));
    }
    let cases = [
        ("a0", json!(["pays", "receives"])),
        ("unopened", json!([])),
        ("a1 --account unopened --account world", json!(["pays", "foreign"])),
        ("a* --allow partial-prefixes", json!(["pays", "foreign", "receives"])),
    ];
    for (number, (accounts, expected)) in cases.into_iter().enumerate() {
        let token = api.add_token(&format!("t{number} --role read --account {accounts}"));
        let page = api.get_as(&token, "/v1/holds").json;
        let ids: Vec<_> = page["pending"].as_array().unwrap().iter().map(|hold| &hold["id"]).collect();
        assert_eq!(json!(ids), expected);
        assert_eq!(page["height"], api.get("/v1/holds").json["height"]);
    }
}

#[tokio::test]
async fn foreign_holds_do_not_end_the_page_of_a_token_with_very_many_accounts() {
    let api = Api::start(Plan::new(1)).await;
    let names: Vec<_> = (0..=HELD_ACCOUNTS_MAX).map(|number| format!("b:{number:04}")).collect();
    for part in names.chunks(100) {
        let steps: Vec<_> = part.iter().map(|name| json!({ "op": "open", "account": name })).collect();
        api.commit("/v1/transactions", &part[0], &json!({ "steps": steps }));
    }
    let place = |id: String, to: &str| json!({ "op": "hold", "id": id, "from": "world", "to": to, "amount": "1", "expires_in_s": 3_600 });
    for part in 0..=HELD_ROWS_MAX / 100 {
        let mut steps: Vec<_> = (0..100).map(|number| place(format!("foreign-{part}-{number}"), "a1")).collect();
        steps.push(place(format!("own-{part:02}"), &names[HELD_ACCOUNTS_MAX]));
        api.commit("/v1/transactions", &format!("holds-{part}"), &json!({ "steps": steps }));
    }
    let token = api.add_token("many --role read --account b:*");
    let page = api.get_as(&token, "/v1/holds").json;
    let ids: Vec<_> = page["pending"].as_array().unwrap().iter().map(|hold| hold["id"].as_str().unwrap()).collect();
    assert_eq!(ids, (0..=10).map(|part| format!("own-{part:02}")).collect::<Vec<_>>());
    assert_eq!(page["next"], json!(null));

    let first = api.get("/v1/holds").json;
    let second = api.get(&format!("/v1/holds?after={}", first["next"].as_str().unwrap())).json;
    assert_eq!([&first, &second].map(|page| page["pending"].as_array().unwrap().len()), [1_000, 111]);
    assert_eq!(second["next"], json!(null));
}

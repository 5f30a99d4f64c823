//! The metadata and the date in the events of a hold.

use raftbank_client::ledger::Day;
use raftbank_tests::cluster::Plan;
use raftbank_tests::ctl::eventually;
use serde_json::{Value, json};

use super::{Api, hold, op, steps, transfer};

#[tokio::test]
async fn events_of_a_hold_have_its_metadata_and_the_day_of_the_history() {
    let api = Api::start(Plan::new(1)).await;
    let metadata = |id: &str| json!({ "order": format!("secret-{id}") });
    let memo = r#","hold":{"#;
    for (id, seconds) in [("expired", 1), ("captured", 600), ("voided", 600)] {
        let mut body = hold("a0", "a1", "9");
        body["metadata"] = metadata(id);
        body["expires_in_s"] = json!(seconds);
        body["four_eyes"] = json!(id == "voided");
        api.commit("/v1/holds", id, &body);
    }
    api.commit("/v1/holds/captured/post", "part", &json!({ "amount": "1", "final": false }));
    let capture = op("post", json!({ "hold": "captured", "memo": memo }));
    api.commit("/v1/transactions", "rest", &steps([capture, op("transfer", transfer("a1", "a2", "1"))]));
    api.commit("/v1/holds/voided/void", "void", &json!({ "metadata": { "why": "late" } }));
    eventually("the expiry", || api.get("/v1/holds/expired").json["status"] == "expired");
    assert_eq!(api.get("/v1/requests/voided").json["hold"]["not_by"], "app");

    let payer = api.add_token("payer --role spend --account a0 --ids payer:");
    for token in [&api.token, &payer] {
        let events = api.poll(token, "from=1", None).0;
        let event = |verb: &str| events.iter().find(|event| event["verb"] == verb).unwrap();
        for (verb, id) in [("post", "captured"), ("void", "voided"), ("expire", "expired")] {
            let read = api.get_as(token, &format!("/v1/holds/{id}")).json;
            assert_eq!([&event(verb)["hold_metadata"], &read["metadata"]], [&metadata(id); 2]);
            assert_eq!(event(verb)["hold"], read);
        }
        assert_eq!(event("partial_post")["hold_metadata"], metadata("captured"));
        assert_eq!(event("void")["metadata"], json!({ "why": "late" }));
        assert_eq!(event("post")["memo"], memo);
    }
    for role in ["read", "spend"] {
        let stranger = api.add_token(&format!("{role} --role {role} --account a2 --ids {role}:"));
        let events = Value::from(api.poll(&stranger, "from=1", None).0).to_string();
        assert!(events.contains("rest/1"), "{events}");
        assert!(!events.contains("secret"), "{events}");
        assert_eq!(api.get_as(&stranger, "/v1/holds/captured").status, 403);
    }

    // At any hour, one of these zones has another date than UTC.
    for (zone, hours) in [("Pacific/Kiritimati", 14), ("Etc/GMT+12", -12)] {
        api.cluster.ctl(0).text(&["time-zone", zone]).unwrap();
        // The gateway may have cached events, and learns of the zone with the next block that it reads.
        api.poll(&api.token, "from=1", None);
        for event in api.poll(&payer, "from=1", None).0 {
            let time_ms = event["time_ms"].as_u64().unwrap();
            let day = event["date"].as_str().map_or(Day::of(time_ms).to_string(), str::to_owned);
            let offset_s = if event["movements"] == json!([]) { hours * 3_600 } else { 0 };
            assert_eq!(day, Day::local(time_ms, offset_s).to_string(), "{event}");
        }
    }
}

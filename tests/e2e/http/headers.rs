//! The header that names the cluster which a request is meant for.

use raftbank_tests::cluster::Plan;
use serde_json::Value;

use super::{Api, transfer};

#[tokio::test]
async fn the_cluster_header_makes_a_write_conditional() {
    let mut api = Api::start(Plan::new(1)).await;
    let own = api.get("/v1/status").json["cluster"].as_str().unwrap().to_owned();
    let other = "0".repeat(64);
    let pay = |api: &Api, header: (&str, &str)| {
        let headers = [("idempotency-key", "p"), header];
        api.gateway.ask(&api.token, "POST /v1/transfers", &headers, Some(&transfer("a0", "a1", "1"))).unwrap()
    };
    for wrong in [&other, &own[..16], ""] {
        let refused = pay(&api, ("raftbank-cluster", wrong));
        assert_eq!((refused.status, refused.code()), (503, "other_cluster"));
        assert_eq!(refused.headers["raftbank-cluster"], own);
    }
    let paid = pay(&api, ("raftbank-cluster", &own.to_uppercase()));
    assert_eq!((paid.status, &paid.json["warnings"]), (201, &Value::Null));
    assert!(api.get_as("", "/keys.txt").text.contains(&own), "the header tells a stranger nothing new");

    // A gateway that has not reached a node cannot vouch for any cluster.
    api.cluster.stop_node(0).await.unwrap();
    api.gateway.restart().await.unwrap();
    let unchecked = pay(&api, ("raftbank-cluster", &other));
    assert_eq!(unchecked.status, 503, "{}", unchecked.text);
    assert!(unchecked.text.contains("not reached a node"), "{}", unchecked.text);
    assert_eq!(unchecked.code(), "no_leader", "clients take most other codes for a proxy's");
    assert!(!unchecked.headers.contains_key("raftbank-cluster"));
}

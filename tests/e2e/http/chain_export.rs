//! An auditor gets the chain over HTTP.

use raftbank_client::when::utc;
use raftbank_tests::cluster::Plan;

use super::{Api, linked, transfer, with};

#[tokio::test]
async fn only_an_audit_token_gets_the_chain_as_bankctl_exports_it() {
    let api = Api::start(Plan::new(1)).await;
    for number in 0..8 {
        api.commit("/v1/transfers", &number.to_string(), &with(transfer("a0", "a1", "1"), "memo", "größe \"}"));
    }
    api.commit("/v1/transfers/linked", "cart", &linked(&[("a0", "a1", "3"), ("a1", "a2", "1")]));
    let auditor = api.add_token("auditor --role audit");
    let ctl = api.cluster.ctl(0);
    let export = |token: &str, query: &str| api.get_as(token, &format!("/v1/export?format=chain{query}"));
    assert_eq!(export(&auditor, "").text, ctl.text(&["export"]).unwrap());
    let time = utc(api.cluster.node(0).block(4).await.unwrap().header.time_ms);
    for (from, to) in [("2", "5"), ("3", "3"), ("0", &*time), (&*time, "15"), ("2001-01-01", "2001-01-02")] {
        let printed = ctl.text(&["export", "--from", from, "--to", to]).unwrap();
        assert_eq!(export(&auditor, &format!("&from={from}&to={to}")).text, printed, "{from} to {to}");
    }
    assert_eq!(export(&auditor, "&from=5&to=2").code(), "bad_range");
    for token in
        [api.token.clone(), api.add_token("all --role read"), api.add_token("c --role spend --account a0 --ids c:")]
    {
        assert_eq!(export(&token, "").code(), "not_permitted");
        let cookie = format!("raftbank={token}");
        assert_eq!(api.gateway.ask("", "GET /export?format=chain", &[("cookie", &cookie)], None).unwrap().status, 403);
    }
}

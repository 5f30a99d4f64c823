//! Which receipts and balance proofs a narrow token gets, before and after feature level 3.

use raftbank_proofs::BalanceProof;
use raftbank_tests::cluster::Plan;
use raftbank_tests::ctl::eventually;

use super::{Api, linked, transfer};

#[tokio::test]
async fn a_narrow_token_gets_proofs_once_they_disclose_nothing() {
    let api = Api::start(Plan { level: 2, ..Plan::new(1) }).await;
    let spend = api.add_token("c --role spend --account a0 --ids c:");
    let read = api.add_token("r --role read --account a0");
    let statuses = |path: &str| [&spend, &read, &api.token].map(|token| api.get_as(token, path).status);
    let early = api.commit("/v1/transfers", "early", &transfer("a1", "a0", "5"))["height"].clone();
    assert_eq!(statuses("/v1/accounts/a0/proof"), [403, 403, 200]);

    api.cluster.ctl(0).json(&["upgrade", "finalize"]).unwrap();
    eventually("the backfill ends", || statuses("/v1/accounts/a0/proof") == [200; 3]);
    let late = api.commit("/v1/transfers", "late", &transfer("a1", "a0", "7"))["height"].clone();
    api.commit("/v1/transfers/linked", "shared", &linked(&[("a1", "a0", "1"), ("a2", "a3", "1")]));
    for (path, expected) in [
        ("/v1/requests/early/receipt".to_owned(), [403, 403, 200]),
        ("/v1/requests/late/receipt".to_owned(), [200; 3]),
        ("/v1/requests/shared/receipt".to_owned(), [200; 3]),
        ("/v1/requests/early/receipt?account=a0".to_owned(), [403, 403, 200]),
        (format!("/v1/accounts/a0/proof?at={early}"), [403, 403, 200]),
        (format!("/v1/accounts/a0/proof?at={late}"), [200; 3]),
        ("/v1/accounts/a0/proof?at=999".to_owned(), [404; 3]),
        ("/v1/accounts/a0/proof?at=yesterday".to_owned(), [400; 3]),
    ] {
        assert_eq!(statuses(&path), expected, "{path}");
    }

    for (height, balance, is_salted) in [(early, 1_000_005, false), (late, 1_000_012, true)] {
        let text = api.get(&format!("/v1/accounts/a0/proof?at={height}")).json["proof"].clone();
        let proof = BalanceProof::parse(text.as_str().unwrap()).unwrap();
        proof.check(None).unwrap();
        assert_eq!((proof.state.unwrap().balance, proof.salt.is_some()), (balance, is_salted));
    }
}

//! The web UI issues receipts for one account, and balance proofs.

use raftbank_proofs::{BalanceProof, Keys, MovementReceipt};
use serde_json::json;

use super::Market;

#[tokio::test]
async fn customers_and_staff_get_account_receipts_and_balance_proofs() {
    let market = Market::start().await;
    let buyer = market.token("buyer", "--role spend --account buyer --ids buyer:");
    let keys = Keys::parse(&market.get_as(&buyer, "/keys.txt").html).unwrap();
    let download = "/receipt?file=receipt&id=capture-17&account=buyer";
    for (token, is_staff) in [(&buyer, false), (&market.admin, true)] {
        let page = market.get_as(token, "/request?id=capture-17").html.replace("&amp;", "&");
        assert!(page.contains(download), "{page}");
        assert_eq!([page.contains("account=fees"), page.contains("file=request")], [is_staff; 2]);
        let receipt = market.get_as(token, download).html;
        MovementReceipt::parse(&receipt).unwrap().check(Some(&keys)).unwrap();
        assert!(!receipt.contains("Commission"), "{receipt}");
    }
    market.write("accounts/buyer/freeze", "freeze", json!({}));
    assert!(market.get_as(&buyer, "/request?id=freeze").html.contains("No receipt is available to you"));

    assert!(market.get_as(&buyer, "/account?name=buyer").html.contains("action=\"/proof\""));
    for (at, balance) in [("", Some(380_000)), ("1", Some(0))] {
        let text = market.get_as(&buyer, &format!("/proof?account=buyer&at={at}&file=proof")).html;
        let proof = BalanceProof::parse(&text).expect(&text);
        proof.check(Some(&keys)).unwrap();
        assert_eq!(proof.state.map(|state| state.balance), balance);
    }
    for what in ["GET /proof?account=buyer", "GET /receipt?id=capture-17"] {
        let page = market.send(&buyer, what, "");
        assert!(page.location.starts_with("/check#receipt=raftbank"), "{page:?}");
        let filtered = format!("GET {}", page.location.replace('#', "%23"));
        assert_eq!(market.send("expired", &filtered, "").location, page.location);
    }
    let page = market.get_as(&buyer, "/receipt?file=link&id=capture-17").html;
    assert!(page.contains("href=\"/check#receipt=raftbank"), "{page}");
    for (path, status) in [
        ("/receipt?file=request&id=capture-17&account=buyer", 403),
        ("/receipt?id=capture-17&account=seller", 403),
        ("/proof?account=seller", 403),
        ("/proof?account=buyer&at=soon", 400),
        ("/proof?account=buyer&at=999", 404),
    ] {
        assert_eq!(market.get_as(&buyer, path).status, status, "{path}");
    }
}

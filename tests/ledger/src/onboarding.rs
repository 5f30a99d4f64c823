//! Accounts that a step opens, and annotations.

use super::transactions::pay;
use super::wallet::{Chain, draw, open_step};
use super::*;

#[test]
fn accounts_are_opened_and_funded_together_or_not_at_all() {
    let mut chain = Chain::new();
    let onboard = |gift| [open_step("promo", 0), open_step("cash", 5), pay("bob", "promo", gift)];
    // In one block, whose later requests must not see the accounts of the refused one.
    let batch = [
        chain.transaction("a", onboard(41)),
        request("b", transfer("alice", "promo", 1)),
        chain.transaction("c", onboard(40)),
        request("d", transfer("alice", "promo", 1)),
    ];
    let expected = ["insufficient_funds", "unknown_account", "committed", "committed"];
    assert_eq!(outcomes(&chain.state.execute(&batch, chain.time_ms).decisions), expected);

    assert_eq!(chain.steps(onboard(41)), "insufficient_funds bob");
    assert_eq!(chain.state.account(&account("promo")), None);
    let spend = draw(&["promo", "cash"], "shop", 15);
    assert_eq!(chain.steps(onboard(10).into_iter().chain([spend])), "promo>shop 10, cash>shop 5");
    assert_eq!(chain.steps([open_step("new", 0), open_step("cash", 0)]), "account_exists cash");
    assert_eq!(chain.steps([open_step("new", 0), open_step("new", 0)]), "account_exists new");
    chain.verbs([Operation::Close { account: account("promo") }]);
    assert_eq!(chain.steps([open_step("promo", 3), pay("promo", "shop", 3)]), "committed");
    assert_same(&replayed(&chain.blocks).unwrap(), &chain.state);
}

#[test]
fn annotation_needs_an_account_and_changes_no_state() {
    let mut chain = Chain::new();
    chain.verbs([Operation::Close { account: account("shop") }]);
    let root = chain.state.tip().state_root;
    let metadata = Metadata::new([("tier", "gold")]).unwrap();
    let annotate = |name| {
        let request = request(name, Operation::Annotate { account: account(name) });
        chain.send(request.with_metadata(metadata.clone()).unwrap())
    };
    let expected = ["committed", "committed", "unknown_account", "unknown_account"];
    assert_eq!(["alice", "shop", "world", "typo"].map(annotate), expected);
    assert_eq!(chain.state.tip().state_root, root);
}

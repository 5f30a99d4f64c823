#![allow(clippy::unwrap_used)]

use clap::ValueEnum;
use raftbank_client::ledger::{
    Amount, Asset, Author, Leg, Money, Operation, Original, Pending, RequestId, Step, Transaction,
};

use super::*;

fn account(name: &str) -> Account {
    Account::parse(name).unwrap()
}

fn money(units: u64) -> Money {
    Amount::new(units).unwrap().into()
}

fn rights(roles: &[Role], accounts: &[&str], up_to: Option<&str>) -> Rights {
    Rights {
        roles: roles.to_vec(),
        accounts: accounts.iter().map(|name| Scope::try_from((*name).to_owned()).unwrap()).collect(),
        payees: Vec::new(),
        up_to: up_to
            .iter()
            .flat_map(|all| all.split(','))
            .map(|text| Limit::try_from(text.to_owned()).unwrap())
            .collect(),
    }
}

fn foreign(pending: Pending) -> Hold {
    Hold { pending, is_own: false }
}

fn transfer(from: &str, to: &str, units: u64) -> Operation {
    Operation::Transfer { from: account(from), to: account(to), amount: money(units), memo: String::new() }
}

fn reverse(operation: Operation, units: u64) -> Operation {
    let original =
        Original { metadata: Default::default(), id: RequestId::parse("r1").unwrap(), date: None, operation };
    Operation::Reverse { original: Box::new(original), amount: Some(money(units)), memo: String::new() }
}

fn post(pending: &str, amount: Option<u64>) -> Operation {
    let pending = RequestId::parse(pending).unwrap();
    Operation::Post { pending, amount: amount.map(money), memo: String::new() }
}

impl Rights {
    /// Judges a single verb by the steps that its route makes.
    fn check(&self, operation: &Operation, hold: Option<&Hold>) -> Result<(), Denied> {
        let id = RequestId::parse("h").unwrap();
        let mut originals = Vec::new();
        let steps = match operation.clone() {
            Operation::Transfer { from, to, amount, memo } => vec![Step::Transfer(Leg { from, to, amount, memo })],
            Operation::Credit { account: to, amount, memo } => {
                vec![Step::Transfer(Leg { from: account("world"), to, amount, memo })]
            }
            Operation::Linked { legs } => legs.into_iter().map(Step::Transfer).collect(),
            Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes } => {
                vec![Step::hold(id.clone(), Leg { from, to, amount, memo }, timeout_ms, four_eyes)]
            }
            Operation::Post { pending, amount, memo } => vec![Step::Post { hold: pending, amount, memo }],
            Operation::Void { pending } => vec![Step::Void { hold: pending }],
            Operation::Open { account, asset, overdraft } => vec![Step::Open { account, asset, overdraft }],
            Operation::Reverse { original, amount, memo } => {
                originals.push((*original).clone());
                vec![Step::Refund { request: original.id, step: None, amount, memo, force: false }]
            }
            control => return self.check_control(&control),
        };
        let holds = hold.iter().map(|hold| (id.clone(), hold.pending.clone())).collect();
        let own = hold.iter().filter(|hold| hold.is_own).map(|_| id.clone()).collect();
        let transaction = Transaction::new(steps, originals);
        let denied = self.check_steps(&Author::parse("me").unwrap(), &own, &transaction, &holds).err();
        denied
            .or(self.budget(&transaction, &holds, &Default::default()).excess)
            .map_or(Ok(()), |(_, denied)| Err(denied))
    }
}

#[test]
fn only_the_payer_must_be_in_scope() {
    let shop = rights(&[Role::Pay], &["shop", "shop:*"], None);
    for (operation, allowed) in [
        (transfer("shop", "alice", 5), true),
        (transfer("shop:till", "alice", 5), true),
        (transfer("alice", "shop", 5), false),
        (transfer("shopper", "shop", 5), false),
        (reverse(transfer("alice", "shop", 5), 5), true),
        (reverse(transfer("shop", "alice", 5), 5), false),
    ] {
        assert_eq!(shop.check(&operation, None).is_ok(), allowed, "{operation:?}");
    }
    let leg = |from: &str| Leg { from: account(from), to: account("bob"), amount: money(1), memo: String::new() };
    let linked = |legs: &[&str]| Operation::Linked { legs: legs.iter().map(|from| leg(from)).collect() };
    assert!(shop.check(&linked(&["shop", "shop:x"]), None).is_ok());
    assert!(shop.check(&linked(&["shop", "alice"]), None).is_err(), "every leg counts");
}

#[test]
fn world_on_either_side_requires_cash_for_every_verb() {
    let pay = rights(&[Role::Pay], &[], None);
    let cash = rights(&[Role::Cash], &["alice"], None);
    let credit = Operation::Credit { account: account("alice"), amount: money(5), memo: String::new() };
    for operation in [
        credit.clone(),
        transfer("world", "alice", 5),
        transfer("alice", "world", 5),
        transfer("alice", "world:EUR", 5),
        reverse(credit, 5),
    ] {
        assert_eq!(pay.check(&operation, None), Err(Denied::Role(Role::Cash)), "{operation:?}");
        assert_eq!(cash.check(&operation, None), Ok(()), "{operation:?}");
    }
    assert!(cash.check(&transfer("world", "bob", 5), None).is_err(), "a foreign account");
    assert!(cash.check(&transfer("alice", "bob", 5), None).is_err(), "no cash");
}

#[test]
fn ending_a_hold_requires_its_payer_in_scope_or_an_approver() {
    let pay = rights(&[Role::Pay], &["shop"], Some("10"));
    let approve = rights(&[Role::Approve], &[], None);
    let hold = |from: &str, four_eyes: bool| {
        let not_by = four_eyes.then(|| Author::parse("shop").unwrap());
        foreign(Pending { not_by, ..Pending::new(account(from), account("bob"), money(50), 1) })
    };
    let void = Operation::Void { pending: RequestId::parse("h").unwrap() };
    assert!(pay.check(&post("h", Some(10)), Some(&hold("shop", false))).is_ok());
    assert!(pay.check(&post("h", None), Some(&hold("shop", false))).is_err(), "all of it is above the limit");
    assert!(pay.check(&post("h", Some(10)), Some(&hold("alice", false))).is_err());
    assert!(pay.check(&void, Some(&hold("alice", false))).is_err());
    assert!(pay.check(&post("h", Some(10)), Some(&hold("shop", true))).is_err());
    for operation in [post("h", None), void] {
        assert!(approve.check(&operation, Some(&hold("shop", true))).is_ok());
        assert!(approve.check(&operation, Some(&hold("shop", false))).is_err());
    }
}

#[test]
fn approve_suffices_for_payouts_and_top_ups_and_moves_nothing_alone() {
    let void = Operation::Void { pending: RequestId::parse("h").unwrap() };
    let approve = rights(&[Role::Approve], &["shop"], Some("50"));
    for (from, to) in [("shop", "world:EUR"), ("world:EUR", "shop")] {
        let plain = Pending::new(account(from), account(to), money(50), 1);
        let hold = foreign(Pending { not_by: Some(Author::parse("till").unwrap()), ..plain.clone() });
        let plain = foreign(plain);
        for operation in [post("h", None), void.clone()] {
            assert_eq!(approve.check(&operation, Some(&hold)), Ok(()));
            assert_eq!(approve.check(&operation, Some(&plain)), Err(Denied::Role(Role::Cash)));
            assert!(rights(&[Role::Approve], &["other"], None).check(&operation, Some(&hold)).is_err());
            assert_eq!(
                rights(&[Role::Cash], &[], None).check(&operation, Some(&hold)),
                Err(Denied::Role(Role::Approve))
            );
        }
        assert!(rights(&[Role::Approve], &[], Some("49")).check(&post("h", None), Some(&hold)).is_err());
        assert_eq!(approve.check(&transfer(from, to, 1), None), Err(Denied::Role(Role::Cash)));
    }
}

#[test]
fn the_maker_of_a_four_eyes_hold_may_withdraw_it_but_not_post_it() {
    let maker = Author::parse("maker").unwrap();
    let hold = Pending { not_by: Some(maker), ..Pending::new(account("a"), account("b"), money(50), 1) };
    let own = Hold { pending: hold.clone(), is_own: true };
    let hold = foreign(hold);
    let pay = rights(&[Role::Pay], &["a"], None);
    let void = Operation::Void { pending: RequestId::parse("h").unwrap() };
    assert_eq!(pay.check(&void, Some(&own)), Ok(()));
    assert_eq!(pay.check(&void, Some(&hold)), Err(Denied::Role(Role::Approve)));
    assert_eq!(pay.check(&post("h", None), Some(&own)), Err(Denied::Role(Role::Approve)));
    assert!(rights(&[Role::Read], &[], None).check(&void, Some(&own)).is_err());
}

#[test]
fn above_its_limit_a_token_can_only_hold_for_four_eyes() {
    let pay = rights(&[Role::Pay], &[], Some("10.50"));
    let pending = |four_eyes| Operation::Pending {
        from: account("a"),
        to: account("b"),
        amount: money(11),
        timeout_ms: 1,
        memo: String::new(),
        four_eyes,
    };
    assert!(pay.check(&transfer("a", "b", 10), None).is_ok());
    assert!(pay.check(&pending(true), None).is_ok());
    for operation in [transfer("a", "b", 11), pending(false)] {
        assert_eq!(pay.check(&operation, None), Err(Denied::Limit(money(11))));
    }
    let leg = Leg { from: account("a"), to: account("b"), amount: money(6), memo: String::new() };
    assert_eq!(pay.check(&Operation::Linked { legs: vec![leg; 2] }, None), Err(Denied::StepsLimit(money(12))));
    let euro = Asset::new("EUR", 2).unwrap();
    assert_eq!(pay.up_to.first().map(|limit| limit.units(euro)), Some(1_050));
    assert_eq!(Limit::try_from("0.5".to_owned()).unwrap().units(Asset::NONE), 0);
}

#[test]
fn put_and_asset_are_denied_to_every_role() {
    let all = rights(Role::value_variants(), &[], None);
    let put = Operation::Put { key: b"k".to_vec(), value: Vec::new() };
    for operation in [put, Operation::Asset(Asset::new("EUR", 2).unwrap())] {
        assert!(matches!(all.check(&operation, None), Err(Denied::Never(_))));
    }
}

#[test]
fn reads_are_limited_to_scopes_except_for_audit() {
    let limited = rights(&[Role::Pay], &["shop"], None);
    let audit = rights(&[Role::Audit], &["shop"], None);
    assert!(limited.sees(&account("shop")));
    assert!(!limited.sees(&account("alice")));
    assert!(!limited.sees_all());
    assert!(audit.sees(&account("alice")));
    assert!(audit.sees_all());
    assert!(rights(&[Role::Read], &[], None).sees_all());
    assert!(Scope::try_from("*".to_owned()).is_ok());
    assert!(Scope::try_from("a b".to_owned()).is_err());
}

#[test]
fn spend_pays_from_its_accounts_and_refunds_what_they_received() {
    let spend = rights(&[Role::Spend], &["ada"], None);
    let credit = Operation::Credit { account: account("ada"), amount: money(5), memo: String::new() };
    for (operation, allowed) in [
        (transfer("ada", "shop", 5), true),
        (reverse(transfer("bob", "ada", 5), 5), true),
        (transfer("shop", "ada", 5), false),
        (transfer("ada", "world", 5), false),
        (reverse(transfer("ada", "shop", 5), 5), false),
        (reverse(credit.clone(), 5), false),
        (credit, false),
        (Operation::Open { account: account("ada"), asset: Asset::NONE, overdraft: 0 }, false),
        (Operation::Unfreeze { account: account("ada") }, false),
    ] {
        assert_eq!(spend.check(&operation, None).is_ok(), allowed, "{operation:?}");
    }
}

#[test]
fn spend_voids_its_own_and_incoming_holds_and_posts_only_its_own_ordinary_ones() {
    let spend = rights(&[Role::Spend], &["ada"], None);
    let void = Operation::Void { pending: RequestId::parse("h").unwrap() };
    for (from, to, is_own, four_eyes, may_post, may_void) in [
        ("ada", "shop", true, false, true, true),
        ("ada", "shop", true, true, false, true),
        ("ada", "shop", false, false, false, false),
        ("ada", "shop", false, true, false, false),
        ("shop", "ada", false, false, false, true),
        ("shop", "ada", false, true, false, true),
        ("ada", "world", false, false, false, false),
        ("bob", "shop", true, false, false, false),
    ] {
        let not_by = four_eyes.then(|| Author::parse("maker").unwrap());
        let hold =
            Hold { pending: Pending { not_by, ..Pending::new(account(from), account(to), money(5), 1) }, is_own };
        let may = |operation: &Operation| spend.check(operation, Some(&hold)).is_ok();
        assert_eq!((may(&post("h", Some(1))), may(&void)), (may_post, may_void), "{hold:?}");
    }
}

#[test]
fn a_limit_per_asset_overrides_the_general_one_and_excludes_other_assets_without_it() {
    let may = |up_to: &str, number: &str, code: &str| {
        let amount = Money::parse(number, code).unwrap();
        let pay = Operation::Transfer { from: account("a"), to: account("b"), amount, memo: String::new() };
        rights(&[Role::Pay], &[], Some(up_to)).check(&pay, None).is_ok()
    };
    for limits in ["500,60000:JPY", "500 EUR,JPY=60000", "EUR:500,60000JPY"] {
        assert!(may(limits, "500.00", "EUR"), "{limits}");
        assert!(may(limits, "60000", "JPY"), "{limits}");
        assert!(!may(limits, "500.01", "EUR"), "{limits}");
        assert!(!may(limits, "60001", "JPY"), "{limits}");
    }
    assert!(!may("500:EUR", "0.01", "USD"));
    assert!(!may("500,5:USD", "6.00", "USD"));
    for text in ["", "EUR", "500:", ":500", "500:eur", "1,000:EUR", "-5:EUR", "5:EUR:USD", "1e3", "1E3", "5K", "€5"] {
        assert!(Limit::try_from(text.to_owned()).is_err(), "{text}");
    }
}

#[test]
fn a_refund_above_the_limit_is_not_sent_to_a_four_eyes_hold() {
    let denied = rights(&[Role::Pay], &[], Some("50")).check(&reverse(transfer("a", "b", 100), 100), None).unwrap_err();
    assert_eq!(denied.code(), "above_limit", "{denied}");
    assert!(!denied.to_string().contains("hold"), "{denied}");
}

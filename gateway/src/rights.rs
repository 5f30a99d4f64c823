//! Who may do what: pure, and decided in one place.
//!
//! What counts is whose money a request moves in the end. So a post, a void and a reversal are judged by the payment that
//! they are about, and linked transfers by all of them together.

mod transaction;

use std::fmt::{self, Display};

use clap::ValueEnum;
use raftbank_client::ledger::{
    Account, Amount, AmountError, Asset, Author, Money, Movement, Operation, Pending, movements,
};
use serde::{Deserialize, Serialize};
use thiserror::Error;

pub use transaction::Refunded;

/// What a token is for. It can have several roles.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Read balances, statements and events.
    Read,
    /// Pay from accounts, and open them.
    Pay,
    /// Deposit and withdraw money.
    Cash,
    /// Post or void four-eyes holds created by another token.
    Approve,
    /// Read everything, regardless of the token's account restrictions.
    Audit,
    /// Grant overdrafts, freeze and close accounts, close and reopen periods, and inject faults in a development cluster.
    Operate,
    /// Read `/metrics` and nothing else. Every other role includes it.
    Metrics,
}

impl Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Read => "read",
            Self::Pay => "pay",
            Self::Cash => "cash",
            Self::Approve => "approve",
            Self::Audit => "audit",
            Self::Operate => "operate",
            Self::Metrics => "metrics",
        })
    }
}

/// An account, or with a star at the end all whose names begin so.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct Scope(String);

impl Scope {
    fn covers(&self, account: &Account) -> bool {
        match self.0.strip_suffix('*') {
            Some(prefix) => account.as_str().starts_with(prefix),
            None => account.as_str() == self.0,
        }
    }
}

impl TryFrom<String> for Scope {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let name = text.strip_suffix('*').unwrap_or(&text);
        if name.is_empty() && name.len() < text.len() {
            return Ok(Self(text));
        }
        Account::parse(name).map_err(|error| error.to_string())?;
        Ok(Self(text))
    }
}

impl From<Scope> for String {
    fn from(scope: Scope) -> Self {
        scope.0
    }
}

/// An amount of any asset: `500` is 500.00 EUR as well as 500 JPY.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct Limit(String);

impl Limit {
    /// In the smallest unit of this asset.
    fn units(&self, asset: Asset) -> u64 {
        let (whole, part) = self.0.split_once('.').unwrap_or((&self.0, ""));
        let part = &part[..part.len().min(asset.decimals().into())];
        let text = if part.is_empty() { whole.to_owned() } else { format!("{whole}.{part}") };
        match asset.amount(&text) {
            Ok(amount) => amount.get(),
            Err(AmountError::TooLarge(..)) => Amount::MAX,
            Err(_) => 0,
        }
    }
}

impl TryFrom<String> for Limit {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let most_decimals = Asset::new("ANY", Asset::DECIMALS_MAX).expect("an asset");
        match most_decimals.amount(&text) {
            Ok(_) | Err(AmountError::TooLarge(..)) => Ok(Self(text)),
            Err(error) => Err(error.to_string()),
        }
    }
}

impl From<Limit> for String {
    fn from(limit: Limit) -> Self {
        limit.0
    }
}

/// What a token allows.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct Rights {
    /// What it is for.
    pub roles: Vec<Role>,
    /// Which accounts it is limited to; none: all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accounts: Vec<Scope>,
    /// The most that one payment may move.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub up_to: Option<Limit>,
}

/// Why something is not allowed. Each message is a whole sentence.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Denied {
    /// The role is missing.
    #[error("this request requires the {0} role, which your token does not have")]
    Role(Role),
    /// The account is somebody else's business.
    #[error("your token has no access to account {0}")]
    Account(Account),
    /// The same, of an account that the request does not name.
    #[error("this request would move money in an account that your token has no access to")]
    Foreign,
    /// Too much for one payment.
    #[error("{0} exceeds your token's limit per request: use a token with a higher limit, or a four-eyes hold")]
    Limit(Money),
    /// Too much for the legs of a linked transfer together.
    #[error("the legs total {0}, which exceeds your token's limit per request: use a token with a higher limit")]
    LinkedLimit(Money),
    /// Too much for the steps of a transaction together.
    #[error("the steps total {0}, which exceeds your token's limit per request: use a token with a higher limit")]
    StepsLimit(Money),
    /// It affects every account, and the token is restricted to some.
    #[error("this request affects all accounts, but your token is restricted to some")]
    Restricted,
    /// An id that is meant for somebody else.
    #[error("{0}")]
    Id(String),
    /// The token was taken back while the request was under way.
    #[error("your token expired, or was revoked or changed, while the request was in flight; nothing was executed")]
    Revoked,
    /// Nobody may do that here.
    #[error("`{0}` is not available over HTTP")]
    Never(&'static str),
}

impl Denied {
    /// For programs.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Role(_) | Self::Never(_) => "not_permitted",
            Self::Account(_) | Self::Foreign | Self::Restricted => "account_not_permitted",
            Self::Limit(_) | Self::LinkedLimit(_) | Self::StepsLimit(_) => "above_limit",
            Self::Id(_) => "id_not_permitted",
            Self::Revoked => "unauthorized",
        }
    }
}

impl Rights {
    /// It has this role.
    ///
    /// # Errors
    /// It does not.
    pub fn need(&self, role: Role) -> Result<(), Denied> {
        if self.roles.contains(&role) { Ok(()) } else { Err(Denied::Role(role)) }
    }

    /// It may read `/metrics` and nothing else.
    pub fn is_metrics_only(&self) -> bool {
        !self.roles.is_empty() && self.roles.iter().all(|role| *role == Role::Metrics)
    }

    /// It may pay from this account, to another one or out of the ledger.
    pub fn pays_from(&self, account: &Account) -> bool {
        let has = |role| self.roles.contains(&role);
        if account.is_world() { has(Role::Cash) } else { (has(Role::Pay) || has(Role::Cash)) && self.covers(account) }
    }

    /// It may read this account.
    pub fn sees(&self, account: &Account) -> bool {
        self.roles.contains(&Role::Audit) || self.covers(account)
    }

    /// It may read all accounts, and so whatever is in the chain.
    pub fn sees_all(&self) -> bool {
        self.roles.contains(&Role::Audit) || self.accounts.is_empty()
    }

    /// The account that it is restricted to, if it may read exactly one.
    pub fn only_account(&self) -> Option<&str> {
        match &self.accounts[..] {
            [Scope(name)] if !self.sees_all() && !name.ends_with('*') => Some(name),
            _ => None,
        }
    }

    /// It may freeze, unfreeze and close this account, and change its overdraft.
    pub fn may_operate(&self, account: &Account) -> bool {
        self.roles.contains(&Role::Operate) && self.covers(account)
    }

    /// It may close and reopen the accounting period.
    pub fn may_change_period(&self) -> bool {
        self.roles.contains(&Role::Operate) && self.covers_all()
    }

    /// It may export the journal, which covers every account.
    pub fn may_export(&self) -> bool {
        self.sees_all()
    }

    /// It may refund money that went from `from` to `to`, up to its limit.
    pub fn may_refund(&self, from: &Account, to: &Account) -> bool {
        self.check_leg(to, from, Role::Pay).is_ok()
    }

    /// The token called `name` may post this hold, up to its limit. For a four-eyes hold, that is the approval.
    pub fn may_post(&self, name: &Author, hold: &Pending) -> bool {
        hold.not_by.as_ref() != Some(name) && self.check_leg(&hold.from, &hold.to, role_to_end(Some(hold))).is_ok()
    }

    /// The token called `name` may void this hold.
    pub fn may_void(&self, name: &Author, hold: &Pending) -> bool {
        let may_as = |role| self.check_leg(&hold.from, &hold.to, role).is_ok();
        may_as(role_to_end(Some(hold))) || hold.not_by.as_ref() == Some(name) && may_as(Role::Pay)
    }

    fn covers_all(&self) -> bool {
        self.accounts.is_empty() || self.accounts.iter().any(|scope| scope.0 == "*")
    }

    fn covers(&self, account: &Account) -> bool {
        self.accounts.is_empty() || self.accounts.iter().any(|scope| scope.covers(account))
    }

    fn cover(&self, account: &Account) -> Result<(), Denied> {
        if self.covers(account) { Ok(()) } else { Err(Denied::Account(account.clone())) }
    }

    /// It may ask for this. `hold` is the pending transfer that a post or a void is about.
    ///
    /// # Errors
    /// Why not.
    pub fn check(&self, operation: &Operation, hold: Option<&Pending>) -> Result<(), Denied> {
        match operation {
            Operation::Open { account, overdraft: 0, .. } => {
                if ![Role::Cash, Role::Operate].iter().any(|role| self.roles.contains(role)) {
                    self.need(Role::Pay)?;
                }
                self.cover(account)
            }
            Operation::Open { account, .. } | Operation::Overdraft { account, .. } | Operation::Close { account } => {
                self.need(Role::Operate)?;
                self.cover(account)
            }
            Operation::Transfer { .. }
            | Operation::Credit { .. }
            | Operation::Debit { .. }
            | Operation::Linked { .. }
            | Operation::Reverse { .. } => self.check_moves(operation, None, Role::Pay),
            Operation::Post { .. } => self.check_moves(operation, hold, role_to_end(hold)),
            Operation::Void { .. } => {
                hold.map_or(Ok(()), |Pending { from, to, .. }| self.check_leg(from, to, role_to_end(hold)))
            }
            Operation::Pending { from, to, amount, four_eyes, .. } => {
                self.check_leg(from, to, Role::Pay)?;
                if *four_eyes { Ok(()) } else { self.check_sum(*amount) }
            }
            Operation::Freeze { account } | Operation::Unfreeze { account } => {
                self.need(Role::Operate)?;
                self.cover(account)
            }
            Operation::ClosePeriod { .. } | Operation::ReopenPeriod { .. } => {
                self.need(Role::Operate)?;
                if self.covers_all() { Ok(()) } else { Err(Denied::Restricted) }
            }
            // Its steps cannot be judged without their holds: see `check_transaction`.
            Operation::Transaction(_) => Err(Denied::Never(operation.verb())),
            Operation::Put { .. } | Operation::Member(_) | Operation::Asset(_) => Err(Denied::Never(operation.verb())),
        }
    }

    /// As [`Rights::check`], for the token called `name`: whoever made a four-eyes hold may also withdraw it.
    ///
    /// # Errors
    /// Why not.
    pub fn check_as(&self, name: &Author, operation: &Operation, hold: Option<&Pending>) -> Result<(), Denied> {
        self.check(operation, hold).or_else(|denied| match (operation, hold) {
            (Operation::Void { .. }, Some(hold)) if hold.not_by.as_ref() == Some(name) => {
                self.check_leg(&hold.from, &hold.to, Role::Pay)
            }
            _ => Err(denied),
        })
    }

    fn check_moves(&self, operation: &Operation, hold: Option<&Pending>, role: Role) -> Result<(), Denied> {
        let (mut legs, mut sums, mut is_added_up) = (Ok(()), Vec::<Money>::new(), false);
        movements(operation, hold, |Movement { from, to, amount, .. }| {
            if legs.is_ok() {
                legs = self.check_leg(from, to, role);
            }
            match sums.iter_mut().find(|sum| sum.asset == amount.asset) {
                Some(sum) => {
                    is_added_up = true;
                    let both = sum.amount.get().saturating_add(amount.amount.get()).min(Amount::MAX);
                    sum.amount = Amount::new(both).unwrap_or(sum.amount);
                }
                None => sums.push(amount),
            }
        });
        legs?;
        sums.into_iter().try_for_each(|sum| {
            self.check_sum(sum).map_err(|denied| if is_added_up { Denied::LinkedLimit(sum) } else { denied })
        })
    }

    /// Money may go this way. `world` on either side is cash, which somebody has in hand.
    fn check_leg(&self, from: &Account, to: &Account, role: Role) -> Result<(), Denied> {
        match (from.is_world(), to.is_world()) {
            (false, false) => {
                self.need(role)?;
                self.cover(from)
            }
            (from_world, to_world) => {
                // The maker of the hold needed `cash`. An approver who needed it too could move the money alone.
                self.need(if role == Role::Approve { role } else { Role::Cash })?;
                match (from_world, to_world) {
                    (true, false) => self.cover(to),
                    (false, true) => self.cover(from),
                    _ => Ok(()),
                }
            }
        }
    }

    fn check_sum(&self, sum: Money) -> Result<(), Denied> {
        match &self.up_to {
            Some(limit) if sum.amount.get() > limit.units(sum.asset) => Err(Denied::Limit(sum)),
            _ => Ok(()),
        }
    }
}

/// Who may end this hold: a second person, if it was made for four eyes.
fn role_to_end(hold: Option<&Pending>) -> Role {
    if hold.is_some_and(|hold| hold.not_by.is_some()) { Role::Approve } else { Role::Pay }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use raftbank_client::ledger::{Leg, Original, RequestId};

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
            up_to: up_to.map(|text| Limit::try_from(text.to_owned()).unwrap()),
        }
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

    #[test]
    fn only_the_account_that_pays_counts() {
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
    fn the_world_needs_cash_on_either_side_and_by_any_way() {
        let (pay, cash) = (rights(&[Role::Pay], &[], None), rights(&[Role::Cash], &["alice"], None));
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
        assert!(cash.check(&transfer("world", "bob", 5), None).is_err(), "another's account");
        assert!(cash.check(&transfer("alice", "bob", 5), None).is_err(), "no cash");
    }

    #[test]
    fn a_hold_is_judged_by_whose_money_it_is_and_for_four_eyes_by_a_second_person() {
        let (pay, approve) = (rights(&[Role::Pay], &["shop"], Some("10")), rights(&[Role::Approve], &[], None));
        let hold = |from: &str, four_eyes: bool| {
            let not_by = four_eyes.then(|| Author::parse("shop").unwrap());
            Pending { not_by, ..Pending::new(account(from), account("bob"), money(50), 1) }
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
            let hold = Pending { not_by: Some(Author::parse("till").unwrap()), ..plain.clone() };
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
        let [maker, other] = ["maker", "other"].map(|name| Author::parse(name).unwrap());
        let hold = Pending { not_by: Some(maker.clone()), ..Pending::new(account("a"), account("b"), money(50), 1) };
        let (pay, void) =
            (rights(&[Role::Pay], &["a"], None), Operation::Void { pending: RequestId::parse("h").unwrap() });
        assert_eq!(pay.check_as(&maker, &void, Some(&hold)), Ok(()));
        assert_eq!(pay.check_as(&other, &void, Some(&hold)), Err(Denied::Role(Role::Approve)));
        assert_eq!(pay.check_as(&maker, &post("h", None), Some(&hold)), Err(Denied::Role(Role::Approve)));
        assert!(rights(&[Role::Read], &[], None).check_as(&maker, &void, Some(&hold)).is_err());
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
        assert!(pay.check(&transfer("a", "b", 10), None).is_ok() && pay.check(&pending(true), None).is_ok());
        for operation in [transfer("a", "b", 11), pending(false)] {
            assert_eq!(pay.check(&operation, None), Err(Denied::Limit(money(11))));
        }
        let leg = Leg { from: account("a"), to: account("b"), amount: money(6), memo: String::new() };
        assert_eq!(pay.check(&Operation::Linked { legs: vec![leg; 2] }, None), Err(Denied::LinkedLimit(money(12))));
        let euro = Asset::new("EUR", 2).unwrap();
        assert_eq!(pay.up_to.as_ref().map(|limit| limit.units(euro)), Some(1_050));
        assert_eq!(Limit::try_from("0.5".to_owned()).unwrap().units(Asset::NONE), 0);
    }

    #[test]
    fn what_no_program_may_ask_is_refused_whatever_the_roles() {
        let all = rights(Role::value_variants(), &[], None);
        let put = Operation::Put { key: b"k".to_vec(), value: Vec::new() };
        for operation in [put, Operation::Asset(Asset::new("EUR", 2).unwrap())] {
            assert!(matches!(all.check(&operation, None), Err(Denied::Never(_))));
        }
    }

    #[test]
    fn who_may_read_what() {
        let (limited, audit) = (rights(&[Role::Pay], &["shop"], None), rights(&[Role::Audit], &["shop"], None));
        assert!(limited.sees(&account("shop")) && !limited.sees(&account("alice")) && !limited.sees_all());
        assert!(audit.sees(&account("alice")) && audit.sees_all());
        assert!(rights(&[Role::Read], &[], None).sees_all());
        assert!(Scope::try_from("*".to_owned()).is_ok() && Scope::try_from("a b".to_owned()).is_err());
    }
}

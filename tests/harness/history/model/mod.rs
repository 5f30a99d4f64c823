//! A reference model of the ledger, written from docs/reference/formats.md, that keeps every account at every height.
//! It shares the request types with the ledger, and none of its execution.

mod holds;
mod refunds;
mod transactions;

use std::collections::{BTreeMap, BTreeSet};

use raftbank_ledger::{
    ASSETS_KEY, ASSETS_MAX, Account, AccountState, Amount, Asset, Assets, Author, Day, Effect, Leg, Money, Operation,
    Original, Request, Total,
};

use self::holds::Hold;

/// The maximum balance.
const BALANCE_MAX: i128 = (1 << 63) - 1;
const COMMITTED: &str = "committed";

/// The versions of a value, ascending, each with the height from which it applies.
type Versions<T> = Vec<(u64, T)>;
/// The code of a refusal.
type Refusal = &'static str;
/// The id of a payment or hold, the number of its step or leg, and the position of a draw's source.
type Key = (String, u8, u8);

/// All accounts and values at all heights.
#[derive(Debug, Default)]
pub struct Model {
    /// By code; empty for a ledger in whole units.
    assets: BTreeMap<String, Asset>,
    accounts: BTreeMap<String, Versions<AccountState>>,
    values: BTreeMap<Vec<u8>, Versions<Vec<u8>>>,
    holds: BTreeMap<String, Hold>,
    held: BTreeMap<String, Versions<i128>>,
    /// Committed requests that a refund may quote.
    payments: BTreeMap<String, Original>,
    /// Units refunded.
    refunded: BTreeMap<Key, u64>,
    /// What each source of a committed transaction's draws gave.
    drawn: BTreeMap<String, Vec<Effect>>,
    /// The ids of all requests and holds.
    ids: BTreeSet<String>,
    frozen: BTreeSet<String>,
    /// Value dates whose YYYYMMDD is below this number are closed.
    first_open_day: u32,
    effects: Vec<Effect>,
    refused_step: Option<u8>,
    height: u64,
    time_ms: u64,
    sums: BTreeMap<Asset, i128>,
}

/// How far after its block a payment may be dated.
const AHEAD_MS: u64 = 366 * 86_400_000;

/// The author, unless it is only a numeric uid.
fn known(author: Option<&Author>) -> Option<&Author> {
    author.filter(|author| !author.as_str().starts_with("uid:"))
}

/// Whether this is an asset's `world` account, which needs no funds.
fn is_world(account: &str) -> bool {
    account == "world" || account.starts_with("world:")
}

fn world(asset: Asset) -> String {
    if asset.is_none() { "world".to_owned() } else { format!("world:{}", asset.code()) }
}

fn units(money: Money) -> i128 {
    money.amount.get().into()
}

/// `None` for 0 units.
fn money(units: u64, asset: Asset) -> Option<Money> {
    Amount::new(units).ok().map(|amount| Money { amount, asset })
}

/// Checks the amounts that a request has moved without stating them against its limit, asset by asset.
fn check_limit(request: &Request, moved: &[Money]) -> Result<(), Refusal> {
    let Some(limit) = &request.limit else { return Ok(()) };
    let sum = |all: &[Money], asset| all.iter().filter(|each| each.asset == asset).copied().map(units).sum::<i128>();
    let exceeds = |each: &Money| sum(moved, each.asset) > sum(limit.amounts(), each.asset);
    if moved.iter().any(exceeds) { Err("exceeds_limit") } else { Ok(()) }
}

impl Model {
    /// Height of the last block executed.
    pub fn height(&self) -> u64 {
        self.height
    }

    /// An asset whose balances do not sum to zero, and their sum.
    pub fn unbalanced(&self) -> Option<(Asset, i128)> {
        self.sums.iter().find(|(_, sum)| **sum != 0).map(|(asset, sum)| (*asset, *sum))
    }

    /// Starts the block at `height`, and expires the holds that are due.
    pub fn begin(&mut self, height: u64, time_ms: u64) {
        self.height = height;
        self.time_ms = time_ms;
        self.expire();
    }

    /// Executes a request of the current block. Returns `committed`, or the code of the refusal.
    pub fn execute(&mut self, request: &Request) -> &'static str {
        self.ids.insert(request.id.to_string());
        self.effects = Vec::new();
        self.refused_step = None;
        if let Err(refusal) = self.apply(request) {
            return refusal;
        }
        if request.operation.moves_money()
            || matches!(request.operation, Operation::Pending { .. } | Operation::Transaction(_))
        {
            self.payments.insert(request.id.to_string(), Original::of(request));
        }
        COMMITTED
    }

    fn apply(&mut self, request: &Request) -> Result<(), Refusal> {
        if request.date > Some(Day::of(self.time_ms.saturating_add(AHEAD_MS))) {
            return Err("date_ahead");
        }
        if request.date.is_some_and(|date| date.number() < self.first_open_day) {
            return Err("period_closed");
        }
        let by = known(request.by.as_ref());
        match &request.operation {
            Operation::Open { account, asset, overdraft } => self.open(account.as_str(), *asset, *overdraft),
            Operation::Overdraft { account, asset, overdraft } => {
                let state = self.user_account(account.as_str())?;
                if state.asset != *asset {
                    return Err("asset_mismatch");
                }
                self.set(account.as_str(), state.with_overdraft(*overdraft));
                Ok(())
            }
            Operation::Close { account } => {
                let state = self.user_account(account.as_str())?;
                if state.balance != 0 || self.holds_now(account.as_str()) != 0 {
                    return Err("not_empty");
                }
                self.set(account.as_str(), state.closed());
                Ok(())
            }
            Operation::Asset(asset) => match self.assets.len() {
                0 => Err("no_assets"),
                _ if self.assets.contains_key(asset.code()) => Err("asset_exists"),
                ASSETS_MAX => Err("too_many_assets"),
                _ => {
                    self.assets.insert(asset.code().to_owned(), *asset);
                    Ok(())
                }
            },
            Operation::Transfer { from, to, amount, .. } => self.pay(&[(from.as_str(), to.as_str(), *amount)]),
            Operation::Credit { account, amount, .. } => {
                self.check_asset(account, *amount)?;
                self.pay(&[(&world(amount.asset), account.as_str(), *amount)])
            }
            Operation::Debit { account, amount, .. } => {
                self.check_asset(account, *amount)?;
                self.pay(&[(account.as_str(), &world(amount.asset), *amount)])
            }
            Operation::Attest(_) => Ok(()),
            Operation::Annotate { account } => match self.now(account.as_str()) {
                Some(_) if !is_world(account.as_str()) => Ok(()),
                _ => Err("unknown_account"),
            },
            Operation::Member(_) => unreachable!("member changes are not modelled"),
            Operation::Put { key, value } => {
                // Nodes ensure that a level record is the first request of its block.
                let is_level = request.by.is_none() && key == b"raftbank/level" && matches!(value[..], [b'2'..=b'6']);
                let raises = is_level
                    && self.values.get(key).and_then(|versions| versions.last()).is_none_or(|(_, level)| level < value);
                let mut levels = self.values.get(&b"raftbank/level"[..]).into_iter().flatten();
                let has_settings = levels.any(|(height, level)| *height < self.height && level[..] >= b"5"[..]);
                let is_setting = has_settings && key.starts_with(b"raftbank/settings/");
                if self.height > 0 && key.starts_with(b"raftbank/") && !raises && !is_setting {
                    return Err("reserved_key");
                }
                if key == ASSETS_KEY {
                    let assets = Assets::decode(value).expect("a genesis file's");
                    self.assets = assets.iter().map(|asset| (asset.code().to_owned(), asset)).collect();
                }
                set_at(self.values.entry(key.clone()).or_default(), self.height, value.clone());
                Ok(())
            }
            Operation::Linked { legs } => self.pay(&transfers_of(legs)),
            Operation::Pending { from, to, amount, timeout_ms, four_eyes, .. } => {
                let transfer = (&[from.as_str()][..], to.as_str(), *amount);
                self.place_hold(by, request.id.as_str(), transfer, *timeout_ms, *four_eyes)
            }
            Operation::Post { pending, amount, .. } => {
                self.single(pending.as_str())?;
                if amount.is_none() {
                    check_limit(request, &[self.open_hold(pending.as_str())?.amount])?;
                }
                self.post(by, (request.id.to_string(), 0, 0), pending.as_str(), *amount)
            }
            Operation::Void { pending } => self.single(pending.as_str()).and_then(|()| self.void(pending.as_str())),
            Operation::Reverse { original, amount, .. } => self.reverse(original, *amount),
            Operation::Transaction(transaction) => self.transaction(request, transaction),
            Operation::Freeze { account } => {
                self.user_account(account.as_str())?;
                self.frozen.insert(account.to_string());
                Ok(())
            }
            Operation::Unfreeze { account } => {
                self.user_account(account.as_str())?;
                self.frozen.remove(account.as_str());
                Ok(())
            }
            Operation::ClosePeriod { through: day } | Operation::ReopenPeriod { from: day }
                if *day >= Day::of(self.time_ms) =>
            {
                Err("period_not_past")
            }
            Operation::ClosePeriod { through } => {
                self.first_open_day = self.first_open_day.max(through.number() + 1);
                Ok(())
            }
            Operation::ReopenPeriod { from } => {
                self.first_open_day = self.first_open_day.min(from.number());
                Ok(())
            }
        }
    }

    fn open(&mut self, name: &str, asset: Asset, overdraft: u64) -> Result<(), Refusal> {
        let state = match self.now(name) {
            Some(state) if !state.is_closed() => return Err("account_exists"),
            Some(state) if state.asset != asset => return Err("asset_mismatch"),
            Some(state) => state.with_overdraft(overdraft),
            None if is_world(name) || !self.has(asset) => return Err("unknown_asset"),
            None => AccountState::new(asset, overdraft),
        };
        self.set(name, state);
        Ok(())
    }

    fn has(&self, asset: Asset) -> bool {
        if self.assets.is_empty() { asset.is_none() } else { self.assets.get(asset.code()) == Some(&asset) }
    }

    /// An open account other than `world`.
    fn user_account(&self, name: &str) -> Result<AccountState, Refusal> {
        match self.now(name) {
            Some(state) if state.is_closed() => Err("account_closed"),
            Some(state) if !is_world(name) => Ok(state),
            _ => Err("unknown_account"),
        }
    }

    /// Checks the asset first, because a deposit in a wrong asset may have no `world` account at all.
    fn check_asset(&self, account: &Account, amount: Money) -> Result<(), Refusal> {
        match self.now(account.as_str()) {
            Some(state) if state.asset != amount.asset => Err("asset_mismatch"),
            _ => Ok(()),
        }
    }

    /// Applies all of these transfers in order, or none.
    fn pay(&mut self, transfers: &[(&str, &str, Money)]) -> Result<(), Refusal> {
        // Stage the new states, so that a refusal changes nothing.
        let mut staged: BTreeMap<&str, AccountState> = BTreeMap::new();
        for (from, to, amount) in transfers {
            let (payer, payee) = self.check_transfer(&staged, from, to, *amount)?;
            staged.insert(from, payer.with_balance(payer.balance - units(*amount)));
            staged.insert(to, payee.with_balance(payee.balance + units(*amount)));
        }
        for (name, state) in staged {
            self.set(name, state);
        }
        Ok(())
    }

    /// A transfer that ignores its payer's funds and freeze.
    fn force(&mut self, from: &str, to: &str, amount: Money) -> Result<(), Refusal> {
        let (payer, payee) = self.parties(&BTreeMap::new(), from, to, amount.asset)?;
        let debt = self.holds_now(from) + units(amount) - payer.balance;
        if (debt > BALANCE_MAX && !is_world(from)) || payee.balance + units(amount) > BALANCE_MAX {
            return Err("balance_overflow");
        }
        self.set(from, payer.with_balance(payer.balance - units(amount)));
        self.set(to, payee.with_balance(payee.balance + units(amount)));
        Ok(())
    }

    /// Checks a transfer against the staged states, and returns its payer and payee.
    fn check_transfer(
        &self,
        staged: &BTreeMap<&str, AccountState>,
        from: &str,
        to: &str,
        amount: Money,
    ) -> Result<(AccountState, AccountState), Refusal> {
        let (payer, payee) = self.parties(staged, from, to, amount.asset)?;
        if self.frozen.contains(from) {
            return Err("account_frozen");
        }
        let can_pay = payer.balance + i128::from(payer.overdraft()) - self.holds_now(from);
        if !is_world(from) && can_pay < units(amount) {
            return Err("insufficient_funds");
        }
        if payee.balance + units(amount) > BALANCE_MAX {
            return Err("balance_overflow");
        }
        Ok((payer, payee))
    }

    /// The payer and the payee, if they are different open accounts of this asset.
    fn parties(
        &self,
        staged: &BTreeMap<&str, AccountState>,
        from: &str,
        to: &str,
        asset: Asset,
    ) -> Result<(AccountState, AccountState), Refusal> {
        if from == to {
            return Err("same_account");
        }
        let known = |name: &str| staged.get(name).copied().or_else(|| self.now(name));
        let (Some(payer), Some(payee)) = (known(from), known(to)) else { return Err("unknown_account") };
        if payer.is_closed() || payee.is_closed() {
            return Err("account_closed");
        }
        if [payer.asset, payee.asset] != [asset; 2] {
            return Err("asset_mismatch");
        }
        Ok((payer, payee))
    }

    fn now(&self, account: &str) -> Option<AccountState> {
        self.account_at(account, u64::MAX)
    }

    fn set(&mut self, account: &str, state: AccountState) {
        let before = self.now(account).map_or(0, |state| state.balance);
        *self.sums.entry(state.asset).or_default() += state.balance - before;
        set_at(self.accounts.entry(account.to_owned()).or_default(), self.height, state);
    }

    /// An account at a height. Each asset's `world` exists from the start.
    pub fn account_at(&self, account: &str, height: u64) -> Option<AccountState> {
        let used = self.accounts.get(account).and_then(|versions| at(versions, height));
        used.or_else(|| {
            let asset = match account.strip_prefix("world")?.strip_prefix(':') {
                Some(code) => *self.assets.get(code)?,
                None if account == "world" && self.assets.is_empty() => Asset::NONE,
                None => return None,
            };
            Some(AccountState::new(asset, 0))
        })
    }

    /// All accounts at a height, by name. A `world` appears once it has been used.
    pub fn accounts_at(&self, height: u64) -> Vec<(String, AccountState)> {
        self.accounts
            .iter()
            .filter_map(|(account, versions)| at(versions, height).map(|state| (account.clone(), state)))
            .collect()
    }

    /// What an attestation of this height and prefix must record.
    pub fn totals_at(&self, height: u64, prefix: &str) -> Vec<Total> {
        let mut totals = BTreeMap::new();
        for (_, state) in self.accounts_at(height).into_iter().filter(|(name, _)| name.starts_with(prefix)) {
            let none = Total { asset: state.asset, accounts: 0, positive: 0, negative: 0 };
            let total = totals.entry(state.asset.code().to_owned()).or_insert(none);
            total.accounts += 1;
            *if state.balance > 0 { &mut total.positive } else { &mut total.negative } += state.balance;
        }
        totals.into_values().collect()
    }

    /// A value at a height.
    pub fn value_at(&self, key: &[u8], height: u64) -> Option<Vec<u8>> {
        self.values.get(key).and_then(|versions| at(versions, height))
    }
}

/// The payer, payee and amount of each leg.
fn transfers_of(legs: &[Leg]) -> Vec<(&str, &str, Money)> {
    legs.iter().map(|leg| (leg.from.as_str(), leg.to.as_str(), leg.amount)).collect()
}

fn set_at<T>(versions: &mut Versions<T>, height: u64, value: T) {
    match versions.last_mut() {
        Some((last, kept)) if *last == height => *kept = value,
        _ => versions.push((height, value)),
    }
}

fn at<T: Clone>(versions: &Versions<T>, height: u64) -> Option<T> {
    let after = versions.partition_point(|(first, _)| *first <= height);
    after.checked_sub(1).map(|last| versions[last].1.clone())
}

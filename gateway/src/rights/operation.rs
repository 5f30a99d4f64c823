//! The rules for each kind of step, and for the operations that are not made of steps.
//!
//! What matters is whose money moves, and to whom. So a post, a void and a refund are judged by the payment that they
//! refer to.

use raftbank_client::ledger::{Account, Day, Money, Operation, Pending, Prefix};

use super::{Denied, Rights, Role, Scope, limit};

/// A hold that a token wants to post, adjust or void.
#[derive(Clone, Debug)]
pub struct Hold {
    /// The hold.
    pub pending: Pending,
    /// The token has created it. Only needed for four-eyes holds and `spend` tokens; otherwise it may be false.
    pub is_own: bool,
}

impl Rights {
    /// Whether it may move money out of some account.
    pub fn may_pay(&self) -> bool {
        [Role::Spend, Role::Pay, Role::Cash].into_iter().any(|role| self.has(role))
    }

    /// Whether it may pay from this account, to another one or out of the ledger.
    pub fn pays_from(&self, account: &Account) -> bool {
        if account.is_world() { self.has(Role::Cash) } else { self.may_pay() && self.covers(account) }
    }

    /// Whether it may open its accounts, without an overdraft.
    pub fn may_open(&self) -> bool {
        [Role::Pay, Role::Cash, Role::Operate].into_iter().any(|role| self.has(role))
    }

    /// Whether it may choose value dates.
    pub fn may_date(&self) -> bool {
        !self.has(Role::Spend)
    }

    /// Whether it may freeze, unfreeze, annotate and close this account, and change its overdraft.
    pub fn may_operate(&self, account: &Account) -> bool {
        self.has(Role::Operate) && self.covers(account)
    }

    /// Whether it may close and reopen the accounting period.
    pub fn may_change_period(&self) -> bool {
        self.has(Role::Operate) && self.covers_all()
    }

    /// Checks that it may attest the totals under this prefix.
    ///
    /// # Errors
    /// The reason for the denial.
    pub fn check_attest(&self, prefix: &Prefix) -> Result<(), Denied> {
        self.need(Role::Operate)?;
        if self.covers_prefix(prefix) { Ok(()) } else { Err(Denied::Prefix(prefix.clone())) }
    }

    /// Whether it may refund money that went from `from` to `to`, up to its limit.
    pub fn may_refund(&self, from: &Account, to: &Account) -> bool {
        self.check_payment(to, from).is_ok()
    }

    /// Checks that it may give a write this value date.
    ///
    /// # Errors
    /// It may set none. Even today's is refused: a retry after midnight would turn it into a past date.
    pub fn check_date(&self, date: Option<Day>) -> Result<(), Denied> {
        if date.is_none() || self.may_date() { Ok(()) } else { Err(Denied::Spend("cannot set a value date; omit it")) }
    }

    /// Checks that it may pay or reserve money between these accounts, apart from its limit.
    ///
    /// # Errors
    /// The reason for the denial.
    pub fn check_payment(&self, from: &Account, to: &Account) -> Result<(), Denied> {
        self.check_payer(from, to)?;
        // A withdrawal names plain `world`, whatever its asset. `check_steps` knows the asset, and checks again.
        if to.as_str() == Account::WORLD && self.payees.iter().any(Scope::is_world_of_asset) {
            return Ok(());
        }
        self.check_payee(to)
    }

    /// Checks that it may submit an operation that is not made of steps.
    ///
    /// # Errors
    /// The reason for the denial.
    pub fn check_control(&self, operation: &Operation) -> Result<(), Denied> {
        match operation {
            Operation::Overdraft { account, .. }
            | Operation::Annotate { account }
            | Operation::Close { account }
            | Operation::Freeze { account }
            | Operation::Unfreeze { account } => {
                self.need(Role::Operate)?;
                self.cover(account)
            }
            Operation::ClosePeriod { .. } | Operation::ReopenPeriod { .. } => {
                self.need(Role::Operate)?;
                if self.covers_all() { Ok(()) } else { Err(Denied::Restricted) }
            }
            Operation::Attest(attestation) => self.check_attest(&attestation.prefix),
            // Whatever moves money goes through `check_steps`.
            _ => Err(Denied::Never(operation.verb())),
        }
    }

    /// Checks that it may open an account. That also reopens it, and sets its metadata.
    ///
    /// # Errors
    /// The reason for the denial.
    pub fn check_open(&self, account: &Account, overdraft: u64) -> Result<(), Denied> {
        if overdraft > 0 {
            self.need(Role::Operate)?;
        } else if !self.may_open() {
            return Err(Denied::Role(Role::Pay));
        }
        self.cover(account)
    }

    /// Checks that it may post a hold, apart from its limit. A hold is a guarantee to the payee, so `spend` cannot end
    /// somebody else's by posting a cent of it.
    ///
    /// # Errors
    /// The reason for the denial.
    pub fn check_post(&self, Hold { pending, is_own }: &Hold) -> Result<(), Denied> {
        match self.check_end(pending) {
            Err(_) if self.has(Role::Spend) && pending.not_by.is_none() => {
                if *is_own {
                    for_each_payer(pending, |from, to| self.check_payment(from, to))
                } else {
                    Err(Denied::Spend("can capture only a hold that it created"))
                }
            }
            allowed => allowed.and_then(|()| self.check_payee(&pending.to)),
        }
    }

    /// Checks that it may adjust a hold, apart from its limit.
    ///
    /// Whether a step raises or lowers the hold is known only at execution, so it needs the rights for both: to place the
    /// hold, and to void it. The ledger never lets a four-eyes hold grow.
    ///
    /// # Errors
    /// The reason for the denial.
    pub fn check_adjust(&self, hold: &Hold) -> Result<(), Denied> {
        if self.has(Role::Spend) && !hold.is_own {
            return Err(Denied::Spend("can adjust only a hold that it created"));
        }
        self.check_void(hold)?;
        match hold.pending.not_by {
            Some(_) => self.check_payee(&hold.pending.to),
            None => for_each_payer(&hold.pending, |from, to| self.check_payment(from, to)),
        }
    }

    /// Checks that it may void a hold. Whoever created it may withdraw it, and with `spend` the payee may waive it.
    /// A void moves no money, so the token's payees do not matter.
    ///
    /// # Errors
    /// The reason for the denial.
    pub fn check_void(&self, Hold { pending, is_own }: &Hold) -> Result<(), Denied> {
        let spends = self.has(Role::Spend);
        match self.check_end(pending) {
            Err(_) if spends && !pending.to.is_world() && self.covers(&pending.to) => Ok(()),
            Err(_) if *is_own => for_each_payer(pending, |from, to| self.check_payer(from, to)),
            Err(_) if spends => Err(Denied::Spend("can void only a hold that it created or that pays it")),
            allowed => allowed,
        }
    }

    /// Checks that this account is among its payees.
    pub(super) fn check_payee(&self, to: &Account) -> Result<(), Denied> {
        let is_payee = self.payees.is_empty() || self.payees.iter().any(|scope| scope.covers_payee(to));
        if is_payee { Ok(()) } else { Err(Denied::Payee(to.clone())) }
    }

    /// Checks a payment against its roles and accounts only.
    fn check_payer(&self, from: &Account, to: &Account) -> Result<(), Denied> {
        self.check_leg(from, to, if self.has(Role::Spend) { Role::Spend } else { Role::Pay })
    }

    /// Checks that it may end this hold, whoever created it. A four-eyes hold takes an approver.
    fn check_end(&self, hold: &Pending) -> Result<(), Denied> {
        let role = if hold.not_by.is_some() { Role::Approve } else { Role::Pay };
        for_each_payer(hold, |from, to| self.check_leg(from, to, role))
    }

    /// Checks that it may move money between these accounts. `world` on either side requires `cash`.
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

    /// Checks an amount against its limit.
    ///
    /// # Errors
    /// What `above` makes of the amount.
    pub fn check_sum(&self, sum: Money, above: fn(Money) -> Denied) -> Result<(), Denied> {
        if sum.amount.get() <= limit::most(&self.up_to, sum.asset) { Ok(()) } else { Err(above(sum)) }
    }

    fn cover(&self, account: &Account) -> Result<(), Denied> {
        if self.covers(account) { Ok(()) } else { Err(Denied::Account(account.clone())) }
    }
}

/// A hold needs the right to every account that it names, even to one that it has not used: a raise could use it.
fn for_each_payer(hold: &Pending, check: impl Fn(&Account, &Account) -> Result<(), Denied>) -> Result<(), Denied> {
    hold.from.iter().try_for_each(|from| check(from, &hold.to))
}

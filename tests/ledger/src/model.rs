//! An independent model of the rules of money, in one asset. [`super::properties`] compares the ledger with it.

use std::collections::BTreeSet;

use super::transactions::NOW_MS;
use super::*;

type Refused = &'static str;
/// The id of a payment or hold, the number of a step or leg, and the position of a draw's source.
type Key = (RequestId, u8, usize);
/// Payer, payee and amount.
pub(super) type Move = (Account, Account, u64);

#[derive(Clone)]
pub(super) struct Hold {
    from: Vec<Account>,
    to: Account,
    /// The position of the payer of each unit that it reserves, in order.
    reserved: Vec<usize>,
    /// Likewise for the units that it has captured and not refunded.
    unrepaid: Vec<usize>,
    /// The author of a four-eyes hold.
    maker: Option<Author>,
    pub captured: u64,
    pub expires_ms: u64,
    pub ended: Option<Refused>,
    /// Each capture, oldest first, with how much of it refunds by the hold's id have yet to pass.
    captures: Vec<(Key, u64)>,
    /// How many of the first captures those refunds cover, and what is left of these together.
    covered: (usize, u64),
}

impl Hold {
    pub fn amount(&self) -> u64 {
        self.reserved.len() as u64
    }

    /// These units by payer, in order.
    fn by_payer(&self, units: &[usize]) -> Vec<(Account, u64)> {
        let count = |position: usize| units.iter().filter(|unit| **unit == position).count() as u64;
        let all = self.from.iter().enumerate().map(|(position, payer)| (payer.clone(), count(position)));
        all.filter(|(_, units)| *units > 0).collect()
    }
}

/// Something that a payment moved, or a hold that it placed.
#[derive(Clone)]
struct Part {
    step: u8,
    /// The remainders that its refunds come out of. A capture has its own and its hold's.
    keys: Vec<Key>,
    /// Whether a refund of the whole payment includes it.
    is_in_whole: bool,
}

/// Counts down the refundable remainder, where the ledger counts up. A refused request is undone by dropping a copy.
#[derive(Clone, Default)]
pub(super) struct Model {
    pub time_ms: u64,
    /// Balance and overdraft limit.
    pub accounts: BTreeMap<Account, (i128, u64)>,
    pub frozen: BTreeSet<Account>,
    pub holds: BTreeMap<RequestId, Hold>,
    /// The money that the current block has moved, in order.
    pub moves: Vec<Move>,
    /// Payer, payee and the refundable remainder.
    left: BTreeMap<Key, Move>,
    parts: BTreeMap<RequestId, Vec<Part>>,
    /// The units that each capture took, as in [`Hold::reserved`].
    taken: BTreeMap<Key, Vec<usize>>,
    ids: BTreeSet<RequestId>,
    closed_accounts: BTreeSet<Account>,
    closed_days: BTreeSet<Day>,
}

fn ensure(holds: bool, refusal: Refused) -> Result<(), Refused> {
    if holds { Ok(()) } else { Err(refusal) }
}

pub(super) fn units(money: Money) -> u64 {
    money.amount.get()
}

/// The days that requests name. The last one is today.
pub(super) fn days() -> impl Iterator<Item = Day> {
    (0..=4).map(|day| Day::of(NOW_MS - (4 - day) * 86_400_000))
}

impl Model {
    pub fn of(state: &State) -> Self {
        let accounts = state.accounts().map(|(name, state)| (name.clone(), (state.balance, state.overdraft())));
        Self { accounts: accounts.collect(), ..Self::default() }
    }

    pub fn begin(&mut self, time_ms: u64) {
        self.time_ms = time_ms;
        self.moves = Vec::new();
        for hold in self.holds.values_mut().filter(|hold| hold.expires_ms <= time_ms) {
            hold.ended.get_or_insert("pending_expired");
        }
    }

    pub fn execute(&mut self, request: &Request) -> &'static str {
        if !self.ids.insert(request.id.clone()) {
            return "id_reused";
        }
        let mut copy = self.clone();
        copy.apply(request).map(|()| *self = copy).err().unwrap_or("committed")
    }

    pub fn held(&self, account: &Account) -> i128 {
        let open = self.holds.values().filter(|hold| hold.ended.is_none());
        open.flat_map(|hold| hold.reserved.iter().filter(|unit| hold.from[**unit] == *account)).count() as i128
    }

    fn apply(&mut self, request @ Request { id, date, operation, limit, .. }: &Request) -> Result<(), Refused> {
        ensure(date.is_none_or(|date| !self.closed_days.contains(&date)), "period_closed")?;
        let mut allowance = limit.as_ref().map_or(u64::MAX, |limit| limit.amounts().first().copied().map_or(0, units));
        let steps = match operation.clone() {
            Operation::Transfer { from, to, amount, memo } => vec![Step::Transfer(Leg { from, to, amount, memo })],
            Operation::Linked { legs } => legs.into_iter().map(Step::Transfer).collect(),
            Operation::Open { account, asset, overdraft } => vec![Step::Open { account, asset, overdraft }],
            Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes } => {
                self.ids.remove(id);
                vec![Step::hold(id.clone(), Leg { from, to, amount, memo }, timeout_ms, four_eyes)]
            }
            Operation::Post { pending, amount, memo } => {
                self.single_hold(&pending)?;
                ensure(self.open_hold(&pending)?.amount() <= allowance || amount.is_some(), "exceeds_limit")?;
                vec![Step::Post { hold: pending, amount, memo }]
            }
            Operation::Void { pending } => {
                self.single_hold(&pending)?;
                vec![Step::Void { hold: pending }]
            }
            Operation::Reverse { original, amount, memo } => {
                let parts = self.parts.get(&original.id).ok_or("unknown_request")?;
                if let Operation::Linked { legs } = &original.operation {
                    let is_whole = |(part, leg): (&Part, &Leg)| self.remainder(part) == units(leg.amount);
                    ensure(parts.iter().zip(legs).all(is_whole), "exceeds_original")?;
                }
                vec![Step::Refund { request: original.id, step: None, amount, memo, force: false }]
            }
            Operation::Transaction(transaction) => {
                if transaction.hold_ids().any(|hold| hold == id) {
                    self.ids.remove(id);
                }
                transaction.steps
            }
            control => return self.control(&control),
        };
        let mut parts = Vec::new();
        for (number, step) in (0..).zip(steps) {
            let is_unstated = matches!(
                step,
                Step::Post { amount: None, .. } | Step::Refund { amount: None, .. } | Step::Draw { amount: None, .. }
            );
            let before = self.moves.len();
            let is_in_whole = !matches!(step, Step::Hold { .. });
            let paid = self.step(request, number, step)?;
            parts.extend(paid.into_iter().map(|keys| Part { step: number, keys, is_in_whole }));
            if is_unstated {
                let moved = self.moves[before..].iter().map(|(.., units)| units).sum();
                allowance = allowance.checked_sub(moved).ok_or("exceeds_limit")?;
            }
        }
        // A hold that is left untouched belongs to the whole, with whatever is captured of it later.
        for part in parts.iter_mut().filter(|part| !part.is_in_whole) {
            let hold = &self.holds[&part.keys[0].0];
            part.is_in_whole = hold.ended.is_none() && hold.captured == 0;
        }
        self.parts.entry(id.clone()).or_insert(parts);
        Ok(())
    }

    fn control(&mut self, operation: &Operation) -> Result<(), Refused> {
        if let Some(account) = operation.managed_account() {
            ensure(self.accounts.contains_key(account) && !account.is_world(), "unknown_account")?;
            let is_annotation = matches!(operation, Operation::Annotate { .. });
            ensure(is_annotation || !self.closed_accounts.contains(account), "account_closed")?;
        }
        match operation {
            Operation::Annotate { .. } => {}
            Operation::Freeze { account } => _ = self.frozen.insert(account.clone()),
            Operation::Unfreeze { account } => _ = self.frozen.remove(account),
            Operation::Overdraft { account, overdraft, .. } => self.accounts.get_mut(account).unwrap().1 = *overdraft,
            Operation::Close { account } => {
                ensure((self.accounts[account].0, self.held(account)) == (0, 0), "not_empty")?;
                self.closed_accounts.insert(account.clone());
            }
            Operation::ClosePeriod { through: day } | Operation::ReopenPeriod { from: day }
                if Some(*day) == days().last() =>
            {
                return Err("period_not_past");
            }
            Operation::ClosePeriod { through } => self.closed_days.extend(days().filter(|day| day <= through)),
            Operation::ReopenPeriod { from } => self.closed_days.retain(|day| day < from),
            // The level record.
            Operation::Put { .. } => {}
            other => unreachable!("{other:?}"),
        }
        Ok(())
    }

    /// Returns the [`Part::keys`] of each part that the step adds to its payment.
    fn step(&mut self, request: &Request, number: u8, step: Step) -> Result<Vec<Vec<Key>>, Refused> {
        let key = (request.id.clone(), number, 0);
        let is_forced = matches!(step, Step::ForcedTransfer(_));
        match step {
            Step::Transfer(Leg { from, to, amount, .. }) | Step::ForcedTransfer(Leg { from, to, amount, .. }) => {
                self.pay(&from, &to, units(amount), is_forced)?;
                return Ok(vec![vec![self.refundable(key)]]);
            }
            Step::Draw { from, to, amount, .. } => return self.draw(key, &from, &to, amount.map(units)),
            Step::Hold { id, from, to, amount, timeout_ms, four_eyes, .. } => {
                ensure(self.ids.insert(id.clone()), "hold_id_taken")?;
                let reserved = self.reserve(&from, &to, units(amount))?;
                let key = (id.clone(), 0, 0);
                self.left.insert(key.clone(), (from[0].clone(), to.clone(), 0));
                self.parts.insert(id.clone(), vec![Part { step: 0, keys: vec![key.clone()], is_in_whole: true }]);
                let hold = Hold {
                    from,
                    to,
                    reserved,
                    unrepaid: Vec::new(),
                    maker: request.by.clone().filter(|_| four_eyes),
                    captured: 0,
                    expires_ms: self.time_ms + timeout_ms,
                    ended: None,
                    captures: Vec::new(),
                    covered: (0, 0),
                };
                self.holds.insert(id, hold);
                return Ok(vec![vec![key]]);
            }
            Step::Post { hold, amount, .. } => return self.capture(request, key, hold, amount, true),
            Step::PartialPost { hold, amount, .. } => return self.capture(request, key, hold, Some(amount), false),
            Step::Adjust { hold, amount, timeout_ms } => self.adjust(hold, amount, timeout_ms)?,
            Step::Void { hold } => self.open_hold(&hold)?.ended = Some("already_voided"),
            Step::Refund { request, step, amount, force, .. } => self.refund(&request, step, amount, force)?,
            Step::Open { account, overdraft, .. } => {
                let is_free = self.closed_accounts.remove(&account) || !self.accounts.contains_key(&account);
                ensure(is_free, "account_exists")?;
                self.accounts.insert(account, (0, overdraft));
            }
        }
        Ok(Vec::new())
    }

    fn draw(
        &mut self,
        (id, step, _): Key,
        sources: &[Account],
        to: &Account,
        mut missing: Option<u64>,
    ) -> Result<Vec<Vec<Key>>, Refused> {
        let mut parts = Vec::new();
        for (position, from) in sources.iter().enumerate() {
            self.check_parties(from, to)?;
            let available = (self.accounts[from].0 - self.held(from)).max(0) as u64;
            let share = match missing {
                Some(missing) if sources.last() == Some(from) => missing,
                Some(missing) => missing.min(available),
                None => available,
            };
            if share > 0 {
                self.pay(from, to, share, false)?;
                parts.push(vec![self.refundable((id.clone(), step, position))]);
                missing = missing.map(|missing| missing - share);
            }
        }
        Ok(parts)
    }

    /// The units that a hold would reserve, as in [`Hold::reserved`].
    fn reserve(&self, sources: &[Account], to: &Account, units: u64) -> Result<Vec<usize>, Refused> {
        let mut reserved = Vec::new();
        for (position, from) in sources.iter().enumerate() {
            self.check_parties(from, to)?;
            let missing = units - reserved.len() as u64;
            let available = (self.accounts[from].0 - self.held(from)).max(0) as u64;
            let share = if sources.last() == Some(from) { missing } else { missing.min(available) };
            if share > 0 {
                self.check(from, to, share)?;
            }
            reserved.extend((0..share).map(|_| position));
        }
        Ok(reserved)
    }

    fn capture(
        &mut self,
        request: &Request,
        key: Key,
        id: RequestId,
        amount: Option<Money>,
        is_final: bool,
    ) -> Result<Vec<Vec<Key>>, Refused> {
        let mut hold = self.open_hold(&id)?.clone();
        let captured = amount.map_or(hold.amount(), units);
        ensure(hold.maker.is_none() || hold.maker != request.by, "same_author")?;
        ensure(captured <= hold.amount(), "exceeds_pending")?;
        let taken = hold.reserved[..captured as usize].to_vec();
        for (from, share) in hold.by_payer(&taken) {
            self.check_parties(&from, &hold.to)?;
            ensure(!self.frozen.contains(&from), "account_frozen")?;
            // The funds are reserved, even if the payer has fallen into debt since.
            self.pay(&from, &hold.to, share, true)?;
        }
        hold.captured += captured;
        hold.captures.push((key.clone(), captured));
        hold.unrepaid.extend(&taken);
        hold.unrepaid.sort_unstable();
        if is_final || captured == hold.amount() {
            hold.ended = Some("already_posted");
        } else {
            hold.reserved.drain(..captured as usize);
        }
        self.left.insert(key.clone(), (hold.from[0].clone(), hold.to.clone(), captured));
        self.taken.insert(key.clone(), taken);
        self.holds.insert(id.clone(), hold);
        self.left.get_mut(&(id.clone(), 0, 0)).unwrap().2 += captured;
        Ok(vec![vec![key, (id, 0, 0)]])
    }

    fn adjust(&mut self, id: RequestId, amount: Option<Money>, timeout_ms: Option<u64>) -> Result<(), Refused> {
        let mut hold = self.open_hold(&id)?.clone();
        let before = hold.amount();
        let amount = amount.map_or(before, units);
        let expires_ms = timeout_ms.map_or(hold.expires_ms, |timeout_ms| self.time_ms + timeout_ms);
        hold.reserved.truncate(amount as usize);
        if amount > before || expires_ms > hold.expires_ms {
            ensure(hold.maker.is_none(), "four_eyes_hold")?;
            ensure(hold.reserved.iter().all(|unit| !self.frozen.contains(&hold.from[*unit])), "account_frozen")?;
        }
        if amount > before {
            hold.reserved.extend(self.reserve(&hold.from, &hold.to, amount - before)?);
            hold.reserved.sort_unstable();
        }
        self.holds.insert(id, Hold { expires_ms, ..hold });
        Ok(())
    }

    fn refund(&mut self, id: &RequestId, step: Option<u8>, amount: Option<Money>, force: bool) -> Result<(), Refused> {
        let mut parts = self.parts.get(id).ok_or("unknown_request")?.clone();
        parts.retain(|part| step.map_or(part.is_in_whole, |step| step == part.step));
        let most: u64 = parts.iter().map(|part| self.remainder(part)).sum();
        let mut owed = amount.map_or(most, units);
        ensure((1..=most).contains(&owed), "exceeds_original")?;
        for part in parts.iter().rev() {
            let (from, to, _) = self.left[&part.keys[0]].clone();
            let back = self.remainder(part).min(owed);
            if back > 0 {
                for (from, share) in self.repaid(part, back).unwrap_or(vec![(from, back)]).into_iter().rev() {
                    self.pay(&to, &from, share, force)?;
                }
                match (self.covering(part).cloned(), &part.keys[..]) {
                    (Some(hold), _) => self.holds.get_mut(&hold).unwrap().covered.1 -= back,
                    (None, [(id, ..)]) if self.holds.contains_key(id) => self.charge_captures(id, back),
                    _ => {}
                }
                for key in &part.keys {
                    self.left.get_mut(key).unwrap().2 -= back;
                }
                owed -= back;
            }
        }
        Ok(())
    }

    /// Divides a refund among the payers, if its part belongs to a hold.
    fn repaid(&mut self, part: &Part, back: u64) -> Option<Vec<(Account, u64)>> {
        let mut own = self.taken.get(&part.keys[0]).cloned();
        if let Some(own) = &mut own {
            own.truncate(self.remainder(part) as usize);
        }
        let hold = self.holds.get_mut(&part.keys.last()?.0)?;
        let mut repaid = Vec::new();
        for _ in 0..back {
            let is_owed = |unit: &usize| hold.unrepaid.contains(unit);
            let of_capture = own.as_mut().and_then(|own| Some(own.remove(own.iter().rposition(is_owed)?)));
            let unit = of_capture.unwrap_or(*hold.unrepaid.last().unwrap());
            hold.unrepaid.remove(hold.unrepaid.iter().position(|other| *other == unit).unwrap());
            repaid.push(unit);
        }
        Some(hold.by_payer(&repaid))
    }

    fn remainder(&self, part: &Part) -> u64 {
        let shared = self.covering(part).map(|hold| self.holds[hold].covered.1);
        part.keys.iter().map(|key| self.left[key].2).chain(shared).min().unwrap()
    }

    /// The hold of a capture that refunds by the hold's id cover.
    fn covering<'a>(&self, part: &'a Part) -> Option<&'a RequestId> {
        let [own, (id, ..)] = &part.keys[..] else { return None };
        let Hold { captures, covered, .. } = &self.holds[id];
        captures[..covered.0].iter().any(|(key, _)| key == own).then_some(id)
    }

    /// Takes a refund by a hold's id out of its captures.
    fn charge_captures(&mut self, id: &RequestId, mut units: u64) {
        let Hold { captures, covered, .. } = self.holds.get_mut(id).unwrap();
        if units > covered.1 {
            units -= covered.1;
            for (key, ahead) in &mut captures[..covered.0] {
                self.left.get_mut(key).unwrap().2 = 0;
                *ahead = 0;
            }
            *covered = (captures.len(), captures.iter().map(|(key, _)| self.left[key].2).sum());
        }
        covered.1 -= units;
        for (key, ahead) in captures {
            let passed = units.min(*ahead);
            let left = &mut self.left.get_mut(key).unwrap().2;
            units -= passed;
            *ahead -= passed;
            *left = left.saturating_sub(passed);
        }
    }

    /// Makes the last move refundable under this key.
    fn refundable(&mut self, key: Key) -> Key {
        self.left.insert(key.clone(), self.moves.last().unwrap().clone());
        key
    }

    fn open_hold(&mut self, id: &RequestId) -> Result<&mut Hold, Refused> {
        let hold = self.holds.get_mut(id).ok_or("unknown_pending")?;
        hold.ended.map_or(Ok(hold), Err)
    }

    fn single_hold(&self, id: &RequestId) -> Result<(), Refused> {
        ensure(self.holds.get(id).is_some_and(|hold| hold.from.len() == 1), "unknown_pending")
    }

    fn check_parties(&self, from: &Account, to: &Account) -> Result<(), Refused> {
        ensure(from != to, "same_account")?;
        ensure(self.accounts.contains_key(from) && self.accounts.contains_key(to), "unknown_account")?;
        ensure(!self.closed_accounts.contains(from) && !self.closed_accounts.contains(to), "account_closed")
    }

    fn check(&self, from: &Account, to: &Account, units: u64) -> Result<(), Refused> {
        self.check_parties(from, to)?;
        ensure(!self.frozen.contains(from), "account_frozen")?;
        let (balance, overdraft) = self.accounts[from];
        ensure(
            from.is_world() || balance + i128::from(overdraft) - self.held(from) >= units.into(),
            "insufficient_funds",
        )
    }

    fn pay(&mut self, from: &Account, to: &Account, units: u64, force: bool) -> Result<(), Refused> {
        if force { self.check_parties(from, to) } else { self.check(from, to, units) }?;
        self.accounts.get_mut(from).unwrap().0 -= i128::from(units);
        self.accounts.get_mut(to).unwrap().0 += i128::from(units);
        self.moves.push((from.clone(), to.clone(), units));
        Ok(())
    }
}

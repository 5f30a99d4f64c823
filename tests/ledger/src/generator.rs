//! Random requests that refer to recent ones, so that holds and payments are hit in several ways.

use super::model::{Model, days};
use super::transactions::{id, post_step, refund, transaction};
use super::wallet::{adjust, forced, limited, open_step, post_part};
use super::*;

/// The first request opens `carol`. `dave` may be opened later, and is seldom named.
const NAMES: [&str; 5] = ["alice", "bob", "carol", "world", "dave"];

pub(super) struct Generator {
    seed: u64,
    /// The feature level of the next request.
    pub level: u32,
    /// Tells which holds are open and which payments committed. Blind references are nearly all refused.
    pub model: Model,
    sent: Vec<Request>,
    payments: Vec<Request>,
    holds: Vec<String>,
}

impl Generator {
    pub fn new(seed: u64, state: &State) -> Self {
        let level = state.level();
        let model = Model::of(state);
        Self { seed, level, model, sent: Vec::new(), payments: Vec::new(), holds: Vec::new() }
    }

    pub fn below(&mut self, bound: usize) -> usize {
        self.seed = self.seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.seed >> 33) as usize % bound
    }

    /// Draws again until the request is well-formed.
    pub fn request(&mut self) -> Request {
        let own = format!("r{}", self.sent.len());
        loop {
            let holds = self.holds.len();
            let date = days().nth(self.below(20));
            let pairs = self.below(2);
            let metadata = Metadata::new((0..pairs).map(|_| ("order", own.clone()))).unwrap();
            let made = self.operation(&own).map(|operation| Request::new(id(&own), operation)?.dated(date));
            if let Some(Ok(request)) = made {
                let author = Author::parse(["kim", "lee"][self.below(2)]).ok();
                let mut request = request.with_metadata(metadata).unwrap().by(author);
                let takes_limit = matches!(request.operation, Operation::Post { .. } | Operation::Transaction(_));
                if takes_limit && self.level >= WALLET_LEVEL && self.below(3) == 0 {
                    request = limited(request, 3 * self.part() + self.part());
                }
                if self.model.execute(&request) == "committed" && !Original::of(&request).refundable(None).is_empty() {
                    self.payments.push(request.clone());
                }
                self.sent.push(request.clone());
                return request;
            }
            self.holds.truncate(holds);
        }
    }

    fn operation(&mut self, own: &str) -> Option<Operation> {
        if self.sent.is_empty() {
            return open_step("carol", 15).operation();
        }
        let Leg { from, to, amount, memo } = self.leg();
        let day = days().nth(self.below(5))?;
        Some(match self.below(if self.level >= WALLET_LEVEL { 70 } else { 44 }) {
            0 | 45 => Operation::Freeze { account: from },
            1..5 => Operation::Unfreeze { account: from },
            5 => Operation::ClosePeriod { through: day },
            6 => Operation::ReopenPeriod { from: day },
            7..9 => Operation::Transfer { from, to, amount, memo },
            9..12 => Operation::Linked { legs: vec![self.leg(), self.leg()] },
            12..14 | 49..53 if self.level >= SOURCES_LEVEL && self.below(4) > 0 => {
                self.holds.push(own.into());
                transaction(vec![self.hold_on_several(own)], &[])
            }
            12..14 => {
                self.holds.push(own.into());
                let timeout_ms = self.units(200);
                let four_eyes = self.below(5) == 0;
                Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes }
            }
            14..16 | 46..49 => post(&self.recent_hold(), self.part()),
            16..22 => {
                let original = Box::new(Original::of(&self.recent()?));
                let amount = (!original.has_parts()).then(|| super::amount(self.units(8)));
                Operation::Reverse { original, amount, memo }
            }
            22 => Operation::Overdraft { account: from, asset: Asset::NONE, overdraft: 5 * self.part() },
            23 => Operation::Close { account: account(NAMES[2 + 2 * self.below(2)]) },
            44 => Operation::Annotate { account: from },
            _ => {
                let mut originals = Vec::new();
                let steps = (0..self.units(3)).map(|_| self.step(own, &mut originals)).collect();
                transaction(steps, &Vec::from_iter(&originals))
            }
        })
    }

    fn step(&mut self, own: &str, originals: &mut Vec<Request>) -> Step {
        let kinds = match self.level {
            SOURCES_LEVEL.. => 40,
            WALLET_LEVEL.. => 32,
            _ => 12,
        };
        match self.below(kinds) {
            0..2 | 12..14 => {
                let name = if self.below(8) == 0 { self.recent_hold() } else { format!("{own}.{}", self.holds.len()) };
                self.holds.push(name.clone());
                if self.level >= SOURCES_LEVEL && self.below(3) > 0 {
                    return self.hold_on_several(&name);
                }
                let leg = self.leg();
                let timeout_ms = self.units(200);
                let four_eyes = self.below(6) == 0;
                Step::hold(id(&name), leg, timeout_ms, four_eyes)
            }
            2..4 => post_step(&self.recent_hold(), self.part()),
            4 => Step::Void { hold: id(&self.recent_hold()) },
            5 | 28 => refund(&self.recent_hold(), None, self.part()),
            6..10 | 29..32 => self.refund(originals),
            14 => forced(self.refund(originals)),
            15 => Step::ForcedTransfer(self.leg()),
            16..20 => {
                let to = self.name();
                let first = self.below(4);
                let sources = self.units(3) as usize;
                let names = (first..first + 4).map(|at| account(NAMES[at % 4]));
                let mut from: Vec<_> = names.filter(|name| *name != to).take(sources).collect();
                let amount = (self.below(3) > 0).then(|| amount(self.units(70)));
                let last = from.last().cloned().filter(|_| amount.is_some());
                from.retain(|name| !name.is_world() || Some(name) == last.as_ref());
                Step::Draw { from, to, amount, memo: String::new() }
            }
            20..24 => post_part(&self.recent_hold(), self.units(6)),
            24..27 => adjust(&self.recent_hold(), 4 * self.part(), 20 * self.part()),
            32..37 => post_part(&self.recent_hold(), self.units(12)),
            37..39 => refund(&self.recent_hold(), None, self.units(12)),
            39 => adjust(&self.recent_hold(), self.units(80), 0),
            27 => open_step(NAMES[2 + 2 * self.below(2)], self.part()),
            _ => Step::Transfer(self.leg()),
        }
    }

    /// Its amount is a little more than the first source has, so that captures cross from one source to the next.
    fn hold_on_several(&mut self, name: &str) -> Step {
        let to = self.name();
        let first = self.below(3);
        let others = (first..first + 3).map(|at| account(NAMES[at % 3])).filter(|name| *name != to);
        let mut from: Vec<_> = others.take(2 + self.below(2)).collect();
        let last = account(NAMES[if self.below(5) == 0 { 4 } else { 3 }]);
        from.extend((last != to && self.below(3) == 0).then_some(last));
        from.sort_by_key(|source| (source.is_world(), self.available(source) > 12));
        let amount = amount(self.available(&from[0]).min(40) + self.units(20));
        let timeout_ms = self.units(250);
        let four_eyes = self.below(8) == 0;
        Step::Hold { id: id(name), from, to, amount, memo: String::new(), timeout_ms, four_eyes }
    }

    fn available(&self, name: &Account) -> u64 {
        self.model.accounts.get(name).map_or(0, |(balance, _)| (balance - self.model.held(name)).max(0) as u64)
    }

    fn refund(&mut self, originals: &mut Vec<Request>) -> Step {
        let Some(old) = self.recent() else { return Step::Transfer(self.leg()) };
        let step = self.below(6).checked_sub(3).map(|step| step as u8);
        let step = refund(old.id.as_str(), step, self.part());
        originals.push(old);
        step
    }

    fn units(&mut self, most: usize) -> u64 {
        1 + self.below(most) as u64
    }

    /// A small amount, or 0 for none.
    fn part(&mut self) -> u64 {
        self.below(2) as u64 * self.units(8)
    }

    fn name(&mut self) -> Account {
        account(NAMES[if self.below(30) == 0 { 4 } else { self.below(4) }])
    }

    fn leg(&mut self) -> Leg {
        let from = self.name();
        let to = std::iter::repeat_with(|| self.name()).find(|to| *to != from).unwrap();
        leg(from.as_str(), to.as_str(), self.units(25))
    }

    fn recent_hold(&mut self) -> String {
        let back = self.below(4);
        let is_blind = self.below(4) == 0;
        let is_open = |name: &&String| is_blind || self.model.holds.get(&id(name)).is_some_and(|it| it.ended.is_none());
        let holds = self.holds.iter().rev().filter(is_open).take(1 + back);
        holds.last().or(self.holds.last()).cloned().unwrap_or("none".into())
    }

    fn recent(&mut self) -> Option<Request> {
        let back = self.below(8);
        let among = if self.below(6) == 0 { &self.sent } else { &self.payments };
        among.iter().rev().nth(back).cloned()
    }
}

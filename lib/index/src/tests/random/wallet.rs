//! The requests of feature level 3: draws, holds that change, forced and open steps, annotations and limits. Level 6
//! adds holds on several accounts.

use raftbank_ledger::{
    Account, AmountLimit, Leg, LineKind, Metadata, Operation, Original, Request, RequestId, SOURCES_LEVEL, Step,
    Transaction,
};

use super::Random;
use crate::tests::{DAY, account, id};

impl Random {
    /// `None` if chance has produced an invalid one.
    pub(super) fn wallet_operation(&mut self) -> Option<Operation> {
        let asset = self.assets[0];
        let memo = String::new;
        let mut originals = Vec::new();
        let steps = match self.below(if self.level >= SOURCES_LEVEL { 26 } else { 20 }) {
            0..=1 => {
                let hold = id(&format!("w{}", self.sent.len()));
                let from = self.pick(&[account("a"), Account::world(asset)]);
                self.wallet_holds.push(hold.clone());
                let leg = Leg { from, to: account("b"), amount: self.money(asset, 40), memo: "stay".to_owned() };
                let timeout_ms = self.pick(&[3 * DAY, 90 * DAY]);
                vec![Step::hold(hold, leg, timeout_ms, false)]
            }
            20..=21 | 24 => return Some(self.hold_on_several()),
            22 => vec![Step::Post {
                hold: self.wallet_hold(),
                amount: self.one_in(2).then(|| self.money(asset, 20)),
                memo: memo(),
            }],
            23 if self.one_in(3) => vec![Step::Void { hold: self.wallet_hold() }],
            23 => vec![Step::PartialPost { hold: self.wallet_hold(), amount: self.money(asset, 25), memo: memo() }],
            2..=5 => vec![Step::PartialPost { hold: self.wallet_hold(), amount: self.money(asset, 5), memo: memo() }],
            6..=7 => {
                let hold = self.wallet_hold();
                let amount = self.money(asset, 30);
                let timeout_ms = self.pick(&[None, Some(1), Some(9 * DAY)]);
                let adjust =
                    Step::Adjust { hold: hold.clone(), amount: Some(amount).filter(|_| !self.one_in(4)), timeout_ms };
                // This capture leaves nothing, and so ends the hold.
                [adjust]
                    .into_iter()
                    .chain(self.one_in(4).then(|| Step::PartialPost { hold, amount, memo: memo() }))
                    .collect()
            }
            8 if self.one_in(3) => return Some(Operation::Void { pending: self.wallet_hold() }),
            8 => return Some(Operation::Post { pending: self.wallet_hold(), amount: None, memo: memo() }),
            9..=11 => (0..self.pick(&[1, 1, 2])).map(|_| self.draw()).collect(),
            12 => vec![Step::ForcedTransfer(self.leg())],
            13 => {
                let name = account(self.pick(&["ab", "abc", "late"]));
                let open = Step::Open { account: name.clone(), asset, overdraft: self.below(20) };
                let leg = Leg { from: Account::world(asset), to: name, amount: self.money(asset, 9), memo: memo() };
                [open].into_iter().chain(self.one_in(2).then_some(Step::Transfer(leg))).collect()
            }
            14..=15 => return Some(Operation::Annotate { account: self.account() }),
            _ => {
                let is_wallet_payment = |operation: &Operation| {
                    operation.steps().any(|step| step.kind == LineKind::Draw || step.kind.captures())
                };
                let original = self.earlier(is_wallet_payment).filter(|_| !self.one_in(3));
                originals.extend(original.as_ref().map(Original::of));
                let request = original.map_or_else(|| self.wallet_hold(), |original| original.id);
                let amount = self.one_in(2).then(|| self.money(asset, 4));
                vec![Step::Refund { request, step: None, amount, memo: memo(), force: self.one_in(3) }]
            }
        };
        let operation = Operation::Transaction(Box::new(Transaction::new(steps, originals)));
        Request::new(id("valid"), operation).ok().map(|request| request.operation)
    }

    /// Sets the pairs of an annotation, or sometimes a limit.
    pub(super) fn with_wallet_options(&mut self, request: Request) -> Request {
        if let Operation::Annotate { .. } = request.operation {
            let (key, value) = self.pair();
            let value = if self.one_in(4) { String::new() } else { value };
            return request.with_metadata(Metadata::new([(key, value)]).unwrap()).unwrap();
        }
        let limit = self.one_in(6).then(|| AmountLimit::new(vec![self.money(self.assets[0], 20)]).unwrap());
        limit.and_then(|limit| request.clone().with_limit(limit).ok()).unwrap_or(request)
    }

    /// Mostly a recent one, which is still open.
    fn wallet_hold(&mut self) -> RequestId {
        if self.wallet_holds.is_empty() || self.one_in(6) {
            return self.hold();
        }
        let among = if self.one_in(4) { self.wallet_holds.len() } else { self.wallet_holds.len().min(2) };
        let age = self.below(among as u64) as usize;
        self.wallet_holds[self.wallet_holds.len() - 1 - age].clone()
    }

    /// It may have the id of its request. A payment before it leaves little in the first account.
    fn hold_on_several(&mut self) -> Operation {
        let asset = self.assets[0];
        let is_lone = self.one_in(2);
        let hold = id(&format!("{}{}", if is_lone { "r" } else { "w" }, self.sent.len()));
        self.wallet_holds.push(hold.clone());
        let mut from: Vec<_> =
            self.pick(&[&["ab", "a"][..], &["abc", "ab", "a"], &["ab"]]).iter().copied().map(account).collect();
        from.extend((from.len() == 1 || self.one_in(2)).then(|| Account::world(asset)));
        let top_up =
            Leg { from: Account::world(asset), to: account("ab"), amount: self.money(asset, 6), memo: String::new() };
        let amount = self.money(asset, 50);
        let timeout_ms = self.pick(&[3 * DAY, 90 * DAY]);
        let hold = Step::Hold {
            id: hold,
            from,
            to: account("b"),
            amount,
            memo: "call".to_owned(),
            timeout_ms,
            four_eyes: false,
        };
        let steps = if is_lone { vec![hold] } else { vec![Step::Transfer(top_up), hold] };
        Operation::Transaction(Box::new(Transaction::new(steps, Vec::new())))
    }

    fn draw(&mut self) -> Step {
        let asset = self.assets[0];
        let (from, to): (&[&str], _) =
            self.pick(&[(&["ab", "a"][..], "b"), (&["abc", "ab", "b"], "a"), (&["a", "b"], "ab"), (&["ab"], "a")]);
        let mut from: Vec<_> = from.iter().copied().map(account).collect();
        let amount = (!self.one_in(3)).then(|| self.money(asset, 60));
        from.extend((amount.is_some() && self.one_in(3)).then(|| Account::world(asset)));
        Step::Draw { from, to: account(to), amount, memo: self.pick(&["", "usage"]).to_owned() }
    }
}

//! Seeded random batches that use every verb, and refer to requests of any age.

mod wallet;

use raftbank_ledger::{
    Account, Amount, Asset, Author, Day, Genesis, GenesisAccount, Leg, MemberChange, MemberKey, Metadata, Money,
    Operation, Original, Request, RequestId, SOURCES_LEVEL, Step, Transaction,
};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::chain::{IndexedChain, genesis, node};
use super::{DAY, NOON, account, id};
use crate::Limits;

/// Some are prefixes of others, like their keys.
const NAMES: [&str; 6] = ["a", "ab", "abc", "b", "late", "usd"];

pub struct Random {
    rng: ChaCha8Rng,
    pub time_ms: u64,
    /// The first is that of most accounts. The last of three is added by a block.
    assets: Vec<Asset>,
    sent: Vec<Request>,
    /// The holds that [`Random::wallet_operation`] has placed.
    wallet_holds: Vec<RequestId>,
    pub level: u32,
}

impl Random {
    /// Odd seeds have several assets. Seeds 0 and 1 use feature level 1, seeds 2 and 3 level 2, seed 4 level 3,
    /// and later ones level 6.
    pub fn new(seed: u64) -> Self {
        let assets = match seed % 2 {
            0 => vec![Asset::NONE],
            _ => ["EUR", "USD", "CHF"].map(|code| Asset::new(code, 0).unwrap()).to_vec(),
        };
        Self {
            rng: ChaCha8Rng::seed_from_u64(seed),
            time_ms: NOON,
            assets,
            sent: Vec::new(),
            wallet_holds: Vec::new(),
            level: if seed < 5 { 1 + (seed / 2) as u32 } else { SOURCES_LEVEL },
        }
    }

    pub fn chain(seed: u64, blocks: u64, limits: Limits) -> (IndexedChain, Self) {
        let mut random = Self::new(seed);
        let mut chain = IndexedChain::with(&random.genesis(), limits);
        for _ in 0..blocks {
            let batch = random.batch();
            chain.push(random.time_ms, batch);
        }
        (chain, random)
    }

    pub fn genesis(&self) -> Genesis {
        let counted = self.assets.iter().take(2).filter(|asset| !asset.is_none());
        let funded = |name| {
            let asset = Some(self.asset_of(&account(name))).filter(|asset| !asset.is_none());
            GenesisAccount {
                asset: asset.map(|asset| asset.code().to_owned()),
                ..GenesisAccount::new(account(name), 200)
            }
        };
        let assets = counted.map(|asset| (asset.code().to_owned(), 0)).collect();
        Genesis { time_ms: NOON, level: self.level, assets, accounts: vec![funded("a"), funded("b")], ..genesis() }
    }

    pub fn below(&mut self, end: u64) -> u64 {
        self.rng.next_u64() % end
    }

    pub fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    pub fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.below(all.len() as u64) as usize].clone()
    }

    pub fn accounts(&self) -> Vec<Account> {
        NAMES.into_iter().map(account).chain(self.assets.iter().copied().map(Account::world)).collect()
    }

    fn asset_of(&self, account: &Account) -> Asset {
        let of_world = self.assets.iter().copied().find(|asset| Account::world(*asset) == *account);
        of_world.unwrap_or(self.assets[usize::from(account.as_str() == "usd") % self.assets.len()])
    }

    fn account(&mut self) -> Account {
        if self.one_in(2) { account(self.pick(&["a", "b"])) } else { self.pick(&self.accounts()) }
    }

    fn money(&mut self, asset: Asset, most: u64) -> Money {
        Money { amount: Amount::new(1 + self.below(most)).unwrap(), asset }
    }

    fn leg(&mut self) -> Leg {
        let from = self.account();
        let to = self.account();
        Leg { amount: self.money(self.asset_of(&from), 30), from, to, memo: self.pick(&["", "rent"]).to_owned() }
    }

    fn earlier(&mut self, is_wanted: impl Fn(&Operation) -> bool) -> Option<Request> {
        let all: Vec<Request> = self.sent.iter().filter(|sent| is_wanted(&sent.operation)).cloned().collect();
        // Recent holds are still open, and the first payments are refunded again and again.
        let among = match self.below(3) {
            0 => &all[all.len().saturating_sub(3)..],
            1 => &all[..all.len().min(8)],
            _ => &all[..],
        };
        (!among.is_empty()).then(|| self.pick(among))
    }

    /// Sometimes the id of the next request, which may turn out to be a hold.
    fn hold(&mut self) -> RequestId {
        if self.level > 1 && self.one_in(3) {
            return self.step_hold();
        }
        let earlier = self.earlier(|operation| matches!(operation, Operation::Pending { .. }));
        earlier.filter(|_| !self.one_in(6)).map_or(id(&format!("r{}", self.sent.len() + 1)), |hold| hold.id)
    }

    fn refund(&mut self) -> Option<Operation> {
        let is_payment = |operation: &Operation| {
            use Operation::{Credit, Linked, Pending, Transfer};
            matches!(operation, Transfer { .. } | Credit { .. } | Pending { .. } | Linked { .. })
        };
        let original = Original::of(&self.earlier(is_payment)?);
        let amount = match &original.operation {
            Operation::Transfer { amount, .. }
            | Operation::Credit { amount, .. }
            | Operation::Pending { amount, .. } => Some(self.money(amount.asset, 8)),
            _ => None,
        };
        Some(Operation::Reverse { original: Box::new(original), amount, memo: String::new() })
    }

    /// Few enough that steps meet holds of any age, and ids that are taken.
    fn step_hold(&mut self) -> RequestId {
        id(&format!("h{}", self.below(1 + self.sent.len() as u64 / 8)))
    }

    fn transaction(&mut self) -> Operation {
        let mut steps = Vec::new();
        let mut originals = Vec::new();
        for _ in 0..self.pick(&[1, 1, 2, 3]) {
            let memo = String::new();
            let step = match self.below(8) {
                0..=1 => Step::hold(self.step_hold(), self.leg(), self.pick(&[1, 3 * DAY, 90 * DAY]), false),
                2 => Step::Post { hold: self.hold(), amount: None, memo },
                3 if self.one_in(2) => Step::Void { hold: self.hold() },
                4..=5 => {
                    let step = self.one_in(2).then(|| self.below(2) as u8);
                    let payment = self.earlier(|operation| {
                        operation.moves_money() && !matches!(operation, Operation::Reverse { .. })
                    });
                    let original = payment
                        .map(|payment| Original::of(&payment))
                        .filter(|original| !original.refundable(step).is_empty());
                    let request = original.as_ref().map_or_else(|| self.hold(), |original| original.id.clone());
                    // A hold that is named without its original must not be a request that another step quotes.
                    let request = if original.is_none() && request.as_str().starts_with('r') {
                        self.step_hold()
                    } else {
                        request
                    };
                    originals.extend(original);
                    Step::Refund {
                        request,
                        step,
                        amount: step.map(|_| self.money(self.assets[0], 8)),
                        memo,
                        force: false,
                    }
                }
                _ => Step::Transfer(self.leg()),
            };
            steps.push(step);
        }
        Operation::Transaction(Box::new(Transaction::new(steps, originals)))
    }

    fn operation(&mut self) -> Operation {
        match if self.level > 1 { self.below(40) } else { u64::MAX } {
            0..=9 => return self.transaction(),
            10 if self.one_in(3) => return Operation::Freeze { account: self.account() },
            11 => return Operation::Unfreeze { account: self.account() },
            12 if self.one_in(3) => return Operation::ClosePeriod { through: Day::of(self.time_ms - 4 * DAY) },
            _ => {}
        }
        let Leg { from, to, amount, memo } = self.leg();
        let asset = amount.asset;
        match self.below(26) {
            0..=1 => Operation::Open { account: from, asset, overdraft: self.below(20) },
            2 => Operation::Overdraft { account: from, asset, overdraft: self.below(50) },
            3 => Operation::Close { account: from },
            // It is rarely paid, so it is often empty enough to close.
            4 if self.one_in(2) => Operation::Close { account: account("late") },
            4 => Operation::Open { account: account("late"), asset: self.assets[0], overdraft: 0 },
            5..=6 => Operation::Credit { account: from, amount, memo },
            7 => Operation::Debit { account: from, amount, memo },
            8..=9 => Operation::Linked { legs: (0..2 + self.below(2)).map(|_| self.leg()).collect() },
            10..=13 => {
                let timeout_ms = self.pick(&[1, 1, DAY, 3 * DAY, 90 * DAY]);
                Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes: self.one_in(6) }
            }
            14..=16 => {
                let amount = self.one_in(2).then(|| self.money(self.assets[0], 10));
                Operation::Post { pending: self.hold(), amount, memo }
            }
            17 => Operation::Void { pending: self.hold() },
            18..=21 => self.refund().unwrap_or(Operation::Transfer { from, to, amount, memo }),
            22 => self.administration(),
            _ => Operation::Transfer { from, to, amount, memo },
        }
    }

    fn administration(&mut self) -> Operation {
        let number = 2 + self.below(3) as u8;
        let name = node(&format!("n{number}"));
        match self.below(7) {
            0 => Operation::Member(MemberChange::Add { name, key: MemberKey([number; 32]), votes: self.one_in(2) }),
            1 => Operation::Member(MemberChange::Promote { number: number.into() }),
            2 => Operation::Member(MemberChange::Remove { name }),
            3 => Operation::Member(MemberChange::Signed { note: "a note".to_owned() }),
            4 | 5 if self.assets.len() > 2 => Operation::Asset(self.assets[2]),
            _ => Operation::Put { key: vec![number], value: vec![1; self.below(9) as usize] },
        }
    }

    pub fn pair(&mut self) -> (String, String) {
        (self.pick(&["order", "shop"]).to_owned(), self.pick(&["a", "A", "b"]).to_owned())
    }

    fn request(&mut self) -> Request {
        if self.one_in(8)
            && let Some(earlier) = self.earlier(|_| true)
        {
            // A retry, or another request under its id.
            return if self.one_in(2) { earlier } else { Request::new(earlier.id, self.operation()).unwrap() };
        }
        let operation = (self.level > 2 && self.one_in(2)).then(|| self.wallet_operation()).flatten();
        let operation = operation.unwrap_or_else(|| self.operation());
        let date =
            (operation.moves_money() && self.one_in(3)).then(|| Day::of(self.time_ms + self.below(9) * DAY - 5 * DAY));
        let author = Author::parse(self.pick(&["ann", "ben"])).unwrap();
        let mut request = Request::new(id(&format!("r{}", self.sent.len())), operation).unwrap();
        if self.level > 1 && self.one_in(3) {
            let metadata = Metadata::new([self.pair()]).unwrap();
            request = request.clone().with_metadata(metadata).unwrap_or(request);
        }
        if self.level > 2 {
            request = self.with_wallet_options(request);
        }
        self.sent.push(request.by(Some(author)).dated(date).unwrap());
        self.sent[self.sent.len() - 1].clone()
    }

    /// The next batch, for a block of `self.time_ms`. Some are empty, and some span several chunks.
    pub fn batch(&mut self) -> Vec<Request> {
        self.time_ms += self.pick(&[0, 1, 1_000, DAY / 2, DAY / 2, 2 * DAY]);
        let count = if self.one_in(25) { 150 } else { self.pick(&[0, 1, 2, 5, 9, 14]) };
        (0..count).map(|_| self.request()).collect()
    }
}

//! Seeded random batches that use every verb, and refer to requests of any age.

use raftbank_ledger::{
    Account, Amount, Asset, Author, Day, Genesis, GenesisAccount, Leg, MemberChange, MemberKey, Money, Operation,
    Original, Request, RequestId,
};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::chain::{Chain, genesis, node};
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
}

impl Random {
    /// Odd seeds have several assets.
    pub fn new(seed: u64) -> Self {
        let assets = match seed % 2 {
            0 => vec![Asset::NONE],
            _ => ["EUR", "USD", "CHF"].map(|code| Asset::new(code, 0).unwrap()).to_vec(),
        };
        Self { rng: ChaCha8Rng::seed_from_u64(seed), time_ms: NOON, assets, sent: Vec::new() }
    }

    pub fn chain(seed: u64, blocks: u64, limits: Limits) -> (Chain, Self) {
        let mut random = Self::new(seed);
        let mut chain = Chain::with(&random.genesis(), limits);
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
        Genesis { time_ms: NOON, assets, accounts: vec![funded("a"), funded("b")], ..genesis() }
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
        let (from, to) = (self.account(), self.account());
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

    /// Now and then the id of the next request, which may turn out to be a hold.
    fn hold(&mut self) -> RequestId {
        let earlier = self.earlier(|operation| matches!(operation, Operation::Pending { .. }));
        earlier.filter(|_| !self.one_in(6)).map_or(id(&format!("r{}", self.sent.len() + 1)), |hold| hold.id)
    }

    fn refund(&mut self) -> Option<Operation> {
        let is_payment = |operation: &Operation| {
            use Operation::{Credit, Linked, Pending, Transfer};
            matches!(operation, Transfer { .. } | Credit { .. } | Pending { .. } | Linked { .. })
        };
        let Request { id, date, operation, .. } = self.earlier(is_payment)?;
        let amount = match &operation {
            Operation::Transfer { amount, .. }
            | Operation::Credit { amount, .. }
            | Operation::Pending { amount, .. } => Some(self.money(amount.asset, 8)),
            _ => None,
        };
        Some(Operation::Reverse {
            original: Box::new(Original { metadata: Default::default(), id, date, operation }),
            amount,
            memo: String::new(),
        })
    }

    fn operation(&mut self) -> Operation {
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

    fn request(&mut self) -> Request {
        if self.one_in(8)
            && let Some(earlier) = self.earlier(|_| true)
        {
            // A retry, or another request under its id.
            return if self.one_in(2) { earlier } else { Request::new(earlier.id, self.operation()).unwrap() };
        }
        let operation = self.operation();
        let date =
            (operation.moves_money() && self.one_in(3)).then(|| Day::of(self.time_ms + self.below(9) * DAY - 5 * DAY));
        let author = Author::parse(self.pick(&["ann", "ben"])).unwrap();
        let request = Request::new(id(&format!("r{}", self.sent.len())), operation).unwrap();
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

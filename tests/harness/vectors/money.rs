//! Vectors of a ledger with assets: overdrafts, a closed account, four-eyes holds, refunds, authors and value dates,
//! with their refusals, and forgeries with consistent hashes.

use anyhow::{Context, Result};
use raftbank_ledger::{
    Account, Asset, Author, Block, Day, Genesis, GenesisAccount, GenesisTransfer, Header, LEVEL_MAX, Leg, MemberChange,
    Money, NodeName, Number, OVERDRAFT_UNLIMITED, Operation, Original, Request, RequestId, Step, Transaction, Verb,
    merkle, pow,
};
use raftbank_proofs::{Keys, block_json};

use super::SampleLedger;
use super::files::Vectors;

/// The size of this chain's newest checkpoint.
const SIZE: usize = 5;

pub(super) fn eur() -> Result<Asset> {
    Ok(Asset::new("EUR", 2)?)
}

pub(super) fn account(name: &str) -> Result<Account> {
    Ok(Account::parse(name)?)
}

/// Parses an amount such as `12.50 EUR`.
pub(super) fn money(text: &str) -> Result<Money> {
    let (number, code) = text.split_once(' ').unwrap_or((text, ""));
    Money::parse(number, code).map_err(anyhow::Error::msg)
}

pub(super) fn pay(from: &str, to: &str, amount: &str, memo: &str) -> Result<Operation> {
    Ok(Operation::Transfer { from: account(from)?, to: account(to)?, amount: money(amount)?, memo: memo.to_owned() })
}

pub(super) fn leg(from: &str, to: &str, amount: &str) -> Result<Leg> {
    Ok(Leg { from: account(from)?, to: account(to)?, amount: money(amount)?, memo: String::new() })
}

pub(super) fn open(name: &str, asset: Asset, overdraft: u64) -> Result<Operation> {
    Ok(Operation::Open { account: account(name)?, asset, overdraft })
}

fn overdraft(name: &str, overdraft: u64) -> Result<Operation> {
    Ok(Operation::Overdraft { account: account(name)?, asset: eur()?, overdraft })
}

pub(super) fn close(name: &str) -> Result<Operation> {
    Ok(Operation::Close { account: account(name)? })
}

fn hold(to: &str, amount: &str, four_eyes: bool) -> Result<Operation> {
    let from = account("alice")?;
    let to = account(to)?;
    let amount = money(amount)?;
    Ok(Operation::Pending { from, to, amount, timeout_ms: 900_000, memo: "order".to_owned(), four_eyes })
}

pub(super) fn post(id: &str, amount: Option<&str>) -> Result<Operation> {
    let amount = amount.map(money).transpose()?;
    Ok(Operation::Post { pending: RequestId::parse(id)?, amount, memo: String::new() })
}

pub(super) fn reverse(of: &Request, amount: Option<&str>) -> Result<Operation> {
    let original = Box::new(Original::of(of));
    Ok(Operation::Reverse { original, amount: amount.map(money).transpose()?, memo: "back".to_owned() })
}

/// A request by this author; an empty `by` means none.
pub(super) fn request(id: &str, by: &str, operation: Result<Operation>) -> Result<Request> {
    let by = if by.is_empty() { None } else { Some(Author::parse(by)?) };
    Ok(Request::new(RequestId::parse(id)?, operation?)?.by(by))
}

pub(super) fn genesis() -> Result<Genesis> {
    let holder = |name: &str, asset: &str, balance: &str, overdraft: &str| {
        Ok::<_, anyhow::Error>(GenesisAccount {
            name: account(name)?,
            asset: Some(asset.to_owned()),
            balance: Number::Text(balance.to_owned()),
            overdraft: Number::Text(overdraft.to_owned()),
        })
    };
    Ok(Genesis {
        assets: [("EUR".to_owned(), 2), ("USD".to_owned(), 2), ("GOLD".to_owned(), 0)].into(),
        accounts: vec![
            holder("alice", "EUR", "100.00", "0")?,
            holder("shop", "EUR", "0", "20")?,
            holder("kim", "USD", "50.5", "unlimited")?,
        ],
        transfers: vec![GenesisTransfer {
            from: account("alice")?,
            to: account("shop")?,
            amount: Number::Text("2.5".to_owned()),
        }],
        ..super::genesis("pepper")?
    })
}

/// The requests of the last block.
fn last(rent: &Request, split: &Request, order: &Request) -> Result<Vec<Request>> {
    Ok(vec![
        request("post-same", "kim", post("strict", None))?,
        request("post-nobody", "", post("strict", None))?,
        request("post-number", "uid:1000", post("strict", None))?,
        request("post-other", "lee", post("strict", Some("4.00 EUR")))?,
        request("back-1", "kim", reverse(rent, Some("2.50 EUR")))?.dated(Day::new(1970, 12, 1))?,
        request("back-2", "kim", reverse(rent, Some("10.01 EUR")))?,
        request("back-3", "kim", reverse(&Request { date: None, ..rent.clone() }, Some("1.00 EUR")))?,
        request("back-split", "kim", reverse(split, None))?,
        request("ahead", "kim", pay("alice", "shop", "1.00 EUR", ""))?.dated(Day::new(1971, 1, 3))?,
        request("back-again", "kim", reverse(split, None))?,
        request("back-order", "kim", reverse(order, Some("4.00 EUR")))?,
    ])
}

/// A request of this verb that commits after those of the verbs before it. No wildcard: a new verb needs an example.
fn example(verb: Verb, rent: &Request) -> Result<Operation> {
    let alice = account("alice")?;
    let memo = "cash".to_owned();
    match verb {
        Verb::Open => open("new", eur()?, 100),
        Verb::Transfer => pay("alice", "shop", "1.00 EUR", "Müller"),
        Verb::Credit => Ok(Operation::Credit { account: alice, amount: money("2.00 EUR")?, memo }),
        Verb::Debit => Ok(Operation::Debit { account: alice, amount: money("3.00 EUR")?, memo }),
        Verb::Put => Ok(Operation::Put { key: b"logo".to_vec(), value: vec![0, 255] }),
        Verb::Linked => {
            Ok(Operation::Linked { legs: vec![leg("alice", "shop", "5.00 EUR")?, leg("shop", "alice", "0.05 EUR")?] })
        }
        Verb::Pending => hold("shop", "4.00 EUR", false),
        Verb::Post => post(Verb::Pending.name(), Some("3.50 EUR")),
        Verb::Void => Ok(Operation::Void { pending: RequestId::parse("order")? }),
        Verb::Member => Ok(Operation::Member(MemberChange::Add {
            name: NodeName::parse("n4")?,
            key: super::public(4),
            votes: false,
        })),
        Verb::Overdraft => overdraft("shop", 500),
        Verb::Close => close("new"),
        Verb::Asset => Ok(Operation::Asset(Asset::new("GBP", 2)?)),
        Verb::Reverse => reverse(rent, Some("2.50 EUR")),
        Verb::Transaction => {
            let refund = Step::Refund { request: rent.id.clone(), step: None, amount: None, memo, force: false };
            let steps = vec![Step::Transfer(leg("alice", "shop", "1.00 EUR")?), refund];
            Ok(Operation::Transaction(Box::new(Transaction::new(steps, vec![Original::of(rent)]))))
        }
        Verb::Freeze => Ok(Operation::Freeze { account: alice }),
        Verb::Unfreeze => Ok(Operation::Unfreeze { account: alice }),
        Verb::ClosePeriod => Ok(Operation::ClosePeriod { through: Day::of(0) }),
        Verb::ReopenPeriod => Ok(Operation::ReopenPeriod { from: Day::of(0) }),
        Verb::Annotate => Ok(Operation::Annotate { account: Account::parse("alice")? }),
        Verb::Attest => super::attestations::attest("a"),
    }
}

impl SampleLedger {
    /// A ledger at the newest level whose block 2 has one request of each verb, with the verb's name as its id.
    pub fn with_every_verb() -> Result<Self> {
        let mut ledger = Self::begin(&Genesis { level: LEVEL_MAX, ..genesis()? })?;
        let rent = request("rent", "kim", pay("alice", "shop", "12.50 EUR", "rent"))?;
        // On the second day, so that there is one to close.
        let time_ms = 86_400_000;
        ledger.push_at(vec![rent.clone(), request("order", "kim", hold("shop", "1.00 EUR", false))?], 0, time_ms)?;
        let requests = Verb::ALL.iter().map(|verb| request(verb.name(), "kim", example(*verb, &rent)));
        ledger.push_at(requests.collect::<Result<_>>()?, 1, time_ms)?;
        Ok(ledger)
    }

    /// A ledger with assets, and four blocks after block 0.
    pub fn with_assets() -> Result<Self> {
        let mut ledger = Self::begin(&genesis()?)?;
        let gbp = Asset::new("GBP", 18)?;
        let usd = Asset::new("USD", 2)?;
        let credit = |name: &str, amount: &str| {
            Ok(Operation::Credit { account: account(name)?, amount: money(amount)?, memo: "cash".to_owned() })
        };
        let rent = request("rent", "kim", pay("alice", "shop", "12.50 EUR", "rent"))?.dated(Day::new(1970, 11, 30))?;
        let split =
            Operation::Linked { legs: vec![leg("alice", "shop", "5.00 EUR")?, leg("shop", "fees", "0.05 EUR")?] };
        let split = request("split", "kim", Ok(split))?;
        let order = request("strict", "kim", hold("shop", "10.00 EUR", true))?;
        let accounts = vec![
            request("fees", "", open("fees", eur()?, OVERDRAFT_UNLIMITED))?,
            request("no-gbp", "", credit("gb", "0.000000000000000001 GBP"))?,
            request("gbp", "root", Ok(Operation::Asset(gbp)))?,
            request("gbp-2", "root", Ok(Operation::Asset(Asset::new("GBP", 2)?)))?,
            request("gb", "", open("gb", gbp, 0))?,
            request("gb-cash", "", credit("gb", "0.000000000000000001 GBP"))?,
            request("gb-2", "", open("gb-2", Asset::new("GBP", 2)?, 0))?,
            request("world", "", open("world:JPY", usd, 0))?,
            request("currencies", "kim", pay("alice", "kim", "1.00 EUR", ""))?,
            rent.clone(),
            split.clone(),
        ];
        let terms = vec![
            request("owe", "", pay("shop", "alice", "39.95 EUR", "all of the overdraft"))?,
            request("owe-more", "", pay("shop", "alice", "0.01 EUR", ""))?,
            request("lower", "root", overdraft("shop", 500))?,
            request("raise-world", "root", overdraft("world:EUR", 500))?,
            request("close", "root", close("shop"))?,
            request("in", "", credit("shop", "20.00 EUR"))?,
            request("close-2", "root", close("shop"))?,
            request("closed", "", credit("shop", "1.00 EUR"))?,
        ];
        let again = vec![
            request("again-usd", "root", open("shop", usd, 0))?,
            request("again", "root", open("shop", eur()?, 2_000))?,
            request("nobody", "", hold("shop", "1.00 EUR", true))?,
            request("number", "uid:1000", hold("shop", "1.00 EUR", true))?,
            order.clone(),
            request("back-early", "kim", reverse(&order, Some("1.00 EUR")))?,
        ];
        let last = last(&rent, &split, &order)?;
        for (number, batch) in [accounts, terms, again, last].into_iter().enumerate() {
            ledger.push(batch, number as u64)?;
        }
        Ok(ledger)
    }

    /// The last block with the request `id` altered, and its hashes recomputed.
    pub(super) fn altered(&self, id: &str, alter: impl Fn(&mut Request)) -> Result<Block> {
        let mut block = self.blocks.last().context("a block")?.clone();
        let entry = block.entries.iter_mut().find(|entry| entry.request.id.as_str() == id).context("a request")?;
        alter(&mut entry.request);
        let header = Header { transaction_root: merkle::root(&block.entry_leaves()), ..block.header.clone() };
        let nonce = pow::mine(&header, 0, 1 << 20).context("a nonce")?;
        Ok(Block { header: Header { nonce, ..header }, ..block })
    }
}

pub(super) fn all(vectors: &mut Vectors) -> Result<()> {
    let ledger = SampleLedger::with_assets()?;
    let keys: Keys = ledger.keys()?;
    let keys = vectors.file("money-keys.txt", keys);
    let lines: Vec<String> = ledger.blocks.iter().map(|block| format!("{}\n", block_json(block))).collect();
    let chain = vectors.file("money-chain.jsonl", lines.concat());
    let head = vectors.file("money-checkpoint.txt", ledger.checkpoint(SIZE));
    vectors.case(0, "a bank with assets, and its head", &["export", &chain, "--checkpoint", &head, "--keys", &keys]);
    for (name, why, old, new) in [
        ("decimals", "an amount without all its decimals", "\"amount\":\"12.50\"", "\"amount\":\"12.5\""),
        ("asset", "an amount of another asset", "\"12.50\",\"asset\":\"EUR\"", "\"12.50\",\"asset\":\"USD\""),
        ("date", "another value date", "\"1970-11-30\"", "\"1970-11-29\""),
        ("day", "a day that there is not", "\"1970-11-30\"", "\"1970-11-31\""),
        ("unlimited", "another spelling of unlimited", "\"unlimited\"", "\"92233720368547758.07\""),
    ] {
        let bad = vectors.file(&format!("bad-money-{name}.jsonl"), lines.concat().replacen(old, new, 1));
        vectors.case(6, why, &["export", &bad]);
    }
    let kim = Author::parse("kim")?;
    let one = Some(money("1.00 EUR")?);
    let same = ledger.altered("post-other", |request| request.by = Some(kim.clone()))?;
    let more = ledger.altered("back-2", |request| {
        if let Operation::Reverse { amount, .. } = &mut request.operation {
            *amount = one;
        }
    })?;
    for (name, why, block) in
        [("eyes", "one person makes a hold and posts it", same), ("back", "a reversal refused without a reason", more)]
    {
        let forged = format!("{}\n", block_json(&block));
        let bad = vectors.file(&format!("bad-money-{name}.jsonl"), [&lines[..SIZE - 1], &[forged]].concat().concat());
        vectors.case(6, why, &["export", &bad]);
    }
    for id in ["rent", "gbp", "lower", "close-2", "strict", "back-1", "back-split"] {
        let found = ledger.requests().find(|(_, _, entry)| entry.request.id.as_str() == id);
        let (height, index, _) = found.context("a request")?;
        let name = vectors.file(&format!("money-receipt-{id}.txt"), ledger.receipt(height, index, SIZE));
        vectors.case(0, "a receipt", &["receipt", &name, "--keys", &keys]);
    }
    let asked = [("alice", 4), ("shop", 1), ("shop", 2), ("kim", 0), ("world:GBP", 1), ("world:GOLD", 4), ("world", 4)];
    for (account, height) in asked {
        let name = format!("money-balance-{}-{height}.txt", account.replace(':', "-"));
        let name = vectors.file(&name, ledger.balance(account, height, SIZE)?);
        vectors.case(0, "a balance", &["balance", &name, "--keys", &keys]);
    }
    let closed = ledger.balance("shop", 2, SIZE)?.to_string();
    for (name, why, old, new) in [
        ("open", "a closed account that is said to be open", "overdraft closed", "overdraft 0.00"),
        ("asset", "a balance of another asset", " EUR\n", " USD\n"),
        ("minus", "another spelling of nothing", "balance 0.00", "balance -0.00"),
    ] {
        let name = vectors.file(&format!("bad-money-balance-{name}.txt"), closed.replacen(old, new, 1));
        vectors.case(6, why, &["balance", &name, "--keys", &keys]);
    }
    Ok(())
}

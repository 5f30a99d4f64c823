//! Vectors of feature level 2: transactions, metadata, freezes and period closes with their refusals, and forgeries.

use anyhow::{Context, Result};
use raftbank_ledger::{
    Block, Day, Failure, Genesis, Leg, MEMO_BYTES_MAX, Metadata, Operation, Original, Request, RequestId, STEPS_MAX,
    Step, Transaction,
};
use raftbank_proofs::{ReceiptRequest, block_json, entry_json};

use super::SampleLedger;
use super::files::Vectors;
use super::money::{account, eur, genesis, leg, money, open, pay, post, request, reverse};

/// 1970-02-10, so that January can be closed.
const NOW_MS: u64 = 40 * 86_400_000;
const KEYS: &str = "market-keys.txt";

pub(super) fn transaction(id: &str, steps: Vec<Result<Step>>, originals: &[&Request]) -> Result<Request> {
    let originals = originals.iter().copied().map(Original::of).collect();
    let transaction = Transaction::new(steps.into_iter().collect::<Result<_>>()?, originals);
    request(id, "kim", Ok(Operation::Transaction(Box::new(transaction))))
}

pub(super) fn transfer(from: &str, to: &str, amount: &str) -> Result<Step> {
    leg(from, to, amount).map(Step::Transfer)
}

pub(super) fn hold(id: &str, amount: &str, four_eyes: bool) -> Result<Step> {
    Ok(Step::hold(RequestId::parse(id)?, leg("alice", "shop", amount)?, 900_000, four_eyes))
}

pub(super) fn capture(hold: &str, amount: Option<&str>) -> Result<Step> {
    Ok(Step::Post { hold: RequestId::parse(hold)?, amount: amount.map(money).transpose()?, memo: "shipped".into() })
}

pub(super) fn refund(of: &str, step: Option<u8>, amount: Option<&str>) -> Result<Step> {
    let request = RequestId::parse(of)?;
    let amount = amount.map(money).transpose()?;
    Ok(Step::Refund { request, step, amount, memo: String::new(), force: false })
}

fn day(text: &str) -> Result<Day> {
    Day::parse(text).context("a day")
}

fn export(blocks: &[Block]) -> String {
    blocks.iter().map(|block| format!("{}\n", block_json(block))).collect()
}

/// Keys that JavaScript would sort differently, or not keep at all, and a value that needs escapes.
fn awkward() -> Result<Metadata> {
    let keys = ["10", "9", "__proto__", "\u{ff5e}", "\u{1f600}"].map(|key| (key, ""));
    Ok(Metadata::new(keys.into_iter().chain([("note", "\"\\\n\u{1}\u{7f}\u{2028}é")]))?)
}

fn payments_and_refunds() -> Result<[Vec<Request>; 3]> {
    let tag = Metadata::new([("order", "1042")])?;
    let rent = request("rent", "kim", pay("alice", "shop", "12.50 EUR", "rent"))?.with_metadata(tag.clone())?;
    let legs = vec![leg("alice", "shop", "5.00 EUR")?, leg("shop", "fees", "0.50 EUR")?];
    let split = request("split", "kim", Ok(Operation::Linked { legs }))?;
    let holds = vec![hold("h1", "30.00 EUR", false), hold("h2", "5.00 EUR", false), hold("h3", "4.00 EUR", true)];
    let order = transaction("order", holds, &[])?;
    let void = Step::Void { hold: RequestId::parse("h2")? };
    let steps = vec![capture("h1", Some("20.00 EUR")), transfer("shop", "fees", "2.00 EUR"), Ok(void)];
    let sale = transaction("sale", steps, &[])?.dated(Some(day("1970-01-31")?))?.with_metadata(tag)?;
    let approval = request("approval", "lee", post("h3", None))?;
    let fees = request("fees", "", open("fees", eur()?, 0))?.with_metadata(awkward()?)?;
    let short = vec![hold("h4", "1.00 EUR", false), transfer("fees", "shop", "9.00 EUR")];
    Ok([
        vec![fees, rent.clone(), split.clone(), order.clone()],
        vec![
            sale.clone(),
            transaction("short", short, &[])?,
            transaction("taken", vec![hold("h1", "1.00 EUR", false)], &[])?,
            transaction("eyes", vec![capture("h3", None)], &[])?,
            transaction("payee", vec![transfer("alice", "kim", "1.00 EUR")], &[])?,
            approval.clone(),
            transaction("again", vec![hold("h4", "1.00 EUR", false)], &[])?,
        ],
        vec![
            transaction("back-step", vec![refund("sale", Some(0), Some("5.00 EUR"))], &[&sale])?,
            transaction("back-hold", vec![refund("h1", None, Some("3.00 EUR"))], &[])?,
            transaction("back-over", vec![refund("order", Some(0), Some("12.01 EUR"))], &[&order])?,
            transaction("back-rest", vec![refund("sale", None, None)], &[&sale])?,
            transaction("back-none", vec![refund("sale", None, None)], &[&sale])?,
            transaction("back-usd", vec![refund("h3", None, Some("1.00 USD"))], &[])?,
            transaction("back-unquoted", vec![refund("rent", None, None)], &[])?,
            request("back-rent", "kim", reverse(&rent, Some("2.50 EUR")))?,
            transaction(
                "back-many",
                vec![refund("split", Some(1), None), refund("approval", None, None), refund("rent", None, None)],
                &[&split, &approval, &rent],
            )?,
            request("back-split", "kim", reverse(&split, None))?,
        ],
    ])
}

fn controls() -> Result<Vec<Request>> {
    let dated = |id, date| -> Result<Request> {
        Ok(transaction(id, vec![transfer("shop", "alice", "1.00 EUR")], &[])?.dated(Some(day(date)?))?)
    };
    Ok(vec![
        request("freeze", "root", Ok(Operation::Freeze { account: account("alice")? }))?,
        request("frozen", "kim", pay("alice", "shop", "1.00 EUR", ""))?,
        transaction("frozen-hold", vec![transfer("shop", "alice", "1.00 EUR"), capture("h4", None)], &[])?,
        request("unfreeze", "root", Ok(Operation::Unfreeze { account: account("alice")? }))?,
        transaction("thawed", vec![capture("h4", None)], &[])?,
        request("today", "root", Ok(Operation::ClosePeriod { through: day("1970-02-10")? }))?,
        request("close", "root", Ok(Operation::ClosePeriod { through: day("1970-02-01")? }))?,
        dated("closed", "1970-02-01")?,
        request("reopen", "root", Ok(Operation::ReopenPeriod { from: day("1970-02-01")? }))?,
        dated("reopened", "1970-02-01")?,
        dated("still-closed", "1970-01-31")?,
    ])
}

impl SampleLedger {
    /// A ledger whose block 2 has a transaction of close to a megabyte as JSON.
    pub fn with_long_transaction() -> Result<Self> {
        let mut ledger = Self::begin(&Genesis { level: 2, ..genesis()? })?;
        let memo = "\u{1}".repeat(MEMO_BYTES_MAX);
        let step = || Ok(Step::Transfer(Leg { memo: memo.clone(), ..leg("alice", "shop", "0.01 EUR")? }));
        let payment = |id| transaction(id, (0..STEPS_MAX).map(|_| step()).collect(), &[]);
        let payments = [payment("a")?, payment("b")?, payment("c")?, payment("d")?];
        let steps = payments.iter().map(|payment| refund(payment.id.as_str(), Some(127), None)).collect();
        let refunds = transaction("long", steps, &payments.each_ref())?;
        ledger.push(payments.into(), 0)?;
        ledger.push(vec![refunds], 1)?;
        Ok(ledger)
    }

    /// The receipt of the request with this id, and the request itself if the receipt has only its hash.
    pub(super) fn receipt_of(&self, id: &str) -> Result<(String, Option<String>)> {
        let (height, index, entry) =
            self.requests().find(|(_, _, entry)| entry.request.id.as_str() == id).context("a request")?;
        let receipt = self.receipt(height, index, self.blocks.len());
        let detached = matches!(receipt.request, ReceiptRequest::Leaf(_)).then(|| format!("{}\n", entry_json(entry)));
        Ok((receipt.to_string(), detached))
    }
}

pub(super) fn all(vectors: &mut Vectors) -> Result<()> {
    let mut ledger = SampleLedger::begin(&Genesis { level: 2, ..genesis()? })?;
    for (number, batch) in (0..).zip(payments_and_refunds()?.into_iter().chain([controls()?])) {
        ledger.push_at(batch, number, NOW_MS)?;
    }
    vectors.file(KEYS, ledger.keys()?);
    let chain = vectors.file("market-chain.jsonl", export(&ledger.blocks));
    vectors.case(0, "transactions, metadata, freezes and period closes", &["export", &chain]);
    forged_results(&ledger, vectors)?;
    below_level(vectors)?;
    receipts(&ledger, vectors)
}

/// The hashes and the state root are consistent, so only executing the transaction exposes the forgery.
fn forged_results(ledger: &SampleLedger, vectors: &mut Vectors) -> Result<()> {
    let less = money("0.99 EUR")?;
    let shop = account("shop")?;
    let mut forge = |name: &str, why, id, forgery: &dyn Fn(&mut Transaction)| -> Result<()> {
        let last = ledger.altered(id, |request| {
            if let Operation::Transaction(transaction) = &mut request.operation {
                forgery(transaction);
            }
        })?;
        let text = export(&ledger.blocks[..ledger.blocks.len() - 1]) + &export(&[last]);
        let bad = vectors.file(&format!("bad-market-{name}.jsonl"), text);
        vectors.case(6, why, &["export", &bad]);
        Ok(())
    };
    forge("effect", "a post records less than it moved", "thawed", &|all| all.effects[0].amount = less)?;
    forge("no-effect", "a post records nothing", "thawed", &|all| all.effects.clear())?;
    let blame = |step| Some(Failure { step, account: Some(shop.clone()) });
    forge("culprit", "a refusal blames another account", "frozen-hold", &|all| all.failure = blame(1))?;
    forge("step", "a refusal of the whole blames a step", "closed", &|all| all.failure = blame(0))
}

fn below_level(vectors: &mut Vectors) -> Result<()> {
    let tagged = request("rent", "kim", pay("alice", "shop", "1.00 EUR", ""))?.with_metadata(awkward()?)?;
    let quoting = request("back", "kim", reverse(&tagged, Some("1.00 EUR")))?;
    let new = transaction("new", vec![transfer("alice", "shop", "1.00 EUR")], &[])?;
    for (name, why, batch) in [
        ("verb", "a transaction at level 1", vec![new.clone()]),
        ("metadata", "metadata at level 1", vec![tagged]),
        ("original", "a refund that quotes metadata at level 1", vec![quoting]),
        ("early", "a transaction beside the level record", vec![Request::raise_level(RequestId::parse("up")?, 2), new]),
    ] {
        let mut ledger = SampleLedger::begin(&genesis()?)?;
        ledger.push(batch, 0)?;
        let bad = vectors.file(&format!("bad-market-level-{name}.jsonl"), export(&ledger.blocks));
        vectors.case(6, why, &["export", &bad]);
    }
    Ok(())
}

fn receipts(ledger: &SampleLedger, vectors: &mut Vectors) -> Result<()> {
    for id in ["fees", "order", "sale", "short", "taken", "back-rent", "back-rest", "back-many", "freeze", "closed"] {
        let (receipt, detached) = ledger.receipt_of(id)?;
        let name = vectors.file(&format!("market-receipt-{id}.txt"), receipt);
        let detached = detached.map(|request| vectors.file(&format!("market-request-{id}.json"), request));
        let detached = detached.iter().flat_map(|file| ["--request", file]);
        vectors.case(
            0,
            "a receipt",
            &["receipt", &name, "--keys", KEYS].into_iter().chain(detached).collect::<Vec<_>>(),
        );
    }
    // Those after the first two would give the bytes of the genuine entry to a lenient reader.
    for (name, why, id, old, new) in [
        ("value", "altered metadata", "rent", r#""1042""#, r#""1043""#),
        ("effect", "an altered effect", "thawed", r#""amount":"1.00""#, r#""amount":"2.00""#),
        ("order", "metadata in JavaScript's order", "fees", r#""10":"","9":"""#, r#""9":"","10":"""#),
        ("no-pairs", "empty metadata", "freeze", r#""outcome""#, r#""metadata":{},"outcome""#),
        ("no-effects", "an empty list of effects", "taken", r#""failure""#, r#""effects":[],"failure""#),
        ("no-account", "an empty account in a failure", "taken", r#"{"step":0}"#, r#"{"account":"","step":0}"#),
        ("no-step", "255 for no step", "back-hold", r#""request":"h1""#, r#""request":"h1","step":255"#),
        ("no-failure", "255 for no failure", "again", r#""id":"again""#, r#""failure":{"step":255},"id":"again""#),
    ] {
        let name =
            vectors.file(&format!("bad-market-receipt-{name}.txt"), ledger.receipt_of(id)?.0.replacen(old, new, 1));
        vectors.case(6, why, &["receipt", &name, "--keys", KEYS]);
    }
    Ok(())
}

//! Vectors of draws, adjustable holds, forced and open steps, annotations and amount limits: a chain with their
//! refusals and refunds, its receipts, and forgeries.

use anyhow::{Context, Result, ensure};
use raftbank_ledger::{
    AmountLimit, Asset, Genesis, Leg, Metadata, Operation, Request, RequestId, Step, Transaction, WALLET_LEVEL,
};

use super::SampleLedger;
use super::files::Vectors;
use super::levels::export;
use super::market::{capture, hold, refund, transaction, transfer};
use super::money::{account, close, eur, genesis, leg, money, pay, post, request, reverse};

const KEYS: &str = "wallet-keys.txt";
const MOST: &str = "92233720368547758.07 EUR";

pub(super) fn open(name: &str, overdraft: u64) -> Result<Step> {
    Ok(Step::Open { account: account(name)?, asset: eur()?, overdraft })
}

pub(super) fn draw(from: &[&str], to: &str, amount: Option<&str>) -> Result<Step> {
    let from = from.iter().copied().map(account).collect::<Result<_>>()?;
    Ok(Step::Draw { from, to: account(to)?, amount: amount.map(money).transpose()?, memo: "order".into() })
}

pub(super) fn partial(hold: &str, amount: &str) -> Result<Step> {
    Ok(Step::PartialPost { hold: RequestId::parse(hold)?, amount: money(amount)?, memo: "night".into() })
}

pub(super) fn adjust(hold: &str, amount: Option<&str>, timeout_ms: Option<u64>) -> Result<Step> {
    Ok(Step::Adjust { hold: RequestId::parse(hold)?, amount: amount.map(money).transpose()?, timeout_ms })
}

pub(super) fn force(from: &str, to: &str, amount: &str) -> Result<Step> {
    Ok(Step::ForcedTransfer(Leg { memo: "fee".into(), ..leg(from, to, amount)? }))
}

pub(super) fn chargeback(of: &str) -> Result<Step> {
    Ok(Step::Refund { request: RequestId::parse(of)?, step: None, amount: None, memo: "disputed".into(), force: true })
}

fn annotate(id: &str, name: &str) -> Result<Request> {
    let request = request(id, "kim", Ok(Operation::Annotate { account: account(name)? }))?;
    Ok(request.with_metadata(Metadata::new([("tier", "gold"), ("trial", "")])?)?)
}

fn limited(request: Request, amounts: &[&str]) -> Result<Request> {
    Ok(request.with_limit(AmountLimit::new(amounts.iter().copied().map(money).collect::<Result<_>>()?)?)?)
}

/// A chain under construction. Each request states its outcome, so that no case silently turns into another.
pub(super) struct Script {
    pub(super) ledger: SampleLedger,
    batch: Vec<(Request, &'static str)>,
}

impl Script {
    pub(super) fn new() -> Result<Self> {
        Ok(Self { ledger: SampleLedger::begin(&Genesis { level: WALLET_LEVEL, ..genesis()? })?, batch: Vec::new() })
    }

    pub(super) fn add(&mut self, outcome: &'static str, request: Request) {
        self.batch.push((request, outcome));
    }

    /// Adds a transaction, which quotes the earlier requests that it refunds.
    pub(super) fn run(&mut self, id: &str, outcome: &'static str, steps: impl Into<Vec<Result<Step>>>) -> Result<()> {
        let request = self.transaction(id, steps.into())?;
        self.add(outcome, request);
        Ok(())
    }

    pub(super) fn transaction(&self, id: &str, steps: Vec<Result<Step>>) -> Result<Request> {
        let originals: Vec<_> = steps
            .iter()
            .flatten()
            .filter_map(|step| match step {
                Step::Refund { request, .. } => self.find(request.as_str()),
                _ => None,
            })
            .collect();
        transaction(id, steps, &originals)
    }

    pub(super) fn find(&self, id: &str) -> Option<&Request> {
        let committed = self.ledger.requests().map(|(.., entry)| &entry.request);
        committed.chain(self.batch.iter().map(|(request, _)| request)).find(|request| request.id.as_str() == id)
    }

    pub(super) fn commit(&mut self, time_ms: u64) -> Result<()> {
        let (requests, outcomes): (Vec<_>, Vec<_>) = self.batch.drain(..).unzip();
        self.ledger.push_at(requests, self.ledger.blocks.len() as u64, time_ms)?;
        let entries = &self.ledger.blocks.last().context("a block")?.entries;
        ensure!(entries.len() == outcomes.len(), "an id is repeated");
        for (entry, outcome) in entries.iter().zip(outcomes) {
            ensure!(entry.outcome.code() == outcome, "{} is {}", entry.request.id, entry.outcome.code());
        }
        Ok(())
    }
}

fn onboarding(script: &mut Script) -> Result<()> {
    let funds = [transfer("world:EUR", "promo", "10.00 EUR"), transfer("world:EUR", "cash", "50.00 EUR")];
    let steps = [open("promo", 0), open("cash", 1_000), open("gone", 0)].into_iter().chain(funds);
    script.run("onboard", "committed", steps.collect::<Vec<_>>())?;
    script.run("open-twice", "account_exists", [open("undone", 0), open("cash", 0)])?;
    let pounds = Step::Open { account: account("pounds")?, asset: Asset::new("GBP", 2)?, overdraft: 0 };
    script.run("open-pounds", "unknown_asset", [Ok(pounds)])?;
    script.add("committed", request("close", "kim", close("gone"))?);
    script.add("committed", annotate("annotate", "cash")?);
    script.add("committed", annotate("annotate-closed", "gone")?);
    script.add("unknown_account", annotate("annotate-undone", "undone")?);
    script.add("unknown_account", annotate("annotate-world", "world:EUR")?);
    script.commit(2_000)
}

fn draws(script: &mut Script) -> Result<()> {
    let wallet = |amount| [draw(&["promo", "cash"], "shop", Some(amount))];
    script.run("buy", "committed", wallet("30.00 EUR"))?;
    script.run("buy-overdraft", "committed", wallet("35.00 EUR"))?;
    script.run("buy-short", "insufficient_funds", wallet("5.01 EUR"))?;
    for (id, outcome, from) in [
        ("skips-overdraft", "committed", ["cash", "alice"]),
        ("spare-unknown", "unknown_account", ["alice", "nobody"]),
        ("spare-closed", "account_closed", ["alice", "gone"]),
        ("spare-dollars", "asset_mismatch", ["alice", "kim"]),
    ] {
        script.run(id, outcome, [draw(&from, "shop", Some("1.00 EUR"))])?;
    }
    script.run("top-up", "committed", [draw(&["promo", "world:EUR"], "cash", Some("55.00 EUR"))])?;
    script.run("sweep-nothing", "committed", [draw(&["promo"], "shop", None)])?;
    script.run("sweep-nowhere", "unknown_account", [draw(&["cash"], "nobody", None)])?;
    script.commit(2_000)?;

    for (id, outcome, amount) in [
        ("back-cash", "committed", Some("15.00 EUR")),
        ("back-both", "committed", Some("10.00 EUR")),
        ("back-over", "exceeds_original", Some("5.01 EUR")),
        ("back-dollars", "asset_mismatch", Some("1.00 USD")),
        ("back-promo", "committed", None),
        ("back-again", "exceeds_original", None),
    ] {
        script.run(id, outcome, [refund("buy", None, amount)])?;
    }
    script.run("back-nothing", "exceeds_original", [refund("sweep-nothing", None, None)])?;
    script.commit(2_000)
}

/// `alice` has 96.50 EUR at first.
fn holds(script: &mut Script) -> Result<()> {
    let steps = [hold("stay", "40.00 EUR", false), hold("eyes", "5.00 EUR", true), hold("tab", "4.00 EUR", false)];
    script.run("book", "committed", steps)?;
    let lapse = request("lapse", "kim", hold("lapse", "10.00 EUR", false)?.operation().context("a hold"))?;
    script.add("committed", lapse.clone());
    script.run("raise", "committed", [adjust("stay", Some("70.00 EUR"), Some(86_400_000))])?;
    script.run("raise-short", "insufficient_funds", [adjust("stay", Some("77.51 EUR"), None)])?;
    script.run("raise-dollars", "asset_mismatch", [adjust("stay", Some("1.00 USD"), None)])?;
    script.run("raise-unknown", "unknown_pending", [adjust("nothing", Some("1.00 EUR"), None)])?;
    script.run("eyes-raise", "four_eyes_hold", [adjust("eyes", Some("5.01 EUR"), None)])?;
    script.run("eyes-extend", "four_eyes_hold", [adjust("eyes", None, Some(900_001))])?;
    script.run("eyes-lower", "committed", [adjust("eyes", Some("4.00 EUR"), Some(800_000))])?;
    script.run("eyes-part", "same_author", [partial("eyes", "1.00 EUR")])?;
    script.run("night", "committed", [partial("stay", "20.00 EUR")])?;
    script.run("night-over", "exceeds_pending", [partial("stay", "50.00 EUR"), partial("tab", "4.01 EUR")])?;
    script.run("shorten", "committed", [partial("lapse", "3.00 EUR"), adjust("lapse", None, Some(1_000))])?;
    script.run("tab-all", "committed", [partial("tab", "4.00 EUR")])?;
    script.run("tab-ended", "already_posted", [adjust("tab", Some("1.00 EUR"), None)])?;
    script.commit(2_000)?;

    // The value of its leaf stays the same, and so does its salt.
    script.run("unchanged", "committed", [adjust("eyes", Some("4.00 EUR"), None)])?;
    script.run("back-night", "committed", [refund("night", None, Some("5.00 EUR"))])?;
    script.add("committed", request("freeze", "root", Ok(Operation::Freeze { account: account("alice")? }))?);
    script.run("frozen-raise", "account_frozen", [adjust("stay", Some("50.01 EUR"), None)])?;
    script.run("frozen-extend", "account_frozen", [adjust("stay", None, Some(86_400_000))])?;
    script.run("frozen-lower", "committed", [adjust("stay", Some("45.00 EUR"), None)])?;
    script.run("frozen-part", "account_frozen", [partial("stay", "1.00 EUR")])?;
    script.run("frozen-spare", "committed", [draw(&["promo", "alice"], "shop", Some("1.00 EUR"))])?;
    script.run("frozen-draw", "account_frozen", [draw(&["promo", "alice"], "shop", Some("9.01 EUR"))])?;
    script.run("fee", "committed", [force("alice", "shop", "100.00 EUR")])?;
    script.add("committed", request("unfreeze", "root", Ok(Operation::Unfreeze { account: account("alice")? }))?);
    script.commit(2_500)?;

    script.run("lapsed", "pending_expired", [adjust("lapse", None, Some(1_000))])?;
    script.add("committed", request("back-lapse", "kim", reverse(&lapse, Some("2.00 EUR")))?);
    script.run("back-shorten", "committed", [refund("shorten", None, None)])?;
    script.add("exceeds_limit", limited(request("checkout-over", "kim", post("stay", None))?, &["44.99 EUR"])?);
    script.add("committed", limited(request("checkout", "kim", post("stay", None))?, &["45.00 EUR"])?);
    script.run("back-final-over", "exceeds_original", [refund("checkout", None, Some("45.01 EUR"))])?;
    script.run("back-final", "committed", [refund("checkout", None, None)])?;
    script.run("back-stay", "committed", [refund("stay", None, Some("12.00 EUR"))])?;
    script.run("back-night-over", "exceeds_original", [refund("night", None, Some("3.01 EUR"))])?;
    script.run("back-night-rest", "committed", [refund("night", None, None)])?;
    script.commit(3_000)
}

/// `promo` has 9.00 EUR at first, and `cash` has 70.00 EUR.
fn sweeps_and_chargebacks(script: &mut Script) -> Result<()> {
    script.add("committed", request("deposit", "kim", pay("world:EUR", "cash", "20.00 EUR", ""))?);
    for (id, outcome, limit) in [
        ("sweep-over", "exceeds_limit", vec!["98.99 EUR"]),
        ("sweep-unlisted", "exceeds_limit", vec![]),
        ("sweep", "committed", vec!["99.00 EUR", "5.00 USD"]),
    ] {
        let steps = vec![draw(&["promo"], "shop", None), draw(&["cash"], "shop", None)];
        script.add(outcome, limited(script.transaction(id, steps)?, &limit)?);
    }
    script.run("unforced", "insufficient_funds", [refund("deposit", None, None)])?;
    script.run("chargeback", "committed", [chargeback("deposit")])?;
    script.run("chargeback-again", "exceeds_original", [chargeback("deposit")])?;
    script.run("force-closed", "account_closed", [force("cash", "gone", "1.00 EUR")])?;
    script.run("force-deep", "balance_overflow", [force("cash", "world:EUR", MOST)])?;
    script.run("back-fee", "committed", [refund("fee", None, Some("1.00 EUR"))])?;
    script.run("back-sweep", "committed", [refund("sweep", None, None)])?;
    script.commit(3_000)
}

/// Refunds by a hold's id between its captures, and across a capture that was refunded by its own.
fn covered_captures(script: &mut Script) -> Result<()> {
    let tour = request("tour", "kim", hold("tour", "50.00 EUR", false)?.operation().context("a hold"))?;
    script.run("salary", "committed", [transfer("world:EUR", "alice", "200.00 EUR")])?;
    script.add("committed", tour.clone());
    script.run("day-1", "committed", [partial("tour", "3.00 EUR")])?;
    script.run("back-tour", "committed", [refund("tour", None, None)])?;
    let days = ["5.00 EUR", "4.00 EUR", "6.00 EUR"].map(|amount| partial("tour", amount));
    script.run("days", "committed", days)?;
    script.run("back-day-1", "exceeds_original", [refund("day-1", None, None)])?;
    script.run("back-day-2", "committed", [refund("days", Some(0), None)])?;
    script.add("committed", request("back-gap", "kim", reverse(&tour, Some("2.00 EUR")))?);
    script.run("day-5", "committed", [partial("tour", "7.00 EUR")])?;
    script.commit(3_000)?;

    script.run("back-covered", "committed", [refund("tour", None, Some("4.00 EUR"))])?;
    script.run("back-day-3-over", "exceeds_original", [refund("days", Some(1), Some("3.01 EUR"))])?;
    script.run("back-day-3", "committed", [refund("days", Some(1), Some("3.00 EUR"))])?;
    script.run("back-day-4-over", "exceeds_original", [refund("days", Some(2), Some("1.01 EUR"))])?;
    script.run("last-day", "committed", [capture("tour", Some("8.00 EUR"))])?;
    script.commit(3_000)?;

    script.run("back-beyond", "committed", [refund("tour", None, Some("3.00 EUR"))])?;
    script.run("back-day-5-over", "exceeds_original", [refund("day-5", None, Some("5.01 EUR"))])?;
    script.run("back-last-day", "committed", [refund("last-day", None, Some("8.00 EUR"))])?;
    script.commit(3_000)
}

pub(super) fn all(vectors: &mut Vectors) -> Result<()> {
    let mut script = Script::new()?;
    for part in &[onboarding, draws, holds, sweeps_and_chargebacks, covered_captures] {
        part(&mut script)?;
    }
    vectors.file(KEYS, script.ledger.keys()?);
    let chain = vectors.file("wallet-chain.jsonl", export(&script.ledger.blocks));
    vectors.case(0, "draws, adjustable holds, forced and open steps, annotations and limits", &["export", &chain]);
    receipts(&script.ledger, vectors)?;
    altered_receipts(&script.ledger, vectors)?;
    forged_results(vectors)?;
    below_level(vectors)
}

fn receipts(ledger: &SampleLedger, vectors: &mut Vectors) -> Result<()> {
    let draws = ["buy", "buy-short", "sweep", "sweep-nothing", "sweep-unlisted", "back-both"];
    let holds = ["raise", "eyes-extend", "night", "tab-all", "checkout"];
    let others = ["onboard", "annotate", "fee", "chargeback", "force-closed", "back-fee"];
    for id in draws.into_iter().chain(holds).chain(others) {
        let (receipt, detached) = ledger.receipt_of(id)?;
        let name = vectors.file(&format!("wallet-receipt-{id}.txt"), receipt);
        let detached = detached.map(|request| vectors.file(&format!("wallet-request-{id}.json"), request));
        let detached = detached.iter().flat_map(|file| ["--request", file]);
        vectors.case(
            0,
            "a receipt",
            &["receipt", &name, "--keys", KEYS].into_iter().chain(detached).collect::<Vec<_>>(),
        );
    }
    let newer = ledger.receipt_of("buy")?.0.replacen(r#""op":"draw""#, r#""op":"future""#, 1);
    let newer = vectors.file("newer-receipt-step.txt", newer);
    vectors.case(2, "a step of a newer version", &["receipt", &newer, "--keys", KEYS]);
    Ok(())
}

fn altered_receipts(ledger: &SampleLedger, vectors: &mut Vectors) -> Result<()> {
    let limit = r#""limit":[{"amount":"45.00","asset":"EUR"}],"#;
    let both = [r#"{"amount":"99.00","asset":"EUR"}"#, r#"{"amount":"5.00","asset":"USD"}"#];
    let sorted = format!("{},{}", both[0], both[1]);
    let unsorted = format!("{},{}", both[1], both[0]);
    // Those after the first six would give the bytes of the genuine entry to a lenient reader.
    for (name, why, id, old, new) in [
        ("share", "an altered share of a draw", "buy", r#""amount":"10.00""#, r#""amount":"11.00""#),
        ("sources", "sources in another order", "buy", r#"["promo","cash"]"#, r#"["cash","promo"]"#),
        ("unforced", "a forced transfer without its mark", "fee", r#""force":true,"#, ""),
        ("final", "a partial post without its mark", "night", r#""final":false,"#, ""),
        ("unlimited", "a post without its limit", "checkout", limit, ""),
        ("no-limit", "an empty limit for none", "buy", r#""outcome""#, r#""limit":[],"outcome""#),
        ("force-false", "false for a forced transfer", "fee", r#""force":true"#, r#""force":false"#),
        ("force-default", "false for no force", "unforced", r#""memo":"","op""#, r#""force":false,"memo":"","op""#),
        ("force-draw", "force on a draw", "buy", r#""memo""#, r#""force":true,"memo""#),
        ("final-true", "true for a partial post", "night", r#""final":false"#, r#""final":true"#),
        ("no-timeout", "0 for no timeout", "unchanged", r#""op":"adjust""#, r#""op":"adjust","timeout_ms":0"#),
        ("one-source", "a source without its list", "sweep-nothing", r#"["promo"]"#, r#""promo""#),
        ("limit-order", "a limit in another order", "sweep", sorted.as_str(), unsorted.as_str()),
    ] {
        let text = ledger.receipt_of(id)?.0;
        ensure!(text.contains(old), "{old} is not in {text}");
        let name = vectors.file(&format!("bad-wallet-receipt-{name}.txt"), text.replacen(old, new, 1));
        vectors.case(6, why, &["receipt", &name, "--keys", KEYS]);
    }
    Ok(())
}

/// The hashes and the state root are consistent, so only executing the transaction exposes the forgery.
fn forged_results(vectors: &mut Vectors) -> Result<()> {
    let mut script = Script::new()?;
    script.run("draw", "committed", [draw(&["shop", "alice"], "world:EUR", Some("10.00 EUR"))])?;
    let steps = [hold("stay", "9.00 EUR", false), partial("stay", "2.00 EUR"), adjust("stay", None, Some(1_000))];
    script.run("hold", "committed", steps)?;
    script.run("post", "committed", [capture("stay", None)])?;
    script.run("fee", "committed", [force("alice", "shop", "500.00 EUR")])?;
    script.commit(2_000)?;
    let ledger = script.ledger;

    let mut publish = |name: &str, why, forged| {
        let bad = vectors.file(&format!("bad-wallet-{name}.jsonl"), export(&ledger.blocks[..1]) + &export(&[forged]));
        vectors.case(6, why, &["export", &bad]);
    };
    let forge = |id, forgery: &dyn Fn(&mut Transaction)| {
        ledger.altered(id, |request| {
            if let Operation::Transaction(transaction) = &mut request.operation {
                forgery(transaction);
            }
        })
    };
    let swapped = forge("draw", &|all| {
        (all.effects[0].amount, all.effects[1].amount) = (all.effects[1].amount, all.effects[0].amount);
    })?;
    publish("order", "a draw records its shares the other way round", swapped);
    publish("source", "a draw leaves out a source", forge("draw", &|all| all.effects.truncate(1))?);
    publish("ended", "a partial post claims to end its hold", forge("hold", &|all| all.effects[0].part = 1)?);
    let less = forge("hold", &|all| all.effects[1].amount = all.effects[0].amount)?;
    publish("held", "an adjust records less than is held", less);
    let unforced = transfer("alice", "shop", "500.00 EUR")?;
    publish("unforced", "a transfer overdraws without force", forge("fee", &|all| all.steps[0] = unforced.clone())?);
    let limit = Box::new(AmountLimit::new(vec![money("6.99 EUR")?])?);
    let above = ledger.altered("post", |request| request.limit = Some(limit.clone()))?;
    publish("limit", "a post commits above its limit", above);
    Ok(())
}

fn below_level(vectors: &mut Vectors) -> Result<()> {
    let single = |step| transaction("new", vec![step], &[]);
    let sweep = single(draw(&["alice"], "shop", None))?;
    for (name, why, request) in [
        ("open", "an open step at level 2", single(open("cash", 0))?),
        ("force", "a forced transfer at level 2", single(force("alice", "shop", "1.00 EUR"))?),
        ("chargeback", "a forced refund at level 2", single(chargeback("stay"))?),
        ("partial", "a partial post at level 2", single(partial("stay", "1.00 EUR"))?),
        ("adjust", "an adjust at level 2", single(adjust("stay", None, Some(1)))?),
        ("original", "a quoted draw at level 2", transaction("back", vec![refund("new", None, None)], &[&sweep])?),
        ("draw", "a draw at level 2", sweep.clone()),
        ("annotate", "an annotate at level 2", annotate("new", "alice")?),
        ("limit", "a limit at level 2", limited(request("new", "kim", post("stay", None))?, &[])?),
    ] {
        let mut ledger = SampleLedger::begin(&Genesis { level: 2, ..genesis()? })?;
        ledger.push(vec![request], 0)?;
        let bad = vectors.file(&format!("bad-wallet-level-{name}.jsonl"), export(&ledger.blocks));
        vectors.case(6, why, &["export", &bad]);
    }
    Ok(())
}

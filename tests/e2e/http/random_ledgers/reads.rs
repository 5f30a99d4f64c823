//! Reads a chain through the gateway in every way, and compares the answers with its blocks.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};

use anyhow::{Context, Result, bail, ensure};
use raftbank_ledger::{Account, Balance, Entry, EntryLine, Money, Outcome};
use raftbank_proofs::{MovementReceipt, Receipt};
use raftbank_tests::cluster::Plan;
use serde_json::{Value, json};

use super::chain::Chain;
use super::refunds::Refunds;
use crate::http::Api;

/// How often an event stream is opened before it counts as stuck.
const STREAMS_MAX: usize = 3;

/// Serves the chain, and reads all of it.
pub async fn check_all(chain: &Chain, plan: Plan) -> Result<Api> {
    let api = chain.serve(plan).await?;
    let reader = Reader { api: &api, chain, refunds: Refunds::of(chain) };
    reader.events()?;
    for account in ["a0", "shop", "guest"] {
        reader.events_of_a_customer(account)?;
    }
    for (height, entry) in chain.entries() {
        reader.lookup(height, entry)?;
        reader.receipts(height, entry)?;
    }
    reader.holds()?;
    for (account, state) in chain.state.accounts() {
        reader.statement(account, &state.asset.show(state.balance))?;
    }
    reader.exports()?;
    Ok(api)
}

struct Reader<'a> {
    api: &'a Api,
    chain: &'a Chain,
    refunds: Refunds<'a>,
}

impl Reader<'_> {
    fn events(&self) -> Result<()> {
        let mut expected = Vec::new();
        for block in &self.chain.blocks {
            let height = block.header.height;
            for hold in self.chain.expired_by(height) {
                expected.push(json!([height, hold.as_str(), "expire", "committed", []]));
            }
            for entry in &block.entries {
                let id = entry.request.id.as_str();
                let lines = self.chain.movements(entry);
                match entry.request.transaction() {
                    Some(transaction) if entry.outcome == Outcome::Committed => {
                        for step in 0..transaction.steps.len() {
                            let moved: Value = lines.iter().filter(|line| line.step == step).map(movement).collect();
                            expected.push(json!([height, id, step, "committed", moved]));
                        }
                    }
                    _ => {
                        let moved: Value = lines.iter().map(movement).collect();
                        expected.push(json!([height, id, entry.request.verb(), entry.outcome.code(), moved]));
                    }
                }
            }
        }
        let mut found = Vec::new();
        for event in self.stream(&self.api.token)? {
            let id = event.get("transaction").unwrap_or(&event["id"]);
            let what = event.get("step").unwrap_or(&event["verb"]);
            let moved: Value = items(&event["movements"]).iter().map(reported_movement).collect();
            found.push(json!([event["height"], id, what, event["outcome"], moved]));
        }
        same("the events", &found, &expected)
    }

    /// Events are redacted for such a token, but it must still get every movement of its account.
    fn events_of_a_customer(&self, account: &str) -> Result<()> {
        let token = self.api.add_token(&format!("{account} --role spend --account {account} --ids {account}:"));
        let mut expected = self.all_movements();
        expected.retain(|moved| moved[0] == account || moved[1] == account);
        let mut found = Vec::new();
        for event in self.stream(&token)? {
            found.extend(items(&event["movements"]).iter().map(reported_movement));
        }
        same(&format!("the events of {account}"), &found, &expected)
    }

    fn lookup(&self, height: u64, entry: &Entry) -> Result<()> {
        let id = &entry.request.id;
        let found = self.get(&format!("/v1/requests/{id}"))?;
        ensure!(found["height"] == height && found["outcome"] == entry.outcome.code(), "{found}");
        super::carts::check(self.chain, entry, &found)?;

        // A hold that the request placed stands for all of its captures, whichever request made them.
        let mut sums = BTreeMap::<String, Balance>::new();
        let placed: Vec<_> = entry.ids().filter(|_| entry.outcome == Outcome::Committed).collect();
        for id in &placed {
            for (payer, units) in self.refunds.repaid(id) {
                *sums.entry(payer.to_string()).or_default() += Balance::from(units);
            }
        }
        let mut is_known = true;
        for line in self.chain.movements(entry) {
            let Some(units) = self.refunds.of_movement(entry, &line) else {
                is_known = false;
                continue;
            };
            let is_part = |part: &&Value| part["step"] == line.step && part["from"] == line.from.as_str();
            if let Some(part) = items(&found["refundable"]).iter().find(is_part) {
                ensure!(units_of(&part["refunded"]) == Balance::from(units), "{units} of {part} is refunded: {found}");
            }
            if line.hold.is_none_or(|hold| !placed.contains(&hold)) {
                *sums.entry(line.from.to_string()).or_default() += Balance::from(units);
            }
        }
        sums.retain(|_, units| *units > 0);
        ensure!(!is_known || refunded_to(&found) == sums, "the blocks refund {sums:?} of {id}: {found}");
        Ok(())
    }

    fn holds(&self) -> Result<()> {
        for (id, hold) in self.chain.state.pendings().rows() {
            let found = self.get(&format!("/v1/requests/{id}"))?;
            let shown = &found["hold"];
            ensure!(shown["status"] == hold.status.code(), "{hold:?}: {found}");
            ensure!(units_of(&shown["posted"]) == Balance::from(hold.posted), "{hold:?}: {found}");
            let refunded = Balance::from(self.refunds.of_hold(id));
            ensure!(units_of(&found["returned"]) == refunded, "the blocks refund {refunded} of {id}: {found}");
            ensure!(refunded_to(&found).values().sum::<Balance>() == refunded, "{refunded} of {id}: {found}");
        }
        Ok(())
    }

    /// The receipt of the whole request, and for a transaction also that of its first payer.
    fn receipts(&self, height: u64, entry: &Entry) -> Result<()> {
        self.receipt(height, entry, "")?;
        if let Some(first) = self.chain.movements(entry).first()
            && entry.request.transaction().is_some()
        {
            self.receipt(height, entry, &format!("?account={}", first.from))?;
        }
        Ok(())
    }

    fn receipt(&self, height: u64, entry: &Entry, query: &str) -> Result<()> {
        let path = format!("/v1/requests/{}/receipt{query}", entry.request.id);
        let found = self.get(&path)?;
        let text = found["receipt"].as_str().context("a receipt")?;
        let header = &self.chain.blocks[height as usize].header;
        if !MovementReceipt::is_format_of(text) {
            let receipt = Receipt::parse(text)?;
            receipt.check(Some(entry), None).with_context(|| path.clone())?;
            ensure!(receipt.header == *header, "{path} has another header");
            return Ok(());
        }
        let receipt = MovementReceipt::parse(text)?;
        receipt.check(None).with_context(|| path.clone())?;
        ensure!(receipt.header == *header, "{path} has another header");
        let mut proven = Vec::new();
        for record in receipt.leaf.movements.iter().filter(|record| record.kind.moves_money()) {
            proven.push(describe(&record.leg.from, &record.leg.to, record.leg.amount));
        }
        let mut lines = self.chain.movements(entry);
        if let Some(account) = receipt.leaf.account() {
            lines.retain(|line| line.accounts().contains(&account));
        }
        same(&path, &proven, &lines.iter().map(movement).collect::<Vec<_>>())
    }

    fn statement(&self, account: &Account, closing: &str) -> Result<()> {
        let mut expected = Vec::new();
        for (_, entry) in self.chain.entries() {
            for line in self.chain.movements(entry).iter().filter(|line| line.accounts().contains(&account)) {
                let sign = if *line.from == *account { -1 } else { 1 };
                let refunded = self.refunds.of_movement(entry, line);
                expected.push((entry.request.id.as_str(), sign * Balance::from(line.amount), refunded));
            }
        }
        let span = format!("from=0&to={}", self.chain.height());
        let found = self.get(&format!("/v1/accounts/{account}/statement?{span}"))?;
        ensure!(found["closing"] == closing, "{account} has {closing}, not {}", found["closing"]);
        let postings = items(&found["postings"]);
        ensure!(postings.len() == expected.len(), "{account} has {} postings: {found}", expected.len());
        for (posting, (id, change, refunded)) in postings.iter().zip(expected) {
            ensure!(posting["id"] == id && units_of(&posting["change"]) == change, "{id} moved {change}: {posting}");
            if let Some(units) = refunded {
                ensure!(units_of(&posting["returned"]) == Balance::from(units), "{units} is refunded: {posting}");
            }
        }
        Ok(())
    }

    fn exports(&self) -> Result<()> {
        let export = |format: &str| {
            let mut stream = self.api.gateway.connect()?;
            // HTTP/1.0 has no chunks.
            let path = format!("/v1/export?format={format}&from=0&to={}&framed=true", self.chain.height());
            write!(stream, "GET {path} HTTP/1.0\r\nauthorization: Bearer {}\r\n\r\n", self.api.token)?;
            let mut response = String::new();
            stream.read_to_string(&mut response)?;
            let (_, framed) = response.split_once("; raftbank begin ").with_context(|| response.clone())?;
            let (_, rest) = framed.split_once('\n').context("a line")?;
            let (body, _) = rest.rsplit_once("; raftbank end ").with_context(|| format!("{format} is incomplete"))?;
            anyhow::Ok(body.to_owned())
        };
        ensure!(export("chain")? == self.chain.export(), "the exported chain differs from the generated one");

        let mut found = Vec::new();
        for row in csv::Reader::from_reader(export("csv")?.as_bytes()).deserialize() {
            let row: BTreeMap<String, String> = row?;
            found.push(reported_movement(&json!(row)));
        }
        let mut expected = self.all_movements();
        // Journals are in the order of value dates.
        found.sort_by_key(Value::to_string);
        expected.sort_by_key(Value::to_string);
        same("the CSV export", &found, &expected)?;

        for format in ["hledger", "beancount"] {
            let journal = export(format)?;
            for (_, entry) in self.chain.entries() {
                let id = entry.request.id.as_str();
                ensure!(self.chain.movements(entry).is_empty() || journal.contains(id), "{format} lacks {id}");
            }
        }
        Ok(())
    }

    fn all_movements(&self) -> Vec<Value> {
        let mut all = Vec::new();
        for (_, entry) in self.chain.entries() {
            all.extend(self.chain.movements(entry).iter().map(movement));
        }
        all
    }

    /// All events from block 0 on. A busy machine can interrupt a stream, so it is resumed a few times.
    fn stream(&self, token: &str) -> Result<Vec<Value>> {
        let mut events = Vec::new();
        let mut cursor = String::new();
        for _ in 0..STREAMS_MAX {
            let mut stream = self.api.gateway.connect()?;
            let headers = format!("authorization: Bearer {token}\r\n{cursor}");
            write!(stream, "GET /v1/events?follow=false&from=0 HTTP/1.0\r\n{headers}\r\n")?;
            let mut is_named = false;
            for line in BufReader::new(stream).lines() {
                match line?.split_once(": ") {
                    Some(("event", "caught_up")) => return Ok(events),
                    Some(("event", _)) => is_named = true,
                    Some(("data", _)) if is_named => is_named = false,
                    Some(("id", id)) => cursor = format!("last-event-id: {id}\r\n"),
                    Some(("data", data)) => events.push(data.parse()?),
                    _ => {}
                }
            }
        }
        bail!("the event stream is stuck at {cursor}{}", self.api.gateway.log())
    }

    fn get(&self, path: &str) -> Result<Value> {
        let response = self.api.get(path);
        ensure!(response.status == 200, "{path}: {}", response.text);
        // A long statement comes in chunks, whose sizes are on lines of their own.
        if response.headers.contains_key("transfer-encoding") {
            return Ok(response.text.split("\r\n").skip(1).step_by(2).collect::<String>().parse()?);
        }
        Ok(response.json)
    }
}

fn movement(line: &EntryLine<'_>) -> Value {
    describe(&line.from, &line.to, line.amount)
}

fn describe(from: &Account, to: &Account, amount: Money) -> Value {
    json!([from.as_str(), to.as_str(), amount.number(), amount.asset.to_string()])
}

fn reported_movement(moved: &Value) -> Value {
    json!([moved["from"], moved["to"], moved["amount"], moved["asset"]])
}

/// What a lookup says that each account got back, in minor units.
fn refunded_to(found: &Value) -> BTreeMap<String, Balance> {
    let mut sums = BTreeMap::new();
    for recipient in items(&found["payment"]["refunded_to"]) {
        sums.insert(recipient["account"].as_str().unwrap().to_owned(), units_of(&recipient["amount"]));
    }
    sums
}

/// The minor units of an amount, which has all decimals of its asset. An absent amount is 0.
fn units_of(amount: &Value) -> Balance {
    amount.as_str().map_or(0, |text| text.replace('.', "").parse().expect(text))
}

/// The items of an array that may be absent.
fn items(array: &Value) -> &[Value] {
    array.as_array().map_or(&[], Vec::as_slice)
}

/// Reports the first difference only, because the lists are long.
fn same(what: &str, found: &[Value], expected: &[Value]) -> Result<()> {
    for (found, expected) in found.iter().zip(expected) {
        ensure!(found == expected, "{what}: found {found}, but the blocks have {expected}");
    }
    ensure!(found.len() == expected.len(), "{what}: found {}, but the blocks have {}", found.len(), expected.len());
    Ok(())
}

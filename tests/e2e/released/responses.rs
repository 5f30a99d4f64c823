//! `bankctl` and the gateway respond as the release did: exit codes, JSON, CSV, HTTP statuses and events.

use std::io::BufRead;
use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use raftbank_tests::cluster::PATIENCE;
use serde_json::{Map, Value, json};

use super::breaks::{Found, Intended};
use super::cluster::Restored;
use super::compare::{Match, describe, differences};
use super::corrections::{correct, upgrade};
use super::fixtures::{each_release, json_lines, list, newest_release, parse_lines, text};

#[test]
#[ignore = "slow"]
fn raft_cluster_responds_as_released() -> Result<()> {
    each_release(|release| replay(&release.join("raft")))
}

#[test]
#[ignore = "repeats the Raft test"]
fn extended_paxos_cluster_responds_as_released() -> Result<()> {
    each_release(|release| replay(&release.join("paxos")))
}

#[test]
fn cluster_without_assets_responds_as_released() -> Result<()> {
    each_release(|release| replay(&release.join("no-assets")))
}

fn replay(fixture: &Path) -> Result<()> {
    let mut cluster = Restored::unpack(fixture)?;
    cluster.start()?;
    cluster.start_gateway()?;
    let events = changed_events(&cluster, fixture)?;
    let answers = changed_answers(&cluster, fixture)?;

    let name = fixture.file_name().context("a cluster's name")?.to_string_lossy();
    let intended_events = Intended::read("event")?;
    let intended_answers = Intended::read(&format!("answer {name}"))?;
    // Only the newest release has recorded every request, and only its Raft cluster every kind of event.
    if fixture == newest_release().join("raft") {
        intended_events.check(&events)?;
    } else {
        intended_events.allow(&events)?;
    }
    if fixture.starts_with(newest_release()) {
        intended_answers.check(&answers)
    } else {
        intended_answers.allow(&answers)
    }
}

/// The fields that have changed in any event.
fn changed_events(cluster: &Restored, fixture: &Path) -> Result<Found> {
    let released = json_lines(&fixture.join("events.jsonl"))?;
    let mut found = Found::new();
    let mut events = read_events(cluster, "", released.len() / 2)?;
    // The second half is read from a cursor that the release handed out.
    let stored = text(&released[events.len() - 1]["cursor"])?;
    events.extend(read_events(cluster, &format!("last-event-id: {stored}\r\n"), released.len() - events.len())?);
    for (old, mut new) in released.iter().zip(events) {
        // A release's cursor may lack the hash.
        if text(&new["cursor"])?.rsplit_once('-').is_some_and(|(position, _)| old["cursor"] == position) {
            new["cursor"] = old["cursor"].clone();
        }
        for (path, what) in differences(old, &new, Match::Values) {
            found.entry(path).or_insert_with(|| format!("{what} at {}", old["cursor"]));
        }
    }
    Ok(found)
}

/// The requests whose answers have changed.
fn changed_answers(cluster: &Restored, fixture: &Path) -> Result<Found> {
    let mut found = Found::new();
    for mut case in json_lines(&fixture.join("answers.jsonl"))? {
        upgrade(&mut case);
        let mut released = case["answer"].clone();
        let (request, today) = match case.get("bankctl") {
            Some(arguments) => (arguments, run_bankctl(cluster, arguments, &mut released)?),
            None => (&case["http"], call_gateway(cluster, &case)?),
        };
        correct(fixture, request, &mut released);
        let mode = if case["exact"] == true { Match::Values } else { Match::Types };
        let mut changes = differences(&released, &today, mode);
        for outcome in ["exit", "status", "content_type"] {
            if released[outcome] != today[outcome] {
                changes.insert(format!("/{outcome}"), format!("was {}", released[outcome]));
            }
        }
        if !changes.is_empty() {
            found.insert(name_of(&case)?, format!("{}; the answer is {today}", describe(&changes)));
        }
    }
    Ok(found)
}

/// A request as the list of breaks names it: a command line, or a method and a path with the idempotency key.
fn name_of(case: &Value) -> Result<String> {
    if let Some(arguments) = case.get("bankctl") {
        let arguments = list(arguments)?.iter().map(text).collect::<Result<Vec<_>>>()?;
        return Ok(format!("bankctl {}", arguments.join(" ")));
    }
    let request = text(&case["http"])?;
    Ok(case["id"].as_str().map_or_else(|| request.to_owned(), |id| format!("{request} {id}")))
}

/// CSV, today's and the released one, becomes rows keyed by column, so that a new column counts as a new field.
fn run_bankctl(cluster: &Restored, arguments: &Value, released: &mut Value) -> Result<Value> {
    let arguments = list(arguments)?.iter().map(text).collect::<Result<Vec<_>>>()?;
    let result = cluster.ctl("n1").command(&arguments)?.env("TZ", "UTC").output()?;
    let stdout = String::from_utf8(result.stdout)?;
    let output = match released["output"].as_str() {
        Some(csv) => {
            released["output"] = json!(rows(csv)?);
            rows(&stdout)?
        }
        None => parse_lines(&stdout)?,
    };
    Ok(json!({"exit": result.status.code(), "output": output, "stderr": String::from_utf8_lossy(&result.stderr)}))
}

fn rows(csv: &str) -> Result<Vec<Value>> {
    let mut reader = csv::Reader::from_reader(csv.as_bytes());
    let columns = reader.headers()?.clone();
    let row = |record: csv::StringRecord| -> Map<_, _> {
        columns.iter().zip(&record).map(|(column, cell)| (column.to_owned(), json!(cell))).collect()
    };
    reader.records().map(|record| Ok(row(record?).into())).collect()
}

fn call_gateway(cluster: &Restored, case: &Value) -> Result<Value> {
    let headers = case["id"].as_str().map(|id| format!("idempotency-key: {id}\r\n")).unwrap_or_default();
    let body = &case["body"];
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let mut response = cluster.ask(text(&case["http"])?, text(&case["token"])?, &headers, &body)?;
    // The journal tag that links a capture to its hold counts as a new field.
    let released_has_tag = case["answer"]["body"].to_string().contains("; captures: ");
    if let Some(journal) = response["body"].as_str().filter(|_| !released_has_tag) {
        let lines = journal.split_inclusive('\n').filter(|line| !line.starts_with("    ; captures: "));
        response["body"] = json!(lines.collect::<String>());
    }
    Ok(response)
}

/// The first ledger events of a stream with their cursors, which clients store across upgrades.
fn read_events(cluster: &Restored, headers: &str, count: usize) -> Result<Vec<Value>> {
    let (_, stream) = cluster.send("GET /v1/events?from=0", "admin", headers, "")?;
    let mut lines = stream.lines();
    let mut events = Vec::new();
    let mut cursor = String::new();
    let mut is_named = false;
    // Heartbeats keep a stalled stream from timing out.
    let deadline = Instant::now() + PATIENCE;
    while events.len() < count {
        ensure!(Instant::now() < deadline, "the event stream stalled after {cursor:?}");
        match lines.next().context("the event stream ended")??.split_once(": ") {
            Some(("id", id)) => id.clone_into(&mut cursor),
            Some(("event", _)) => is_named = true,
            Some(("data", _)) if is_named => is_named = false,
            Some(("data", data)) => events.push(json!({"cursor": cursor, "event": data.parse::<Value>()?})),
            _ => {}
        }
    }
    Ok(events)
}

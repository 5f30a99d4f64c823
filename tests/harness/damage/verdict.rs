//! Classifies a corrupted data directory. It must be refused with exit code 6 and advice, or have exactly its old
//! contents.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use anyhow::{Result, ensure};
use raftbank_consensus::{HardState, Record, Write};
use raftbank_store::{Batch, Expected, Opened, SledReader, SledStore, Store, StoreError};
use raftbankd::data_dir::corruption_flag;
use raftbankd::verify;
use serde::{Deserialize, Serialize};

use super::contents::{Contents, ReadError};
use super::kinds::{Corruption, Damage};
use super::templates::{Template, Templates};

/// The outcome of one corruption.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Verdict {
    /// Exit code 6, with advice.
    Refused,
    /// Exit code 2: the directory belongs to another node.
    NotOurs,
    /// It opened, and a later read or write detected the corruption.
    FoundInUse,
    /// The contents are unchanged.
    NoEffect,
    /// Records above the watermark were truncated, and a note says where the log ends.
    TailCut,
    /// It fell back to the older watermark slot, and a note says so. Fewer records are applied, but none is missing.
    Behind,
    /// A complete older copy of the directory, which a node cannot detect (docs/internals/storage.md).
    Older,
    /// Anything else: a bug.
    Failure,
}

impl Verdict {
    /// In the order of the report's columns.
    pub const ALL: [Self; 8] = [
        Self::Refused,
        Self::NotOurs,
        Self::FoundInUse,
        Self::NoEffect,
        Self::TailCut,
        Self::Behind,
        Self::Older,
        Self::Failure,
    ];

    /// The column header.
    pub fn label(self) -> &'static str {
        match self {
            Self::Refused => "refused (6)",
            Self::NotOurs => "not ours (2)",
            Self::FoundInUse => "found in use",
            Self::NoEffect => "no effect",
            Self::TailCut => "tail cut",
            Self::Behind => "behind",
            Self::Older => "older whole",
            Self::Failure => "FAILED",
        }
    }
}

/// The watermark file.
const MARK: &str = "mark";
/// The advice that a corruption error must contain.
pub(super) const ADVICE: &str = "bankctl cluster add";

/// A verdict and its reason.
pub type Classified = (Verdict, String);

/// Writes the corrupted directory below `work`, and classifies it in this process. A panic is a failure.
pub fn classify(templates: &Templates, damage: &Damage, work: &Path) -> Result<Classified> {
    let dir = work.join("data");
    damage.files.write(&dir)?;
    let classified = catch_unwind(AssertUnwindSafe(|| verified_then_opened(templates, damage, &dir)));
    fs::remove_dir_all(&dir)?;
    classified.unwrap_or_else(|_| Ok((Verdict::Failure, "a panic reached the daemon".to_owned())))
}

fn verified_then_opened(templates: &Templates, damage: &Damage, dir: &Path) -> Result<Classified> {
    let template = templates.get(&damage.template);
    let verified = verify_copy(dir);
    if let Some(path) = damage.files.difference(dir)? {
        return Ok((Verdict::Failure, format!("verify --data-dir changed the directory: {path}")));
    }
    let (verdict, reason) = opened(templates, template, damage, dir);
    Ok(match verified {
        // `verify` must reject whatever a node refuses to start on, even if the chain is intact.
        Ok(()) if verdict == Verdict::Refused => (Verdict::Failure, format!("verify says ok, opening says {reason}")),
        Err(error) if matches!(verdict, Verdict::NoEffect | Verdict::TailCut | Verdict::Behind | Verdict::Older) => {
            (Verdict::Failure, format!("{reason}; yet verify says {error}"))
        }
        _ => (verdict, reason),
    })
}

/// What `raftbankd --verify` and `bankctl verify --data-dir` do.
pub(super) fn verify_copy(dir: &Path) -> Result<(), String> {
    corruption_flag::read(dir).map_err(|error| error.to_string())?;
    let copy = SledStore::open_copy(dir).map_err(|error| error.to_string())?;
    let report = verify::chain(&copy.reader, None, &mut |_, _| true).map_err(|error| error.to_string())?;
    report.and_then(|report| report.problem).map_or(Ok(()), Err)
}

fn opened(templates: &Templates, template: &Template, damage: &Damage, dir: &Path) -> Classified {
    let meta = &template.contents.meta;
    let expected = Expected { cluster_id: meta.cluster_id, node: meta.node.clone() };
    let (store, reader, opened) = match SledStore::open(dir, &expected) {
        Ok(all) => all,
        Err(error) => return refused(damage, &error),
    };
    let contents = match Contents::of(&opened, &reader) {
        Ok(contents) => contents,
        Err(error) => return read_failed(error),
    };
    let verdict = compare(templates, template, damage, &opened, &contents);
    if verdict.0 == Verdict::Failure {
        return verdict;
    }
    match check_writable(store, reader, &contents, &expected, dir) {
        Ok(()) => verdict,
        Err(error) => read_failed(error),
    }
}

/// Classifies an error that would make the daemon exit.
fn refused(damage: &Damage, error: &StoreError) -> Classified {
    let text = error.to_string();
    let verdict = match error {
        StoreError::Corrupt { .. } if text.contains(ADVICE) => Verdict::Refused,
        StoreError::Format { .. } | StoreError::Mismatch { .. } if damage.kind == Corruption::Foreign => {
            Verdict::NotOurs
        }
        _ => return (Verdict::Failure, format!("exit code {}: {text}", error.exit_code())),
    };
    (verdict, text)
}

fn read_failed(error: ReadError) -> Classified {
    match error {
        ReadError::Found(error) if error.exit_code() == 6 => (Verdict::FoundInUse, error.to_string()),
        ReadError::Found(error) => (Verdict::Failure, format!("in use: exit code {}: {error}", error.exit_code())),
        ReadError::Wrong(what) => (Verdict::Failure, format!("WRONG ANSWER: {what}")),
    }
}

/// Compares the contents of a directory that opened with its template.
fn compare(
    templates: &Templates,
    template: &Template,
    damage: &Damage,
    opened: &Opened,
    contents: &Contents,
) -> Classified {
    let notes = opened.notes.join("; ");
    let Some(difference) = template.contents.difference(contents) else {
        return (Verdict::NoEffect, notes);
    };
    if damage.kind == Corruption::OlderDirectory {
        let node = damage.template.split('/').next_back().unwrap_or_default();
        if let Some(difference) = templates.get(&format!("old/{node}")).contents.difference(contents) {
            return (Verdict::Failure, format!("WRONG ANSWER: not the older copy either: {difference}"));
        }
        return (Verdict::Older, notes);
    }
    if damage.file == MARK && only_behind(template, contents) {
        let is_reported = notes.contains("durability watermark");
        return (if is_reported { Verdict::Behind } else { Verdict::Failure }, format!("{difference}; {notes:?}"));
    }
    match only_unsynced_is_missing(template, contents) {
        Ok(()) if notes.contains(&format!("record {}", contents.last_index)) => (Verdict::TailCut, notes),
        Ok(()) => (Verdict::Failure, format!("{difference}, and no note reports it: {notes:?}")),
        Err(error) => (Verdict::Failure, format!("WRONG ANSWER: {difference}; {error}; notes: {notes:?}")),
    }
}

/// Whether only the applied state lags. Without the newest watermark the node does not know that the last records are
/// committed, and relearns that from its peers.
fn only_behind(template: &Template, found: &Contents) -> bool {
    let intact = &template.contents;
    found.applied < intact.applied
        && (&found.meta, found.hard, found.last_index) == (&intact.meta, intact.hard, intact.last_index)
        && (&found.records, &found.terms) == (&intact.records, &intact.terms)
        && found.peers == intact.peers
}

/// Checks that everything below the watermark is present, and that nothing was added.
fn only_unsynced_is_missing(template: &Template, found: &Contents) -> Result<()> {
    let watermark = &template.watermark;
    let intact = &template.contents;
    ensure!(found.meta == intact.meta, "the identity");
    ensure!(found.records.len() <= intact.records.len(), "more records");
    ensure!(found.records[..] == intact.records[..found.records.len()], "other records");
    ensure!(found.last_index >= watermark.last_index, "record {} was acknowledged", watermark.last_index);
    ensure!((watermark.committed..=intact.applied).contains(&found.applied), "the results of {}", watermark.committed);
    let vote = found.hard.vote.map(|node| node.0);
    let kept = found.hard.term > watermark.term
        || found.hard.term == watermark.term && (watermark.vote.is_none() || vote == watermark.vote);
    ensure!(kept && found.hard.term <= intact.hard.term, "term and vote");
    ensure!(found.peers.iter().all(|peer| intact.peers.get(peer.0) == Some(peer.1)), "the peers");
    Ok(())
}

/// Continues as a node would, with a new term and its no-op, and checks that everything survives a restart.
fn check_writable(
    mut store: SledStore,
    reader: SledReader,
    before: &Contents,
    expected: &Expected,
    dir: &Path,
) -> Result<(), ReadError> {
    let hard = HardState { term: before.hard.term + 1, vote: None };
    let record = Record { index: before.last_index + 1, term: hard.term, entry: None, members: None };
    let splice = Write::Splice { from: record.index, records: vec![record.clone()] };
    store.write(&Batch { writes: vec![Write::Hard(hard), splice], ..Batch::default() })?;
    store.sync()?;
    drop(reader);
    store.close()?;
    let (_store, reader, opened) = SledStore::open(dir, expected)?;
    let mut after = Contents::of(&opened, &reader)?;
    if after.hard != hard || after.records.pop() != Some(record) {
        return Err(ReadError::Wrong("what was written and synced after the damage is gone".to_owned()));
    }
    after.hard = before.hard;
    after.last_index = before.last_index;
    after.terms = before.terms.clone();
    match before.difference(&after) {
        None => Ok(()),
        Some(difference) => Err(ReadError::Wrong(format!("after more was written: {difference}"))),
    }
}

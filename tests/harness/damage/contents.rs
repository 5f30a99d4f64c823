//! The logical contents of a data directory, for comparison before and after a corruption.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use raftbank_consensus::{HardState, NodeId, Record, TermRun};
use raftbank_ledger::State;
use raftbank_store::{Expected, Meta, Opened, Reader, SledReader, SledStore, StoreError};
use raftbankd::verify;

use super::files::{Files, scratch_dir};

/// Bytes of records per read.
const PORTION_BYTES: usize = 1 << 20;

/// Everything that can be read from a data directory.
#[derive(Clone, Debug)]
pub struct Contents {
    /// The node's identity.
    pub meta: Meta,
    /// Term and vote.
    pub hard: HardState,
    /// The table of terms.
    pub terms: Vec<TermRun>,
    /// The last index of the log.
    pub last_index: u64,
    /// The last applied record.
    pub applied: u64,
    /// The whole log, record 0 included.
    pub records: Vec<Record>,
    /// The applied state.
    pub state: State,
    /// Incarnations of the other members.
    pub peers: BTreeMap<NodeId, u64>,
}

/// Why the contents could not be read.
#[derive(Debug)]
pub enum ReadError {
    /// A read detected corruption, as it should.
    Found(StoreError),
    /// Two read paths disagree, or the state does not match the chain.
    Wrong(String),
}

impl From<StoreError> for ReadError {
    fn from(error: StoreError) -> Self {
        Self::Found(error)
    }
}

impl Contents {
    /// Reads everything through every read path, and cross-checks them.
    pub fn of(opened: &Opened, reader: &SledReader) -> Result<Self, ReadError> {
        let records: Vec<Record> = reader.walk(0, PORTION_BYTES).collect::<Result<_, _>>()?;
        let durable = &opened.durable;
        let wrong = |what: &str| Err(ReadError::Wrong(what.to_owned()));
        if records.last().map(|record| record.index) != Some(durable.last_index) {
            return wrong("the log does not end where it says");
        }
        if !records.ends_with(&durable.tail) || durable.tail.len() as u64 != durable.last_index - opened.applied {
            return wrong("the tail is not the log's");
        }
        if reader.applied().0 != opened.applied || durable.committed != opened.applied {
            return wrong("the applied index differs");
        }
        let applied = records.iter().filter(|record| record.index <= opened.applied);
        for (height, entry) in (0..).zip(applied.filter_map(|record| record.entry.as_ref())) {
            if reader.block(height)?.as_ref() != Some(entry) {
                return Err(ReadError::Wrong(format!("block {height} is not the log's")));
            }
        }
        match verify::chain(reader, None, &mut |_, _| true)? {
            Some(report) if report.problem.is_none() => {}
            Some(report) => return Err(ReadError::Wrong(format!("verify: {:?}", report.problem))),
            None => return wrong("verify stopped"),
        }
        Ok(Self {
            meta: opened.meta.clone(),
            hard: durable.hard,
            terms: durable.terms.clone(),
            last_index: durable.last_index,
            applied: opened.applied,
            records,
            state: opened.state.clone(),
            peers: opened.peers.clone(),
        })
    }

    /// The contents of an intact directory. It opens a copy, because other processes may use the same template.
    pub fn of_files(files: &Files) -> Result<Self> {
        let work = scratch_dir()?;
        let dir = work.path().join("data");
        files.write(&dir)?;
        let meta = SledStore::meta(&dir)?;
        let expected = Expected { cluster_id: meta.cluster_id, node: meta.node };
        let (_store, reader, opened) = SledStore::open(&dir, &expected)?;
        match Self::of(&opened, &reader) {
            Ok(contents) => Ok(contents),
            Err(error) => bail!("an intact directory: {error:?}"),
        }
    }

    /// Describes the first difference.
    pub fn difference(&self, other: &Self) -> Option<String> {
        let records = || {
            let at = self.records.iter().zip(&other.records).position(|(ours, theirs)| ours != theirs);
            format!("record {at:?}, ends {} and {}", self.last_index, other.last_index)
        };
        [
            (self.meta != other.meta, format!("{:?}, not {:?}", other.meta, self.meta)),
            (self.hard != other.hard, format!("{:?}, not {:?}", other.hard, self.hard)),
            (self.records != other.records, records()),
            (self.terms != other.terms, "the table of terms".to_owned()),
            (self.last_index != other.last_index, "the log's end".to_owned()),
            (self.applied != other.applied, format!("applied {}, not {}", other.applied, self.applied)),
            (!same(&self.state, &other.state), "accounts, values, ids or tip".to_owned()),
            (self.peers != other.peers, format!("peers {:?}, not {:?}", other.peers, self.peers)),
        ]
        .into_iter()
        .find_map(|(differs, what)| differs.then_some(what))
    }
}

fn same(one: &State, other: &State) -> bool {
    (one.tip(), one.log(), one.pendings()) == (other.tip(), other.log(), other.pendings())
        && (one.cluster_id(), one.difficulty()) == (other.cluster_id(), other.difficulty())
        && one.accounts().eq(other.accounts())
        && one.values().eq(other.values())
        && one.ids() == other.ids()
}

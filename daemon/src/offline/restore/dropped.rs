//! The requests after the cut of a restore. Their ids are free again, so a client's retry would execute them again.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use raftbank_ledger::{Block, Operation, Outcome, RequestId};
use raftbank_proofs::entry_json;
use raftbank_service::Failure;

/// In the restored data directory: every dropped request, one JSON object per line.
pub const FILE_NAME: &str = "dropped.jsonl";
/// The most items in a list of the report.
const LISTED_MAX: usize = 1_000;

/// The first items of a list, and the number of all.
#[derive(Debug)]
pub struct Listed<T> {
    pub first: Vec<T>,
    pub count: u64,
}

impl<T> Default for Listed<T> {
    fn default() -> Self {
        Self { first: Vec::new(), count: 0 }
    }
}

impl<T> Listed<T> {
    fn push(&mut self, item: impl FnOnce() -> T) {
        if self.first.len() < LISTED_MAX {
            self.first.push(item());
        }
        self.count += 1;
    }
}

/// A dropped control. No client would retry it, so an operator has to.
#[derive(Debug)]
pub struct Control {
    pub height: u64,
    pub id: RequestId,
    /// The `bankctl` command that made it, without its argument.
    pub command: &'static str,
    /// An account or a day.
    pub argument: String,
}

/// The dropped requests, for the report.
#[derive(Debug, Default)]
pub struct Summary {
    pub ids: Listed<RequestId>,
    /// Freezes and unfreezes that took effect.
    pub freezes: Listed<Control>,
    /// Period closes and reopenings that took effect.
    pub periods: Listed<Control>,
    /// The first and last heights of dropped blocks that cannot be read.
    pub unreadable: Listed<(u64, u64)>,
}

/// By default, writes no file.
#[derive(Default)]
pub struct Dropped {
    path: Option<PathBuf>,
    file: Option<BufWriter<File>>,
    summary: Summary,
}

impl Dropped {
    pub fn in_dir(data_dir: &Path) -> Self {
        Self { path: Some(data_dir.join(FILE_NAME)), ..Self::default() }
    }

    pub fn push(&mut self, block: &Block) -> Result<(), Failure> {
        let Summary { ids, freezes, periods, .. } = &mut self.summary;
        for entry in &block.entries {
            let height = block.header.height;
            let id = &entry.request.id;
            ids.push(|| id.clone());
            let (list, command, argument) = match &entry.request.operation {
                _ if entry.outcome != Outcome::Committed => continue,
                Operation::Freeze { account } => (&mut *freezes, "freeze", account.to_string()),
                Operation::Unfreeze { account } => (&mut *freezes, "unfreeze", account.to_string()),
                Operation::ClosePeriod { through } => (&mut *periods, "period close", through.to_string()),
                Operation::ReopenPeriod { from } => (&mut *periods, "period reopen", from.to_string()),
                _ => continue,
            };
            list.push(|| Control { height, id: id.clone(), command, argument });
        }
        self.write(block).map_err(|error| self.failure(error))
    }

    /// Notes that the blocks from `first` up to, but excluding, `end` cannot be read.
    pub fn skip(&mut self, first: u64, end: u64) {
        if first < end {
            self.summary.unreadable.push(|| (first, end - 1));
        }
    }

    fn write(&mut self, block: &Block) -> io::Result<()> {
        let Some(path) = &self.path else { return Ok(()) };
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(BufWriter::new(File::create(path)?)),
        };
        let height = block.header.height;
        let time_ms = block.header.time_ms;
        block.entries.iter().try_for_each(|entry| {
            writeln!(file, r#"{{"height":{height},"time_ms":{time_ms},"request":{}}}"#, entry_json(entry))
        })
    }

    pub fn finish(mut self) -> Result<Summary, Failure> {
        let synced = self.file.take().map_or(Ok(()), |mut file| file.flush().and_then(|()| file.get_ref().sync_all()));
        synced.map_err(|error| self.failure(error))?;
        Ok(self.summary)
    }

    fn failure(&self, error: io::Error) -> Failure {
        Failure::io(format!("writing {}", self.path.clone().unwrap_or_default().display()))(error)
    }
}

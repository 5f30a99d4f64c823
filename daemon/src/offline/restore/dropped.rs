//! The requests after the cut of a restore. Their ids are free again, so a client's retry would execute them again.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use raftbank_ledger::{Block, RequestId};
use raftbank_proofs::entry_json;
use raftbank_service::Failure;

/// In the restored data directory: every dropped request, one JSON object per line.
pub const FILE_NAME: &str = "dropped.jsonl";
/// The most ids that the report lists.
const LISTED_MAX: usize = 1_000;

/// The dropped requests, for the report.
#[derive(Debug, Default)]
pub struct Summary {
    /// Their number.
    pub count: u64,
    /// The first ids.
    pub ids: Vec<RequestId>,
}

pub struct Dropped {
    path: PathBuf,
    file: Option<BufWriter<File>>,
    summary: Summary,
}

impl Dropped {
    pub fn new(data_dir: &Path) -> Self {
        Self { path: data_dir.join(FILE_NAME), file: None, summary: Summary::default() }
    }

    pub fn push(&mut self, block: &Block) -> Result<(), Failure> {
        let room = LISTED_MAX - self.summary.ids.len();
        self.summary.ids.extend(block.entries.iter().take(room).map(|entry| entry.request.id.clone()));
        self.summary.count += block.entries.len() as u64;
        self.write(block).map_err(Failure::io(format!("writing {}", self.path.display())))
    }

    fn write(&mut self, block: &Block) -> io::Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(BufWriter::new(File::create(&self.path)?)),
        };
        let (height, time_ms) = (block.header.height, block.header.time_ms);
        block.entries.iter().try_for_each(|entry| {
            writeln!(file, r#"{{"height":{height},"time_ms":{time_ms},"request":{}}}"#, entry_json(entry))
        })
    }

    pub fn finish(self) -> Result<Summary, Failure> {
        let synced = self.file.map_or(Ok(()), |mut file| file.flush().and_then(|()| file.get_ref().sync_all()));
        synced.map_err(Failure::io(format!("writing {}", self.path.display())))?;
        Ok(self.summary)
    }
}

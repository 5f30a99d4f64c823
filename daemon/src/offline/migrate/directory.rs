//! A data directory of format 3: the files `meta` and `mark`, and the log in sled. Numbers are big-endian.
//!
//! The stored balances are not read. They follow from the log.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use raftbank_ledger::Hash;
use raftbank_member::data_dir::FORMAT3_PREFIX;
use raftbank_os::file::read_prefix;
use raftbank_service::Failure;
use raftbank_store::RawRows;

use crate::data_dir::corruption_flag;
use crate::failure::of_store;

const WATERMARK_MAGIC: &[u8] = b"RBMARK01";
/// `mark` has two slots that are written in turn, each at the start of a page.
const WATERMARK_PAGE_BYTES: usize = 4_096;
const WATERMARK_SLOT_BYTES: usize = 87;
const RECORD_DOMAIN: &[u8] = b"raftbank/record/1\n";
/// Longer than any record that format 3 stored.
const RECORD_BYTES_MAX: usize = 9 << 20;

/// An open copy of a stopped node's directory.
pub struct OldDirectory {
    pub path: PathBuf,
    pub meta: OldMeta,
    watermark: Watermark,
    rows: RawRows,
}

/// The directory's identity.
#[derive(Clone, Debug)]
pub struct OldMeta {
    pub cluster_id: Hash,
    pub node: String,
    /// The node lost its disk and has not caught up, so it may lack records that it once acknowledged.
    pub is_rejoining: bool,
    incarnation: u64,
}

/// The end of a node's log.
#[derive(Clone, Copy, Debug, Default)]
pub struct LogEnd {
    pub term: u64,
    pub index: u64,
    /// Blocks that the node had stored, but did not know to be committed.
    pub unconfirmed_blocks: u64,
}

/// The watermark. sled drops a corrupt tail silently, so only this reveals the loss.
struct Watermark {
    sequence: u64,
    incarnation: u64,
    last_index: u64,
    last_digest: Hash,
    committed: u64,
}

struct OldRecord<'a> {
    term: u64,
    digest: Hash,
    /// `None` for a no-op.
    block: Option<&'a [u8]>,
}

impl OldMeta {
    pub fn read(dir: &Path) -> Result<Self, Failure> {
        let path = dir.join("meta");
        let bytes = read_small(&path).map_err(|error| match error.kind() {
            ErrorKind::NotFound => Failure::Usage(format!(
                "{} is not a node's data directory: it has no file `meta`. For a development cluster, run `bankctl dev \
                 up --migrate`",
                dir.display()
            )),
            _ => Failure::io(format!("cannot read {}", path.display()))(error),
        })?;
        let corrupt = || Failure::Corrupt(format!("{} is corrupt: migrate another member", path.display()));
        let mut body = checked(&bytes).ok_or_else(corrupt)?;
        let prefix: [u8; 12] = take(&mut body).ok_or_else(corrupt)?;
        if prefix != FORMAT3_PREFIX {
            let format = u32::from_be_bytes([prefix[8], prefix[9], prefix[10], prefix[11]]);
            let advice = if format < 3 { "start a node of format 3 on it once" } else { "it needs no migration" };
            return Err(Failure::Usage(format!("{} has format {format}, not 3: {advice}", dir.display())));
        }
        Self::decode(body).ok_or_else(corrupt)
    }

    fn decode(mut bytes: &[u8]) -> Option<Self> {
        let cluster_id = Hash(take(&mut bytes)?);
        let incarnation = number(&mut bytes)?;
        let [is_rejoining, _name_length] = take(&mut bytes)?;
        let node = String::from_utf8(bytes.to_vec()).ok()?;
        Some(Self { cluster_id, node, is_rejoining: is_rejoining != 0, incarnation })
    }
}

impl OldDirectory {
    /// Copies the log to `scratch`. The original is only read, and its node cannot start while this exists.
    pub fn open(path: &Path, scratch: &Path) -> Result<Self, Failure> {
        let meta = OldMeta::read(path)?;
        if let Some(reason) = corruption_flag::read(path)? {
            let text =
                format!("the node on {} stopped on corruption; migrate another member: {reason}", path.display());
            return Err(Failure::Corrupt(text));
        }
        // First, because it takes the lock that keeps the watermark from changing.
        let rows = RawRows::open(path, scratch).map_err(of_store)?;
        let file = path.join("mark");
        let bytes = match read_small(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            read => read.map_err(Failure::io(format!("cannot read {}", file.display())))?,
        };
        let slots = bytes.chunks(WATERMARK_PAGE_BYTES).filter_map(Watermark::decode);
        let watermark = slots
            .max_by_key(|watermark| watermark.sequence)
            .filter(|watermark| watermark.incarnation == meta.incarnation);
        let watermark =
            watermark.ok_or_else(|| corrupt(path, "the file `mark` is missing, corrupt or another node's"))?;
        Ok(Self { path: path.to_owned(), meta, watermark, rows })
    }

    /// Visits every block of the log, including those that the node did not know to be committed: the leader may have
    /// acknowledged them.
    pub fn each_block(&self, mut each: impl FnMut(&[u8]) -> Result<(), Failure>) -> Result<LogEnd, Failure> {
        let mut end = LogEnd::default();
        let mut next = 0;
        self.each_record(|index, bytes| {
            // A corrupt record at the very end is a torn write. Anywhere else, it leaves a gap that is reported below.
            let Some(record) = OldRecord::decode(index, bytes) else { return Ok(()) };
            if index != next {
                return Err(corrupt(&self.path, &format!("record {next} is missing or corrupt")));
            }
            if index == self.watermark.last_index && record.digest != self.watermark.last_digest {
                return Err(corrupt(&self.path, &format!("record {index} is not the one that the node synced")));
            }
            end.term = record.term;
            end.index = index;
            next = index + 1;
            end.unconfirmed_blocks += u64::from(record.block.is_some() && index > self.watermark.committed);
            record.block.map_or(Ok(()), &mut each)
        })?;
        if next <= self.watermark.last_index {
            let why = format!("the node synced records up to {}, but record {next} is lost", self.watermark.last_index);
            return Err(corrupt(&self.path, &why));
        }
        Ok(end)
    }

    /// Joins the rows `r` ‖ index u64 ‖ part u16 of each record.
    fn each_record(&self, mut each: impl FnMut(u64, &[u8]) -> Result<(), Failure>) -> Result<(), Failure> {
        let mut current = 0;
        let mut bytes = Vec::new();
        for row in self.rows.scan(b"r", b"s").map_err(of_store)? {
            let (key, value) = row.map_err(of_store)?;
            let Some(index) = key.strip_prefix(b"r").and_then(|mut key| number(&mut key)) else { continue };
            if index != current {
                each(current, &bytes)?;
                bytes.clear();
                current = index;
            }
            if bytes.len() < RECORD_BYTES_MAX {
                bytes.extend_from_slice(&value);
            }
        }
        each(current, &bytes)
    }
}

impl Watermark {
    fn decode(page: &[u8]) -> Option<Self> {
        let mut slot = checked(page.get(..WATERMARK_SLOT_BYTES)?)?.strip_prefix(WATERMARK_MAGIC)?;
        let sequence = number(&mut slot)?;
        let incarnation = number(&mut slot)?;
        let _term_and_vote: [u8; 10] = take(&mut slot)?;
        let last_index = number(&mut slot)?;
        let last_digest = Hash(take(&mut slot)?);
        Some(Self { sequence, incarnation, last_index, last_digest, committed: number(&mut slot)? })
    }
}

impl<'a> OldRecord<'a> {
    /// Term u64 ‖ kind u8 ‖ length u32 ‖ digest ‖ block.
    fn decode(index: u64, mut bytes: &'a [u8]) -> Option<Self> {
        let head = take::<13>(&mut bytes)?;
        let digest = Hash(take(&mut bytes)?);
        if Hash::of(&[RECORD_DOMAIN, &index.to_be_bytes(), &head, bytes]) != digest {
            return None;
        }
        let has_block = head[8] == 1;
        Some(Self { term: number(&mut &head[..])?, digest, block: has_block.then_some(bytes) })
    }
}

fn corrupt(dir: &Path, why: &str) -> Failure {
    Failure::Corrupt(format!("{} is corrupt: {why}. Migrate another member", dir.display()))
}

fn read_small(path: &Path) -> std::io::Result<Vec<u8>> {
    // Opening a pipe would block, and the search for other members looks into directories that are not ours.
    if !std::fs::metadata(path)?.is_file() {
        return Err(ErrorKind::NotFound.into());
    }
    read_prefix(path, 2 * WATERMARK_PAGE_BYTES as u64)
}

/// The bytes before a trailing CRC-32, if it matches.
fn checked(bytes: &[u8]) -> Option<&[u8]> {
    let (body, crc) = bytes.split_last_chunk()?;
    (crc32fast::hash(body) == u32::from_be_bytes(*crc)).then_some(body)
}

fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    bytes.split_off(..N)?.try_into().ok()
}

fn number(bytes: &mut &[u8]) -> Option<u64> {
    take(bytes).map(u64::from_be_bytes)
}

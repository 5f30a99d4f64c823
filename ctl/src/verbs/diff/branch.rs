//! The blocks of one side from the first difference on, and which of their requests the other side lacks.

use std::collections::{BTreeSet, HashMap};
use std::io::{self, BufReader, BufWriter, Read, Seek, Write};

use raftbank_ledger::{Block, Books, Entry, Hash, LineKind, Movement, Operation, Outcome, RequestId, movements};
use tempfile::SpooledTempFile;

use super::side::SideBlock;

/// Longer branches go to a temporary file.
const MEMORY_BYTES_MAX: usize = 4 << 20;

/// The start of a hash. Millions of them fit into memory, and the requests themselves would not.
type Fingerprint = [u8; 12];

/// The requests of a branch by their id and by those of the holds that they place: `None` for one that was refused.
#[derive(Default)]
pub struct Requests(HashMap<Fingerprint, Option<Fingerprint>>);

/// What a branch has under the id of another branch's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counterpart {
    /// Nothing, so the request can be sent again as it is.
    Missing,
    /// The same request, which has moved the same money.
    Same,
    /// Another request, other amounts, or a refusal. Each has used up the id.
    Different,
}

impl Requests {
    /// `books` are those of the entry's own side.
    pub fn counterpart(&self, entry: &Entry, books: &Books) -> Counterpart {
        match self.0.get(&key_of(&entry.request.id)) {
            None => Counterpart::Missing,
            Some(content) if *content == content_of(entry, books) => Counterpart::Same,
            Some(_) => Counterpart::Different,
        }
    }

    /// The payments and holds that an entry of this branch acts on, and whose ids mean something else in the other.
    /// Repeated there as it is, the entry would refund or capture the wrong one.
    pub fn ambiguous_targets<'a>(&self, other: &Self, entry: &'a Entry) -> BTreeSet<&'a RequestId> {
        let mut targets = entry.related_holds();
        entry.for_each_line(|_| None, |line| targets.extend(line.refunds));
        targets.retain(|id| {
            let key = key_of(id);
            self.0.get(&key).zip(other.0.get(&key)).is_some_and(|(own, theirs)| own != theirs)
        });
        targets
    }

    fn add(&mut self, entry: &Entry, books: &Books) {
        let content = content_of(entry, books);
        let mut ids = vec![&entry.request.id];
        if content.is_some() {
            entry.for_each_line(|_| None, |line| ids.extend(line.hold.filter(|_| line.kind == LineKind::Hold)));
        }
        for id in ids {
            self.0.entry(key_of(id)).or_insert(content);
        }
    }
}

fn fingerprint(bytes: &[u8]) -> Fingerprint {
    *Hash::of(&[bytes]).0.first_chunk().expect("a hash is longer")
}

fn key_of(id: &RequestId) -> Fingerprint {
    fingerprint(id.as_str().as_bytes())
}

/// The digest alone would not do: a draw, or a capture or refund without an amount, moves what its side has.
fn content_of(Entry { request, outcome }: &Entry, books: &Books) -> Option<Fingerprint> {
    let content = || [request.digest().0.as_slice(), money_moved(&request.operation, books).as_bytes()].concat();
    (*outcome == Outcome::Committed).then(|| fingerprint(&content()))
}

/// Describes the movements of a committed operation. `books` must include its block.
pub fn money_moved(operation: &Operation, books: &Books) -> String {
    let hold = match operation {
        Operation::Post { pending, .. } => books.pendings().get(pending),
        _ => None,
    };
    let mut lines = Vec::new();
    movements(operation, hold, |Movement { from, to, amount, .. }| lines.push(format!("{from} -> {to}  {amount}")));
    lines.join("; ")
}

/// Collects a branch.
pub struct Branch {
    spool: BufWriter<SpooledTempFile>,
    blocks: u64,
    requests: Requests,
}

impl Branch {
    pub fn new() -> Self {
        let spool = SpooledTempFile::new_in(MEMORY_BYTES_MAX, raftbank_os::file::scratch_dir());
        Self { spool: BufWriter::new(spool), blocks: 0, requests: Requests::default() }
    }

    pub fn push(&mut self, SideBlock { block, committed }: &SideBlock, books: &Books) -> io::Result<()> {
        block.entries.iter().for_each(|entry| self.requests.add(entry, books));
        self.blocks += 1;
        let bytes = block.encode();
        self.spool.write_all(&[u8::from(*committed)])?;
        self.spool.write_all(&bytes.len().to_le_bytes())?;
        self.spool.write_all(&bytes)
    }

    /// Returns its requests, and its blocks once more.
    pub fn finish(self) -> io::Result<(Requests, impl Iterator<Item = io::Result<SideBlock>>)> {
        let mut spool = self.spool.into_inner()?;
        spool.rewind()?;
        let mut spool = BufReader::new(spool);
        Ok((self.requests, (0..self.blocks).map(move |_| read_block(&mut spool))))
    }
}

fn read_block(spool: &mut impl Read) -> io::Result<SideBlock> {
    let mut committed = [0];
    spool.read_exact(&mut committed)?;
    let mut length = [0; size_of::<usize>()];
    spool.read_exact(&mut length)?;
    let mut bytes = vec![0; usize::from_le_bytes(length)];
    spool.read_exact(&mut bytes)?;
    Ok(SideBlock { block: Block::decode(&bytes).map_err(io::Error::other)?, committed: committed == [1] })
}

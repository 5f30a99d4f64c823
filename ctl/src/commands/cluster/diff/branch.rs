//! The blocks of one side from the first difference on, and which of their requests the other side lacks.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::io::{self, BufReader, BufWriter, Read, Seek, Write};

use raftbank_ledger::{Block, Books, Entry, EntryLine, Hash, LineKind, Operation, Outcome, RequestId, movements};
use tempfile::SpooledTempFile;

use super::side::SideBlock;

/// Longer branches go to a temporary file.
const MEMORY_BYTES_MAX: usize = 4 << 20;

/// The start of a hash. Millions of them fit into memory, and the requests themselves would not.
type Fingerprint = [u8; 12];

/// The requests of a branch.
#[derive(Default)]
pub struct Requests {
    /// By their id and by those of the holds that they place: `None` for one that was refused.
    contents: HashMap<Fingerprint, Option<Fingerprint>>,
    /// The id of each capture and refund, and that of its target.
    targets: Vec<(Fingerprint, Action, Fingerprint)>,
}

/// What a request does to an earlier hold or payment, its target.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub enum Action {
    Capture,
    Refund,
}

/// The requests that only one branch has. Any may be the retry, under a new id, of an entry of the other branch. No dry
/// run reveals that while enough money is left.
pub struct Unmatched {
    contents: HashSet<Fingerprint>,
    targets: HashSet<(Action, Fingerprint)>,
}

impl Unmatched {
    /// Whether one differs from the entry only in its id. `books` are those of the entry's own side.
    pub fn has_equal(&self, entry: &Entry, books: &Books) -> bool {
        content_of(entry, books).is_some_and(|content| self.contents.contains(&content))
    }

    /// The entry's targets that one of them acts on in the same way.
    pub fn shared_targets<'a>(&self, entry: &'a Entry, action: Action) -> BTreeSet<&'a RequestId> {
        let mut targets = targets_of(entry, action);
        targets.retain(|id| self.targets.contains(&(action, key_of(id))));
        targets
    }
}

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
        match self.contents.get(&key_of(&entry.request.id)) {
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
            self.contents.get(&key).zip(other.contents.get(&key)).is_some_and(|(own, theirs)| own != theirs)
        });
        targets
    }

    pub fn unmatched_in(&self, other: &Self) -> Unmatched {
        let is_unmatched = |id: &Fingerprint| self.contents.get(id) != other.contents.get(id);
        let contents = self.contents.iter().filter(|(id, _)| is_unmatched(id));
        let targets = self.targets.iter().filter(|(id, ..)| is_unmatched(id));
        Unmatched {
            contents: contents.filter_map(|(_, content)| *content).collect(),
            targets: targets.map(|(_, action, target)| (*action, *target)).collect(),
        }
    }

    fn add(&mut self, entry: &Entry, books: &Books) {
        let content = content_of(entry, books);
        let mut ids = vec![&entry.request.id];
        if content.is_some() {
            entry.for_each_line(
                |_| None,
                |line| {
                    if line.kind == LineKind::Hold {
                        ids.extend(line.hold);
                    }
                },
            );
            for action in [Action::Capture, Action::Refund] {
                for target in targets_of(entry, action) {
                    self.targets.push((key_of(&entry.request.id), action, key_of(target)));
                }
            }
        }
        for id in ids {
            self.contents.entry(key_of(id)).or_insert(content);
        }
    }
}

/// A capture can be refunded by its own id or by its hold's, so such a refund has both as targets.
fn targets_of(entry: &Entry, action: Action) -> BTreeSet<&RequestId> {
    // Without its hold, a single capture has no line.
    if let (Action::Capture, Some(hold)) = (action, entry.request.operation.single_capture()) {
        return BTreeSet::from([hold]);
    }
    let kinds: &[LineKind] = match action {
        Action::Capture => &[LineKind::Capture, LineKind::PartialCapture],
        Action::Refund => &[LineKind::Refund],
    };
    let lines = entry.lines(&[]).into_iter().filter(|line| kinds.contains(&line.kind));
    lines.flat_map(|line| [line.refunds, line.hold]).flatten().collect()
}

fn fingerprint(bytes: &[u8]) -> Fingerprint {
    *Hash::of(&[bytes]).0.first_chunk().expect("a hash is longer")
}

fn key_of(id: &RequestId) -> Fingerprint {
    fingerprint(id.as_str().as_bytes())
}

/// The digest alone would not do: a draw, or a capture or refund without an amount, moves what its side has.
fn content_of(Entry { request, outcome }: &Entry, books: &Books) -> Option<Fingerprint> {
    if *outcome != Outcome::Committed {
        return None;
    }
    let content = [request.digest().0.as_slice(), money_moved(&request.operation, books).as_bytes()].concat();
    Some(fingerprint(&content))
}

/// Describes the movements of a committed operation. `books` must include its block.
pub fn money_moved(operation: &Operation, books: &Books) -> String {
    let hold = operation.ended_hold_of_single_verb().and_then(|id| books.pendings().get(id));
    let mut lines = Vec::new();
    movements(operation, hold, |EntryLine { from, to, amount, .. }| lines.push(format!("{from} -> {to}  {amount}")));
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
        for entry in &block.entries {
            self.requests.add(entry, books);
        }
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

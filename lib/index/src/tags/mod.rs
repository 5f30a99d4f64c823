//! A bitmap index of [`Tags`], with one bit for each position.
//!
//! It stores where a request differs from a committed transfer, so those have no rows. A row belongs to one tag and one
//! **window** of blocks. It lists 64-bit words in any order, each as two varints: its offset in the window, and its bits.
//! A block that ends a hold or refunds a payment appends to the window of that earlier request, so a bitmap is the union
//! of rows from any later segment.

mod holds;
mod own;
mod reader;
mod refunds;

use std::collections::{BTreeMap, HashMap};
use std::sync::PoisonError;

use raftbank_ledger::{Changes, Day, Entry, LineKind, Outline, RequestId, State};
use raftbank_query::{Position, Tags};

pub use self::reader::Reader;
use crate::memtable::Handle;
use crate::{Error, View, keys, varint};

const WINDOW_BLOCKS: u64 = 256;
/// A position has 16 bits for the index in its block.
const BLOCK_WORDS: u64 = (1 << 16) / 64;
const WINDOW_WORDS: u64 = WINDOW_BLOCKS * BLOCK_WORDS;
/// The tags of a committed transfer. Their bitmaps are stored inverted.
const PLAIN: u64 = Tags::step(LineKind::Transfer as u8).bits() | Tags::main(LineKind::Transfer as u8).bits();
/// Marks the last request of a block that has tags, so that a search for their absence need not read its header.
const LAST: u32 = 63;

/// Appends to the rows of tags in the current memtable.
#[derive(Default)]
pub struct Writer {
    /// By tag and window.
    rows: HashMap<(u32, u64), Handle>,
    placements: holds::Placements,
}

impl Writer {
    /// Turns to the next memtable.
    pub fn after_flush(&mut self) {
        self.rows = HashMap::new();
        self.placements.trim();
    }

    /// Tags the requests of a block, and the earlier ones that it affects. `view` and `state` include the block.
    pub fn write(&mut self, view: &View, block: &Outline<'_>, changes: &Changes, state: &State) -> Result<(), Error> {
        let height = block.header.height;
        let day = Day::of(block.header.time_ms);
        let mut words = Words::default();
        let mut decoded = block.decoded.iter().peekable();
        for (index, outline) in (0..).zip(&block.entries) {
            let entry = decoded.next_if(|(at, _)| *at == index).map(|(_, entry)| entry);
            if !own::is_plain(outline) {
                let position = Position::new(height, index);
                words.set(position, own::tags(outline, entry, day).bits() ^ PLAIN);
                self.placements.note(position, outline, entry);
            }
        }
        if !words.0.is_empty() {
            words.set(Position::new(height, block.header.request_count - 1), 1 << LAST);
        }
        self.placements.tag(view, changes, state, &mut words)?;
        refunds::tag(view, changes, state, &mut words)?;
        if words.0.is_empty() {
            return Ok(());
        }
        let mut memtable = view.memtable.write().unwrap_or_else(PoisonError::into_inner);
        let mut bytes = Vec::new();
        for ((tag, word), bits) in words.0 {
            let window = word / WINDOW_WORDS;
            let row =
                *self.rows.entry((tag, window)).or_insert_with(|| memtable.open(key(tag, window, height), Vec::new()));
            bytes.clear();
            varint::put(&mut bytes, (word % WINDOW_WORDS).into());
            varint::put(&mut bytes, bits.into());
            memtable.append(row, &bytes);
        }
        Ok(())
    }
}

/// The bits that one block sets, by tag and word.
#[derive(Default)]
struct Words(BTreeMap<(u32, u64), u64>);

impl Words {
    fn set(&mut self, position: Position, tags: u64) {
        for tag in ones(tags) {
            *self.0.entry((tag, position.0 / 64)).or_default() |= 1 << (position.0 % 64);
        }
    }
}

fn key(tag: u32, window: u64, height: u64) -> Vec<u8> {
    keys::with(&keys::with(&keys::named(keys::TAG, &tag.to_string()), window), height)
}

/// The numbers of the bits that are set.
fn ones(mut bits: u64) -> impl Iterator<Item = u32> {
    std::iter::from_fn(move || {
        let lowest = bits.trailing_zeros();
        bits &= bits.checked_sub(1)?;
        Some(lowest)
    })
}

/// The request with an id that the ledger knows.
fn find(view: &View, id: &RequestId) -> Result<(Position, Entry), Error> {
    let (position, _, entry) = view.find(id)?.ok_or_else(|| Error::Corrupt(format!("the index lacks request {id}")))?;
    Ok((position, entry))
}

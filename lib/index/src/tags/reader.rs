//! Evaluates clauses on the bitmaps, a window at a time, newest first.

use std::ops::RangeInclusive;

use raftbank_ledger::LineKind;
use raftbank_query::{Position, TagClause, Tags};

use super::{BLOCK_WORDS, LAST, PLAIN, WINDOW_BLOCKS, WINDOW_WORDS, key, ones};
use crate::segment::Row;
use crate::view::Scan;
use crate::{Error, View, keys, varint};

/// In the units of [`raftbank_query::Seek`].
const HEADER_COST: u64 = 5;
const WORDS_PER_COST: u64 = 64;

/// The requests that meet one of some clauses.
pub struct Reader<'a> {
    view: &'a View,
    clauses: Vec<TagClause>,
    /// Whether they admit a request without any bit, as in a block without rows.
    admits_plain: bool,
    streams: Vec<Stream<'a>>,
    window: Option<Window>,
    /// The height and the number of requests of the current block.
    block: Option<(u64, u64)>,
}

/// The rows of one tag in one part of the index.
struct Stream<'a> {
    tag: u32,
    /// The next row, after its window.
    next: Option<(u64, Row)>,
    rows: Box<dyn Iterator<Item = Result<Row, Error>> + 'a>,
}

impl Stream<'_> {
    fn advance(&mut self) -> Result<(), Error> {
        self.next =
            self.rows.next().transpose()?.map(|row| (keys::suffix(&row.0[..row.0.len().saturating_sub(8)]), row));
        Ok(())
    }
}

struct Window {
    number: u64,
    /// Where the words of each block start, and where the last ones end. Words without any bit may be cut off.
    starts: Vec<usize>,
    matches: Vec<u64>,
    /// The number of requests of each block that has the mark [`LAST`].
    counts: Vec<Option<u64>>,
}

impl<'a> Reader<'a> {
    pub fn new(view: &'a View, clauses: &[TagClause], span: RangeInclusive<Position>) -> Result<Self, Error> {
        let plain = Tags::step(LineKind::Transfer as u8) | Tags::main(LineKind::Transfer as u8);
        let admits_plain = clauses.iter().any(|clause| clause.admits(plain));
        let used = clauses.iter().fold(0, |used, clause| used | (clause.required | clause.forbidden).bits());
        let first = span.start().height();
        let last = span.end().height();
        let mut streams = Vec::new();
        for tag in ones(used | u64::from(admits_plain) << LAST) {
            let start = key(tag, first / WINDOW_BLOCKS, 0);
            let end = key(tag, last / WINDOW_BLOCKS, u64::MAX);
            for part in
                view.parts(&Scan { keys: &start[..]..=&end[..], heights: first..=view.height(), is_reverse: true })
            {
                let mut stream = Stream { tag, next: None, rows: view.rows_of(part, &start, &end, true) };
                stream.advance()?;
                streams.push(stream);
            }
        }
        Ok(Self { view, clauses: clauses.to_vec(), admits_plain, streams, window: None, block: None })
    }

    /// See [`raftbank_query::Seek`].
    pub fn seek(&mut self, at: Position, work: &mut u64) -> Result<Option<Position>, Error> {
        let number = at.height() / WINDOW_BLOCKS;
        if self.window.as_ref().is_none_or(|window| window.number != number) {
            self.window = Some(self.load(number, work)?);
        }
        let Window { starts, matches, counts, .. } = self.window.as_ref().expect("it was just loaded");
        if !self.admits_plain && matches.is_empty() {
            let older = self.streams.iter().filter_map(|stream| Some(stream.next.as_ref()?.0)).max();
            return Ok(older.map(|window| Position::end_of((window + 1) * WINDOW_BLOCKS - 1)));
        }
        for height in (number * WINDOW_BLOCKS..=at.height()).rev() {
            let block = (height % WINDOW_BLOCKS) as usize;
            let words = &matches[starts[block]..starts[block + 1]];
            let count = match (counts[block], self.block) {
                _ if !self.admits_plain => 64 * words.len() as u64,
                (Some(count), _) => count,
                (_, Some((known, count))) if known == height => count,
                _ => {
                    *work += HEADER_COST;
                    self.block.insert((height, self.view.header(height)?.request_count.into())).1
                }
            };
            let end = if height == at.height() { count.min(u64::from(at.index()) + 1) } else { count };
            if let Some(index) = last_one(words, end) {
                return Ok(Some(Position::new(height, index as u32)));
            }
        }
        Ok((number * WINDOW_BLOCKS).checked_sub(1).map(Position::end_of))
    }

    fn load(&mut self, number: u64, work: &mut u64) -> Result<Window, Error> {
        let stored = self.read(number, work)?;
        let mut starts = vec![0; WINDOW_BLOCKS as usize + 1];
        let mut counts = vec![None; WINDOW_BLOCKS as usize];
        for word in &stored {
            let length = &mut starts[usize::from(word.block) + 1];
            *length = (usize::from(word.offset) + 1).max(*length);
        }
        for block in 1..starts.len() {
            starts[block] += starts[block - 1];
        }
        let length = starts[WINDOW_BLOCKS as usize];
        let mut bitmaps = [const { Vec::<u64>::new() }; 64];
        for &Word { tag, block, offset, bits } in &stored {
            let bitmap = &mut bitmaps[tag as usize];
            bitmap.resize(length, 0);
            bitmap[starts[usize::from(block)] + usize::from(offset)] |= bits;
            if tag == LAST {
                counts[usize::from(block)] = Some(64 * u64::from(offset) + u64::from(bits.trailing_zeros()) + 1);
            }
        }
        let mut matches = vec![0; length];
        for clause in &self.clauses {
            let required = clause.required.bits();
            let forbidden = clause.forbidden.bits();
            let set = required & !PLAIN | forbidden & PLAIN;
            let clear = forbidden & !PLAIN | required & PLAIN;
            if ones(set).any(|tag| bitmaps[tag as usize].is_empty()) {
                continue;
            }
            let mut met = vec![u64::MAX; length];
            for (tag, flip) in ones(set).map(|tag| (tag, 0)).chain(ones(clear).map(|tag| (tag, u64::MAX))) {
                for (met, bits) in met.iter_mut().zip(&bitmaps[tag as usize]) {
                    *met &= bits ^ flip;
                }
            }
            for (any, met) in matches.iter_mut().zip(met) {
                *any |= met;
            }
        }
        *work += 1 + (stored.len() + length) as u64 / WORDS_PER_COST;
        Ok(Window { number, starts, matches, counts })
    }

    /// The words of a window. The rows of later ones are dropped.
    fn read(&mut self, number: u64, work: &mut u64) -> Result<Vec<Word>, Error> {
        let mut words = Vec::new();
        for stream in &mut self.streams {
            while let Some((window, (_, row))) = stream.next.take_if(|(window, _)| *window >= number) {
                let mut rest = if window == number { &row[..] } else { &[] };
                while !rest.is_empty() {
                    let at = varint::take::<u64>(&mut rest).filter(|at| *at < WINDOW_WORDS);
                    let (at, bits) = at.zip(varint::take(&mut rest)).ok_or_else(|| Error::malformed("row of tags"))?;
                    words.push(Word {
                        tag: stream.tag,
                        block: (at / BLOCK_WORDS) as u16,
                        offset: (at % BLOCK_WORDS) as u16,
                        bits,
                    });
                }
                *work += 1;
                stream.advance()?;
            }
        }
        self.streams.retain(|stream| stream.next.is_some());
        Ok(words)
    }
}

/// A stored word, with the number of its block in the window and its offset in that block.
struct Word {
    tag: u32,
    block: u16,
    offset: u16,
    bits: u64,
}

/// The highest bit below `end` that is set. Those beyond the words count as set.
fn last_one(words: &[u64], end: u64) -> Option<u64> {
    (0..end.div_ceil(64)).rev().find_map(|at| {
        let bits = words.get(at as usize).unwrap_or(&u64::MAX) & u64::MAX >> (64 * (at + 1)).saturating_sub(end);
        Some(64 * at + u64::from(bits.checked_ilog2()?))
    })
}

//! Reads of whole blocks.

use raftbank_api::{NodeReply, When};
use raftbank_ledger::Block;

use crate::source::deliver;
use crate::{Error, Sink, Source, span};

/// Blocks between two progress reports.
const PROGRESS_EVERY: u64 = 256;

pub fn block(source: &impl Source, height: u64, head: u64) -> Result<NodeReply, Error> {
    if height > head {
        return Err(Error::unknown_block(height));
    }
    Ok(NodeReply::Block { bytes: source.block(height)? })
}

pub fn stream(
    source: &impl Source,
    from: When,
    to: Option<When>,
    head: u64,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let (from, to) = span::heights(source, Some(from), to, head)?;
    (from..=to).try_for_each(|height| deliver(sink, &block(source, height, head)?))?;
    Ok(NodeReply::End { count: (to + 1).saturating_sub(from) })
}

/// Visits the blocks from 0 to `last`.
pub fn walk(
    source: &impl Source,
    last: u64,
    sink: &impl Sink,
    mut each: impl FnMut(Block) -> Result<(), Error>,
) -> Result<(), Error> {
    // Waits until it is stored.
    source.block(last)?;
    for (height, bytes) in (0..).zip(source.blocks()) {
        if height % PROGRESS_EVERY == 0 {
            sink.send(&NodeReply::Progress { done: height, total: last + 1 });
        }
        if sink.is_closed() {
            return Err(Error::Disconnected);
        }
        let block = Block::decode(&bytes?).map_err(|error| Error::Corrupt(format!("block {height}: {error}")))?;
        if block.header.height != height {
            return Err(Error::Corrupt(format!("found block {} in place of block {height}", block.header.height)));
        }
        each(block)?;
        if height == last {
            return Ok(());
        }
    }
    Err(Error::Corrupt(format!("the log ends before block {last}")))
}

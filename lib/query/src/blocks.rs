//! Reads of whole blocks.

use raftbank_api::{NodeReply, When};
use raftbank_ledger::Block;

use crate::sink::deliver;
use crate::{Error, Sink, Source, span};

pub fn block(source: &impl Source, height: u64, head: u64) -> Result<NodeReply, Error> {
    if height > head {
        return Err(Error::unknown_block(height, head));
    }
    Ok(NodeReply::Block { bytes: source.block(height)? })
}

pub fn prefix(source: &impl Source, height: u64, head: u64) -> Result<NodeReply, Error> {
    if height > head {
        return Err(Error::unknown_block(height, head));
    }
    let bytes = source.block(height)?;
    let length = Block::prefix_len(&bytes).map_err(|error| Error::Corrupt(format!("block {height}: {error}")))?;
    Ok(NodeReply::Block { bytes: bytes[..length].to_vec() })
}

pub fn stream(
    source: &impl Source,
    from: When,
    to: Option<When>,
    head: u64,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let (from, to) = span::heights(source, Some(from), to, head)?;
    for height in from..=to {
        deliver(sink, &block(source, height, head)?)?;
    }
    Ok(NodeReply::End { count: (to + 1).saturating_sub(from) })
}

pub fn decoded(source: &impl Source, height: u64) -> Result<Block, Error> {
    Block::decode(&source.block(height)?).map_err(|error| Error::Corrupt(format!("block {height}: {error}")))
}

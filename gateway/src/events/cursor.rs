//! Event ids, and where a stream starts.
//!
//! A height alone is ambiguous once a ledger has been restored from a backup: other blocks take the heights that were lost. So
//! a cursor carries its block's hash, and every cursor is checked against the quorum before a stream starts.

use std::fmt;
use std::str::FromStr;

use raftbank_client::ledger::Hash;
use raftbank_client::{NodeClient, mistaken_height};

use crate::position::Position;
use crate::problem::Problem;

/// The index that stands for the end of a block.
const END: u32 = u32::MAX;

/// `HEIGHT-INDEX-HASH`. Clients have also stored cursors of earlier releases, which lack the hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cursor {
    pub position: Position,
    pub hash: Option<Hash>,
}

impl Cursor {
    /// After the last event of a block.
    pub fn end_of(height: u64) -> Self {
        Self { position: Position { height, index: END }, hash: None }
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.position)?;
        self.hash.map_or(Ok(()), |hash| write!(f, "-{hash}"))
    }
}

impl FromStr for Cursor {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Self, Problem> {
        if let Some((position, hash)) = text.rsplit_once('-')
            && let (Ok(position), Ok(hash)) = (position.parse(), hash.parse())
        {
            return Ok(Self { position, hash: Some(hash) });
        }
        Ok(Self { position: text.parse()?, hash: None })
    }
}

/// Where a stream starts, confirmed by the quorum.
#[derive(Clone, Copy, Debug)]
pub struct Start {
    /// The quorum's height.
    pub head: u64,
    /// The position before the first event, with its hash. `None` at the beginning of the chain.
    pub after: Option<Cursor>,
}

impl Start {
    /// After the event `last`, else at the block `from`, else after the newest block.
    ///
    /// # Errors
    /// `unknown_cursor`: the position is not in this chain. Or no quorum answers.
    pub async fn find(client: &NodeClient, last: Option<Cursor>, from: Option<u64>) -> Result<Self, Problem> {
        let head = client.newest_height().await?;
        let Cursor { position, hash: stated } = match (last, from) {
            (Some(last), _) => last,
            (None, Some(0)) => return Ok(Self { head, after: None }),
            (None, Some(from)) => Cursor::end_of(from - 1),
            (None, None) => Cursor::end_of(head),
        };
        if let (None, Some(from)) = (last, from)
            && mistaken_height(from, head).is_some()
        {
            let why = format!("`from` is a block height, not a date or a time, and the ledger ends at block {head}");
            return Err(Problem::usage("unknown_cursor", why));
        }
        if position.height > head {
            return Err(unknown(&format!(
                "the stream would skip block {}, and the ledger ends at {head}",
                position.height
            )));
        }
        let block = client.block(position.height).await?;
        let hash = block.hash();
        if stated.is_some_and(|stated| stated != hash) {
            return Err(unknown(&format!("block {} is not the block that the cursor is from", position.height)));
        }
        Ok(Self { head, after: Some(Cursor { position, hash: Some(hash) }) })
    }

    /// The first event to send.
    pub fn next(&self) -> Position {
        match self.after.map(|after| after.position) {
            None => Position { height: 0, index: 0 },
            Some(Position { height, index: END }) => Position { height: height + 1, index: 0 },
            Some(Position { height, index }) => Position { height, index: index + 1 },
        }
    }
}

fn unknown(why: &str) -> Problem {
    let advice = "The ledger was restored from a backup, or this is another cluster. Reconcile your records, then start \
                  again from an earlier block";
    Problem::usage("unknown_cursor", format!("{why}. {advice}"))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::Cursor;

    #[test]
    fn both_forms_round_trip_and_malformed_hash_is_refused() {
        let hashed = format!("12-3-{}", "ab".repeat(32));
        for text in ["12-3", &hashed] {
            assert_eq!(text.parse::<Cursor>().unwrap().to_string(), text);
        }
        for text in ["", "12", "12-3-", &hashed[..40], &hashed[3..], &format!("{hashed}-1")] {
            assert_eq!(text.parse::<Cursor>().unwrap_err().code, "bad_cursor", "{text}");
        }
    }
}

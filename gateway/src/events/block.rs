//! The events of one block, serialized once for all subscribers.

use std::borrow::Cow;
use std::fmt::Write as _;
use std::sync::Arc;

use raftbank_client::api::When;
use raftbank_client::bodies::pairs;
use raftbank_client::ledger::{Account, Block, Day, Entry, Hash, Outcome, Pending, Prefix, RequestId};
use raftbank_client::{ApiError, Calendar, NodeClient};
use serde_json::json;

use super::body::{self, Described, EventBody};
use super::cursor::Cursor;
use super::holds::{self, Holds};
use super::shares::HoldShares;
use crate::position::Position;
use crate::rights::Rights;

/// The approximate size of one write to a subscriber, and so the most memory that a stalled one pins.
const PART_BYTES: usize = 64 << 10;

/// A read-ahead ends after this many blocks, or once it has this many requests.
pub const READ_AHEAD: usize = 256;

/// The events of a block.
#[derive(Debug)]
pub struct Events {
    /// The block's height.
    pub height: u64,
    /// The block's time in Unix milliseconds.
    pub time_ms: u64,
    /// The block's hash.
    pub hash: Hash,
    /// The hash of the previous block.
    pub previous: Hash,
    all: Vec<Event>,
}

#[derive(Debug)]
struct Event {
    /// Its JSON.
    data: String,
    /// The JSON of a transaction's metadata, which belongs into `data`. Its steps share one copy.
    metadata: Option<Arc<str>>,
    /// The same for the metadata of the hold that it changes.
    hold_metadata: Option<Arc<str>>,
    accounts: Vec<Account>,
    /// As in [`Described`].
    refused: Option<Box<Entry>>,
    /// Likewise.
    shares: Option<Box<HoldShares>>,
    /// The prefix of an attestation. Tokens that cover it receive the event.
    prefix: Option<Box<Prefix>>,
    /// For a step: how many steps of its transaction follow it.
    steps_after: Option<usize>,
    /// It is a step that opens an account, so `metadata` is that account's.
    opens: bool,
    /// Of its JSON, which may stay in the cache for long.
    checksum: u32,
}

impl Event {
    fn shared_json(&self) -> impl Iterator<Item = &Arc<str>> {
        self.metadata.iter().chain(&self.hold_metadata)
    }

    fn compute_checksum(&self) -> u32 {
        let mut hasher = crc32fast::Hasher::new();
        hasher.update(self.data.as_bytes());
        for json in self.shared_json() {
            hasher.update(json.as_bytes());
        }
        hasher.finalize()
    }

    fn is_for(&self, rights: &Rights, only: Option<&Account>) -> bool {
        let sees = rights.sees_all()
            || self.accounts.iter().any(|account| rights.sees(account))
            || self.prefix.as_ref().is_some_and(|prefix| rights.sees_prefix(prefix));
        sees && only.is_none_or(|only| self.accounts.contains(only))
    }

    /// The shared JSON, or a redacted copy of it.
    fn data_for(&self, rights: &Rights) -> Cow<'_, str> {
        if rights.sees_all() {
            return Cow::Borrowed(&self.data);
        }
        let mut body: EventBody = serde_json::from_str(&self.data).expect("it was serialized from one");
        body.redact(self.refused.as_deref(), self.shares.as_deref(), rights);
        Cow::Owned(serde_json::to_string(&body).unwrap_or_default())
    }
}

impl Events {
    /// Reads a block and its holds from one node. `before_ms` is the time of the previous block, if known.
    pub async fn read(
        node: &NodeClient,
        height: u64,
        before_ms: Option<u64>,
        calendar: &Calendar,
    ) -> Result<Self, ApiError> {
        let block = node.block(height).await?;
        let before_ms = match before_ms {
            Some(time_ms) => time_ms,
            None => node.block(height.saturating_sub(1)).await?.header.time_ms,
        };
        let expired = holds::expired(node, before_ms, block.header.time_ms).await?;
        Ok(events(&block, &expired, &holds::of_block(node, &block, &expired).await?, calendar))
    }

    /// Reads some of the blocks after this one, up to height `last`. For small blocks, a round trip each would cost more
    /// than reading them.
    pub async fn read_ahead(&self, node: &NodeClient, last: u64, calendar: &Calendar) -> Result<Vec<Self>, ApiError> {
        let last = last.min(self.height + READ_AHEAD as u64);
        // On a connection of its own, because only closing that cancels the unread blocks.
        let connection = node.sibling(node.socket().await, node.timeout());
        let mut stream = connection.blocks(self.height + 1, Some(When::Height(last))).await?;
        let mut blocks = Vec::new();
        let mut requests = 0;
        while let Some(block) = stream.next().await? {
            requests += block.entries.len();
            blocks.push(block);
            if requests >= READ_AHEAD {
                break;
            }
        }
        drop((stream, connection));
        let until_ms = blocks.last().map_or(self.time_ms, |block| block.header.time_ms);
        let page = node.expired((self.time_ms, String::new()), until_ms).await?;
        let mut expired = &page.rows[..];
        let mut all = Vec::new();
        for block in &blocks {
            let time_ms = block.header.time_ms;
            if time_ms > page.time_ms || page.next.as_ref().is_some_and(|(next_ms, _)| *next_ms <= time_ms) {
                break;
            }
            let due;
            (due, expired) = expired.split_at(expired.partition_point(|(_, hold)| hold.expires_ms <= time_ms));
            all.push(events(block, due, &holds::of_block(node, block, due).await?, calendar));
        }
        Ok(all)
    }

    /// The number of events.
    pub fn count(&self) -> usize {
        self.all.len()
    }

    /// Formats the next events that a token may see, from index `first` on, and returns the position after them.
    /// `only` restricts them to one account. Returns `None` if one of them fails its checksum.
    pub fn part(&self, rights: &Rights, only: Option<&Account>, first: u32) -> Option<(String, Position)> {
        let mut part = String::new();
        for (index, event) in (0..).zip(&self.all).skip(first as usize) {
            if part.len() >= PART_BYTES {
                return Some((part, Position { height: self.height, index }));
            }
            if !event.is_for(rights, only) {
                continue;
            }
            if event.compute_checksum() != event.checksum {
                return None;
            }
            let cursor = Cursor { position: Position { height: self.height, index }, hash: Some(self.hash) };
            let mut data = event.data_for(rights);
            if let Some(metadata) = &event.hold_metadata {
                // A caller's text cannot match, because its quotes are escaped.
                data = data.replacen(",\"hold\":{", &format!(",\"hold\":{{\"metadata\":{metadata},"), 1).into();
            }
            let _ = write!(part, "id: {cursor}\ndata: {}", data.strip_suffix('}').unwrap_or(&data));
            if let Some(count) = event.steps_after {
                let later = &self.all[index as usize + 1..][..count];
                let _ = write!(part, ",\"last\":{}", !later.iter().any(|step| step.is_for(rights, only)));
            }
            let hides_metadata = event.opens && !rights.sees_all();
            if !hides_metadata && let Some(metadata) = &event.metadata {
                let _ = write!(part, ",\"metadata\":{metadata}");
            }
            if let Some(metadata) = &event.hold_metadata {
                let _ = write!(part, ",\"hold_metadata\":{metadata}");
            }
            part.push_str("}\n\n");
        }
        Some((part, Position { height: self.height + 1, index: 0 }))
    }

    /// Their approximate size in memory.
    pub fn bytes(&self) -> usize {
        let each = |event: &Event| {
            let shared = event.shared_json().map(|json| json.len() / Arc::strong_count(json)).sum::<usize>();
            // It may hold a copy of the request.
            let refused = event.refused.as_ref().map_or(0, |_| size_of::<Entry>() + event.data.len());
            let shares = event.shares.as_deref().map_or(0, HoldShares::bytes);
            size_of::<Event>() + event.data.capacity() + shared + size_of_val(&*event.accounts) + refused + shares
        };
        size_of::<Self>() + self.all.iter().map(each).sum::<usize>()
    }

    /// A block with one event of this size.
    #[cfg(test)]
    pub fn of_bytes(height: u64, bytes: usize) -> Self {
        let hash = Hash([1; 32]);
        let previous = Hash([0; 32]);
        Self {
            height,
            time_ms: 0,
            hash,
            previous,
            all: vec![Event {
                data: "x".repeat(bytes),
                metadata: None,
                accounts: Vec::new(),
                refused: None,
                shares: None,
                prefix: None,
                steps_after: None,
                opens: false,
                checksum: crc32fast::hash("x".repeat(bytes).as_bytes()),
                hold_metadata: None,
            }],
        }
    }
}

/// The expiries that the block's time caused, then its requests.
fn events(block: &Block, expired: &[(RequestId, Pending)], holds: &Holds, calendar: &Calendar) -> Events {
    let header = &block.header;
    // What moves no money has no value date, and histories list it on this day. Without a date, clients assume UTC.
    let local_day = Some(calendar.day_of(header.time_ms)).filter(|day| *day != Day::of(header.time_ms));
    let mut all = Vec::with_capacity(expired.len() + block.entries.len());
    let mut push = |described, metadata: Option<Arc<str>>, prefix, day: Option<Day>| {
        let Described { mut body, accounts, refused, shares, hold_metadata } = described;
        if let Some(day) = day {
            body.entry.operation.date.get_or_insert_with(|| day.to_string());
        }
        let data = serde_json::to_string(&body).unwrap_or_default();
        let steps_after = body.step.zip(body.step_count).map(|(step, count)| count - step - 1);
        let opens = body.entry.operation.verb == "open";
        let mut event =
            Event { data, metadata, hold_metadata, accounts, refused, shares, prefix, steps_after, opens, checksum: 0 };
        event.checksum = event.compute_checksum();
        all.push(event);
    };
    for (id, hold) in expired {
        push(body::of_expiry(header, id, hold, holds), None, None, local_day);
    }
    for entry in &block.entries {
        let request = &entry.request;
        let events = body::of_entry(header, entry, holds);
        let has_steps = events.iter().any(|event| event.body.step.is_some());
        let metadata = if has_steps { pairs(&request.metadata) } else { None };
        let metadata: Option<Arc<str>> = metadata.map(|pairs| json!(pairs).to_string().into());
        let prefix = request.attestation().map(|attestation| Box::new(attestation.prefix.clone()));
        let has_moved = entry.outcome == Outcome::Committed && request.operation.moves_money();
        let day = if has_moved { None } else { local_day };
        for event in events {
            push(event, metadata.clone(), prefix.clone(), day);
        }
    }
    Events { height: header.height, time_ms: header.time_ms, hash: block.hash(), previous: header.previous, all }
}

#[cfg(test)]
mod tests {
    use super::{Events, Rights};
    use crate::rights::Role;

    #[test]
    fn event_with_a_flipped_bit_is_not_sent() {
        let rights = Rights { roles: vec![Role::Audit], accounts: Vec::new(), payees: Vec::new(), up_to: Vec::new() };
        let mut events = Events::of_bytes(7, 3);
        assert!(events.part(&rights, None, 0).is_some_and(|(part, _)| part.contains("xxx")));
        events.all[0].data = "xyx".to_owned();
        assert!(events.part(&rights, None, 0).is_none());
    }
}

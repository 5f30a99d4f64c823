//! What happened in a block, as events.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap};
use std::fmt::Write as _;
use std::sync::Arc;

use raftbank_client::api::{FailKind, HELD_ROWS_MAX, When};
use raftbank_client::bodies::{EntryBody, HoldBody, LegBody, pairs};
use raftbank_client::ledger::{
    Account, Block, Entry, Hash, Operation, Outcome, Pending, PendingStatus, Prefix, RequestId, Step, accounts_named,
    movements,
};
use raftbank_client::{ApiError, NodeClient};
use serde::{Deserialize, Serialize};
use serde_json::json;
use utoipa::ToSchema;

use super::cursor::Cursor;
use super::steps;
use crate::api::search::leg_body;
use crate::position::Position;
use crate::rights::Rights;

/// A listener is handed about so many bytes at a time: one that does not read keeps no more.
const PART_BYTES: usize = 64 << 10;

/// A read-ahead ends after this many blocks, or once it has this many requests.
pub const READ_AHEAD: usize = 256;

/// A ledger event.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct EventBody {
    /// The request. For an expired hold: the hold's id and the verb `expire`. For a step of a committed transaction:
    /// the step as its single verb, with the id `TRANSACTION/STEP`, or a hold's own id.
    #[serde(flatten)]
    pub entry: EntryBody,
    /// Height of the block.
    pub height: u64,
    /// Block time in Unix milliseconds.
    pub time_ms: u64,
    /// Every movement of money that the request caused.
    pub movements: Vec<LegBody>,
    /// The hold that was created, posted or voided, or that expired.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold: Option<HoldBody>,
    /// Id of the transaction that this is a step of.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transaction: Option<String>,
    /// Zero-based index of the step in that transaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step: Option<usize>,
}

/// What happened in a block.
#[derive(Debug)]
pub struct Events {
    /// Of the block.
    pub height: u64,
    /// Of the block, in Unix milliseconds.
    pub time_ms: u64,
    /// The block's hash.
    pub hash: Hash,
    /// The hash of the block before.
    pub previous: Hash,
    all: Vec<Event>,
}

#[derive(Debug)]
struct Event {
    /// Its JSON.
    data: String,
    /// The JSON of a transaction's metadata, which belongs into `data`. Its steps share one copy.
    metadata: Option<Arc<str>>,
    accounts: Vec<Account>,
    /// Of an attestation, which is for the tokens that cover it.
    prefix: Option<Box<Prefix>>,
}

impl Event {
    /// The shared JSON, or a redacted copy of it.
    fn data_for(&self, rights: &Rights) -> Cow<'_, str> {
        if !rights.is_confined() {
            return Cow::Borrowed(&self.data);
        }
        let mut body: EventBody = serde_json::from_str(&self.data).expect("it was serialized from one");
        rights.redact_entry(&mut body.entry, false);
        rights.redact_legs(&mut body.movements);
        Cow::Owned(serde_json::to_string(&body).unwrap_or_default())
    }
}

/// By their ids, each with its memo if a post needs that.
pub(super) type Holds = HashMap<RequestId, (Pending, String)>;

impl Events {
    /// Asks one node for a block, and for the holds that it is about. `before_ms` is the time of the block before, if known.
    pub async fn read(node: &NodeClient, height: u64, before_ms: Option<u64>) -> Result<Self, ApiError> {
        let block = node.block(height).await?;
        let before_ms = match before_ms {
            Some(time_ms) => time_ms,
            None => node.block(height.saturating_sub(1)).await?.header.time_ms,
        };
        let expired = expired(node, before_ms, block.header.time_ms).await?;
        Ok(events(&block, &expired, &holds(node, &block).await?))
    }

    /// Reads some of the blocks after this one, up to height `last`. For small blocks, a round trip each would cost more
    /// than reading them.
    pub async fn read_ahead(&self, node: &NodeClient, last: u64) -> Result<Vec<Self>, ApiError> {
        let last = last.min(self.height + READ_AHEAD as u64);
        // On a connection of its own, because only closing that cancels the unread blocks.
        let connection = node.sibling(node.socket().await, node.timeout());
        let mut stream = connection.blocks(self.height + 1, Some(When::Height(last))).await?;
        let (mut blocks, mut requests) = (Vec::new(), 0);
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
        let (mut expired, mut all) = (&page.rows[..], Vec::new());
        for block in &blocks {
            let time_ms = block.header.time_ms;
            if time_ms > page.time_ms || page.next.as_ref().is_some_and(|(next_ms, _)| *next_ms <= time_ms) {
                break;
            }
            let due;
            (due, expired) = expired.split_at(expired.partition_point(|(_, hold)| hold.expires_ms <= time_ms));
            all.push(events(block, due, &holds(node, block).await?));
        }
        Ok(all)
    }

    /// How many events there are.
    pub fn count(&self) -> usize {
        self.all.len()
    }

    /// The next ones that somebody may hear, from this index on, and the place behind them. `with_hash`: their ids carry
    /// the block's hash. `only`: just the events of this account.
    pub fn part(&self, rights: &Rights, only: Option<&Account>, first: u32, with_hash: bool) -> (String, Position) {
        let mut part = String::new();
        for (index, event) in (0..).zip(&self.all).skip(first as usize) {
            if part.len() >= PART_BYTES {
                return (part, Position { height: self.height, index });
            }
            let sees = rights.sees_all()
                || event.accounts.iter().any(|account| rights.sees(account))
                || event.prefix.as_ref().is_some_and(|prefix| rights.sees_prefix(prefix));
            if sees && only.is_none_or(|only| event.accounts.contains(only)) {
                let cursor =
                    Cursor { place: Position { height: self.height, index }, hash: with_hash.then_some(self.hash) };
                let data = event.data_for(rights);
                let _ = match event.metadata.as_ref().zip(data.strip_suffix('}')) {
                    Some((metadata, open)) => write!(part, "id: {cursor}\ndata: {open},\"metadata\":{metadata}}}\n\n"),
                    None => write!(part, "id: {cursor}\ndata: {data}\n\n"),
                };
            }
        }
        (part, Position { height: self.height + 1, index: 0 })
    }

    /// About how much memory they take.
    pub fn bytes(&self) -> usize {
        let each = |event: &Event| {
            let shared = event.metadata.as_ref().map_or(0, |metadata| metadata.len() / Arc::strong_count(metadata));
            size_of::<Event>() + event.data.capacity() + shared + size_of_val(&*event.accounts)
        };
        size_of::<Self>() + self.all.iter().map(each).sum::<usize>()
    }

    /// One event of so many bytes.
    #[cfg(test)]
    pub fn of_bytes(height: u64, bytes: usize) -> Self {
        let (hash, previous) = (Hash([1; 32]), Hash([0; 32]));
        Self {
            height,
            time_ms: 0,
            hash,
            previous,
            all: vec![Event { data: "x".repeat(bytes), metadata: None, accounts: Vec::new(), prefix: None }],
        }
    }
}

/// The holds whose time ran out between two blocks, in that order.
async fn expired(node: &NodeClient, before_ms: u64, until_ms: u64) -> Result<Vec<(RequestId, Pending)>, ApiError> {
    let (mut all, mut after) = (Vec::new(), (before_ms < until_ms).then(|| (before_ms, String::new())));
    while let Some(place) = after {
        let held = node.expired(place, until_ms).await?;
        if held.time_ms < until_ms {
            return Err(behind());
        }
        all.extend(held.rows);
        after = held.next;
    }
    Ok(all)
}

/// The id of the hold that a request has made, posted or voided.
fn hold_of(entry: &Entry) -> Option<&RequestId> {
    match &entry.request.operation {
        _ if entry.outcome != Outcome::Committed => None,
        Operation::Post { pending, .. } | Operation::Void { pending } => Some(pending),
        Operation::Pending { .. } => Some(&entry.request.id),
        _ => None,
    }
}

/// The holds that a block has made, posted or voided.
async fn holds(node: &NodeClient, block: &Block) -> Result<Holds, ApiError> {
    let committed = || block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed);
    let all_steps =
        || committed().filter_map(|entry| entry.request.transaction()).flat_map(|transaction| &transaction.steps);
    let of_steps = all_steps().filter_map(steps::hold_of).map(|(id, _)| id);
    let ids = Vec::from_iter(block.entries.iter().filter_map(hold_of).chain(of_steps).collect::<BTreeSet<_>>());
    let mut posted_without_memo = Vec::new();
    for entry in committed() {
        if let Operation::Post { pending, memo, .. } = &entry.request.operation
            && memo.is_empty()
        {
            posted_without_memo.push(pending);
        }
    }
    for step in all_steps() {
        if let Step::Post { hold, memo, .. } = step
            && memo.is_empty()
        {
            posted_without_memo.push(hold);
        }
    }
    let mut holds = Holds::new();
    for part in ids.chunks(HELD_ROWS_MAX) {
        let found = node.held_by_id(part.iter().map(ToString::to_string).collect()).await?;
        // It was started again meanwhile.
        if found.height < block.header.height {
            return Err(behind());
        }
        holds.extend(found.rows.into_iter().map(|(id, pending)| (id, (pending, String::new()))));
    }
    for id in posted_without_memo {
        if let Some((_, kept)) = holds.get_mut(id)
            && let Some(Operation::Pending { memo, .. }) = node.look_up(id).await?.entry.request.placed_hold(id)
        {
            *kept = memo;
        }
    }
    Ok(holds)
}

fn behind() -> ApiError {
    ApiError::new(FailKind::NotExecuted, "behind", "the node has not caught up to this block yet")
}

/// First what its time alone did, then its requests.
fn events(block: &Block, expired: &[(RequestId, Pending)], holds: &Holds) -> Events {
    let (height, time_ms) = (block.header.height, block.header.time_ms);
    let mut events = Vec::with_capacity(expired.len() + block.entries.len());
    let mut push = |body: EventBody, metadata, accounts| {
        let prefix = body.entry.operation.prefix.as_deref().and_then(|text| Prefix::parse(text).ok()).map(Box::new);
        events.push(Event { data: serde_json::to_string(&body).unwrap_or_default(), metadata, accounts, prefix });
    };
    for (id, hold) in expired {
        let entry = json!({ "id": id.as_str(), "by": "", "outcome": "committed", "verb": "expire" });
        let entry = serde_json::from_value(entry).expect("it has these fields");
        let body = EventBody {
            entry,
            height,
            time_ms,
            movements: Vec::new(),
            hold: Some(HoldBody::new(id, hold)),
            transaction: None,
            step: None,
        };
        push(body, None, vec![hold.from.clone(), hold.to.clone()]);
    }
    for entry in &block.entries {
        if let Some(transaction) = entry.request.transaction().filter(|_| entry.outcome == Outcome::Committed) {
            let metadata = pairs(&entry.request.metadata).map(|pairs| Arc::from(json!(pairs).to_string()));
            for (body, accounts) in steps::events(entry, transaction, (height, time_ms), holds) {
                push(body, metadata.clone(), accounts);
            }
            continue;
        }
        let (id, hold) = hold_of(entry).and_then(|id| holds.get_key_value(id)).unzip();
        let mut accounts = Vec::new();
        accounts_named(&entry.request.operation, hold.map(|(pending, _)| pending), |account| {
            accounts.push(account.clone())
        });
        let movements = moved(entry, hold);
        // As it was after this request, whatever became of it since.
        let status = match &entry.request.operation {
            Operation::Post { .. } => PendingStatus::Posted,
            Operation::Void { .. } => PendingStatus::Voided,
            _ => PendingStatus::Pending,
        };
        let hold = id.zip(hold).map(|(id, (pending, _))| HoldBody::new(id, &Pending { status, ..pending.clone() }));
        let entry = EntryBody::from(entry);
        push(EventBody { entry, height, time_ms, movements, hold, transaction: None, step: None }, None, accounts);
    }
    Events { height, time_ms, hash: block.hash(), previous: block.header.previous, all: events }
}

fn moved(entry: &Entry, hold: Option<&(Pending, String)>) -> Vec<LegBody> {
    let mut legs = Vec::new();
    if entry.outcome == Outcome::Committed {
        movements(&entry.request.operation, hold.map(|(pending, _)| pending), |movement| {
            legs.push(leg_body(movement, hold.map_or("", |(_, memo)| memo)));
        });
    }
    legs
}

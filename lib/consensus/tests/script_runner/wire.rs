//! Formats messages for the trace. Their fields are private, so they are decoded from their bytes.

use raftbank_consensus::{Index, Message, NodeId, Record, Term};
use serde::Deserialize;

#[derive(Deserialize)]
struct DecodedMessage {
    _term: Term,
    body: Body,
}

#[derive(Deserialize)]
enum Body {
    PreVote { end: LogEnd, _sent: u64 },
    PreVoteReply { asked: Term, _granted: bool, _sent: u64 },
    Vote(LogEnd),
    VoteReply(Option<LogEnd>),
    Append(Append),
    AppendReply(AppendReply),
    Stale,
    TimeoutNow(LogEnd),
    TransferVote(LogEnd),
    Fetch(LogEnd),
    Fetched(Append),
}

#[derive(Deserialize)]
struct LogEnd {
    last_term: Term,
    last_index: Index,
}

#[derive(Deserialize)]
struct Append {
    prev_index: Index,
    prev_term: Term,
    commit: Index,
    round: u64,
    _round_trip_ticks: u32,
    records: Vec<Record>,
}

#[derive(Deserialize)]
struct AppendReply {
    verified: Index,
    acknowledged: Index,
    round: u64,
    conflict: Option<Conflict>,
    disputed: Option<Index>,
}

#[derive(Deserialize)]
struct Conflict {
    refused: Index,
    index: Index,
    term: Term,
}

/// `n1`, `n2`, …
pub fn name(id: NodeId) -> String {
    format!("n{}", id.0)
}

/// Formats a record as `4@2=x`: index, term, payload. A no-op has no payload. A membership change appends `{voters +
/// learners}`.
pub fn record(record: &Record) -> String {
    let payload = record.entry.as_ref().map(|entry| String::from_utf8_lossy(entry).trim_end_matches('.').to_owned());
    let joined = |ids: &[NodeId]| ids.iter().map(|id| name(*id)).collect::<Vec<_>>().join(".");
    let members = record.members.as_ref().map(|members| match &members.learners[..] {
        [] => format!("{{{}}}", joined(&members.voters)),
        learners => format!("{{{} + {}}}", joined(&members.voters), joined(learners)),
    });
    let payload = payload.map(|text| format!("={text}")).unwrap_or_default();
    format!("{}@{}{payload}{}", record.index, record.term, members.unwrap_or_default())
}

/// Formats records, separated by spaces.
pub fn records(records: &[Record]) -> String {
    records.iter().map(record).collect::<Vec<_>>().join(" ")
}

/// Formats a message's kind, term and relevant fields.
pub fn message(message: &Message) -> String {
    let bytes = raftbank_codec::encode(message);
    let DecodedMessage { body, .. } =
        raftbank_codec::decode(&bytes, bytes.len() as u64).expect("what was encoded can be decoded");
    let mut text = format!("{} t={}", message.kind(), message.term());
    match body {
        Body::PreVote { end, .. }
        | Body::Vote(end)
        | Body::VoteReply(Some(end))
        | Body::TimeoutNow(end)
        | Body::TransferVote(end) => {
            text += &format!(" end={}@{}", end.last_index, end.last_term);
        }
        Body::PreVoteReply { asked, .. } => text += &format!(" asked={asked}"),
        Body::Fetch(after) => text += &format!(" after={}@{}", after.last_index, after.last_term),
        Body::VoteReply(None) | Body::Stale => {}
        Body::Append(append) | Body::Fetched(append) => {
            text += &format!(" prev={}@{}", append.prev_index, append.prev_term);
            if !append.records.is_empty() {
                text += &format!(" [{}]", records(&append.records));
            }
            text += &format!(" commit={} round={}", append.commit, append.round);
        }
        Body::AppendReply(reply) => {
            text += &format!(" verified={} durable={}", reply.verified, reply.acknowledged);
            text += &format!(" round={}", reply.round);
            if let Some(Conflict { refused, index, term }) = reply.conflict {
                text += &format!(" refused={refused} has={index}@{term}");
            }
            if let Some(index) = reply.disputed {
                text += &format!(" disputed={index}");
            }
        }
    }
    text
}

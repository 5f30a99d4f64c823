//! The messages between members. The driver sees only their kind, term and records.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{Index, Protocol, Record, Term};

/// A message between two members. Serializable with any serde format; both sides must use the same one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    pub(crate) term: Term,
    pub(crate) body: Body,
}

impl Message {
    fn append(&self) -> Option<&Append> {
        match &self.body {
            Body::Append(append) | Body::Fetched(append) => Some(append),
            _ => None,
        }
    }

    /// The records it carries; empty for all kinds but `append` and `fetched`.
    pub fn records(&self) -> &[Record] {
        self.append().map_or(&[], |append| &append.records)
    }

    /// The index and term that precede its records; `None` for all kinds but `append` and `fetched`.
    pub fn previous(&self) -> Option<(Index, Term)> {
        self.append().map(|append| (append.prev_index, append.prev_term))
    }

    /// The sender's commit index; `None` for all kinds but `append` and `fetched`.
    pub fn committed(&self) -> Option<Index> {
        self.append().map(|append| append.commit)
    }

    /// The kind, for logs and scripts. An empty append is a `heartbeat` in both engines.
    pub fn kind(&self) -> &'static str {
        match &self.body {
            Body::PreVote { .. } => "pre-vote",
            Body::PreVoteReply { granted: true, .. } => "pre-vote-granted",
            Body::PreVoteReply { granted: false, .. } => "pre-vote-refused",
            Body::Vote(_) => "vote",
            Body::VoteReply(Some(_)) => "vote-granted",
            Body::VoteReply(None) => "vote-refused",
            Body::Append(append) if append.records.is_empty() => "heartbeat",
            Body::Append(_) => "append",
            Body::AppendReply(reply) if reply.conflict.is_some() => "append-conflict",
            Body::AppendReply(_) => "append-reply",
            Body::Stale => "stale",
            Body::TimeoutNow(_) => "timeout-now",
            Body::TransferVote(_) => "transfer-vote",
            Body::Fetch(_) => "fetch",
            Body::Fetched(_) => "fetched",
        }
    }

    /// The last index that the sender acknowledges as durable; `None` unless this is an append reply.
    pub fn acknowledged(&self) -> Option<Index> {
        match &self.body {
            Body::AppendReply(reply) => Some(reply.acknowledged),
            _ => None,
        }
    }

    /// The sender's term; for a pre-vote, the term it would campaign in.
    pub fn term(&self) -> Term {
        self.term
    }

    /// Describes the message for traces, in the vocabulary of this protocol.
    pub fn describe(&self, protocol: Protocol) -> String {
        match protocol {
            Protocol::Raft => self.to_string(),
            Protocol::Paxos => self.in_paxos_terms(),
        }
    }

    fn in_paxos_terms(&self) -> String {
        let ballot = self.term;
        let position = |end: &LogEnd| format!("index {} of ballot {}", end.last_index, end.last_term);
        match &self.body {
            Body::PreVote { .. } => format!("asks whether ballot {ballot} could win"),
            Body::PreVoteReply { asked, granted: true, .. } => format!("would promise ballot {asked}"),
            Body::PreVoteReply { asked, granted: false, .. } => format!("would not promise ballot {asked}"),
            Body::Vote(_) => format!("prepare: ballot {ballot}"),
            Body::TransferVote(_) => format!("prepare: ballot {ballot}, at the leader's request"),
            Body::VoteReply(Some(end)) => format!("promise: ballot {ballot}, has accepted up to {}", position(end)),
            Body::VoteReply(None) => format!("refuses to promise, and is at ballot {ballot}"),
            Body::Fetch(after) => format!("prepare: ballot {ballot}, needs the records after {}", position(after)),
            Body::Fetched(_) => format!("promise: ballot {ballot}, {self}"),
            Body::Append(Append { records, commit, .. }) => match &records[..] {
                [] => format!("leads with ballot {ballot}, commit index {commit}"),
                [one] => format!("accept: ballot {ballot}, index {}, commit index {commit}", one.index),
                [first, .., last] => {
                    format!("accept: ballot {ballot}, indexes {}..{}, commit index {commit}", first.index, last.index)
                }
            },
            Body::AppendReply(AppendReply { acknowledged, conflict: None, disputed: None, .. }) => {
                format!("accepted: ballot {ballot}, up to index {acknowledged}")
            }
            Body::AppendReply(_) => self.to_string(),
            Body::Stale => format!("has already seen ballot {ballot}"),
            Body::TimeoutNow(_) => format!("asks it to take over from ballot {ballot}"),
        }
    }
}

/// Describes the message for traces. Each position is called an index, so that nobody takes it for a block's height.
impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let term = self.term;
        match &self.body {
            Body::PreVote { end, .. } => write!(f, "asks about a vote in term {term}, {end}"),
            Body::PreVoteReply { asked, granted: true, .. } => write!(f, "would vote for it in term {asked}"),
            Body::PreVoteReply { asked, granted: false, .. } => write!(f, "would not vote for it in term {asked}"),
            Body::Vote(end) => write!(f, "asks for a vote in term {term}, {end}"),
            Body::VoteReply(Some(end)) => write!(f, "votes for it in term {term}, {end}"),
            Body::VoteReply(None) => write!(f, "does not vote for it in term {term}"),
            Body::Append(Append { records, commit, .. }) => match &records[..] {
                [] => write!(f, "leads in term {term}, commit index {commit}"),
                [one] => write!(f, "appends index {}, commit index {commit}", one.index),
                [first, .., last] => {
                    write!(f, "appends indexes {}..{}, commit index {commit}", first.index, last.index)
                }
            },
            Body::AppendReply(AppendReply { disputed: Some(index), .. }) => write!(f, "disputes index {index}"),
            Body::AppendReply(AppendReply { conflict: Some(Conflict { refused, index, .. }), .. }) => {
                write!(f, "does not match at index {refused}, may match at index {index}")
            }
            Body::AppendReply(reply) => write!(f, "has stored all records up to index {}", reply.acknowledged),
            Body::Stale => write!(f, "is in term {term} already"),
            Body::TimeoutNow(_) => write!(f, "asks it to take over from term {term}"),
            Body::TransferVote(end) => write!(f, "was told to take over: asks for a vote in term {term}, {end}"),
            Body::Fetch(after) => {
                write!(f, "requests the records after index {} of term {}", after.last_index, after.last_term)
            }
            Body::Fetched(Append { prev_index, records, .. }) => match &records[..] {
                [] => write!(f, "has a different log, which may match at index {prev_index}"),
                [first, ..] => write!(f, "gives indexes {}..{}", first.index, prev_index + records.len() as u64),
            },
        }
    }
}

impl fmt::Display for LogEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "log ends at index {} of term {}", self.last_index, self.last_term)
    }
}

/// Kinds of messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Body {
    /// Asks whether the receiver would vote for the sender in `term`. Changes no state (Raft thesis §9.6).
    /// `sent` is the sender's tick, which the reply returns so that the sender can measure the round trip.
    PreVote { end: LogEnd, sent: u64 },
    /// `asked` and `sent` are those of the pre-vote. The message's term is the voter's own.
    PreVoteReply { asked: Term, granted: bool, sent: u64 },
    /// RequestVote (§3.4).
    Vote(LogEnd),
    /// A vote, with the end of the voter's log, which it keeps unchanged for this candidate (a promise, in Paxos).
    /// `None` refuses the vote.
    VoteReply(Option<LogEnd>),
    /// AppendEntries (§3.5).
    Append(Append),
    /// The reply of a follower that accepts the sender as this term's leader.
    AppendReply(AppendReply),
    /// Tells the receiver that its term is stale. Carries no round, so it cannot confirm a read.
    Stale,
    /// Tells a follower with the same log end as the leader to campaign now (§3.10). A delayed one has another log end
    /// or term, and is ignored.
    TimeoutNow(LogEnd),
    /// The vote request of a transfer target. It is considered even while a leader is alive (§4.2.3).
    TransferVote(LogEnd),
    /// Paxos: a candidate requests the records that follow this one in a voter's log.
    Fetch(LogEnd),
    /// The reply to `Fetch`, in the candidate's term. Without records, `prev_index` is where the logs may still match.
    Fetched(Append),
}

/// The end of a log, which determines how up to date it is (§3.6.1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct LogEnd {
    // The order of the fields makes the derived order the one of §3.6.1.
    pub last_term: Term,
    pub last_index: Index,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Append {
    /// The record before the first one carried (or the last known to match).
    pub prev_index: Index,
    pub prev_term: Term,
    /// The leader's commit index.
    pub commit: Index,
    /// The leader's heartbeat round, from 1 in each term. A reply proves that the follower accepted the leader after
    /// this round began (§6.4). 0 in `Fetched`.
    pub round: u64,
    /// The leader's estimate of the round trip to this follower, which cannot measure it. 0 in `Fetched`.
    pub round_trip_ticks: u32,
    pub records: Vec<Record>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AppendReply {
    /// Up to here the follower's log is known to equal the leader's (not necessarily durable).
    pub verified: Index,
    /// The durable prefix of `verified`, which the leader may count.
    pub acknowledged: Index,
    /// The round of the append.
    pub round: u64,
    /// Set if the consistency check failed.
    pub conflict: Option<Conflict>,
    /// The follower disputes this record.
    pub disputed: Option<Index>,
}

/// A hint at where the logs may still match.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Conflict {
    /// The `prev_index` that was refused.
    pub refused: Index,
    /// The follower's last index at or before `refused` whose term is not above `prev_term`.
    pub index: Index,
    /// Its term.
    pub term: Term,
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::{Entry, Members, NodeId};

    /// Hex of the message's encoding, which must decode to the same message.
    fn hex(term: Term, body: Body) -> String {
        let message = Message { term, body };
        let bytes = raftbank_codec::encode(&message);
        assert_eq!(raftbank_codec::decode::<Message>(&bytes, 1 << 20).unwrap(), message);
        for cut in 0..bytes.len() {
            assert!(raftbank_codec::decode::<Message>(&bytes[..cut], 1 << 20).is_err());
        }
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    // Term, then the kind as u32, then its fields; all little-endian.
    const TERM_5: &str = "0500000000000000";

    #[test]
    fn golden_bytes_of_elections() {
        let end = LogEnd { last_term: 3, last_index: 0x0102 };
        let end_hex = "03000000000000000201000000000000";
        assert_eq!(hex(5, Body::PreVote { end, sent: 7 }), format!("{TERM_5}00000000{end_hex}0700000000000000"));
        assert_eq!(
            hex(5, Body::PreVoteReply { asked: 6, granted: true, sent: 7 }),
            format!("{TERM_5}010000000600000000000000010700000000000000")
        );
        assert_eq!(hex(5, Body::Vote(end)), format!("{TERM_5}02000000{end_hex}"));
        assert_eq!(hex(5, Body::VoteReply(None)), format!("{TERM_5}0300000000"));
        assert_eq!(hex(5, Body::VoteReply(Some(end))), format!("{TERM_5}0300000001{end_hex}"));
        assert_eq!(hex(5, Body::Fetch(end)), format!("{TERM_5}09000000{end_hex}"));
        assert_eq!(hex(5, Body::Stale), format!("{TERM_5}06000000"));
        assert_eq!(hex(5, Body::TimeoutNow(end)), format!("{TERM_5}07000000{end_hex}"));
        assert_eq!(hex(5, Body::TransferVote(end)), format!("{TERM_5}08000000{end_hex}"));
    }

    #[test]
    fn golden_bytes_of_appends() {
        let members = Members { voters: vec![NodeId(1), NodeId(3)], learners: vec![NodeId(258)] };
        let append = Append {
            prev_index: 1,
            prev_term: 2,
            commit: 3,
            round: 4,
            round_trip_ticks: 9,
            records: vec![
                Record { index: 2, term: 5, entry: None, members: None },
                Record { index: 3, term: 5, entry: Some(Entry::from(vec![0xaa, 0xbb])), members: Some(members.into()) },
            ],
        };
        assert_eq!(
            hex(5, Body::Append(append)),
            [
                TERM_5,
                "04000000",
                "0100000000000000",
                "0200000000000000",
                "0300000000000000",
                "0400000000000000",
                "09000000",
                "0200000000000000",                 // two records
                "02000000000000000500000000000000", /* no entry, and no members */
                "0000",
                "03000000000000000500000000000000", /* an entry of two bytes */
                "010200000000000000aabb",
                "01020000000000000001000300", /* two voters and a learner */
                "01000000000000000201",
            ]
            .concat()
        );
        let conflict = Conflict { refused: 9, index: 8, term: 2 };
        let reply = AppendReply { verified: 1, acknowledged: 2, round: 3, conflict: Some(conflict), disputed: Some(4) };
        assert_eq!(
            hex(5, Body::AppendReply(reply)),
            [
                TERM_5,
                "05000000",
                "0100000000000000",
                "0200000000000000",
                "0300000000000000",
                "01090000000000000008000000000000000200000000000000",
                "010400000000000000",
            ]
            .concat()
        );
    }

    #[test]
    fn messages_are_described_for_traces() {
        let describe = |body| Message { term: 4, body }.to_string();
        let end = LogEnd { last_term: 3, last_index: 17 };
        assert_eq!(describe(Body::Vote(end)), "asks for a vote in term 4, log ends at index 17 of term 3");
        assert_eq!(
            describe(Body::PreVoteReply { asked: 5, granted: false, sent: 0 }),
            "would not vote for it in term 5"
        );
        let append = |indices: std::ops::Range<Index>| {
            let records = indices.map(|index| Record { index, term: 4, entry: None, members: None }).collect();
            describe(Body::Append(Append {
                prev_index: 17,
                prev_term: 3,
                commit: 17,
                round: 1,
                round_trip_ticks: 0,
                records,
            }))
        };
        assert_eq!(append(18..21), "appends indexes 18..20, commit index 17");
        assert_eq!(append(18..19), "appends index 18, commit index 17");
        assert_eq!(append(18..18), "leads in term 4, commit index 17");
        let reply = AppendReply { verified: 20, acknowledged: 19, round: 1, conflict: None, disputed: None };
        assert_eq!(describe(Body::AppendReply(reply.clone())), "has stored all records up to index 19");
        let conflict = Some(Conflict { refused: 17, index: 12, term: 2 });
        assert_eq!(
            describe(Body::AppendReply(AppendReply { conflict, ..reply })),
            "does not match at index 17, may match at index 12"
        );
    }

    #[test]
    fn forged_length_allocates_nothing() {
        let mut bytes = raftbank_codec::encode(&Message { term: 5, body: Body::Stale });
        bytes[8] = 4; // an append without its fields
        assert!(raftbank_codec::decode::<Message>(&bytes, 1 << 20).is_err());
        bytes.extend([0; 36]);
        bytes.extend(u64::MAX.to_le_bytes()); // that many records
        assert!(raftbank_codec::decode::<Message>(&bytes, 1 << 20).is_err());
    }
}

//! Messages that a hostile member forges: well-formed and plausible, but false.
//!
//! Consensus messages have no public constructor, so they are assembled byte by byte.

use raftbank_api::{ApiError, FailKind, NodeReply, ReadIndexReply, ValueReply, WriteOutcome, Written};
use raftbank_consensus::{Members, NodeId, Promise};
use raftbank_ledger::{Fetched, Hash, Header, LEVEL_MAX, NodeName, State, pow};
use raftbank_log::{MemoryReader, Reader};
use raftbank_proofs::{Checkpoint, Head};

use super::program::Program;
use super::requests;
use super::values::MEMBERS;
use crate::membership::roster::roster;
use crate::message::{Beacon, Body, CallId, ChainReport, DropReason, Verdict};
use crate::node::Node;
use crate::testing::{beacon, signer};

/// The target of a forged message, and what the forger knows about it.
#[allow(missing_debug_implementations)]
pub struct Victim<'a> {
    /// The node.
    pub node: &'a Node,
    /// A reader of its data directory.
    pub reader: &'a MemoryReader,
    /// Its incarnation.
    pub incarnation: u64,
    /// The number that identifies its process in forwarded requests.
    pub process: u64,
}

/// Returns a message for the victim that member `from` forges according to `program`.
pub fn lie(victim: &Victim<'_>, from: NodeId, incarnation: u64, wall_ms: u64, program: &[u8]) -> Vec<u8> {
    let from = u8::try_from(from.position()).unwrap_or(u8::MAX - 1);
    victim.message(from, incarnation, (wall_ms, wall_ms), &mut Program(program))
}

impl Victim<'_> {
    /// `wall_ms` is the sender's claimed clock, and `block_ms` the timestamp of its blocks.
    pub(super) fn message(
        &self,
        from: u8,
        incarnation: u64,
        (wall_ms, block_ms): (u64, u64),
        program: &mut Program<'_>,
    ) -> Vec<u8> {
        [&incarnation.to_le_bytes(), &wall_ms.to_le_bytes(), &self.forge(from, block_ms, program)[..]].concat()
    }

    fn forge(&self, from: u8, wall_ms: u64, program: &mut Program<'_>) -> Vec<u8> {
        let body = match program.byte() % 24 {
            0..14 => return self.forge_consensus(from, wall_ms, program),
            14 => Body::Forward {
                call: CallId { process: program.byte().into(), ticket: program.byte().into() },
                request: requests::request(program),
            },
            15 => Body::Answer {
                call: CallId { process: program.near(self.process), ticket: program.byte().into() },
                reply: reply(program),
            },
            16 => Body::Beacon(Box::new(Beacon {
                software: String::from_utf8_lossy(program.chunk()).into_owned(),
                level_max: u32::from(program.byte()) % (LEVEL_MAX + 2),
                members: program.byte().into(),
                unheard: program.chunk().iter().map(|number| u16::from(number % 8)).collect(),
                is_out_of_space: program.byte() % 2 == 1,
                is_short_of_space: true,
                ..beacon(program.near(self.node.state().tip().height))
            })),
            17 => Body::Refused { incarnation: program.near(self.incarnation), why: DropReason::OtherIncarnation },
            23 => {
                let status = self.node.engine_status();
                let mut promise = || Promise {
                    term: program.near(status.term),
                    index: program.near(status.last_index),
                    record_term: program.near(status.term),
                };
                let yours = promise();
                let own = promise();
                match program.byte() & 1 {
                    0 => Body::Promises { incarnation: Some(self.incarnation), yours, own: Some(own) },
                    _ => self.forge_chain(own, program),
                }
            }
            _ => forge_checkpoint(self.node, from, program),
        };
        raftbank_codec::encode(&body)
    }

    fn forge_chain(&self, committed: Promise, program: &mut Program<'_>) -> Body {
        let log = self.node.state().log();
        let verdicts = [None, None, Some(Verdict::Differs), Some(Verdict::Clone)];
        Body::Chain(ChainReport {
            process: (program.byte() & 1).into(),
            committed,
            size: program.near(log.size()),
            root: (program.near(log.size()), if program.byte() & 1 == 0 { log.root().0 } else { [7; 32] }),
            wants: (program.byte() & 1 == 0).then(|| program.near(log.size())),
            verdict: verdicts[usize::from(program.byte() & 3)].map(|verdict| (self.process, verdict)),
        })
    }

    fn forge_consensus(&self, from: u8, wall_ms: u64, program: &mut Program<'_>) -> Vec<u8> {
        let Self { node, reader, .. } = self;
        let status = node.engine_status();
        let term = program.near(status.term);
        let mut out = RawMessage::default();
        out.u32(0).u64(term);
        match program.byte() % 16 {
            0 => out.u32(0).log_end(program, status.term, status.last_index).u64(program.near(0)),
            1 => out.u32(1).u64(program.near(status.term + 1)).flag(program.byte() & 3 != 0).u64(program.near(0)),
            2 => out.u32(2).log_end(program, status.term, status.last_index),
            3 => out.u32(3).flag(program.byte() & 3 != 0),
            4 => out.u32(6),
            5..11 => {
                let prev_index = match program.byte() % 4 {
                    0 => status.committed,
                    1 => node.applied(),
                    _ => program.near(status.last_index),
                };
                let known = reader.records(prev_index, 1).ok().and_then(|records| records.first().cloned());
                let own = known.filter(|record| record.index == prev_index).map_or(0, |record| record.term);
                let prev_term = if program.byte() < 200 { own } else { program.near(own) };
                out.u32(4).u64(prev_index).u64(prev_term);
                out.u64(program.near(status.committed)).u64(program.near(0)).u32(program.near(0) as u32);
                forge_records(&mut out, self, from, wall_ms, (prev_index, prev_term, term), program);
                &mut out
            }
            11 => out.u32(7).log_end(program, status.term, status.last_index),
            12 => out.u32(8).log_end(program, status.term, status.last_index),
            _ => {
                let verified = program.near(status.last_index);
                out.u32(5).u64(verified).u64(program.near(verified)).u64(program.near(0));
                match program.byte() % 3 {
                    0 => {
                        let refused = program.near(status.last_index);
                        out.byte(1).u64(refused).u64(program.near(refused)).u64(program.near(status.term));
                    }
                    _ => drop(out.byte(0)),
                }
                match program.byte() % 4 {
                    0 => out.byte(1).u64(program.near(status.last_index)),
                    _ => out.byte(0),
                }
            }
        };
        out.0
    }
}

/// Forges a message about checkpoints. Forgers may hold each other's keys, and old ones.
fn forge_checkpoint(node: &Node, from: u8, program: &mut Program<'_>) -> Body {
    let log = node.state().log();
    let cluster_id = node.state().cluster_id();
    let size = program.near(log.size());
    let root = match program.byte() % 4 {
        0 => Hash([program.byte(); 32]),
        _ => log.root(),
    };
    let head = Head { cluster_id, size, root };
    let key = signer(program.byte() % 4, &cluster_id).verifier().public();
    match program.byte() % 5 {
        0 => Body::HaveHead { size, root: root.0, key },
        1 => Body::SignHead { size, root: root.0, key },
        2 => Body::HeadSigned {
            size,
            key: signer(from, &cluster_id).verifier().public(),
            signature: match program.byte() % 4 {
                0 => program.chunk().to_vec(),
                _ => signer(from, &cluster_id).sign(&head.text(), 0),
            },
        },
        3 => Body::Head { note: String::from_utf8_lossy(program.chunk()).into_owned() },
        _ => {
            let mut checkpoint = Checkpoint::new(head);
            let signers = program.byte();
            for id in (0..MEMBERS).filter(|id| signers >> id & 1 == 1) {
                checkpoint.sign(&signer(id, &cluster_id), 0);
            }
            Body::Head { note: checkpoint.to_string() }
        }
    }
}

/// Appends up to four records. Their blocks are valid if they directly follow the victim's applied state.
fn forge_records(
    out: &mut RawMessage,
    victim: &Victim<'_>,
    from: u8,
    wall_ms: u64,
    (prev_index, prev_term, leader_term): (u64, u64, u64),
    program: &mut Program<'_>,
) {
    let count = program.byte() % 5;
    out.u64(count.into());
    let mut state = victim.node.state().clone();
    let mut term = prev_term;
    for number in 1..=u64::from(count) {
        let index = match program.byte() {
            250.. => program.near(prev_index),
            _ => prev_index.wrapping_add(number),
        };
        term = match program.byte() % 4 {
            0 => term.max(1),
            1 => program.near(term),
            _ => leader_term,
        };
        out.u64(index).u64(term);
        let mut members = None;
        match program.byte() % 8 {
            0 | 1 => drop(out.byte(0)),
            2 => drop(out.byte(1).bytes(program.chunk())),
            3 => {
                // The victim's own record at this index, under a new term.
                let records = victim.reader.records(index, 1).unwrap_or_default();
                let record = records.into_iter().next();
                members = record.as_ref().and_then(|record| record.members.as_deref().cloned());
                match record.and_then(|record| record.entry) {
                    Some(entry) => drop(out.byte(1).bytes(&entry)),
                    None => drop(out.byte(0)),
                }
            }
            kind => {
                let mut block;
                (block, members) = forge_block(&mut state, from, wall_ms, term, program);
                if kind == 4 && !block.is_empty() {
                    let at = (usize::from(program.byte()) << 8 | usize::from(program.byte())) % block.len();
                    block[at] ^= program.byte();
                }
                out.byte(1).bytes(&block);
            }
        }
        if program.byte() > 240 {
            let ids = |program: &mut Program<'_>| program.chunk().iter().map(|id| NodeId((*id).into())).collect();
            members = Some(Members { voters: ids(program), learners: ids(program) });
        }
        out.0.extend(raftbank_codec::encode(&members));
    }
}

/// Builds a valid block and applies it to `state`. Returns its bytes, and the members if it changes them.
fn forge_block(
    state: &mut State,
    from: u8,
    wall_ms: u64,
    term: u64,
    program: &mut Program<'_>,
) -> (Vec<u8>, Option<Members>) {
    let mut batch: Vec<_> = (0..program.byte() % 3).map(|_| requests::write(program)).collect();
    if program.byte() < 32 {
        batch.push(requests::change(program));
    }
    let proposer = NodeName::parse(&format!("n{}", from + 1)).expect("a name");
    let time_ms = if program.byte() < 240 { wall_ms } else { program.near(wall_ms) };
    // The forger takes every evicted id for a new one.
    let fetched = Fetched { as_of: state.tip().height, asked: state.lookup(batch.iter()), ..Fetched::default() };
    let executed = state.execute_with(&fetched, batch, time_ms);
    let header = executed.seal(state, term, proposer);
    let nonce = pow::mine(&header, 0, 1 << 10).unwrap_or(0);
    let block = executed.block(Header { nonce, ..header });
    let bytes = block.encode();
    let members = executed.members().map(roster);
    // If the state refuses the block it stays unchanged, and the next block is invalid too.
    let _ = state.commit(executed, &block.header);
    (bytes, members)
}

fn reply(program: &mut Program<'_>) -> Option<NodeReply> {
    Some(match program.byte() % 8 {
        0 => return None,
        1 => return raftbank_codec::decode(program.chunk(), 1 << 20).ok(),
        2..5 => NodeReply::Written(Written {
            outcome: match program.byte() % 2 {
                0 => WriteOutcome::Committed,
                _ => WriteOutcome::Refused { code: "insufficient_funds".into(), message: "no".into() },
            },
            height: program.byte().into(),
            index: program.byte().into(),
            duplicate: program.byte() & 1 == 0,
        }),
        5 => NodeReply::ReadIndex(ReadIndexReply { height: program.byte().into(), pending: program.byte().into() }),
        6 => NodeReply::Value(ValueReply { key: vec![program.byte() % 4], value: Vec::new(), height: 1 }),
        _ => {
            let kind = match program.byte() % 4 {
                0 => FailKind::NotExecuted,
                1 => FailKind::Unknown,
                2 => FailKind::Refused,
                _ => FailKind::Corruption,
            };
            NodeReply::Failed(ApiError::new(kind, "code", "message"))
        }
    })
}

/// A consensus message under construction.
#[derive(Debug, Default)]
struct RawMessage(Vec<u8>);

impl RawMessage {
    fn byte(&mut self, byte: u8) -> &mut Self {
        self.0.push(byte);
        self
    }

    fn flag(&mut self, flag: bool) -> &mut Self {
        self.byte(flag.into())
    }

    fn u32(&mut self, number: u32) -> &mut Self {
        self.0.extend(number.to_le_bytes());
        self
    }

    fn u64(&mut self, number: u64) -> &mut Self {
        self.0.extend(number.to_le_bytes());
        self
    }

    fn bytes(&mut self, bytes: &[u8]) -> &mut Self {
        self.u64(bytes.len() as u64);
        self.0.extend(bytes);
        self
    }

    fn log_end(&mut self, program: &mut Program<'_>, term: u64, index: u64) -> &mut Self {
        self.u64(program.near(term)).u64(program.near(index))
    }
}

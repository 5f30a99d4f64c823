//! Frames that a hostile member makes up: well-formed, about terms, records and blocks that could be, and lies.
//!
//! A message of consensus cannot be made from outside, so it is spelled byte by byte, as its golden tests have it.

use raftbank_api::{ApiError, BalanceReply, FailKind, NodeReply, ValueReply, WriteOutcome, Written};
use raftbank_consensus::{Members, NodeId};
use raftbank_ledger::{AccountState, Asset, Fetched, Hash, Header, NodeName, State, pow};
use raftbank_log::{MemoryReader, Reader};
use raftbank_proofs::{Checkpoint, Head};

use super::super::Node;
use super::super::message::{Body, CallId};
use super::machine::{Machine, Process, signer};
use super::{MEMBERS, Program, rules};
use crate::message::DropReason;
use crate::roster;

/// The bytes of a frame around the bytes of its body.
pub(super) fn envelope(incarnation: u64, wall_ms: u64, body: &[u8]) -> Vec<u8> {
    [&incarnation.to_le_bytes(), &wall_ms.to_le_bytes(), body].concat()
}

/// Whom a liar speaks to, and what it knows about it.
#[allow(missing_debug_implementations)]
pub struct Victim<'a> {
    /// The node.
    pub node: &'a Node,
    /// What its disk holds.
    pub reader: &'a MemoryReader,
    /// Of its data folder.
    pub incarnation: u64,
    /// The number that its process' calls bear.
    pub life: u64,
}

impl Machine {
    /// A body for this node that `from` might have sent. `None` if this node is down.
    pub(super) fn forge(&self, from: u8, wall_ms: u64, program: &mut Program<'_>) -> Option<Vec<u8>> {
        let Process { node, reader, .. } = self.process()?;
        let victim = Victim { node, reader, incarnation: self.incarnation, life: self.seed() };
        Some(victim.forge(from, wall_ms, program))
    }
}

impl Victim<'_> {
    pub(super) fn forge(&self, from: u8, wall_ms: u64, program: &mut Program<'_>) -> Vec<u8> {
        let body = match program.byte() % 23 {
            0..14 => return self.forge_raft(from, wall_ms, program),
            14 => Body::Forward {
                call: CallId { process: program.byte().into(), ticket: program.byte().into() },
                request: rules::request(program),
            },
            15 => Body::Answer {
                call: CallId { process: program.near(self.life), ticket: program.byte().into() },
                reply: reply(program),
            },
            16 => Body::Beacon {
                height: program.near(self.node.state().tip().height),
                software: String::from_utf8_lossy(program.chunk()).into_owned(),
                members: program.byte().into(),
            },
            17 => Body::Refused { incarnation: program.near(self.incarnation), why: DropReason::OtherIncarnation },
            _ => forge_head(self.node, from, program),
        };
        raftbank_codec::encode(&body)
    }

    fn forge_raft(&self, from: u8, wall_ms: u64, program: &mut Program<'_>) -> Vec<u8> {
        let Self { node, reader, .. } = self;
        let status = node.engine_status();
        let term = program.near(status.term);
        let mut out = Spelled::default();
        out.short(0).long(term);
        match program.byte() % 16 {
            0 => out.short(0).log_end(program, status.term, status.last_index),
            1 => out.short(1).long(program.near(status.term + 1)).flag(program.byte() & 3 != 0),
            2 => out.short(2).log_end(program, status.term, status.last_index),
            3 => out.short(3).flag(program.byte() & 3 != 0),
            4 => out.short(6),
            5..11 => {
                let prev_index = match program.byte() % 4 {
                    0 => status.committed,
                    1 => node.applied(),
                    _ => program.near(status.last_index),
                };
                let known = reader.records(prev_index, 1).ok().and_then(|records| records.first().cloned());
                let own = known.filter(|record| record.index == prev_index).map_or(0, |record| record.term);
                let prev_term = if program.byte() < 200 { own } else { program.near(own) };
                out.short(4).long(prev_index).long(prev_term);
                out.long(program.near(status.committed)).long(program.near(0));
                forge_records(&mut out, self, from, wall_ms, (prev_index, prev_term, term), program);
                &mut out
            }
            11 => out.short(7).log_end(program, status.term, status.last_index),
            12 => out.short(8).log_end(program, status.term, status.last_index),
            _ => {
                let verified = program.near(status.last_index);
                out.short(5).long(verified).long(program.near(verified)).long(program.near(0));
                match program.byte() % 3 {
                    0 => {
                        let refused = program.near(status.last_index);
                        out.byte(1).long(refused).long(program.near(refused)).long(program.near(status.term));
                    }
                    _ => drop(out.byte(0)),
                }
                match program.byte() % 4 {
                    0 => out.byte(1).long(program.near(status.last_index)),
                    _ => out.byte(0),
                }
            }
        };
        out.0
    }
}

/// What is said about signed heads. The liars may have each other's keys, and old ones.
fn forge_head(node: &Node, from: u8, program: &mut Program<'_>) -> Body {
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
            (0..MEMBERS)
                .filter(|id| signers >> id & 1 == 1)
                .for_each(|id| checkpoint.sign(&signer(id, &cluster_id), 0));
            Body::Head { note: checkpoint.to_string() }
        }
    }
}

/// Up to four records behind another one. Their blocks fit onto this node's state if that is where they begin.
fn forge_records(
    out: &mut Spelled,
    victim: &Victim<'_>,
    from: u8,
    wall_ms: u64,
    (prev_index, prev_term, leader_term): (u64, u64, u64),
    program: &mut Program<'_>,
) {
    let count = program.byte() % 5;
    out.long(count.into());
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
        out.long(index).long(term);
        let mut members = None;
        match program.byte() % 8 {
            0 | 1 => drop(out.byte(0)),
            2 => drop(out.byte(1).bytes(program.chunk())),
            3 => {
                // What stands there already, under this term.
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

/// A block that fits onto a state, which it changes, and the members that it makes.
fn forge_block(
    state: &mut State,
    from: u8,
    wall_ms: u64,
    term: u64,
    program: &mut Program<'_>,
) -> (Vec<u8>, Option<Members>) {
    let mut batch: Vec<_> = (0..program.byte() % 3).map(|_| rules::write(program)).collect();
    if program.byte() < 32 {
        batch.push(rules::change(program));
    }
    let proposer = NodeName::parse(&format!("n{}", from + 1)).expect("a name");
    let time_ms = if program.byte() < 240 { wall_ms } else { program.near(wall_ms) };
    // The liar takes every evicted id for a new one.
    let fetched = Fetched { as_of: state.tip().height, asked: state.lookup(batch.iter()), ..Fetched::default() };
    let executed = state.execute_with(&fetched, batch, time_ms);
    let header = executed.seal(state, term, proposer);
    let nonce = pow::mine(&header, 0, 1 << 10).unwrap_or(0);
    let block = executed.block(Header { nonce, ..header });
    let (bytes, members) = (block.encode(), executed.members().map(roster));
    // One that the state refuses changes nothing; the next one will not fit either.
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
        5 => {
            // Nobody believes an account that holds more than it has.
            let (free, held) = (i128::from(program.byte()), i128::from(program.byte()));
            NodeReply::Balance(BalanceReply {
                account: rules::account(program).to_string(),
                state: AccountState::new(Asset::NONE, 0).with_balance(free + held).encode(),
                held,
                pending: 0,
                height: program.byte().into(),
                local: program.byte() & 3 == 0,
            })
        }
        6 => NodeReply::Value(ValueReply { key: vec![program.byte() % 4], value: Vec::new(), height: 1 }),
        _ => {
            let kind = match program.byte() % 4 {
                0 => FailKind::NotExecuted,
                1 => FailKind::Unknown,
                2 => FailKind::Refused,
                _ => FailKind::Corruption,
            };
            NodeReply::Failed(ApiError { kind, code: "code".into(), message: "message".into() })
        }
    })
}

/// A message of consensus in the making.
#[derive(Debug, Default)]
struct Spelled(Vec<u8>);

impl Spelled {
    fn byte(&mut self, byte: u8) -> &mut Self {
        self.0.push(byte);
        self
    }

    fn flag(&mut self, flag: bool) -> &mut Self {
        self.byte(flag.into())
    }

    fn short(&mut self, number: u32) -> &mut Self {
        self.0.extend(number.to_le_bytes());
        self
    }

    fn long(&mut self, number: u64) -> &mut Self {
        self.0.extend(number.to_le_bytes());
        self
    }

    fn bytes(&mut self, bytes: &[u8]) -> &mut Self {
        self.long(bytes.len() as u64);
        self.0.extend(bytes);
        self
    }

    fn log_end(&mut self, program: &mut Program<'_>, term: u64, index: u64) -> &mut Self {
        self.long(program.near(term)).long(program.near(index))
    }
}

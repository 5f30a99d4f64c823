//! Corner cases on a small in-memory cluster in which the test controls every message.
#![allow(clippy::unwrap_used)]

mod disputes;
mod elections;
mod impossible;
mod members;
mod reads;
mod replication;
mod transfer;

use std::collections::VecDeque;

use super::Replica;
use crate::{
    Config, Durable, Entry, Event, HardState, Index, Input, Load, Members, Message, NodeId, Output, Protocol, Record,
    Role, Status, Term, TermRun, Timers, Write,
};

const TIMERS: Timers = Timers { heartbeat_ticks: 2, election_ticks_min: 10, election_ticks_max: 20 };

/// The replicas and the messages in flight between them.
struct Net {
    nodes: Vec<Replica>,
    in_flight: VecDeque<(NodeId, NodeId, Message)>,
    /// Every event that each node has emitted.
    events: Vec<Vec<Event>>,
    /// Nodes whose disks hang: their outputs with a group wait here.
    hung: Vec<Option<Vec<Output>>>,
    /// Unanswered loads, by node.
    wanted: Vec<(usize, Load)>,
    /// Records that fail the driver's check at a node, once each.
    rejects: Vec<(usize, Index)>,
    /// The blocked links, each in one direction.
    cut: Vec<(NodeId, NodeId)>,
}

fn id(node: usize) -> NodeId {
    NodeId::at(node)
}

fn config(node: usize) -> Config {
    Config {
        protocol: Protocol::Raft,
        id: id(node),
        seed: node as u64,
        timers: TIMERS,
        chunk_bytes_max: 1 << 20,
        cache_bytes_max: 1 << 20,
        piggybacks_commit: false,
    }
}

/// A log whose records have these terms, nothing applied, and a node that has seen `term`.
fn durable(terms: &[Term], term: Term) -> Durable {
    let mut durable = Durable { hard: HardState { term, vote: None }, ..Durable::default() };
    for (term, index) in terms.iter().zip(1..) {
        if durable.terms.last().is_none_or(|run| run.term != *term) {
            durable.terms.push(TermRun { first: index, term: *term });
        }
        durable.tail.push(Record { index, term: *term, entry: Some(Entry::from(vec![*term as u8])), members: None });
        durable.last_index = index;
    }
    durable
}

impl Net {
    fn new(members: usize) -> Self {
        Self::on((0..members).map(|_| Durable::default()).collect(), |_| {})
    }

    fn on(durable: Vec<Durable>, adjust: impl Fn(&mut Config)) -> Self {
        let members = durable.len();
        let mut net = Self {
            nodes: Vec::new(),
            in_flight: VecDeque::new(),
            events: vec![Vec::new(); members],
            hung: vec![None; members],
            wanted: Vec::new(),
            rejects: Vec::new(),
            cut: Vec::new(),
        };
        for (node, durable) in durable.into_iter().enumerate() {
            let mut config = config(node);
            adjust(&mut config);
            let founders = Members { voters: (0..members).map(id).collect(), learners: Vec::new() };
            let members = if durable.members == Members::default() { founders } else { durable.members.clone() };
            let tail: Vec<Index> = durable.tail.iter().map(|record| record.index).collect();
            let (replica, output) = Replica::open(config, Durable { members, ..durable });
            net.nodes.push(replica);
            net.absorb(node, output);
            for index in tail {
                net.step(node, Input::Checked(index));
            }
        }
        net
    }

    fn step(&mut self, node: usize, input: Input) {
        let output = self.nodes[node].step(input);
        self.absorb(node, output);
    }

    fn absorb(&mut self, node: usize, mut output: Output) {
        self.in_flight.extend(output.eager.drain(..).map(|(to, message)| (id(node), to, message)));
        self.events[node].append(&mut output.events);
        self.wanted.extend(output.loads.iter().map(|load| (node, *load)));
        if output.group.is_none() {
            return;
        }
        let rejected = self.check(node, &output.writes);
        let dispute = rejected.map(|index| {
            output.gated.clear(); // it would acknowledge the rejected record
            self.nodes[node].step(Input::Dispute(index))
        });
        match &mut self.hung[node] {
            Some(waiting) => waiting.push(output),
            None => self.durable(node, output),
        }
        if let Some(output) = dispute {
            self.absorb(node, output);
        }
    }

    /// Checks new records one by one, as the node does. Returns the first that fails.
    fn check(&mut self, node: usize, writes: &[Write]) -> Option<Index> {
        for write in writes {
            let Write::Splice { records, .. } = write else { continue };
            for Record { index, .. } in records {
                if let Some(at) = self.rejects.iter().position(|reject| *reject == (node, *index)) {
                    return Some(self.rejects.remove(at).1);
                }
                self.step(node, Input::Checked(*index));
            }
        }
        None
    }

    fn durable(&mut self, node: usize, output: Output) {
        self.in_flight.extend(output.gated.into_iter().map(|(to, message)| (id(node), to, message)));
        self.step(node, Input::Synced(output.group.unwrap()));
    }

    fn hang_disk(&mut self, node: usize) {
        self.hung[node] = Some(Vec::new());
    }

    fn free_disk(&mut self, node: usize) {
        for output in self.hung[node].take().unwrap() {
            self.durable(node, output);
        }
    }

    /// Delivers all messages, dropping those for which `pass` is false.
    fn deliver_if(&mut self, pass: impl Fn(NodeId, NodeId, &Message) -> bool) {
        for _ in 0..10_000 {
            let Some((from, to, message)) = self.in_flight.pop_front() else { return };
            if !self.cut.contains(&(from, to)) && pass(from, to, &message) {
                self.step(to.position(), Input::Receive { from, message });
            }
        }
        panic!("the exchange does not end");
    }

    fn deliver(&mut self) {
        self.deliver_if(|_, _, _| true);
    }

    fn tick(&mut self, node: usize, ticks: u32) {
        for _ in 0..ticks {
            self.step(node, Input::Tick);
            self.deliver();
        }
    }

    fn tick_all(&mut self, ticks: u32) {
        for _ in 0..ticks {
            for node in 0..self.nodes.len() {
                self.step(node, Input::Tick);
            }
            self.deliver();
        }
    }

    /// Ticks one node until it leads, for at most two election timeouts.
    fn elect(&mut self, node: usize) {
        for _ in 0..2 * TIMERS.election_ticks_max {
            self.step(node, Input::Tick);
            self.deliver();
            if self.nodes[node].status().role == Role::Leader {
                break;
            }
        }
    }

    /// Elects `node` after the others' leader leases have expired. None of them campaigns meanwhile.
    fn elect_next(&mut self, node: usize) {
        let others: Vec<usize> =
            (0..self.nodes.len()).filter(|other| *other != node && self.role(*other) != Role::Leader).collect();
        for other in &others {
            self.step(*other, Input::Eligible(false));
            self.tick(*other, TIMERS.election_ticks_min);
        }
        self.elect(node);
        for other in others {
            self.step(other, Input::Eligible(true));
        }
    }

    /// Blocks all links to and from a node.
    fn isolate(&mut self, node: usize) {
        for other in 0..self.nodes.len() {
            self.cut.extend([(id(node), id(other)), (id(other), id(node))]);
        }
    }

    fn propose(&mut self, node: usize) {
        let status = self.nodes[node].status();
        let entry = Entry::from(vec![7]);
        self.step(node, Input::Propose { term: status.term, last_index: status.last_index, entry, members: None });
    }

    fn role(&self, node: usize) -> Role {
        self.nodes[node].status().role
    }

    fn term(&self, node: usize) -> Term {
        self.nodes[node].status().term
    }

    fn committed(&self, node: usize) -> Index {
        self.nodes[node].status().committed
    }

    fn last(&self, node: usize) -> Index {
        self.nodes[node].status().last_index
    }
}

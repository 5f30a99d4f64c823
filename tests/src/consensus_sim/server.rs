//! One simulated node: a shipping engine, its disk, and what its driver would know.

use std::collections::BTreeMap;

use raftbank_consensus::{
    BarrierId, Config, Index, Members, NodeId, Output, Record, Replica, Role, Status, Term, Write,
};

use super::check::{GENESIS, chain_after};
use super::disk::{Disk, Item};
use super::world::Event;
use crate::rules::{Violation, violated};

/// A member of the simulated cluster.
#[derive(Debug)]
pub struct Server {
    pub id: NodeId,
    /// None while it is down.
    pub engine: Option<Replica>,
    pub disk: Disk,
    /// Counts starts, so that what was meant for an earlier process is dropped.
    pub epoch: u64,
    /// Its disk is lost, and it with it.
    pub lost: bool,
    /// While stopped: what waits for it.
    pub paused: Option<Vec<Event>>,
    pub role: Role,
    pub term: Term,
    /// Term and chain hash of each record of the visible log, from index 0.
    pub terms: Vec<Term>,
    pub chain: Vec<u64>,
    /// Each list of members that it has, with the index of its record.
    pub lists: Vec<(usize, Members)>,
    /// The driver has checked the log up to here.
    pub checked: Index,
    pub applied: Index,
    /// Reads in flight, with what had to be visible to each.
    pub reads: BTreeMap<BarrierId, Index>,
    pub next_read: BarrierId,
    /// It has disputed a record since it was started.
    pub disputed: bool,
    /// Its clock runs a little fast or slow.
    pub tick_us: u64,
    /// How long a sync takes, at least and at most.
    pub sync_us: (u64, u64),
    /// The same while the disk is well.
    pub healthy_sync_us: (u64, u64),
}

impl Server {
    pub fn new(id: NodeId, founders: Members, tick_us: u64, sync_us: (u64, u64)) -> Self {
        Self {
            id,
            engine: None,
            disk: Disk::new(founders),
            epoch: 0,
            lost: false,
            paused: None,
            role: Role::Follower,
            term: 0,
            terms: vec![0],
            chain: vec![GENESIS],
            lists: Vec::new(),
            checked: 0,
            applied: 0,
            reads: BTreeMap::new(),
            next_read: 1,
            disputed: false,
            tick_us,
            sync_us,
            healthy_sync_us: sync_us,
        }
    }

    pub fn up(&self) -> bool {
        self.engine.is_some()
    }

    /// Up and not stopped.
    pub fn runs(&self) -> bool {
        self.up() && self.paused.is_none()
    }

    /// The members by its log, committed or not.
    pub fn members(&self) -> &Members {
        self.lists.last().map_or(&self.disk.visible.founders, |(_, members)| members)
    }

    pub fn status(&self) -> Option<Status> {
        self.engine.as_ref().map(Replica::status)
    }

    /// Starts the process on what its disk holds.
    pub fn start(&mut self, config: Config) -> Output {
        assert!(self.engine.is_none(), "started twice");
        let image = self.disk.durable.clone();
        (self.terms, self.chain, self.lists) = (vec![0], vec![GENESIS], Vec::new());
        image.records.iter().for_each(|record| self.push(record));
        self.checked = image.applied;
        self.applied = image.applied;
        self.role = Role::Follower;
        self.term = image.hard.term;
        self.sync_us = self.healthy_sync_us;
        self.disputed = false;
        let (engine, output) = Replica::open(config, image.durable());
        self.engine = Some(engine);
        output
    }

    /// The process ends with a power cut. Returns true if the disk forgot something.
    pub fn crash(&mut self, survive: usize) -> bool {
        self.engine = None;
        self.paused = None;
        self.epoch += 1;
        self.reads.clear();
        self.role = Role::Follower;
        self.disk.crash(survive)
    }

    /// Follows a write in the visible log. Returns how many records it cut off.
    pub fn follow(&mut self, write: &Write) -> Result<u64, Violation> {
        let Write::Splice { from, records } = write else { return Ok(0) };
        let keep = *from as usize;
        if keep > self.terms.len() || *from <= self.applied {
            violated!(
                "{:?} splices at {from}: log of {} records, {} applied",
                self.id,
                self.terms.len() - 1,
                self.applied
            );
        }
        let cut = self.terms.len() - keep;
        self.checked = self.checked.min(from - 1);
        self.terms.truncate(keep);
        self.chain.truncate(keep);
        self.lists.retain(|(index, _)| *index < keep);
        records.iter().for_each(|record| self.push(record));
        Ok(cut as u64)
    }

    fn push(&mut self, record: &Record) {
        let members = record.members.as_deref().map(|members| (self.terms.len(), members.clone()));
        self.lists.extend(members);
        self.terms.push(record.term);
        self.chain.push(chain_after(self.chain[self.chain.len() - 1], record));
    }

    /// Checks the next record of the log, unless that is the `disputed` one. Returns its index.
    pub fn check_next(&mut self, disputed: Option<Index>) -> Option<Index> {
        let next = self.checked + 1;
        if next as usize >= self.terms.len() || disputed == Some(next) {
            return None;
        }
        self.checked = next;
        Some(next)
    }

    /// Takes note that records are applied.
    pub fn apply(&mut self, record: &Record) -> Result<(), Violation> {
        if record.index != self.applied + 1 {
            violated!("{:?} commits {} after {}: each exactly once, in order", self.id, record.index, self.applied);
        }
        if record.index > self.checked {
            violated!("{:?} commits record {}, but has checked only up to {}", self.id, record.index, self.checked);
        }
        self.applied = record.index;
        self.disk.write(Item { applied: Some(record.index), ..Item::default() });
        Ok(())
    }
}

//! One simulated node: the shipped engine, its disk, and the state of its driver.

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
    /// `None` while it is down.
    pub engine: Option<Replica>,
    pub disk: Disk,
    /// Counts restarts, so that events for an earlier process are dropped.
    pub epoch: u64,
    /// Its disk is lost, so it never restarts.
    pub lost: bool,
    /// While paused, the events that wait for it.
    pub paused: Option<Vec<Event>>,
    pub role: Role,
    pub term: Term,
    /// Term and chain hash of each record of the visible log, from index 0.
    pub terms: Vec<Term>,
    pub chain: Vec<u64>,
    /// Each membership in its log, with the index of its record.
    pub lists: Vec<(usize, Members)>,
    /// The driver has validated the log up to this index.
    pub checked: Index,
    pub applied: Index,
    /// Reads in flight, each with the commit index that it must see.
    pub reads: BTreeMap<BarrierId, Index>,
    pub next_read: BarrierId,
    /// Whether it has disputed a record since its start.
    pub disputed: bool,
    /// The length of its tick; clocks drift.
    pub tick_us: u64,
    /// The shortest and longest sync.
    pub sync_us: (u64, u64),
    /// The same without a disk fault.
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

    pub fn is_up(&self) -> bool {
        self.engine.is_some()
    }

    /// Whether it is up and not paused.
    pub fn is_running(&self) -> bool {
        self.is_up() && self.paused.is_none()
    }

    /// The latest membership in its log, committed or not.
    pub fn members(&self) -> &Members {
        self.lists.last().map_or(&self.disk.visible.founders, |(_, members)| members)
    }

    pub fn status(&self) -> Option<Status> {
        self.engine.as_ref().map(Replica::status)
    }

    /// Starts the process from its disk.
    pub fn start(&mut self, config: Config) -> Output {
        assert!(self.engine.is_none(), "started twice");
        let image = self.disk.durable.clone();
        self.terms = vec![0];
        self.chain = vec![GENESIS];
        self.lists = Vec::new();
        for record in &image.records {
            self.push(record);
        }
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

    /// Cuts the power. Returns whether the disk lost a write.
    pub fn crash(&mut self, survive: usize) -> bool {
        self.engine = None;
        self.paused = None;
        self.epoch += 1;
        self.reads.clear();
        self.role = Role::Follower;
        self.disk.crash(survive)
    }

    /// Mirrors a write to the log. Returns the number of truncated records.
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
        for record in records {
            self.push(record);
        }
        Ok(cut as u64)
    }

    fn push(&mut self, record: &Record) {
        let members = record.members.as_deref().map(|members| (self.terms.len(), members.clone()));
        self.lists.extend(members);
        self.terms.push(record.term);
        self.chain.push(chain_after(self.chain[self.chain.len() - 1], record));
    }

    /// Validates the next record, unless it is the `disputed` one. Returns its index.
    pub fn check_next(&mut self, disputed: Option<Index>) -> Option<Index> {
        let next = self.checked + 1;
        if next as usize >= self.terms.len() || disputed == Some(next) {
            return None;
        }
        self.checked = next;
        Some(next)
    }

    /// Applies a committed record.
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

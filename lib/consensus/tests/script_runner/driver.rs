//! The driver's actions: sync, crash, restart, propose and load.

use raftbank_consensus::{Entry, Index, Input, Members, Record, Term};

use super::Name;
use super::wire;
use super::world::{Node, StepResult, World, name};

impl World {
    pub fn sync(&mut self, node: Name, groups: Option<usize>) -> StepResult {
        let waiting = self.node(node)?.disk.queue.len();
        if waiting < groups.unwrap_or(1) {
            return Err(format!("{waiting} groups are not synced").into());
        }
        for _ in 0..groups.unwrap_or(waiting) {
            let Some(unsynced) = self.node(node)?.disk.sync() else { break };
            self.line(&format!("n{} synced #{}", node.0 + 1, unsynced.group));
            for (to, message) in unsynced.gated {
                self.send(node, name(to), message);
            }
            let output = self.engine(node)?.step(Input::Synced(unsynced.group));
            self.absorb(node, output);
        }
        Ok(())
    }

    pub fn crash(&mut self, node: Name, keep: usize) -> StepResult {
        self.engine(node)?;
        let Node { engine, disk, .. } = self.node(node)?;
        *engine = None;
        for _ in 0..keep {
            _ = disk.sync();
        }
        let lost = disk.queue.len();
        disk.queue.clear();
        self.line(&format!("n{} is down, {lost} groups are lost", node.0 + 1));
        Ok(())
    }

    pub fn restart(&mut self, node: Name) -> StepResult {
        if self.node(node)?.engine.is_some() {
            return Err("it is not down".into());
        }
        self.open(node);
        Ok(())
    }

    pub fn propose(
        &mut self,
        node: Name,
        text: &str,
        term: Option<Term>,
        last: Option<Index>,
        bytes: usize,
        members: Option<Members>,
    ) -> StepResult {
        let status = self.engine(node)?.status();
        let term = term.unwrap_or(status.term);
        let last_index = last.unwrap_or(status.last_index);
        let entry = Entry::from(format!("{text:.<bytes$}").into_bytes());
        self.step(
            node,
            &format!("is to append {text} after {last_index} in term {term}"),
            Input::Propose { term, last_index, entry, members: members.map(Box::new) },
        )
    }

    pub fn load(&mut self, node: Name, records: Option<usize>) -> StepResult {
        let Node { loads, disk, .. } = self.node(node)?;
        let load = loads.pop_front().ok_or("nothing is to be loaded")?;
        let mut bytes = 0;
        let fits = |record: &&Record| {
            let first = bytes == 0;
            bytes += 32 + record.entry.as_ref().map_or(0, |entry| entry.len());
            first || bytes <= load.bytes_max
        };
        let found = disk.durable.records.iter().skip(load.from as usize - 1).take_while(fits);
        let records: Vec<Record> = found.take(records.unwrap_or(usize::MAX)).cloned().collect();
        let head = format!("loaded [{}] for {}", wire::records(&records), wire::name(load.peer));
        self.step(node, &head, Input::Loaded { peer: load.peer, from: load.from, records })
    }
}

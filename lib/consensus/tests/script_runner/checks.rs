//! The driver's validation of each new record. A record that passes gets no line in the trace; any commit that it
//! allows is printed with the input that delivered it.

use raftbank_consensus::{Event, Index, Input, Output, Replica, Write};

use super::Name;
use super::world::{Node, StepResult, World};

impl World {
    /// Checks the records that `output` writes, one by one. Returns the first that fails.
    pub fn check(&mut self, node: Name, output: &mut Output) -> Option<Index> {
        let Node { engine, rejects, .. } = &mut self.nodes[node.0];
        let engine = engine.as_mut()?;
        let written = output.writes.iter().flat_map(|write| match write {
            Write::Splice { records, .. } => &records[..],
            Write::Hard(_) => &[],
        });
        let written: Vec<Index> = written.map(|record| record.index).collect();
        for index in written {
            if rejects.remove(&index) {
                return Some(index);
            }
            accept(engine, index, output);
        }
        None
    }

    /// Handles a record that failed its check. Unless it is durable already, neither it nor any later record is written
    /// or acknowledged.
    pub fn dispute(&mut self, node: Name, index: Index) -> StepResult {
        for unsynced in &mut self.node(node)?.disk.queue {
            for write in &mut unsynced.writes {
                if let Write::Splice { records, .. } = write
                    && let Some(at) = records.iter().position(|record| record.index == index)
                {
                    records.truncate(at);
                    unsynced.gated.clear();
                }
            }
        }
        self.step(node, &format!("disputes {index}"), Input::Dispute(index))
    }
}

/// Reports that a record passed its check, and adds the result to `output`.
pub fn accept(engine: &mut Replica, index: Index, output: &mut Output) {
    let Output { group, eager, loads, events, .. } = engine.step(Input::Checked(index));
    assert_eq!(group, None, "a check writes nothing");
    output.eager.extend(eager);
    output.loads.extend(loads);
    for event in events {
        match (output.events.last_mut(), event) {
            (Some(Event::Committed(records)), Event::Committed(more)) => records.extend(more),
            (_, event) => output.events.push(event),
        }
    }
}

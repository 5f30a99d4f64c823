//! What a client does next.

use raftbank_ledger::{LEVEL_MIN, Request};

use super::{Task, Unresolved};
use crate::history::Fate;
use crate::sim::{World, level2, requests};

impl World {
    pub(super) fn next_task(&mut self, at: usize) -> Task {
        if self.kernel.rng.chance(300) {
            let local = self.kernel.rng.chance(300);
            return Task::Read { request: requests::read(&mut self.kernel.rng, local, 1_000), linearizable: !local };
        }
        let uses_level_2 = self.uses_level_2(at);
        let client = &mut self.clients[at];
        if let Some(open) = &client.open {
            return Task::Write(open.request.clone());
        }
        if !client.old.is_empty() && self.kernel.rng.chance(if self.archiving.is_some() { 150 } else { 60 }) {
            let number = self.kernel.rng.below(client.old.len() as u64) as usize;
            let (request, fate) = client.old[number].clone();
            if self.kernel.rng.chance(500) {
                // With any author, it is the same request.
                return Task::Repeat(request.by(requests::author(&mut self.kernel.rng)), fate);
            }
            let (prefix, old) = request.id.as_str().split_at(format!("c{at}-").len());
            let other = requests::write(&mut self.kernel.rng, prefix, old.parse().unwrap_or(0), None);
            if let Some(id) =
                request.transaction().filter(|_| is_committed(&fate)).and_then(|all| all.hold_ids().next())
            {
                return Task::Reuse(Request { id: id.clone(), ..other });
            }
            if other.digest() != request.digest() {
                return Task::Reuse(other);
            }
        }
        let number = client.next_id;
        client.next_id += 1;
        let old = self.kernel.rng.below(client.old.len().max(1) as u64) as usize;
        let old = client.old.get(old).map(|(old, _)| old);
        let (rng, prefix) = (&mut self.kernel.rng, format!("c{at}-"));
        let request = if uses_level_2 {
            let with_refused = rng.chance(100);
            let old = client.old.iter().filter(|(_, fate)| with_refused || is_committed(fate)).map(|(old, _)| old);
            level2::write(rng, &prefix, number, &Vec::from_iter(old))
        } else {
            requests::write(rng, &prefix, number, old)
        };
        self.clients[at].open = Some(Unresolved {
            request: request.clone(),
            sent_us: self.kernel.now_us,
            tries: 0,
            may_be_in_flight: false,
        });
        Task::Write(request)
    }

    /// Half of the writes once the client's node is at level 2, and a few before. Seeds without an archive draw nothing
    /// for this, which keeps their schedule.
    fn uses_level_2(&mut self, at: usize) -> bool {
        let process = self.machine(self.clients[at].home).process.as_ref();
        let is_finalized = process.is_some_and(|process| process.node.state().level() > LEVEL_MIN);
        self.archiving.is_some() && self.kernel.rng.chance(if is_finalized { 500 } else { 20 })
    }
}

fn is_committed(fate: &Fate) -> bool {
    matches!(fate, Fate::Acknowledged { outcome, .. } if outcome == "committed")
}

//! What a client does next.

use raftbank_ledger::{LEVEL_MIN, Request, SOURCES_LEVEL, WALLET_LEVEL};

use super::{Task, Unresolved};
use crate::history::Fate;
use crate::simulators::cluster::{World, level2, level3, level6, requests};

impl World {
    pub(super) fn next_task(&mut self, at: usize) -> Task {
        if self.kernel.rng.chance(300) {
            let local = self.kernel.rng.chance(300);
            return Task::Read { request: requests::read(&mut self.kernel.rng, local, 1_000), linearizable: !local };
        }
        let level = self.level_of_write(at);
        let may_get_date = self.may_choose_dates();
        let client = &mut self.clients[at];
        if let Some(open) = &client.open {
            return Task::Write(open.request.clone());
        }
        if !client.old.is_empty() && self.kernel.rng.chance(if self.archiving.is_some() { 150 } else { 60 }) {
            let number = self.kernel.rng.below(client.old.len() as u64) as usize;
            let (request, fate) = client.old[number].clone();
            if self.kernel.rng.chance(500) {
                // With any author, and with or without its limit, it is the same request.
                let request = Request { limit: request.limit.filter(|_| self.kernel.rng.chance(500)), ..request };
                return Task::Repeat(request.by(requests::author(&mut self.kernel.rng)), fate);
            }
            let (prefix, old) = request.id.as_str().split_at(format!("c{at}-").len());
            let other = requests::write(&mut self.kernel.rng, prefix, old.parse().unwrap_or(0), None);
            if let Some(id) = request
                .transaction()
                .filter(|_| is_committed(&fate))
                .and_then(|all| all.hold_ids().find(|id| **id != request.id))
            {
                return Task::Reuse(Request { id: id.clone(), ..other });
            }
            // A request without a date can be the same as one with a date that the leader may have chosen.
            let digest = |of: &Request| Request { date: of.date.filter(|_| !may_get_date), ..of.clone() }.digest();
            if digest(&other) != digest(&request) {
                return Task::Reuse(other);
            }
        }
        let number = client.next_id;
        client.next_id += 1;
        // A refund quotes its payment as it was recorded.
        let as_recorded = |(old, fate): &(Request, Fate)| {
            let date = self.blocks.recorded.get(&old.id).map_or(old.date, |recorded| recorded.date);
            (Request { date, ..old.clone() }, is_committed(fate))
        };
        let recorded: Vec<_> = client.old.iter().map(as_recorded).collect();
        let old = self.kernel.rng.below(recorded.len().max(1) as u64) as usize;
        let old = recorded.get(old).map(|(old, _)| old);
        let rng = &mut self.kernel.rng;
        let prefix = format!("c{at}-");
        let request = if level > LEVEL_MIN {
            let with_refused = rng.chance(100);
            let old = recorded.iter().filter(|(_, is_committed)| with_refused || *is_committed).map(|(old, _)| old);
            let write = match level {
                SOURCES_LEVEL => level6::write,
                WALLET_LEVEL => level3::write,
                _ => level2::write,
            };
            write(rng, &prefix, number, &old.collect::<Vec<_>>())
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

    /// The feature level that the next write is drawn from: about evenly among those of the client's node, and now and
    /// then a higher one. Seeds without an archive draw nothing for this, which keeps their schedule.
    fn level_of_write(&mut self, at: usize) -> u32 {
        if self.archiving.is_none() {
            return LEVEL_MIN;
        }
        let process = self.machine(self.clients[at].home).process.as_ref();
        let weights = match process.map_or(LEVEL_MIN, |process| process.node.state().level()) {
            LEVEL_MIN => [97, 2, 1, 0],
            SOURCES_LEVEL.. => [30, 22, 26, 22],
            WALLET_LEVEL.. => [34, 29, 34, 3],
            _ => [45, 45, 10, 0],
        };
        [LEVEL_MIN, LEVEL_MIN + 1, WALLET_LEVEL, SOURCES_LEVEL][self.kernel.rng.weighted(&weights)]
    }
}

fn is_committed(fate: &Fate) -> bool {
    matches!(fate, Fate::Acknowledged { outcome, .. } if outcome == "committed")
}

//! An administrator keeps changing the ledger's time zone, mostly to one whose midnight is a moment away.
//!
//! - A payment without a value date gets the **local day** of its block, in a zone that was in force at some point
//!   since it was first sent. While ledger time stands still ahead of the clocks, it gets a clock's day.
//! - Only a day that has **ended** in such a zone is closed.
//!
//! That a retry stays a duplicate is checked for every seed: see [`super::answers`].

use std::collections::BTreeMap;

use raftbank_api::{NodeRequest, Write};
use raftbank_ledger::{Block, Day, Entry, Header, Operation, Outcome, Request, RequestId, TIME_ZONE_KEY};
use raftbank_node::FAR_AHEAD_MS;
use raftbank_node::testing::offset_in_name;

use super::event::Event;
use super::machine::START_MS;
use super::revocations::GATEWAY;
use super::world::World;
use crate::rules::{Violation, violated};
use crate::simulators::kernel::Simulation;

const DAY_S: u64 = 86_400;
const WESTERNMOST_S: i64 = -12 * 3_600;
const EASTERNMOST_S: i64 = 14 * 3_600;

/// The time zones of one run.
#[derive(Debug, Default)]
pub struct TimeZones {
    changes: u64,
    /// The committed height when each client request was first sent.
    first_sent: BTreeMap<RequestId, u64>,
}

impl TimeZones {
    /// Two seeds in seven have them.
    pub fn draw(seed: u64) -> Option<Self> {
        (seed % 7 < 2).then(Self::default)
    }

    pub fn note_sent(&mut self, id: &RequestId, height: u64) {
        self.first_sent.entry(id.clone()).or_insert(height);
    }
}

/// The UTC offset of the zone that an entry sets.
pub fn offset_set_by(Entry { request, outcome }: &Entry) -> Option<i32> {
    match &request.operation {
        Operation::Put { key, value } if key == TIME_ZONE_KEY && *outcome == Outcome::Committed => {
            offset_in_name(&String::from_utf8_lossy(value), 0)
        }
        _ => None,
    }
}

/// Independent of the ledger's own arithmetic for zones.
pub fn local_day(time_ms: u64, offset_s: i32) -> Day {
    // A Byzantine member can set an offset that no zone on earth has. The ledger then takes the nearest real one.
    let offset_s = i64::from(offset_s).clamp(WESTERNMOST_S, EASTERNMOST_S);
    Day::of(time_ms.saturating_add_signed(offset_s * 1_000))
}

/// Whether a leader may have taken this date from its clocks, because ledger time stood still ahead of them.
pub fn may_be_by_clock(date: Option<Day>, time_ms: u64, parent_ms: Option<u64>) -> bool {
    parent_ms == Some(time_ms) && date.is_some_and(|date| date <= local_day(time_ms, i32::MAX))
}

impl World {
    /// Whether clients must expect the leader to choose dates: by the administrator's zone, by one that a Byzantine
    /// member has set, or by clocks that have been far from ledger time.
    pub(super) fn may_choose_dates(&self) -> bool {
        self.time_zones.is_some() || !self.blocks.zones.is_empty() || self.has_had_wrong_clock()
    }

    fn has_had_wrong_clock(&self) -> bool {
        self.clock_offsets_ms().any(|offset_ms| offset_ms.unsigned_abs() > FAR_AHEAD_MS / 2)
    }

    /// Every offset that a machine's clock has had.
    fn clock_offsets_ms(&self) -> impl Iterator<Item = i64> {
        let past = self.machines.iter().flat_map(|machine| &machine.past_clocks).map(|(_, clock_ms)| *clock_ms);
        past.chain(self.machines.iter().map(|machine| machine.clock_ms))
    }

    /// The first and the last reading of each clock that has been far behind a block which left ledger time unchanged.
    /// A run is shorter than a day, so these cover every day that such a clock has shown.
    fn times_behind_ms(&self, chain: &[Block], header: &Header) -> Vec<u64> {
        // Taken from the chain, because the observer does not see the blocks that a traitor makes up.
        let at = chain.partition_point(|block| block.header.height < header.height);
        if chain[..at].last().is_none_or(|parent| parent.header.time_ms != header.time_ms) {
            return Vec::new();
        }
        let starts_ms = self.clock_offsets_ms().map(|offset_ms| START_MS.saturating_add_signed(offset_ms));
        let behind = starts_ms.filter(|start_ms| start_ms + FAR_AHEAD_MS < header.time_ms);
        behind.flat_map(|start_ms| [start_ms, start_ms + self.kernel.now_us / 1_000]).collect()
    }

    /// Whether a leader without a time zone may have taken this date from the clocks. A traitor can report any clock.
    pub(super) fn is_dated_by_clock(&self, date: Option<Day>, chain: &[Block], header: &Header) -> bool {
        let times_ms = self.times_behind_ms(chain, header);
        let is_shown = times_ms.iter().any(|time_ms| date == Some(Day::of(*time_ms)));
        is_shown || self.liar.is_some() && !times_ms.is_empty() && date.is_some_and(|day| day < Day::of(header.time_ms))
    }

    /// Sends a new zone to any node.
    pub(super) fn change_time_zone(&mut self) {
        let nodes = self.ids();
        let Some(zones) = self.time_zones.as_mut().filter(|_| !self.resting) else { return };
        let until_midnight_s = DAY_S - (START_MS / 1_000 + self.kernel.now_us / 1_000_000) % DAY_S;
        let rng = &mut self.kernel.rng;
        let offset_s = match rng.below(4) {
            0 => rng.pick(&[WESTERNMOST_S, EASTERNMOST_S]),
            _ => until_midnight_s as i64 - rng.range(1, 2) as i64,
        };
        zones.changes += 1;
        let id = RequestId::parse(&format!("zone-{}", zones.changes)).expect("an id");
        let put = Operation::Put { key: TIME_ZONE_KEY.to_vec(), value: format!("Fixed/{offset_s}").into_bytes() };
        let request = Request::new(id, put).expect("it is short").encode();
        let request = NodeRequest::from(Write { by: "root".to_owned(), ..Write::one(request) }).within(2_000);
        let node = rng.pick(&nodes);
        let pause_us = rng.range(200_000, 3_000_000);
        let epoch = self.machine(node).epoch;
        self.later(20, Event::Request { node, epoch, client: GATEWAY, copy: 0, request });
        self.later(pause_us, Event::TimeZone);
    }

    /// Counts the retry of an acknowledged request, if it would get another date now.
    pub(super) fn count_retry_on_another_day(&mut self, request: &Request) {
        let Some((_, offset_s)) = self.blocks.zones.last() else { return };
        let today = local_day(START_MS + self.kernel.now_us / 1_000, *offset_s);
        let recorded = self.blocks.recorded.get(&request.id).and_then(|recorded| recorded.date);
        self.counts.retried_on_another_day +=
            u64::from(request.date.is_none() && recorded.is_some_and(|date| date != today));
    }

    /// Checks the dates in the committed chain.
    pub(super) fn check_time_zones(&mut self, blocks: &[Block]) -> Result<(), Violation> {
        // A traitor may date a payment as it likes, just as it may choose any other field.
        let Some(zones) = self.time_zones.as_ref().filter(|_| self.liar.is_none()) else { return Ok(()) };
        let mut latest_closed = None;
        for Block { header, entries, .. } in blocks {
            for entry @ Entry { request, outcome } in entries {
                let Some(sent) = zones.first_sent.get(&request.id) else { continue };
                let changes = &self.blocks.zones;
                let offset_at = |height| changes.iter().rfind(|(set, _)| *set <= height).map(|(_, offset_s)| *offset_s);
                let later = changes.iter().map(|(set, _)| *set).filter(|set| (*sent..header.height).contains(set));
                let offsets: Vec<_> = later.chain([*sent]).map(offset_at).collect();
                let mut days: Vec<_> =
                    offsets.iter().map(|offset_s| Some(local_day(header.time_ms, (*offset_s)?))).collect();
                if let (Operation::ClosePeriod { through }, Outcome::Committed) = (&request.operation, outcome) {
                    latest_closed = latest_closed.max(Some(*through));
                    if days.iter().all(|day| day.is_some_and(|day| day <= *through)) {
                        violated!("{} closes {through}, and the local day is one of {days:?}", request.id);
                    }
                }
                let was_dated = request.date.is_some() && self.was_asked(entry, request.date);
                if !request.operation.moves_money() || was_dated {
                    continue;
                }
                for time_ms in self.times_behind_ms(blocks, header) {
                    days.extend(offsets.iter().map(|offset_s| Some(local_day(time_ms, offset_s.unwrap_or(0)))));
                }
                // A payment stays undated if its day is closed.
                let is_local =
                    |day: &Option<Day>| *day == request.date || request.date.is_none() && *day <= latest_closed;
                if !days.iter().any(is_local) {
                    violated!("{} has the date {:?}, and the local day is one of {days:?}", request.id, request.date);
                }
                self.counts.dated_locally +=
                    u64::from(request.date.is_some_and(|date| date != Day::of(header.time_ms)));
            }
        }
        Ok(())
    }
}

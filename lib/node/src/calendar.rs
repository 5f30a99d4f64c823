//! The ledger's calendar: the day with which the leader dates payments, and its checks of requests that depend on it.
//!
//! Only the applied state counts, so a new zone is in force once its block has committed.

use raftbank_api::settings::{CalendarReply, PERIOD_NOT_PAST, UNKNOWN_TIME_ZONE};
use raftbank_api::{ApiError, FailKind};
use raftbank_ledger::{Day, Operation, Request, TIME_ZONE_KEY};

use crate::node::Node;

/// With a longer lead of ledger time, payments are dated by the clocks. A shorter one may be ordinary skew, which must
/// not take the date back just after midnight.
pub const FAR_AHEAD_MS: u64 = 600_000;

/// Whether [`Node::calendar_objection`] concerns this request.
pub(crate) fn depends_on_calendar(request: &Request) -> bool {
    match &request.operation {
        Operation::ClosePeriod { .. } => true,
        Operation::Put { key, .. } => key == TIME_ZONE_KEY,
        _ => false,
    }
}

impl Node {
    /// The date that the leader gives to undated payments when its clocks show `clock_ms`, unless the block's own day
    /// in UTC will do. With a zone that only a later version knows, it uses UTC, and [`Node::calendar`] reports that.
    pub(crate) fn default_date(&self, clock_ms: u64) -> Option<Day> {
        let now_ms = self.present_ms(clock_ms);
        let zone = self.chain.state().value(TIME_ZONE_KEY);
        match zone.and_then(|zone| self.offset_of(zone, now_ms)) {
            Some(offset_s) => Some(Day::local(now_ms, offset_s)),
            None => Some(Day::of(now_ms)).filter(|day| *day < Day::of(self.chain.newest_time_ms())),
        }
    }

    /// The day of the next payment, in the ledger's zone.
    pub fn today(&self) -> Day {
        let clock_ms = self.expected_clock_ms();
        self.default_date(clock_ms).unwrap_or_else(|| Day::of(self.present_ms(clock_ms)))
    }

    /// The response to `Calendar`.
    pub(crate) fn calendar(&self) -> Result<CalendarReply, ApiError> {
        let state = self.chain.state();
        let time_ms = self.present_ms(self.expected_clock_ms());
        let mut reply = CalendarReply { today: Day::of(time_ms).number(), ..CalendarReply::default() };
        if let Some(zone) = state.value(TIME_ZONE_KEY) {
            let Some(offset_s) = self.offset_of(zone, time_ms) else { return Err(unknown_zone(zone)) };
            reply.time_zone = Some(String::from_utf8_lossy(zone).into_owned());
            let local_day = Some(Day::local(time_ms, offset_s)).filter(|day| Some(*day) > state.closed_through());
            reply.today = local_day.map_or(reply.today, Day::number);
        }
        Ok(reply)
    }

    /// Why these requests must not be executed now. The chain does not record such a refusal.
    pub(crate) fn calendar_objection(&self, requests: &[Request]) -> Option<ApiError> {
        requests.iter().find_map(|request| match &request.operation {
            Operation::ClosePeriod { through } => self.objection_to_closing(*through),
            Operation::Put { key, value } if key == TIME_ZONE_KEY => {
                self.offset_of(value, 0).is_none().then(|| unknown_zone(value))
            }
            _ => None,
        })
    }

    /// The ledger's own rule knows only the day in UTC, and only by ledger time.
    fn objection_to_closing(&self, through: Day) -> Option<ApiError> {
        let time_ms = self.present_ms(self.expected_clock_ms());
        let Some(zone) = self.chain.state().value(TIME_ZONE_KEY) else {
            let is_open = (Day::of(time_ms)..Day::of(self.chain.newest_time_ms())).contains(&through);
            let message = format!("{through} has not ended by the members' clocks, so it cannot be closed yet");
            return is_open.then(|| ApiError::new(FailKind::Refused, PERIOD_NOT_PAST, message));
        };
        let Some(offset_s) = self.offset_of(zone, time_ms) else { return Some(unknown_zone(zone)) };
        let zone = String::from_utf8_lossy(zone);
        let message = if through >= Day::local(time_ms, offset_s) {
            format!("{through} has not ended in {zone}, so it cannot be closed yet")
        } else if through >= Day::of(time_ms) {
            format!("{through} has ended in {zone}, but it can be closed only once it has ended in UTC too")
        } else {
            return None;
        };
        Some(ApiError::new(FailKind::Refused, PERIOD_NOT_PAST, message))
    }

    fn offset_of(&self, zone: &[u8], time_ms: u64) -> Option<i32> {
        (self.cx.config().utc_offset_s)(std::str::from_utf8(zone).ok()?, time_ms)
    }

    pub(crate) fn expected_clock_ms(&self) -> u64 {
        let expected_ms = self.peers.expected_block_time_ms(self.leadership.leader(), &self.cx);
        // A node that reaches no quorum has only its own clock. That will do for a read, but must date no payment.
        if expected_ms == 0 { self.cx.wall_ms() } else { expected_ms }
    }

    /// Ledger time never goes back, so it stands still in the future after a quorum's clocks have run ahead. The clocks
    /// then know the present better, unless they show a time before the ledger began.
    fn present_ms(&self, clock_ms: u64) -> u64 {
        let ledger_ms = self.chain.newest_time_ms();
        let believed = self.chain.state().genesis_ms()..ledger_ms.saturating_sub(FAR_AHEAD_MS);
        if believed.contains(&clock_ms) { clock_ms } else { clock_ms.max(ledger_ms) }
    }
}

fn unknown_zone(zone: &[u8]) -> ApiError {
    let zone = raftbank_codec::excerpt(&String::from_utf8_lossy(zone), 64).to_string();
    let message = format!("this node does not know the time zone {zone:?}: correct the name, or upgrade the node");
    ApiError::new(FailKind::Refused, UNKNOWN_TIME_ZONE, message)
}

//! The ledger's time zone: the offset with which the leader dates payments, and its checks of requests that depend on it.
//!
//! Only the applied state counts, so a new zone is in force once its block has committed.

use raftbank_api::settings::{CalendarReply, PERIOD_NOT_PAST, UNKNOWN_TIME_ZONE};
use raftbank_api::{ApiError, FailKind, NodeReply};
use raftbank_ledger::{Day, Operation, Request, TIME_ZONE_KEY};

use crate::health::clocks::format_duration;
use crate::node::Node;

/// A shorter lead of ledger time over the clocks is over before anybody could act on a warning.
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
    /// The UTC offset for a block of this time. `None` without a zone, or with one that only a later version knows:
    /// payments then go on with the UTC day, and [`Node::calendar`] reports it.
    pub(crate) fn utc_offset_s(&self, time_ms: u64) -> Option<i32> {
        let state = self.chain.state();
        self.offset_of(state.value(TIME_ZONE_KEY)?, time_ms.max(state.tip().time_ms))
    }

    /// The day of the next block, in the ledger's zone.
    pub fn today(&self) -> Day {
        let time_ms = self.next_block_time_ms();
        Day::local(time_ms, self.utc_offset_s(time_ms).unwrap_or(0))
    }

    /// The warning that writes get while ledger time is far ahead of the members' clocks.
    pub fn future_date_warning(&self) -> Option<String> {
        let time_ms = self.chain.state().tip().time_ms;
        let lead_over = |clock_ms: u64| time_ms.checked_sub(clock_ms).filter(|lead_ms| *lead_ms > FAR_AHEAD_MS);
        // Every write comes here, so the quorum's clocks are sorted only if this node's own clock gives a reason.
        lead_over(self.cx.wall_ms())?;
        let lead_ms = lead_over(self.peers.quorum_clock_ms(&self.cx)?)?;
        Some(format!(
            "ledger time is {} ahead of the members' clocks, so payments can get a future date: without a value date, \
             they are dated {}. Tell the operator (runbook.md, Ledger time is in the future)",
            format_duration(lead_ms),
            self.today()
        ))
    }

    /// The response to `Calendar`.
    pub(crate) fn calendar(&self) -> NodeReply {
        let state = self.chain.state();
        let time_ms = self.next_block_time_ms();
        let mut reply = CalendarReply::default();
        reply.today = Day::of(time_ms).number();
        if let Some(zone) = state.value(TIME_ZONE_KEY) {
            let Some(offset_s) = self.offset_of(zone, time_ms) else { return unknown_zone(zone).into() };
            reply.time_zone = Some(String::from_utf8_lossy(zone).into_owned());
            let local_day = Some(Day::local(time_ms, offset_s)).filter(|day| Some(*day) > state.closed_through());
            reply.today = local_day.map_or(reply.today, Day::number);
        }
        NodeReply::Calendar(reply)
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

    /// The ledger's own rule knows only the day in UTC.
    fn objection_to_closing(&self, through: Day) -> Option<ApiError> {
        let zone = self.chain.state().value(TIME_ZONE_KEY)?;
        let time_ms = self.next_block_time_ms();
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

    fn next_block_time_ms(&self) -> u64 {
        let expected_ms = self.peers.expected_block_time_ms(self.leadership.leader(), &self.cx);
        // A learner that reaches no voter has only its own clock.
        let expected_ms = if expected_ms == 0 { self.cx.wall_ms() } else { expected_ms };
        expected_ms.max(self.chain.state().tip().time_ms)
    }
}

fn unknown_zone(zone: &[u8]) -> ApiError {
    let zone = raftbank_codec::excerpt(&String::from_utf8_lossy(zone), 64).to_string();
    let message = format!("this node does not know the time zone {zone:?}: correct the name, or upgrade the node");
    ApiError::new(FailKind::Refused, UNKNOWN_TIME_ZONE, message)
}

//! Paces an open loop: one of a worker's clients waits on the timer while the others queue behind it.

use std::time::Instant;

use raftbank_wire::timer::Timer;
use tokio::sync::Mutex;

use super::schedule::Schedule;
use crate::failure::Failure;

/// One worker's arrivals.
#[derive(Debug)]
pub struct Pacer {
    begin: Instant,
    turn: Mutex<(Schedule, Timer)>,
}

impl Pacer {
    pub fn new(schedule: Schedule, begin: Instant) -> Result<Self, Failure> {
        let timer = Timer::new().map_err(|error| timer_failure(&error))?;
        Ok(Self { begin, turn: Mutex::new((schedule, timer)) })
    }

    /// Waits for the next arrival. Returns how many overdue requests were dropped, and the due time of the next one, or
    /// `None` at the end of the schedule.
    pub async fn next(&self) -> Result<(u64, Option<Instant>), Failure> {
        let mut turn = self.turn.lock().await;
        let arrival = turn.0.take(self.begin.elapsed());
        let due = arrival.due.map(|due| self.begin + due);
        if let Some(due) = due {
            turn.1.until(due).await.map_err(|error| timer_failure(&error))?;
        }
        Ok((arrival.late, due))
    }
}

fn timer_failure(error: &std::io::Error) -> Failure {
    Failure::internal(format!("timer error: {error}"))
}

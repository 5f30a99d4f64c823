//! The finding `data.index`: the indexer has fallen behind. The node cannot see that, because it does no I/O.

use std::time::Duration;

use raftbank_api::Finding;
use raftbank_index::Lag;

use crate::format::grouped;

/// Longer than a flush and a snapshot should take, and well below the 30 s that a query waits for the index.
const DELAY_MAX: Duration = Duration::from_secs(8);

/// Returns the finding if the lag exceeds [`DELAY_MAX`].
pub fn finding(lag: Option<Lag>) -> Option<Finding> {
    let Lag { delay, blocks } = lag.filter(|lag| lag.delay >= DELAY_MAX)?;
    let message = format!(
        "the index is {} s behind the log ({} blocks queued), which delays queries and members that catch up from this \
         node",
        delay.as_secs(),
        grouped(blocks)
    );
    let remedy = "raise storage.flush_requests and storage.range_bytes if they are below their defaults; otherwise check \
                  the load on this machine's disk and CPUs";
    Some(Finding::warning("data.index", message, remedy))
}

/// Logs when the finding begins and ends.
#[derive(Default)]
pub struct LagLog {
    is_behind: bool,
}

impl LagLog {
    pub fn update(&mut self, lag: Option<Lag>) {
        let finding = finding(lag);
        match (std::mem::replace(&mut self.is_behind, finding.is_some()), finding) {
            (false, Some(Finding { message, remedy, .. })) => {
                tracing::warn!("{message}; {}", remedy.unwrap_or_default())
            }
            (true, None) => tracing::info!("the index has caught up"),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, Lag, finding};

    #[test]
    fn only_long_lag_is_a_finding() {
        let behind = |seconds| finding(Some(Lag { delay: Duration::from_secs(seconds), blocks: 1_200 }));
        assert_eq!((finding(None), behind(7)), (None, None));
        let found = behind(21).expect("a finding");
        assert_eq!(found.check, "data.index", "{found:?}");
        assert!(found.message.contains("21 s behind the log (1,200 blocks"), "{found:?}");
    }
}

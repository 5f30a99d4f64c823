//! The finding `disk.sync`: a write or sync that does not finish.

use raftbank_api::Finding;

use crate::context::Context;
use crate::health::clocks::format_duration;

/// A sync that takes this long has stalled. Reads wait for it, and most clients give up after 5 s.
const STALL_MS: u64 = 3_000;
/// The finding outlasts a stall by this much, which bridges the time until the next slow sync counts as one.
const LINGER_MS: u64 = 5_000;

#[derive(Debug, Default)]
pub(crate) struct DiskHealth {
    /// The age of the running sync. It counts ticks, so that a suspended process does not blame its disk.
    sync_age_ms: u64,
    last_stall: Option<Stall>,
}

#[derive(Debug)]
struct Stall {
    seen_ms: u64,
    /// How long it had lasted by then.
    age_ms: u64,
}

impl DiskHealth {
    pub fn tick(&mut self, awaits_sync: bool, cx: &Context) {
        if awaits_sync {
            self.sync_age_ms += cx.config().tick_ms;
            self.store_busy(self.sync_age_ms, cx);
        }
    }

    pub fn synced(&mut self) {
        self.sync_age_ms = 0;
    }

    /// Records the age of the store's call in progress.
    pub fn store_busy(&mut self, age_ms: u64, cx: &Context) {
        if age_ms >= STALL_MS {
            self.last_stall = Some(Stall { seen_ms: cx.now_ms(), age_ms });
        }
    }

    /// Returns whether the node is waiting for a stalled sync right now.
    pub fn is_stalled(&self) -> bool {
        self.sync_age_ms >= STALL_MS
    }

    pub(super) fn finding(&self, cx: &Context) -> Option<Finding> {
        let stall = self.last_stall.as_ref().filter(|stall| cx.since_ms(stall.seen_ms) < LINGER_MS)?;
        let message = format!(
            "this node's disk stalls: a write or sync has taken {}, and requests through this node time out",
            format_duration(stall.age_ms)
        );
        let remedy = "use another node for now, and check the disk with journalctl -k and iostat -x 5; the node exits \
                      with code 7 if one sync takes a minute";
        Some(Finding::problem("disk.sync", message, remedy))
    }
}

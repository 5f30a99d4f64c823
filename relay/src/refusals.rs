//! Recently refused nodes and the reasons. Operators have no other view of a node that is never admitted.

use std::collections::VecDeque;
use std::time::Instant;

use raftbank_api::relay_problem::RelayRefusal;
use raftbank_api::{Refused, RefusedNode, printable};

/// Maximum number of entries. The least recently refused is evicted.
const KEPT_MAX: usize = 16;
/// Length limits for the node name, which is untrusted, and for the message.
const NODE_BYTES_MAX: usize = 32;
const MESSAGE_CHARS_MAX: usize = 1_000;

/// The recent refusals, oldest first, each with the time of its last occurrence.
#[derive(Debug, Default)]
pub struct Refusals(VecDeque<(RefusedNode, Instant)>);

impl Refusals {
    /// Records a refusal.
    pub fn add(&mut self, node: &str, refusal: &RelayRefusal, now: Instant) {
        let node = printable(node, NODE_BYTES_MAX);
        let code = refusal.code();
        let known = self.0.iter().position(|(entry, _)| entry.node == node && entry.refused.code == code);
        let times = known.and_then(|at| self.0.remove(at)).map_or(0, |(entry, _)| entry.times) + 1;
        if self.0.len() >= KEPT_MAX {
            self.0.pop_front();
        }
        let message = refusal.message.chars().take(MESSAGE_CHARS_MAX).collect();
        self.0.push_back((
            RefusedNode {
                node,
                times,
                reason: refusal.reason.clone(),
                refused: Refused { code: code.to_owned(), message, ago_ms: 0 },
            },
            now,
        ));
    }

    /// Removes the refusals of a node that has been admitted.
    pub fn forget(&mut self, node: &str) {
        self.0.retain(|(entry, _)| entry.node != node);
    }

    /// Returns the entries for `bankctl`.
    pub fn shown(&self, now: Instant) -> Vec<RefusedNode> {
        let shown = |(entry, last): &(RefusedNode, Instant)| {
            let mut entry = entry.clone();
            entry.refused.ago_ms = u64::try_from(now.saturating_duration_since(*last).as_millis()).unwrap_or(u64::MAX);
            entry
        };
        self.0.iter().map(shown).collect()
    }
}

#[cfg(test)]
mod tests {
    use raftbank_api::relay_problem::{Reason, RelayProblem};
    use std::time::Instant;

    use super::{KEPT_MAX, Refusals};
    use raftbank_api::relay_problem::RelayRefusal;

    fn refusal(reason: Reason) -> RelayRefusal {
        RelayRefusal::new(reason, "no")
    }

    #[test]
    fn repeats_are_counted_and_entries_are_bounded() {
        let now = Instant::now();
        let mut refusals = Refusals::default();
        for _ in 0..3 {
            refusals.add("n1", &refusal(Reason::Problem(RelayProblem::OtherCluster)), now);
        }
        refusals.add("n2\n", &refusal(Reason::Delisted), now);
        let shown = refusals.shown(now);
        assert_eq!((shown.len(), shown[0].times, shown[1].node.as_str()), (2, 3, "n2?"));
        refusals.forget("n1");
        assert_eq!(refusals.shown(now).len(), 1);
        for number in 0..100 {
            refusals.add(&format!("n{number}"), &refusal(Reason::Delisted), now);
        }
        let shown = refusals.shown(now);
        assert_eq!((shown.len(), shown[KEPT_MAX - 1].node.as_str()), (KEPT_MAX, "n99"));
    }
}

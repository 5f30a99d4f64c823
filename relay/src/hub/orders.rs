//! Fault orders that the other relays have not confirmed yet. Pure: time is handed in.
//!
//! Relays exchange whole sets of faults, and the newest set wins. A set from a relay that has not heard of an order would
//! undo that order. So the order is kept until the other relays hold it, and is applied again on top of any set that
//! arrives meanwhile.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use raftbank_api::{LinkCommand, PartitionCommand};

/// Most orders that are kept; the oldest goes.
const KEPT_MAX: usize = 256;
/// Bounds how long two relays with opposite orders can overrule each other.
const REPLAYS_MAX: u32 = 3;
/// By then the nodes have passed a published order on, or have dropped the relay that does not take it.
const CONFIRM_LIMIT: Duration = Duration::from_secs(10);

/// A change of the faults.
#[derive(Clone, Debug, PartialEq)]
pub enum Command {
    /// Of the partition.
    Partition(PartitionCommand),
    /// Of cuts, delay or loss.
    Link(LinkCommand),
}

#[derive(Debug)]
struct Order {
    command: Command,
    given: Instant,
    /// When the nodes were first told of it.
    published: Option<Instant>,
    replays: u32,
}

/// The unconfirmed orders, oldest first.
#[derive(Debug, Default)]
pub struct Orders {
    kept: VecDeque<Order>,
    /// The relay's faults have changed since the nodes were last told.
    is_unpublished: bool,
}

impl Orders {
    /// An operator's command has been applied at this relay.
    pub fn add(&mut self, command: Command, now: Instant) {
        if self.kept.len() == KEPT_MAX {
            self.kept.pop_front();
        }
        self.kept.push_back(Order { command, given: now, published: None, replays: 0 });
        self.is_unpublished = true;
    }

    /// Another relay's set has replaced the faults. Returns the commands to apply again, each with its original time.
    pub fn replay(&mut self, now: Instant) -> Vec<(Command, Instant)> {
        let is_recent = |published: Instant| now.saturating_duration_since(published) < CONFIRM_LIMIT;
        self.kept.retain(|order| order.replays < REPLAYS_MAX && order.published.is_none_or(is_recent));
        self.kept.iter_mut().for_each(|order| order.replays += 1);
        self.is_unpublished = !self.kept.is_empty();
        self.kept.iter().map(|order| (order.command.clone(), order.given)).collect()
    }

    /// The nodes have yet to be told of an order.
    pub fn is_unpublished(&self) -> bool {
        self.is_unpublished
    }

    /// The nodes have been told of all orders.
    pub fn published(&mut self, now: Instant) {
        self.kept.iter_mut().for_each(|order| _ = order.published.get_or_insert(now));
        self.is_unpublished = false;
    }

    /// The other relays hold the set that was published last.
    pub fn confirmed(&mut self) {
        if !self.is_unpublished {
            self.kept.clear();
        }
    }

    /// No order waits for confirmation.
    pub fn is_empty(&self) -> bool {
        self.kept.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLEAR: Command = Command::Link(LinkCommand::Clear);

    fn cleared(now: Instant) -> Orders {
        let mut orders = Orders::default();
        orders.add(CLEAR, now);
        orders
    }

    #[test]
    fn an_unpublished_order_is_kept_however_long_it_takes() {
        let now = Instant::now();
        let mut orders = cleared(now);
        orders.confirmed();
        assert_eq!(orders.replay(now + 100 * CONFIRM_LIMIT), [(CLEAR, now)]);
        assert!(orders.is_unpublished());
    }

    #[test]
    fn a_published_order_is_replayed_until_confirmed_within_bounds() {
        let now = Instant::now();
        let [mut confirmed, mut old, mut contested] = [(); 3].map(|()| cleared(now));
        [&mut confirmed, &mut old, &mut contested].into_iter().for_each(|orders| orders.published(now));
        confirmed.confirmed();
        assert_eq!(confirmed.replay(now), []);
        assert_eq!(old.replay(now + CONFIRM_LIMIT), []);
        assert_eq!([(); 5].map(|()| contested.replay(now).len()), [1, 1, 1, 0, 0]);
        assert!(!contested.is_unpublished());
    }
}

//! Fault commands that the other relays have not confirmed yet. Pure: the caller supplies the time.
//!
//! Relays exchange whole fault sets, and the newest set wins. A set from a relay that has not seen a command would undo
//! it. So each command is kept until the other relays confirm it, and is reapplied on top of any set that arrives
//! meanwhile.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use raftbank_api::{LinkCommand, PartitionCommand};

/// Maximum number of commands kept. The oldest is evicted.
const ENTRIES_MAX: usize = 256;
/// Limits how long two relays with conflicting commands can override each other.
const REPLAYS_MAX: u32 = 3;
/// By then the nodes have passed a published command on, or have disconnected from the relay that does not accept it.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(10);

/// A command that changes the faults.
#[derive(Clone, Debug, PartialEq)]
pub enum FaultCommand {
    /// Changes the partition.
    Partition(PartitionCommand),
    /// Changes cuts, delay or loss.
    Link(LinkCommand),
}

#[derive(Debug)]
struct UnconfirmedEntry {
    command: FaultCommand,
    issued: Instant,
    /// When the command was first sent to the nodes.
    published: Option<Instant>,
    replays: u32,
}

/// The unconfirmed commands, oldest first.
#[derive(Debug, Default)]
pub struct Unconfirmed {
    entries: VecDeque<UnconfirmedEntry>,
    /// Whether the faults have changed since they were last sent to the nodes.
    is_unpublished: bool,
}

impl Unconfirmed {
    /// Records a command that was applied at this relay.
    pub fn add(&mut self, command: FaultCommand, now: Instant) {
        if self.entries.len() == ENTRIES_MAX {
            self.entries.pop_front();
        }
        self.entries.push_back(UnconfirmedEntry { command, issued: now, published: None, replays: 0 });
        self.is_unpublished = true;
    }

    /// Returns the commands to reapply after another relay's set has replaced the faults, each with its original time.
    pub fn replay(&mut self, now: Instant) -> Vec<(FaultCommand, Instant)> {
        let is_recent = |published: Instant| now.saturating_duration_since(published) < CONFIRM_TIMEOUT;
        self.entries.retain(|entry| entry.replays < REPLAYS_MAX && entry.published.is_none_or(is_recent));
        for entry in &mut self.entries {
            entry.replays += 1;
        }
        self.is_unpublished = !self.entries.is_empty();
        self.entries.iter().map(|entry| (entry.command.clone(), entry.issued)).collect()
    }

    /// Whether a command has yet to be sent to the nodes.
    pub fn is_unpublished(&self) -> bool {
        self.is_unpublished
    }

    /// Marks all commands as sent to the nodes.
    pub fn published(&mut self, now: Instant) {
        for entry in &mut self.entries {
            _ = entry.published.get_or_insert(now);
        }
        self.is_unpublished = false;
    }

    /// Records that the other relays hold the last published set.
    pub fn confirmed(&mut self) {
        if !self.is_unpublished {
            self.entries.clear();
        }
    }

    /// Whether no command awaits confirmation.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLEAR: FaultCommand = FaultCommand::Link(LinkCommand::Clear);

    fn cleared(now: Instant) -> Unconfirmed {
        let mut commands = Unconfirmed::default();
        commands.add(CLEAR, now);
        commands
    }

    #[test]
    fn an_unpublished_command_is_kept_indefinitely() {
        let now = Instant::now();
        let mut commands = cleared(now);
        commands.confirmed();
        assert_eq!(commands.replay(now + 100 * CONFIRM_TIMEOUT), [(CLEAR, now)]);
        assert!(commands.is_unpublished());
    }

    #[test]
    fn a_published_command_is_replayed_until_confirmed_within_limits() {
        let now = Instant::now();
        let [mut confirmed, mut old, mut contested] = [(); 3].map(|()| cleared(now));
        for commands in [&mut confirmed, &mut old, &mut contested] {
            commands.published(now);
        }
        confirmed.confirmed();
        assert_eq!(confirmed.replay(now), []);
        assert_eq!(old.replay(now + CONFIRM_TIMEOUT), []);
        assert_eq!([(); 5].map(|()| contested.replay(now).len()), [1, 1, 1, 0, 0]);
        assert!(!contested.is_unpublished());
    }
}

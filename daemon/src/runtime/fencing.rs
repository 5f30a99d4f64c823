//! Performs the node's decisions about copies and forks: stores them, and keeps the relays informed.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use raftbank_api::relay_problem::{Reason, RelayRefusal};
use raftbank_node::{Event, Fork, Node};
use raftbank_service::Failure;
use raftbank_wire::link::LinkEvent;
use raftbank_wire::paths::Paths;

use crate::data_dir::{fence_flag, fork_flag};
use crate::random;

/// How long a relay may take the last frames of a lost connection for a sign of life.
const LAST_FRAMES: Duration = Duration::from_secs(2);
/// While one relay flaps, a half-open connection to another can outlive many process numbers.
const FORMER_NUMBERS_MAX: usize = 256;

/// What the data directory and the relays have been told.
pub struct Fencing {
    data_dir: PathBuf,
    process: ProcessNumber,
    is_incumbent: bool,
    is_fenced: bool,
    fork: Option<Fork>,
}

/// The random number that distinguishes this process from a duplicate.
struct ProcessNumber {
    current: u64,
    /// The earlier numbers, newest first, each with the time at which a relay first named it afterwards.
    former: VecDeque<(u64, Option<Instant>)>,
}

impl ProcessNumber {
    /// Returns whether the process that a relay names is another one.
    fn is_other(&mut self, named: u64, now: Instant) -> bool {
        match self.former.iter_mut().find(|(former, _)| *former == named) {
            // Either this process's own half-open connection, or the original whose memory this one has.
            Some((_, named_at)) => now >= *named_at.get_or_insert(now) + LAST_FRAMES,
            None => named != self.current,
        }
    }

    fn replace(&mut self, number: u64) {
        self.former.push_front((self.current, None));
        self.former.truncate(FORMER_NUMBERS_MAX);
        self.current = number;
    }
}

impl Fencing {
    /// Applies a stored fence and fork. Call it before any relay is dialled.
    pub fn open(data_dir: &Path, node: &mut Node, paths: &Paths) -> Result<Self, Failure> {
        if let Some(fence) = fence_flag::read(data_dir)? {
            paths.fence(fence.cause);
            node.set_fence(fence);
        }
        let fork = fork_flag::read(data_dir)?;
        if let Some(fork) = &fork {
            node.set_fork(fork.clone());
        }
        let process = ProcessNumber { current: random::number()?, former: VecDeque::new() };
        let is_fenced = node.fence().is_some();
        Ok(Self { data_dir: data_dir.to_owned(), process, is_incumbent: false, is_fenced, fork })
    }

    /// Runs after each step of the node.
    pub fn update(&mut self, node: &Node, paths: &Paths) -> Result<(), Failure> {
        if self.is_incumbent != node.is_incumbent() {
            self.is_incumbent = node.is_incumbent();
            paths.set_incumbent(self.is_incumbent.then_some(self.process.current));
        }
        if !self.is_fenced
            && let Some(fence) = node.fence()
        {
            self.is_fenced = true;
            paths.fence(fence.cause);
            // This blocks the event loop once, when the cluster no longer waits for it.
            fence_flag::write(&self.data_dir, fence)?;
        }
        if let Some(fork) = node.fork().filter(|fork| Some(*fork) != self.fork.as_ref()) {
            // This blocks it for one sync for each member on the other side.
            fork_flag::write(&self.data_dir, fork)?;
            self.fork = Some(fork.clone());
        }
        Ok(())
    }

    /// Draws a new number, because a clone that includes memory has the original's, and begins by losing a link.
    pub fn link_lost(&mut self, paths: &Paths) -> Result<(), Failure> {
        self.process.replace(random::number()?);
        self.is_incumbent &= paths.is_linked();
        paths.set_incumbent(self.is_incumbent.then_some(self.process.current));
        Ok(())
    }

    /// Returns what a link's event says about processes that the relay keeps out. A refusal in favour of another process
    /// gets another reason, so that the link is not taken for a second route of this one.
    pub fn inspect(&mut self, event: &mut LinkEvent) -> Option<Event> {
        match event {
            LinkEvent::Fenced(node) => Some(Event::Fenced(node.clone())),
            LinkEvent::OtherVersion(version) => Some(Event::OtherVersion(*version)),
            LinkEvent::Refused(reason) => {
                let Reason::SecondConnection(Some(incumbent)) = reason.reason.clone() else { return None };
                if !self.process.is_other(incumbent.process, Instant::now()) {
                    return None;
                }
                let message = format!("another process serves as this node, at {}", incumbent.address);
                *reason = RelayRefusal::new(Reason::Other, message);
                Some(Event::Incumbent(incumbent))
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Instant, LAST_FRAMES, ProcessNumber, VecDeque};

    #[test]
    fn former_number_is_another_process_only_if_it_stays_alive() {
        let start = Instant::now();
        let mut process = ProcessNumber { current: 1, former: VecDeque::new() };
        assert!(!process.is_other(1, start));
        assert!(process.is_other(9, start));
        process.replace(3);
        process.replace(2);
        let much_later = start + 100 * LAST_FRAMES;
        assert!(!process.is_other(1, much_later), "the last frames of its own connection may arrive at any time");
        assert!(process.is_other(1, much_later + LAST_FRAMES));
        assert!(!process.is_other(2, much_later + LAST_FRAMES));
    }
}

//! Performs the node's decisions about copies of a member: stores its fence, and keeps the relays informed.

use std::path::{Path, PathBuf};

use raftbank_api::fencing::Incumbent;
use raftbank_node::{Event, Node};
use raftbank_service::Failure;
use raftbank_wire::link::LinkEvent;
use raftbank_wire::paths::Paths;

use crate::data_dir::fence_flag;
use crate::random;

/// What the data directory and the relays have been told.
pub struct Fencing {
    data_dir: PathBuf,
    /// Distinguishes this process from a duplicate.
    process: u64,
    is_incumbent: bool,
    is_fenced: bool,
}

impl Fencing {
    /// Applies a stored fence. Call it before any relay is dialled.
    pub fn open(data_dir: &Path, node: &mut Node, paths: &Paths) -> Result<Self, Failure> {
        if let Some(fence) = fence_flag::read(data_dir)? {
            paths.fence(fence.cause);
            node.set_fence(fence);
        }
        let is_fenced = node.fence().is_some();
        Ok(Self { data_dir: data_dir.to_owned(), process: random::number()?, is_incumbent: false, is_fenced })
    }

    /// Runs after each step of the node.
    pub fn update(&mut self, node: &Node, paths: &Paths) -> Result<(), Failure> {
        if self.is_incumbent != node.is_incumbent() {
            self.is_incumbent = node.is_incumbent();
            paths.set_incumbent(self.is_incumbent.then_some(self.process));
        }
        if let Some(fence) = node.fence().filter(|_| !self.is_fenced) {
            self.is_fenced = true;
            paths.fence(fence.cause);
            // This blocks the event loop once, when the cluster no longer waits for it.
            fence_flag::write(&self.data_dir, fence)?;
        }
        Ok(())
    }

    /// Returns what a link's event says about copies. A refusal in favour of another process is reworded, so that the
    /// link is not taken for a second route of this one.
    pub fn inspect(&self, event: &mut LinkEvent) -> Option<Event> {
        match event {
            LinkEvent::Fenced(node) => Some(Event::Fenced(node.clone())),
            LinkEvent::Refused(reason) => {
                let incumbent = Incumbent::announced(reason).filter(|incumbent| incumbent.process != self.process)?;
                *reason = format!("another process serves as this node, at {}", incumbent.address);
                Some(Event::Incumbent(incumbent))
            }
            _ => None,
        }
    }
}

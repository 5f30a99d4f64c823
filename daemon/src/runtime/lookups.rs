//! Serves the node's lookups in the index. Most end at the filters, on the node's own thread.

use std::sync::mpsc::{self, Sender};

use raftbank_index::Index;
use raftbank_ledger::Fetched;
use raftbank_node::{Event, Lookup};
use raftbank_store::{StoreError, of_index};

use super::WorkerEvent;

/// Longer lookups go to a thread even if the filters would settle them, to leave the node's thread to execution.
const INLINE_IDS_MAX: usize = 512;

/// Runs the node's index lookups.
pub struct Lookups {
    index: Index,
    /// The archived height last reported to the node.
    archived: Option<u64>,
    /// The node bounds both queues. Blocks have a thread of their own, so that they never wait for clients' reads.
    urgent: Sender<Lookup>,
    other: Sender<Lookup>,
}

impl Lookups {
    /// Starts the threads, which end when this is dropped.
    pub fn start(index: Index, to_loop: &tokio::sync::mpsc::Sender<WorkerEvent>) -> std::io::Result<Self> {
        let start = |name: &str| {
            let (jobs, queue) = mpsc::channel();
            let index = index.clone();
            let to_loop = to_loop.clone();
            let thread = std::thread::Builder::new().name(name.to_owned()).spawn(move || {
                for Lookup { job, ids, .. } in queue {
                    let view = index.view();
                    let fetched = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
                        view.fetch(ids, view.archived().unwrap_or(0))
                    }));
                    let panicked = |_| Err(raftbank_index::Error::Corrupt("a lookup panicked".to_owned()));
                    let event = match fetched.unwrap_or_else(panicked) {
                        Ok(fetched) => WorkerEvent::Node(Event::Fetched { job, fetched }),
                        Err(error) => WorkerEvent::ReadFailed(of_index(error)),
                    };
                    drop(view);
                    // The receiver is gone once the node has stopped.
                    let _ = to_loop.blocking_send(event);
                }
            });
            thread.map(|_| jobs)
        };
        Ok(Self { urgent: start("lookup-blocks")?, other: start("lookup-clients")?, archived: None, index })
    }

    /// Returns the result at once if it needs no disk read. Otherwise it arrives as a [`WorkerEvent`].
    pub fn lookup(&self, lookup: Lookup) -> Option<Event> {
        if lookup.ids.len() <= INLINE_IDS_MAX
            && let view = self.index.view()
            && !view.may_contain(&lookup.ids)
        {
            let fetched = Fetched { as_of: view.archived().unwrap_or(0), asked: lookup.ids, ..Fetched::default() };
            return Some(Event::Fetched { job: lookup.job, fetched });
        }
        // The threads outlive this.
        let _ = if lookup.is_urgent { &self.urgent } else { &self.other }.send(lookup);
        None
    }

    /// Returns an event if the index has flushed since the last call.
    ///
    /// # Errors
    /// The index has stopped.
    pub fn flushed(&mut self) -> Result<Option<Event>, StoreError> {
        let archived = self.index.archived().map_err(of_index)?;
        if archived == self.archived {
            return Ok(None);
        }
        self.archived = archived;
        Ok(archived.map(|height| Event::Archived { height }))
    }
}

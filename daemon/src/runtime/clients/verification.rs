//! Serves `bankctl verify`. At a damaged sealed range it waits for the repair and continues, but still reports the damage.

use std::cell::Cell;
use std::time::Duration;

use raftbank_api::{FailKind, NODE_KEEPS_RUNNING, NodeReply, VerifiedReply};
use raftbank_query::{Error, Sink};
use raftbank_store::{SledReader, StoreError};

use super::response::{Response, failed};
use crate::runtime::WorkerEvent;
use crate::runtime::repair::Obstacle;
use crate::runtime::scrub::Scrubber;
use crate::verify::{self, ExpectedCheckpoint};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) fn run(
    reader: &SledReader,
    scrubber: &Scrubber,
    against: Option<&ExpectedCheckpoint>,
    client: &impl Sink,
) -> Result<Response, Error> {
    let position = Cell::new((0, 1));
    let mut progress = |done, total| {
        position.set((done, total));
        client.send(&NodeReply::Progress { done, total });
        !client.is_closed()
    };
    let keep_alive = progress;
    let mut damage = None;
    let mut unrepaired = None;
    let mut await_repair = |record: u64, error: StoreError| {
        let StoreError::Corrupt { what, .. } = &error else { return Err(error) };
        if record >= reader.sealed_records() {
            return Err(error);
        }
        damage.get_or_insert_with(|| what.clone());
        loop {
            std::thread::sleep(POLL_INTERVAL);
            let (done, total) = position.get();
            let is_wanted = keep_alive(done, total);
            let is_damaged = reader.damage().iter().any(|damage| damage.records.contains(&record));
            unrepaired = Some(match scrubber.obstacle() {
                _ if !is_wanted => String::new(),
                _ if !is_damaged => return Ok(()),
                None => continue,
                Some(Obstacle::Postponed(why)) => {
                    format!("{what}. It is not repaired yet: {why}. {NODE_KEEPS_RUNNING}")
                }
                Some(Obstacle::Fatal(why)) => why,
            });
            return Err(error);
        }
    };
    let report = verify::chain_with_recovery(reader, against, &mut progress, &mut await_repair);
    // The scrub's thread decides whether the node must stop.
    if let Some(problem) = unrepaired {
        return Ok(Response { last: Some(failed(FailKind::Corruption, "corruption", problem)), failure: None });
    }
    let report = report.map_err(|error| Error::Storage(Box::new(error)))?.ok_or(Error::Disconnected)?;
    // The client's checkpoint may be forged, so a mismatch with it is no reason to stop this node.
    let corruption = report.problem.clone().filter(|_| !report.contradicted);
    let repaired =
        |what| format!("{what}. It was repaired from the index, and the chain verifies. {NODE_KEEPS_RUNNING}");
    let problem = report.problem.or(damage.map(repaired));
    let reply = NodeReply::Verified(VerifiedReply {
        ok: problem.is_none(),
        height: report.height,
        head: report.head.0,
        blocks: report.blocks,
        transactions: report.transactions,
        uncommitted: report.uncommitted,
        problem,
    });
    Ok(Response { last: Some(reply), failure: corruption.map(WorkerEvent::Corrupt) })
}

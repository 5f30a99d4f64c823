//! Serves `bankctl verify`. It reports damage even if the node has repaired it on the way.

use raftbank_api::{FailKind, NodeReply, VerifiedReply};
use raftbank_query::{Error, Sink};
use raftbank_store::{SledReader, is_index_corrupt};

use super::background::ClientSink;
use super::response::{Response, failed};
use crate::runtime::WorkerEvent;
use crate::runtime::scrub::Scrubber;
use crate::runtime::verification::{self, Verdict};
use crate::verify::ExpectedCheckpoint;

pub(super) fn run(
    reader: &SledReader,
    scrubber: &Scrubber,
    against: Option<&ExpectedCheckpoint>,
    client: &ClientSink<'_>,
) -> Result<Response, Error> {
    let progress = |done, total| {
        client.send(&NodeReply::Progress { done, total });
        !client.is_closed()
    };
    let verdict = match verification::run(reader, scrubber, against, &progress, &|| client.step()) {
        Err(error) if is_index_corrupt(&error) => {
            let reply = failed(FailKind::Corruption, "corruption", error.to_string());
            return Ok(Response { last: Some(reply), failure: Some(WorkerEvent::ReadFailed(error)) });
        }
        verdict => verdict.map_err(|error| Error::Storage(Box::new(error)))?,
    };
    let (report, damage) = match verdict {
        Verdict::Finished { report, repaired } => (report, repaired),
        Verdict::Unrepaired(problem) => {
            return Ok(Response { last: Some(failed(FailKind::Corruption, "corruption", problem)), failure: None });
        }
        Verdict::Cancelled => return Err(Error::Disconnected),
    };
    // The client's checkpoint may be forged, so a mismatch with it is no reason to stop this node.
    let corruption = if report.contradicted { None } else { report.problem.clone() };
    let repaired = |what| {
        format!("{what}. It was repaired from the index, and the chain verifies. {}", verification::NODE_KEEPS_RUNNING)
    };
    let is_repaired = report.problem.is_none() && damage.is_some();
    let problem = report.problem.or(damage.map(repaired));
    let reply = NodeReply::Verified(VerifiedReply {
        ok: problem.is_none(),
        height: report.height,
        head: report.head.0,
        blocks: report.blocks,
        transactions: report.transactions,
        uncommitted: report.uncommitted,
        problem,
        is_repaired,
    });
    Ok(Response { last: Some(reply), failure: corruption.map(WorkerEvent::Corrupt) })
}

//! `--restore`: creates a data directory from a backup. The node becomes the only member of a cluster with a new
//! identity, because the restored chain may lack blocks that the old members have signed.

mod drill;
mod dropped;
mod plan;
mod refusal;
mod replay;
mod report;
mod tokens;

use std::path::Path;

use raftbank_service::{EXIT_DISK, Failure};

pub use self::drill::drill;
use self::dropped::Dropped;
use self::plan::Plan;
use self::replay::replay;
use self::report::Restored;
use crate::args::Args;
use crate::config::Config;
use crate::offline::staging;
use crate::offline::takeover::Takeover;

/// Restores the backup in `dir`. Creates the node's key if it has none.
pub fn restore(args: &Args, config: &Config, dir: &Path) -> Result<Restored, Failure> {
    for input in args.from.as_deref().into_iter().chain([dir]) {
        staging::check_outside(&config.node.data_dir, "restoring", input)?;
    }
    staging::create(&config.node.data_dir, "restoring", |staged| {
        staging::begin(staged)?;
        let takeover = Takeover::prepare(config)?;
        let (writer, replayed) = replay(config, staged, Plan::new(args, dir)?, Dropped::in_dir(staged))?;
        Ok(Restored { replayed, cluster: takeover.finish(writer)? })
    })
    .map_err(|failure| match failure {
        // The usual advice is for a node that runs.
        Failure::Io { what, source, .. } if source.kind() == std::io::ErrorKind::StorageFull => {
            let text = format!("nothing was restored: {what}: {source}. Free some space and run this again");
            Failure::Other { exit_code: EXIT_DISK, text }
        }
        other => other,
    })
}

//! `--restore`: takes the chain from a backup.

mod drill;
mod dropped;
mod plan;
mod refusal;
mod replay;
mod report;
mod tokens;

use std::path::Path;

use raftbank_service::Failure;

pub use self::drill::drill;
use self::dropped::Dropped;
use self::plan::Plan;
use self::replay::replay;
use crate::args::Args;
use crate::config::Config;
use crate::offline::create::Taken;

/// Executes the backup in `dir` into the directory `new`.
pub fn take(args: &Args, config: &Config, dir: &Path, new: &Path) -> Result<Taken, Failure> {
    let (writer, replayed) = replay(config, new, Plan::new(args, dir)?, Dropped::in_dir(new))?;
    let data_dir = &config.node.data_dir;
    let json = replayed.json(Some(data_dir));
    Ok(Taken { writer: Some(writer), text: replayed.restored(data_dir), json, ..Taken::default() })
}

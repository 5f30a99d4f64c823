//! The one way to make a data directory: take a chain from a source, check it, and choose an [`identity`].
//!
//! The source writes its chain into the [`staging`] area, where nothing depends on it. Then the job's record says that
//! the files are moving, and they replace those of the data directory. A repeated command starts over before that
//! record, and only finishes the move after it. So a job never chooses two identities, and never deletes old data.

pub mod admission;
pub mod earlier_use;
mod identity;
mod old_relays;
pub mod staging;
mod takeover;

use std::path::Path;

use raftbank_ledger::Hash;
use raftbank_member::data_dir::{BEFORE_REFOUNDING, contents};
use raftbank_member::history;
use raftbank_member::job::{Job, Made, Source, Stage, Task, TaskKind};
use raftbank_proofs::Join;
use raftbank_service::disk::lacks_inodes;
use raftbank_service::{EXIT_DISK, Failure, output};
use raftbank_store::{SledStore, ViewFiles};
use serde_json::Value;

use self::identity::Identity;
use self::staging::Staging;
use self::takeover::Takeover;
use super::chain_writer::ChainWriter;
use crate::config::Config;
use crate::data_dir::owner::DataOwner;
use crate::failure::of_store;

/// What a source has put into the staging area.
#[derive(Default)]
pub struct Taken {
    /// The chain, unless the directory is closed already.
    pub writer: Option<ChainWriter>,
    /// The hash of block 0 and the join file, if the source names the member.
    pub membership: Option<(Hash, Option<Join>)>,
    /// The evidence that this member has run before. The source need not write anything then.
    pub earlier_use: Option<String>,
    /// Keeps the node from starting on the old data, if the source has read that.
    pub old_files: Option<ViewFiles>,
    /// The report for people.
    pub text: String,
    /// The report for programs.
    pub json: Value,
}

/// Who runs the job.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Caller {
    Operator,
    /// `bankctl cluster`, which has written the job's record, and gives its own advice.
    Bankctl,
}

/// Makes the node's data directory from what `take` writes, or finishes an interrupted job. `inputs` are the files that
/// `take` reads.
pub fn member(
    config: &Config,
    source: Source,
    caller: Caller,
    inputs: &[&Path],
    take: impl FnOnce(&Staging) -> Result<Taken, Failure>,
) -> Result<Made, Failure> {
    let dir = &config.node.data_dir;
    let run = || {
        // Not even the staging area is created in a directory that this job may not replace.
        if source != Source::OwnData && !Job::path(dir).exists() && contents(dir).is_ok_and(|found| !found.is_empty()) {
            return Err(not_empty(dir));
        }
        let staging = Staging::open(dir, inputs)?;
        let mut job = staging.job(source, caller)?;
        let mut guard = None;
        if matches!(job.stage, Stage::Building) {
            let built = build(config, &staging, &job, take);
            let (made, taken) = built.inspect_err(|_| staging.abandon())?;
            let locked = if taken.old_files.is_none() { SledStore::lock(dir) } else { Ok(None) };
            let lock = locked.map_err(of_store).inspect_err(|_| staging.abandon())?;
            job.stage = Stage::Swapping(made);
            staging.record(&job)?;
            // The node tries again when it starts.
            if let Some((genesis, join)) = &taken.membership
                && let Err(warning) = history::record(&config.node, *genesis, join.as_ref())
            {
                output::note(format_args!("warning: {warning}"));
            }
            guard = Some((lock, taken.old_files));
        }
        let made = finish(config, &staging, job);
        drop(guard);
        made
    };
    run().map_err(|failure: Failure| failure.at("node.data_dir", dir))
}

/// Completes the new directory in the staging area.
fn build(
    config: &Config,
    staging: &Staging,
    job: &Job,
    take: impl FnOnce(&Staging) -> Result<Taken, Failure>,
) -> Result<(Made, Taken), Failure> {
    let dir = &config.node.data_dir;
    let has_old_data = !contents(dir).map_err(Failure::io(format!("listing {}", dir.display())))?.is_empty();
    let old_suffix = match (&job.task, job.source) {
        _ if !has_old_data => None,
        (Some(Task { replaces: true, .. }), _) => Some(staging.free_suffix()),
        (_, Source::OwnData) => Some(BEFORE_REFOUNDING.to_owned()),
        _ => return Err(not_empty(dir)),
    };
    staging.begin(job)?;
    let takeover = Takeover::prepare(config)?;
    let mut taken = take(staging).map_err(|failure| without_advice_for_nodes(failure, dir))?;
    let mut made = Made { text: taken.text.clone(), json: taken.json.take(), old_suffix, ..Made::default() };
    match identity::choose(job.source, taken.earlier_use.is_some()) {
        Identity::Kept => history::check_writable(&config.node)?,
        Identity::New => takeover.finish(taken.writer.take().expect("such a source has a chain"), &mut made)?,
        Identity::Forfeited => return Err(earlier_use::refusal(config, &taken.earlier_use.unwrap_or_default())),
    }
    let owner = if job.source == Source::OwnData { DataOwner::of(dir) } else { DataOwner::of_new(dir) };
    owner.hand_over(&staging.new_dir())?;
    if job.source != Source::OwnData {
        staging.adopt_volume(owner)?;
    }
    Ok((made, taken))
}

/// Moves the files into place.
fn finish(config: &Config, staging: &Staging, job: Job) -> Result<Made, Failure> {
    let (Stage::Swapping(mut made) | Stage::Made(mut made)) = job.stage else { unreachable!("it was built") };
    if let (Some(Task { kind: TaskKind::Recover(_), .. }), Some(recovery)) = (&job.task, &made.recovery) {
        let file = history::recovery_file(&config.node);
        history::record_recovery(&config.node, recovery).map_err(Failure::io(format!("writing {}", file.display())))?;
    }
    made.old_data = staging.swap(made.old_suffix.as_deref())?;
    if job.task.is_some() {
        staging.record(&Job { stage: Stage::Made(made.clone()), ..job })?;
        return Ok(made);
    }
    staging.remove()?;
    made.text.extend(made.old_data.iter().map(|old| format!("\nthe old data is kept in {}", old.display())));
    if made.recovery.is_some() {
        made.text += &takeover::next_steps(config);
    }
    Ok(made)
}

/// Fails if the data directory waits for its ledger.
pub fn refuse_unfinished(dir: &Path) -> Result<(), Failure> {
    // Whoever needs the directory reports why it cannot be read.
    let job = Job::read(dir).ok().flatten().filter(|job| job.blocks(dir));
    job.map_or(Ok(()), |job| Err(unfinished(&job, dir)))
}

fn unfinished(job: &Job, dir: &Path) -> Failure {
    Failure::Usage(format!("{}: {}", job.problem(), job.remedy(dir)))
}

fn not_empty(dir: &Path) -> Failure {
    Failure::Usage(format!(
        "{} is not empty, and a data directory is never overwritten: stop its node and move it aside, or change \
         node.data_dir",
        dir.display()
    ))
}

/// The usual advice for a full disk is for a node that runs.
fn without_advice_for_nodes(failure: Failure, dir: &Path) -> Failure {
    match failure {
        Failure::Io { what, source, .. } if source.kind() == std::io::ErrorKind::StorageFull => {
            let remedy = if lacks_inodes(dir) {
                "There are no inodes left (df -i). Remove some files"
            } else {
                "Free some space"
            };
            let text = format!("nothing was changed: {what}: {source}. {remedy} and run this again");
            Failure::Other { exit_code: EXIT_DISK, text }
        }
        other => other,
    }
}

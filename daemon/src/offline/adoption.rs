//! Builds a data directory from the sealed files of another one: for a join or a restore with `--from`, and for
//! `--refound`.

use std::path::Path;

use raftbank_service::Failure;
use raftbank_store::{Adopted, AdoptionError, AdoptionStep, Donor, Meta, SledStore};

use super::progress::ProgressLine;
use crate::config::Config;
use crate::data_dir::owner::DataOwner;
use crate::data_dir::unverified;
use crate::failure::of_store;

/// Describes a copy of another member's files, for the data directory of this node.
pub fn donor<'a>(config: &Config, dir: &'a Path) -> Donor<'a> {
    let uid = DataOwner::of(&config.node.data_dir).uid();
    Donor { dir, index: None, is_own: false, height_max: u64::MAX, uid }
}

/// Adopts the files into a staging area, shows the progress, and has the node verify them after its start. For
/// `None`, see [`SledStore::adopt`].
pub fn run(staged: &Path, config: &Config, meta: &Meta, donor: Donor<'_>) -> Result<Option<Adopted>, Failure> {
    let mut line = None::<(AdoptionStep, ProgressLine)>;
    let mut show = |step, done, total| {
        let (verb, unit, scale) = match step {
            AdoptionStep::Files => ("compared the checksums of", "MiB", 1 << 20),
            AdoptionStep::Blocks => ("checked the copy's index against", "blocks", 1),
        };
        line.take_if(|(shown, _)| *shown != step);
        let (_, line) = line.get_or_insert_with(|| (step, ProgressLine::counting(verb, unit, Some(total / scale))));
        line.set(done / scale);
        true
    };
    let adopted = SledStore::adopt(staged, meta, donor, config.storage.limits(), &mut show);
    let adopted = adopted.map_err(|error| match error {
        AdoptionError::Store(error) => of_store(error),
        error if donor.is_own => Failure::Corrupt(error.to_string()),
        AdoptionError::Damaged(why) => Failure::Corrupt(format!(
            "cannot use the copy in {}: {why}. Repeat the rsync with --checksum and --delete, or repeat this command without \
             --from. If a fresh copy fails in the same way, run `bankctl verify` on the member that it came from",
            donor.dir.display()
        )),
        error => refusal(donor.dir, &error.to_string()),
    })?;
    if adopted.is_some() {
        unverified::set(staged)?;
    }
    Ok(adopted)
}

/// The error for a copy that is intact, but not the right one.
pub fn refusal(copy: &Path, why: &str) -> Failure {
    Failure::Usage(format!("cannot use the copy in {}: {why}", copy.display()))
}

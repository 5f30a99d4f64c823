//! `--repair`: reads every sealed range of a stopped node, and rewrites the damaged ones from its index.

use raftbank_api::stored_flags::CorruptionCause;
use raftbank_service::{Failure, output};
use raftbank_store::{
    Damage, Expected, Reader, ScrubPosition, SledReader, SledStore, Store, StoreError, is_index_corrupt,
};

use super::progress::{self, ProgressLine};
use crate::config::Config;
use crate::config::genesis::GenesisBlock;
use crate::data_dir::corruption_flag;
use crate::data_dir::owner::DataOwner;
use crate::failure::of_store;
use crate::format::grouped;

/// Fails unless there is something to repair. The usual advice for a missing data directory would do harm here.
pub fn require_data(config: &Config) -> Result<(), Failure> {
    let dir = &config.node.data_dir;
    if !SledStore::is_vacant(dir).map_err(of_store)? {
        return Ok(());
    }
    Err(Failure::Usage(format!(
        "there is no data directory to repair at {}. For one of several nodes on this machine, `bankctl --node NAME \
         doctor` prints the right command",
        dir.display()
    )))
}

/// Repairs the data directory, clears a corruption flag that this resolves, and returns the summary.
pub fn run(config: &Config, genesis: &GenesisBlock) -> Result<String, Failure> {
    let dir = &config.node.data_dir;
    let flag = corruption_flag::read(dir)?;
    // A damaged record may be in a sealed range, so it is worth a try. If it is in the active range, the store does not
    // open.
    if let Some(reason) = &flag
        && CorruptionCause::of(reason) == CorruptionCause::Other
    {
        return Err(Failure::Corrupt(format!(
            "nothing was changed: --repair only rewrites sealed log ranges, but this node stopped for another reason: \
             {reason}"
        )));
    }
    let summary = match in_place(config, || repair(config, genesis))? {
        0 => "All sealed log ranges are intact.".to_owned(),
        records => format!("Rewrote {} log records from the index. Check this disk for faults.", grouped(records)),
    };
    if flag.is_some() {
        corruption_flag::clear(dir).map_err(Failure::io(format!("cannot clear the flag in {}", dir.display())))?;
    }
    Ok(format!("{summary} You can start the node."))
}

/// Runs `work`, which opens the store, and gives what it has written to the owner of the data directory.
pub(super) fn in_place<T>(config: &Config, work: impl FnOnce() -> Result<T, StoreError>) -> Result<T, Failure> {
    let dir = &config.node.data_dir;
    let owner = DataOwner::of(dir);
    let error = match work() {
        Ok(result) => return owner.hand_over_contents(dir).map(|()| result),
        Err(error) => error,
    };
    let is_refusal = matches!(
        error,
        StoreError::InUse { .. } | StoreError::Mismatch { .. } | StoreError::Format { .. } | StoreError::Missing { .. }
    );
    // After any other error, the store may have written files.
    if !is_refusal && let Err(failure) = owner.hand_over_contents(dir) {
        output::note(format_args!("warning: {failure}"));
    }
    Err(of_store(error))
}

/// Returns the number of records that were rewritten.
fn repair(config: &Config, genesis: &GenesisBlock) -> Result<u64, StoreError> {
    let expected = Expected { cluster_id: genesis.cluster_id, node: config.node.id.clone() };
    let limits = config.storage.limits();
    let (store, reader, opened) =
        SledStore::open_watched(&config.node.data_dir, &expected, limits, progress::of_opening())?;
    for note in &opened.notes {
        output::note(format_args!("warning: {note}"));
    }
    drop(opened);
    let mut progress = ProgressLine::new("checked", Some(reader.applied().1));
    let mut blocks = 0;
    let mut next = 0;
    while let Err(error) = reader.each_stored(next, &mut |record| {
        next = record.index + 1;
        blocks += u64::from(record.entry.is_some());
        progress.set(blocks);
        true
    }) {
        next = reader.damage().iter().find(|damage| damage.records.contains(&next)).ok_or(error)?.records.end;
    }
    drop(progress);
    let rewritten = rewrite_damaged(&reader, limits.range_bytes)?;
    store.close()?;
    Ok(rewritten)
}

/// Compares all sealed files with their checksums, and rewrites the damaged ranges. The next opening of the store
/// rebuilds a damaged index segment.
pub(super) fn sealed_files(config: &Config, genesis: &GenesisBlock) -> Result<(), StoreError> {
    let expected = Expected { cluster_id: genesis.cluster_id, node: config.node.id.clone() };
    let (store, reader, _) = SledStore::open(&config.node.data_dir, &expected)?;
    let mut progress = ProgressLine::counting("searched", "MiB for damage", None);
    let mut bytes = 0;
    let mut pace = |read| {
        bytes += read;
        progress.set(bytes >> 20);
        true
    };
    let mut position = ScrubPosition::default();
    while let Err(error) = reader.scrub_from(position, &mut |reached| position = reached, &mut pace) {
        match error {
            // The range is marked now, so the next round skips it.
            StoreError::Corrupt { .. } => {}
            error if is_index_corrupt(&error) => break,
            error => return Err(error),
        }
    }
    drop(progress);
    rewrite_damaged(&reader, config.storage.range_bytes)?;
    store.close()
}

fn rewrite_damaged(reader: &SledReader, range_bytes: u64) -> Result<u64, StoreError> {
    let mut rewritten = 0;
    let mut repaired_from = u64::MAX;
    while let Some(Damage { records, cause }) = reader.repair_next(range_bytes, &mut |_| true)? {
        // Repairs go from new to old, so this range was intact a moment ago.
        if records.start >= repaired_from {
            let what = "the disk damages files as fast as they are repaired".to_owned();
            return Err(StoreError::Io { what, source: std::io::Error::other(cause) });
        }
        output::note(format_args!("repaired records {} to {}. The cause: {cause}", records.start, records.end - 1));
        rewritten += records.end - records.start;
        repaired_from = records.start;
    }
    Ok(rewritten)
}

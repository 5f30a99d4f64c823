//! Decides which blocks of a backup are restored, before any is executed.

use std::path::{Path, PathBuf};

use raftbank_backup::{Backup, Error, Mark, Survey};
use raftbank_ledger::Block;
use raftbank_os::file::read_prefix;
use raftbank_proofs::{KEYS_BYTES_MAX, Keys, normalize, read_limit};
use raftbank_service::Failure;

use super::refusal::{Explainer, Refusal};
use crate::args::Args;
use crate::offline::adoption;
use crate::offline::progress::ProgressLine;

/// Where the user has asked the restore to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cut {
    /// The block at this height.
    Height(u64),
    /// The last block made at or before this Unix time in milliseconds.
    Time(u64),
}

/// A backup that has been read, and the part of it to restore.
#[derive(Debug)]
pub struct Plan {
    /// The newest backup in the directory that was named.
    pub dir: PathBuf,
    /// The number of backups in that directory.
    pub backups: usize,
    pub survey: Survey,
    pub genesis: Block,
    /// A copy of a member's files, which saves executing the blocks in it.
    pub copy: Option<PathBuf>,
    pub cut: Option<Cut>,
    /// The last block to restore.
    pub height: u64,
    /// Whether a keys file vouches for it.
    pub is_trusted: bool,
}

impl Plan {
    /// Reads and checks the newest backup in the directory `named`.
    pub fn new(args: &Args, named: &Path) -> Result<Self, Failure> {
        let cut = args.to_height.map(Cut::Height).or(args.to_time_ms.map(Cut::Time));
        let trusted = args.keys.as_deref().map(read_keys).transpose()?;
        let dir = Backup::newest(named).map_err(of_backup)?;
        let backups = raftbank_backup::backups(named).map_err(of_backup)?;
        // A mistyped path should not cost the time of reading the backup.
        if let Some(copy) = &args.from
            && !copy.is_dir()
        {
            return Err(adoption::refusal(copy, "there is no such directory"));
        }
        let Scan { survey, genesis, height_at_time } = Scan::of(&dir, cut)?;
        let vouched = trusted.map(|keys| survey.vouched(&keys));
        let height = last_block(&survey, cut, height_at_time, vouched.as_ref()).map_err(|refusal| {
            Explainer { args, named, backups: &backups, survey: &survey, vouched: vouched.as_ref() }.explain(refusal)
        })?;
        Ok(Self {
            dir,
            backups: backups.len(),
            survey,
            genesis: genesis.expect("block 0 is intact"),
            copy: args.from.clone(),
            cut,
            height,
            is_trusted: vouched.is_some(),
        })
    }
}

/// The result of reading a backup once.
struct Scan {
    survey: Survey,
    genesis: Option<Block>,
    /// The last block that was made by the time of a [`Cut::Time`].
    height_at_time: Option<u64>,
}

impl Scan {
    fn of(dir: &Path, cut: Option<Cut>) -> Result<Self, Failure> {
        let mut progress = ProgressLine::new("verified", raftbank_backup::claimed_height(dir));
        let mut genesis = None;
        let mut height_at_time = None;
        let survey = Survey::of(dir, |block| {
            genesis.get_or_insert_with(|| block.clone());
            progress.set(block.header.height);
            if let Some(Cut::Time(time_ms)) = cut
                && block.header.time_ms <= time_ms
            {
                height_at_time = Some(block.header.height);
            }
        });
        Ok(Self { survey: survey.map_err(of_backup)?, genesis, height_at_time })
    }
}

/// Returns the height to restore. `vouched` is the last block that the keys file vouches for, if there is a keys file.
fn last_block(
    survey: &Survey,
    cut: Option<Cut>,
    height_at_time: Option<u64>,
    vouched: Option<&Result<Mark, Error>>,
) -> Result<u64, Refusal> {
    let intact = survey.intact.ok_or(Refusal::NoIntactBlock)?;
    let wants_later_blocks = match cut {
        None => true,
        Some(Cut::Height(height)) => height > intact.height,
        Some(Cut::Time(time_ms)) => time_ms > intact.time_ms,
    };
    if wants_later_blocks && survey.obstacle.is_some() {
        return Err(Refusal::Damaged { intact });
    }
    let height = match cut {
        None => intact.height,
        Some(Cut::Height(height)) if wants_later_blocks => return Err(Refusal::AfterLastBlock { height, intact }),
        Some(Cut::Height(height)) => height,
        // The scan also visits blocks beyond the first damage.
        Some(Cut::Time(_)) => height_at_time.ok_or(Refusal::BeforeFirstBlock)?.min(intact.height),
    };
    match vouched {
        None => Ok(height),
        Some(Ok(vouched)) if vouched.height >= height => Ok(height),
        Some(_) => Err(Refusal::NotVouchedFor { height, intact }),
    }
}

fn read_keys(path: &Path) -> Result<Keys, Failure> {
    let read = read_prefix(path, read_limit(KEYS_BYTES_MAX));
    let bytes = read.map_err(|error| Failure::Usage(format!("cannot read {}: {error}", path.display())))?;
    let keys = normalize(&bytes, KEYS_BYTES_MAX).and_then(|text| Keys::parse(&text));
    keys.map_err(|error| Failure::Usage(format!("{}: {error}", path.display())))
}

pub fn of_backup(error: Error) -> Failure {
    match error {
        Error::Corrupt { .. } | Error::Untrusted(_) | Error::Diverged(_) => {
            Failure::Corrupt(format!("nothing was restored: {error}"))
        }
        Error::Newer(_) | Error::Refused { .. } => Failure::Usage(error.to_string()),
        // Not as `Failure::Io`, which would be taken for a fault of the data directory.
        Error::Io { what, source } => {
            let failure = Failure::io(what)(source);
            Failure::Other { exit_code: failure.exit_code(), text: failure.to_string() }
        }
    }
}

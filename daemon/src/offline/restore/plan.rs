//! Decides which blocks of a backup are restored, before any is executed.

use std::path::{Path, PathBuf};

use raftbank_backup::{Backup, Error, Mark, Survey};
use raftbank_ledger::Block;
use raftbank_os::file::read_prefix;
use raftbank_os::time::utc_seconds;
use raftbank_proofs::{KEYS_BYTES_MAX, Keys, normalize, read_limit};
use raftbank_service::Failure;

use crate::args::{Args, CONFIG_PATH};
use crate::offline::adoption;
use crate::offline::progress::ProgressLine;

/// The last block to restore.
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
    pub dir: PathBuf,
    /// The number of backups in the directory that was named. This is the newest.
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
    pub fn new(args: &Args, named: &Path) -> Result<Self, Failure> {
        let cut = args.to_height.map(Cut::Height).or(args.to_time_ms.map(Cut::Time));
        let trusted = args.keys.as_deref().map(read_keys).transpose()?;
        let dir = Backup::newest(named).map_err(of_backup)?;
        let all = raftbank_backup::backups(named).map_err(of_backup)?;
        // A mistyped path should not cost the time of reading the backup.
        if let Some(copy) = args.from.as_ref().filter(|copy| !copy.is_dir()) {
            return Err(adoption::refusal(copy, "there is no such directory"));
        }
        let mut progress = ProgressLine::new("verified", raftbank_backup::claimed_height(&dir));
        let mut at_time = None;
        let mut genesis = None;
        let survey = Survey::of(&dir, |block| {
            genesis.get_or_insert_with(|| block.clone());
            progress.set(block.header.height);
            if matches!(cut, Some(Cut::Time(time_ms)) if block.header.time_ms <= time_ms) {
                at_time = Some(block.header.height);
            }
        });
        let survey = survey.map_err(of_backup)?;

        let this = all.last().map_or(named, PathBuf::as_path);
        let refuse = |why: String| {
            let older = all.iter().rev().nth(1).map(|it| if it == named { it.join("000001") } else { it.clone() });
            let older = older.map(|it| format!("\nthe backup before this one is {}", it.display()));
            Failure::Corrupt(format!("nothing was restored: {why}{}", older.unwrap_or_default()))
        };
        let offer = |Mark { height, time_ms }, keys: bool| {
            format!(
                "block {height}, made at {}. To restore up to it:\n  {}",
                utc_seconds(time_ms),
                command(args, this, height, keys)
            )
        };
        let vouched = trusted.map(|keys| survey.vouched(&keys));
        // What `--keys` allows, if that is less than the intact blocks.
        let limit = |intact: Mark| match &vouched {
            Some(Ok(vouched)) if *vouched != intact => {
                Some(format!("the keys file vouches only for the chain up to {}", offer(*vouched, true)))
            }
            Some(Err(error)) => Some(error.to_string()),
            _ => None,
        };
        let obstacle = survey.obstacle.as_ref().map(ToString::to_string).unwrap_or_default();
        let Some(intact) = survey.intact else { return Err(refuse(format!("{obstacle}\nno block is intact"))) };
        let goes_further = match cut {
            None => true,
            Some(Cut::Height(height)) => height > intact.height,
            Some(Cut::Time(time_ms)) => time_ms > intact.time_ms,
        };
        if goes_further && survey.obstacle.is_some() {
            let unauthenticated = limit(intact).map(|limit| format!("\nthat restore is not authenticated: {limit}"));
            let offer = offer(intact, unauthenticated.is_none());
            let rest = unauthenticated.unwrap_or_default();
            return Err(refuse(format!("{obstacle}\nthe last good block is {offer}{rest}")));
        }
        let height = match cut {
            None => Ok(intact.height),
            Some(Cut::Height(height)) if goes_further => {
                Err(format!("cannot restore to block {height}: the backup ends at block {}", intact.height))
            }
            Some(Cut::Height(height)) => Ok(height),
            Some(Cut::Time(_)) => at_time
                .map(|height| height.min(intact.height))
                .ok_or_else(|| "cannot restore to a time before the ledger's first block".to_owned()),
        };
        let height = height.map_err(Failure::Usage)?;
        if vouched.as_ref().is_some_and(|vouched| !vouched.as_ref().is_ok_and(|vouched| vouched.height >= height)) {
            let is_damaged = survey.obstacle.is_some() || !survey.damage.is_empty();
            let cause = match survey.signed.is_some_and(|signed| signed.height >= height) {
                true => "check that it is this cluster's keys file: a restore or --refound needs a new one".to_owned(),
                false => format!(
                    "the checkpoint for block {height} is {}. To restore up to that block unauthenticated:\n  {}",
                    if is_damaged { "lost to damage" } else { "missing, as after `backup --local`" },
                    command(args, this, height, false)
                ),
            };
            return Err(refuse(format!("{}\n{cause}", limit(intact).unwrap_or_default())));
        }
        let genesis = genesis.expect("block 0 is intact");
        let copy = args.from.clone();
        Ok(Self { dir, backups: all.len(), survey, genesis, copy, cut, height, is_trusted: vouched.is_some() })
    }
}

/// The command that repeats this one up to a height, with or without its keys file.
fn command(args: &Args, dir: &Path, height: u64, keys: bool) -> String {
    let mut command = format!("bankctl restore {} --to {height}", quoted(dir));
    command.extend(args.keys.iter().filter(|_| keys).map(|keys| format!(" --keys {}", quoted(keys))));
    command.extend(args.from.iter().map(|copy| format!(" --from {}", quoted(copy))));
    command.extend((args.config != Path::new(CONFIG_PATH)).then(|| format!(" --config {}", quoted(&args.config))));
    command.extend(args.dry_run.then_some(" --dry-run"));
    command
}

/// A path as one word of a shell command.
fn quoted(path: &Path) -> String {
    let text = path.to_string_lossy();
    let text = if text.starts_with('-') { format!("./{text}") } else { text.into_owned() };
    let is_plain = text.chars().all(|c| c.is_alphanumeric() || "/._-+:".contains(c));
    if is_plain { text } else { format!("'{}'", text.replace('\'', r"'\''")) }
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

//! Explains why a backup cannot be restored as requested, and offers a command that would work.

use std::path::{Path, PathBuf};

use raftbank_backup::{Error, Mark, Survey};
use raftbank_os::time::utc_seconds;
use raftbank_service::Failure;

use crate::args::{Args, CONFIG_PATH};

/// Why the requested blocks cannot be restored. `intact` is the last block before any damage.
#[derive(Clone, Copy, Debug)]
pub enum Refusal {
    NoIntactBlock,
    /// Damage ends the backup before the last requested block.
    Damaged {
        intact: Mark,
    },
    /// The backup is sound, but ends before the requested `height`.
    AfterLastBlock {
        height: u64,
        intact: Mark,
    },
    /// The requested time is earlier than block 0.
    BeforeFirstBlock,
    /// The keys file does not vouch for the chain up to `height`.
    NotVouchedFor {
        height: u64,
        intact: Mark,
    },
}

/// Whether an offered command repeats `--keys`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum KeysFile {
    Keep,
    Omit,
}

/// The facts that the explanation of a [`Refusal`] draws on.
pub struct Explainer<'a> {
    pub args: &'a Args,
    /// The directory on the command line.
    pub named: &'a Path,
    /// The backups in it, oldest first. The last one was surveyed.
    pub backups: &'a [PathBuf],
    pub survey: &'a Survey,
    /// The last block that the keys file vouches for, if there is a keys file.
    pub vouched: Option<&'a Result<Mark, Error>>,
}

impl Explainer<'_> {
    pub fn explain(&self, refusal: Refusal) -> Failure {
        match refusal {
            Refusal::NoIntactBlock => self.corrupt(&self.obstacle(), "no block is intact"),
            Refusal::Damaged { intact } => self.corrupt(&self.obstacle(), &self.last_good_block(intact)),
            Refusal::AfterLastBlock { height, intact } => {
                Failure::Usage(format!("cannot restore to block {height}: the backup ends at block {}", intact.height))
            }
            Refusal::BeforeFirstBlock => {
                Failure::Usage("cannot restore to a time before the ledger's first block".to_owned())
            }
            Refusal::NotVouchedFor { height, intact } => {
                self.corrupt(&self.limit_of_keys(intact).unwrap_or_default(), &self.why_not_vouched_for(height))
            }
        }
    }

    /// Reports a backup that is damaged or untrusted, and points to the previous one if there is any.
    fn corrupt(&self, problem: &str, advice: &str) -> Failure {
        let mut text = format!("nothing was restored: {problem}\n{advice}");
        if let [.., older, _] = self.backups {
            // Naming the outer directory would select the newest backup again.
            let older = if older == self.named { older.join("000001") } else { older.clone() };
            text += &format!("\nthe backup before this one is {}", older.display());
        }
        Failure::Corrupt(text)
    }

    fn obstacle(&self) -> String {
        self.survey.obstacle.as_ref().map(ToString::to_string).unwrap_or_default()
    }

    fn last_good_block(&self, intact: Mark) -> String {
        match self.limit_of_keys(intact) {
            None => format!("the last good block is {}", self.offer(intact, KeysFile::Keep)),
            Some(limit) => {
                let offer = self.offer(intact, KeysFile::Omit);
                format!("the last good block is {offer}\nthat restore is not authenticated: {limit}")
            }
        }
    }

    /// Says what `--keys` allows, if that is less than the intact blocks.
    fn limit_of_keys(&self, intact: Mark) -> Option<String> {
        match self.vouched? {
            Ok(vouched) if *vouched == intact => None,
            Ok(vouched) => {
                Some(format!("the keys file vouches only for the chain up to {}", self.offer(*vouched, KeysFile::Keep)))
            }
            Err(error) => Some(error.to_string()),
        }
    }

    fn why_not_vouched_for(&self, height: u64) -> String {
        // The backup's own keys accept its checkpoint, so the given ones are probably another cluster's.
        if self.survey.signed.is_some_and(|signed| signed.height >= height) {
            return "check that it is this cluster's keys file: a restore or --refound needs a new one".to_owned();
        }
        let is_damaged = self.survey.obstacle.is_some() || !self.survey.damage.is_empty();
        format!(
            "the checkpoint for block {height} is {}. To restore up to that block unauthenticated:\n  {}",
            if is_damaged { "lost to damage" } else { "missing, as after `backup --local`" },
            self.command(height, KeysFile::Omit)
        )
    }

    /// Names a block, and the command that restores up to it.
    fn offer(&self, Mark { height, time_ms }: Mark, keys_file: KeysFile) -> String {
        let command = self.command(height, keys_file);
        format!("block {height}, made at {}. To restore up to it:\n  {command}", utc_seconds(time_ms))
    }

    /// The command that repeats this one up to a height.
    fn command(&self, height: u64, keys_file: KeysFile) -> String {
        let args = self.args;
        let dir = self.backups.last().map_or(self.named, PathBuf::as_path);
        let mut command = format!("bankctl restore {} --to block:{height}", quoted(dir));
        if let Some(keys) = &args.keys
            && keys_file == KeysFile::Keep
        {
            command += &format!(" --keys {}", quoted(keys));
        }
        if let Some(copy) = &args.from {
            command += &format!(" --from {}", quoted(copy));
        }
        if args.config != Path::new(CONFIG_PATH) {
            command += &format!(" --config {}", quoted(&args.config));
        }
        if args.dry_run {
            command += " --dry-run";
        }
        command
    }
}

/// A path as one word of a shell command.
fn quoted(path: &Path) -> String {
    let text = path.to_string_lossy();
    let text = if text.starts_with('-') { format!("./{text}") } else { text.into_owned() };
    let is_plain = text.chars().all(|c| c.is_alphanumeric() || "/._-+:".contains(c));
    if is_plain { text } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

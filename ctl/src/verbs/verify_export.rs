//! `verify --export`: a whole chain from a file, executed again from block 0 on, and compared with a checkpoint. Nobody is
//! asked.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use raftbank_ledger::{Block, Hash, State, Verifier, Violation};
use raftbank_proofs::{Export, ExportError, Head, Keys, ProofError, node_key_name, origin};

use crate::failure::Failure;
use crate::files;
use crate::output::progress_bar;

/// Bytes that are read at a time.
const READ_BYTES: usize = 1 << 16;

/// What a verification has found.
#[derive(Default)]
pub struct Report {
    /// Height of the last block that was verified.
    pub height: u64,
    /// Its hash.
    pub head: Hash,
    /// The hash of block 0, if it was looked at here.
    pub cluster_id: Option<Hash>,
    /// The root of the log tree, if it was computed here.
    pub log_root: Option<Hash>,
    /// Blocks that were executed again, block 0 included.
    pub blocks: u64,
    /// Requests in them.
    pub transactions: u64,
    /// Entries that are not known to be committed; not verified.
    pub uncommitted: u64,
    /// What is wrong.
    pub problem: Option<String>,
}

/// Verifies an export. What is wrong with it stands in the report.
pub fn run(path: &Path, against: Option<&Head>, keys: Option<&Keys>) -> Result<Report, Failure> {
    let bar = progress_bar("bytes");
    if !files::is_stdin(path) {
        bar.set_length(File::open(path).and_then(|file| file.metadata()).map_or(0, |metadata| metadata.len()));
    }
    let reader = BufReader::with_capacity(READ_BYTES, bar.wrap_read(files::open(path)?));
    let report = verify(reader, against, keys);
    bar.finish_and_clear();
    report.map_err(|error| match error {
        Unjudged::Io(error) => files::unreadable(path, &error),
        Unjudged::Newer(why) => files::newer(format!("{}: {why}", path.display())),
        Unjudged::Format3 => {
            Failure::usage(ProofError::Format3.code(), format!("{}: {}", path.display(), ProofError::Format3))
        }
    })
}

/// Why an export can be called neither valid nor corrupt.
enum Unjudged {
    Io(std::io::Error),
    Newer(String),
    Format3,
}

/// Executes all of it.
fn verify(reader: impl BufRead, against: Option<&Head>, keys: Option<&Keys>) -> Result<Report, Unjudged> {
    let mut verifier: Option<Verifier> = None;
    let mut problem = None;
    for block in Export::new(reader) {
        let checked = match block {
            Ok(block) => match execute(&mut verifier, &block) {
                Ok(state) => compare(state, against, keys),
                Err((why, violation)) if violation.is_newer() => {
                    return Err(Unjudged::Newer(format!("{why}: {violation}")));
                }
                Err((why, violation)) => Err(format!("{why}: {violation}")),
            },
            Err(ExportError::Io(error)) => return Err(Unjudged::Io(error)),
            Err(ExportError::Line { line, error }) if error.is_newer() => {
                return Err(Unjudged::Newer(format!("line {line}: {error}")));
            }
            Err(ExportError::Line { error: ProofError::Format3, .. }) => return Err(Unjudged::Format3),
            Err(error @ ExportError::Line { .. }) => Err(error.to_string()),
        };
        if let Err(why) = checked {
            problem = Some(why);
            break;
        }
    }
    let Some(verifier) = verifier else {
        let problem = problem.unwrap_or_else(|| "the export is empty: block 0 is missing".to_owned());
        return Ok(Report { problem: Some(problem), ..Report::default() });
    };
    let (state, blocks) = (verifier.state(), verifier.blocks());
    let short = against.filter(|head| head.size > blocks).map(|head| {
        let size = head.size;
        let cut = format!("the chain was truncated: it has {blocks} blocks, but the checkpoint covers {size}");
        of_one_bank(state, head).err().unwrap_or(cut)
    });
    Ok(Report {
        height: state.tip().height,
        head: state.tip().hash,
        cluster_id: Some(state.cluster_id()),
        log_root: Some(state.log().root()),
        blocks,
        transactions: verifier.transactions(),
        uncommitted: 0,
        problem: problem.or(short),
    })
}

/// Executes one more block. An error names it.
fn execute<'a>(verifier: &'a mut Option<Verifier>, block: &Block) -> Result<&'a State, (String, Violation)> {
    match verifier {
        Some(verifier) => {
            verifier
                .push(&block.encode())
                .map_err(|violation| (format!("block {}", block.header.height), violation))?;
            Ok(verifier.state())
        }
        None => {
            let mut new =
                Verifier::new(&block.encode()).map_err(|violation| ("the first block".to_owned(), violation))?;
            new.salt_tables(rand::random());
            Ok(verifier.insert(new).state())
        }
    }
}

/// Compares the chain with the checkpoint, if that ends here.
fn compare(state: &State, against: Option<&Head>, keys: Option<&Keys>) -> Result<(), String> {
    let height = state.tip().height;
    let Some(head) = against.filter(|head| head.size == state.log().size()) else { return Ok(()) };
    of_one_bank(state, head)?;
    if head.root != state.log().root() {
        return Err(format!("the chain does not match the checkpoint: block {height} or an earlier one was rewritten"));
    }
    let voters = state.members().voters_before(height).into_iter();
    let mut voters: Vec<_> =
        voters.map(|(_, voter)| (node_key_name(&head.cluster_id, &voter.name), voter.key.0)).collect();
    voters.sort_unstable();
    let mut named: Vec<_> = keys.iter().flat_map(|keys| keys.voters_of(head.size)).collect();
    named.sort_unstable_by_key(|key| key.name());
    let is_same =
        named.iter().map(|key| (key.name(), key.public())).eq(voters.iter().map(|(name, key)| (&**name, *key)));
    if keys.is_some() && !is_same {
        return Err(format!("the keys file does not match the set of voters before block {height}"));
    }
    Ok(())
}

fn of_one_bank(state: &State, head: &Head) -> Result<(), String> {
    let bank = state.members().identity(state.cluster_id());
    if head.cluster_id == bank {
        return Ok(());
    }
    Err(format!("the checkpoint belongs to {}, but the export to {}", origin(&head.cluster_id), origin(&bank)))
}

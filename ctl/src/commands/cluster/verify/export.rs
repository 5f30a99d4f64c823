//! `verify --export`: re-executes a whole chain from a file, offline, and compares it with a checkpoint.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use raftbank_client::words::counted;
use raftbank_ledger::{Block, Hash, State, Verifier, Violation};
use raftbank_proofs::{Export, ExportError, Head, Keys, ProofError, node_key_name, origin};

use crate::failure::Failure;
use crate::files;
use crate::output::progress_bar;

/// The size of the read buffer.
const READ_BYTES: usize = 1 << 16;

/// The result of a verification.
#[derive(Default)]
pub struct VerifyReport {
    /// Height of the last block that was verified.
    pub height: u64,
    /// Its hash.
    pub head: Hash,
    /// The hash of block 0; `None` if a node did the verification.
    pub cluster_id: Option<Hash>,
    /// The root of the log tree; `None` if a node did the verification.
    pub log_root: Option<Hash>,
    /// The number of re-executed blocks, including block 0.
    pub blocks: u64,
    /// The number of requests in them.
    pub transactions: u64,
    /// Entries that are not known to be committed; not verified.
    pub uncommitted: u64,
    /// The first problem found, if any.
    pub problem: Option<String>,
    /// The node has since rewritten the damaged range.
    pub is_repaired: bool,
}

/// Verifies an export. Corruption is a problem in the report, not an error.
pub fn run(path: &Path, against: Option<&Head>, keys: Option<&Keys>) -> Result<VerifyReport, Failure> {
    let bar = progress_bar("bytes");
    if !files::is_stdin(path) {
        bar.set_length(File::open(path).and_then(|file| file.metadata()).map_or(0, |metadata| metadata.len()));
    }
    let reader = BufReader::with_capacity(READ_BYTES, bar.wrap_read(files::open(path)?));
    let report = verify(reader, against, keys);
    bar.finish_and_clear();
    report.map_err(|error| match error {
        Unverifiable::Io(error) => files::unreadable(path, &error),
        Unverifiable::Newer(why) => files::newer(format!("{}: {why}", path.display())),
        Unverifiable::Format3 => {
            Failure::usage(ProofError::Format3.code(), format!("{}: {}", path.display(), ProofError::Format3))
        }
    })
}

/// The reason why an export could not be verified.
enum Unverifiable {
    Io(std::io::Error),
    Newer(String),
    Format3,
}

/// Re-executes every block.
fn verify(reader: impl BufRead, against: Option<&Head>, keys: Option<&Keys>) -> Result<VerifyReport, Unverifiable> {
    let mut verifier: Option<Verifier> = None;
    let mut blocks = Export::new(reader);
    let mut problem = None;
    while let Some(block) = blocks.next_with(|block| verifier.as_ref()?.state().check(block).err()) {
        let checked = match block {
            Ok(block) => match execute(&mut verifier, &block) {
                Ok(state) => compare(state, against, keys),
                Err((why, violation)) if violation.is_newer() => {
                    return Err(Unverifiable::Newer(format!("{why}: {violation}")));
                }
                Err((why, violation)) => Err(format!("{why}: {violation}")),
            },
            Err(ExportError::Io(error)) => return Err(Unverifiable::Io(error)),
            Err(ExportError::Line { line, error }) if error.is_newer() => {
                return Err(Unverifiable::Newer(format!("line {line}: {error}")));
            }
            Err(ExportError::Line { error: ProofError::Format3, .. }) => return Err(Unverifiable::Format3),
            Err(error @ ExportError::Line { .. }) => Err(error.to_string()),
        };
        if let Err(why) = checked {
            problem = Some(why);
            break;
        }
    }
    let Some(verifier) = verifier else {
        let problem = problem.unwrap_or_else(|| "the export is empty: block 0 is missing".to_owned());
        return Ok(VerifyReport { problem: Some(problem), ..VerifyReport::default() });
    };
    let state = verifier.state();
    let blocks = verifier.blocks();
    let short = against.filter(|head| head.size > blocks).map(|head| {
        let size = head.size;
        let truncated =
            format!("the chain was truncated: it has {}, but the checkpoint covers {size}", counted(blocks, "block"));
        check_same_cluster(state, head).err().unwrap_or(truncated)
    });
    Ok(VerifyReport {
        is_repaired: false,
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

/// Executes the next block. An error names the block.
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

/// Compares the chain with the checkpoint, once it has reached the checkpoint's size.
fn compare(state: &State, against: Option<&Head>, keys: Option<&Keys>) -> Result<(), String> {
    let height = state.tip().height;
    let Some(head) = against.filter(|head| head.size == state.log().size()) else { return Ok(()) };
    check_same_cluster(state, head)?;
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
    let in_office = keys.map_or(Ok(()), |keys| keys.check_in_office(head.size, state.tip().time_ms));
    in_office.map_err(|error| format!("the checkpoint is forged: {error}"))
}

fn check_same_cluster(state: &State, head: &Head) -> Result<(), String> {
    let identity = state.members().identity(state.cluster_id());
    if head.cluster_id == identity {
        return Ok(());
    }
    Err(format!("the checkpoint belongs to {}, but the export to {}", origin(&head.cluster_id), origin(&identity)))
}

//! Catches mistakes in the choice of a backup directory. Each would report a healthy backup in a place where it is
//! useless, or take the space that a node needs.

use std::collections::BinaryHeap;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

use raftbank_backup::Backup;

use crate::context::Context;
use crate::failure::Failure;
use crate::output::note;

/// Likely guesses at a subcommand. Words that are also likely directory names, such as `copy`, `new`, `test` or `full`,
/// are left out: scripts may use them.
const VERBS: &str = "add cancel check clean cleanup clear compact compare continue create del delete describe diff \
                     disable enable export fix get help import info init inspect list ls make name prune purge recover \
                     remove repair restore resume rm rotate run save schedule show start stat stats status stop sync \
                     take validate verify view";

pub fn check(dir: &Path) -> Result<(), Failure> {
    if let Some(word) = dir.to_str().filter(|word| looks_like_a_verb(word) && !dir.is_dir()) {
        let message = format!("backup has no subcommand {word:?}; for a new directory of that name, write ./{word}");
        return Err(Failure::usage("usage", message)
            .hint("`backup verify DIR` checks a backup, `status` shows the last one, and `restore` restores one"));
    }
    let resolved = resolve(dir);
    let is_data_dir = |dir: &&Path| dir.join("meta").is_file() && dir.join("mark").is_file();
    let Some(data_dir) = resolved.ancestors().find(is_data_dir) else { return Ok(()) };
    let message =
        format!("{} is inside the data directory {}, and would be lost with it", dir.display(), data_dir.display());
    // Release 0.3.0 accepted such a place, and stopping those backups would be worse than continuing them.
    if Backup::newest(dir).is_ok() {
        note(&format!("warning: {message}; move it elsewhere"));
        return Ok(());
    }
    Err(Failure::usage("usage", message).hint("choose a directory elsewhere, preferably on another disk"))
}

/// The space that a backup in `dir` must leave free, because it shares a file system with this machine's nodes.
pub async fn reserve_bytes(context: &Context, dir: &Path) -> Result<u64, Failure> {
    let node = context.node.storage().await?;
    let device = resolve(dir).ancestors().find_map(|dir| dir.metadata().ok()).map(|metadata| metadata.dev());
    // After a reboot, all nodes of a machine start at once.
    let nodes = context.node_sockets.len() as u64;
    Ok(if device == Some(node.device) { node.reserve_bytes.saturating_mul(nodes) } else { 0 })
}

fn looks_like_a_verb(word: &str) -> bool {
    let word = word.to_ascii_lowercase();
    // `restored` and `verified` describe a directory.
    if !word.bytes().all(|byte| byte.is_ascii_lowercase()) || word.ends_with("ed") {
        return false;
    }
    let sorted = |word: &str| word.bytes().collect::<BinaryHeap<_>>().into_sorted_vec();
    let is_typo = |verb: &str| {
        let typos_max = match verb {
            "verify" => 2,
            "restore" | "status" => 1,
            // Only swapped letters: a changed one makes `last` of `list`, and `remote` of `remove`.
            _ => usize::from(sorted(verb) == sorted(&word)),
        };
        typos(word.as_bytes(), verb.as_bytes(), typos_max)
    };
    word == "ver" || word.starts_with("verif") || VERBS.split(' ').any(is_typo)
}

/// Whether at most `most` added, dropped, changed or swapped letters turn `a` into `b`.
fn typos(a: &[u8], b: &[u8], most: usize) -> bool {
    let same = a.iter().zip(b).take_while(|(a, b)| a == b).count();
    let a = &a[same..];
    let b = &b[same..];
    let skip = |i: usize, j: usize| a.get(i..).zip(b.get(j..)).is_some_and(|(a, b)| typos(a, b, most - 1));
    let is_swap = matches!((a, b), ([x, y, ..], [v, w, ..]) if (x, y) == (w, v));
    a == b || most > 0 && (skip(1, 0) || skip(0, 1) || skip(1, 1) || is_swap && skip(2, 2))
}

/// The absolute path without links and `..`, as far as it exists.
fn resolve(dir: &Path) -> PathBuf {
    let mut resolved = PathBuf::new();
    for part in std::path::absolute(dir).unwrap_or_default().components() {
        if part == Component::ParentDir {
            resolved.pop();
        } else {
            resolved.push(part);
            resolved = resolved.canonicalize().unwrap_or(resolved);
        }
    }
    resolved
}

#[cfg(test)]
mod tests {
    use super::looks_like_a_verb;

    #[test]
    fn verbs_and_their_typos_are_distinguished_from_directory_names() {
        let verbs = "verfiy verif veriyf vrify varify verfy Verify verification list lsit ls status stauts satus restore \
                     resotre check chekc prune show info create validate";
        for word in verbs.split(' ') {
            assert!(looks_like_a_verb(word), "{word}");
        }
        let names = "b bk bak backup backups daily nightly full last latest new old anew copy test data state store \
                     vault remote recovery offsite local first \
                     restored verified verify2 list.d ./list list/ /verfiy";
        for word in names.split(' ') {
            assert!(!looks_like_a_verb(word), "{word}");
        }
    }
}

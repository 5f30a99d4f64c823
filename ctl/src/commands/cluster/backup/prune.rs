//! `backup prune`: deletes old backups without a node, as is needed when a full disk has stopped the cluster.

use std::num::NonZeroUsize;
use std::path::Path;

use raftbank_backup::{Backup, Error};
use raftbank_client::words::counted;
use serde_json::json;

use super::take::deleted;
use crate::failure::Failure;
use crate::output::{Out, note, progress};

pub fn run(out: Out, dir: &Path, keep: NonZeroUsize) -> Result<(), Failure> {
    let height = Backup::open(dir).map_err(explain)?.last().tip().height;
    if !raftbank_backup::surplus(dir, keep)?.is_empty() {
        for error in raftbank_backup::verify_kept(dir, keep)? {
            note(&format!("warning: an older backup is damaged, and does not count towards --keep: {error}"));
        }
    }
    let mut progress = progress("blocks");
    let surplus = raftbank_backup::surplus(dir, keep)?;
    let pruned = raftbank_backup::prune(dir, &surplus, move |reached| progress(reached, height)).map_err(explain)?;
    let kept = raftbank_backup::backups(dir)?.len();
    let names: Vec<_> = pruned.iter().map(|dir| dir.to_string_lossy()).collect();
    out.result(json!({ "pruned": names, "kept": kept }), || {
        let mut lines: Vec<_> = pruned.iter().map(|dir| deleted(dir)).collect();
        lines.push(format!("kept {}", counted(kept, "backup")));
        if kept > keep.get() {
            lines.push(
                "that is more than --keep: a backup is kept if it is damaged, contains a file that you added, or holds \
                 blocks or keys that the newest backup lacks (backup.md, Pruning)"
                    .to_owned(),
            );
        }
        lines.join("\n")
    });
    Ok(())
}

fn explain(error: Error) -> Failure {
    let is_damage = error.is_damage();
    let mut failure = Failure::from(error);
    if is_damage {
        failure.message = format!("nothing was deleted, because the newest backup is damaged: {}", failure.message);
        failure.next = vec!["move that backup out of the directory, and run this again".to_owned()];
    }
    failure
}

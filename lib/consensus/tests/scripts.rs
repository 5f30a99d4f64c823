//! Scripted corner cases of consensus. Each file in `tests/scripts/` has commands and, below `---`, the messages,
//! writes and decisions that they cause. The scripts run on both Raft and Paxos, except for those in `raft/` and
//! `paxos/`. The recorded output is the assertion, so review it after regenerating it:
//!
//!     UPDATE_GOLDENFILES=1 cargo test -p raftbank-consensus --test scripts
//!
//! The commands are listed in `script_runner/mod.rs`.
#![allow(clippy::unwrap_used)]

mod script_runner;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use raftbank_consensus::Protocol;

#[test]
fn scripts_match_their_recorded_output() {
    let directory = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/scripts");
    let mut failed = Vec::new();
    for (protocol, own) in [(Protocol::Raft, "raft"), (Protocol::Paxos, "paxos")] {
        let both = scripts(&directory);
        let own = scripts(&directory.join(own));
        assert!(!both.is_empty());
        assert!(!own.is_empty());
        for script in both.iter().chain(&own) {
            let name = script.file_name().unwrap().to_string_lossy();
            println!("script {name} on {protocol:?}");
            let mut world = script_runner::World::default();
            world.protocol = protocol;
            match catch_unwind(AssertUnwindSafe(|| goldenscript::run(&mut world, script))) {
                Ok(Ok(())) => {}
                Ok(Err(error)) => failed.push(format!("{name} on {protocol:?}: {error}")),
                Err(_) => {
                    failed.push(format!("{name} on {protocol:?}: it panicked, or its output differs (see above)"))
                }
            }
        }
    }
    assert!(failed.is_empty(), "{} scripts:\n{}", failed.len(), failed.join("\n"));
}

fn scripts(directory: &Path) -> Vec<PathBuf> {
    let files = std::fs::read_dir(directory).unwrap().map(|item| item.unwrap().path()).filter(|path| path.is_file());
    let mut scripts: Vec<PathBuf> = files.collect();
    scripts.sort();
    scripts
}

/// The guide quotes real traces.
#[test]
fn raft_and_paxos_guide_quotes_the_scripts() {
    let read = |path: &str| std::fs::read_to_string(PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap();
    let traces = ["raft", "paxos"].map(|own| read(&format!("tests/scripts/{own}/star")));
    let page = read("../../docs/guide/raft-and-paxos.md");
    let quotes: Vec<&str> = page.split("```").skip(1).step_by(2).collect();
    assert!(quotes.len() > 5);
    for quote in quotes {
        let lines = quote.strip_prefix("text").unwrap();
        assert!(traces.iter().any(|traces| traces.contains(lines)), "no script has this any more:\n{lines}");
    }
}

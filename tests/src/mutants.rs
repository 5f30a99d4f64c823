//! Planted bugs: one at a time, those of `raftbank-planted` are switched on, and our own tests have to catch each. Nothing
//! else shows that the tests would notice.
//!
//! The unit tests are built once with all bugs in them. The environment says which one shows.

mod table;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use raftbank_planted::{Bug, VARIABLE};
use serde_json::Value;

pub use self::table::hunters;
use crate::binaries::workspace;

/// No hunter takes this long; one that does hangs, and has caught nothing.
const PATIENCE: Duration = Duration::from_secs(600);
/// Longest violation in the table, in characters.
const TOLD_MAX: usize = 200;

/// Tests that look for a bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Hunter {
    /// The simulator of whole banks, seed after seed.
    Bank,
    /// The simulator of consensus, seed after seed.
    Core,
    /// Scenes of that simulator whose outcome is known.
    Scenes,
    /// The tests of a crate, by its folder.
    Tests(&'static str),
}

impl Hunter {
    /// Its crate's folder, and which of the tests there.
    fn tests(self) -> (&'static str, &'static str) {
        match self {
            Self::Bank => ("tests", "sim::tests::seeds_hold"),
            Self::Core => ("tests", "consensus_sim::tests::seeds_hold"),
            Self::Scenes => ("tests", "consensus_sim::scenes"),
            Self::Tests(folder) => (folder, ""),
        }
    }

    /// Its name in the table.
    pub fn name(self) -> &'static str {
        match self {
            Self::Bank => "sim",
            Self::Core => "sim --consensus",
            Self::Scenes => "scenes",
            Self::Tests(folder) => folder,
        }
    }
}

/// Plants these bugs, and prints who caught each. Returns true if all were caught, and nothing was where none was planted.
///
/// # Errors
/// The tests cannot be built or run.
pub fn run(bugs: &[Bug], seeds: u64) -> Result<bool> {
    println!("building the tests with all bugs in them");
    let mut used: Vec<Hunter> = bugs.iter().flat_map(|bug| hunters(*bug)).copied().collect();
    used.sort_unstable();
    used.dedup();
    let programs = build(&used)?;
    let look = |hunter: Hunter, bug: Option<Bug>, seeds: u64| -> Result<Option<String>> {
        let (folder, filter) = hunter.tests();
        for program in programs.get(folder).with_context(|| format!("no tests of {folder} were built"))? {
            let wrong = caught(Command::new(program).arg(filter).env("SEEDS", seeds.to_string()), bug)?;
            if wrong.is_some() {
                return Ok(wrong);
            }
        }
        Ok(None)
    };
    for hunter in used {
        let wrong = look(hunter, None, seeds.min(1_000))?;
        ensure!(wrong.is_none(), "without any bug, {} says: {}", hunter.name(), wrong.unwrap_or_default());
    }
    println!("{:<26} {:<18} {:>8}  violation", "bug", "by", "seconds");
    let mut missed = Vec::new();
    for bug in bugs {
        let begun = Instant::now();
        let mut found = None;
        for hunter in hunters(*bug) {
            found = look(*hunter, Some(*bug), seeds)?.map(|wrong| (hunter.name(), wrong));
            if found.is_some() {
                break;
            }
        }
        let (by, wrong) = found.clone().unwrap_or_else(|| ("nobody", "NOT CAUGHT".to_owned()));
        println!("{:<26} {by:<18} {:>8.1}  {wrong}", bug.name(), begun.elapsed().as_secs_f64());
        if found.is_none() {
            missed.push(bug.name());
        }
    }
    println!("{} of {} bugs were caught", bugs.len() - missed.len(), bugs.len());
    if !missed.is_empty() {
        println!("FAILED: not caught: {}", missed.join(", "));
    }
    Ok(missed.is_empty())
}

/// Whose unit tests look, and whose other tests do as well: those that need none of our programs.
const CRATES: [(&str, &[&str]); 2] = [
    ("--lib", &["ledger", "index", "node", "relay", "channel", "daemon", "tests"]),
    ("--tests", &["consensus", "store"]),
];

/// The tests of these hunters with the bugs compiled in, by the folders of their crates.
fn build(used: &[Hunter]) -> Result<BTreeMap<String, Vec<PathBuf>>> {
    let mut built: BTreeMap<String, Vec<PathBuf>> = BTreeMap::new();
    for (kind, folders) in CRATES {
        let wanted = folders.iter().filter(|folder| used.iter().any(|hunter| hunter.tests().0 == **folder));
        let crates = Vec::from_iter(wanted.map(|folder| match *folder {
            "daemon" => "raftbankd".to_owned(),
            "relay" => "raftbank-relayd".to_owned(),
            folder => format!("raftbank-{folder}"),
        }));
        if crates.is_empty() {
            continue;
        }
        let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
        command.current_dir(workspace()).args(["test", "--quiet", "--no-run", "--message-format=json", kind]);
        command.args(["--features", "raftbank-ledger/planted-bugs", "-p", "raftbank-ledger"]);
        command.args(crates.iter().flat_map(|name| ["-p", name]));
        if !cfg!(debug_assertions) {
            command.arg("--release");
        }
        let output = command.stderr(Stdio::inherit()).output().context("cargo test")?;
        ensure!(output.status.success(), "the tests with planted bugs cannot be built");
        for line in output.stdout.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
            let message: Value = serde_json::from_slice(line)?;
            if let (Some(program), Some(manifest)) = (message["executable"].as_str(), message["manifest_path"].as_str())
            {
                let folder = Path::new(manifest).parent().and_then(Path::file_name).context("a crate's folder")?;
                built.entry(folder.to_string_lossy().into_owned()).or_default().push(program.into());
            }
        }
    }
    Ok(built)
}

/// What the tests say if they fail with this bug. Those that hang have caught nothing.
fn caught(command: &mut Command, bug: Option<Bug>) -> Result<Option<String>> {
    let log = tempfile::NamedTempFile::new()?;
    // The long form: the default tests leave out cases that may be the ones to catch it.
    command.env("RAFTBANK_LONG", "1");
    command.env(VARIABLE, bug.map_or("", Bug::name)).env("RUST_BACKTRACE", "0").stdin(Stdio::null());
    let mut child = command.stdout(log.reopen()?).stderr(Stdio::null()).spawn().context("the tests")?;
    let begun = Instant::now();
    let status = loop {
        match child.try_wait()? {
            Some(status) => break status,
            None if begun.elapsed() > PATIENCE => {
                child.kill()?;
                child.wait()?;
                return Ok(None);
            }
            None => std::thread::sleep(Duration::from_millis(20)),
        }
    };
    if status.success() {
        return Ok(None);
    }
    let told = std::fs::read_to_string(log.path())?;
    // The first failure, behind the line that says where.
    let wrong = told.lines().skip_while(|line| !line.contains("panicked at")).nth(1).unwrap_or("it crashed");
    Ok(Some(wrong.chars().take(TOLD_MAX).collect()))
}

//! Mutation testing: enables the mutants of `raftbank-planted` one at a time, and checks that a test fails for each.
//!
//! The unit tests are built once with all mutants compiled in. An environment variable selects the active one.

mod table;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use raftbank_planted::{Bug, VARIABLE};
use serde_json::Value;

pub use self::table::suites;
use crate::binaries::workspace;

/// A suite that takes longer hangs, which does not count as killing the mutant.
const SUITE_TIMEOUT: Duration = Duration::from_secs(600);
/// The longest violation in the report, in characters.
const MESSAGE_CHARS_MAX: usize = 200;

/// A set of tests that may kill a mutant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TestSuite {
    /// The cluster simulator.
    ClusterSim,
    /// The consensus simulator.
    ConsensusSim,
    /// The scripted scenarios of the consensus simulator.
    Scenes,
    /// The tests of a crate, named by its directory.
    Tests(&'static str),
}

impl TestSuite {
    /// Its crate's directory, and its test filter.
    fn tests(self) -> (&'static str, &'static str) {
        match self {
            Self::ClusterSim => ("tests", "sim::tests::seeds_hold"),
            Self::ConsensusSim => ("tests", "consensus_sim::tests::seeds_hold"),
            Self::Scenes => ("tests", "consensus_sim::scenes"),
            Self::Tests(dir) => (dir, ""),
        }
    }

    /// Its name in the report.
    pub fn name(self) -> &'static str {
        match self {
            Self::ClusterSim => "sim",
            Self::ConsensusSim => "sim --consensus",
            Self::Scenes => "scenes",
            Self::Tests(dir) => dir,
        }
    }
}

/// Checks that the tests pass without a mutant, then prints which suite kills each of these. Returns whether all were
/// killed.
pub fn run(bugs: &[Bug], seeds: u64) -> Result<bool> {
    println!("building the tests with all mutants");
    let mut used: Vec<TestSuite> = bugs.iter().flat_map(|bug| suites(*bug)).copied().collect();
    used.sort_unstable();
    used.dedup();
    let programs = build(&used)?;
    let run_suite = |suite: TestSuite, bug: Option<Bug>, seeds: u64| -> Result<Option<String>> {
        let (dir, filter) = suite.tests();
        for program in programs.get(dir).with_context(|| format!("no tests of {dir} were built"))? {
            let failure = caught(Command::new(program).arg(filter).env("SEEDS", seeds.to_string()), bug)?;
            if failure.is_some() {
                return Ok(failure);
            }
        }
        Ok(None)
    };
    for suite in used {
        let failure = run_suite(suite, None, seeds.min(1_000))?;
        ensure!(failure.is_none(), "without a mutant, {} says: {}", suite.name(), failure.unwrap_or_default());
    }
    println!("{:<26} {:<18} {:>8}  violation", "mutant", "by", "seconds");
    let mut missed = Vec::new();
    for bug in bugs {
        let begun = Instant::now();
        let mut found = None;
        for suite in suites(*bug) {
            found = run_suite(*suite, Some(*bug), seeds)?.map(|failure| (suite.name(), failure));
            if found.is_some() {
                break;
            }
        }
        let (by, failure) = found.clone().unwrap_or_else(|| ("none", "NOT CAUGHT".to_owned()));
        println!("{:<26} {by:<18} {:>8.1}  {failure}", bug.name(), begun.elapsed().as_secs_f64());
        if found.is_none() {
            missed.push(bug.name());
        }
    }
    println!("{} of {} mutants were caught", bugs.len() - missed.len(), bugs.len());
    if !missed.is_empty() {
        println!("FAILED: not caught: {}", missed.join(", "));
    }
    Ok(missed.is_empty())
}

/// The crates whose unit tests run, and those whose integration tests also do, because they need none of our programs.
const CRATES: [(&str, &[&str]); 2] = [
    ("--lib", &["ledger", "index", "node", "relay", "channel", "daemon", "tests"]),
    ("--tests", &["consensus", "store"]),
];

/// Builds these suites with the mutants compiled in. Returns the executables by crate directory.
fn build(used: &[TestSuite]) -> Result<BTreeMap<String, Vec<PathBuf>>> {
    let mut built: BTreeMap<String, Vec<PathBuf>> = BTreeMap::new();
    for (kind, dirs) in CRATES {
        let wanted = dirs.iter().filter(|dir| used.iter().any(|suite| suite.tests().0 == **dir));
        let crates = Vec::from_iter(wanted.map(|dir| match *dir {
            "daemon" => "raftbankd".to_owned(),
            "relay" => "raftbank-relayd".to_owned(),
            dir => format!("raftbank-{dir}"),
        }));
        if crates.is_empty() {
            continue;
        }
        let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
        command.current_dir(workspace()).args(["test", "--quiet", "--no-run", "--message-format=json", kind]);
        command.args(["--features", "raftbank-ledger/planted-bugs", "-p", "raftbank-ledger"]);
        // The crates of the other group do not depend on the node.
        if kind == "--lib" {
            command.args(["--features", "raftbank-node/planted-bugs", "-p", "raftbank-node"]);
        }
        command.args(crates.iter().flat_map(|name| ["-p", name]));
        if !cfg!(debug_assertions) {
            command.arg("--release");
        }
        let output = command.stderr(Stdio::inherit()).output().context("cargo test")?;
        ensure!(output.status.success(), "the tests with mutants cannot be built");
        for line in output.stdout.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
            let message: Value = serde_json::from_slice(line)?;
            if let (Some(program), Some(manifest)) = (message["executable"].as_str(), message["manifest_path"].as_str())
            {
                let dir = Path::new(manifest).parent().and_then(Path::file_name).context("a crate's folder")?;
                built.entry(dir.to_string_lossy().into_owned()).or_default().push(program.into());
            }
        }
    }
    Ok(built)
}

/// The first failure of the tests with this mutant; `None` if they pass or hang.
fn caught(command: &mut Command, bug: Option<Bug>) -> Result<Option<String>> {
    let log = tempfile::NamedTempFile::new()?;
    // The long form, because the default tests omit cases that may be needed to kill it.
    command.env("RAFTBANK_LONG", "1");
    command.env(VARIABLE, bug.map_or("", Bug::name)).env("RUST_BACKTRACE", "0").stdin(Stdio::null());
    let mut child = command.stdout(log.reopen()?).stderr(Stdio::null()).spawn().context("the tests")?;
    let begun = Instant::now();
    let status = loop {
        match child.try_wait()? {
            Some(status) => break status,
            None if begun.elapsed() > SUITE_TIMEOUT => {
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
    let output = std::fs::read_to_string(log.path())?;
    // The message follows the line with the panic's location.
    let failure = output.lines().skip_while(|line| !line.contains("panicked at")).nth(1).unwrap_or("it crashed");
    Ok(Some(failure.chars().take(MESSAGE_CHARS_MAX).collect()))
}

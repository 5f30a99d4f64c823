//! Mutation testing: enables the mutants of `raftbank-mutants` one at a time, and checks that a test fails for each.
//!
//! The tests are built once, from a copy of the sources with all [`patches`] applied and the feature `mutants` on. An
//! environment variable selects the active mutant.

pub mod copy;
pub mod patches;
mod table;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use raftbank_mutants::{Mutant, VARIABLE};
use serde_json::Value;

pub use self::table::suites;
use crate::binaries::{target_dir, workspace};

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
    /// The tests of a crate, named by its directory, whose names contain this text.
    Named(&'static str, &'static str),
    /// All tests of a crate, in their long form.
    Crate(&'static str),
}

impl TestSuite {
    /// Its crate's directory, and the arguments that select its tests.
    fn tests(self) -> (&'static str, Vec<&'static str>) {
        match self {
            Self::ClusterSim => ("tests", vec!["cluster_sim::seeds_hold"]),
            Self::ConsensusSim => ("tests", vec!["consensus_sim::seeds_hold"]),
            Self::Named(dir, name) => (dir, vec![name]),
            Self::Crate(dir) => (dir, vec!["--include-ignored"]),
        }
    }

    /// Its name in the report.
    pub fn name(self) -> String {
        match self {
            Self::ClusterSim => "sim".to_owned(),
            Self::ConsensusSim => "sim --consensus".to_owned(),
            Self::Named(dir, _) => dir.to_owned(),
            Self::Crate(dir) => format!("all of {dir}"),
        }
    }
}

/// The suites to try for a mutant. In case a named test has changed, the rest of its crate comes last.
fn candidates(mutant: Mutant) -> impl Iterator<Item = TestSuite> {
    let rest = suites(mutant).into_iter().filter_map(|suite| match suite {
        // That crate's other tests include both simulators, with all seeds.
        TestSuite::Named(dir, _) if dir != "tests" => Some(TestSuite::Crate(dir)),
        _ => None,
    });
    suites(mutant).into_iter().chain(rest)
}

/// Prints which suite kills each of these mutants, and checks that it passes without one. Returns whether all were
/// killed.
pub fn run(mutants: &[Mutant], seeds: u64) -> Result<bool> {
    let dir = target_dir()?.join("mutants");
    let sources = dir.join("sources");
    copy::update(&workspace(), &sources, &patches::apply(&workspace())?)?;
    println!("building the tests with all mutants in {}", dir.display());
    let programs = build(&sources, &dir.join("target"))?;
    let run_suite = |suite: TestSuite, mutant: Option<Mutant>, seeds: u64| -> Result<Option<String>> {
        let (dir, arguments) = suite.tests();
        for program in programs.get(dir).with_context(|| format!("no tests of {dir} were built"))? {
            let mut command = Command::new(program);
            command.current_dir(&sources).args(&arguments).env("SEEDS", seeds.to_string());
            command.envs(matches!(suite, TestSuite::Crate(_)).then_some(("RAFTBANK_LONG", "1")));
            let failure = caught(&mut command, mutant)?;
            if failure.is_some() {
                return Ok(failure);
            }
        }
        Ok(None)
    };
    println!("{:<31} {:<18} {:>8}  violation", "mutant", "by", "seconds");
    // The suites that have killed a mutant, with the most seeds that they needed.
    let mut killers: BTreeMap<TestSuite, u64> = BTreeMap::new();
    let mut missed = Vec::new();
    for mutant in mutants {
        let begun = Instant::now();
        let kills = |suite| Some(run_suite(suite, Some(*mutant), seeds).transpose()?.map(|failure| (suite, failure)));
        let (by, failure) = match candidates(*mutant).find_map(kills).transpose()? {
            Some((suite, failure)) => {
                let needed = killers.entry(suite).or_default();
                *needed = failing_seed(&failure).map_or(seeds, |seed| seed + 1).max(*needed);
                (suite.name(), failure)
            }
            None => {
                missed.push(mutant.name());
                ("none".to_owned(), "NOT CAUGHT".to_owned())
            }
        };
        println!("{:<31} {by:<18} {:>8.1}  {failure}", mutant.name(), begun.elapsed().as_secs_f64());
    }
    println!("checking that these {} suites pass without a mutant", killers.len());
    for (suite, seeds) in killers {
        let failure = run_suite(suite, None, seeds)?;
        ensure!(failure.is_none(), "without a mutant, {suite:?} says: {}", failure.unwrap_or_default());
    }
    println!("{} of {} mutants were caught", mutants.len() - missed.len(), mutants.len());
    if !missed.is_empty() {
        println!("FAILED: not caught: {}", missed.join(", "));
    }
    Ok(missed.is_empty())
}

/// The seed in a simulator's failure.
fn failing_seed(failure: &str) -> Option<u64> {
    failure.strip_prefix("seed ")?.split_once(':')?.0.parse().ok()
}

/// The packages whose unit tests are built. It is always all of them: another selection would change the features of
/// their dependencies, and so rebuild everything.
const PACKAGES: [&str; 11] = [
    "raftbank-channel",
    "raftbank-client",
    "raftbank-consensus",
    "raftbank-index",
    "raftbank-ledger",
    "raftbank-ledger-tests",
    "raftbank-node",
    "raftbank-relayd",
    "raftbank-store",
    "raftbank-tests",
    "raftbankd",
];
/// Their integration tests that need none of the programs.
const INTEGRATION_TESTS: [&str; 4] = ["harness", "scripts", "simulators", "store"];

/// Builds the tests of the patched `sources`. Returns the executables by crate directory.
fn build(sources: &Path, target: &Path) -> Result<BTreeMap<String, Vec<PathBuf>>> {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.current_dir(sources).args(["test", "--quiet", "--no-run", "--message-format=json-render-diagnostics"]);
    command.arg("--target-dir").arg(target).args(["--features", "raftbank-tests/mutants", "--lib"]);
    command.args(PACKAGES.iter().flat_map(|name| ["-p", name]));
    command.args(INTEGRATION_TESTS.iter().flat_map(|name| ["--test", name]));
    if crate::binaries::is_release()? {
        command.arg("--release");
    }
    let output = command.stderr(Stdio::inherit()).output().context("cargo test")?;
    ensure!(output.status.success(), "the patched sources in {} do not build", sources.display());
    let mut built: BTreeMap<String, Vec<PathBuf>> = BTreeMap::new();
    for line in output.stdout.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
        let message: Value = serde_json::from_slice(line)?;
        // For an integration test, cargo also builds its package's programs.
        if message["profile"]["test"] != true {
            continue;
        }
        if let (Some(program), Some(manifest)) = (message["executable"].as_str(), message["manifest_path"].as_str()) {
            let dir = Path::new(manifest).parent().and_then(Path::file_name).context("a crate's folder")?;
            built.entry(dir.to_string_lossy().into_owned()).or_default().push(program.into());
        }
    }
    Ok(built)
}

/// The first failure of the tests with this mutant; `None` if they pass or hang.
fn caught(command: &mut Command, mutant: Option<Mutant>) -> Result<Option<String>> {
    let log = tempfile::NamedTempFile::new()?;
    // A mutant's failing case is not worth shrinking or keeping.
    command.env("PROPTEST_MAX_SHRINK_ITERS", "0").env("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "1");
    command.env(VARIABLE, mutant.map_or("", Mutant::name)).env("RUST_BACKTRACE", "0").stdin(Stdio::null());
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
    // The message follows the line with the panic's location. A simulator may have caught other panics before its own.
    let panicked = output.lines().skip_while(|line| !line.contains("panicked at")).nth(1);
    let failure = output.lines().find(|line| failing_seed(line).is_some()).or(panicked).unwrap_or("it crashed");
    Ok(Some(failure.chars().take(MESSAGE_CHARS_MAX).collect()))
}

//! A complete run: random corruptions, a sample of them through the real programs and in a cluster, and targeted
//! corruptions.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use super::directed;
use super::kinds::{Corruption, damage};
use super::pool::{classify_all, pool_config};
use super::real;
use super::templates::{SEALED, Templates};
use super::verdict::{Classified, Verdict};

/// The interval of progress lines without a terminal.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// The parameters of a run.
#[derive(Clone, Debug)]
pub struct DamageOptions {
    /// The number of corruptions.
    pub count: u64,
    /// Determines the corruptions.
    pub seed: u64,
    /// The number of the first corruption.
    pub first: u64,
    /// The templates, which are created there if they are missing. With `None` they are temporary, but kept after a
    /// failure.
    pub templates: Option<PathBuf>,
    /// The `raftbank-tests` executable, which runs the workers.
    pub program: PathBuf,
    /// Every n-th corruption also goes through the real programs.
    pub real_every: u64,
    /// How many corrupted nodes are recovered in a cluster, besides a few of the rare kinds.
    pub clusters: u64,
    /// Every n-th stored row gets a targeted corruption; 0 disables those.
    pub rows_every: usize,
}

/// The results of a run.
#[derive(Debug, Default)]
pub struct DamageReport {
    /// Verdicts by kind of corruption and file.
    pub table: BTreeMap<(Corruption, String), BTreeMap<Verdict, u64>>,
    /// Corruptions that went through the real programs.
    pub real: u64,
    /// Clusters whose corrupted node had to rejoin.
    pub rejoined: u64,
    /// Clusters whose corrupted node started, because the corruption was harmless.
    pub started: u64,
    /// The number of targeted corruptions of each kind.
    pub directed: BTreeMap<&'static str, u64>,
    /// Each failure, with the command that replays it.
    pub failures: Vec<String>,
}

impl DamageReport {
    /// The number of corruptions with this verdict.
    pub fn sum(&self, verdict: Verdict) -> u64 {
        self.table.values().filter_map(|row| row.get(&verdict)).sum()
    }

    /// The report as a table.
    pub fn render(&self) -> String {
        let mut text = String::new();
        let mut row = |what: &str, file: &str, of: &dyn Fn(Verdict) -> String| {
            let _ = write!(text, "{what:<25} {file:<15}");
            for verdict in Verdict::ALL {
                let _ = write!(text, " {:>12}", of(verdict));
            }
            text.push('\n');
        };
        row("damage", "file", &|verdict| verdict.label().to_owned());
        for ((kind, file), verdicts) in &self.table {
            row(kind.label(), file, &|verdict| verdicts.get(&verdict).map_or_else(|| "-".to_owned(), u64::to_string));
        }
        row("all", "", &|verdict| self.sum(verdict).to_string());
        let _ = writeln!(text, "{:>8} of them also through raftbankd and bankctl", self.real);
        let _ = writeln!(
            text,
            "{:>8} in a cluster of three: {} rejoined, {} started on their data directory",
            self.rejoined + self.started,
            self.rejoined,
            self.started
        );
        for (what, count) in &self.directed {
            let _ = writeln!(text, "{count:>8} × {what}");
        }
        text
    }
}

/// Performs a run.
pub async fn run(options: &DamageOptions) -> Result<DamageReport> {
    let begun = Instant::now();
    let last_line = Mutex::new(None::<Instant>);
    let progress = |text: &str| {
        if std::io::stderr().is_terminal() {
            eprint!("\r\x1b[K{text}");
            return;
        }
        // Without a terminal, print an occasional line.
        let mut last_line = last_line.lock().unwrap_or_else(PoisonError::into_inner);
        if !text.is_empty() && last_line.is_none_or(|at| at.elapsed() >= PROGRESS_INTERVAL) {
            eprintln!("{:>4} s: {text}", begun.elapsed().as_secs());
            *last_line = Some(Instant::now());
        }
    };
    let kept = tempfile::Builder::new().prefix("rbtemplates").tempdir()?;
    let dir = options.templates.clone().unwrap_or_else(|| kept.path().to_owned());
    progress("creating the templates");
    Templates::make(&dir).await.context("the templates")?;
    let templates = Templates::load(&dir)?;

    let (_work, pool_config) = pool_config(&options.program, &dir, options.seed)?;
    let numbers: Vec<u64> = (options.first..options.first.saturating_add(options.count)).collect();
    let done = |done: u64| progress(&format!("{done} of {} damages", options.count));
    let classified = {
        let pool_config = &pool_config;
        let templates = &templates;
        let numbers = &numbers;
        let real_every = options.real_every.max(1);
        classify_all(pool_config, templates, numbers, real_every, &done)?
    };
    let mut report =
        DamageReport { real: options.count.div_ceil(options.real_every.max(1)), ..DamageReport::default() };
    let mut failed: BTreeMap<u64, String> = BTreeMap::new();
    for (number, (verdict, reason)) in &classified {
        let damage = damage(&templates, options.seed, *number);
        *report.table.entry((damage.kind, damage.file.clone())).or_default().entry(*verdict).or_default() += 1;
        if *verdict == Verdict::Failure {
            failed.insert(*number, format!("{damage}\n    {reason}"));
        }
    }
    clusters(options, &templates, &classified, &mut report, &mut failed, &progress).await;
    for (number, failure) in failed {
        report.failures.push(format!("{failure}\n    replay: {}", replay(options, &dir, number)));
    }
    if options.rows_every > 0 {
        let found = directed::all(&templates, options.rows_every, &progress)?;
        report.directed = found.done;
        report.failures.extend(found.failures);
    }
    progress("");
    if !report.failures.is_empty() {
        // A replay needs the same templates.
        let _ = kept.keep();
    }
    Ok(report)
}

/// Repeats a sample of the corruptions in a cluster.
async fn clusters(
    options: &DamageOptions,
    templates: &Templates,
    classified: &BTreeMap<u64, Classified>,
    report: &mut DamageReport,
    failed: &mut BTreeMap<u64, String>,
    progress: &impl Fn(&str),
) {
    let clusters = options.clusters.max(1);
    let every = options.count.div_ceil(clusters).max(1);
    let first_of = |wanted: Corruption| {
        classified.keys().copied().find(|number| damage(templates, options.seed, *number).kind == wanted)
    };
    let mut chosen: BTreeSet<u64> = classified.keys().copied().step_by(every as usize).collect();
    // Rare kinds that only the peers can repair.
    chosen.extend(first_of(Corruption::OlderDirectory));
    chosen.extend(first_of(Corruption::PowerCut));
    // A cluster needs a template for each node.
    let fits_cluster = |number: &u64| damage(templates, options.seed, *number).template != SEALED;
    chosen.retain(fits_cluster);
    // Whatever the sample holds, some nodes must rejoin and some must start on their own data.
    for wanted in [Verdict::Refused, Verdict::NoEffect] {
        let numbers = classified.iter().filter(|(_, (verdict, _))| *verdict == wanted).map(|(number, _)| *number);
        chosen.extend(numbers.filter(fits_cluster).take(2));
    }
    for (at, number) in chosen.iter().enumerate() {
        progress(&format!("{at} of {} damaged nodes recovered", chosen.len()));
        let damage = damage(templates, options.seed, *number);
        let Some(verdict) = classified.get(number) else { continue };
        match real::in_a_cluster(templates, &damage, verdict).await {
            Ok(Some(true)) => report.rejoined += 1,
            Ok(Some(false)) => report.started += 1,
            Ok(None) => {}
            Err(error) => {
                failed.insert(*number, format!("in a cluster: {damage}\n    {}\n    {error:#}", verdict.1));
            }
        }
    }
}

fn replay(options: &DamageOptions, templates: &Path, number: u64) -> String {
    format!(
        "cargo run --release -p raftbank-tests -- damage --seed {} --first {number} --count 1 --templates {}",
        options.seed,
        templates.display()
    )
}

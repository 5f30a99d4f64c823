//! Worker processes that classify one corruption at a time, with a deadline, so that a hang or crash is reported.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{ChildStdin, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result};

use super::kinds::damage;
use super::templates::Templates;
use super::verdict::{Classified, Verdict, classify};
use super::{files, real};
use crate::process::Process;

/// Far above what a busy machine needs; exceeding it means that opening hangs.
const DEADLINE: Duration = Duration::from_secs(90);
/// A worker is replaced after this many corruptions, because a panic inside sled leaks memory and handles.
const PER_PROCESS: u32 = 200;

/// The configuration of the workers.
#[derive(Clone, Debug)]
pub struct PoolConfig {
    /// The `raftbank-tests` executable.
    pub program: PathBuf,
    /// The directory of the templates.
    pub templates: PathBuf,
    /// Determines the corruptions.
    pub seed: u64,
    /// The scratch directory.
    pub work: PathBuf,
}

/// The worker's loop: reads corruption numbers, and writes a JSON verdict for each.
pub fn serve(dir: &Path, seed: u64, work: &Path) -> Result<()> {
    let templates = Templates::load(dir)?;
    std::fs::create_dir_all(work)?;
    for line in std::io::stdin().lines() {
        let damage = damage(&templates, seed, line?.trim().parse()?);
        let classified = classify(&templates, &damage, work)?;
        let mut out = std::io::stdout();
        writeln!(out, "{}", serde_json::to_string(&classified)?)?;
        out.flush()?;
    }
    Ok(())
}

/// Classifies all `numbers`, with one worker per core. Every `real_every`-th also goes through the real programs.
/// `done` receives the running count.
pub fn classify_all(
    pool_config: &PoolConfig,
    templates: &Templates,
    numbers: &[u64],
    real_every: u64,
    done: &(dyn Fn(u64) + Sync),
) -> Result<BTreeMap<u64, Classified>> {
    let next = AtomicU64::new(0);
    let classified = Mutex::new(BTreeMap::new());
    let jobs = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..jobs)
            .map(|job| {
                let next = &next;
                let classified = &classified;
                scope.spawn(move || -> Result<()> {
                    let mut slot = Slot { pool_config, job, worker: None };
                    loop {
                        let at = next.fetch_add(1, Ordering::Relaxed);
                        let Some(number) = numbers.get(at as usize) else { return Ok(()) };
                        let mut verdict = slot.classify(*number)?;
                        if at.is_multiple_of(real_every) {
                            let damage = damage(templates, pool_config.seed, *number);
                            let work = pool_config.work.join(format!("real-{job}"));
                            if let Some(wrong) = real::start(templates, &damage, &verdict, &work)? {
                                verdict = (Verdict::Failure, format!("the real programs: {wrong}; {}", verdict.1));
                            }
                        }
                        let mut classified = classified.lock().unwrap_or_else(PoisonError::into_inner);
                        classified.insert(*number, verdict);
                        done(classified.len() as u64);
                    }
                })
            })
            .collect();
        threads.into_iter().try_for_each(|thread| thread.join().unwrap_or_else(|_| anyhow::bail!("a panic of a test")))
    })?;
    Ok(classified.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// A slot of the pool, which restarts its worker when needed.
struct Slot<'a> {
    pool_config: &'a PoolConfig,
    job: usize,
    worker: Option<Worker>,
}

struct Worker {
    process: Process,
    numbers: ChildStdin,
    lines: Receiver<String>,
    classified: u32,
}

impl Slot<'_> {
    fn classify(&mut self, number: u64) -> Result<Classified> {
        if self.worker.as_ref().is_none_or(|worker| worker.classified == PER_PROCESS) {
            self.worker = None;
            self.worker = Some(self.spawn()?);
        }
        let worker = self.worker.as_mut().context("a worker")?;
        worker.classified += 1;
        // If the worker has exited, the missing response reports that.
        let _ = writeln!(worker.numbers, "{number}");
        let ending = match worker.lines.recv_timeout(DEADLINE) {
            Ok(line) => {
                let classified: Classified = serde_json::from_str(&line).context(line)?;
                return Ok(match self.panics()? {
                    Some(panic) => (Verdict::Failure, format!("a panic was printed: {panic}; {}", classified.1)),
                    None => classified,
                });
            }
            Err(RecvTimeoutError::Timeout) => "ENDLESS START".to_owned(),
            Err(RecvTimeoutError::Disconnected) => {
                let status = worker.process.wait()?;
                format!("the process exited with {status}")
            }
        };
        self.worker = None;
        let stderr = std::fs::read_to_string(self.log()).unwrap_or_default();
        Ok((Verdict::Failure, format!("{ending}: {}", stderr.trim())))
    }

    /// Takes the panic messages that the worker has printed since the last call. A node would print the same.
    fn panics(&self) -> Result<Option<String>> {
        let stderr = std::fs::read_to_string(self.log())?;
        if stderr.is_empty() {
            return Ok(None);
        }
        File::options().write(true).open(self.log())?.set_len(0)?;
        Ok(Some(stderr.trim().to_owned()))
    }

    fn log(&self) -> PathBuf {
        self.pool_config.work.join(format!("worker-{}.log", self.job))
    }

    fn spawn(&self) -> Result<Worker> {
        let work = self.pool_config.work.join(format!("worker-{}", self.job));
        if work.exists() {
            std::fs::remove_dir_all(&work)?;
        }
        std::fs::create_dir_all(&work)?;
        File::create(self.log())?;
        let mut command = Command::new(&self.pool_config.program);
        command
            .args(["damage", "--worker"])
            .arg(&work)
            .arg("--templates")
            .arg(&self.pool_config.templates)
            .args(["--seed", &self.pool_config.seed.to_string()])
            .env("TMPDIR", &work)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::options().append(true).open(self.log())?);
        let mut process = Process::spawn(&mut command)?;
        let numbers = process.stdin.take().context("its input")?;
        let out = process.stdout.take().context("its output")?;
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || {
            for line in BufReader::new(out).lines().map_while(Result::ok) {
                if sender.send(line).is_err() {
                    return;
                }
            }
        });
        Ok(Worker { process, numbers, lines, classified: 0 })
    }
}

/// Creates the scratch directory and the workers' configuration.
pub fn pool_config(program: &Path, templates: &Path, seed: u64) -> Result<(tempfile::TempDir, PoolConfig)> {
    let work = files::scratch_dir()?;
    let pool_config =
        PoolConfig { program: program.to_owned(), templates: templates.to_owned(), seed, work: work.path().to_owned() };
    Ok((work, pool_config))
}

//! The programs under test: found beside the test's own executable, and built first if they are missing or older than
//! the sources.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use anyhow::{Context, Result, ensure};

/// Folders whose files the programs are made of.
const SOURCES: [&str; 5] = ["ctl", "daemon", "gateway", "lib", "relay"];
/// What `cargo build` builds.
const PROGRAMS: [&str; 4] = ["bankctl", "raftbankd", "raftbank-httpd", "raftbank-relayd"];

/// A program of this build's profile, such as `raftbankd`. The first one that a process asks for
/// brings all of them up to date.
///
/// # Errors
/// They cannot be built.
pub fn program(name: &str) -> Result<PathBuf> {
    static FOLDER: Mutex<Option<PathBuf>> = Mutex::new(None);
    let mut known = FOLDER.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(folder) = &*known {
        return Ok(folder.join(name));
    }
    let folder = folder()?;
    let newest = SOURCES.iter().filter_map(|source| newest(&workspace().join(source))).max();
    if PROGRAMS.iter().any(|program| changed(&folder.join(program)) < newest) {
        eprintln!("first the programs are built: their sources are newer");
        // All that `cargo build` builds, so that nothing is compiled a second time with other features.
        cargo_build(&folder)?;
    }
    Ok(known.insert(folder).join(name))
}

/// The command that runs the daemon `name` with a configuration file.
pub fn daemon(name: &str, config: &Path) -> Result<Command> {
    let mut command = Command::new(program(name)?);
    command.arg("--config").arg(config).stdin(Stdio::null());
    Ok(command)
}

/// The workspace's root.
pub fn workspace() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().map_or_else(|| PathBuf::from("."), Path::to_path_buf)
}

/// `target/PROFILE` of the running test.
fn folder() -> Result<PathBuf> {
    let own = std::env::current_exe().context("the test's own path")?;
    let dir = own.parent().context("the test's folder")?;
    // Tests lie in `deps`, programs beside it.
    Ok(if dir.ends_with("deps") { dir.parent().unwrap_or(dir) } else { dir }.to_owned())
}

fn changed(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).and_then(|meta| meta.modified()).ok()
}

/// When the youngest source below a folder was changed. Tests are no part of the programs.
fn newest(dir: &Path) -> Option<SystemTime> {
    let entries = fs::read_dir(dir).ok()?.filter_map(Result::ok).map(|entry| entry.path());
    let times = entries.filter_map(|path| match path.extension() {
        _ if path.is_dir() => (!path.ends_with("tests")).then(|| newest(&path)).flatten(),
        Some(kind) if ["rs", "toml", "css", "js", "svg"].iter().any(|one| kind == *one) => changed(&path),
        _ => None,
    });
    times.max()
}

/// Builds into `folder`, which is `TARGET/PROFILE`.
fn cargo_build(folder: &Path) -> Result<()> {
    let target = folder.parent().context("the target folder")?;
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.current_dir(workspace()).args(["build", "--quiet", "--target-dir"]).arg(target);
    if folder.ends_with("release") {
        command.arg("--release");
    }
    let status = command.status().context("cargo build")?;
    ensure!(status.success(), "`cargo build` failed");
    // Cargo leaves a program that needs no change as old as it was.
    for file in PROGRAMS.iter().filter_map(|program| fs::File::open(folder.join(program)).ok()) {
        file.set_modified(SystemTime::now())?;
    }
    Ok(())
}

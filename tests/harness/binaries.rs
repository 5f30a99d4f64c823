//! The programs under test. They are found beside the test's executable, and rebuilt if they are missing or stale.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use anyhow::{Context, Result, ensure};

/// The directories with the programs' sources.
const SOURCES: [&str; 5] = ["ctl", "daemon", "gateway", "lib", "relay"];
/// What `cargo build` builds.
const PROGRAMS: [&str; 4] = ["bankctl", "raftbankd", "raftbank-httpd", "raftbank-relayd"];

/// The path of a program in this build's profile, such as `raftbankd`. The first call in a process brings all programs
/// up to date. `RAFTBANK_BIN` names another directory instead, such as the `bin/` of a release.
pub fn program(name: &str) -> Result<PathBuf> {
    static DIR: Mutex<Option<PathBuf>> = Mutex::new(None);
    if let Some(dir) = std::env::var_os("RAFTBANK_BIN") {
        let path = Path::new(&dir).join(name);
        return path.canonicalize().with_context(|| format!("RAFTBANK_BIN: {}", path.display()));
    }
    let mut known = DIR.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(dir) = &*known {
        return Ok(dir.join(name));
    }
    let dir = profile_dir()?;
    let newest = SOURCES.iter().filter_map(|source| newest(&workspace().join(source))).max();
    if PROGRAMS.iter().any(|program| modified(&dir.join(program)) < newest) {
        eprintln!("rebuilding the programs under test: their sources are newer");
        // Build all of them together, so that nothing is recompiled with other features.
        cargo_build(&dir)?;
        // Cargo does not touch a program that is up to date. The clock is not used, because it may be faked.
        for path in PROGRAMS.map(|program| dir.join(program)) {
            if let Some(newest) = newest.filter(|newest| modified(&path) < Some(*newest)) {
                fs::File::open(path)?.set_modified(newest)?;
            }
        }
    }
    Ok(known.insert(dir).join(name))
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

/// The target directory of the running test.
pub fn target_dir() -> Result<PathBuf> {
    Ok(profile_dir()?.parent().context("the target directory")?.to_owned())
}

/// Whether the running program was built with another profile than `dev`.
pub fn is_release() -> Result<bool> {
    Ok(!profile_dir()?.ends_with("debug"))
}

/// `target/PROFILE` of the running test.
fn profile_dir() -> Result<PathBuf> {
    let own = std::env::current_exe().context("the test's own path")?;
    let dir = own.parent().context("the test's directory")?;
    // Test executables are in `deps`, and programs in its parent.
    Ok(if dir.ends_with("deps") { dir.parent().unwrap_or(dir) } else { dir }.to_owned())
}

fn modified(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).and_then(|meta| meta.modified()).ok()
}

/// The newest modification time of a source file below `dir`, ignoring tests.
fn newest(dir: &Path) -> Option<SystemTime> {
    let entries = fs::read_dir(dir).ok()?.filter_map(Result::ok).map(|entry| entry.path());
    let times = entries.filter_map(|path| match path.extension() {
        _ if path.is_dir() => (!path.ends_with("tests")).then(|| newest(&path)).flatten(),
        Some(kind) if ["rs", "toml", "css", "js", "svg"].iter().any(|one| kind == *one) => modified(&path),
        _ => None,
    });
    times.max()
}

/// Builds into `dir`, which is `TARGET/PROFILE`.
fn cargo_build(dir: &Path) -> Result<()> {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    let build: &[&str] = if dir.ends_with("release") { &["build", "--release"] } else { &["dev-build"] };
    command.current_dir(workspace()).args(build).args(["--quiet", "--target-dir"]).arg(target_dir()?);
    // `cargo test` sets these for the test's package. A build script that watches them would rerun, now and next time.
    for (name, _) in std::env::vars_os() {
        if ["CARGO_MANIFEST_", "CARGO_PKG_"].iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
            command.env_remove(name);
        }
    }
    let status = command.status().context("cargo build")?;
    ensure!(status.success(), "`cargo build` failed");
    Ok(())
}

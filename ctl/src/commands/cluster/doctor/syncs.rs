//! Checks the latency of syncs in the data directory.
//!
//! A process cannot exit while one of its threads waits for a hung disk, so a child process measures.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use raftbank_api::Finding;
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use serde_json::{Value, json};
use tokio::process::Command;
use tokio::time::timeout;

use super::view::HostView;
use crate::local::diagnosis::CHECK_DISK;

const CHECK: &str = "disk.sync";
/// The number of syncs that are measured, if time allows.
const SYNCS: usize = 16;
/// A slower median delays every block.
const SLOW_SYNC: Duration = Duration::from_millis(50);
/// A failover waits for several syncs, so it then outlasts the default timeout of a request.
const VERY_SLOW_SYNC: Duration = Duration::from_secs(1);

/// Sync durations in ascending order.
type Measurement = Result<Vec<Duration>, Errno>;

/// Returns the node's own finding if it has one, and otherwise measures.
pub async fn check(view: &HostView) -> Option<Finding> {
    if let Some(stall) = view.node_findings(CHECK).pop() {
        return Some(stall);
    }
    let dir = view.data_dir()?;
    Some(match timeout(view.limit, measure_in_child(dir, view.limit / 3)).await {
        // The check of the data directory reports these.
        Ok(Ok(Err(Errno::NOENT | Errno::NOTDIR))) => return None,
        Ok(Ok(measurement)) => judge(view, measurement),
        Ok(Err(error)) => Finding::note(CHECK, format!("not measured: the child process failed: {error}")),
        Err(_) => {
            let message = format!("a sync in {} did not finish within {:.1?}", dir.display(), view.limit);
            Finding::problem(CHECK, message, CHECK_DISK)
        }
    })
}

/// The child's side of the measurement. Returns its output.
pub fn measure_for_parent(dir: &Path, limit: Duration) -> Value {
    json!(measure(dir, limit).map_err(Errno::raw_os_error))
}

async fn measure_in_child(dir: &Path, limit: Duration) -> io::Result<Measurement> {
    // This path works even after an upgrade has replaced the program's file.
    let mut command = Command::new("/proc/self/exe");
    command.args(["--timeout", &format!("{}ms", limit.as_millis().max(1)), "doctor", "--measure-syncs"]).arg(dir);
    let output = command.stdin(Stdio::null()).kill_on_drop(true).output().await?;
    if !output.status.success() {
        return Err(io::Error::other(format!("{}: {}", output.status, String::from_utf8_lossy(&output.stderr).trim())));
    }
    let measurement: Result<Vec<Duration>, i32> = serde_json::from_slice(&output.stdout)?;
    Ok(measurement.map_err(Errno::from_raw_os_error))
}

/// Judges a measurement, or falls back to the node's figures.
fn judge(view: &HostView, measurement: Measurement) -> Finding {
    let by_node = view.diagnosed().map(|diagnosis| diagnosis.syncs).filter(|syncs| syncs.count > 0);
    let (source, p50, max) = match (measurement, by_node) {
        (Ok(times), _) => {
            let p50 = times.get(times.len() / 2).copied().unwrap_or_default();
            (format!("{} syncs measured", times.len()), p50, times.last().copied().unwrap_or_default())
        }
        (Err(_), Some(syncs)) => (
            format!("{} syncs reported by the node", syncs.window),
            Duration::from_micros(syncs.p50_us),
            Duration::from_micros(syncs.p99_us),
        ),
        (Err(why), None) => return unmeasured(why),
    };
    let message = format!("{source}: median {p50:.1?}, tail {max:.1?}");
    let remedy = "use a dedicated disk or an SSD, or reduce competing I/O; every block waits for a quorum to sync";
    if p50 > SLOW_SYNC || max > VERY_SLOW_SYNC {
        Finding::warning(CHECK, message, remedy)
    } else {
        Finding::ok(CHECK, message)
    }
}

/// Explains a failed measurement. A disk error is a problem rather than a note.
fn unmeasured(why: Errno) -> Finding {
    let note = |why: &str| Finding::note(CHECK, format!("not measured: {why}"));
    match why {
        Errno::ACCESS | Errno::PERM => note("this user cannot write to the data directory"),
        // A kernel without `O_TMPFILE` takes the call for opening a directory for writing.
        Errno::OPNOTSUPP | Errno::ISDIR | Errno::INVAL => note("the file system does not support O_TMPFILE"),
        Errno::NOSPC | Errno::DQUOT => Finding::problem(
            CHECK,
            format!("not measured: {why}"),
            "free up space (df -h) or inodes (df -i); the node exits with code 7 when the disk is full",
        ),
        _ => Finding::problem(
            CHECK,
            format!("cannot write to the data directory: {why}"),
            "check the disk: dmesg | tail",
        ),
    }
}

/// Syncs an anonymous file, so that nothing is ever left behind.
fn measure(dir: &Path, limit: Duration) -> Measurement {
    let number_of = |error: io::Error| Errno::from_io_error(&error).unwrap_or(Errno::IO);
    let unnamed = OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::open(dir, unnamed, Mode::RUSR | Mode::WUSR)?);
    let begun = Instant::now();
    let mut times = Vec::with_capacity(SYNCS);
    for number in 0..SYNCS as u64 {
        file.write_all_at(&[0x5a; 4_096], number * 4_096).map_err(number_of)?;
        let started = Instant::now();
        file.sync_data().map_err(number_of)?;
        times.push(started.elapsed());
        if begun.elapsed() > limit {
            break;
        }
    }
    times.sort_unstable();
    Ok(times)
}

#[cfg(test)]
mod tests {
    use raftbank_api::Level;

    use super::{Duration, Errno, measure, unmeasured};

    #[test]
    fn measuring_leaves_no_file_and_explains_failures() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        if let Ok(times) = measure(dir.path(), Duration::from_secs(9)) {
            assert!(!times.is_empty());
            assert!(times.is_sorted());
        }
        assert_eq!(std::fs::read_dir(dir.path()).expect("listed").count(), 0);
        assert_eq!(measure(&dir.path().join("missing"), Duration::from_secs(9)), Err(Errno::NOENT));
        let reason = |why| unmeasured(why).message;
        assert!(reason(Errno::ACCESS).contains("this user"));
        for other in [Errno::OPNOTSUPP, Errno::NOSPC, Errno::ROFS, Errno::IO] {
            assert!(!reason(other).contains("this user"), "{other}");
        }
        assert_eq!(unmeasured(Errno::NOSPC).level, Level::Problem);
        assert_eq!(unmeasured(Errno::OPNOTSUPP).level, Level::Note);
    }
}

//! `bankctl dev down`: stops a development cluster from another terminal, and keeps its data.

use std::path::Path;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::net::UnixStream;
use tokio::time::{sleep, timeout};

use super::layout::Layout;
use super::process;
use crate::failure::Failure;
use crate::local::paths::CONTROL_SOCKET;
use crate::output::{note, waiting};

/// Longer than `dev up` gives its processes to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Returns once every process has ended. Stopping a cluster that is down is no error.
pub async fn run(dir: &Path) -> Result<(), Failure> {
    let socket = dir.join(CONTROL_SOCKET);
    if let Ok(stream) = UnixStream::connect(&socket).await {
        // A signal, because the `dev up` of every release stops on it. A pid in a file could be stale.
        let pid = stream.peer_cred().ok().and_then(|peer| Pid::from_raw(peer.pid()?));
        let pid = pid.ok_or_else(|| Failure::internal("`bankctl dev up` runs in another container; stop it there"))?;
        kill_process(pid, Signal::TERM)
            .map_err(|error| Failure::internal(format!("cannot stop `bankctl dev up`: {error}")))?;
        let spinner = waiting();
        spinner.set_message("stopping");
        // It removes the socket last.
        let stopped = async {
            while socket.exists() {
                sleep(POLL_INTERVAL).await;
            }
        };
        let late = |_| Failure::internal(format!("`bankctl dev up` has not stopped within {STOP_TIMEOUT:?}"));
        timeout(STOP_TIMEOUT, stopped).await.map_err(late)?;
    } else if dir.join("genesis.toml").exists() {
        process::stop_orphans(&Layout::prepare(dir, None, None)?).await;
    } else {
        let message = format!("there is no development cluster in {}", dir.display());
        return Err(Failure::usage("no_dev_up", message).hint("name its directory with --dir DIR"));
    }
    note(&format!("the cluster is stopped; its data stays in {}", dir.display()));
    Ok(())
}

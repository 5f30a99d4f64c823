//! Rewrites advice for a development cluster, which has neither systemd units nor other machines.

use std::path::Path;

use raftbank_api::Finding;

use super::layout;
use crate::local::paths::{CONTROL_SOCKET, NodePaths};

/// What only an installation has.
const INSTALLED: [&str; 3] = ["systemctl", "journalctl", "their machines"];

/// Leaves the findings as they are unless `dev up` runs the node at this socket.
pub fn adapt(findings: &mut [Finding], socket: &Path) {
    let Some(dir) = socket.parent().filter(|dir| dir.join(CONTROL_SOCKET).exists()) else { return };
    let start = |name: &String| NodePaths::of_socket(&dir.join(format!("{name}.sock")), Path::new("/")).start_command();
    let starts = Vec::from_iter(layout::stopped_processes(dir).iter().map(start));
    for finding in findings {
        let is_backup = finding.check.starts_with("data.backup");
        if is_backup && let Some((state, _timer)) = finding.message.split_once("; raftbank-backup.timer") {
            finding.message = format!("{state}; bankctl backup DIR takes one");
        }
        if finding.remedy.as_ref().is_some_and(|remedy| INSTALLED.iter().any(|word| remedy.contains(word))) {
            finding.remedy = Some(if is_backup {
                "take a new one with bankctl backup DIR".to_owned()
            } else if starts.is_empty() {
                format!("unless a fault is injected, see the logs in {}", dir.join("logs").display())
            } else {
                starts.join("; ")
            });
        }
    }
}

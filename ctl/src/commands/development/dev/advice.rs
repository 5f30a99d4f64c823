//! Rewrites advice for a development cluster, which has neither systemd units nor other machines.

use std::path::Path;
use std::time::Duration;

use raftbank_api::{Finding, Level, codes, injected};

use super::layout;
use crate::context::Context;
use crate::failure::Failure;
use crate::local::diagnosis;
use crate::local::paths::{CONTROL_SOCKET, NodePaths};

const DIAGNOSIS_TIMEOUT: Duration = Duration::from_millis(250);
/// What only an installation has.
const INSTALLED: [&str; 3] = ["systemctl", "journalctl", "their machines"];

/// Leaves the findings as they are unless the node at this socket belongs to a development cluster.
pub fn adapt(findings: &mut [Finding], socket: &Path) {
    let Some(dir) = cluster_dir(socket) else { return };
    let is_supervised = dir.join(CONTROL_SOCKET).exists();
    let start = |name: &String| NodePaths::of_socket(&dir.join(format!("{name}.sock")), Path::new("/")).start_command();
    let stopped = layout::stopped_processes(dir);
    let has_faults = findings.iter().any(|finding| finding.check == injected::CHECK && finding.level > Level::Ok);
    for finding in findings {
        let is_backup = finding.check.starts_with("data.backup");
        if is_backup && let Some((state, _timer)) = finding.message.split_once("; raftbank-backup.timer") {
            finding.message = format!("{state}; bankctl backup DIR takes one");
        }
        if let Some(remedy) =
            finding.remedy.as_ref().filter(|remedy| INSTALLED.iter().any(|word| remedy.contains(word)))
        {
            // A stopped node that is not among the missing members has been removed.
            let is_needed = |name: &&String| {
                finding.check != "cluster.majority"
                    || name.starts_with(layout::RELAY)
                    || finding.message.contains(&format!(" {name} ("))
            };
            let starts: Vec<_> = stopped.iter().filter(is_needed).map(start).collect();
            let standby = remedy.find(". The standby").map_or("", |at| &remedy[at..]);
            let advice = if finding.check == "cluster.removed" {
                format!("stop it with bankctl dev kill {}", socket.file_stem().unwrap_or_default().display())
            } else if is_backup {
                "take a new backup with bankctl backup DIR".to_owned()
            } else if has_faults && (starts.is_empty() || !is_supervised) {
                "remove the injected faults first".to_owned()
            } else if let Some(command) = NodePaths::of_socket(socket, Path::new("/")).resume_command() {
                command
            } else if !is_supervised {
                "check the terminal of each node and relay".to_owned()
            } else if starts.is_empty() {
                format!("see the logs in {}", dir.join("logs").display())
            } else {
                starts.join("; ")
            };
            finding.remedy = Some(advice + standby);
        }
    }
}

/// Like [`adapt`], for the steps that a failure suggests.
pub async fn adapt_failure(failure: &mut Failure, context: &Context) {
    let socket = &context.node_sockets[0];
    if cluster_dir(socket).is_none() {
        return;
    }
    if failure.code == codes::UNREACHABLE && context.node.within(DIAGNOSIS_TIMEOUT).connect().await.is_err() {
        let absence = diagnosis::diagnose(socket, Path::new("/"), DIAGNOSIS_TIMEOUT).await;
        failure.next = absence.next;
    }
    for step in &mut failure.next {
        let mut findings = [Finding::problem("", "", step.as_str())];
        adapt(&mut findings, socket);
        *step = findings[0].remedy.take().unwrap_or_default();
    }
}

fn cluster_dir(socket: &Path) -> Option<&Path> {
    socket.parent().filter(|dir| !layout::nodes_of(dir).is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn check_that_finds_no_injected_fault_is_not_blamed() -> std::io::Result<()> {
        let dir = tempfile::tempdir()?;
        std::fs::write(dir.path().join("cluster.json"), r#"{"nodes":[{"id":"n1","socket":"n1.sock"}]}"#)?;
        let missing =
            Finding::warning("cluster.majority", "missing: n2 (never seen)", "on their machines. The standby n4");
        let mut findings = [missing, Finding::ok(injected::CHECK, "no injected faults")];
        adapt(&mut findings, &dir.path().join("n1.sock"));
        assert_eq!(findings[0].remedy.as_deref(), Some("check the terminal of each node and relay. The standby n4"));
        Ok(())
    }
}

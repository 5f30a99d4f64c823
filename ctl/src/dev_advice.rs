//! Rewrites advice for a development cluster, which has neither systemd units nor other machines.

use std::path::Path;
use std::time::Duration;

use raftbank_api::relay_problem::RelayProblem;
use raftbank_api::{ErrorCause, Finding, Level, codes, injected};

use crate::context::Context;
use crate::failure::Failure;
use crate::local::paths::{CONTROL_SOCKET, NodePaths};
use crate::local::{dev_cluster, diagnosis, host};

const DIAGNOSIS_TIMEOUT: Duration = Duration::from_millis(250);

/// The checks whose remedies rely on systemd or on several machines. A node does not know how it was installed.
const ABOUT_SERVICES: [&str; 6] =
    ["cluster.majority", "cluster.commit", "cluster.removed", "relay.link", "relay.reach", "data.backup"];

/// Leaves the findings as they are unless the node at this socket belongs to a development cluster.
pub fn adapt(findings: &mut [Finding], socket: &Path) {
    let Some(dir) = cluster_dir(socket) else { return };
    // The advice for an unfinished upgrade holds here too, and no process needs to be started.
    if findings.iter().any(|finding| finding.check == RelayProblem::OtherVersion.check()) {
        return;
    }
    let cluster = DevCluster {
        dir,
        socket,
        is_supervised: dir.join(CONTROL_SOCKET).exists(),
        stopped: dev_cluster::stopped_processes(dir),
        has_faults: findings.iter().any(|finding| finding.check == injected::CHECK && finding.level > Level::Ok),
    };
    for finding in findings {
        // This note otherwise points to the backup timer.
        if finding.check == "data.backup" && finding.level == Level::Note {
            finding.message = "no backup was taken through this node yet; bankctl backup DIR takes one".to_owned();
        }
        if finding.remedy.is_some() && ABOUT_SERVICES.iter().any(|check| finding.check.starts_with(check)) {
            finding.remedy = Some(cluster.remedy(finding) + finding.takeover.as_deref().unwrap_or_default());
        }
    }
}

/// The state of a development cluster, as far as it decides the advice.
struct DevCluster<'a> {
    dir: &'a Path,
    /// The socket of the node whose findings are adapted.
    socket: &'a Path,
    /// Whether `dev up` is running. Otherwise the user runs each process in a terminal, or has stopped the cluster.
    is_supervised: bool,
    /// The names of the nodes and relays that are not running.
    stopped: Vec<String>,
    has_faults: bool,
}

impl DevCluster<'_> {
    fn remedy(&self, finding: &Finding) -> String {
        let starts = self.start_commands(finding);
        if finding.check == "cluster.removed" {
            format!("stop it with bankctl dev kill {}", self.socket.file_stem().unwrap_or_default().display())
        } else if finding.check.starts_with("data.backup") {
            "take a new backup with bankctl backup DIR".to_owned()
        } else if self.has_faults && (starts.is_empty() || !self.is_supervised) {
            "remove the injected faults first".to_owned()
        } else if let Some(command) = NodePaths::of_socket(self.socket, host::root()).resume_command() {
            command
        } else if !self.is_supervised {
            "check the terminal of each node and relay".to_owned()
        } else if starts.is_empty() {
            format!("see the logs in {}", self.dir.join("logs").display())
        } else {
            starts.join("; ")
        }
    }

    /// The commands that start the stopped processes that may have caused this finding.
    fn start_commands(&self, finding: &Finding) -> Vec<String> {
        let mut commands = Vec::new();
        for name in &self.stopped {
            // A stopped node that is not among the missing members has been removed.
            let is_removed = finding.check == "cluster.majority"
                && !name.starts_with(dev_cluster::RELAY)
                && !finding.members.contains(name);
            if !is_removed {
                let socket = self.dir.join(format!("{name}.sock"));
                commands.push(NodePaths::of_socket(&socket, host::root()).start_command());
            }
        }
        commands
    }
}

/// Like [`adapt`], for the steps that a failure suggests.
pub async fn adapt_failure(failure: &mut Failure, context: &Context) {
    let socket = &context.node_sockets[0];
    if cluster_dir(socket).is_none() {
        return;
    }
    if failure.code == codes::UNREACHABLE && context.node.within(DIAGNOSIS_TIMEOUT).connect().await.is_err() {
        let absence = diagnosis::diagnose(socket, host::root(), DIAGNOSIS_TIMEOUT).await;
        failure.next = absence.next;
    }
    if failure.cause == Some(ErrorCause::NoRelay) {
        let mut findings = [Finding::problem("relay.link", "", failure.next.concat())];
        adapt(&mut findings, socket);
        failure.next = Vec::from_iter(findings[0].remedy.take());
    }
}

fn cluster_dir(socket: &Path) -> Option<&Path> {
    socket.parent().filter(|dir| !dev_cluster::nodes_of(dir).is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn check_that_finds_no_injected_fault_is_not_blamed() -> std::io::Result<()> {
        let dir = tempfile::tempdir()?;
        std::fs::write(dir.path().join("cluster.json"), r#"{"nodes":[{"id":"n1","socket":"n1.sock"}]}"#)?;
        let missing = Finding::warning("cluster.majority", "missing: n2 (never seen)", "on their machines");
        let missing = Finding { takeover: Some(". The standby n4".to_owned()), ..missing };
        let mut findings = [missing, Finding::ok(injected::CHECK, "no injected faults")];
        adapt(&mut findings, &dir.path().join("n1.sock"));
        assert_eq!(findings[0].remedy.as_deref(), Some("check the terminal of each node and relay. The standby n4"));
        Ok(())
    }
}

//! Checks the configuration files and the genesis file, and whether an installation or a recovery was interrupted.

use std::path::Path;

use raftbank_api::Finding;

use super::view::HostView;
use crate::local::command::{self, ProcessOutput};
use crate::local::files::{FileError, GenesisFile};
use crate::local::recovery::unfinished_recovery;
use crate::local::restore;

/// The limit on a daemon's output.
const REPORT_BYTES_MAX: usize = 16 << 10;

/// Checks both configurations and the genesis file. Also returns the genesis file's cluster id.
pub async fn check(view: &HostView) -> (Vec<Finding>, Option<String>) {
    // Concurrently, so that each gets the whole timeout.
    let ((node, cluster_id), relay) = tokio::join!(node(view), relay(view));
    let mut findings = Vec::from_iter(node);
    if let (Ok(file), Some(Ok(genesis))) = (&view.node, &view.genesis)
        && !file.ignores_genesis_file()
    {
        findings.push(salt(genesis, &file.genesis));
        findings.push(member(genesis, file.id.as_deref().unwrap_or_default()));
    }
    findings.extend(relay);
    (findings, cluster_id)
}

/// Checks the node's configuration with `raftbankd --check-config`, which also reports the genesis file's cluster id.
async fn node(view: &HostView) -> (Option<Finding>, Option<String>) {
    let check = "config.node";
    if view.is_relay_only() {
        return (None, None);
    }
    let Some(path) = &view.paths.config else {
        let message = format!("cannot tell which configuration file belongs to {}", view.paths.socket.display());
        return (
            Some(Finding { remedy: Some("specify it with --config FILE".into()), ..Finding::note(check, message) }),
            None,
        );
    };
    let command = view.paths.check_command();
    match &view.node {
        Ok(_) => {}
        Err(file_error @ FileError::Invalid { .. }) => {
            return (Some(Finding::problem(check, file_error.to_string(), command)), None);
        }
        Err(file_error) => return (Some(Finding::note(check, file_error.to_string())), None),
    }
    match validated(check, "raftbankd", path, &view.paths.environment, view, &command).await {
        Ok(report) => {
            let node = value(&report, "node").unwrap_or_default();
            // The report's label for the cluster's name is "bank".
            let name = value(&report, "bank").unwrap_or_default();
            let finding = Finding::ok(check, format!("{} is valid: {node} in cluster {name:?}", path.display()));
            (Some(finding), value(&report, "cluster id").map(str::to_owned))
        }
        // The genesis file alone may be hidden from this user.
        Err(finding) if !view.caller.root && finding.message.contains("Permission denied") => (
            Some(Finding::note(check, format!("this user cannot read all of the configuration: {}", finding.message))),
            None,
        ),
        Err(finding) => (Some(finding), None),
    }
}

/// Returns `None` if there is no local relay and none was specified.
async fn relay(view: &HostView) -> Option<Finding> {
    let has_local_relay = view.relay_diagnosis.is_ok();
    if !view.is_relay_specified && !has_local_relay {
        return None;
    }
    let check = "config.relay";
    let path = &view.relay_config;
    let command = format!("raftbank-relayd --config {} --check-config", path.display());
    Some(match &view.relay {
        Ok(_) => match validated(check, "raftbank-relayd", path, &[], view, &command).await {
            Ok(_) => Finding::ok(check, format!("{} is valid", path.display())),
            Err(finding) => finding,
        },
        Err(file_error @ FileError::Invalid { .. }) => Finding::problem(check, file_error.to_string(), command),
        Err(file_error) => Finding::note(check, file_error.to_string()),
    })
}

/// Runs `--check-config`. Returns its report, or a finding if the configuration is invalid.
async fn validated(
    check: &'static str,
    program: &str,
    config: &Path,
    environment: &[(String, String)],
    view: &HostView,
    command: &str,
) -> Result<String, Finding> {
    let arguments = [Path::new("--config"), config, Path::new("--check-config")];
    let ran = match command::find_own(program) {
        Some(path) => command::run(&path, arguments, environment, view.limit, REPORT_BYTES_MAX).await,
        None => Err(format!("{program} not found")),
    };
    match ran {
        Ok(ProcessOutput { code: Some(0), stdout, .. }) => Ok(stdout),
        Ok(ProcessOutput { stderr, .. }) => {
            let reason = stderr.lines().find(|line| !line.trim().is_empty()).unwrap_or("the configuration is invalid");
            Err(Finding::problem(check, reason, format!("fix it, then: {command}")))
        }
        Err(error) => Err(Finding::note(check, format!("{} was not validated: {error}", config.display()))),
    }
}

/// Reports a `cluster install` or `recover` that was interrupted, and may have left the gateway or the backups off.
pub fn installation(view: &HostView) -> Vec<Finding> {
    let Some(etc) = view.paths.config.as_deref().and_then(Path::parent) else { return Vec::new() };
    if let Some(remedy) = unfinished_recovery(etc) {
        let message = "bankctl cluster recover has not finished on this machine";
        return vec![Finding::problem("config.install", message, remedy)];
    }
    let Some(record) = crate::commands::cluster::deployment::unfinished_installation(etc) else { return Vec::new() };
    let remedy = match view.data_dir().and_then(|dir| restore::unfinished(etc, dir)) {
        Some(why) => why.next.join("; "),
        None => {
            let mut mark_as_done = format!("echo installed > {}", record.display());
            // An interrupted `install --restore` has saved its command line, which would keep it marked as unfinished.
            let saved_command = restore::command_file(etc);
            if saved_command.exists() {
                mark_as_done = format!("rm {}; {mark_as_done}", saved_command.display());
            }
            format!(
                "run it again with the same bundle and options. If you completed the set-up by hand instead: \
                 {mark_as_done}"
            )
        }
    };
    vec![Finding::problem("config.install", "bankctl cluster install has not finished on this machine", remedy)]
}

fn salt(genesis: &GenesisFile, path: &Path) -> Finding {
    let check = "config.salt";
    if genesis.sample_salt {
        let message = format!(
            "{} still contains the sample salt, so this cluster cannot be distinguished from others",
            path.display()
        );
        let remedy = "before the first --init, replace it on all members: head -c 16 /dev/urandom | base64";
        return Finding::problem(check, message, remedy);
    }
    Finding::ok(check, "the genesis file has its own salt")
}

fn member(genesis: &GenesisFile, id: &str) -> Finding {
    if genesis.members.is_empty() {
        return Finding::note("config.member", "the genesis file has no [members] table to compare node.id with");
    }
    let members = genesis.members.join(", ");
    if genesis.members.iter().any(|member| member == id) {
        return Finding::ok("config.member", format!("{id} is one of the cluster's members: {members}"));
    }
    let message = format!("node.id = {id:?} is not one of the cluster's members: {members}");
    Finding::problem(
        "config.member",
        message,
        "set node.id to one of them, or add the node with bankctl cluster add (membership.md, Add a member)",
    )
}

/// Returns the value of a report line such as `cluster id    0123…`.
fn value<'a>(report: &'a str, name: &str) -> Option<&'a str> {
    report.lines().find_map(|line| Some(line.strip_prefix(name)?.strip_prefix(' ')?.trim()))
}

#[cfg(test)]
mod tests {
    use super::value;

    #[test]
    fn parses_report_lines() {
        let report = "bank          test\ncluster id    0a1b\nnode          n1 (member 1 of 3)\n";
        assert_eq!(value(report, "cluster id"), Some("0a1b"));
        assert_eq!(value(report, "node"), Some("n1 (member 1 of 3)"));
        assert_eq!(value(report, "clu"), None);
    }
}

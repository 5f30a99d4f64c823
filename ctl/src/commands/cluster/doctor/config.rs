//! Checks the configuration files and the genesis file, and whether an installation or a recovery was interrupted.

use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;

use raftbank_api::Finding;
use raftbank_member::data_dir::{JOIN, has_block_0};
use raftbank_member::job::Job;

use super::view::HostView;
use crate::local::command::{self, ProcessOutput};
use crate::local::files::{FileError, GenesisFile, NodeFile};

/// The limit on a daemon's output.
const REPORT_BYTES_MAX: usize = 16 << 10;

/// Checks both configurations and the genesis file. Also returns the genesis file's cluster id.
pub async fn check(view: &HostView) -> (Vec<Finding>, Option<String>) {
    // Concurrently, so that each gets the whole timeout.
    let ((node, cluster_id), relay) = tokio::join!(node(view), relay(view));
    let mut findings = Vec::from_iter(node);
    if let (Ok(file), Some(Ok(genesis))) = (&view.node, &view.genesis)
        && !has_block_0(&file.node.data_dir)
    {
        findings.push(salt(genesis, &file.node.genesis));
        findings.push(member(genesis, file.node.id.as_str()));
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
    let file = match &view.node {
        Ok(file) => file,
        Err(file_error @ FileError::Invalid(_)) => {
            return (Some(Finding::problem(check, file_error.to_string(), command)), None);
        }
        Err(file_error) => return (Some(Finding::note(check, file_error.to_string())), None),
    };
    match validated(check, "raftbankd", path, Some("--output=json"), &view.paths.environment, view, &command).await {
        Ok(report) => {
            let report: serde_json::Value = serde_json::from_str(&report).unwrap_or_default();
            let member = format!("{} (number {}) in cluster {}", file.node.id, report["number"], report["name"]);
            let finding = Finding::ok(check, format!("{} is valid: {member}", path.display()));
            (Some(finding), report["cluster_id"].as_str().map(str::to_owned))
        }
        Err(finding) if names_hidden_file(file) => (
            Some(Finding::note(check, format!("this user cannot read all of the configuration: {}", finding.message))),
            None,
        ),
        Err(finding) => (Some(finding), None),
    }
}

/// Whether this user may not read one of the files that the configuration names.
fn names_hidden_file(NodeFile { node, relay, .. }: &NodeFile) -> bool {
    let is_hidden = |path: &Path| File::open(path).is_err_and(|error| error.kind() == ErrorKind::PermissionDenied);
    [&node.genesis, &node.key, &relay.secret, &node.data_dir.join(JOIN)]
        .iter()
        .any(|path| path.is_file() == path.exists() && is_hidden(path))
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
        Ok(_) => match validated(check, "raftbank-relayd", path, None, &[], view, &command).await {
            Ok(_) => Finding::ok(check, format!("{} is valid", path.display())),
            Err(finding) => finding,
        },
        Err(file_error @ FileError::Invalid(_)) => Finding::problem(check, file_error.to_string(), command),
        Err(file_error) => Finding::note(check, file_error.to_string()),
    })
}

/// Runs `--check-config`. Returns its report, or a finding if the configuration is invalid.
async fn validated(
    check: &'static str,
    program: &str,
    config: &Path,
    option: Option<&str>,
    environment: &[(String, String)],
    view: &HostView,
    command: &str,
) -> Result<String, Finding> {
    let arguments =
        [Path::new("--config"), config, Path::new("--check-config")].into_iter().chain(option.map(Path::new));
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

/// Reports an installation, a recovery or a restore that was interrupted, and may have left the gateway or the backups off.
pub fn installation(view: &HostView) -> Vec<Finding> {
    let found = view.data_dir().and_then(|dir| Some((Job::read(dir).ok()??, dir)));
    Vec::from_iter(found.map(|(job, dir)| Finding::problem("config.install", job.problem(), job.remedy(dir))))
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

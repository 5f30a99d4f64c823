//! `bankctl dev add`: adds a node to a running development cluster.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use raftbank_api::MemberPart;
use raftbank_client::NodeClient;
use raftbank_ledger::NodeName;

use super::control::{self, Reply};
use super::layout::{self, HTTP, Layout};
use super::process;
use crate::commands::cluster::deployment::copy;
use crate::failure::Failure;
use crate::local::command::binary;
use crate::local::raftbankd;
use crate::membership;
use crate::output::{Out, note};

/// The node to add.
#[derive(Clone, Copy)]
pub struct NewNode<'a> {
    pub node: &'a str,
    pub votes: bool,
    /// A copy of a member's files to start from, with the output that shows the progress of adopting it.
    pub from: Option<(&'a Path, Out)>,
}

/// Performs the operator's steps for adding a member, and waits until it has caught up. A repeated call resumes an
/// earlier one that failed.
pub async fn run(dir: &Path, new: NewNode<'_>, by: Option<&str>, limit: Duration) -> Result<(), Failure> {
    let NewNode { node, votes, from } = new;
    let name = parse_name(node)?;
    let dir = dir.canonicalize().unwrap_or_else(|_| dir.to_owned());
    if !control::is_listening(&dir).await {
        return Err(control::not_running(&dir));
    }
    let daemon = binary("raftbankd")?;
    let layout = Layout::prepare(&dir, None, None)?;
    let sockets: Vec<PathBuf> = layout.nodes.iter().map(|node| layout.socket(node)).collect();
    let mut client = NodeClient::of_any(sockets, limit);
    if let Some(by) = by {
        client = client.on_behalf_of(by);
    }

    if layout.lacks_data(node) {
        if let Some((from, _)) = from {
            copy::check_layout(from)?;
        }
        layout.add_node_config(node)?;
        let key = key_line(&daemon, &layout, node).await?;
        membership::add(&client, &name, membership::key(&key)?, votes, None, false).await?;
        create_data_dir(&daemon, &layout, &client, new).await?;
    } else if let Some((from, _)) = from {
        note(&format!("{node} has a data directory, so {} is not used", from.display()));
    }
    check_role(&client, &name, new).await?;
    start(&dir, node).await?;

    note(&format!("{node} is catching up"));
    membership::wait_until_caught_up(&client, &name, None, &format!("{node} was added")).await?;
    note(&format!("{node} is now a {}", if votes { "voter" } else { "learner" }));
    Ok(())
}

/// Refuses the names of the cluster's other files, because a node's files are named after it and would overwrite them.
fn parse_name(node: &str) -> Result<NodeName, Failure> {
    let name = NodeName::parse(node).map_err(|error| Failure::usage("bad_name", error.to_string()))?;
    if node == HTTP {
        let message = format!("{node} is reserved for the gateway; choose another name for the node");
        return Err(Failure::usage("bad_name", message));
    }
    let is_relay = node.strip_prefix(layout::RELAY).is_some_and(|number| ["", "2", "3"].contains(&number));
    if is_relay || ["genesis", "http-tokens", "dev", "logs", "memberships"].contains(&node) {
        let message = format!("{node} is reserved for the cluster's own files; choose another name for the node");
        return Err(Failure::usage("bad_name", message));
    }
    Ok(name)
}

/// The node's public key, as `raftbankd` prints it. The key is created unless an earlier attempt has left one.
async fn key_line(daemon: &Path, layout: &Layout, node: &str) -> Result<String, Failure> {
    match process::run(daemon, layout, node, &["--key"]).await {
        Ok(key) => Ok(key),
        Err(_) => process::run(daemon, layout, node, &["--new-key"]).await,
    }
}

/// Creates the data directory of a node that has been added as a member, from a join file.
async fn create_data_dir(daemon: &Path, layout: &Layout, client: &NodeClient, new: NewNode<'_>) -> Result<(), Failure> {
    let NewNode { node, from, .. } = new;
    let file = layout.dir.join(format!("{node}.join"));
    layout::write_private(&file, &client.invite(node).await?)?;
    let arguments = ["--init", "--join", &file.display().to_string()];
    let joined = match from {
        None => process::run(daemon, layout, node, &arguments).await.map(drop),
        Some((from, out)) => {
            let mut init = Command::new(daemon);
            init.arg("--config").arg(layout.config(node)).args(arguments);
            init.arg("--from").arg(from).arg("--json-failure").stdin(Stdio::null());
            raftbankd::wait(out, init, "not_initialised").1
        }
    };
    let _ = std::fs::remove_file(file); // the data directory has a copy
    if joined.is_err() {
        note(&format!("{node} was added but not started. Repeat this command, or run: bankctl member remove {node}"));
    }
    joined
}

/// Checks that the node is a member in the requested role. It may have been added earlier, in the other role.
async fn check_role(client: &NodeClient, name: &NodeName, new: NewNode<'_>) -> Result<(), Failure> {
    let NewNode { node, votes, .. } = new;
    let status = membership::leader_status(client).await?;
    let Some(member) = membership::member(&status, name) else {
        let message = format!("{node} was removed from the cluster; choose another name for the new node");
        return Err(Failure::usage("has_left", message));
    };
    let is_learner = member.part == MemberPart::Learner;
    if votes && is_learner {
        let message = format!("{node} was already added as a learner; bankctl member promote {node} makes it a voter");
        return Err(Failure::usage("usage", message));
    }
    if !votes && !is_learner {
        return Err(Failure::usage("usage", format!("{node} was already added as a voter")));
    }
    Ok(())
}

/// Has `dev up` start the node, unless it is running.
async fn start(dir: &Path, node: &str) -> Result<(), Failure> {
    match control::ask(dir, &format!("start {node}")).await {
        Ok(Reply::Done | Reply::AlreadyRunning(_)) => Ok(()),
        Ok(Reply::Failed(message)) => Err(Failure::usage("dev", message)),
        Ok(Reply::Empty) | Err(_) => Err(Failure::usage("dev", format!("`bankctl dev up` did not start {node}"))),
    }
}

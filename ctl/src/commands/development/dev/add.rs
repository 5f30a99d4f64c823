//! `bankctl dev add`: adds a node to a running development cluster.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use raftbank_api::MemberPart;
use raftbank_client::NodeClient;
use raftbank_ledger::NodeName;

use super::layout::{self, HTTP, Layout};
use super::supervisor::ALREADY_RUNNING;
use super::{control, process};
use crate::commands::cluster::deployment::copy;
use crate::failure::Failure;
use crate::local::command::binary;
use crate::local::paths::CONTROL_SOCKET;
use crate::membership;
use crate::output::{Out, note};

/// Performs the operator's steps for adding a member, and waits until it has caught up. `from` is a copy of a member's
/// files, with the output that shows the progress of adopting it.
pub async fn run(
    dir: &Path,
    node: &str,
    votes: bool,
    by: Option<&str>,
    limit: Duration,
    from: Option<(&Path, Out)>,
) -> Result<(), Failure> {
    let name = NodeName::parse(node).map_err(|error| Failure::usage("bad_name", error.to_string()))?;
    if node == HTTP {
        let message = format!("{node} is reserved for the gateway; choose another name for the node");
        return Err(Failure::usage("bad_name", message));
    }
    // A node's files are named after it, and would overwrite these.
    let is_relay = node.strip_prefix(layout::RELAY).is_some_and(|number| ["", "2", "3"].contains(&number));
    if is_relay || ["genesis", "http-tokens", "dev", "logs"].contains(&node) {
        let message = format!("{node} is reserved for the cluster's own files; choose another name for the node");
        return Err(Failure::usage("bad_name", message));
    }
    let dir = dir.canonicalize().unwrap_or_else(|_| dir.to_owned());
    control::send(&dir.join(CONTROL_SOCKET), "hello").await.map_err(|_| control::not_running(&dir))?;
    let daemon = binary("raftbankd")?;
    let layout = Layout::prepare(&dir, None, None)?;
    let sockets: Vec<PathBuf> = layout.nodes.iter().map(|node| layout.socket(node)).collect();
    let client = NodeClient::of_any(sockets, limit);
    let client = by.map_or(client.clone(), |by| client.on_behalf_of(by));
    if layout.data_dir(node).exists() {
        if let Some((from, _)) = &from {
            note(&format!("{node} has a data directory, so {} is not used", from.display()));
        }
    } else {
        from.map_or(Ok(()), |(from, _)| copy::check_layout(from))?;
        layout.add_node_config(node)?;
        let key = match process::run(&daemon, &layout, node, &["--key"]).await {
            Ok(key) => key,
            Err(_) => process::run(&daemon, &layout, node, &["--new-key"]).await?,
        };
        let key = membership::key(&key)?;
        membership::add(&client, &name, key, votes, false).await?;
        let file = dir.join(format!("{node}.join"));
        layout::write_private(&file, &client.invite(node).await?)?;
        let arguments = ["--init", "--join", &file.display().to_string()];
        let joined = match from {
            None => process::run(&daemon, &layout, node, &arguments).await.map(drop),
            Some((from, out)) => {
                let mut init = Command::new(&daemon);
                init.arg("--config").arg(layout.config(node)).args(arguments);
                copy::join(out, init, Some(from))
            }
        };
        let _ = std::fs::remove_file(file); // the data directory has a copy
        joined.inspect_err(|_| {
            note(&format!(
                "{node} was added but not started. Repeat this command, or run: bankctl member remove {node}"
            ));
        })?;
    }
    let Some(part) = membership::member(&membership::leader_status(&client).await?, &name).map(|new| new.part) else {
        let message = format!("{node} was removed from the cluster; choose another name for the new node");
        return Err(Failure::usage("has_left", message));
    };
    if votes == (part == MemberPart::Learner) {
        let role = if votes {
            format!("a learner; bankctl member promote {node} makes it a voter")
        } else {
            "a voter".to_owned()
        };
        return Err(Failure::usage("usage", format!("{node} was already added as {role}")));
    }
    let response = control::send(&dir.join(CONTROL_SOCKET), &format!("start {node}")).await.unwrap_or_default();
    if response != "ok" && !response.contains(ALREADY_RUNNING) {
        return Err(Failure::usage("dev", response));
    }
    note(&format!("{node} is catching up"));
    membership::wait_until_caught_up(&client, &name, None, &format!("{node} was added")).await?;
    note(&format!("{node} is now a {}", if votes { "voter" } else { "learner" }));
    Ok(())
}

//! What `cluster recover` tells the operator: the comparison, the plan, and the steps that remain.

use std::path::{Path, PathBuf};

use raftbank_api::{StatusReply, When};
use raftbank_client::words::listed;
use raftbank_client::{NodeClient, when};
use raftbank_member::job::{Made, Recovery};
use serde_json::{Value, json};

use super::comparison::{Comparison, Condition, Origin, Place, Source};
use super::keys_files;
use super::members::Members;
use super::notes::Notes;
use crate::commands::cluster::deployment::address::Placement;
use crate::commands::cluster::deployment::bundle::Bundle;
use crate::commands::cluster::deployment::copy;
use crate::commands::cluster::restore::shell_path;
use crate::output::{Out, fit, note, table};

const LINE_WIDTH: usize = 79;

/// The new cluster, and the files that were written for it.
pub struct Recovered<'a> {
    pub status: &'a StatusReply,
    pub made: &'a Made,
    pub recovery: &'a Recovery,
    pub notes: &'a Notes,
    pub keys: PathBuf,
    /// Those that are not installed yet.
    pub bundles: Vec<(PathBuf, Bundle)>,
    /// The members that an earlier run has added, and whose bundles are not here.
    pub awaited: Vec<String>,
}

/// The chosen source, and then the others.
fn all_sources(comparison: &Comparison) -> Vec<Source> {
    let condition = if comparison.is_fenced { Condition::Fenced } else { Condition::Usable };
    let chosen = Source {
        place: comparison.place.clone(),
        condition,
        cluster_id: Some(comparison.cluster_id),
        end: Some(comparison.end),
    };
    [chosen].into_iter().chain(comparison.others.iter().cloned()).collect()
}

fn state(source: &Source, comparison: &Comparison) -> &'static str {
    match source.condition {
        Condition::Unreadable(_) => "unreadable",
        Condition::Fenced => "fenced",
        _ if source.place == comparison.place => "chosen",
        _ if source.cluster_id != Some(comparison.cluster_id) => "other cluster",
        Condition::Forked => "forked",
        Condition::Unreachable => "unreachable",
        Condition::Usable if source.end.is_some_and(|end| end.is_ahead_of(&comparison.end)) => "ahead",
        Condition::Usable => "not ahead",
    }
}

pub fn show_sources(out: Out, comparison: &Comparison) {
    let mut rows = Vec::new();
    for source in all_sources(comparison) {
        let height = source.end.map_or_else(|| "-".to_owned(), |end| end.height.to_string());
        let time = source.end.and_then(|end| end.time_ms).map_or_else(|| "-".to_owned(), when::local);
        let name = match &source.place {
            Place::Own(name) => format!("{name}, on this machine"),
            Place::Peer(name) => name.clone(),
            Place::Backup { path } => path.display().to_string(),
        };
        rows.push([height, time, state(&source, comparison).to_owned(), name]);
    }
    out.tell(&format!("\n{}\n", table([">HEIGHT", "LAST BLOCK", "STATE", "SOURCE"], rows)));
}

pub fn show_plan(out: Out, comparison: &Comparison, members: &Members, cut: Option<When>, warnings: &[String]) {
    let own = &members.own_name;
    let mut lines = vec![
        format!("{own} becomes the only member of a new cluster, with a new cluster id."),
        format!(
            "It keeps the ledger up to {}.",
            cut.map_or_else(|| block(comparison.end.height, comparison.end.time_ms), restore_point)
        ),
        "Any later payment or token revocation is lost, even if it was acknowledged.".to_owned(),
    ];
    lines.push("First take the old cluster's machines out of the load balancer.\nThe plan:".to_owned());
    lines.extend(plan(comparison, members, cut).iter().map(|step| format!("  - {step}")));
    out.tell(&wrap(&lines.join("\n")));
    show_warnings(warnings);
    // It comes last, because the question is about it.
    if !comparison.silent.is_empty() {
        note(&wrap(&format!(
            "\nThis machine cannot reach {}. A member that is only down or cut off may have later payments, so bring \
             it back instead if you can. If unreachable members are alive, the ledger forks: both clusters accept payments, \
             and the same money can be spent twice.",
            listed(&comparison.silent)
        )));
    }
}

pub fn show_warnings(warnings: &[String]) {
    for warning in warnings {
        note(&wrap(&format!("warning: {warning}")));
    }
}

fn plan(comparison: &Comparison, members: &Members, cut: Option<When>) -> Vec<String> {
    let own = &members.own_name;
    let mut steps = vec![
        match comparison.origin() {
            Origin::Member => format!("stop {own}, and give it a new identity. Its old data directory is kept"),
            Origin::Backup => {
                format!("restore {} as {own}, and set any old member here aside", comparison.place.name())
            }
        },
        format!("start {own} and a relay, and {} the gateway", if cut.is_some() { "disable" } else { "start" }),
    ];
    steps.push("save the new keys file".to_owned());
    for Placement { name, address } in &members.others {
        steps.push(format!("add {name} on {}, and write {name}.bundle", address.host));
    }
    steps.push("take a backup".to_owned());
    steps
}

/// The end of a restore to an earlier point.
pub fn restore_point(cut: When) -> String {
    match cut {
        When::Time(time_ms) => when::utc(time_ms),
        When::Height(height) => block(height, None),
        When::Day(_) => unreachable!("a day was turned into a time"),
    }
}

fn block(height: u64, time_ms: Option<u64>) -> String {
    match time_ms {
        Some(time_ms) => format!("block {height}, made at {}", when::local(time_ms)),
        None => format!("block {height}"),
    }
}

pub fn print_dry_run(out: Out, comparison: &Comparison, members: &Members, cut: Option<When>, warnings: &[String]) {
    let mut sources = Vec::new();
    for source in all_sources(comparison) {
        let mut row = json!({
            "state": state(&source, comparison).replace(' ', "_"),
            "cluster_id": source.cluster_id.map(hex::encode),
            "height": source.end.map(|end| end.height),
            "time_ms": source.end.and_then(|end| end.time_ms),
        });
        match &source.place {
            Place::Own(name) | Place::Peer(name) => row["member"] = name.as_str().into(),
            Place::Backup { path } => row["backup"] = path.to_string_lossy().into(),
        }
        sources.push(row);
    }
    let object = json!({
        "dry_run": true, "id": members.own_name, "previous_cluster_id": hex::encode(comparison.cluster_id),
        "height": comparison.end.height, "time_ms": comparison.end.time_ms, "sources": sources,
        "unreachable": comparison.silent, "plan": plan(comparison, members, cut), "warnings": warnings,
    });
    out.result(object, || "dry run: nothing was changed".to_owned());
}

/// The dry run of a recovery that is past its change of identity.
pub fn print_unfinished(out: Out, command: &str) {
    let step = format!("finish the interrupted recovery, which keeps its new identity: {command}");
    out.result(json!({ "dry_run": true, "plan": [step] }), || {
        format!("The plan: {step}\ndry run: nothing was changed")
    });
}

pub async fn next_steps(node: &NodeClient, recovered: &Recovered<'_>) -> Vec<String> {
    let Recovered { made, recovery, notes, bundles, awaited, .. } = recovered;
    let mut next = Vec::new();
    for (index, (path, bundle)) in bundles.iter().enumerate() {
        let file = short_path(path);
        let Bundle { node: name, address, .. } = bundle;
        let mut install = format!("bankctl cluster install {name}.bundle --rebuild");
        if bundle.shares_machine() {
            install = format!("bankctl cluster install {file} --rebuild");
            next.push(format!("run as root on this machine:\n{install}"));
        } else {
            let port = if bundle.runs_relay() { format!(", open port {}", address.port) } else { String::new() };
            next.push(format!("move {file} to {}{port}, and run there as root:\n{install}", address.host));
        }
        // It is long, and the same for every member.
        if index == 0 {
            next.extend(copy::advice(node, bundle, &install).await);
        }
    }
    for name in awaited {
        next.push(format!(
            "install the bundle that an earlier run wrote for {name}. If it is lost, run bankctl cluster add \
             {name}=ADDRESS. If you no longer want {name}:\nbankctl member remove {name}"
        ));
    }
    if bundles.is_empty() && recovered.status.members.len() == 1 {
        next.push("add voters, because any failure now stops payments:\nbankctl cluster add NAME=ADDRESS".to_owned());
    }
    if notes.restore.is_some() && made.old_data.is_none() {
        next.push("put back your httpd.toml and certificates, and restart raftbank-httpd".to_owned());
    }
    let keys = short_path(&recovered.keys);
    next.extend([
        format!(
            "put the new cluster id into the load balancer's health check and the clients' `cluster` option, and \
             restart the clients:\n{}",
            recovery.cluster
        ),
        "on each old machine that you do not reuse, run:\nsystemctl disable --now raftbankd raftbank-relayd raftbank-httpd"
            .to_owned(),
        format!(
            "tell the owners of your applications that everything after block {} is lost, also token revocations and \
             freezes",
            recovery.height
        ),
        format!(
            "once all members vote, update the keys file, and send it to everyone who verifies receipts or runs a \
             witness:\nbankctl keys --since {keys} --out {keys}"
        ),
        "copy the new backup off-site, and keep the old backups".to_owned(),
    ]);
    let old_keys = keys_files::old_path(&notes.dir, &recovery.previous_cluster);
    next.push(if old_keys.exists() {
        format!("keep {}, which verifies old receipts", short_path(&old_keys))
    } else {
        "keep your old keys file, which verifies old receipts. An old backup has it as keys.txt".to_owned()
    });
    next
}

/// A file's name if it is in the current directory, or else its whole path.
fn short_path(path: &Path) -> String {
    let relative = std::env::current_dir().ok().and_then(|here| path.strip_prefix(here).ok());
    match relative {
        Some(name) => name.display().to_string(),
        None => shell_path(path),
    }
}

/// Breaks sentences between words, so that no terminal splits a number. An indented command stays on one line.
fn wrap(text: &str) -> String {
    let mut lines = Vec::new();
    for line in text.lines() {
        let indent = if line.starts_with("  - ") { 4 } else { 0 };
        let is_command = line.starts_with("      ");
        lines.push(if is_command { line.to_owned() } else { fit::wrap(line, LINE_WIDTH, indent) });
    }
    lines.join("\n")
}

pub fn print(out: Out, recovered: &Recovered<'_>, next: &[String]) {
    let Recovered { status, made, recovery, notes, keys, bundles, .. } = recovered;
    let Recovery { cluster, previous_cluster, height, time_ms } = recovery;
    let member = |(path, bundle): &(PathBuf, Bundle)| {
        let path = path.to_string_lossy();
        json!({ "id": bundle.node, "address": bundle.address, "bundle": path, "expires": bundle.expires() })
    };
    let mut object = json!({
        "dry_run": false, "id": status.node, "cluster_id": cluster, "previous_cluster_id": previous_cluster,
        "height": height, "time_ms": time_ms, "keys": keys.to_string_lossy(),
        "old_data": made.old_data.as_deref().map(|dir| dir.to_string_lossy()),
        "members": bundles.iter().map(member).collect::<Value>(), "next": next,
    });
    if notes.restore.is_some() {
        object["restore"] = made.json.clone();
    }
    out.result(object, || {
        let state = if notes.keeps_gateway_off() { "its gateway is off" } else { "takes payments" };
        let mut lines = vec![
            format!("\n{} leads a new cluster, and {state}.", status.leader.as_ref().unwrap_or(&status.node)),
            format!("cluster    {cluster}"),
            format!("kept       up to {}", block(*height, Some(*time_ms))),
            format!("keys file  {}", keys.display()),
        ];
        lines.extend(made.old_data.iter().map(|dir| format!("old data   {}", dir.display())));
        format!("{}\n{}", lines.join("\n"), wrap(&crate::commands::cluster::deployment::next_steps(next)))
    });
}

#[cfg(test)]
mod tests {
    use super::wrap;

    #[test]
    fn sentences_are_wrapped_and_commands_are_not() {
        let words = "block 16 ".repeat(10);
        let long_word = "x".repeat(90);
        let text = format!("  - {words}end\n      {words}\n  - {long_word}");
        let expected = format!("  - {}\n    block 16 block 16 end\n      {words}\n  - {long_word}", words[..71].trim());
        assert_eq!(wrap(&text), expected);
    }
}

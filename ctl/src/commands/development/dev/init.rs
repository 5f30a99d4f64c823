//! `dev init`: writes a development cluster's files, for a user who starts each process in a terminal of its own.

use std::collections::BTreeMap;
use std::path::Path;

use raftbank_client::words::counted;
use serde_json::json;

use super::cluster::Cluster;
use super::layout::HTTP;
use super::options::Options;
use super::{quoted, socket_flag};
use crate::caveats;
use crate::context::Context;
use crate::failure::Failure;
use crate::local::command::binary;
use crate::output::note;

pub async fn run(context: &Context, dir: &Path, options: Options) -> Result<(), Failure> {
    let options = Options { is_manual: true, ..options };
    let (layout, http) = Cluster::prepare(dir, &options).await?;
    layout.write_cluster_file(&BTreeMap::new(), http.as_ref().map(|http| http.entry(None)))?;
    caveats::warn_about_ledger(&options.genesis.assets, options.genesis.time_zone.as_deref());

    let mut processes: Vec<_> = layout.relays().into_iter().map(|name| ("raftbank-relayd", name)).collect();
    processes.extend(layout.nodes.iter().map(|name| ("raftbankd", name.clone())));
    if http.is_some() {
        processes.push(("raftbank-httpd", HTTP.to_owned()));
    }
    let mut commands = Vec::new();
    for (program, name) in &processes {
        // Absolute paths work in a new terminal, whatever its directory and PATH.
        commands.push(format!("{} --config {}", quoted(&binary(program)?), quoted(&layout.config(name))));
    }
    let rows = processes.iter().zip(&commands).map(|((_, name), command)| json!({ "name": name, "command": command }));
    note(&format!(
        "Wrote a cluster of {} to {}.\nRun each command in its own terminal:",
        counted(layout.nodes.len(), "node"),
        layout.dir.display()
    ));
    context.out.result(json!({ "processes": rows.collect::<Vec<_>>() }), || commands.join("\n"));
    note(&format!("Then, in this terminal: bankctl {}status", socket_flag(&layout)));
    if let Some(http) = http {
        let token = if options.token.is_some() { "your token" } else { http.token.as_str() };
        note(&format!("The web UI will be at {}\nLog in with {token}", http.url()));
    }
    Ok(())
}

//! Every route, schema, metric, command and flag of the newest release still exists, except for the listed breaks.

use std::collections::BTreeSet;
use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use raftbank_tests::binaries::program;
use raftbank_tests::wait::poll_blocking;
use serde_json::Value;

use super::breaks::{Found, Intended};
use super::cluster::{Restored, succeed};
use super::compare::{Match, differences};
use super::fixtures::{newest_release, text};

#[test]
fn openapi_and_metrics_have_only_grown() -> Result<()> {
    let release = newest_release();
    let mut cluster = Restored::unpack(&release.join("raft"))?;
    let _witness = configure_witness(&cluster)?;
    cluster.start()?;
    cluster.start_gateway()?;
    check_openapi(&release, &cluster)?;
    check_metrics(&release, &cluster)
}

fn check_openapi(release: &Path, cluster: &Restored) -> Result<()> {
    let mut released: Value = fs::read_to_string(release.join("openapi.json"))?.parse()?;
    let today = cluster.get("/openapi.json")?["body"].take();
    released["info"]["version"] = today["info"]["version"].clone();
    let mut found = differences(&released, &today, Match::Superset);
    for input in required_inputs(&today, &released).difference(&required_inputs(&released, &released)) {
        found.insert(input.clone(), "is now required".to_owned());
    }
    Intended::read("openapi")?.check(&found)
}

fn check_metrics(release: &Path, cluster: &Restored) -> Result<()> {
    let intended = Intended::read("metric")?;
    let recorded = fs::read_to_string(release.join("metrics.txt"))?;
    let mut missing: Found = recorded.lines().map(|line| (line.to_owned(), "was removed".to_owned())).collect();
    // Some metrics exist only after the first request, ping or submission.
    cluster.get("/v1/accounts")?;
    let waited = poll_blocking("the released metrics", || {
        let response = cluster.ask("GET /metrics", "admin", "accept: application/openmetrics-text\r\n", "")?;
        let metrics = text(&response["body"])?;
        missing.retain(|line, _| !has_metric(metrics, line));
        Ok(intended.allow(&missing).ok())
    });
    intended.check(&missing).and(waited)
}

/// Gives the gateway its recorded witness settings and submission key. The returned witness never responds.
fn configure_witness(cluster: &Restored) -> Result<TcpListener> {
    let witness = TcpListener::bind("127.0.0.1:0")?;
    let config = fs::read_to_string(cluster.file("http-witnessed.toml"))?;
    let url = format!("http://{}", witness.local_addr()?);
    fs::write(cluster.file("http.toml"), config.replace("https://witness.example", &url))?;
    let registration = succeed(cluster.daemon("raftbank-httpd", "http")?.arg("submission-key"))?.stdout;
    assert_eq!(String::from_utf8(registration)?, fs::read_to_string(cluster.file("submission-key.txt"))?);
    Ok(witness)
}

/// The parameters and top-level body fields that `description` requires, for each operation that was released.
fn required_inputs(description: &Value, released: &Value) -> BTreeSet<String> {
    let mut inputs = BTreeSet::new();
    for (path, methods) in released["paths"].as_object().into_iter().flatten() {
        for (method, _) in methods.as_object().into_iter().flatten() {
            let operation = &description["paths"][path][method];
            let parameters = operation["parameters"].as_array().into_iter().flatten();
            let parameters = parameters.filter(|each| each["required"] == true).map(|each| &each["name"]);
            let reference = operation["requestBody"]["content"]["application/json"]["schema"]["$ref"].as_str();
            let schema = reference.and_then(|reference| description.pointer(reference.trim_start_matches('#')));
            let fields = schema.and_then(|schema| schema["required"].as_array()).into_iter().flatten();
            inputs.extend(parameters.chain(fields).map(|name| format!("{name} in {method} {path}")));
        }
    }
    assert!(!inputs.is_empty());
    inputs
}

/// `recorded` is a `# TYPE` line, or a series name and one of its labels.
fn has_metric(metrics: &str, recorded: &str) -> bool {
    let (series, label) = recorded.split_once(' ').unwrap_or_default();
    let has_label = |labels: &str| labels.split(['{', ',']).any(|pair| pair.starts_with(&format!("{label}=")));
    metrics.lines().any(|line| {
        line == recorded || line.strip_prefix(series).is_some_and(|rest| rest.starts_with('{') && has_label(rest))
    })
}

#[test]
fn commands_keep_their_flags() -> Result<()> {
    let mut bankctl = bankctl::command();
    bankctl.build();
    let mut found = Found::new();
    for line in fs::read_to_string(newest_release().join("flags.txt"))?.lines() {
        let (command, flags) = line.split_once(':').context("COMMAND: FLAGS")?;
        let mut words = command.split(' ');
        let in_help = match words.next().context("a program")? {
            // Starting bankctl for each of its hundred commands would take seconds.
            "bankctl" => words.try_fold(&bankctl, |parent, word| parent.find_subcommand(word)).map(visible_flags),
            name => flags_in_help(Command::new(program(name)?).args(words))?,
        };
        let Some(in_help) = in_help else {
            found.insert(command.to_owned(), "the command was removed".to_owned());
            continue;
        };
        for flag in flags.split_whitespace().filter(|flag| !in_help.contains(*flag)) {
            found.insert(format!("{command} {flag}"), "the flag is no longer in the help".to_owned());
        }
    }
    Intended::read("flag")?.check(&found)
}

fn visible_flags(command: &clap::Command) -> BTreeSet<String> {
    let mut flags = BTreeSet::new();
    for argument in command.get_arguments().filter(|argument| !argument.is_hide_set()) {
        flags.extend(argument.get_long_and_visible_aliases().into_iter().flatten().map(|long| format!("--{long}")));
        flags.extend(argument.get_short_and_visible_aliases().into_iter().flatten().map(|short| format!("-{short}")));
    }
    flags
}

/// Returns `None` if the program does not know the command.
fn flags_in_help(command: &mut Command) -> Result<Option<BTreeSet<String>>> {
    let output = command.arg("--help").output()?;
    if !output.status.success() {
        return Ok(None);
    }
    let help = String::from_utf8(output.stdout)?;
    // Only the list of options counts: an example may still mention a flag that is gone.
    let options = help.lines().map(str::trim_start).filter(|line| line.starts_with('-'));
    let names = options.flat_map(|line| line.split([' ', ',', '[', '=']).take(3));
    let aliases = help.lines().filter_map(|line| line.trim_start().strip_prefix("[alias"));
    Ok(Some(names.chain(aliases.flat_map(|line| line.split([' ', ',', ']']))).map(str::to_owned).collect()))
}

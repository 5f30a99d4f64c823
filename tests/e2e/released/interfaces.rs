//! Every released route, schema, metric, command and flag still exists.

use std::collections::BTreeSet;
use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use raftbank_tests::binaries::program;
use raftbank_tests::wait::poll_blocking;
use serde_json::{Value, json};

use super::cluster::{Restored, succeed};
use super::compare::{Match, compatible};
use super::fixtures::{each_release, is_since_0_4, text};

#[test]
fn openapi_and_metrics_have_only_grown() -> Result<()> {
    each_release(|release| {
        let mut cluster = Restored::unpack(&release.join("raft"))?;
        let _witness = is_since_0_4(release).then(|| configure_witness(&cluster)).transpose()?;
        cluster.start()?;
        cluster.start_gateway()?;

        let mut released: Value = fs::read_to_string(release.join("openapi.json"))?.parse()?;
        let today = cluster.get("/openapi.json")?["body"].take();
        let is_simplified = released.pointer("/components/schemas/NewStep/discriminator").is_some();
        let today = &if is_simplified { today } else { precise(today)? };
        released["info"]["version"] = today["info"]["version"].clone();
        for (pointer, corrected) in corrections().into_iter().filter(|_| release.ends_with("0.2.0")) {
            *released.pointer_mut(pointer).context(pointer)? = corrected;
        }
        compatible(&released, today, Match::Superset).context("openapi.json")?;
        let added: Vec<_> =
            required_inputs(today, &released).difference(&required_inputs(&released, &released)).cloned().collect();
        ensure!(added.is_empty(), "released clients do not send {added:?}");

        // Some metrics exist only after the first request, ping or submission.
        cluster.get("/v1/accounts")?;
        let recorded = fs::read_to_string(release.join("metrics.txt"))?;
        let mut missing: Vec<_> = recorded.lines().collect();
        let complete = poll_blocking("the released metrics", || {
            let response = cluster.get("/metrics")?;
            let metrics = text(&response["body"])?;
            missing.retain(|line| !has_metric(metrics, line));
            Ok(missing.is_empty().then_some(()))
        });
        complete.with_context(|| format!("/metrics no longer has {missing:?}"))
    })
}

/// Undoes what the document simplifies for generators of Go and Java. The gateway accepts and sends the same as before.
fn precise(document: Value) -> Result<Value> {
    let mut document: Value = document.to_string().replace("x-extensible-enum", "enum").parse()?;
    let named = |name: &str| json!({ "$ref": format!("#/components/schemas/{name}") });
    let steps = document["components"]["schemas"]["NewStep"]["oneOf"].as_array().context("steps")?;
    let steps: Option<Value> =
        steps.iter().map(|step| document.pointer(&step["$ref"].as_str()?[1..]).cloned()).collect();
    let schemas = &mut document["components"]["schemas"];
    schemas["NewStep"]["oneOf"] = steps.context("a step's schema")?;
    schemas["Amount"]["oneOf"] = json!([schemas["Amount"], { "type": "integer", "minimum": 1 }]);
    schemas["Sources"]["oneOf"] = json!([schemas["Sources"], { "type": "string" }]);
    schemas["RowResult"]["oneOf"] = json!([named("WrittenBody"), named("Problem")]);
    let required = schemas["BalanceBody"]["allOf"][1]["required"].as_array_mut().context("a balance's fields")?;
    required.extend(["available", "held", "local", "pending"].map(Value::from));
    Ok(document)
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

/// What 0.2.0 described wrongly: `list` named two operations, `request` and the descriptions inside `RowResult` broke
/// generated clients, and three bodies have always been optional.
fn corrections() -> [(&'static str, Value); 6] {
    [
        ("/paths/~1v1~1holds/get/operationId", "list_holds".into()),
        ("/paths/~1v1~1requests~1{id}/get/operationId", "get_request".into()),
        ("/paths/~1v1~1holds~1{id}~1post/post/requestBody/required", false.into()),
        ("/paths/~1v1~1holds~1{id}~1void/post/requestBody/required", false.into()),
        ("/paths/~1v1~1requests~1{id}~1reverse/post/requestBody/required", false.into()),
        (
            "/components/schemas/RowResult/oneOf",
            json!([{"$ref": "#/components/schemas/WrittenBody"}, {"$ref": "#/components/schemas/Problem"}]),
        ),
    ]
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
    each_release(flags_exist)
}

/// Every command and flag in a release's `flags.txt` is in today's help.
pub fn flags_exist(release: &Path) -> Result<()> {
    let mut bankctl = bankctl::command();
    bankctl.build();
    for line in fs::read_to_string(release.join("flags.txt"))?.lines() {
        let (command, flags) = line.split_once(':').context("COMMAND: FLAGS")?;
        let mut words = command.split(' ');
        let listed = match words.next().context("a program")? {
            // Starting bankctl for each of its hundred commands would take seconds.
            "bankctl" => {
                let found = words.try_fold(&bankctl, |parent, word| parent.find_subcommand(word));
                visible_flags(found.with_context(|| format!("`{command}` no longer exists"))?)
            }
            name => flags_in_help(Command::new(program(name)?).args(words))?,
        };
        for flag in flags.split_whitespace() {
            ensure!(listed.contains(flag), "`{command}` no longer has {flag}");
        }
    }
    Ok(())
}

fn visible_flags(command: &clap::Command) -> BTreeSet<String> {
    let mut flags = BTreeSet::new();
    for argument in command.get_arguments().filter(|argument| !argument.is_hide_set()) {
        flags.extend(argument.get_long_and_visible_aliases().into_iter().flatten().map(|long| format!("--{long}")));
        flags.extend(argument.get_short_and_visible_aliases().into_iter().flatten().map(|short| format!("-{short}")));
    }
    flags
}

fn flags_in_help(command: &mut Command) -> Result<BTreeSet<String>> {
    let help = String::from_utf8(succeed(command.arg("--help"))?.stdout)?;
    // Only the list of options counts: an example may still mention a flag that is gone.
    let options = help.lines().map(str::trim_start).filter(|line| line.starts_with('-'));
    let names = options.flat_map(|line| line.split([' ', ',', '[', '=']).take(3));
    let aliases = help.lines().filter_map(|line| line.trim_start().strip_prefix("[alias"));
    Ok(names.chain(aliases.flat_map(|line| line.split([' ', ',', ']']))).map(str::to_owned).collect())
}

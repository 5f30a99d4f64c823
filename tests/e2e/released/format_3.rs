//! The configuration and the recorded answers of release 9810521, whose data has format 3.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use raftbank_tests::binaries::{program, workspace};
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::{Ctl, DevUp, eventually};
use serde_json::{Map, Value, json};

use super::cluster::succeed;
use super::compare::{Match, compatible};
use super::fixtures::{json_lines, list, parse_lines, text};

fn release() -> PathBuf {
    workspace().join("tests/releases/0.2.0-early")
}

/// The standard error of a command that must exit with 2.
fn usage_error(command: &mut Command) -> Result<String> {
    let output = command.output()?;
    ensure!(output.status.code() == Some(2), "{command:?}: {output:?}");
    Ok(String::from_utf8(output.stderr)?)
}

#[test]
fn released_sample_configuration_names_each_missing_step() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let etc = release().join("etc");
    let node = |flag: &str| {
        let mut command = Command::new(program("raftbankd")?);
        command.current_dir(&dir).arg("--config").arg(etc.join("raftbankd.toml")).arg(flag);
        command.envs([("RAFTBANKD_NODE__KEY", "node.key"), ("RAFTBANKD_NODE__DATA_DIR", "n1")]);
        command.env("RAFTBANKD_NODE__GENESIS", etc.join("genesis.toml"));
        anyhow::Ok(command)
    };
    assert!(usage_error(&mut node("--check-config")?)?.contains("raftbankd --new-key"));
    succeed(&mut node("--new-key")?)?;
    let printed = usage_error(&mut node("--init")?)?;
    assert!(printed.contains("genesis.toml"), "{printed}");
    assert!(printed.contains("raftbankd --migrate"), "{printed}");

    let mut relay = Command::new(program("raftbank-relayd")?);
    relay.current_dir(&dir).arg("--config").arg(etc.join("relayd.toml")).arg("--check-config");
    relay.env("RAFTBANK_RELAYD_RELAY__SECRET", "relay.secret");
    assert!(usage_error(&mut relay)?.contains("raftbank-relayd --new-secret >"));
    let secret = succeed(Command::new(program("raftbank-relayd")?).arg("--new-secret"))?.stdout;
    fs::write(dir.path().join("relay.secret"), secret)?;
    assert!(String::from_utf8(succeed(&mut relay)?.stdout)?.contains("n1, n2, n3"));
    Ok(())
}

/// Keys whose values depend on the cluster's keys, its clock or its elections, or are advice for people.
const VOLATILE: &str = "cluster cluster_id expires expires_ms hash head key keys log_root next nonce note old_root origin \
    previous proof proposer receipt root signers state_root term time time_ms transaction_root";

/// Commands whose values describe the machine or the moment.
const MEASURING: [&str; 4] = ["bench", "debug", "doctor", "status"];

#[test]
#[ignore = "slow"]
fn bankctl_responds_as_released() -> Result<()> {
    let dir = tempfile::Builder::new().prefix("rb").tempdir()?;
    let dev = DevUp::start(&dir.path().join("dev"), &[])?;
    fs::copy(dev.dir.join("relay.toml"), dev.dir.join("relayd.toml"))?;
    let cases = json_lines(&release().join("answers.jsonl"))?;
    assert!(cases.len() > 100);
    for case in cases {
        let arguments = list(&case["bankctl"])?.iter().map(text).collect::<Result<Vec<_>>>()?;
        // Checkpoints trail the chain, and the recorded ones cover all of it.
        if arguments.contains(&"--min-height") {
            let height = dev.ctl("n2").json(&["accounts"])?["height"].to_string();
            dev.ctl("n2").json(&["checkpoint", "--min-height", &height])?;
        }
        if let Some(file) = case["save"].as_str() {
            dev.ctl("n2").save(file, &arguments)?;
            continue;
        }
        // A socket that the command names replaces the cluster's.
        let ctl = match arguments.contains(&"--socket") {
            true => Ctl::new(&dev.dir.join("none.sock"), &dev.dir.join("relay.sock"), &dev.dir).impatient(),
            false => dev.ctl("n2"),
        };
        let result = ctl.run_with(&arguments, text(&case["stdin"])?.as_bytes())?;
        let today = json!({"exit": result.status.code(), "output": parse_lines(str::from_utf8(&result.stdout)?)?});
        let context = || format!("{arguments:?} answers {today}");

        let mut released = case["answer"].clone();
        follow_0_2_0(&arguments[2..], &mut released);
        compatible(&released, &today, Match::Types).with_context(context)?;
        // `doctor` also checks this machine.
        ensure!(released["exit"] == today["exit"] || arguments[2] == "doctor", context());
        if !MEASURING.contains(&arguments[2]) {
            each_object(&mut released, &|object| object.retain(|key, _| !VOLATILE.split(' ').any(|each| each == key)));
            // 0.2.0 has a row for each leg of a linked transfer, where there was one for all.
            let mode = if arguments[2..] == ["history", "shop"] { Match::Types } else { Match::Values };
            compatible(&released, &today, mode).with_context(context)?;
        }
    }
    Ok(())
}

/// Applies the intended differences between that release and 0.2.0.
fn follow_0_2_0(arguments: &[&str], released: &mut Value) {
    if arguments == ["linked", "-", "--id", "l3"] {
        released["output"][0]["error"]["code"] = json!("too_few_rows");
    }
    each_object(released, &|object| {
        if object.get("verb") == Some(&json!("post")) && object.get("amount") == Some(&json!("0")) {
            object.remove("amount");
        }
        // The blocks of a new cluster have header version 2.
        if object.contains_key("nonce") {
            object.remove("version");
        }
        // Block 0 also has the member list, and `dev up` adds the feature level.
        if let Some(count) = object.get_mut("transactions") {
            *count = json!(count.as_u64().map(|count| count + 2));
        }
    });
}

fn each_object(value: &mut Value, change: &impl Fn(&mut Map<String, Value>)) {
    match value {
        Value::Object(object) => {
            change(object);
            for value in object.values_mut() {
                each_object(value, change);
            }
        }
        Value::Array(items) => {
            for value in items.iter_mut() {
                each_object(value, change);
            }
        }
        _ => {}
    }
}

#[tokio::test]
async fn status_names_the_condition() -> Result<()> {
    let mut cluster = Cluster::start(Plan::new(2)).await?;
    cluster.leader().await?;
    let ctl = cluster.ctl(0);
    assert_eq!(ctl.json(&["status"])?.get("condition"), Some(&Value::Null));
    cluster.kill_relay()?;
    eventually("no_relay", || ctl.json(&["status"]).is_ok_and(|status| status["condition"] == "no_relay"));
    Ok(())
}

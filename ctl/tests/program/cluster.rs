//! `cluster new`, and the refusals of `cluster install` that come before it looks at the machine. The rest needs systemd
//! hosts: see `tests/systemd/parts/cluster.sh`.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

/// Returns the JSON output and the warnings.
fn cluster(dir: &Path, arguments: &str) -> (Value, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_bankctl"));
    let output = command.current_dir(dir).args(["-o", "json", "cluster"]).args(arguments.split(' ')).output().unwrap();
    (serde_json::from_slice(&output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
}

/// The addresses are reserved for documentation, so no machine has them.
fn members(count: usize) -> String {
    (1..=count).map(|number| format!("n{number}=2001:db8::{number}")).collect::<Vec<_>>().join(" ")
}

#[test]
fn each_of_one_to_seven_members_gets_a_private_bundle_with_only_its_own_key() {
    let dir = tempfile::tempdir().unwrap();
    let mut secrets = BTreeSet::new();
    for count in 1..=7 {
        let (result, warnings) = cluster(dir.path(), &format!("new bank{count} {} --asset EUR", members(count)));
        assert_eq!(warnings.contains("even number"), count % 2 == 0, "{warnings}");
        let listed = result["members"].as_array().unwrap();
        assert_eq!((listed.len(), listed.iter().filter(|member| member["relay"] == true).count()), (count, count));
        assert!(result["next"].to_string().contains(&format!("rm bank{count}/*.bundle")));

        let paths = listed.iter().map(|member| dir.path().join(member["bundle"].as_str().unwrap()));
        let paths: Vec<_> = paths.collect();
        assert!(paths.iter().all(|path| path.metadata().unwrap().permissions().mode() & 0o777 == 0o600));
        let mut texts: Vec<String> = paths.iter().map(|path| fs::read_to_string(path).unwrap()).collect();
        let bundles: Vec<toml::Table> = texts.iter().map(|text| text.parse().unwrap()).collect();
        texts.push(fs::read_to_string(dir.path().join(result["keys"].as_str().unwrap())).unwrap());
        for bundle in &bundles {
            let key = bundle["key"].as_str().unwrap().splitn(5, '+').last().unwrap();
            assert_eq!(texts.iter().filter(|text| text.contains(key)).count(), 1);
            assert_eq!([&bundle["secret"], &bundle["origin"]], [&bundles[0]["secret"], &bundles[0]["origin"]]);
        }
        assert!(secrets.insert(bundles[0]["secret"].to_string()));
    }
}

#[test]
fn new_writes_nothing_if_a_file_exists_or_an_argument_is_wrong() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("bank")).unwrap();
    fs::write(dir.path().join("bank/n3.bundle"), "earlier").unwrap();
    for (arguments, code, cause) in [
        (members(3).as_str(), "file_exists", "n3.bundle"),
        (members(8).as_str(), "bad_argument", "at most 7"),
        ("a=x.example a=y.example", "bad_argument", "given twice"),
        ("a=x.example b=X.example:7500", "bad_argument", "its own machine"),
        ("a=127.0.0.1 b=127.0.0.1 c=x.example", "bad_argument", "its own machine"),
        ("a=127.0.0.1 relay=127.0.0.1", "bad_argument", "cannot be called relay"),
        ("a=10.0.0.256", "usage", "an IP address or a host name"),
        ("a=x.example --asset EUR --asset EUR:3", "bad_argument", "given twice"),
        ("a=x.example --expires-in 8d", "usage", "7d"),
    ] {
        let error = &cluster(dir.path(), &format!("new bank {arguments}")).0["error"];
        assert!(error["code"] == code, "{arguments}: {error}");
        assert!(error["message"].as_str().unwrap().contains(cause), "{arguments}: {error}");
        assert_eq!(fs::read_dir(dir.path().join("bank")).unwrap().count(), 1, "{arguments}");
    }
    assert_eq!(fs::read_to_string(dir.path().join("bank/n3.bundle")).unwrap(), "earlier");
}

#[test]
fn only_the_bundles_of_one_cluster_on_one_machine_are_installed_together() {
    let dir = tempfile::tempdir().unwrap();
    let (result, warnings) = cluster(dir.path(), "new one n1=127.0.0.1 n2=127.0.0.1 n3=localhost");
    assert!(warnings.contains("will not survive"), "{warnings}");
    assert!(warnings.contains("one relay at 127.0.0.1:7400"), "{warnings}");
    assert!(result["next"][0].as_str().unwrap().ends_with("bankctl cluster install one/*.bundle"), "{result}");
    let mut text = Command::new(env!("CARGO_BIN_EXE_bankctl"));
    text.current_dir(&dir).args(["cluster", "new", "two", "n1=127.0.0.1", "n2=127.0.0.1"]);
    assert_eq!(String::from_utf8(text.output().unwrap().stdout).unwrap().matches("  shared  ").count(), 2);
    cluster(dir.path(), &format!("new apart {}", members(2)));
    for (arguments, cause) in [
        ("one/n1.bundle apart/n2.bundle", "different clusters"),
        ("one/n1.bundle one/n2.bundle one/n1.bundle", "given twice"),
        ("apart/n1.bundle apart/n2.bundle", "different machines"),
        ("one/n1.bundle one/n4.bundle", "n4.bundle"),
        ("one/n1.bundle one/n2.bundle --restore copy", "one member"),
    ] {
        let error = &cluster(dir.path(), &format!("install {arguments}")).0["error"];
        assert!(error["message"].as_str().unwrap().contains(cause), "{arguments}: {error}");
    }
}

#[test]
fn install_keeps_a_bundle_that_is_for_another_machine() {
    let dir = tempfile::tempdir().unwrap();
    cluster(dir.path(), &format!("new bank {}", members(1)));
    assert_eq!(cluster(dir.path(), "install bank/n1.bundle").0["error"]["code"], "other_machine");
    assert_eq!(cluster(dir.path(), "install bank/keys.txt").0["error"]["code"], "bad_bundle");
    assert_eq!(fs::read_dir(dir.path().join("bank")).unwrap().count(), 2);
}

use std::path::Path;

use raftbank_service::Failure;
use raftbank_service::config::Settings;
use tracing::level_filters::LevelFilter;

use super::Config;

const GOOD: &str = r#"
[node]
id = "n1"
data_dir = "data/n1"
genesis = "genesis.toml"
socket = "n1.sock"
[relay]
addresses = ["127.0.0.1:7400"]
"#;

fn load(text: &str, variables: &[(&str, &str)]) -> Result<Config, Failure> {
    Config::parse(Path::new("node.toml"), text, variables)
}

/// Asserts that loading fails with one line that names the file and each of `words`.
fn assert_rejected(text: &str, variables: &[(&str, &str)], words: &[&str]) {
    let message = load(text, variables).expect_err("must be refused").to_string();
    for word in words.iter().chain(&["node.toml"]) {
        assert!(message.contains(word), "{word:?} is missing in {message:?}");
    }
    assert!(!message.contains('\n'), "one line: {message:?}");
}

#[test]
fn minimal_configuration_has_the_documented_defaults() {
    let config = load(GOOD, &[]).expect("valid");
    assert_eq!((config.timers.tick_ms, config.timers.heartbeat_ms), (10, 50));
    assert_eq!((config.timers.election_min_ms, config.timers.election_max_ms), (150, 300));
    assert_eq!((config.batch.requests_max, config.batch.bytes_max), (8192, 1 << 20));
    assert_eq!((config.log.level.0, config.log.dir.as_os_str().len()), (LevelFilter::INFO, 0));
    let ticks = config.timers.ticks();
    assert_eq!((ticks.heartbeat_ticks, ticks.election_ticks_min, ticks.election_ticks_max), (5, 15, 30));
}

#[test]
fn shipped_sample_is_valid() {
    let config = load(include_str!("../../../etc/raftbankd.toml"), &[]).expect("valid");
    assert_eq!(config.node.gateways, ["raftbank-httpd"]);
}

#[test]
fn gateways_default_to_none() {
    assert!(load(GOOD, &[]).expect("valid").node.gateways.is_empty());
    let variable = ("RAFTBANKD_NODE__GATEWAYS", "web,raftbank-httpd");
    assert_eq!(load(GOOD, &[variable]).expect("valid").node.gateways, ["web", "raftbank-httpd"]);
}

#[test]
fn environment_overrides_the_file() {
    let config = load(
        GOOD,
        &[
            ("RAFTBANKD_NODE__ID", "n2"),
            ("RAFTBANKD_NODE__DATA_DIR", "elsewhere"),
            ("RAFTBANKD_TIMERS__ELECTION_MAX_MS", "900"),
            ("RAFTBANKD_LOG__LEVEL", "debug"),
            ("UNRELATED", "x"),
        ],
    )
    .expect("valid");
    assert_eq!(config.node.id.as_str(), "n2");
    assert_eq!(config.node.data_dir, Path::new("elsewhere"));
    assert_eq!(config.timers.election_max_ms, 900);
    assert_eq!(config.log.level.0, LevelFilter::DEBUG);
    // A numeric name stays a string.
    assert_eq!(load(GOOD, &[("RAFTBANKD_NODE__ID", "007")]).expect("valid").node.id.as_str(), "007");
}

#[test]
fn environment_supplies_missing_keys() {
    let text = GOOD.replace("id = \"n1\"", "");
    assert_rejected(&text, &[], &["node.id"]);
    assert_eq!(load(&text, &[("RAFTBANKD_NODE__ID", "n3")]).expect("valid").node.id.as_str(), "n3");
}

#[test]
fn unknown_keys_are_rejected_in_any_section() {
    assert_rejected(&GOOD.replace("id =", "idd ="), &[], &["idd"]);
    assert_rejected(&format!("{GOOD}\n[timers]\nhartbeat_ms = 5\n"), &[], &["hartbeat_ms"]);
    assert_rejected(&format!("{GOOD}\n[bach]\n"), &[], &["bach"]);
    assert_rejected(&format!("peers = [\"n2\"]\n{GOOD}"), &[], &["peers"]);
    assert_rejected(GOOD, &[("RAFTBANKD_NODE__NAME", "n1")], &["name"]);
}

#[test]
fn missing_keys_are_named() {
    assert_rejected(&GOOD.replace("data_dir = \"data/n1\"", ""), &[], &["data_dir"]);
}

#[test]
fn invalid_toml_and_numbers_are_rejected() {
    assert_rejected("[node\nid = 1", &[], &[]);
    assert_rejected(&format!("{GOOD}\n[timers]\ntick_ms = \"soon\"\n"), &[], &["tick_ms", "soon"]);
    assert_rejected(&format!("{GOOD}\n[timers]\ntick_ms = -1\n"), &[], &["tick_ms"]);
    let missing = Config::load(Path::new("/nonexistent/node.toml")).expect_err("missing").to_string();
    assert!(missing.contains("/nonexistent/node.toml"), "{missing}");
}

#[test]
fn invalid_addresses_are_rejected() {
    for bad in ["relay", "relay:", ":7400", "relay:0", "relay:65536", "relay:+80", "re lay:80", "::1:7400", "[x]:1"] {
        assert_rejected(GOOD, &[("RAFTBANKD_RELAY__ADDRESSES", bad)], &["relay.addresses", bad]);
    }
    for good in ["relay:7400", "bank-relay.example:1", "10.0.0.1:65535", "[::1]:7400"] {
        load(GOOD, &[("RAFTBANKD_RELAY__ADDRESSES", good)]).expect(good);
    }
}

#[test]
fn invalid_names_paths_and_levels_are_rejected() {
    for bad in ["", "n 1", "n/1", &"n".repeat(33)] {
        assert_rejected(GOOD, &[("RAFTBANKD_NODE__ID", bad)], &["node.id"]);
    }
    assert_rejected(GOOD, &[("RAFTBANKD_NODE__DATA_DIR", "")], &["node.data_dir"]);
    assert_rejected(GOOD, &[("RAFTBANKD_NODE__SOCKET", &"s".repeat(108))], &["node.socket", "108"]);
    assert_rejected(GOOD, &[("RAFTBANKD_LOG__LEVEL", "loud")], &["log.level", "loud"]);
}

#[test]
fn timers_must_ascend() {
    for (timers, key) in [
        ("tick_ms = 0", "tick_ms"),
        ("tick_ms = 1001", "tick_ms"),
        ("heartbeat_ms = 9", "heartbeat_ms"),
        ("heartbeat_ms = 150", "election_min_ms"),
        ("election_min_ms = 300", "election_max_ms"),
        ("election_max_ms = 600001", "election_max_ms"),
        // In order in milliseconds, but the same number of ticks.
        ("tick_ms = 100\nheartbeat_ms = 110", "election_min_ms"),
        ("election_min_ms = 295", "election_max_ms"),
    ] {
        assert_rejected(&format!("{GOOD}\n[timers]\n{timers}\n"), &[], &[key]);
    }
    load(&format!("{GOOD}\n[timers]\ntick_ms = 1\nheartbeat_ms = 1\nelection_min_ms = 2\nelection_max_ms = 3\n"), &[])
        .expect("the shortest timers");
}

#[test]
fn checkpoint_interval_is_optional_and_bounded() {
    assert_eq!(load(GOOD, &[]).expect("valid").checkpoints.interval_ms, 100);
    for good in [0, 1, 60_000] {
        let text = format!("{GOOD}\n[checkpoints]\ninterval_ms = {good}\n");
        assert_eq!(load(&text, &[]).expect("valid").checkpoints.interval_ms, good);
    }
    assert_rejected(
        &format!("{GOOD}\n[checkpoints]\ninterval_ms = 60001\n"),
        &[],
        &["checkpoints.interval_ms", "60001"],
    );
    assert_rejected(&format!("{GOOD}\n[checkpoints]\nevery_ms = 1\n"), &[], &["every_ms"]);
}

#[test]
fn batches_are_bounded() {
    for (batch, key) in [
        ("requests_max = 0", "requests_max"),
        ("requests_max = 16385", "requests_max"),
        ("bytes_max = 1000", "bytes_max"),
        ("bytes_max = 4194304", "bytes_max"),
    ] {
        assert_rejected(&format!("{GOOD}\n[batch]\n{batch}\n"), &[], &[key]);
    }
}

#[test]
fn format_3_relay_address_is_an_alias_of_addresses() {
    let old = include_str!("../../../tests/releases/0.2.0-early/etc/raftbankd.toml");
    let former = ("RAFTBANKD_RELAY__ADDRESS", "a:1");
    let current = ("RAFTBANKD_RELAY__ADDRESSES", "b:2,c:3");
    let relays = |text: &str, variables: &[_]| load(text, variables).expect("valid").relay.addresses;
    assert_eq!(relays(old, &[]), ["127.0.0.1:7400"]);
    assert_eq!(relays(old, &[former]), ["a:1"]);
    assert_eq!(relays(old, &[current]), ["b:2", "c:3"]);
    assert_eq!(relays(GOOD, &[former]), ["a:1"]);
    let added = format!("{GOOD}address = \"a:1\"\n");
    assert_eq!(relays(&added.replace("[\"127.0.0.1:7400\"]", "[]"), &[]), ["a:1"]);
    assert_rejected(&added, &[], &["relay.address", "only one"]);
    assert_rejected(GOOD, &[former, current], &["relay.address", "only one"]);
    assert_rejected(old, &[(former.0, "no-port")], &["relay.address", "no port"]);
}

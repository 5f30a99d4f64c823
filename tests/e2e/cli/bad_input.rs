//! Invalid commands and configuration. Each fails with the documented exit code and a readable message, in both output
//! formats, and changes nothing.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use raftbank_api::{FailKind, NodeRequest, Reply, Write};
use raftbank_ledger::{Account, Amount, Operation, Request, RequestId};
use raftbank_tests::binaries::program;
use raftbank_tests::cluster::{Cluster, Plan, TIMEOUT};
use raftbank_tests::history::{self, History};
use raftbank_tests::load::{Fate, transfer, write};
use raftbank_tests::members::public;

/// One command that must fail.
struct Case {
    arguments: Vec<String>,
    exit_code: i32,
    /// A word that the message must contain.
    word: &'static str,
}

fn case(exit_code: i32, arguments: &[&str], word: &'static str) -> Case {
    Case { arguments: arguments.iter().map(|argument| (*argument).to_owned()).collect(), exit_code, word }
}

fn succeeds(cluster: &Cluster, arguments: &[&str]) -> serde_json::Value {
    cluster.ctl(0).json(arguments).unwrap_or_else(|error| panic!("{error:#}\n{}", cluster.logs()))
}

/// Runs each case in both formats, and reports all that misbehave.
fn assert_refused(cluster: &Cluster, cases: &[Case]) {
    let wrong: Vec<String> = cases.iter().flat_map(|case| problems(cluster, case)).collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn problems(cluster: &Cluster, Case { arguments, exit_code, word }: &Case) -> Vec<String> {
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let table = cluster.ctl(0).run(&arguments).unwrap();
    let text = String::from_utf8_lossy(&table.stderr).into_owned();
    let (code, object) = cluster.ctl(0).object(&arguments).unwrap();
    let message = object["error"]["message"].as_str().unwrap_or_default().to_owned();
    let has_word = |text: &str| text.to_lowercase().contains(&word.to_lowercase());
    [
        (table.status.code() == Some(*exit_code), "exit code"),
        (code == *exit_code, "exit code with -o json"),
        (has_word(&text) && has_word(&message), "the word"),
        // A readable sentence, not just a code.
        (text.split_whitespace().count() > 4 && message.split_whitespace().count() >= 3, "a sentence"),
        (!text.contains("panicked"), "no panic"),
        (object["schema"] == 1 && object["error"]["code"].as_str().is_some_and(|code| !code.is_empty()), "the object"),
        (table.stdout.is_empty(), "nothing on standard output"),
    ]
    .into_iter()
    .filter(|(holds, _)| !holds)
    .map(|(_, what)| {
        format!("{arguments:?}: not {what} ({exit_code}, \"{word}\"): {:?} {text} {object}", table.status.code())
    })
    .collect()
}

#[tokio::test]
async fn invalid_commands_are_rejected() {
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let before = succeeds(&cluster, &["accounts"]);
    let long = "x".repeat(65);
    let memo = "x".repeat(257);
    let key = "k".repeat(257);

    let mut cases = Vec::new();
    for amount in ["0", "-50", "1.5", "abc", "", "1e3", "+5", " 5", "9223372036854775808", "18446744073709551616"] {
        cases.push(case(2, &["transfer", "a0", "a1", amount], ""));
        cases.push(case(2, &["credit", "a0", amount], ""));
        cases.push(case(2, &["debit", "a0", amount], ""));
    }
    for name in ["", long.as_str(), "a b", "ä", "a/b", "a\n"] {
        cases.push(case(2, &["open", name], "account"));
        cases.push(case(2, &["balance", name], "account"));
        cases.push(case(2, &["transfer", name, "a1", "5"], "account"));
        cases.push(case(2, &["transfer", "a0", name, "5"], "account"));
    }
    for id in ["", long.as_str(), "a b", "ü"] {
        cases.push(case(2, &["transfer", "a0", "a1", "5", "--id", id], "id"));
    }
    cases.push(case(2, &["transfer", "a0", "a1", "5", "--memo", &memo], "memo"));
    cases.push(case(2, &["put", &key, "value"], "key"));
    cases.push(case(2, &["put", "", "value"], "key"));
    cases.push(case(2, &["get", ""], "key"));
    cases.push(case(3, &["get", "nothing"], "key"));
    cases.push(case(3, &["balance", "nobody"], "account"));
    cases.push(case(2, &["transfer", "a0", "a1"], "amount"));
    cases.push(case(2, &["transfer", "a0", "a1", "5", "--timeout", "soon"], "timeout"));
    cases.push(case(2, &["transferr", "a0"], "transferr"));
    cases.push(case(2, &["block", "minus"], "minus"));
    assert_refused(&cluster, &cases);

    let after = succeeds(&cluster, &["accounts"]);
    assert_eq!(before, after, "something changed");
    history::check(&mut cluster, &History::default()).await.unwrap();
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn ledger_refusals_exit_with_3() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    cluster.leader().await.unwrap();
    let first = succeeds(&cluster, &["transfer", "a0", "a1", "5", "--id", "once"]);
    assert_eq!((&first["outcome"], &first["duplicate"]), (&"committed".into(), &false.into()));
    assert_refused(
        &cluster,
        &[
            case(3, &["transfer", "a0", "nobody", "5"], "account"),
            case(3, &["transfer", "nobody", "a0", "5"], "account"),
            case(3, &["transfer", "a0", "a0", "5"], "account"),
            case(3, &["open", "a0"], "account"),
            case(3, &["open", "world"], "account"),
            case(3, &["transfer", "a0", "a1", "999996"], ""),
            case(3, &["debit", "a0", "999996"], ""),
            case(3, &["credit", "a0", "9223372036854775807"], ""),
            case(3, &["transfer", "a0", "a1", "6", "--id", "once"], "id"),
            case(3, &["transfer", "a1", "a0", "5", "--id", "once"], "id"),
            case(3, &["open", "fresh", "--id", "once"], "id"),
        ],
    );
    // Each refusal has its own code.
    for (arguments, code) in [
        (["transfer", "a0", "nobody", "5"], "unknown_account"),
        (["transfer", "a0", "a0", "5"], "same_account"),
        (["transfer", "a0", "a1", "999996"], "insufficient_funds"),
    ] {
        let (_, refusal) = cluster.ctl(0).object(&arguments).unwrap();
        assert_eq!(refusal["error"]["code"], code, "{refusal}");
        assert!(refusal["height"].is_u64(), "recorded: {refusal}");
        assert!(refusal["id"].is_string(), "recorded: {refusal}");
    }
    let again = succeeds(&cluster, &["transfer", "a0", "a1", "5", "--id", "once"]);
    assert_eq!(
        (&again["height"], &again["index"], &again["duplicate"]),
        (&first["height"], &first["index"], &true.into())
    );
    // The exact balance can be spent, and nothing more.
    succeeds(&cluster, &["transfer", "a0", "a1", "999995"]);
    assert_refused(&cluster, &[case(3, &["transfer", "a0", "a1", "1"], "")]);
    assert_eq!(cluster.node(1).balance("a0", false).await.unwrap().state.balance, 0);
    assert_eq!(cluster.node(1).balance("a1", false).await.unwrap().state.balance, 2_000_000);
    history::check(&mut cluster, &History::default()).await.unwrap();
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn no_overdraft_with_many_transfers_in_flight() {
    let mut plan = Plan::new(3);
    plan.balance = 1_000;
    let mut cluster = Cluster::start(plan).await.unwrap();
    cluster.leader().await.unwrap();
    let mut in_flight = Vec::new();
    for number in 0..100 {
        let client = cluster.client(number % 3).await.unwrap();
        in_flight.push(tokio::spawn(async move {
            let request = transfer(&format!("many-{number}"), "a0", "a1", 30).unwrap();
            write(&client, &request, TIMEOUT).await
        }));
    }
    let mut paid = 0;
    let mut refused = 0;
    for one in in_flight {
        match one.await.unwrap() {
            Fate::Acknowledged { outcome, .. } if outcome == "committed" => paid += 1,
            Fate::Acknowledged { outcome, .. } if outcome == "insufficient_funds" => refused += 1,
            other => panic!("{other:?}\n{}", cluster.logs()),
        }
    }
    assert_eq!((paid, refused), (33, 67), "1000 is 33 times 30");
    assert_eq!(cluster.node(0).balance("a0", false).await.unwrap().state.balance, 10);
    history::check(&mut cluster, &History::default()).await.unwrap();
}

#[tokio::test]
async fn malformed_requests_from_another_client_reach_no_block() {
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let client = cluster.client(0).await.unwrap();
    let operation = Operation::Credit {
        account: Account::parse("a0").unwrap(),
        amount: Amount::new(5).unwrap().into(),
        memo: String::new(),
    };
    let good = Request::new(RequestId::parse("fine").unwrap(), operation).unwrap().encode();
    let mut bad = vec![Vec::new(), vec![0; 100], vec![0xff; 100], [&good[..], &[0]].concat()];
    bad.extend((0..good.len()).map(|length| good[..length].to_vec()));
    for bytes in bad {
        let query = NodeRequest::from(Write::one(bytes.clone())).within(5_000);
        let reply = client.call(&query, Duration::from_secs(10)).await.unwrap();
        let kind = reply.error().map(|error| error.kind);
        assert_eq!(kind, Some(FailKind::Usage), "{bytes:?} got {reply:?}");
    }
    assert_eq!(cluster.converged().await.unwrap().height, 0);
    assert_eq!(cluster.unexpected_exits(), Vec::<String>::new());
}

#[tokio::test]
#[ignore = "slow"]
async fn invalid_fault_commands_change_nothing() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    // The relay learns the members' names from them.
    cluster.leader().await.unwrap();
    succeeds(&cluster, &["partition", "set", "n1,n2/n3"]);
    let before = succeeds(&cluster, &["partition"]);
    assert_eq!(before["groups"], serde_json::json!([["n1", "n2"], ["n3"]]));
    assert_refused(
        &cluster,
        &[
            case(2, &["partition", "set", "n1,n2,n1/n3"], "n1"),
            case(2, &["partition", "set", "n1,n2/n2,n3"], "n2"),
            case(2, &["partition", "set", "n1/n3"], "n2"),
            case(2, &["partition", "set", "n1,n2/n4"], "n4"),
            case(2, &["partition", "set", "n1,n2/n3,n4"], "n4"),
            case(2, &["partition", "set", "n1,n2/"], ""),
            case(2, &["partition", "set", "n1,,n2/n3"], ""),
            case(2, &["partition", "set", "n1 n2/n3"], ""),
            case(2, &["partition", "set", "N1,n2/n3"], "N1"),
            case(2, &["partition", "set", ""], ""),
            case(2, &["partition", "set", "n1,n2/n3", "--for", "ever"], "ever"),
            case(2, &["partition", "sett", "n1,n2/n3"], "sett"),
            case(2, &["link", "cut", "n1", "n9"], "n9"),
            case(2, &["link", "cut", "n1", "n1"], "n1"),
            case(2, &["link", "loss", "101"], ""),
            case(2, &["link", "loss", "-1"], ""),
            case(2, &["link", "loss", "many"], "many"),
            case(2, &["link", "delay", "5s..1s"], ""),
            case(2, &["link", "delay", "later"], "later"),
        ],
    );
    assert_eq!(succeeds(&cluster, &["partition"]), before, "a mistake changed the partition");
    let links = succeeds(&cluster, &["link"]);
    assert_eq!(links["cuts"], serde_json::json!([]));
    assert_eq!(links["delay_ms"], serde_json::json!([0, 0]));
}

#[tokio::test]
async fn unreachable_daemons_exit_with_4() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    cluster.leader().await.unwrap();
    cluster.kill_node(0).unwrap();
    // First a stale socket file, then none.
    for _ in 0..2 {
        assert_refused(
            &cluster,
            &[
                case(4, &["transfer", "a0", "a1", "5"], "n1.sock"),
                case(4, &["balance", "a0"], "n1.sock"),
                case(4, &["status"], "n1.sock"),
            ],
        );
        let _ = fs::remove_file(cluster.socket(0));
    }
    cluster.kill_relay().unwrap();
    assert_refused(&cluster, &[case(4, &["partition"], "relay.sock"), case(4, &["link"], "relay.sock")]);
}

fn check(program: &Path, config: &Path) -> (Option<i32>, String) {
    let output = Command::new(program).arg("--config").arg(config).arg("--check-config").output().unwrap();
    (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned())
}

#[test]
fn invalid_configuration_exits_with_2() {
    let [node_program, relay_program] = ["raftbankd", "raftbank-relayd"].map(|name| program(name).unwrap());
    let cluster = Cluster::create(Plan::new(3)).unwrap();
    let node = fs::read_to_string(cluster.config(0)).unwrap();
    let relay = fs::read_to_string(cluster.file("relay.toml")).unwrap();
    let genesis = fs::read_to_string(cluster.file("genesis.toml")).unwrap();
    assert_eq!(check(&node_program, &cluster.config(0)).0, Some(0));
    assert_eq!(check(&relay_program, &cluster.file("relay.toml")).0, Some(0));

    let address = cluster.listen().to_string();
    for (text, word) in [
        (node.replace("[relay]", "[relay]\nadress = \"x\""), "adress"),
        (node.replace("[node]", "[node]\ncolour = 1"), "colour"),
        (node.replace(&address, "127.0.0.1"), "relay.addresses"),
        (node.replace(&address, "127.0.0.1:99999"), "relay.addresses"),
        (node.replace(&address, "127.0.0.1:http"), "relay.addresses"),
        (node.replace(&address, ""), "relay.addresses"),
        (node.replace("addresses = [", &format!("addresses = [{}", "\"a:1\", ".repeat(8))), "the limit is 8"),
        (node.replace("id = \"n1\"", "id = \"n9\""), "n9"),
        (node.replace("id = \"n1\"", "id = \"n 1\""), "node.id"),
        (node.replace("id = \"n1\"\n", ""), "id"),
        (node.replace("genesis.toml", "nothing.toml"), "nothing.toml"),
        (node.replace("[relay]", "[relay"), ""),
        (String::new(), "node"),
    ] {
        fs::write(cluster.file("bad.toml"), &text).unwrap();
        let (code, message) = check(&node_program, &cluster.file("bad.toml"));
        assert_eq!(code, Some(2), "{text}\n{code:?}: no \"{word}\" in {message}");
        assert!(message.contains(word), "{text}\n{code:?}: no \"{word}\" in {message}");
        assert!(!message.contains("panicked"), "{message}");
    }
    for (text, word) in [
        (relay.replace("[relay]", "[relay]\nlisten_on = 1"), "listen_on"),
        (relay.replace(&address, "127.0.0.1"), "listen"),
        (relay.replace(&address, "localhost:x"), "listen"),
        (relay.replace("relay.secret", "nothing.secret"), "nothing.secret"),
        (String::new(), "relay"),
    ] {
        fs::write(cluster.file("bad.toml"), &text).unwrap();
        let (code, message) = check(&relay_program, &cluster.file("bad.toml"));
        assert_eq!(code, Some(2), "{text}\n{code:?}: no \"{word}\" in {message}");
        assert!(message.contains(word), "{text}\n{code:?}: no \"{word}\" in {message}");
    }
    let second = format!("n2 = \"{}\"\n", public(2));
    let third = public(3).to_string();
    for (text, word) in [
        (genesis.replace(&second, ""), ""),
        (genesis.replace("n2 = ", "n1 = "), "duplicate"),
        (genesis.replace(&third, &public(1).to_string()), "key"),
        (genesis.replace(&third, "0123"), "key"),
        (genesis.replace("difficulty = 8", "difficulty = 25"), "difficulty"),
        (genesis.replace("salt = ", "slat = "), "slat"),
        (genesis.replace("balance = 1000000", "balance = -1"), ""),
    ] {
        fs::write(cluster.file("bad-genesis.toml"), &text).unwrap();
        fs::write(cluster.file("bad.toml"), node.replace("genesis.toml", "bad-genesis.toml")).unwrap();
        let (code, message) = check(&node_program, &cluster.file("bad.toml"));
        // A two-member genesis is valid. That n1's data directory belongs to another cluster is detected only at
        // startup.
        let is_two = text == genesis.replace(&second, "");
        assert_eq!(code, Some(if is_two { 0 } else { 2 }), "{text}\n{message}");
        assert!(is_two || (message.contains("bad-genesis.toml") && message.contains(word)), "{message}");
        let output = Command::new(&node_program).arg("--config").arg(cluster.file("bad.toml")).output().unwrap();
        assert_eq!(output.status.code(), Some(2), "{text}\n{output:?}");
    }
}

//! `bankctl dev`: its directory, `cluster.json`, supervision, killing and starting nodes, message traces, stopping and
//! resuming.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};

use raftbank_member::job::{Job, Made, Source, Stage};
use raftbank_tests::binaries::program;
use raftbank_tests::ctl::{Ctl, DevUp, eventually};
use raftbank_tests::process::{free_address, signal_to};
use serde_json::Value;

fn cluster(dev: &DevUp) -> Value {
    serde_json::from_str(&std::fs::read_to_string(dev.dir.join("cluster.json")).unwrap()).unwrap()
}

fn pid(dev: &DevUp, node: usize) -> Option<u32> {
    process(&cluster(dev)["nodes"][node])
}

fn process(entry: &Value) -> Option<u32> {
    entry["pid"].as_u64().map(|pid| u32::try_from(pid).unwrap())
}

fn kill(pid: u32) {
    signal_to(pid, libc::SIGKILL).unwrap();
}

fn alive(pid: u32) -> bool {
    // A zombie counts as dead.
    std::fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| !stat.contains(") Z"))
}

/// The exit code of `bankctl dev …` on the same directory.
fn dev(on: &DevUp, arguments: &[&str]) -> Option<i32> {
    let dir = on.dir.to_str().unwrap();
    on.ctl("n1").run(&[&["dev"], arguments, &["--dir", dir]].concat()).unwrap().status.code()
}

fn json(ctl: &Ctl, arguments: &[&str]) -> Value {
    ctl.json(arguments).unwrap()
}

/// The raw response of the gateway that `cluster.json` names, using its token.
fn over_http(http: &Value, line: &str, body: &str) -> String {
    let address = http["url"].as_str().unwrap().strip_prefix("http://").unwrap();
    let token = http["token"].as_str().unwrap();
    let length = body.len();
    let ask = || -> std::io::Result<String> {
        let mut stream = TcpStream::connect(address)?;
        let head = format!("{line} HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {token}\r\nConnection: close");
        write!(stream, "{head}\r\nIdempotency-Key: by-http\r\nContent-Type: application/json\r\n")?;
        write!(stream, "Content-Length: {length}\r\n\r\n{body}")?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        Ok(response)
    };
    // It may just have been killed.
    ask().unwrap_or_else(|error| error.to_string())
}

#[test]
#[ignore = "slow"]
fn dev_cluster_starts_restarts_crashed_processes_and_resumes() {
    let dir = tempfile::tempdir().unwrap();
    let up = DevUp::start(&dir.path().join("bank"), &[]).unwrap();
    let found = cluster(&up);
    assert!(process(&found["relay"]).is_some_and(alive));
    for (node, id) in ["n1", "n2", "n3"].iter().enumerate() {
        let entry = &found["nodes"][node];
        assert_eq!(entry["id"], **id);
        assert!(process(entry).is_some_and(alive));
        assert!(Path::new(entry["socket"].as_str().unwrap()).exists());
        assert!(Path::new(entry["data_dir"].as_str().unwrap()).is_dir());
    }
    json(&up.ctl("n1"), &["open", "alice"]);
    json(&up.ctl("n2"), &["credit", "alice", "7"]);
    assert_eq!(dev(&up, &["up"]), Some(2), "a second `dev up` on the directory is refused");

    let http = &found["http"];
    assert!(process(http).is_some_and(alive));
    let mode = std::fs::metadata(up.dir.join("cluster.json")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600, "the token is in it");
    let page = over_http(http, "GET /login", "");
    assert!(page.contains("<html"), "{page}");
    let opened = over_http(http, "POST /v1/accounts", r#"{"account":"carol"}"#);
    assert!(opened.starts_with("HTTP/1.1 201"), "{opened}");
    assert_eq!(json(&up.ctl("n3"), &["show", "by-http"])["by"], "dev");
    assert!(up.terminal().unwrap().contains(http["url"].as_str().unwrap()), "{}", up.terminal().unwrap());
    kill(process(http).unwrap());
    eventually("the gateway is restarted", || over_http(http, "GET /healthz", "").starts_with("HTTP/1.1 200"));

    let killed = pid(&up, 0).unwrap();
    kill(killed);
    eventually("a killed node is restarted", || pid(&up, 0).is_some_and(|pid| pid != killed && alive(pid)));
    assert_eq!(dev(&up, &["start", "n1"]), Some(2), "a running node cannot be started");
    eventually("it serves", || up.ctl("n1").json(&["balance", "alice"]).is_ok());

    let now = cluster(&up);
    let others = [&now["relay"], &now["http"]].into_iter().filter_map(process);
    let pids: Vec<u32> = (0..3).filter_map(|node| pid(&up, node)).chain(others).collect();
    assert_eq!(pids.len(), 5);
    up.stop().unwrap();
    assert!(pids.into_iter().all(|pid| !alive(pid)), "everything is stopped");

    let again = DevUp::start(&dir.path().join("bank"), &[]).unwrap();
    assert_eq!(json(&again.ctl("n3"), &["balance", "alice"])["balance"], "7");
    let now = &cluster(&again)["http"];
    assert_eq!((&now["url"], &now["token"]), (&http["url"], &http["token"]), "an open browser session survives");
    assert_eq!(dev(&again, &["up", "-n", "5"]), Some(2), "another size");
    again.stop().unwrap();
}

#[test]
fn dev_command_acts_on_the_selected_cluster() {
    let here = tempfile::tempdir().unwrap();
    let flags = ["--no-http", "-n", "1", "--relays", "1"];
    let default = DevUp::start(&here.path().join("raftbank-dev"), &flags).unwrap();
    let other = DevUp::start(&here.path().join("other"), &flags).unwrap();
    let run = |selected: &str, line: &str| {
        let mut command = Command::new(program("bankctl").unwrap());
        command.args(line.split(' ')).current_dir(here.path()).env("BANKCTL_SOCKET", selected);
        command.output().unwrap().status.code()
    };
    assert_eq!(run("installed/n1.sock", "dev kill n1"), Some(2));
    assert_eq!(run("other", "dev kill n1"), Some(0));
    eventually("the selected node is down", || pid(&other, 0).is_none());
    assert!(pid(&default, 0).is_some_and(alive));
    assert_eq!(run("other/n1.sock", "dev start n1"), Some(0));
    assert_eq!(run("other", "dev kill n1 --dir raftbank-dev"), Some(0));
    eventually("--dir has decided", || pid(&default, 0).is_none());
}

#[test]
fn dev_up_keeps_an_edit_or_says_why_it_cannot() {
    let dir = tempfile::tempdir().unwrap();
    let bank = dir.path().join("bank");
    let first = DevUp::start(&bank, &["--no-http", "-n", "1"]).unwrap();
    let ctl = first.ctl("n1");
    first.stop().unwrap();
    let config = bank.join("n1.toml");
    let read = || std::fs::read_to_string(&config).unwrap();
    std::fs::write(&config, read() + "\n[log]\nlevel = \"debug\"\n").unwrap();

    let second = DevUp::start(&bank, &["--no-http"]).unwrap();
    json(&ctl, &["open", "alice"]);
    second.stop().unwrap();
    assert!(std::fs::read_to_string(bank.join("logs/n1.log")).unwrap().contains("DEBUG"), "{}", read());

    std::fs::write(&config, read().replace("n1.sock", "mine.sock")).unwrap();
    let (exit_code, refusal) = ctl.object(&["dev", "init", "--dir", "."]).unwrap();
    assert!(exit_code == 2 && refusal.to_string().contains("node.socket was edited"), "{refusal}");
    assert!(read().contains("mine.sock"));
}

#[test]
fn without_restart_a_node_stays_down_until_it_is_started() {
    let dir = tempfile::tempdir().unwrap();
    let up = DevUp::start(&dir.path().join("bank"), &["--no-restart", "--no-http", "-n", "3"]).unwrap();
    assert_eq!(cluster(&up).get("http"), None);
    json(&up.ctl("n1"), &["open", "alice"]);
    kill(pid(&up, 2).unwrap());
    eventually("cluster.json shows that it is down", || pid(&up, 2).is_none());
    json(&up.ctl("n1"), &["credit", "alice", "5"]);
    up.ctl("n3").fails(4, &["balance", "alice"]).unwrap();
    assert_eq!(dev(&up, &["start", "n3"]), Some(0));
    eventually("it has caught up", || {
        up.ctl("n3").json(&["balance", "alice", "--local"]).is_ok_and(|reported| reported["balance"] == "5")
    });
    assert!(pid(&up, 2).is_some_and(alive));
    assert_eq!(dev(&up, &["start", "n9"]), Some(2));
    assert_eq!(dev(&up, &["start", "http"]), Some(2));
    assert_eq!(dev(&up, &["add", "http"]), Some(2), "the name is taken");
}

#[test]
#[ignore = "slow"]
fn a_killed_leader_stays_down_and_its_successor_can_be_watched() {
    let dir = tempfile::tempdir().unwrap();
    // The node that leads at first must still lead when it is killed, even on a busy machine.
    let stable = [("RAFTBANKD_TIMERS__ELECTION_MIN_MS", "1000"), ("RAFTBANKD_TIMERS__ELECTION_MAX_MS", "2000")];
    let up = DevUp::start_with(&dir.path().join("bank"), &["--accounts", "alice:100,bob:0"], &stable).unwrap();
    let dir_text = up.dir.to_str().unwrap();
    assert_eq!(json(&up.ctl("n2"), &["balance", "alice"])["balance"], "100");
    let listen = |arguments: &[&str]| {
        let arguments = [&["-o", "jsonl", "dev", "messages", "--dir", dir_text], arguments].concat();
        up.ctl("n1").command(&arguments).unwrap().stdout(Stdio::piped()).spawn().unwrap()
    };
    let mut listener = listen(&["--all", "--for", "2m"]);
    let mut events = BufReader::new(listener.stdout.take().unwrap())
        .lines()
        .map(|line| serde_json::from_str::<Value>(&line.unwrap()).unwrap());
    let first = events.next().unwrap();
    assert_eq!(first["event"], "role", "the first event names the leader");
    let name = first["leader"].as_str().unwrap();
    let old = ["n1", "n2", "n3"].iter().position(|node| *node == name).unwrap();
    let other = ["n1", "n2", "n3"][(old + 1) % 3];
    let term = first["term"].as_u64().unwrap();
    // Heartbeats and their responses come from all three nodes.
    let mut senders = BTreeSet::new();
    while senders.len() < 3 {
        senders.extend(events.next().unwrap()["from"].as_str().map(str::to_owned));
    }

    assert_eq!(dev(&up, &["kill", name]), Some(0));
    assert_eq!(pid(&up, old), None, "cluster.json is updated at once");
    assert_eq!(dev(&up, &["kill", name]), Some(2), "it is down already");
    assert_eq!(dev(&up, &["kill", "n9"]), Some(2));
    let paid = json(&up.ctl(other), &["transfer", "alice", "bob", "40"]);
    assert_eq!(paid["balances"], serde_json::json!({ "alice": "60", "bob": "40" }));

    // Concurrent messages of two nodes may appear in any order.
    let mut seen = Vec::new();
    let next = loop {
        seen.push(events.next().unwrap());
        let role = seen.iter().find(|event| event["event"] == "role" && event["term"].as_u64() > Some(term));
        let says = |kind, says: &str| {
            let matches_text = |event: &&Value| event["says"].as_str().is_some_and(|text| text.starts_with(says));
            seen.iter().filter(|event| event["kind"] == kind).any(|event| matches_text(&event))
        };
        if let Some(role) = role
            && says("vote", &format!("asks for a vote in term {}, log ends at ", role["term"]))
            && says("vote-granted", &format!("votes for it in term {}", role["term"]))
        {
            break role.clone();
        }
    };
    assert_ne!(next["leader"], first["leader"]);
    signal_to(listener.id(), libc::SIGINT).unwrap();
    assert!(listener.wait().unwrap().success());
    let reported = format!("{} leads in term {}", next["leader"].as_str().unwrap(), next["term"]);
    eventually("the terminal shows the new leader", || up.terminal().unwrap().lines().any(|line| line == reported));
    // By now a crashed node would have been restarted.
    assert_eq!(pid(&up, old), None, "it stays down");

    assert_eq!(dev(&up, &["start", name]), Some(0));
    assert!(pid(&up, old).is_some_and(alive), "cluster.json is updated again");
    eventually("it has caught up", || {
        up.ctl(name).json(&["balance", "bob", "--local"]).is_ok_and(|reported| reported["balance"] == "40")
    });
    assert_eq!(dev(&up, &["messages", "--between", "n1,n9"]), Some(2));
    assert_eq!(dev(&up, &["messages", "--for", "100ms"]), Some(0));
    let mut listener = listen(&[]);
    BufReader::new(listener.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let dir = up.dir.clone();
    up.stop().unwrap();
    assert!(listener.wait().unwrap().success(), "it ends with the cluster");

    let ctl = Ctl::new(&dir.join("n1.sock"), &dir.join("relay.sock"), &dir);
    let on = |arguments: &[&str]| ctl.fails(2, &[&["dev"], arguments, &["--dir", dir.to_str().unwrap()]].concat());
    assert_eq!(on(&["messages"]).unwrap(), "no_dev_up");
    assert_eq!(on(&["kill", "n1"]).unwrap(), "no_dev_up");
    assert_eq!(
        on(&["up", "--accounts", "alice:99"]).unwrap(),
        "other_cluster",
        "the directory belongs to another cluster"
    );
    let again = DevUp::start(&dir, &["--accounts", "bob:0,alice:100"]).unwrap();
    assert_eq!(json(&again.ctl("n1"), &["balance", "bob"])["balance"], "40");
    again.stop().unwrap();
}

#[test]
fn dev_up_stops_the_orphans_of_a_killed_predecessor() {
    let dir = tempfile::tempdir().unwrap();
    let mut up = DevUp::start(&dir.path().join("bank"), &["-n", "1"]).unwrap();
    json(&up.ctl("n1"), &["open", "alice"]);
    let orphan = pid(&up, 0).unwrap();
    up.process.kill().unwrap();
    up.process.wait().unwrap();
    assert!(alive(orphan));
    let again = DevUp::start(&dir.path().join("bank"), &[]).unwrap();
    assert!(!alive(orphan));
    let ctl = again.ctl("n1");
    assert_eq!(json(&ctl, &["balance", "alice"])["balance"], "0");
    // The ledger of a stopped node can be verified offline.
    again.stop().unwrap();
    let verified = json(&ctl, &["verify", "--data-dir", "n1"]);
    assert_eq!((verified["ok"].as_bool(), verified["height"].as_u64()), (Some(true), Some(1)), "{verified}");
}

#[test]
fn dev_up_does_not_recreate_lost_data_directories() {
    let dir = tempfile::tempdir().unwrap();
    let bank = dir.path().join("bank");
    let first = DevUp::start(&bank, &["--no-http"]).unwrap();
    json(&first.ctl("n1"), &["open", "alice"]);
    first.stop().unwrap();
    std::fs::remove_dir_all(bank.join("n3")).unwrap();

    let second = DevUp::start(&bank, &["--no-http"]).unwrap();
    assert!(!bank.join("n3").exists());
    // As if an earlier `dev add` had been killed.
    std::fs::create_dir_all(bank.join("n3/.staging/new")).unwrap();
    eventually("n3 is added again", || dev(&second, &["add", "n3"]) == Some(0));
    let ctl = second.ctl("n3");
    assert_eq!(json(&ctl, &["balance", "alice"])["balance"], "0");
    second.stop().unwrap();

    for node in ["n1", "n2", "n3"] {
        std::fs::remove_dir_all(bank.join(node)).unwrap();
    }
    assert_eq!(ctl.fails(2, &["dev", "up", "--dir", "."]).unwrap(), "not_initialised");
}

#[test]
fn address_and_token_can_be_fixed_and_changed() {
    let dir = tempfile::tempdir().unwrap();
    let bank = dir.path().join("bank");
    let first = DevUp::start(&bank, &["-n", "1", "--relays", "1", "--accounts", "ada:0,shop:0"]).unwrap();
    let generated = cluster(&first)["http"]["token"].clone();
    let ctl = first.ctl("n1");
    first.stop().unwrap();
    let fails = |code, words: &[&str]| ctl.fails(code, &[&["dev"], words, &["--dir", "."]].concat()).unwrap();
    assert_eq!(fails(1, &["health"]), "unhealthy");
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    assert_eq!(fails(2, &["up", "--listen", &taken.local_addr().unwrap().to_string()]), "in_use");

    let address = free_address().unwrap().to_string();
    let force = |token: &str| {
        let http = serde_json::json!({ "url": format!("http://{address}"), "token": token });
        let body = r#"{"from":"ada","to":"shop","amount":"1","force":true}"#;
        over_http(&http, "POST /v1/transfers", body).split(' ').nth(1).unwrap().to_owned()
    };
    let variables = [("BANKCTL_DEV_TOKEN", "from-env")];
    let up = DevUp::start_with(&bank, &["--listen", &address, "--token", "test"], &variables).unwrap();
    assert_eq!(["test", "from-env", generated.as_str().unwrap()].map(force), ["201", "401", "401"]);
    assert_eq!(cluster(&up)["http"]["token"], "test");
    assert!(!up.terminal().unwrap().contains("TLS"), "no warning on loopback");
    up.stop().unwrap();

    let up = DevUp::start_with(&bank, &["--listen", &address], &variables).unwrap();
    assert_eq!(["test", "from-env"].map(force), ["401", "200"]);
    assert!(!up.terminal().unwrap().contains("from-env"), "a chosen secret stays out of logs");
    eventually("it is healthy", || dev(&up, &["health"]) == Some(0));
    assert_eq!(dev(&up, &["kill", "n1"]), Some(0));
    assert_eq!(fails(1, &["health"]), "unhealthy");
}

#[test]
fn first_start_resumes_after_a_kill_while_creating_data_directories() {
    let dir = tempfile::tempdir().unwrap();
    let bank = dir.path().join("bank");
    let flags = ["-n", "2", "--relays", "1", "--no-http"];
    // A dangling link ends the first start after the genesis file was written.
    std::fs::create_dir(&bank).unwrap();
    std::os::unix::fs::symlink("missing/n1", bank.join("n1")).unwrap();
    assert!(DevUp::start(&bank, &flags).is_err());
    assert!(bank.join("genesis.toml").exists());
    std::fs::remove_file(bank.join("n1")).unwrap();
    for node in ["n1", "n2"] {
        std::fs::create_dir(bank.join(node)).unwrap();
    }
    std::fs::create_dir_all(bank.join("n2/.staging/new")).unwrap();
    for file in ["creating", "meta"] {
        std::fs::write(bank.join("n2/.staging/new").join(file), "").unwrap();
    }
    // The files of n1 are in place, and only the record of its job is left to remove.
    let mut init = Command::new(program("raftbankd").unwrap());
    assert!(init.args(["--config", "n1.toml", "--init"]).current_dir(&bank).output().unwrap().status.success());
    Job { source: Source::Genesis, stage: Stage::Swapping(Made::default()), task: None }
        .write(&bank.join("n1"))
        .unwrap();
    let up = DevUp::start(&bank, &flags).unwrap();
    eventually("it is healthy", || dev(&up, &["health"]) == Some(0));
}

#[test]
#[ignore = "slow"]
fn demo_succeeds() {
    let output = Command::new(program("bankctl").unwrap()).arg("demo").output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{output:?}");
    assert!(text.contains("all steps passed"), "{output:?}");
}

//! `bankctl bench`: its report agrees with the chain, stalls show in the latency, and errors decide the exit code.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::process::{Child, Command, Output, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use raftbank_tests::binaries::program;
use raftbank_tests::cluster::{Cluster, Plan};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

const PATIENCE: Duration = Duration::from_secs(60);
const KEYS: [&str; 28] = [
    "accounts",
    "batch",
    "client_cpu_us_per_request",
    "clients",
    "connections",
    "error_codes",
    "errors",
    "interrupted",
    "max_us",
    "mode",
    "p50_us",
    "p90_us",
    "p999_us",
    "p99_us",
    "rate",
    "reads",
    "refused",
    "refused_codes",
    "requests",
    "run",
    "schema",
    "seconds",
    "skew",
    "sockets",
    "threads",
    "throughput",
    "transfers",
    "warm_up_seconds",
];

fn bankctl(cluster: &Cluster, nodes: &[usize], arguments: &str) -> Command {
    let mut command = Command::new(program("bankctl").unwrap());
    for node in nodes {
        command.arg("--socket").arg(cluster.socket(*node));
    }
    command.args(["-o", "json"]).args(arguments.split_whitespace()).stdin(Stdio::null());
    if arguments.split_whitespace().any(|word| word == "bench") {
        command.arg("--yes");
    }
    command
}

/// Starts a cluster and waits until every node serves.
async fn start_cluster(nodes: usize) -> Cluster {
    let mut cluster = Cluster::start(Plan::new(nodes)).await.unwrap();
    cluster.converged().await.unwrap();
    cluster
}

/// The exit code and the JSON output.
fn outcome(output: &Output) -> (i32, Value) {
    let object = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    (output.status.code().unwrap_or_else(|| panic!("{output:?}")), object)
}

fn bench(cluster: &Cluster, nodes: &[usize], arguments: &str) -> (i32, Value) {
    outcome(&bankctl(cluster, nodes, &format!("bench {arguments}")).output().unwrap())
}

fn number(object: &Value, key: &str) -> u64 {
    object[key].as_u64().unwrap_or_else(|| panic!("{key} of {object}"))
}

/// A pseudo-terminal: the end to read from, and the end for a child process.
#[allow(unsafe_code)]
fn terminal() -> (File, File) {
    // Opened through std, so that both ends are close-on-exec and do not leak into the children of other tests.
    let master = File::options().read(true).write(true).custom_flags(libc::O_NOCTTY).open("/dev/ptmx").unwrap();
    let mut number: libc::c_uint = 0;
    // SAFETY: the descriptor is open, and TIOCGPTN writes one unsigned int.
    let unlocked = unsafe {
        libc::unlockpt(master.as_raw_fd()) == 0 && libc::ioctl(master.as_raw_fd(), libc::TIOCGPTN, &raw mut number) == 0
    };
    assert!(unlocked, "{}", std::io::Error::last_os_error());
    let slave = File::options().write(true).custom_flags(libc::O_NOCTTY).open(format!("/dev/pts/{number}")).unwrap();
    (master, slave)
}

/// Starts a benchmark and waits until it is past its warm-up and has counted a request. Only the progress lines show
/// that, and it prints them only to a terminal.
fn start_bench(cluster: &Cluster, nodes: &[usize], arguments: &str) -> Child {
    let (master, slave) = terminal();
    let mut child = bankctl(cluster, nodes, arguments).stdout(Stdio::piped()).stderr(slave).spawn().unwrap();
    let (sender, lines) = mpsc::channel();
    // Reads until the benchmark ends, so that it never blocks on a full terminal.
    std::thread::spawn(move || {
        for line in BufReader::new(master).lines().map_while(Result::ok) {
            drop(sender.send(line));
        }
    });
    let deadline = Instant::now() + PATIENCE;
    let mut printed = Vec::new();
    while let Ok(line) = lines.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
        if line.contains(" p50 ") && !line.contains(" 0/s") {
            assert!(printed.iter().any(|line: &String| line.contains("writes permanently")), "{printed:?}");
            return child;
        }
        printed.push(line);
    }
    let _ = child.kill();
    panic!("it counts no request: {printed:?} {:?}", child.wait_with_output());
}

/// The sum of all balances, and the number of benchmark accounts.
fn totals(cluster: &Cluster) -> (String, usize) {
    let (code, object) = outcome(&bankctl(cluster, &[0], "--timeout 20s accounts").output().unwrap());
    assert_eq!(code, 0, "{object}");
    let accounts = object["accounts"].as_array().unwrap();
    let own = accounts.iter().filter(|account| account["account"].as_str().unwrap().starts_with("bench:"));
    (object["sum"].as_str().unwrap().to_owned(), own.count())
}

/// The number of request ids with this prefix in the chain, and how many of them committed.
fn ids(cluster: &Cluster, prefix: &str) -> (usize, usize) {
    let output = bankctl(cluster, &[0], "--timeout 20s export").output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let mut all = BTreeSet::new();
    let mut committed = 0;
    for line in String::from_utf8(output.stdout).unwrap().lines() {
        let block: Value = serde_json::from_str(line).unwrap();
        for request in block["requests"].as_array().unwrap() {
            let id = request["id"].as_str().unwrap();
            if id.starts_with(prefix) {
                assert!(all.insert(id.to_owned()), "{id} twice");
                committed += usize::from(request["outcome"] == "committed");
            }
        }
    }
    (all.len(), committed)
}

#[tokio::test]
#[ignore = "slow"]
async fn report_of_every_mode_matches_the_chain() {
    let cluster = start_cluster(3).await;
    for (arguments, nodes) in [
        ("--accounts 50 --clients 6", &[0, 1, 2][..]),
        ("--accounts 50 --clients 3 --mode batch --batch 40 --skew hot", &[0, 1, 2]),
        ("--accounts 60 --clients 8 --mode read --skew zipf", &[0, 1]),
        ("--accounts 60 --clients 8 --rate 50 --skew zipf", &[2]),
        ("--accounts 2 --clients 2 --mode batch --batch 5 --rate 4", &[1, 2]),
    ] {
        let (code, object) = bench(&cluster, nodes, &format!("{arguments} --seconds 1 --timeout 30s"));
        assert_eq!((code, number(&object, "errors"), number(&object, "refused")), (0, 0, 0), "{object}");
        let keys: Vec<&str> = object.as_object().unwrap().keys().map(String::as_str).collect();
        assert_eq!(keys, KEYS, "{object}");
        assert_eq!(number(&object, "sockets"), nodes.len() as u64);
        let requests = number(&object, "requests");
        assert!(requests > 0, "{object}");
        let reads = object["mode"] == "read";
        let each = object["batch"].as_u64().unwrap_or(1);
        assert_eq!(number(&object, if reads { "reads" } else { "transfers" }), requests * each, "{object}");
        if let Some(rate) = object["rate"].as_f64() {
            assert_eq!(requests as f64, rate, "{object}");
        }
        let seconds = object["seconds"].as_f64().unwrap();
        assert!(seconds >= 1.0, "{object}");
        let rate = (requests * each) as f64 / seconds;
        let shown = object["throughput"].as_f64().unwrap();
        assert!((rate - shown).abs() < 0.1 + rate / 1_000.0, "{object}");
        let latencies = ["p50_us", "p90_us", "p99_us", "p999_us", "max_us"].map(|key| number(&object, key));
        assert!(latencies.is_sorted(), "{object}");
        assert!(latencies[0] > 0, "{object}");
        assert!(object["client_cpu_us_per_request"].as_f64().unwrap() > 0.0, "{object}");

        let (all, committed) = ids(&cluster, &format!("bench-{}-", object["run"].as_str().unwrap()));
        assert_eq!(all, committed, "{object}");
        if reads {
            assert_eq!(all, 0, "{object}");
        } else {
            // The warm-up is in the chain and not in the count.
            assert!(all as u64 > requests * each, "{all}: {object}");
        }
    }
    assert_eq!(totals(&cluster), ("0".to_owned(), 60));
    // Accounts of an earlier run are reused.
    for prefix in ["bench-open-", "bench-credit-"] {
        assert_eq!(ids(&cluster, prefix), (60, 60));
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn worst_error_decides_the_exit_code_when_a_node_dies() {
    let mut cluster = start_cluster(3).await;
    assert_eq!(bench(&cluster, &[0], "--accounts 2 --seconds 1 --timeout 30s").0, 0);
    for (mode, exit_code, code) in [("single", 5, "outcome_unknown"), ("read", 4, "unreachable")] {
        cluster.converged().await.unwrap();
        let arguments = format!("--timeout 2s bench --accounts 2 --clients 40 --seconds 4 --mode {mode}");
        let child = start_bench(&cluster, &[1], &arguments);
        cluster.kill_node(1).unwrap();
        let (actual, object) = outcome(&child.wait_with_output().unwrap());
        assert_eq!(actual, exit_code, "{object}");
        let codes = object["error_codes"].as_object().unwrap();
        assert!(codes[code].as_u64().unwrap() > 0, "{object}");
        assert_eq!(codes.values().map(|count| count.as_u64().unwrap()).sum::<u64>(), number(&object, "errors"));
        assert!(number(&object, "requests") > 0, "earlier requests are reported: {object}");
        cluster.start_node(1).unwrap();
    }
    cluster.converged().await.unwrap();
    assert_eq!(totals(&cluster), ("0".to_owned(), 2));
    cluster.kill_node(1).unwrap();
    let (code, object) = bench(&cluster, &[0, 1], "--seconds 1");
    assert_eq!((code, object["error"]["code"].as_str()), (4, Some("unreachable")), "{object}");
}

#[tokio::test]
#[ignore = "slow"]
async fn latency_includes_requests_scheduled_during_a_stall() {
    let mut cluster = start_cluster(3).await;
    let leader = cluster.leader().await.unwrap();
    let node = (leader + 1) % 3;
    // A higher rate would outrun unoptimised nodes on a busy machine, and its backlog would time out.
    let arguments = "--timeout 30s bench --accounts 2 --clients 4 --rate 20 --seconds 6";
    let child = start_bench(&cluster, &[node], arguments);
    cluster.pause(node).unwrap();
    tokio::time::sleep(Duration::from_secs(2)).await;
    cluster.resume(node).unwrap();
    let (code, object) = outcome(&child.wait_with_output().unwrap());
    assert_eq!((code, number(&object, "requests")), (0, 120), "{object}");
    // The node stalls for 2 of 6 s, so the slowest tenth waits for at least half of the stall. With coordinated
    // omission, only four requests would be slow.
    assert!(number(&object, "p90_us") > 800_000, "{object}");
    assert!(number(&object, "max_us") > 1_500_000, "{object}");
}

#[tokio::test]
async fn ctrl_c_prints_what_was_measured_so_far() {
    let cluster = start_cluster(1).await;
    let child = start_bench(&cluster, &[0], "bench --accounts 2 --clients 2 --seconds 86400");
    kill_process(Pid::from_raw(i32::try_from(child.id()).unwrap()).unwrap(), Signal::INT).unwrap();
    let (code, object) = outcome(&child.wait_with_output().unwrap());
    assert_eq!((code, &object["interrupted"]), (0, &Value::from(true)), "{object}");
    assert!(number(&object, "transfers") > 0, "{object}");
    assert!(object["throughput"].as_f64().unwrap() > 0.0, "{object}");
}

#[tokio::test]
#[ignore = "opens and funds 10,000 accounts"]
async fn extended_next_run_completes_an_interrupted_setup() {
    let cluster = start_cluster(1).await;
    let mut command = bankctl(&cluster, &[0], "bench --accounts 10000000 --timeout 30s");
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let deadline = Instant::now() + PATIENCE;
    // Wait until the setup is in its second chunk.
    while totals(&cluster).1 < 5_000 {
        assert!(Instant::now() < deadline, "no accounts are opened");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    kill_process(Pid::from_raw(i32::try_from(child.id()).unwrap()).unwrap(), Signal::INT).unwrap();
    let (code, object) = outcome(&child.wait_with_output().unwrap());
    assert_eq!((code, object["error"]["code"].as_str()), (4, Some("interrupted")), "{object}");
    // More than can still be in flight.
    let all = totals(&cluster).1 + 5_000;
    let arguments = format!("--accounts {all} --seconds 1 --clients 8 --timeout 30s");
    let (code, object) = bench(&cluster, &[0], &arguments);
    assert_eq!((code, number(&object, "refused")), (0, 0), "{object}");
    assert_eq!(totals(&cluster), ("0".to_owned(), all));
    for prefix in ["bench-open-", "bench-credit-"] {
        assert_eq!(ids(&cluster, prefix), (all, all));
    }
}

#[tokio::test]
async fn socket_flag_is_never_silently_ignored() {
    let cluster = start_cluster(1).await;
    let behind = format!("bench --seconds 1 --socket {}", cluster.socket(0).display());
    let (code, object) = outcome(&bankctl(&cluster, &[0], &behind).output().unwrap());
    assert_eq!((code, object["error"]["code"].as_str()), (2, Some("usage")), "{object}");
    let mut command = bankctl(&cluster, &[], "bench --accounts 2 --seconds 1");
    let (code, object) = outcome(&command.env("BANKCTL_SOCKET", cluster.socket(0)).output().unwrap());
    assert_eq!((code, number(&object, "sockets")), (0, 1), "{object}");
}

//! Fault injection on a member whose machine has no relay.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

use raftbank_api::{Consistency, DaemonRequest, StateQuery};
use raftbank_client::RelayClient;
use raftbank_client::api::{NodeRequest, PartitionCommand, RelayRequest};
use raftbank_tests::binaries::program;
use raftbank_tests::cluster::network::partition;
use raftbank_tests::cluster::{Cluster, Plan, TIMEOUT};
use raftbank_tests::wait::{eventually, until};

const NAMED: &str = "an injected partition is active: n1,n2 / n3";

#[tokio::test]
async fn member_without_a_relay_names_faults_and_lets_only_root_change_them() {
    let mut cluster = Cluster::start(Plan { relays: 2, ..Plan::new(3) }).await.unwrap();
    let machine = cluster.file("third");
    fs::create_dir(&machine).unwrap();
    symlink(cluster.socket(2), machine.join("n3.sock")).unwrap();
    // Not a socket. It keeps `bankctl` away from a relay that is installed on the test's machine.
    fs::write(machine.join("relay.sock"), "").unwrap();
    let run = |line: &str| {
        let mut command = Command::new(program("bankctl").unwrap());
        command.env_remove("BANKCTL_RELAY_SOCKET").arg("--socket").arg(machine.join("n3.sock"));
        let output = command.args(line.split(' ')).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };
    let prints = |line: &str, text: &str| eventually(line, || run(line).1.matches(text).count() == 1);

    partition(&cluster, &[&[0, 1], &[2]]).await.unwrap();
    for line in ["status", "doctor", "--timeout 300ms transfer a0 a1 1"] {
        prints(line, NAMED);
    }
    prints("--timeout 300ms balance a0", "next: bankctl partition heal");
    prints("partition", "n1,n2 / n3");
    let read = NodeRequest::read(
        StateQuery::Account { account: "a0".into(), with_metadata: false },
        Consistency::Linearizable,
    )
    .within(50);
    let reply = cluster.client(2).await.unwrap().call(&read, TIMEOUT).await.unwrap();
    assert!(format!("{reply:?}").contains(NAMED), "every client is told: {reply:?}");
    if !rustix::process::geteuid().is_root() {
        let heal = NodeRequest::from(DaemonRequest::ToRelay(RelayRequest::Partition(PartitionCommand::Heal)));
        return assert_eq!(cluster.node(2).ask(heal).await.unwrap_err().code, "not_permitted");
    }

    let relays = ["relay.sock", "relay2.sock"].map(|name| RelayClient::new(cluster.file(name), TIMEOUT));
    let applied = async |faults: bool| {
        for relay in &relays {
            until("every relay", async || relay.status().await.ok().filter(|status| status.faults == faults)).await;
        }
    };
    prints("partition heal", "no partition");
    applied(false).await;
    eventually("the finding to end", || !run("status").1.contains("injected"));
    prints("partition set n1,n2/n9", "error");
    prints(&format!("link cut n1 {}", "n".repeat(70_000)), "too long");

    cluster.kill_relay().unwrap();
    prints("link cut n1 n3 --one-way", "cut    n1 -> n3");
    prints("status", "cuts n1 -> n3");
    cluster.start_relay().await.unwrap();
    applied(true).await;
    assert_eq!(run("--relay-socket missing.sock link clear").0, 4, "a named relay has no substitute");
    prints("link clear", "no link faults");
    applied(false).await;
}

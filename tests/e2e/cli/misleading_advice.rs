//! A newcomer's slips get the advice that fits them.

use std::process::Command;
use std::thread;

use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::{Ctl, DevUp, eventually};
use raftbank_tests::tap::Tap;

fn complaint(ctl: &Ctl, line: &str) -> String {
    String::from_utf8(ctl.run(&line.split(' ').collect::<Vec<_>>()).unwrap().stderr).unwrap()
}

#[test]
fn development_cluster_gets_the_real_cause_and_its_own_commands() {
    let dir = tempfile::tempdir().unwrap();
    let up = DevUp::start(&dir.path().join("bank"), &["--relays", "1", "--no-http"]).unwrap();
    let ctl = up.ctl("n1").within("2s");
    let dev = |action: &str, name: &str| up.ctl("n1").text(&["dev", action, name, "--dir", up.dir.to_str().unwrap()]);
    up.ctl("n1").json(&["open", "alice"]).unwrap();
    let again = complaint(&up.ctl("n1"), "open alice");
    assert!(again.contains("already exists"), "{again}");
    assert!(!again.contains("new id"), "{again}");

    dev("kill", "relay").unwrap();
    eventually("the error names the relay", || {
        complaint(&ctl, "balance alice").contains("next: bankctl dev start relay")
    });
    for line in ["balance alice", "open bob", "partition show"] {
        let error = complaint(&ctl, line);
        assert!(error.contains("bankctl dev start relay"), "{error}");
        assert!(!error.contains("systemctl"), "{error}");
        assert!(!error.contains("members are missing"), "{error}");
    }
    assert!(complaint(&ctl, "open bob").contains("not connected to any relay"));
    assert!(ctl.text(&["status"]).unwrap().lines().next().unwrap().contains("not connected to any relay"));

    std::fs::remove_file(up.dir.join("n1.sock")).unwrap();
    let error = complaint(&ctl, "status");
    assert!(error.contains("has been deleted"), "{error}");
    assert!(error.contains("bankctl dev kill n1"), "{error}");
    assert!(complaint(&ctl, "balance alice").contains("bankctl dev kill n1"));

    dev("start", "relay").unwrap();
    dev("kill", "n1").unwrap();
    assert!(complaint(&ctl, "balance alice").contains("next: start it: bankctl dev start n1"));
    let whole = Ctl::new(&up.dir, &up.dir.join("relay.sock"), dir.path());
    eventually("the others elect a leader", || whole.run(&["balance", "alice"]).unwrap().status.success());
    whole.json(&["bench", "--seconds", "1", "--rate", "5", "--accounts", "2", "--clients", "1"]).unwrap();

    ctl.text(&["dev", "down", "--dir", up.dir.to_str().unwrap()]).unwrap();
    for line in ["status", "balance alice"] {
        assert!(complaint(&whole, line).contains("start it: bankctl dev up --dir"), "{}", complaint(&whole, line));
    }
}

#[tokio::test]
async fn lead_waits_for_a_member_that_is_a_moment_late() {
    let mut cluster = Cluster::start(Plan::stable(3)).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let late = (leader + 1) % 3;
    let name = format!("n{}", late + 1);
    let ctl = cluster.ctl(leader);
    let is_working = || ctl.json(&["member"]).unwrap()["members"][late]["working"] == true;
    cluster.kill_node(late).unwrap();
    eventually("the leader misses the member", || !is_working());
    assert_eq!(ctl.object(&["lead", &name]).unwrap().1["error"]["code"], "member_unreachable");

    // The repeat is held back, so that the member may take any time to start.
    let tap = Tap::start(&cluster.socket(leader)).unwrap();
    tap.delay_after("Lead", 1);
    let waiting = Ctl::new(&tap.socket, &tap.socket, &ctl.file("")).within("120s");
    let lead = thread::spawn(move || waiting.json(&["lead", &name]));
    let mut attempts = 0;
    eventually("the command repeats its request", || {
        attempts += tap.take().iter().filter(|request| *request == "Lead").count();
        attempts == 2
    });
    cluster.start_node(late).unwrap();
    cluster.converged().await.unwrap();
    eventually("the leader hears the member", is_working);
    tap.heal();
    lead.join().unwrap().unwrap();
    assert_eq!(cluster.leader().await.unwrap(), late);
}

#[tokio::test]
async fn export_lists_each_account_once() {
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let ctl = cluster.ctl(0);
    for account in ["sales", "sales:eu", "sales-tax", "liabilities:vat"] {
        ctl.json(&["open", account]).unwrap();
        ctl.json(&["deposit", account, "3"]).unwrap();
    }
    ctl.save("books.journal", &["export", "--format", "hledger"]).unwrap();
    let Ok(report) = Command::new("hledger").arg("-f").arg(ctl.file("books.journal")).arg("bs").output() else {
        return raftbank_os::skipped("hledger is missing");
    };
    assert_eq!(String::from_utf8_lossy(&report.stdout).matches("liabilities:vat").count(), 1, "{report:?}");
}

//! Tables, `status` and the help on a terminal of 80 by 24.

use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::{Ctl, DevUp, eventually};
use raftbank_tests::terminal::Terminal;

/// What the command leaves on a terminal of this width, without colours.
fn screen(ctl: &Ctl, line: &str, columns: usize) -> String {
    let command = ctl.command(&line.split(' ').collect::<Vec<_>>()).unwrap();
    let (_, shown) = Terminal::start_sized(&command, columns, 24).unwrap().finish().unwrap();
    // On a busy machine, a status line is drawn and erased first.
    let shown = shown.rsplit("\x1b[2K").next().unwrap();
    let mut parts = shown.split("\x1b[");
    let plain = parts.next().unwrap().to_owned();
    (plain + &parts.map(|part| part.split_once('m').unwrap().1).collect::<String>()).replace('\r', "")
}

fn assert_fits(screen: &str, columns: usize, rows: usize) {
    assert!(screen.lines().all(|line| line.chars().count() <= columns), "{screen}");
    assert!(screen.lines().count() <= rows, "{screen}");
}

#[tokio::test]
async fn tables_fit_and_shorten_nothing() {
    let mut cluster = Cluster::start(Plan { assets: &["EUR"], ..Plan::new(1) }).await.unwrap();
    cluster.leader().await.unwrap();
    let ctl = cluster.ctl(0);
    let account = "customer:0123456789:wallet:promotional";
    let id = "0123456789abcdef0123456789abcdef";
    ctl.json(&["open", account, "--overdraft", "unlimited"]).unwrap();
    let memo = "rent for the whole of November, with the heating, the garage and a share of the garden";
    ctl.json(&["transfer", account, "a0", "12345678901.23", "--id", id, "--memo", memo]).unwrap();
    let key = ctl.json(&["member"]).unwrap()["members"][0]["key"].as_str().unwrap().to_owned();
    for columns in [80, 60] {
        for line in ["history a0", "statement a0", "find rent", "blocks --limit 1"] {
            let shown = screen(&ctl, line, columns);
            assert_fits(&shown, columns, 24);
            for whole in [account, id, "12345678901.23", "garden"] {
                assert!(shown.contains(whole), "{line}: {shown}");
            }
        }
    }
    let members = screen(&ctl, "member", 80);
    assert_fits(&members, 80, 3);
    assert!(members.contains(&key), "{members}");
    assert_eq!(ctl.text(&["find", "rent"]).unwrap().lines().count(), 2, "a pipe gets a line for each row");

    assert_fits(&screen(&ctl, "-h", 80), 80, 46);
    let help = screen(&ctl, "balance --help", 80);
    assert_fits(&help, 80, 36);
    assert!(help.contains("--proof"), "{help}");
    assert!(!help.contains("--relay-socket"), "{help}");
    let all = screen(&ctl, "--help", 80);
    assert_fits(&all, 80, usize::MAX);
    assert!(all.contains("--relay-socket"), "{all}");
    assert!(all.contains("verify-consistency"), "{all}");
}

#[test]
fn status_fits_one_screen_during_a_partition() {
    let dir = tempfile::tempdir().unwrap();
    let up = DevUp::start(&dir.path().join("bank"), &["--no-http"]).unwrap();
    let ctl = Ctl::new(&up.dir, &up.dir.join("relay.sock"), dir.path());
    assert_fits(&screen(&ctl, "status", 80), 80, 23);
    ctl.json(&["partition", "set", "n1/n2,n3"]).unwrap();
    eventually("n1 reports its isolation", || ctl.text(&["status"]).unwrap().contains("1 of 3 voters are reachable"));
    let shown = screen(&ctl, "status", 80);
    assert_fits(&shown, 80, 23);
    assert!(shown.starts_with("Available: "), "{shown}");
    assert!(shown.contains("bankctl partition heal"), "{shown}");
    assert!(ctl.text(&["status"]).unwrap().contains("\ncluster  "), "a pipe gets the details");
}

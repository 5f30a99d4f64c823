//! Listings survive a reader that pauses for longer than the node waits for a client.

use std::io::Read;
use std::process::Stdio;
use std::time::Duration;

use raftbank_api::Many;
use raftbank_ledger::{Account, Amount, Operation, Request, RequestId};
use raftbank_tests::cluster::{Cluster, Plan};

/// The node drops a client after 10 s without progress.
const PAUSE: Duration = Duration::from_secs(13);

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn listing_is_whole_after_its_reader_has_paused() {
    let mut cluster = Cluster::start(Plan::stable(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let node = cluster.node(0).within(Duration::from_secs(120));
    // Far more than the buffers of a pipe and a socket hold.
    for block in 0..60 {
        let mut many = Many::default();
        for number in 0..100 {
            let [from, to] = ["a0", "a1"].map(|name| Account::parse(name).unwrap());
            let transfer =
                Operation::Transfer { from, to, amount: Amount::new(1).unwrap().into(), memo: "m".repeat(250) };
            let id = RequestId::parse(&format!("t{block}-{number}")).unwrap();
            assert!(many.push(&Request::new(id, transfer).unwrap().encode()));
        }
        node.write_many(many).await.unwrap();
    }
    let ctl = cluster.ctl(0);
    let lines = ["export", "blocks --json", "export --format hledger", "statement a0", "history a1 --json", "find mmm"];
    let paused = lines.map(|line| {
        let words: Vec<_> = line.split(' ').collect();
        let mut child = ctl.command(&words).unwrap().stdout(Stdio::piped()).spawn().unwrap();
        let mut first = vec![0];
        child.stdout.as_mut().unwrap().read_exact(&mut first).unwrap();
        (words, first, child)
    });
    tokio::time::sleep(PAUSE).await;
    for (words, first, child) in paused {
        let rest = child.wait_with_output().unwrap();
        assert!(rest.status.success(), "{words:?}: {}", rest.status);
        assert!([first, rest.stdout].concat() == ctl.text(&words).unwrap().as_bytes(), "{words:?}");
    }
}

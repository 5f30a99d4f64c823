//! Listings that exceed one message, and reports from an isolated node.

use std::time::Duration;

use raftbank_api::{AccountQuery, Many, NodeRequest, When};
use raftbank_ledger::{Account, Asset, Operation, Request, RequestId};
use raftbank_tests::cluster::network::{heal, partition};
use raftbank_tests::cluster::{Cluster, Plan};

/// With the longest names, these rows are 8.5 MB: more than a reply or a frame between nodes holds.
const ACCOUNTS: usize = 80_000;

fn name(number: usize) -> String {
    format!("x{number:063}")
}

#[tokio::test]
#[ignore = "opens 80,000 accounts; `.ci/extended long` runs it"]
async fn a_follower_lists_more_accounts_than_fit_into_a_message() {
    let mut cluster = Cluster::start(Plan { timers: Some([100, 5_000, 8_000]), ..Plan::new(3) }).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let node = cluster.node((leader + 1) % 3).within(Duration::from_secs(120));
    for first in (0..ACCOUNTS).step_by(4_000) {
        let mut many = Many::default();
        for number in first..first + 4_000 {
            let account = Account::parse(&name(ACCOUNTS - 1 - number)).unwrap();
            let open = Operation::Open { account, asset: Asset::NONE, overdraft: 0 };
            assert!(many.push(&Request::new(RequestId::parse(&format!("o{number}")).unwrap(), open).unwrap().encode()));
        }
        node.write_many(many).await.unwrap();
    }

    // What a 0.2.0 client sends.
    let error = node.ask(NodeRequest::Accounts { local: false, timeout_ms: 0 }).await.unwrap_err();
    assert_eq!(error.code, "reply_too_long", "{error}");

    let all = node.accounts(false).await.unwrap();
    assert_eq!(all.rows.len(), ACCOUNTS + 5);
    assert!(all.rows.is_sorted_by_key(|(name, _)| name.clone()));
    assert_eq!(all.rows.iter().map(|(_, state)| state.balance).sum::<i128>(), 0);
    assert_eq!(node.accounts_at(None, When::Height(all.height), |_, _| {}).await.unwrap(), all);

    let page = node.account_page(AccountQuery { after: name(6), limit: 2, ..AccountQuery::default() }).await.unwrap();
    assert_eq!(page.rows.iter().map(|(name, _)| name.to_string()).collect::<Vec<_>>(), [name(7), name(8)]);
    assert_eq!((page.more, page.sums[&Asset::NONE]), (ACCOUNTS as u64 - 9, 0));

    let ahead = NodeRequest::AccountPage { query: AccountQuery::default(), height_min: all.height + 1_000 };
    assert_eq!(node.ask(ahead).await.unwrap_err().code, "lagging");
    assert_eq!(cluster.unexpected_exits(), Vec::<String>::new());
}

#[tokio::test]
async fn reports_of_an_isolated_node_are_marked_stale() {
    let mut cluster = Cluster::start(Plan::stable(3)).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let (alone, other) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.ctl(alone).text(&["checkpoint"]).unwrap();
    partition(&cluster, &[&[alone], &[leader, other]]).await.unwrap();
    cluster.ctl(leader).text(&["transfer", "a0", "a1", "7", "--date", "2020-11-30"]).unwrap();

    let reports: [&[&str]; 7] = [
        &["checkpoint"],
        &["pending"],
        &["accounts", "--at", "2020-11-30"],
        &["balance", "a1", "--at", "2020-11-30"],
        &["statement", "a1", "--to", "2020-11-30"],
        &["history", "a1", "--to", "2020-11-30"],
        &["find", "--to", "2020-11-30"],
    ];
    let exports: [&[&str]; 3] = [&["export"], &["export", "--format", "hledger", "--to", "2020-11-30"], &["blocks"]];
    let ctl = cluster.ctl(alone).impatient();
    std::thread::scope(|scope| {
        let ctl = &ctl;
        for arguments in reports {
            scope.spawn(move || assert_eq!(ctl.json(arguments).unwrap()["stale"], true, "{arguments:?}"));
        }
        for arguments in exports {
            scope.spawn(move || {
                let output = ctl.run(arguments).unwrap();
                assert!(output.status.success(), "{arguments:?}: {output:?}");
                assert!(
                    String::from_utf8_lossy(&output.stderr).contains("recent payments may be missing"),
                    "{arguments:?}"
                );
                assert!(!String::from_utf8_lossy(&output.stdout).contains("stale"), "{arguments:?}");
            });
        }
    });
    // A block never changes, so a report up to one that the node has needs no quorum.
    assert_eq!(ctl.json(&["accounts", "--at", "0"]).unwrap().get("stale"), None);

    heal(&cluster).await.unwrap();
    let ctl = cluster.ctl(alone);
    assert_eq!(ctl.json(&["balance", "a1", "--at", "2020-11-30"]).unwrap()["balance"], "1000007");
    for arguments in reports {
        assert_eq!(ctl.json(arguments).unwrap().get("stale"), None, "{arguments:?}");
    }
    assert_eq!(ctl.json(&["checkpoint"]).unwrap()["height"], cluster.converged().await.unwrap().height);
}

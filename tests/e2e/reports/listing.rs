//! Listings that exceed one message, the freezes and metadata of accounts, and reports from an isolated node.

use std::collections::BTreeSet;
use std::time::Duration;

use raftbank_api::{AccountQuery, Many, When};
use raftbank_ledger::{Account, Amount, Asset, Metadata, Money, Operation, Request, RequestId, Step, Transaction};
use raftbank_tests::cluster::network::{heal, partition};
use raftbank_tests::cluster::{Cluster, Plan};

/// With the longest names, these rows are 8.5 MB: more than a reply or a frame between nodes holds.
const ACCOUNTS: usize = 80_000;

fn name(number: usize) -> String {
    format!("x{number:063}")
}

#[tokio::test]
#[ignore = "opens 80,000 accounts"]
async fn extended_a_follower_lists_more_accounts_than_fit_into_a_message() {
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

    let all = node.accounts(false).await.unwrap();
    assert_eq!(all.rows.len(), ACCOUNTS + 5);
    assert!(all.rows.is_sorted_by_key(|(name, _)| name.clone()));
    assert_eq!(all.rows.iter().map(|(_, state)| state.balance).sum::<i128>(), 0);
    assert_eq!(node.accounts_at(None, When::Height(all.height), |_, _| {}).await.unwrap(), all);

    let page = node.account_page(AccountQuery { after: name(6), limit: 2, ..AccountQuery::default() }).await.unwrap();
    assert_eq!(page.rows.iter().map(|(name, _)| name.to_string()).collect::<Vec<_>>(), [name(7), name(8)]);
    assert_eq!((page.more, page.sums[&Asset::NONE]), (ACCOUNTS as u64 - 9, 0));

    assert_eq!(cluster.unexpected_exits(), Vec::<String>::new());
}

fn request(id: &str, operation: Operation) -> Request {
    Request::new(RequestId::parse(id).unwrap(), operation).unwrap()
}

fn annotation(id: &str, keys: std::ops::Range<u32>, value: &str) -> Request {
    let metadata = Metadata::new(keys.map(|number| (format!("k{number}"), value))).unwrap();
    request(id, Operation::Annotate { account: Account::parse("a0").unwrap() }).with_metadata(metadata).unwrap()
}

#[tokio::test]
async fn client_reads_freezes_annotations_and_changed_holds() {
    let mut cluster = Cluster::start(Plan::stable(1)).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let node = cluster.node(leader).within(Duration::from_secs(60));
    let account = |number| Account::parse(&name(number)).unwrap();

    // More freezes than one reply has keys. Every third one is lifted again.
    let mut many = Many::default();
    for number in 0..1_200 {
        let open = Operation::Open { account: account(number), asset: Asset::NONE, overdraft: 0 };
        let freeze = Operation::Freeze { account: account(number) };
        let unfreeze = Operation::Unfreeze { account: account(number) };
        for operation in [open, freeze].into_iter().chain((number % 3 == 0).then_some(unfreeze)) {
            assert!(many.push(&request(&format!("{}{number}", operation.verb()), operation).encode()));
        }
    }
    node.write_many(many).await.unwrap();
    let frozen: BTreeSet<_> = (0..1_200).filter(|number| number % 3 != 0).map(account).collect();
    let page = node.account_page(AccountQuery { limit: 2_000, ..AccountQuery::default() }).await.unwrap();
    assert_eq!(page.frozen, frozen);
    let patterns = [1, 3, 1_199].map(name).to_vec();
    let page = node.account_page(AccountQuery { patterns, limit: 9, ..AccountQuery::default() }).await.unwrap();
    assert_eq!(page.frozen, BTreeSet::from([1, 1_199].map(account)));
    let mut scanned = BTreeSet::new();
    let all_names = Default::default();
    let scan =
        node.scan_accounts(&all_names, None, |_, _| {}, |row| scanned.extend(row.is_frozen.then_some(row.account)));
    scan.await.unwrap();
    assert_eq!(scanned, frozen);

    // Two annotations that each pass the check, and together exceed the limit.
    let a0 = Account::parse("a0").unwrap();
    let racing = [annotation("one", 0..12, "v"), annotation("two", 12..24, "v")];
    for request in &racing {
        node.check_annotation(request).await.unwrap();
    }
    for request in &racing {
        node.write(request).await.unwrap();
    }
    assert_eq!(node.account_details(&a0, false).await.unwrap().metadata.iter().count(), 24);
    assert_eq!(node.check_annotation(&annotation("more", 24..25, "v")).await.unwrap_err().code, "bad_metadata");
    node.check_annotation(&annotation("change", 0..2, "w")).await.unwrap();
    node.write(&annotation("remove", 0..3, "")).await.unwrap();
    node.check_annotation(&racing[0]).await.expect("a retry");
    assert_eq!(node.account_details(&a0, false).await.unwrap().metadata.iter().count(), 21);

    // A single post does not say how much was still held.
    let stay = RequestId::parse("stay").unwrap();
    let money = |units| Money::from(Amount::new(units).unwrap());
    let to = Account::parse("a1").unwrap();
    let memo = String::new;
    let hold =
        Operation::Pending { from: a0, to, amount: money(100), timeout_ms: 600_000, memo: memo(), four_eyes: false };
    let steps = vec![Step::PartialPost { hold: stay.clone(), amount: money(60), memo: memo() }];
    let last = request("last", Operation::Post { pending: stay.clone(), amount: None, memo: memo() });
    let first = request("first", Operation::Transaction(Box::new(Transaction::new(steps, Vec::new()))));
    for request in [&request("stay", hold), &first, &last] {
        node.write(request).await.unwrap();
    }
    let mut rows = Vec::new();
    for id in [&first.id, &last.id] {
        rows.push(node.resolved(&node.look_up(id).await.unwrap()).await.unwrap());
    }
    assert_eq!(
        rows.iter().flat_map(|row| row.lines()).map(|line| line.amount).collect::<Vec<_>>(),
        [money(60), money(40)]
    );
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn reports_of_an_isolated_node_fail_unless_they_are_local() {
    let mut cluster = Cluster::start(Plan::stable(3)).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let alone = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    cluster.ctl(alone).text(&["checkpoint"]).unwrap();
    partition(&cluster, &[&[alone], &[leader, other]]).await.unwrap();
    cluster.ctl(leader).text(&["transfer", "a0", "a1", "7", "--date", "2020-11-30"]).unwrap();

    let reports: [&[&str]; 12] = [
        &["block", "latest"],
        &["accounts"],
        &["totals", "a1"],
        &["totals", "a1", "--at", "2020-11-30"],
        &["turnover", "a1"],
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
        for arguments in reports.into_iter().chain(exports) {
            scope.spawn(move || {
                let output = ctl.run(arguments).unwrap();
                assert_eq!(output.status.code(), Some(4), "{arguments:?}: {output:?}");
                assert!(String::from_utf8_lossy(&output.stderr).contains("--local"), "{arguments:?}: {output:?}");
                // The table of blocks is how a person examines such a node.
                assert_eq!(output.stdout.is_empty(), arguments != ["blocks"], "{arguments:?}: {output:?}");
            });
        }
        for arguments in reports {
            let arguments = [arguments, &["--local"]].concat();
            scope.spawn(move || assert_eq!(ctl.json(&arguments).unwrap()["stale"], true, "{arguments:?}"));
        }
        for arguments in exports {
            scope.spawn(move || {
                let output = ctl.run(&[arguments, &["--local"]].concat()).unwrap();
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

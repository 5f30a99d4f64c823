//! What a node's log costs its clients, and what it says when something of the machine is used up or another user's.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use raftbank_api::{NodeReply, NodeRequest, Written};
use raftbank_tests::process::Process;
use raftbank_tests::wait::POLL_TIMEOUT;
use raftbank_wire::client::{ClientError, NodeConnection};

use super::fixture::{Fixture, assert_exit, transfer, write};

/// Long enough for an answer, if there will be one.
const ANSWER: Duration = Duration::from_secs(3);
/// Files that a node may open in the test of that limit: it needs some twenty for itself.
const FILES_MAX: usize = 64;

#[tokio::test]
async fn a_payment_is_answered_before_it_is_logged() {
    let mut cluster = Fixture::new(1).await;
    let mut command = cluster.command(0);
    command.env("RAFTBANKD_LOG__LEVEL", "debug").stderr(Stdio::piped());
    let mut node = Process::spawn(&mut command).unwrap();
    // Nobody reads what is logged: once the pipe is full, the node hangs in the middle of it.
    let _unread = node.stderr.take();
    let client = cluster.connect(0).await;
    let mut answered = 0;
    loop {
        match write(&client, &format!("a-{answered}"), transfer("bob2", "bob", 1), ANSWER).await {
            Ok(NodeReply::Written(Written { height, .. })) => answered = height,
            Ok(other) => panic!("{other:?}"),
            Err(_) => break,
        }
        assert!(answered < 5_000, "the log never hung");
    }
    drop(node);
    // The one that was not answered was not even begun.
    cluster.start(0);
    cluster.leader().await.unwrap();
    assert_eq!(cluster.wait_for_status(0).await.height, answered);
}

#[tokio::test]
async fn a_client_without_a_descriptor_for_it_is_told_so_and_the_log_says_it_once() {
    let mut cluster = Fixture::new(1).await;
    cluster.spawn(0, cluster.command_within(0, &format!("ulimit -n {FILES_MAX}; exec \"$@\"")));
    let mut clients = vec![cluster.connect(0).await];
    let why = loop {
        match NodeConnection::connect(cluster.socket(0), POLL_TIMEOUT).await {
            Ok(client) => clients.push(client),
            Err(ClientError::Refused { message, .. }) => break message,
            Err(other) => panic!("after {} clients: {other}", clients.len()),
        }
        assert!(clients.len() < FILES_MAX, "there is a limit");
    };
    assert!(why.contains("Too many open files") && why.contains("LimitNOFILE="), "{why}");
    for _ in 0..20 {
        let refused = NodeConnection::connect(cluster.socket(0), POLL_TIMEOUT).await.expect_err("no room");
        assert!(matches!(&refused, ClientError::Refused { message, .. } if *message == why), "{refused:?}");
    }
    // The others are served, and the next one as soon as there is room.
    let reply = clients[0].call(&NodeRequest::Status, POLL_TIMEOUT).await;
    assert!(matches!(reply, Ok(NodeReply::Status(_))), "{reply:?}");
    clients.clear();
    cluster.pay(0, "after").await;
    cluster.stop(0).await;
    let log = cluster.log(0);
    let lines: Vec<&str> = log.lines().filter(|line| line.contains("cannot accept a client connection")).collect();
    assert!(lines.len() == 2 && lines[1].contains("more like this"), "{log}");
}

#[tokio::test]
async fn a_folder_of_another_user_is_no_matter_of_the_disk() {
    let cluster = Fixture::new(1).await;
    let root = Command::new("id").arg("-u").output().is_ok_and(|output| output.stdout == b"0\n");
    if !root {
        return raftbank_codec::skipped("only root can run a node as another user");
    }
    let chmod = |mode: &str, path: &Path| {
        assert!(Command::new("chmod").args(["-R", mode]).arg(path).status().expect("run").success());
    };
    chmod("a+rX", cluster.dir());
    // By its descriptor: that user need not be able to go where the program is.
    let node = "exec 9<\"$1\"; shift; exec setpriv --reuid=65534 --regid=65534 --clear-groups /proc/self/fd/9 \"$@\"";
    let folder = cluster.data(0).display().to_string();
    for closed in [false, true] {
        if closed {
            chmod("go-rwx", &cluster.data(0));
        }
        let output = cluster.command_within(0, node).output().expect("run");
        assert_exit(&output, 2, &["chown -R ", &folder, "this is not a disk failure"]);
    }
}

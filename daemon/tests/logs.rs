//! What a node's log costs its clients, and what it says when something of the machine is used up or another user's.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use raftbank_api::{NodeReply, NodeRequest, Written};
use raftbank_wire::client::{ClientError, NodeConnection};

use crate::common::{Bank, ended_with, transfer, write};
use crate::shared::LONG;

/// Long enough for an answer, if there will be one.
const ANSWER: Duration = Duration::from_secs(3);
/// Files that a node may open in the test of that limit: it needs some twenty for itself.
const FILES_MAX: usize = 64;

#[tokio::test]
async fn a_payment_is_answered_before_it_is_logged() {
    let mut bank = Bank::new(1);
    let mut command = bank.command(1);
    command.env("RAFTBANKD_LOG__LEVEL", "debug").stderr(Stdio::piped());
    let mut node = command.spawn().expect("started");
    // Nobody reads what is logged: once the pipe is full, the node hangs in the middle of it.
    let _unread = node.stderr.take();
    let client = bank.client(1).await;
    let mut answered = 0;
    loop {
        match write(&client, &format!("a-{answered}"), transfer("bob2", "bob", 1), ANSWER).await {
            Ok(NodeReply::Written(Written { height, .. })) => answered = height,
            Ok(other) => panic!("{other:?}"),
            Err(_) => break,
        }
        assert!(answered < 5_000, "the log never hung");
    }
    node.kill().expect("killed");
    node.wait().expect("reaped");
    // The one that was not answered was not even begun.
    bank.start(1);
    bank.leader(1).await;
    assert_eq!(bank.status(1).await.height, answered);
}

#[tokio::test]
async fn a_client_without_a_descriptor_for_it_is_told_so_and_the_log_says_it_once() {
    let mut bank = Bank::new(1);
    bank.spawn(1, bank.command_within(1, &format!("ulimit -n {FILES_MAX}; exec \"$@\"")));
    let mut clients = vec![bank.client(1).await];
    let why = loop {
        match NodeConnection::connect(bank.socket(1), LONG).await {
            Ok(client) => clients.push(client),
            Err(ClientError::Refused { message, .. }) => break message,
            Err(other) => panic!("after {} clients: {other}", clients.len()),
        }
        assert!(clients.len() < FILES_MAX, "there is a limit");
    };
    assert!(why.contains("Too many open files") && why.contains("LimitNOFILE="), "{why}");
    for _ in 0..20 {
        let refused = NodeConnection::connect(bank.socket(1), LONG).await.expect_err("no room");
        assert!(matches!(&refused, ClientError::Refused { message, .. } if *message == why), "{refused:?}");
    }
    // The others are served, and the next one as soon as there is room.
    let reply = clients[0].call(&NodeRequest::Status, LONG).await;
    assert!(matches!(reply, Ok(NodeReply::Status(_))), "{reply:?}");
    clients.clear();
    bank.pay(1, "after").await;
    bank.stop(1).await;
    let log = bank.log(1);
    let lines: Vec<&str> = log.lines().filter(|line| line.contains("cannot accept a client connection")).collect();
    assert!(lines.len() == 2 && lines[1].contains("more like this"), "{log}");
}

#[tokio::test]
async fn a_folder_of_another_user_is_no_matter_of_the_disk() {
    let bank = Bank::new(1);
    let root = Command::new("id").arg("-u").output().is_ok_and(|output| output.stdout == b"0\n");
    if !root {
        return raftbank_codec::skipped("only root can run a node as another user");
    }
    let chmod = |mode: &str, path: &Path| {
        assert!(Command::new("chmod").args(["-R", mode]).arg(path).status().expect("run").success());
    };
    chmod("a+rX", bank.dir.path());
    // By its descriptor: that user need not be able to go where the program is.
    let node = "exec 9<\"$1\"; shift; exec setpriv --reuid=65534 --regid=65534 --clear-groups /proc/self/fd/9 \"$@\"";
    let folder = bank.data_dir(1).display().to_string();
    for closed in [false, true] {
        if closed {
            chmod("go-rwx", &bank.data_dir(1));
        }
        let output = bank.command_within(1, node).output().expect("run");
        ended_with(&output, 2, &["chown -R ", &folder, "this is not a disk failure"]);
    }
}

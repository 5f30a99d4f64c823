//! Exhausted descriptors and wrong ownership get clear messages.

use std::path::Path;
use std::process::Command;

use raftbank_api::{NodeReply, NodeRequest};
use raftbank_tests::wait::POLL_TIMEOUT;
use raftbank_wire::client::{ClientError, NodeConnection};

use super::fixture::{Fixture, assert_exit};

/// The descriptor limit under test. A node needs about twenty for itself.
const FILES_MAX: usize = 64;

#[tokio::test]
async fn descriptor_exhaustion_is_reported_to_clients_and_logged_once() {
    let mut cluster = Fixture::new(1).await;
    cluster.spawn(0, cluster.command_within(0, &format!("ulimit -n {FILES_MAX}; exec \"$@\"")));
    let mut clients = vec![cluster.connect(0).await];
    let reason = loop {
        match NodeConnection::connect(cluster.socket(0), POLL_TIMEOUT).await {
            Ok(client) => clients.push(client),
            Err(ClientError::Refused { message, .. }) => break message,
            Err(other) => panic!("after {} clients: {other}", clients.len()),
        }
        assert!(clients.len() < FILES_MAX, "there is a limit");
    };
    assert!(reason.contains("Too many open files"), "{reason}");
    assert!(reason.contains("LimitNOFILE="), "{reason}");
    for _ in 0..20 {
        let refused = NodeConnection::connect(cluster.socket(0), POLL_TIMEOUT).await.expect_err("no room");
        assert!(matches!(&refused, ClientError::Refused { message, .. } if *message == reason), "{refused:?}");
    }
    // Connected clients are still served, and new ones as soon as a descriptor is free.
    let reply = clients[0].call(&NodeRequest::STATUS, POLL_TIMEOUT).await;
    assert!(matches!(reply, Ok(NodeReply::Status(_))), "{reply:?}");
    clients.clear();
    cluster.pay(0, "after").await;
    cluster.stop(0).await;
    let log = cluster.log(0);
    let lines: Vec<&str> = log.lines().filter(|line| line.contains("cannot accept a client connection")).collect();
    assert_eq!(lines.len(), 2, "{log}");
    assert!(lines[1].contains("more like this"), "{log}");
}

#[tokio::test]
async fn foreign_data_directory_is_not_reported_as_a_disk_failure() {
    let cluster = Fixture::new(1).await;
    let root = Command::new("id").arg("-u").output().is_ok_and(|output| output.stdout == b"0\n");
    if !root {
        return raftbank_os::skipped("only root can run a node as another user");
    }
    let chmod = |mode: &str, path: &Path| {
        assert!(Command::new("chmod").args(["-R", mode]).arg(path).status().unwrap().success());
    };
    chmod("a+rX", cluster.dir());
    // Executed through a descriptor, because that user may be unable to reach the build directory.
    let node = "exec 9<\"$1\"; shift; exec setpriv --reuid=65534 --regid=65534 --clear-groups /proc/self/fd/9 \"$@\"";
    let folder = cluster.data(0).display().to_string();
    for closed in [false, true] {
        if closed {
            chmod("go-rwx", &cluster.data(0));
        }
        let output = cluster.command_within(0, node).output().unwrap();
        assert_exit(&output, 2, &["chown -R ", &folder, "this is not a disk failure"]);
    }
}

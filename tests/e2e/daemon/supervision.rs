//! The node's `sd_notify` messages: readiness, status and the watchdog.

use std::process::Stdio;

use raftbank_tests::process::{Process, wait_until_stopped};
use raftbank_tests::supervisor::{Supervisor, WATCHDOG};

use super::fixture::{Fixture, transfer, write};

#[tokio::test]
async fn node_notifies_readiness_role_and_shutdown() {
    let mut cluster = Fixture::new(1).await;
    let supervisor = Supervisor::bind();
    cluster.start_with(0, &[supervisor.variable()]);
    let loading = supervisor.receive();
    assert!(loading.contains("EXTEND_TIMEOUT_USEC=3") && loading.contains("STATUS=loading: opening "), "{loading}");
    let ready = supervisor.wait_for("READY=1");
    assert!(ready.contains("STATUS=leader, term ") && ready.contains(", height 0"), "{ready}");
    cluster.pay(0, "s-1").await;
    let status = supervisor.wait_for(", height 1");
    assert!(status.contains("STATUS=leader, term "), "{status}");
    cluster.signal(0, libc::SIGTERM).unwrap();
    supervisor.wait_for("STOPPING=1");
    supervisor.wait_for("STATUS=stopped on request");
    assert_eq!(cluster.exit_code(0).await, 0);
}

#[tokio::test]
async fn leaderless_node_becomes_ready_and_reports_that_it_waits() {
    let mut cluster = Fixture::new(3).await;
    let supervisor = Supervisor::bind();
    cluster.start_with(0, &[supervisor.variable()]);
    let ready = supervisor.wait_for("READY=1");
    assert!(ready.contains("waiting for a leader"), "{ready}");
    assert!(cluster.log(0).contains("still waiting for a leader"), "{}", cluster.log(0));
    cluster.start(1);
    supervisor.wait_for("STATUS=");
    let leader = cluster.leader().await.unwrap();
    supervisor.wait_for(if leader == 0 { "STATUS=leader, term" } else { "STATUS=follower of n2, term" });
}

#[tokio::test]
async fn watchdog_pings_stop_while_the_process_is_paused() {
    let mut cluster = Fixture::new(1).await;
    let supervisor = Supervisor::bind();
    let interval = WATCHDOG.as_micros().to_string();
    cluster.start_with(0, &[supervisor.variable(), ("WATCHDOG_USEC", &interval)]);
    supervisor.wait_for("READY=1");
    for _ in 0..6 {
        supervisor.wait_for("WATCHDOG=1");
    }
    cluster.pause(0).unwrap();
    wait_until_stopped(cluster.pid(0).unwrap());
    assert!(supervisor.stays_silent(), "a stopped process has fed the watchdog");
    cluster.resume(0).unwrap();
    for _ in 0..3 {
        supervisor.wait_for("WATCHDOG=1");
    }
    cluster.stop(0).await;

    // The watchdog is meant for another process, so the node sends no pings.
    cluster.start_with(0, &[supervisor.variable(), ("WATCHDOG_USEC", &interval), ("WATCHDOG_PID", "1")]);
    supervisor.wait_for("READY=1");
    assert!(supervisor.stays_silent(), "an idle leader sent a notification");
}

#[tokio::test]
async fn watchdog_pings_stop_while_the_event_loop_is_blocked() {
    let cluster = Fixture::new(1).await;
    let supervisor = Supervisor::bind();
    let mut command = cluster.command(0);
    command.envs([supervisor.variable(), ("WATCHDOG_USEC", &WATCHDOG.as_micros().to_string())]);
    command.env("RAFTBANKD_LOG__LEVEL", "debug").stderr(Stdio::piped());
    let mut node = Process::spawn(&mut command).unwrap();
    let mut stderr = node.stderr.take().unwrap();
    let client = cluster.connect(0).await;
    // Nothing reads the log, so once the pipe is full the event loop alone blocks. A write that times out while the
    // watchdog is fed may merely be slow; several in a row are not.
    let mut timeouts = 0;
    for number in 0.. {
        assert!(number < 5_000, "the loop never hung");
        if write(&client, &format!("w-{number}"), transfer("alice", "bob", 1), 2 * WATCHDOG).await.is_ok() {
            timeouts = 0;
        } else if supervisor.stays_silent() {
            break;
        } else {
            timeouts += 1;
            assert!(timeouts < 5, "the watchdog was fed while the loop hung");
        }
    }
    // Drain the pipe again.
    std::thread::spawn(move || std::io::copy(&mut stderr, &mut std::io::sink()));
    for _ in 0..3 {
        supervisor.wait_for("WATCHDOG=1");
    }
}

//! The node's `sd_notify` messages: readiness, status and the watchdog.

use raftbank_tests::process::wait_until_stopped;
use raftbank_tests::supervisor::{Supervisor, WATCHDOG};
use raftbank_tests::wait::eventually;

use super::fixture::Fixture;

#[tokio::test]
async fn node_notifies_readiness_role_and_shutdown() {
    let mut cluster = Fixture::new(1).await;
    let supervisor = Supervisor::bind();
    cluster.start_with(0, &[supervisor.variable()]);
    let loading = supervisor.receive();
    assert!(loading.contains("EXTEND_TIMEOUT_USEC=3"), "{loading}");
    assert!(loading.contains("STATUS=loading: opening "), "{loading}");
    let ready = supervisor.wait_for("READY=1");
    assert!(ready.contains("STATUS=leader, term "), "{ready}");
    assert!(ready.contains(", height 0"), "{ready}");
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
    eventually("the node logs that it waits", || cluster.log(0).contains("still waiting for a leader"));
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
    let mut cluster = Fixture::new(1).await;
    let supervisor = Supervisor::bind();
    cluster.start_with(0, &[supervisor.variable(), ("WATCHDOG_USEC", &WATCHDOG.as_micros().to_string())]);
    supervisor.wait_for("WATCHDOG=1");
    // The event loop runs on the main thread, and a tracer can stop that thread alone.
    let pid = cluster.pid(0).unwrap();
    if !trace(libc::PTRACE_SEIZE, pid) {
        return raftbank_os::skipped("ptrace is not allowed");
    }
    assert!(trace(libc::PTRACE_INTERRUPT, pid));
    eventually("the thread stops", || std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap().contains(") t "));
    assert!(supervisor.stays_silent(), "the watchdog was fed while the loop hung");
    assert!(trace(libc::PTRACE_DETACH, pid));
    for _ in 0..3 {
        supervisor.wait_for("WATCHDOG=1");
    }
}

#[allow(unsafe_code)]
fn trace(request: libc::c_uint, pid: u32) -> bool {
    let none = std::ptr::null_mut::<libc::c_void>();
    // SAFETY: these requests take no pointers, and touch no memory of this process.
    unsafe { libc::ptrace(request, pid.cast_signed(), none, none) == 0 }
}

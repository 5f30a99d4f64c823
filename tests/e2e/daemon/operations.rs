//! Signals, and the error for a socket that cannot be bound.

use super::fixture::{Fixture, assert_exit};

#[tokio::test]
async fn sighup_reloads_the_log_level_and_directory() {
    let mut cluster = Fixture::running(1).await;
    cluster.pay(0, "h-1").await;
    assert!(!cluster.log(0).contains("DEBUG"), "{}", cluster.log(0));

    cluster.reconfigure(0, "[relay]", "[log]\nlevel = \"loud\"\n[relay]");
    cluster.signal(0, libc::SIGHUP).unwrap();
    cluster.wait_for_log(0, "reload failed").await;

    let dir = cluster.file("logs");
    cluster.reconfigure(0, "level = \"loud\"", &format!("level = \"debug\"\ndir = {dir:?}"));
    cluster.signal(0, libc::SIGHUP).unwrap();
    cluster.wait_for_log(0, "logging reloaded").await;
    cluster.pay(0, "h-2").await;
    // Balances before and after each block.
    cluster.wait_for_log(0, "account=\"alice\" before=99 after=98").await;
    cluster.stop(0).await;

    let file = std::fs::read_dir(&dir).unwrap().next().expect("a file").unwrap().path();
    let text = std::fs::read_to_string(file).unwrap();
    assert!(text.contains("before=99 after=98"), "{text}");
    assert!(text.contains("stopped on request"), "{text}");
    // Blocks that no info line has reported are summarized at shutdown.
    let all = cluster.log(0);
    let summary = "blocks committed blocks=2 requests=2 height=2";
    assert!(!all.contains("block committed height=1"), "{all}");
    assert!(all.contains(summary), "{all}");
}

#[tokio::test]
async fn a_terminated_node_leaves_no_socket_and_loses_nothing() {
    let mut cluster = Fixture::running(1).await;
    for (number, signal) in (1..).zip([libc::SIGTERM, libc::SIGINT]) {
        cluster.pay(0, &format!("s-{signal}")).await;
        cluster.signal(0, signal).unwrap();
        assert_eq!(cluster.exit_code(0).await, 0);
        assert!(!cluster.socket(0).exists());
        cluster.start(0);
        assert_eq!(cluster.balance(0, "bob").await, number);
    }
}

#[tokio::test]
async fn unusable_socket_path_is_a_configuration_error() {
    let cluster = Fixture::new(1).await;
    let file = cluster.file("file");
    std::fs::write(&file, "not a socket").unwrap();
    let mut before = cluster.socket(0);
    for socket in [cluster.file("missing/n1.sock"), file] {
        cluster.reconfigure(0, &format!("{before:?}"), &format!("{socket:?}"));
        assert_exit(&cluster.output(0, &[]), 2, &["node.socket", &socket.display().to_string()]);
        before = socket;
    }
}

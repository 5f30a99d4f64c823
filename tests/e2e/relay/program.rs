//! The relay's flags, exit codes, signals and logs.

use std::os::unix::fs::PermissionsExt;
use std::process::Output;

use raftbank_api::LinkCommand;

use super::fixture::{Relay, configure, exchange, program};

fn run(command: &mut std::process::Command) -> (i32, String) {
    let Output { status, stdout, stderr } = command.output().unwrap();
    (status.code().unwrap(), String::from_utf8_lossy(&stdout).into_owned() + &String::from_utf8_lossy(&stderr))
}

#[test]
fn a_configuration_can_be_checked() {
    let dir = tempfile::tempdir().unwrap();
    let path = configure(dir.path(), "");
    let (code, text) = run(program(&path).arg("--check-config"));
    assert_eq!(code, 0, "{text}");
    assert!(text.contains("127.0.0.1:0"), "{text}");
    let (code, text) = run(program(&path).env("RAFTBANK_RELAYD_RELAY__SECRET", "/a/b").arg("--check-config"));
    assert_eq!(code, 2, "{text}");
    assert!(text.contains("/a/b"), "{text}");
    assert!(text.contains("--new-secret"), "{text}");
    for (name, value, word) in [
        ("RAFTBANK_RELAYD_RELAY__LISEN", "127.0.0.1:1", "lisen"),
        ("RAFTBANK_RELAYD_LOG__LEVEL", "loud", "log.level"),
        ("RAFTBANK_RELAYD_RELAY__SECRET", "", "relay.secret"),
    ] {
        for check in [true, false] {
            let (code, text) = run(program(&path).env(name, value).args(check.then_some("--check-config")));
            assert_eq!(code, 2, "{code}: {text}");
            assert!(text.contains(word), "{code}: {text}");
            assert!(text.contains("relayd.toml"), "{code}: {text}");
        }
    }
    let (code, text) = run(&mut program(&dir.path().join("none.toml")));
    assert_eq!(code, 2, "{text}");
    assert!(text.contains("none.toml"), "{text}");
    assert!(!dir.path().join("relay.sock").exists());
}

#[tokio::test]
async fn a_second_relay_is_refused_and_a_dead_one_replaced() {
    let relay = Relay::start();
    assert_eq!(std::fs::metadata(&relay.socket).unwrap().permissions().mode() & 0o777, 0o660);
    let (code, text) = run(&mut program(&relay.config));
    assert_eq!(code, 2, "{code}: {text}");
    assert!(text.contains("in use by another process"), "{code}: {text}");
    let (code, text) = run(program(&relay.config)
        .env("RAFTBANK_RELAYD_RELAY__LISTEN", relay.address.to_string())
        .env("RAFTBANK_RELAYD_RELAY__SOCKET", relay.socket.with_extension("other")));
    assert_eq!(code, 1, "{code}: {text}");
    assert!(text.contains("relay.listen"), "{code}: {text}");
    relay.operator().await.status().await;
    // SIGKILL leaves the socket file behind, and the next relay replaces it.
    let relay = relay.restart();
    relay.operator().await.status().await;
}

#[tokio::test]
async fn term_and_int_stop_cleanly() {
    for signal in [libc::SIGTERM, libc::SIGINT] {
        let mut relay = Relay::start();
        let operator = relay.operator().await;
        let nodes = relay.three().await;
        relay.signal(signal);
        assert_eq!(relay.exited().await.code(), Some(0));
        relay.line("stopped on request").await;
        assert!(!relay.socket.exists());
        drop((nodes, operator));
    }
}

#[tokio::test]
async fn reload_enables_message_logging() {
    let relay = Relay::start();
    let operator = relay.operator().await;
    let mut nodes = relay.three().await;
    exchange(&mut nodes, "not logged").await;
    configure(relay.config.parent().unwrap(), "messages = true");
    relay.signal(libc::SIGHUP);
    let line = relay.line("reloaded").await;
    assert!(line.contains("messages=true"), "{line}");

    nodes[0].send(1, "12345");
    let line = relay.line("n1 -> n2").await;
    assert!(line.contains("5 bytes: forwarded"), "{line}");
    operator.partition("n1/n2,n3", None).await;
    nodes[0].send(1, "12345");
    let line = relay.line("n1 -> n2").await;
    assert!(line.contains("dropped: partition"), "{line}");
    operator.heal().await;
    operator.link(LinkCommand::Delay { min_ms: 1, max_ms: 2, for_ms: None }).await;
    nodes[0].send(2, "123");
    let line = relay.line("n1 -> n3").await;
    assert!(line.contains("delayed by"), "{line}");
    relay.line("n1 -> n3, 3 bytes: forwarded").await;

    // An invalid configuration is not applied.
    configure(relay.config.parent().unwrap(), "mesages = true");
    relay.signal(libc::SIGHUP);
    relay.line("not reloaded").await;
    nodes[2].send(0, "1");
    relay.line("n3 -> n1, 1 bytes").await;
}

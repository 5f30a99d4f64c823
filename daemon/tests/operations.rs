//! What an operator relies on: signals, and what is said about a socket that cannot be made.

use crate::common::{Bank, ended_with};

#[tokio::test]
async fn hangup_reloads_the_level_and_the_files() {
    let mut bank = Bank::running(1);
    bank.pay(1, "h-1").await;
    assert!(!bank.log(1).contains("DEBUG"), "{}", bank.log(1));

    bank.reconfigure(1, "[relay]", "[log]\nlevel = \"loud\"\n[relay]");
    bank.signal(1, "HUP");
    bank.logged(1, "reload failed").await;

    let dir = bank.dir.path().join("logs");
    bank.reconfigure(1, "level = \"loud\"", &format!("level = \"debug\"\ndir = {dir:?}"));
    bank.signal(1, "HUP");
    bank.logged(1, "logging reloaded").await;
    bank.pay(1, "h-2").await;
    // Balances before and after each block.
    bank.logged(1, "account=\"alice\" before=99 after=98").await;
    bank.stop(1).await;

    let file = std::fs::read_dir(&dir).expect("made").next().expect("a file").expect("readable").path();
    let text = std::fs::read_to_string(file).expect("readable");
    assert!(text.contains("before=99 after=98") && text.contains("stopped on request"), "{text}");
    // What no line at level info had told of is summed up at the end.
    let (all, summary) = (bank.log(1), "blocks committed blocks=2 requests=2 height=2");
    assert!(!all.contains("block committed height=1") && all.contains(summary), "{all}");
}

#[tokio::test]
async fn a_terminated_node_leaves_no_socket_and_loses_nothing() {
    let mut bank = Bank::running(1);
    for (number, signal) in (1..).zip(["TERM", "INT"]) {
        bank.pay(1, signal).await;
        bank.signal(1, signal);
        assert_eq!(bank.ended(1).await, 0);
        assert!(!bank.socket(1).exists());
        bank.start(1);
        assert_eq!(bank.balance(1, "bob").await, number);
    }
}

#[tokio::test]
async fn a_socket_that_cannot_be_made_is_a_matter_of_configuration() {
    let bank = Bank::new(1);
    let file = bank.dir.path().join("file");
    std::fs::write(&file, "not a socket").expect("written");
    let mut before = bank.socket(1);
    for socket in [bank.dir.path().join("missing/n1.sock"), file] {
        bank.reconfigure(1, &format!("{before:?}"), &format!("{socket:?}"));
        ended_with(&bank.output(1, &[]), 2, &["node.socket", &socket.display().to_string()]);
        before = socket;
    }
}

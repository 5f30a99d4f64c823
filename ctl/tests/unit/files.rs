use std::path::Path;

use bankctl::internals::files::{keys, one_stdin, text};

#[test]
fn missing_file_exits_with_2_and_malformed_file_with_6() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("keys.txt");
    assert_eq!(keys(&path).expect_err("missing").exit_code(), 2);
    assert_eq!(keys(dir.path()).expect_err("a directory").exit_code(), 2);
    for bytes in [&b"what"[..], b"", b"\xff\n", &[b'#'; 100_000]] {
        std::fs::write(&path, bytes).expect("written");
        assert_eq!(keys(&path).expect_err("no keys").exit_code(), 6);
    }
}

#[test]
fn error_does_not_repeat_a_long_line() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("keys.txt");
    for start in ["", "change ", "a+b+"] {
        std::fs::write(&path, start.to_owned() + &"ä".repeat(1_500_000)).expect("written");
        let message = keys(&path).expect_err("no keys").message;
        assert!(message.len() < 1_000 && message.contains("base64"), "{} bytes", message.len());
    }
}

#[test]
fn text_reads_one_byte_past_the_limit() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("long");
    std::fs::write(&path, [b'a'; 100]).expect("written");
    assert_eq!(text(&path, 10).expect("a text").len(), 11);
    // The limit falls in the middle of a character.
    std::fs::write(&path, "é".repeat(50)).expect("written");
    assert_eq!(text(&path, 10).expect_err("too long").exit_code(), 6);
}

#[test]
fn only_one_file_may_be_standard_input() {
    assert!(one_stdin([Path::new("-"), Path::new("a")]).is_ok());
    assert_eq!(one_stdin([Path::new("-"), Path::new("-")]).expect_err("twice").exit_code(), 2);
}

//! The program as an operator meets it, without a bank.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

/// Exit code, output and messages, with these further lines in `[http]`.
fn run(dir: &Path, http: &str, arguments: &str) -> (i32, String, String) {
    let (config, tokens) = (dir.join("httpd.toml"), dir.join("tokens.toml"));
    fs::write(&config, format!("[http]\ntokens = {tokens:?}\n{http}\n")).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftbank-httpd"));
    let output = command.arg("--config").arg(config).args(arguments.split(' ')).output().unwrap();
    let [out, messages] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    (output.status.code().unwrap(), out, messages)
}

#[test]
fn a_secret_is_printed_once_and_kept_nowhere() {
    let dir = tempfile::tempdir().unwrap();
    let token = |arguments: &str| run(dir.path(), "", &format!("token {arguments}"));
    let (code, secret, _) = token("add shop --role pay --ids shop:");
    assert_eq!((code, secret.lines().count()), (0, 1));
    let file = dir.path().join("tokens.toml");
    for text in [token("list").1, fs::read_to_string(&file).unwrap()] {
        assert!(text.contains("shop") && !text.contains(secret.trim()), "{text}");
    }
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o007, 0);
    assert_eq!(token("add till --role pay --ids shop:till:").0, 2, "no prefix begins another");
    assert_eq!([token("revoke shop").0, token("revoke nobody").0], [0, 2]);
}

#[test]
fn a_wrong_configuration_is_refused_with_its_reason() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(run(dir.path(), "", "--check-config").0, 0);
    for (http, reason) in [
        ("listen = \"192.0.2.1:8645\"", "certificate"),
        ("certificate = \"/missing.pem\"\nkey = \"/missing.key\"", "/missing.pem"),
        ("lisen = \"127.0.0.1:1\"", "lisen"),
    ] {
        let (code, _, messages) = run(dir.path(), http, "--check-config");
        assert!(code == 2 && messages.contains(reason), "{http}: {code} {messages}");
    }
}

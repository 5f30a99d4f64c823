//! The command line of `raftbank-httpd`, without a cluster.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

/// Exit code, output and messages, with these further lines in `[http]`.
fn run(dir: &Path, http: &str, arguments: &str) -> (i32, String, String) {
    let config = dir.join("httpd.toml");
    let tokens = dir.join("tokens.toml");
    let socket = dir.join("none.sock");
    fs::write(
        &config,
        format!("[http]\ntokens = {tokens:?}\ncluster_tokens = false\n{http}\n[bank]\nnodes = [{socket:?}]\n"),
    )
    .unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftbank-httpd"));
    let output = command.arg("--config").arg(config).args(arguments.split(' ')).output().unwrap();
    let [out, messages] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    (output.status.code().unwrap(), out, messages)
}

#[test]
fn secret_is_printed_once_and_not_stored() {
    let dir = tempfile::tempdir().unwrap();
    let token = |arguments: &str| run(dir.path(), "", &format!("token {arguments}"));
    let (code, secret, _) = token("add shop --role pay --ids shop:");
    assert_eq!((code, secret.lines().count()), (0, 1));
    let file = dir.path().join("tokens.toml");
    for text in [token("list").1, fs::read_to_string(&file).unwrap()] {
        assert!(text.contains("shop"), "{text}");
        assert!(!text.contains(secret.trim()), "{text}");
    }
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o007, 0);
    assert_eq!(token("add till --role pay --ids shop:till:").0, 2, "no prefix begins another");
    assert_eq!([token("revoke shop --local").0, token("revoke nobody --local").0], [0, 2]);
}

#[test]
fn invalid_configuration_is_refused_with_its_reason() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(run(dir.path(), "", "--check-config").0, 0);
    for (http, reason) in [
        ("listen = \"192.0.2.1:8645\"", "certificate"),
        ("certificate = \"/missing.pem\"\nkey = \"/missing.key\"", "/missing.pem"),
        ("lisen = \"127.0.0.1:1\"", "lisen"),
    ] {
        let (code, _, messages) = run(dir.path(), http, "--check-config");
        assert_eq!(code, 2, "{http}: {code} {messages}");
        assert!(messages.contains(reason), "{http}: {code} {messages}");
    }
}

#[test]
fn public_url_without_https_loads_with_a_warning() {
    let dir = tempfile::tempdir().unwrap();
    let (code, _, messages) = run(dir.path(), "public_url = \"http://bank.example\"", "--check-config");
    assert_eq!(code, 0, "{code} {messages}");
    assert!(messages.contains("warning: http.public_url is plain HTTP"), "{code} {messages}");
}

#[test]
fn unknown_key_fails_list_and_check_config_with_its_line() {
    let dir = tempfile::tempdir().unwrap();
    let run = |arguments: &str| run(dir.path(), "", arguments);
    assert_eq!([run("token add till --role pay --account b").0, run("token add other --role read").0], [0, 0]);
    let file = dir.path().join("tokens.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("accounts =", "account =")).unwrap();
    for command in ["token list", "--check-config"] {
        let (code, _, messages) = run(command);
        assert_eq!(code, 2, "{command}: {code} {messages}");
        assert!(messages.contains("line 7: unknown key `account`"), "{command}: {code} {messages}");
    }
    let table = run("token list").1;
    assert!(table.contains("till   (invalid)"), "{table}");
    assert!(table.contains("other  read"), "{table}");
    assert_eq!([run("token revoke till --local").0, run("token list").0, run("--check-config").0], [0, 0, 0]);
}

#[test]
fn option_that_would_be_ignored_is_refused_before_anything_is_written() {
    let dir = tempfile::tempdir().unwrap();
    for (arguments, reason) in [
        ("--check-config token add x --role pay", "--check-config"),
        ("--check-config token revoke x", "--check-config"),
        ("token add x --role audit --account a", "--role read"),
        ("token add x --role spend,pay --account a", "choose one"),
        ("token add x --role spend", "--account"),
        ("token add x --role pay --up-to 5 --up-to 6", "two limits"),
        ("token add x --role pay --up-to 5:EUR --up-to EUR=6", "two limits for EUR"),
        ("token add x --role metrics --up-to 5:EUR", "--up-to"),
        ("token add x --role spend --account a", "--ids x:"),
        ("token add x --role read --account cust:1*", "write cust:1 or 'cust:1:*'"),
        ("token add x --role read --account *", "every account"),
        ("token add x --role pay --payee shop*", "--allow partial-prefixes"),
        ("token add x --role pay --ids c1", "write c1:"),
        ("token add x --role read --account=", "--account"),
        ("token add x --role pay --ids=", "--ids"),
        ("token add x --role read --up-to 5", "--up-to"),
        ("token add x --role read --payee a", "--payee"),
        ("token add x --role read --expires 6m", "6min or 6months"),
        ("token renew x --end-old --expires 1d", "--expires"),
    ] {
        let (code, _, messages) = run(dir.path(), "", arguments);
        assert_eq!(code, 2, "{arguments}: {code} {messages}");
        assert!(messages.contains(reason), "{arguments}: {code} {messages}");
    }
    assert!(!dir.path().join("tokens.toml").exists());
}

#[test]
fn add_and_renew_print_when_the_secret_expires() {
    let dir = tempfile::tempdir().unwrap();
    let token = |arguments: &str| run(dir.path(), "", &format!("token {arguments}"));
    let (_, secret, messages) = token("add aud --role audit --expires 30m");
    let moment = token("list").1.split_whitespace().last().unwrap().to_owned();
    assert!(messages.contains(&format!("expires at {moment}.")), "{messages}");
    assert_eq!(secret.lines().count(), 1);
    assert!(token("renew aud --expires 2999-01-01").2.contains("expires at 2999-01-02T00:00:00Z"));
}

#[test]
fn list_marks_the_stored_tokens_that_reach_further_than_they_seem() {
    let dir = tempfile::tempdir().unwrap();
    let token = |arguments: &str| run(dir.path(), "", &format!("token {arguments}"));
    assert_eq!(token("add c1 --role spend --account cust:1:* --payee shop-* --ids c1:").0, 0);
    let (_, table, messages) = token("list");
    assert!(!(table + &messages).contains("(!)"));

    assert_eq!(token("add wide --role pay --account cust:1* --payee a* --ids w --allow partial-prefixes").0, 0);
    let file = dir.path().join("tokens.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("ids = \"c1:\"", "")).unwrap();
    let (code, table, messages) = token("list");
    assert_eq!(code, 0, "{messages}");
    for marked in ["any(!)", "cust:1*(!)", "a*(!)", "w...(!)"] {
        assert!(table.contains(marked), "{table}");
    }
    assert!(messages.contains("(!) marks"), "{messages}");
}

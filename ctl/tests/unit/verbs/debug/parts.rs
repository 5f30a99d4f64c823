use bankctl::internals::verbs::debug::parts::{configuration, entries, journal_arguments, listing, public_genesis};

#[test]
fn journal_query_excludes_debug_lines() {
    let arguments = journal_arguments("raftbankd.service");
    assert!(arguments.windows(2).any(|pair| pair == ["-p", "info"]), "{arguments:?}");
}

#[test]
fn journal_keeps_log_records_and_drops_raw_output() {
    let entry = |who: &str, transport: &str, priority: u8, message: &str| {
        let entry = serde_json::json!({
            "__REALTIME_TIMESTAMP": "1767225600000000", "_PID": "7", "SYSLOG_IDENTIFIER": who,
            "_TRANSPORT": transport, "PRIORITY": priority.to_string(), "MESSAGE": message,
        });
        entry.to_string()
    };
    let lines = [
        entry("raftbankd", "journal", 6, "block committed height=7"),
        entry("raftbankd", "journal", 4, "slow: 1200 ms\nand more"),
        entry("raftbankd", "stdout", 6, "  left: mallory"),
        entry("raftbankd", "stdout", 3, "raftbankd: data directory missing"),
        entry("raftbankd", "stdout", 6, "thread 'store' panicked at daemon/src/x.rs:1:2:"),
        entry("systemd", "journal", 5, "raftbankd.service: Main process exited, code=exited, status=6"),
        entry("raftbankd", "journal", 6, "cut mallory")[..60].to_owned(),
        "{\"MESSAGE\":[109,97],\"__REALTIME_TIMESTAMP\":\"1\"}".to_owned(),
    ];
    let kept = entries(&lines.join("\n"));
    assert!(!kept.contains("mallory"), "{kept}");
    let kept_lines: Vec<&str> = kept.lines().collect();
    assert_eq!(kept_lines.len(), 6, "{kept}");
    assert_eq!(kept_lines[4], "2026-01-01T00:00:00.000Z raftbankd[7] <6>: block committed height=7");
    for (line, part) in
        kept_lines.iter().zip(["status=6", "panicked", "directory missing", "1200 ms\\nand", "comm", "(3 lines"])
    {
        assert!(line.contains(part), "{part}: {kept}");
    }
}

#[test]
fn configuration_loses_comments_and_secrets() {
    let text = "# c0mment\n[node]\nid = \"n1\"\n[relay]\naddresses = [\"r:1\"]\nsecret = \"s3cret\"\n[vault]\ntoken = \"t0ken\"\n";
    let shown = configuration(&text.parse().expect("toml"));
    for public in ["[node]\nid = \"n1\"", "addresses = [\"r:1\"]", "secret = (redacted)", "[vault]\ntoken = (redacted)"]
    {
        assert!(shown.contains(public), "{public}: {shown}");
    }
    assert!(!["t0ken", "s3cret", "c0mment"].iter().any(|secret| shown.contains(secret)), "{shown}");
}

#[test]
fn genesis_summary_omits_secrets() {
    let text = "name = \"b4nk\"\nsalt = \"s4lt\"\n[members]\nn1 = \"c0ffee\"\n[[accounts]]\nname = \"alice\"\nbalance = 77\n\
                [[transfers]]\nfrom = \"alice\"\nto = \"bob\"\namount = 13\nmemo = \"m3mo\"\n";
    let shown = public_genesis(&text.parse().expect("toml"));
    assert!(
        shown.contains("name = \"b4nk\"\nmembers = { n1 = \"c0ffee\" }") && shown.contains("accounts: 1"),
        "{shown}"
    );
    for secret in ["s4lt", "alice", "77", "13", "m3mo"] {
        assert!(!shown.contains(secret), "{secret}: {shown}");
    }
}

#[test]
fn listing_has_no_file_contents() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    std::fs::create_dir(dir.path().join("sled")).expect("created");
    std::fs::write(dir.path().join("sled/db"), "s3cret").expect("written");
    let text = listing(dir.path()).expect("listed");
    assert!(text.contains("./sled/db") && text.contains(" 6 ") && !text.contains("s3cret"), "{text}");
    assert!(listing(&dir.path().join("missing")).is_err());
}

#[test]
fn sealed_ranges_do_not_crowd_out_the_active_one() {
    let dir = tempfile::tempdir().expect("a directory");
    for name in (0..bankctl::internals::verbs::debug::parts::ENTRIES_MAX)
        .map(|first| format!("ranges/{first}"))
        .chain(["sled/blobs".to_owned()])
    {
        std::fs::create_dir_all(dir.path().join(name)).expect("created");
    }
    let text = listing(dir.path()).expect("a listing");
    assert!(text.contains("./sled/blobs") && text.ends_with("entries)\n"), "{text}");
    assert_eq!(text.lines().count(), bankctl::internals::verbs::debug::parts::ENTRIES_MAX + 1);
}

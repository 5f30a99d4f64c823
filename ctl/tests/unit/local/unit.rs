use std::path::Path;

use bankctl::internals::local::unit::{Unit, meaning, parse};

#[test]
fn parses_systemctl_output() {
    let text = "LoadState=loaded\nActiveState=failed\nSubState=failed\nUnitFileState=enabled\nExecMainCode=1\n\
                ExecMainStatus=6\nNRestarts=3\n";
    let unit = parse("raftbankd.service", text);
    assert_eq!((unit.active.as_str(), unit.exit_code, unit.restarts), ("failed", Some(6), 3));
    // A signal number is not an exit code.
    assert_eq!(parse("u", "ExecMainCode=2\nExecMainStatus=9\n").exit_code, None);
    assert_eq!(parse("u", "").load, "");
}

#[test]
fn unit_waiting_to_restart_counts_as_failed() {
    let failed = |active: &str, sub: &str, exit_code| {
        Unit { active: active.into(), sub: sub.into(), exit_code, ..Unit::default() }.has_failed()
    };
    assert!(failed("failed", "failed", None) && failed("activating", "auto-restart", Some(7)));
    assert!(failed("activating", "auto-restart-queued", Some(7)));
    for sub in ["stop-post", "final-sigterm"] {
        assert!(failed("deactivating", sub, Some(7)));
        assert!(!failed("deactivating", sub, Some(0)));
    }
    // Its process is still running.
    assert!(!failed("deactivating", "stop-sigterm", None));
    assert!(!failed("active", "running", Some(7)) && !failed("activating", "start", Some(7)));
    let again = |active: &str, restarts| Unit { active: active.into(), restarts, ..Unit::default() }.is_restarting();
    assert!(again("activating", 1) && !again("activating", 0) && !again("active", 1));
}

#[test]
fn exit_codes_have_remedies() {
    assert!(meaning(6, "ANEW").expect("known").1.ends_with("ANEW"));
    assert!(meaning(7, "").expect("known").1.contains("automatically"));
    let relay = parse("raftbank-relayd.service", "ExecMainCode=1\nExecMainStatus=1\n");
    assert!(relay.ended("").expect("known").0.contains("cannot listen"));
    assert_eq!(meaning(99, ""), None);
}

#[test]
fn finds_the_writable_directories_of_a_strict_unit() {
    let text = "ProtectSystem=strict\nReadWritePaths=-/srv/bank /data\nBindPaths=/a:/b:rbind\n\
                StateDirectory=raftbank:link\nRuntimeDirectory=raftbank\nLogsDirectory=\n";
    let unit = parse("u", text);
    for allowed in ["/srv/bank/n1", "/data", "/b/x", "/var/lib/raftbank/n1", "/run/raftbank"] {
        assert!(unit.may_write(Path::new(allowed)), "{allowed}");
    }
    for other in ["/srv/banks", "/a", "/var/lib/raftbank-n1", "/run", "/var/log", "/srv"] {
        assert!(!unit.may_write(Path::new(other)), "{other}");
    }
    assert!(parse("u", "ProtectSystem=no\n").may_write(Path::new("/srv")));
}

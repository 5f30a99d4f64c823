use bankctl::internals::local::diagnosis::{Installation, not_running};
use bankctl::internals::local::paths::NodePaths;
use bankctl::internals::local::unit::{Unit, UnitStatus};

#[test]
fn disk_failure_is_reported_while_the_unit_waits_to_restart() {
    let paths = NodePaths::of_socket("/run/raftbank/raftbankd.sock".as_ref(), "/".as_ref());
    let installation = Installation { config: "/c".into(), paths, is_locked: false };
    let why = |active: &str, sub: &str, exit_code| {
        let (name, load) = ("raftbankd.service".to_owned(), "loaded".to_owned());
        let unit = Unit { name, load, active: active.into(), sub: sub.into(), exit_code, ..Unit::default() };
        not_running(&installation, &UnitStatus::Unit(unit))
    };
    let disk = why("deactivating", "stop-post", Some(7));
    assert!(
        disk.code == "failed" && disk.message.contains("disk") && disk.next[0].contains("automatically"),
        "{disk:?}"
    );
    let starting = |restarts| {
        let (name, load) = ("raftbankd.service".to_owned(), "loaded".to_owned());
        let (active, sub) = ("activating".to_owned(), "start".to_owned());
        let why = not_running(
            &installation,
            &UnitStatus::Unit(Unit { name, load, active, sub, restarts, ..Unit::default() }),
        );
        (why.code, why.next.len(), why.message.contains("restarting"))
    };
    assert_eq!((starting(0), starting(2)), (("starting", 1, false), ("starting", 2, true)));
    let corruption = why("failed", "failed", Some(6));
    assert!(corruption.next[0].contains("cluster install"), "{corruption:?}");
    assert_eq!(why("deactivating", "stop-sigterm", None).code, "silent");
}

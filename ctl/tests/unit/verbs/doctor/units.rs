use bankctl::internals::local::files::NodeFile;
use bankctl::internals::local::unit::{Unit, UnitStatus};
use bankctl::internals::verbs::doctor::units::{failed_backup, judge, writable};
use raftbank_api::Level;

#[test]
fn each_state_has_its_level() {
    let level = |active: &str, sub: &str, enabled: &str, exit_code| {
        let unit = Unit {
            name: "u.service".into(),
            load: "loaded".into(),
            active: active.into(),
            sub: sub.into(),
            enabled: enabled.into(),
            exit_code,
            ..Unit::default()
        };
        judge("unit.node", &UnitStatus::Unit(unit), "ANEW").expect("a finding")
    };
    assert_eq!(level("active", "running", "enabled", None).level, Level::Ok);
    assert_eq!(level("active", "running", "disabled", None).level, Level::Warning);
    assert_eq!(level("inactive", "dead", "enabled", None).level, Level::Problem);
    assert_eq!(level("inactive", "dead", "disabled", None).level, Level::Note);
    for (code, word) in [(2, "configuration"), (6, "evidence"), (7, "disk")] {
        let finding = level("failed", "failed", "enabled", Some(code));
        assert!(finding.level == Level::Problem && finding.message.contains(word), "{finding:?}");
        assert!(finding.remedy.is_some_and(|remedy| !remedy.contains("UNIT")));
    }
    assert_eq!(level("activating", "auto-restart", "enabled", Some(7)).level, Level::Problem);
    assert_eq!(level("deactivating", "stop-post", "enabled", Some(7)).level, Level::Problem);
    // Between two exits with code 7 the unit is briefly starting, and systemd reports no exit code.
    let starting = |restarts| {
        let (name, load, sub) = ("u.service".into(), "loaded".into(), "start".into());
        let unit = Unit { name, load, active: "activating".into(), sub, restarts, ..Unit::default() };
        judge("unit.node", &UnitStatus::Unit(unit), "").expect("a finding").level
    };
    assert_eq!((starting(0), starting(3)), (Level::Note, Level::Problem));
    assert_eq!(judge("unit.node", &UnitStatus::NoSystemd, "").expect("a note").level, Level::Note);
}

#[test]
fn backup_unit_is_reported_only_after_a_failed_run() {
    let level = |active: &str| failed_backup(&UnitStatus::Unit(Unit { active: active.into(), ..Unit::default() }));
    assert_eq!(["failed", "inactive"].map(|active| level(active).map(|it| it.level)), [Some(Level::Warning), None]);
}

#[test]
fn reports_paths_that_the_unit_may_not_write() {
    let unit =
        Unit { name: "raftbankd.service".into(), writable: Some(vec!["/var/lib/raftbank".into()]), ..Unit::default() };
    let file = NodeFile {
        data_dir: Some("/var/lib/raftbank/n1".into()),
        log_dir: Some("/srv/log".into()),
        socket: Some("/run/raftbankd.sock".into()),
        ..NodeFile::default()
    };
    let found = writable(&unit, &file, "/x".as_ref());
    let keys: Vec<&str> = found.iter().filter_map(|finding| finding.message.split(':').next()).collect();
    assert_eq!(keys, ["log.dir", "node.socket"], "{found:?}");
    assert!(found[0].remedy.as_deref().is_some_and(|remedy| remedy.contains("ReadWritePaths=/srv/log")));
    assert_eq!(writable(&Unit { writable: None, ..unit }, &file, "/x".as_ref()), []);
}

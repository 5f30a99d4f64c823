//! Checks the systemd units: whether they are running and enabled, and how they last exited.

use std::path::Path;

use raftbank_api::Finding;

use super::view::HostView;
use crate::local::files::NodeFile;
use crate::local::unit::{self, Unit, UnitStatus};

/// The relay's unit.
const RELAY: &str = "raftbank-relayd.service";
const BACKUP: &str = "raftbank-backup.service";

pub async fn check(view: &HostView) -> Vec<Finding> {
    let Some(unit) = &view.paths.unit else { return Vec::new() };
    let limit = view.limit / 2;
    let (node, relay, backup) =
        tokio::join!(unit::show(unit, limit), unit::show(RELAY, limit), unit::show(BACKUP, limit));
    let mut findings: Vec<Finding> = judge("unit.node", &node, &view.paths.rejoin_advice()).into_iter().collect();
    if let (UnitStatus::Unit(unit), Ok(file)) = (&node, &view.node) {
        findings.extend(writable(unit, file, &view.paths.socket));
    }
    // A machine need not run a relay.
    let relay_here = matches!(&relay, UnitStatus::Unit(unit) if unit.active != "inactive" || unit.enabled == "enabled");
    if relay_here {
        findings.extend(judge("unit.relay", &relay, ""));
    }
    findings.extend(failed_backup(&backup));
    findings
}

/// Only a warning, because the next run may succeed. The last backup's age would show this only after a day.
fn failed_backup(status: &UnitStatus) -> Option<Finding> {
    let remedy = format!("see why with journalctl -u {BACKUP} -n 20, and run it again with systemctl start {BACKUP}");
    matches!(status, UnitStatus::Unit(unit) if unit.has_failed())
        .then(|| Finding::warning("unit.backup", format!("the last run of {BACKUP} failed"), remedy))
}

/// A strict unit sees all other paths as read-only, which looks like a failed disk.
fn writable(unit: &Unit, file: &NodeFile, socket: &Path) -> Vec<Finding> {
    let socket = file.socket.as_deref().unwrap_or(socket).parent();
    let paths =
        [("node.data_dir", file.data_dir.as_deref()), ("log.dir", file.log_dir.as_deref()), ("node.socket", socket)];
    let outside = |(key, path): (&str, Option<&Path>)| {
        let path = path.filter(|path| path.is_absolute() && !unit.may_write(path))?;
        let (dir, name) = (path.display(), &unit.name);
        let message = format!("{key}: {dir} is outside the directories that {name} may write to");
        let remedy = format!(
            "create the directory and add ReadWritePaths={dir} under [Service] with systemctl edit {name}, or \
             use the paths from the sample configuration"
        );
        Some(Finding::problem("unit.paths", message, remedy))
    };
    paths.into_iter().filter_map(outside).collect()
}

fn judge(check: &'static str, status: &UnitStatus, rejoin_advice: &str) -> Option<Finding> {
    let unit = match status {
        UnitStatus::NoSystemd => return Some(Finding::note(check, "systemd is not running; unit checks skipped")),
        UnitStatus::Unresponsive(why) => {
            return Some(Finding::note(check, format!("systemd is not responding: {why}")));
        }
        UnitStatus::Unit(unit) => unit,
    };
    let Unit { name, active, sub, enabled, .. } = unit;
    let state = format!("{name} is {active} ({sub}), {enabled}");
    Some(match (unit.load.as_str(), active.as_str()) {
        ("not-found", _) => Finding::note(check, format!("{name} is not installed")),
        _ if unit.has_failed() => match unit.ended(rejoin_advice) {
            Some((how, remedy)) => Finding::problem(check, format!("{state}; it failed with {how}"), remedy),
            None => Finding::problem(check, state, format!("journalctl -u {name} -n 50")),
        },
        _ if unit.is_restarting() => {
            let message = format!("{state}; it exited and is restarting (restart {})", unit.restarts);
            Finding::problem(check, message, format!("see why it exited: journalctl -u {name} -n 50"))
        }
        (_, "active") if enabled != "enabled" => {
            let message = format!("{state}: it will not start after a reboot");
            Finding::warning(check, message, format!("systemctl enable {name}"))
        }
        (_, "active") if unit.restarts > 0 => Finding::note(check, format!("{state}; {} restarts", unit.restarts)),
        (_, "active") => Finding::ok(check, state),
        (_, "inactive") if enabled == "enabled" => {
            Finding::problem(check, format!("{state}: it was stopped"), format!("systemctl start {name}"))
        }
        _ => Finding::note(check, state),
    })
}

#[cfg(test)]
mod tests {
    use raftbank_api::Level;

    use super::{failed_backup, judge, writable};
    use crate::local::files::NodeFile;
    use crate::local::unit::{Unit, UnitStatus};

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
        let unit = Unit {
            name: "raftbankd.service".into(),
            writable: Some(vec!["/var/lib/raftbank".into()]),
            ..Unit::default()
        };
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
}

//! Checks the systemd units: whether they are running and enabled, and how they last exited.

use std::path::Path;
use std::sync::Arc;

use raftbank_api::{Finding, Level};

use super::services;
use super::view::HostView;
use crate::local::diagnosis::CHECK_DISK;
use crate::local::files::NodeFile;
use crate::local::paths::{NodePaths, instances};
use crate::local::tokens::GATEWAY_CONFIG;
use crate::local::unit::{self, Unit, UnitStatus};
use crate::local::{host, in_time};

/// The relay's unit.
const RELAY: &str = "raftbank-relayd.service";
const GATEWAY: &str = "raftbank-httpd.service";
const BACKUP: &str = "raftbank-backup.service";

pub async fn check(view: &Arc<HostView>) -> Vec<Finding> {
    let Some(unit) = &view.paths.unit else { return Vec::new() };
    let limit = view.limit / 2;
    let (node, relay, gateway, backup, siblings) = tokio::join!(
        unit::show(unit, limit),
        unit::show(RELAY, limit),
        unit::show(GATEWAY, limit),
        unit::show(BACKUP, limit),
        siblings(view)
    );
    let mut findings: Vec<Finding> = judge("unit.node", &node, &view.paths.rejoin_advice()).into_iter().collect();
    if let (UnitStatus::Unit(unit), Ok(file)) = (&node, &view.node) {
        findings.extend(writable(unit, file));
    }
    findings.extend(siblings.iter().filter_map(judge_sibling));
    for status in [&node, &relay, &gateway].into_iter().chain(&siblings) {
        if let UnitStatus::Unit(unit) = status {
            findings.extend(services::outdated_program(unit));
        }
    }
    let shared = Arc::clone(view);
    match in_time(limit / 2, move || [judge_relay(&shared, &relay), judge_gateway(&shared, &gateway)]).await {
        Ok(judged) => findings.extend(judged.into_iter().flatten()),
        Err(timed_out) => findings.push(Finding::problem("unit.relay", timed_out, CHECK_DISK)),
    }
    findings.extend(failed_backup(&backup));
    findings.extend(services::unoptimised_package());
    findings
}

/// The machine's other instances. The file checks report a disk that does not list them in time.
async fn siblings(view: &HostView) -> Vec<UnitStatus> {
    let root = host::root();
    let list =
        || instances(root).iter().filter_map(|socket| NodePaths::of_socket(socket, root).unit).collect::<Vec<_>>();
    let names = in_time(view.limit / 4, list).await.unwrap_or_default();
    let limit = view.limit / 2;
    let others = names.into_iter().filter(|name| Some(name) != view.paths.unit.as_ref());
    let queries: Vec<_> = others.map(|name| tokio::spawn(async move { unit::show(&name, limit).await })).collect();
    let mut statuses = Vec::new();
    for query in queries {
        statuses.push(query.await.expect("a query is not cancelled"));
    }
    statuses
}

/// Only a warning, as for any other member that is down.
fn judge_sibling(status: &UnitStatus) -> Option<Finding> {
    let UnitStatus::Unit(Unit { name, .. }) = status else { return None };
    let finding =
        judge("unit.node", status, "").filter(|found| matches!(found.level, Level::Warning | Level::Problem))?;
    let instance = name.strip_prefix("raftbankd@")?.strip_suffix(".service")?;
    let socket = NodePaths::instance_socket(instance, host::root());
    let remedy =
        format!("bankctl --socket {} doctor. If it was removed: systemctl disable --now {name}", socket.display());
    Some(Finding::warning("unit.node", finding.message, remedy))
}

fn judge_relay(view: &HostView, status: &UnitStatus) -> Option<Finding> {
    let UnitStatus::Unit(unit) = status else { return None };
    // A machine need not run a relay.
    if unit.active == "inactive" && unit.enabled != "enabled" {
        return None;
    }
    let lost = if unit.has_overrides { None } else { services::lost_address(&view.relay_config, "relay") };
    let Some(lost) = lost else {
        return judge("unit.relay", status, "");
    };
    let message = format!("{RELAY} cannot listen on {lost}: this machine does not have that address");
    let remedy = "if the address has changed, run bankctl cluster relays here, with the new address and the other relays. \
                  Without a node here, correct relay.listen, and run that on a member";
    Some(Finding::problem("unit.relay", message, remedy))
}

/// A gateway may be stopped on purpose, as after a restore.
fn judge_gateway(view: &HostView, status: &UnitStatus) -> Option<Finding> {
    let UnitStatus::Unit(unit) = status else { return None };
    if unit.active == "inactive" {
        return None;
    }
    let config = (!unit.has_overrides).then(|| Path::new(GATEWAY_CONFIG));
    if let Some(lost) = config.and_then(|config| services::lost_address(config, "http")) {
        let message = format!("{GATEWAY} cannot listen on {lost}: this machine does not have that address");
        let remedy = format!("correct http.listen in {GATEWAY_CONFIG}, then: systemctl restart {GATEWAY}");
        return Some(Finding::problem("unit.gateway", message, remedy));
    }
    // Only a node that responds is worth listing.
    let config = if view.diagnosed().is_some() { config } else { None };
    let without_node = config.and_then(|config| services::gateway_without_node(config, &view.paths.socket));
    without_node.or_else(|| judge("unit.gateway", status, ""))
}

/// Only a warning, because the next run may succeed. The last backup's age would show this only after a day.
fn failed_backup(status: &UnitStatus) -> Option<Finding> {
    let remedy = format!("see why with journalctl -u {BACKUP} -n 20, and run it again with systemctl start {BACKUP}");
    matches!(status, UnitStatus::Unit(unit) if unit.has_failed())
        .then(|| Finding::warning("unit.backup", format!("the last run of {BACKUP} failed"), remedy))
}

/// A strict unit sees all other paths as read-only, which looks like a failed disk.
fn writable(unit: &Unit, NodeFile { node, log, .. }: &NodeFile) -> Vec<Finding> {
    let paths =
        [("node.data_dir", Some(&*node.data_dir)), ("log.dir", Some(&*log.dir)), ("node.socket", node.socket.parent())];
    let outside = |(key, path): (&str, Option<&Path>)| {
        let path = path.filter(|path| path.is_absolute() && !unit.may_write(path))?;
        let dir = path.display();
        let name = &unit.name;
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
        (_, "active") if unit.restarts > 0 => Finding::note(check, format!("{state}; restarts: {}", unit.restarts)),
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
            assert!(finding.level == Level::Problem, "{finding:?}");
            assert!(finding.message.contains(word), "{finding:?}");
            assert!(finding.remedy.is_some_and(|remedy| !remedy.contains("UNIT")));
        }
        assert_eq!(level("activating", "auto-restart", "enabled", Some(7)).level, Level::Problem);
        assert_eq!(level("deactivating", "stop-post", "enabled", Some(7)).level, Level::Problem);
        // Between two exits with code 7 the unit is briefly starting, and systemd reports no exit code.
        let starting = |restarts| {
            let name = "u.service".into();
            let load = "loaded".into();
            let sub = "start".into();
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
        let text = "log.dir = '/srv/log'
node = { id = 'n1', data_dir = '/var/lib/raftbank/n1', socket = '/run/node.sock' }";
        let file = crate::local::files::parse_node("n1.toml".as_ref(), text, &[]).expect("valid");
        let found = writable(&unit, &file);
        let keys: Vec<&str> = found.iter().filter_map(|finding| finding.message.split(':').next()).collect();
        assert_eq!(keys, ["log.dir", "node.socket"], "{found:?}");
        assert!(found[0].remedy.as_deref().is_some_and(|remedy| remedy.contains("ReadWritePaths=/srv/log")));
        assert_eq!(writable(&Unit { writable: None, ..unit }, &file), []);
    }
}

//! The state of systemd units, where systemd runs.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::command::{self, ProcessOutput};

/// The properties that are queried.
const PROPERTIES: &str = "LoadState,ActiveState,SubState,UnitFileState,ExecMainCode,ExecMainStatus,NRestarts,\
    MainPID,Environment,EnvironmentFiles,\
    ProtectSystem,ReadWritePaths,BindPaths,StateDirectory,RuntimeDirectory,LogsDirectory,CacheDirectory";
/// `CLD_EXITED` of `waitid(2)`: the process ended by itself, and its status is an exit code.
const EXITED: &str = "1";
/// The limit on the output of `systemctl`.
const OUTPUT_BYTES_MAX: usize = 64 << 10;

/// The state of a unit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Unit {
    /// Its name.
    pub name: String,
    /// `loaded`, `not-found`, `masked`, …
    pub load: String,
    /// `active`, `activating`, `inactive`, `failed`, …
    pub active: String,
    /// The sub-state, such as `auto-restart`.
    pub sub: String,
    /// `enabled`, `disabled`, …
    pub enabled: String,
    /// The exit code of its last process, unless a signal ended it.
    pub exit_code: Option<u8>,
    /// The number of restarts.
    pub restarts: u64,
    /// Its main process, if it has one.
    pub pid: Option<u32>,
    /// Whether its environment may override its configuration file.
    pub has_overrides: bool,
    /// The directories that it may write to; `None` if unrestricted.
    pub writable: Option<Vec<PathBuf>>,
}

impl Unit {
    /// Whether it has failed, permanently or until its next restart. While `ExecStopPost=` runs, as it does for some
    /// seconds after exit code 7, the unit is neither `failed` nor `activating` yet.
    pub fn has_failed(&self) -> bool {
        match self.active.as_str() {
            "failed" => true,
            "activating" => self.sub.starts_with("auto-restart"),
            "deactivating" => self.exit_code.is_some_and(|code| code != 0),
            _ => false,
        }
    }

    /// Whether systemd is restarting it. The previous exit code is gone by then, so this may be a crash loop or a long
    /// start after one crash.
    pub fn is_restarting(&self) -> bool {
        self.active == "activating" && self.restarts > 0
    }

    /// Returns the exit code with its meaning, and the remedy. For `rejoin_advice` see [`meaning`].
    pub fn ended(&self, rejoin_advice: &str) -> Option<(String, String)> {
        let code = self.exit_code?;
        let (meaning, remedy) = match self.name.as_str() {
            "raftbank-relayd.service" | "raftbank-httpd.service" => listener_meaning(code)?,
            _ => meaning(code, rejoin_advice)?,
        };
        Some((format!("exit code {code}: {meaning}"), remedy.replace("UNIT", &self.name)))
    }

    /// Whether it may write to this directory.
    pub fn may_write(&self, dir: &Path) -> bool {
        let Some(writable) = &self.writable else { return true };
        let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
        // Before `--init` the directory does not exist, so resolve its nearest ancestor.
        let there = dir.ancestors().find(|path| path.exists()).unwrap_or(dir);
        let rest = dir.strip_prefix(there).unwrap_or(Path::new(""));
        let there = real(there);
        let found = there.join(rest);
        writable.iter().any(|allowed| dir.starts_with(allowed) || found.starts_with(real(allowed)))
    }
}

/// The result of querying a unit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnitStatus {
    /// Its state.
    Unit(Unit),
    /// systemd does not run here.
    NoSystemd,
    /// systemd did not respond, for this reason.
    Unresponsive(String),
}

/// Queries a unit's state.
pub async fn show(name: &str, limit: Duration) -> UnitStatus {
    // As sd_booted(3).
    if !super::host::root().join("run/systemd/system").is_dir() {
        return UnitStatus::NoSystemd;
    }
    let Some(systemctl) = command::in_path("systemctl") else { return UnitStatus::NoSystemd };
    let arguments = ["show", "--no-pager", "--property", PROPERTIES, "--", name];
    match command::run(&systemctl, arguments, &[], limit, OUTPUT_BYTES_MAX).await {
        Ok(ProcessOutput { code: Some(0), stdout, .. }) => UnitStatus::Unit(parse(name, &stdout)),
        Ok(ProcessOutput { stderr, .. }) => {
            UnitStatus::Unresponsive(stderr.lines().next().unwrap_or("systemctl failed").to_owned())
        }
        Err(error) => UnitStatus::Unresponsive(error),
    }
}

fn parse(name: &str, text: &str) -> Unit {
    let mut values: BTreeMap<&str, &str> = text.lines().filter_map(|line| line.split_once('=')).collect();
    let mut take = |key: &str| values.remove(key).unwrap_or_default().to_owned();
    let exited = take("ExecMainCode") == EXITED;
    Unit {
        name: name.to_owned(),
        load: take("LoadState"),
        active: take("ActiveState"),
        sub: take("SubState"),
        enabled: take("UnitFileState"),
        exit_code: if exited { take("ExecMainStatus").parse().ok() } else { None },
        restarts: take("NRestarts").parse().unwrap_or(0),
        pid: take("MainPID").parse().ok().filter(|pid| *pid != 0),
        has_overrides: take("Environment").contains("RAFTBANK") || !take("EnvironmentFiles").is_empty(),
        writable: writable(&mut take),
    }
}

/// Returns the directories that a unit may write to; `None` if unrestricted or unknown.
fn writable(take: &mut impl FnMut(&str) -> String) -> Option<Vec<PathBuf>> {
    if take("ProtectSystem") != "strict" {
        return None;
    }
    let mut dirs = Vec::new();
    for word in take("ReadWritePaths").split_whitespace() {
        dirs.push(PathBuf::from(word.trim_start_matches(['-', '+'])));
    }
    // SOURCE:DESTINATION:OPTIONS
    for word in take("BindPaths").split_whitespace() {
        let mut fields = word.trim_start_matches(['-', '+']).split(':');
        let source = fields.next();
        dirs.extend(fields.next().or(source).map(PathBuf::from));
    }
    for (property, above) in [
        ("StateDirectory", "/var/lib"),
        ("RuntimeDirectory", "/run"),
        ("LogsDirectory", "/var/log"),
        ("CacheDirectory", "/var/cache"),
    ] {
        let value = take(property);
        let names = value.split_whitespace().filter_map(|word| word.split(':').next());
        dirs.extend(names.map(|name| Path::new(above).join(name)));
    }
    Some(dirs)
}

/// Returns the meaning and the remedy of a node's exit code, if it is known. `rejoin_advice` says how to replace the
/// data directory.
fn meaning(exit_code: u8, rejoin_advice: &str) -> Option<(&'static str, String)> {
    let (meaning, remedy) = match exit_code {
        1 => ("internal error, or the data directory is in use", "check the log: journalctl -u UNIT -n 50".to_owned()),
        2 => (
            "invalid configuration, or the data directory is missing or belongs to another user or node",
            "check the log: journalctl -u UNIT -n 20; fix the cause, then: systemctl start UNIT".to_owned(),
        ),
        6 => (
            "corruption detected; keep the data directory as evidence",
            format!(
                "check the log: journalctl -u UNIT -n 20. Unless bankctl doctor advises --repair, \
                 {rejoin_advice}"
            ),
        ),
        7 => (
            "a disk write or sync failed, the disk is full or read-only, or the index is corrupt and will be rebuilt",
            "check the disk and dmesg, and free up space (df -h) or inodes (df -i); the node restarts \
             automatically every few seconds"
                .to_owned(),
        ),
        _ => return None,
    };
    Some((meaning, remedy))
}

/// Like [`meaning`], for the relay and the gateway, which have a port and no ledger.
fn listener_meaning(exit_code: u8) -> Option<(&'static str, String)> {
    let meaning = match exit_code {
        1 => "it cannot listen on its address, or another I/O error",
        2 => "invalid configuration",
        7 => "a disk write failed, or the disk is full or read-only",
        _ => return None,
    };
    Some((meaning, "check the log: journalctl -u UNIT -n 20; fix the cause, then: systemctl restart UNIT".to_owned()))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::{Unit, meaning, parse};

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
        assert!(failed("failed", "failed", None));
        assert!(failed("activating", "auto-restart", Some(7)));
        assert!(failed("activating", "auto-restart-queued", Some(7)));
        for sub in ["stop-post", "final-sigterm"] {
            assert!(failed("deactivating", sub, Some(7)));
            assert!(!failed("deactivating", sub, Some(0)));
        }
        // Its process is still running.
        assert!(!failed("deactivating", "stop-sigterm", None));
        assert!(!failed("active", "running", Some(7)));
        assert!(!failed("activating", "start", Some(7)));
        let again =
            |active: &str, restarts| Unit { active: active.into(), restarts, ..Unit::default() }.is_restarting();
        assert!(again("activating", 1));
        assert!(!again("activating", 0));
        assert!(!again("active", 1));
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
}

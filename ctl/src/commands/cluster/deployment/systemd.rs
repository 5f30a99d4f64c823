//! Controls the package's systemd units.

use std::path::Path;
use std::time::Duration;

use crate::failure::Failure;
use crate::local::command::{self, ProcessOutput};
use crate::local::host;
use crate::local::unit::{self, UnitStatus};
use crate::local::users::CurrentUser;
use crate::output::note;

pub const NODE: &str = "raftbankd.service";
pub const RELAY: &str = "raftbank-relayd.service";
pub const GATEWAY: &str = "raftbank-httpd.service";
pub const BACKUP: &str = "raftbank-backup.service";
pub const BACKUP_TIMER: &str = "raftbank-backup.timer";
pub const START_GATEWAY: &str = "systemctl enable --now raftbank-httpd";

/// The limit on a question to systemd.
const TIMEOUT: Duration = Duration::from_secs(60);
/// systemd bounds each job itself, and extends that bound while a node reports progress. The longest job is a backup.
const JOB_TIMEOUT: Duration = Duration::from_secs(24 * 3_600);
const OUTPUT_BYTES_MAX: usize = 4 << 10;

/// Fails unless this is root on a machine with systemd and the package.
pub async fn require_package() -> Result<(), Failure> {
    let missing = |message: &str| {
        Failure::usage("not_installed", message)
            .hint("install the package on a systemd host, or follow installation.md, Manual set-up")
    };
    match unit::show(NODE, TIMEOUT).await {
        UnitStatus::NoSystemd => Err(missing("this machine does not run systemd")),
        UnitStatus::Unresponsive(why) => Err(Failure::internal(format!("cannot query systemd: {why}"))),
        UnitStatus::Unit(unit) if unit.load != "loaded" => Err(missing(&format!("{NODE} is {}", unit.load))),
        UnitStatus::Unit(_) if CurrentUser::unnamed().root || host::root() != Path::new("/") => Ok(()),
        UnitStatus::Unit(_) => Err(Failure::usage("not_root", "only root can set up this machine").hint("use sudo")),
    }
}

/// Whether the unit is running, starting or stopping.
pub async fn is_up(name: &str) -> bool {
    let status = unit::show(name, TIMEOUT).await;
    matches!(status, UnitStatus::Unit(unit) if !matches!(unit.active.as_str(), "inactive" | "failed"))
}

/// Whether the unit is up, or starts at boot. In doubt it is.
pub async fn is_in_use(name: &str) -> bool {
    let UnitStatus::Unit(unit) = unit::show(name, TIMEOUT).await else { return true };
    unit.enabled != "disabled" || !matches!(unit.active.as_str(), "inactive" | "failed")
}

/// Runs `systemctl`. The last argument is a unit, whose own last words explain a failure.
pub async fn control(arguments: &[&str]) -> Result<(), Failure> {
    let Err(mut failure) = run("systemctl", arguments).await else { return Ok(()) };
    let unit = arguments.last().unwrap_or(&NODE);
    let query = ["--quiet", "--output=cat", "--lines=1", "--since=-1min", &format!("_SYSTEMD_UNIT={unit}")];
    let journal = command::run(Path::new("journalctl"), query, &[], TIMEOUT, OUTPUT_BYTES_MAX).await;
    failure
        .message
        .extend(journal.iter().flat_map(|log| log.stdout.lines()).map(|line| format!(" Its last message: {line}")));
    Err(failure.hint(format!("see why with journalctl -u {unit} -n 20, fix it, and run this command again")))
}

/// Enables units, and runs `systemctl VERB` on them.
pub async fn enable(verb: &str, units: &[&str]) -> Result<(), Failure> {
    note(&format!("starting {}", units.join(", ")));
    control(&[&["enable", "--quiet"], units].concat()).await?;
    control(&[&[verb], units].concat()).await
}

/// Stops units, and keeps them from starting at boot.
pub async fn disable(units: &[&str]) -> Result<(), Failure> {
    control(&[&["disable", "--quiet"], units].concat()).await?;
    control(&[&["stop"], units].concat()).await
}

/// Turns the failure of a unit that a member can do without into a warning, and returns the step that starts it.
pub fn tolerate(started: Result<(), Failure>, unit: &str) -> Option<String> {
    note(&format!("warning: {}", started.err()?.message));
    Some(format!("{unit} has failed. See why with journalctl -u {unit}, and then run:\nsystemctl restart {unit}"))
}

/// Gives the package's files and directories their owners and modes.
pub async fn set_owners() -> Result<(), Failure> {
    run("systemd-tmpfiles", &["--create", "raftbank.conf"]).await
}

async fn run(program: &str, arguments: &[&str]) -> Result<(), Failure> {
    let why = match command::run(Path::new(program), arguments, &[], JOB_TIMEOUT, OUTPUT_BYTES_MAX).await {
        Ok(ProcessOutput { code: Some(0), .. }) => return Ok(()),
        Ok(ProcessOutput { stderr, .. }) => stderr.lines().next().unwrap_or("no reason given").to_owned(),
        Err(why) => why,
    };
    Err(Failure::internal(format!("{program} {} failed: {why}", arguments.join(" "))))
}

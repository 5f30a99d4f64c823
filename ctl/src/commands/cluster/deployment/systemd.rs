//! Controls the package's systemd units.

use std::path::Path;
use std::time::Duration;

use crate::failure::Failure;
use crate::local::command::{self, ProcessOutput};
use crate::local::unit::{self, UnitStatus};
use crate::local::users::CurrentUser;

pub const NODE: &str = "raftbankd.service";
pub const RELAY: &str = "raftbank-relayd.service";
pub const GATEWAY: &str = "raftbank-httpd.service";
pub const BACKUP: &str = "raftbank-backup.service";
pub const BACKUP_TIMER: &str = "raftbank-backup.timer";

/// Longer than a unit may take to stop and to start.
pub const TIMEOUT: Duration = Duration::from_secs(180);
pub const OUTPUT_BYTES_MAX: usize = 4 << 10;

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
        UnitStatus::Unit(_) if CurrentUser::unnamed().root => Ok(()),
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

/// Runs `systemctl`. The last argument is a unit.
pub async fn control(arguments: &[&str]) -> Result<(), Failure> {
    control_within(arguments, TIMEOUT).await
}

/// Like [`control`], for a unit that may take longer.
pub async fn control_within(arguments: &[&str], limit: Duration) -> Result<(), Failure> {
    let unit = arguments.last().unwrap_or(&NODE);
    let hint = format!("see why with journalctl -u {unit} -n 20, fix it, and run this command again");
    run("systemctl", arguments, limit).await.map_err(|failure| failure.hint(hint))
}

/// Gives the package's files and directories their owners and modes.
pub async fn set_owners() -> Result<(), Failure> {
    run("systemd-tmpfiles", &["--create", "raftbank.conf"], TIMEOUT).await
}

async fn run(program: &str, arguments: &[&str], limit: Duration) -> Result<(), Failure> {
    let why = match command::run(Path::new(program), arguments, &[], limit, OUTPUT_BYTES_MAX).await {
        Ok(ProcessOutput { code: Some(0), .. }) => return Ok(()),
        Ok(ProcessOutput { stderr, .. }) => stderr.lines().next().unwrap_or("no reason given").to_owned(),
        Err(why) => why,
    };
    Err(Failure::internal(format!("{program} {} failed: {why}", arguments.join(" "))))
}

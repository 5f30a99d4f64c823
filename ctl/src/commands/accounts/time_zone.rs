//! `time-zone`: shows or sets the zone whose days are the ledger's.

use clap::Args;
use raftbank_api::{FailKind, UPGRADE_REQUIRED};
use raftbank_ledger::{LEVEL_SETTINGS, Operation, TIME_ZONE_KEY};
use raftbank_os::zone::checked_name;
use serde_json::json;

use crate::args::{DateArg, DryRunArg, IdArg, MetaArg, WriteArgs};
use crate::caveats;
use crate::context::Context;
use crate::failure::Failure;
use crate::submit::send;

/// `time-zone`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
A payment without a value date gets the day in this zone, and `today` in reports means that day. Without a zone, the \
ledger uses the day in UTC. Past payments keep their dates. Only root and the node's own user may set the zone.

Examples:
  bankctl time-zone
  bankctl time-zone America/Los_Angeles")]
pub struct TimeZoneArgs {
    /// The new zone: an IANA name such as Europe/Berlin, or UTC.
    #[arg(value_parser = checked_name)]
    zone: Option<String>,
    #[command(flatten)]
    id: IdArg,
    #[command(flatten)]
    dry_run: DryRunArg,
}

pub async fn run(context: &mut Context, TimeZoneArgs { zone, id, dry_run }: TimeZoneArgs) -> Result<(), Failure> {
    let Some(zone) = zone else { return show(context).await };
    // The ledger would record a refusal that speaks of a reserved key.
    let level = context.with_spinner(context.node.settings_version()).await?.level;
    if level < LEVEL_SETTINGS {
        let message = format!("a time zone needs feature level {LEVEL_SETTINGS}, and the cluster is at level {level}");
        return Err(Failure::new(FailKind::Refused, UPGRADE_REQUIRED, message)
            .hint("upgrade every member, then run: bankctl upgrade finalize"));
    }
    caveats::warn_about_zone(&zone);
    let write = WriteArgs { id, meta: MetaArg::default(), dry_run };
    let operation = Operation::Put { key: TIME_ZONE_KEY.to_vec(), value: zone.into_bytes() };
    send(context, write, DateArg::default(), operation).await
}

async fn show(context: &Context) -> Result<(), Failure> {
    let calendar = context.with_spinner(context.node.calendar()).await?;
    if let Some(zone) = calendar.time_zone() {
        caveats::warn_about_zone(zone);
    }
    let today = calendar.today();
    context.out.result(json!({ "time_zone": calendar.time_zone(), "today": today.to_string() }), || {
        match calendar.time_zone() {
            Some(zone) => format!("{zone}; today is {today}"),
            None => format!("no time zone is set; today is {today} in UTC"),
        }
    });
    Ok(())
}

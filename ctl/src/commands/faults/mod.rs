//! `partition` and `link`: fault injection on the relay. Also names the active faults when a command fails for lack of
//! a leader or a quorum.

mod route;

use std::time::Duration;

use clap::{Args, Subcommand};
use raftbank_api::member_health::LAG_MS_MAX;
use raftbank_api::{
    Finding, LinkCommand, LinkReply, PartitionCommand, PartitionReply, RelayReply, RelayRequest, injected,
};
use raftbank_wire::client::NodeConnection;
use raftbank_wire::hello::PATIENCE_ELECTIONS;
use serde_json::{Value, json};

use crate::args::duration;
use crate::context::Context;
use crate::dev_advice;
use crate::failure::{Failure, NO_QUORUM_HINT};
use crate::output::note;

/// `partition`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl partition
  bankctl partition set n1/n2,n3 --for 10s
  bankctl partition heal")]
pub struct PartitionArgs {
    #[command(subcommand)]
    action: Option<PartitionAction>,
}

/// `link`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl link
  bankctl link cut n1 n2 --one-way
  bankctl link delay 1s..5s
  bankctl link loss 10
  bankctl link clear")]
pub struct LinkArgs {
    #[command(subcommand)]
    action: Option<LinkAction>,
}

/// The subcommands of `partition`.
#[derive(Clone, Debug, Subcommand)]
enum PartitionAction {
    /// Show the current partition
    Show,
    /// Split the nodes into groups that cannot reach each other
    Set {
        /// Groups separated by slashes, nodes by commas, such as n1,n2/n3. List every node exactly once.
        #[arg(allow_hyphen_values = true)]
        groups: String,
        /// Heal automatically after this long.
        #[arg(long = "for", value_name = "DURATION", value_parser = duration)]
        for_: Option<Duration>,
    },
    /// Remove the partition
    Heal,
}

/// The subcommands of `link`.
#[derive(Clone, Debug, Subcommand)]
enum LinkAction {
    /// Show cut links, delay and message loss
    Show,
    /// Drop all messages between two nodes
    Cut {
        /// The first node.
        a: String,
        /// The second node.
        b: String,
        /// Drop only messages from the first node to the second.
        #[arg(long)]
        one_way: bool,
        /// Restore the link automatically after this long.
        #[arg(long = "for", value_name = "DURATION", value_parser = duration)]
        for_: Option<Duration>,
    },
    /// Restore a cut link in both directions
    Restore {
        /// The first node.
        a: String,
        /// The second node.
        b: String,
    },
    /// Delay each message by a random time
    Delay {
        /// MIN..MAX, such as 1s..5s or 10ms..200ms; a single value for a fixed delay; 0 for none.
        range: String,
        /// Remove the delay automatically after this long.
        #[arg(long = "for", value_name = "DURATION", value_parser = duration)]
        for_: Option<Duration>,
    },
    /// Drop messages at random
    Loss {
        /// Percentage of messages to drop, 0 to 100.
        #[arg(allow_hyphen_values = true)]
        percent: String,
        /// Stop dropping messages automatically after this long.
        #[arg(long = "for", value_name = "DURATION", value_parser = duration)]
        for_: Option<Duration>,
    },
    /// Clear all cuts, delay and message loss
    Clear,
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

pub async fn partition(context: &mut Context, args: PartitionArgs) -> Result<(), Failure> {
    let command = match args.action {
        None | Some(PartitionAction::Show) => PartitionCommand::Show,
        Some(PartitionAction::Set { groups, for_ }) => PartitionCommand::Set { groups, for_ms: for_.map(millis) },
        Some(PartitionAction::Heal) => PartitionCommand::Heal,
    };
    let reply = route::ask(context, RelayRequest::Partition(command)).await?;
    let RelayReply::Partition(partition) = reply else { return Err(route::unexpected().into()) };
    let PartitionReply { groups, heals_in_ms, not_at } = &partition;
    warn_if_partial(not_at);
    let heals_in_s = heals_in_ms.map(seconds);
    let mut object = json!({ "groups": groups, "heals_in_s": heals_in_s, "not_at": not_at });
    if groups.len() <= 1 {
        let link = ask_link(context, LinkCommand::Show).await?;
        if context.out.is_json() {
            object["links"] = link_json(&link);
        }
        context.out.result(object, || {
            if !injected::findings(&partition, &link).is_empty() {
                let faults = link_text(&link);
                format!("no partition, but these link faults remain:\n{faults}\nto remove them: bankctl link clear")
            } else if groups.concat().len() == 1 {
                "no partition".to_owned()
            } else {
                format!("no partition: {} reach each other", groups.concat().join(", "))
            }
        });
        return Ok(());
    }
    context.out.result(object, || {
        let groups: Vec<String> = groups.iter().map(|group| group.join(",")).collect();
        let heals = heals_in_s.map_or_else(String::new, |seconds| format!("  heals in {seconds} s"));
        format!("{}{heals}", groups.join(" / "))
    });
    Ok(())
}

pub async fn link(context: &mut Context, args: LinkArgs) -> Result<(), Failure> {
    let command = match args.action {
        None | Some(LinkAction::Show) => LinkCommand::Show,
        Some(LinkAction::Cut { a, b, one_way, for_ }) => LinkCommand::Cut { a, b, one_way, for_ms: for_.map(millis) },
        Some(LinkAction::Restore { a, b }) => LinkCommand::Restore { a, b },
        Some(LinkAction::Delay { range, for_ }) => {
            let (min_ms, max_ms) = delay(&range)?;
            LinkCommand::Delay { min_ms, max_ms, for_ms: for_.map(millis) }
        }
        Some(LinkAction::Loss { percent, for_ }) => {
            LinkCommand::Loss { percent: loss(&percent)?, for_ms: for_.map(millis) }
        }
        Some(LinkAction::Clear) => LinkCommand::Clear,
    };
    let is_delay = matches!(command, LinkCommand::Delay { .. });
    let is_repair = matches!(command, LinkCommand::Clear | LinkCommand::Restore { .. });
    let link = ask_link(context, command).await?;
    warn_if_partial(&link.not_at);
    context.out.result(link_json(&link), || link_text(&link));
    if is_delay && let Some(advice) = delay_advice(context, &link).await {
        note(&format!("warning: {advice}"));
    }
    if is_repair
        && let RelayReply::Partition(partition) =
            route::ask(context, RelayRequest::Partition(PartitionCommand::Show)).await?
        && partition.groups.len() > 1
    {
        note("a partition remains; to remove it: bankctl partition heal");
    }
    Ok(())
}

async fn ask_link(context: &Context, command: LinkCommand) -> Result<LinkReply, Failure> {
    match route::ask(context, RelayRequest::Link(command)).await? {
        RelayReply::Link(link) => Ok(link),
        _ => Err(route::unexpected().into()),
    }
}

/// Explains a delay that is too long for the nodes' timers. `None` also if no node responds.
async fn delay_advice(context: &Context, link: &LinkReply) -> Option<String> {
    let node = NodeConnection::connect(context.node.within(QUERY_TIMEOUT).choose().await, QUERY_TIMEOUT).await.ok()?;
    let election_ms = millis(node.patience()) / PATIENCE_ELECTIONS;
    // The election timeouts adapt to longer round trips, but members then count as behind, and requests time out.
    let limit_ms = election_ms.max(LAG_MS_MAX);
    let round_trip_ms = 2 * u64::from(link.delay_ms.1);
    (round_trip_ms >= limit_ms).then(|| {
        format!(
            "a round trip can now take {round_trip_ms} ms, but the nodes' timers allow at most {limit_ms} ms, so \
             payments may stop. For delays of up to 5 s, use bankctl dev up --slow or bankctl dev init --slow; \
             otherwise raise the nodes' timers"
        )
    })
}

/// Warns about relays that a change has not reached.
fn warn_if_partial(not_at: &[String]) {
    for relay in not_at {
        note(&format!("the relay at {relay} has not applied this change yet, so traffic through it is unaffected"));
    }
    if !not_at.is_empty() {
        note("faults spread only from relays in the cluster's relay list; to choose such a relay, use --relay-socket");
    }
}

fn link_json(link: &LinkReply) -> Value {
    let cuts: Vec<Value> = link.cuts.iter().map(|cut| json!({ "from": cut.from, "to": cut.to })).collect();
    let loss = whole(link.loss_percent);
    json!({
        "cuts": cuts, "delay_ms": [link.delay_ms.0, link.delay_ms.1], "loss_percent": loss, "not_at": link.not_at,
    })
}

/// Renders a whole number without a fraction: `0`, not `0.0`.
fn whole(number: f64) -> Value {
    if number.fract() == 0.0 && (0.0..=100.0).contains(&number) { json!(number as u64) } else { json!(number) }
}

fn link_text(link: &LinkReply) -> String {
    let mut lines: Vec<String> = link.cuts.iter().map(|cut| format!("cut    {} -> {}", cut.from, cut.to)).collect();
    let (min, max) = link.delay_ms;
    if max > 0 {
        lines.push(format!("delay  {min}..{max} ms per message"));
    }
    if link.loss_percent > 0.0 {
        lines.push(format!("loss   {} %", link.loss_percent));
    }
    if lines.is_empty() {
        lines.push("no link faults".to_owned());
    }
    lines.join("\n")
}

fn seconds(ms: u64) -> u64 {
    ms.div_ceil(1_000)
}

/// Parses `MIN..MAX`.
pub fn delay(range: &str) -> Result<(u32, u32), Failure> {
    let invalid = || {
        Failure::usage(
            "bad_delay",
            format!("invalid delay {range:?}: expected MIN..MAX, such as 10ms..200ms or 1s..5s"),
        )
    };
    let one = |text: &str| {
        if text == "0" {
            return Ok(0);
        }
        // A plain number is milliseconds.
        let millis = match text.parse::<u32>() {
            Ok(millis) => u128::from(millis),
            // Rounded up, because 0 would end the delay.
            Err(_) => humantime::parse_duration(text).map_err(|_| invalid())?.as_nanos().div_ceil(1_000_000),
        };
        u32::try_from(millis).map_err(|_| invalid())
    };
    let (min, max) = match range.split_once("..") {
        // `1..5s` means seconds for both.
        Some((min, max)) if min.bytes().all(|byte| byte.is_ascii_digit()) && min != "0" => {
            let unit: String = max.chars().skip_while(char::is_ascii_digit).collect();
            (one(&format!("{min}{unit}"))?, one(max)?)
        }
        Some((min, max)) => (one(min)?, one(max)?),
        None => (one(range)?, one(range)?),
    };
    if min > max {
        return Err(Failure::usage("bad_delay", format!("invalid delay {range:?}: the minimum exceeds the maximum")));
    }
    Ok((min, max))
}

pub fn loss(text: &str) -> Result<f64, Failure> {
    match text.trim_end_matches('%').parse::<f64>() {
        Ok(percent) if (0.0..=100.0).contains(&percent) => Ok(percent),
        _ => Err(Failure::usage("bad_loss", format!("invalid loss {text:?}: expected a percentage from 0 to 100"))),
    }
}

/// Short, because these queries only add to a command's result.
const QUERY_TIMEOUT: Duration = Duration::from_millis(250);

/// Adds the faults or the loss of all relays that may have caused this failure, and how to end them.
pub async fn explain(context: &Context, mut failure: Failure) -> Failure {
    if !injected::may_cause(failure.kind, &failure.code) {
        return failure;
    }
    let (faults, relay_remedy) = tokio::join!(active(context), relay_remedy(context));
    if !failure.names_faults {
        injected::mention(&mut failure.message, &faults);
    }
    if !faults.is_empty()
        && let Ok(link) = context.relay.within(QUERY_TIMEOUT).link(LinkCommand::Show).await
    {
        failure.next.extend(delay_advice(context, &link).await);
    }
    if let Some(remedy) = relay_remedy {
        failure.next.retain(|next| next != NO_QUORUM_HINT);
        failure.next.insert(0, remedy);
    }
    failure.next.splice(0..0, faults.into_iter().filter_map(|fault| fault.remedy));
    failure
}

/// What to do, if the node is connected to none of its relays.
async fn relay_remedy(context: &Context) -> Option<String> {
    let mut status = context.node.within(QUERY_TIMEOUT).status().await.ok()?;
    if status.relays.iter().any(|relay| relay.connected) {
        return None;
    }
    dev_advice::adapt(&mut status.findings, &context.node_sockets[0]);
    status.findings.into_iter().find(|finding| finding.check == "relay.link")?.remedy
}

/// Returns the faults that the node reports at once, or else the local relay.
pub async fn active(context: &Context) -> Vec<Finding> {
    let node = context.node.within(QUERY_TIMEOUT);
    let relay = context.relay.within(QUERY_TIMEOUT);
    let (status, partition, link) =
        tokio::join!(node.status(), relay.partition(PartitionCommand::Show), relay.link(LinkCommand::Show));
    let mut faults = status.map(|status| status.findings).unwrap_or_default();
    faults.retain(|finding| finding.check == injected::CHECK);
    match (partition, link) {
        (Ok(partition), Ok(link)) if faults.is_empty() => injected::findings(&partition, &link),
        _ => faults,
    }
}

#[cfg(test)]
mod tests {
    use super::{delay, loss};

    #[test]
    fn parses_delay_ranges() {
        for (text, wanted) in [
            ("1s..5s", (1_000, 5_000)),
            ("1..5s", (1_000, 5_000)),
            ("10ms..200ms", (10, 200)),
            ("10..200", (10, 200)),
            ("0..1s", (0, 1_000)),
            ("50ms", (50, 50)),
            ("500us..1.5ms", (1, 2)),
            ("0", (0, 0)),
        ] {
            assert_eq!(delay(text).ok(), Some(wanted), "{text}");
        }
        for text in ["", "..", "5s..1s", "a..b", "-1..2", "1s...2s", "99999999999"] {
            assert!(delay(text).is_err(), "{text}");
        }
    }

    #[test]
    fn parses_loss_percentages() {
        assert_eq!(loss("10").ok(), Some(10.0));
        assert_eq!(loss("0.5%").ok(), Some(0.5));
        for text in ["", "-1", "101", "NaN", "inf", "ten"] {
            assert!(loss(text).is_err(), "{text}");
        }
    }
}

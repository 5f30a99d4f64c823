//! `upgrade`: the state of a rolling upgrade, and finalizing it.

use clap::{Args, Subcommand};
use raftbank_api::{MemberPart, MemberVersion, RelayVersion, UpgradeReply};
use raftbank_ledger::LEVEL_BLINDED;
use serde_json::{Value, json};

use super::doctor::blinding::Blinded;
use crate::context::Context;
use crate::failure::Failure;
use crate::membership::require_signed;
use crate::output::table;
use crate::submit::random_id;

/// `upgrade`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Install the package on one machine after the other, within minutes, and then finalize. Until you finalize, new \
features are refused and you can roll back.

Examples:
  bankctl upgrade
  bankctl upgrade finalize")]
pub struct UpgradeArgs {
    #[command(subcommand)]
    action: Option<Action>,
}

#[derive(Clone, Debug, Subcommand)]
enum Action {
    /// Raise the feature level; this cannot be undone
    ///
    /// Succeeds only if every member, including learners, is reachable and supports the new level, and the last
    /// change of the voters is signed. Run it as root or as the node's user. It is safe to run again.
    Finalize {
        /// Has no effect, because programs of another release cannot be connected
        #[arg(long)]
        force: bool,
    },
}

pub async fn run(context: &mut Context, args: UpgradeArgs) -> Result<(), Failure> {
    match args.action {
        None => show(context).await,
        Some(Action::Finalize { .. }) => finalize(context).await,
    }
}

async fn show(context: &Context) -> Result<(), Failure> {
    let context = context.caught_up_if_possible().await?;
    let status = context.node.upgrade().await?;
    let mut object = status_json(&status);
    let mut text = status_text(&status);
    if status.level >= LEVEL_BLINDED
        && let Blinded::Percent(percent) = Blinded::ask(&context.node).await?
    {
        object["blinded_percent"] = json!(percent);
        text += &format!("\n{percent}% of the state is blinded; the leader blinds the rest by itself");
    }
    context.out.result(object, || text);
    Ok(())
}

async fn finalize(context: &Context) -> Result<(), Failure> {
    let mut status = context.node.upgrade().await?;
    let target = newest(&status);
    let height = if target > status.level {
        // The leader waits only briefly.
        require_signed(&context.node).await?;
        context.node.finalize(&random_id(), target).await?
    } else {
        None
    };
    status.level = target;
    status.supported = target;
    let mut object = status_json(&status);
    object["changed"] = json!(height.is_some());
    context.out.result(object, || match height {
        Some(height) => format!("finalized at height {height}: the feature level is {target}"),
        None => format!("the feature level is already {target}"),
    });
    Ok(())
}

/// The level that the upgrade is heading for: the highest that any member supports.
fn newest(status: &UpgradeReply) -> u32 {
    status.members.iter().filter_map(|member| member.supported).fold(status.level, u32::max)
}

fn role(member: &MemberVersion) -> &'static str {
    match member.part {
        MemberPart::Voter => "voter",
        MemberPart::Joining => "joining",
        MemberPart::Learner => "learner",
    }
}

fn status_json(status: &UpgradeReply) -> Value {
    let member = |member: &MemberVersion| {
        json!({
            "id": member.id, "role": role(member), "reachable": member.reachable, "software": member.software,
            "supported": member.supported,
        })
    };
    let relay = |relay: &RelayVersion| {
        let RelayVersion { address, connected, software } = relay;
        json!({ "address": address, "connected": connected, "software": software })
    };
    json!({
        "level": status.level,
        "supported": status.supported,
        "members": status.members.iter().map(member).collect::<Value>(),
        "relays": status.relays.iter().map(relay).collect::<Value>(),
    })
}

fn status_text(status: &UpgradeReply) -> String {
    let row = |member: &MemberVersion| {
        [
            member.id.clone(),
            role(member).to_owned(),
            member.software.clone().unwrap_or_else(|| "?".to_owned()),
            member.supported.map_or_else(|| "?".to_owned(), |level| format!("level {level}")),
            if member.reachable { "yes" } else { "no" }.to_owned(),
        ]
    };
    let members = table(["MEMBER", "ROLE", "VERSION", "SUPPORTS", "REACHABLE"], status.members.iter().map(row));
    let mut lines = vec![format!("feature level {}", status.level), members.trim_end().to_owned()];
    for RelayVersion { address, software, .. } in &status.relays {
        lines.push(format!("relay {address}: {}", software.as_deref().unwrap_or("not connected")));
    }
    lines.push(next_step(status));
    lines.join("\n")
}

fn next_step(status: &UpgradeReply) -> String {
    let target = newest(status);
    let names = |is_selected: &dyn Fn(&&MemberVersion) -> bool| {
        status.members.iter().filter(is_selected).map(|member| member.id.as_str()).collect::<Vec<_>>().join(", ")
    };
    let old = names(&|member| member.supported.is_some_and(|level| level < target));
    let unreachable = names(&|member| !member.reachable);
    if !old.is_empty() {
        format!("next: upgrade {old}")
    } else if target == status.level {
        "nothing to finalize".to_owned()
    } else if !unreachable.is_empty() {
        format!("next: start or remove {unreachable}; every member must be reachable to finalize level {target}")
    } else {
        format!("next: bankctl upgrade finalize (raises the level to {target}; no rollback after that)")
    }
}

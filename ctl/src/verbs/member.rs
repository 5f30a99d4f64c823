//! `member`: lists and changes the cluster's members.

use std::time::Duration;

use clap::{Args, Subcommand};
use raftbank_api::{FailKind, MemberPart, MemberStatus};
use raftbank_client::bodies::MembersBody;
use raftbank_ledger::{MemberChange, MemberKey, NodeName};
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::cluster::before_removal;
use crate::context::Context;
use crate::failure::Failure;
use crate::membership::{
    NOT_SIGNED, POLL_INTERVAL, add, change, check_successor, confirm_removal, key, leader_status, member, remove,
    removed_first, wait_until_signed,
};
use crate::output::{note, table};

/// The interval between progress lines for a new member.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// `member`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Get a member's key by running `raftbankd --key` on its machine. The join file tells a new member how to reach the \
cluster; it contains the relay secret, so keep it private. Run membership changes as root or as the node's user.

Examples:
  bankctl member
  (umask 077; bankctl member add n4 KEY > n4.join)      # then on n4: raftbankd --init --join FILE
  bankctl member remove n2
  (umask 077; bankctl member replace n2 n4 KEY > n4.join)")]
pub struct MemberArgs {
    #[command(subcommand)]
    action: Option<MemberAction>,
}

/// The subcommands of `member`.
#[derive(Clone, Debug, Subcommand)]
enum MemberAction {
    /// List members with their numbers, roles and keys
    List,
    /// Add a member, or re-add one that lost its disk, and print its join file
    Add {
        #[command(flatten)]
        new: NamedKey,
        /// Add it as a learner, which replicates the ledger and serves reads but does not vote.
        #[arg(long)]
        learner: bool,
        #[command(flatten)]
        force: Force,
    },
    /// Remove a member
    Remove {
        /// The member's name.
        name: String,
        #[command(flatten)]
        force: Force,
    },
    /// Replace a member: print the new one's join file and wait for it to catch up
    Replace {
        /// The member to remove.
        old: String,
        #[command(flatten)]
        new: NamedKey,
        #[command(flatten)]
        force: Force,
    },
    /// Rotate a member's key
    Rekey {
        #[command(flatten)]
        new: NamedKey,
        #[command(flatten)]
        force: Force,
    },
}

/// A member and its key.
#[derive(Clone, Debug, Args)]
struct NamedKey {
    /// The member's name.
    name: String,
    /// The member's public key (64 hexadecimal digits).
    key: String,
}

/// Overrides the leader's safety checks.
#[derive(Clone, Copy, Debug, Args)]
struct Force {
    /// Skip the leader's checks. The cluster may then stall, lock out a running member, or be unable to sign the
    /// change, which breaks backups and new receipts.
    #[arg(long)]
    force: bool,
}

impl NamedKey {
    fn read(&self) -> Result<(NodeName, MemberKey), Failure> {
        Ok((name(&self.name)?, key(&self.key)?))
    }
}

fn name(text: &str) -> Result<NodeName, Failure> {
    NodeName::parse(text).map_err(|error| Failure::usage("bad_name", error.to_string()))
}

pub async fn run(context: &mut Context, args: MemberArgs) -> Result<(), Failure> {
    match args.action.unwrap_or(MemberAction::List) {
        MemberAction::List => list(context).await,
        MemberAction::Add { new, learner, force } => {
            let (name, key) = new.read()?;
            add(&context.node, &name, key, !learner, force.force).await?;
            invite(context, &name).await
        }
        MemberAction::Remove { name: text, force } => {
            let name = name(&text)?;
            let relay_advice = before_removal(&context.node, name.as_str()).await?;
            let was_member = remove(&context.node, &name, force.force).await?;
            let text = match was_member {
                true => format!("{name} was removed; stop it on its machine"),
                false => format!("{name} is not a member"),
            };
            done(context, &text);
            relay_advice.iter().for_each(|advice| note(advice));
            Ok(())
        }
        MemberAction::Replace { old, new, force } => {
            let (name, key) = new.read()?;
            replace(context, &self::name(&old)?, &name, key, force.force).await
        }
        MemberAction::Rekey { new, force } => {
            let (name, key) = new.read()?;
            rekey(context, &name, key, force.force).await
        }
    }
}

async fn rekey(context: &Context, name: &NodeName, key: MemberKey, force: bool) -> Result<(), Failure> {
    let node = &context.node;
    let status = leader_status(node).await?;
    let height = match member(&status, name).is_some_and(|member| member.key == key.0) {
        true => status.height,
        false => change(node, MemberChange::Rekey { name: name.clone(), key }, force).await?,
    };
    // `keys --since` needs the signature. The key has changed either way, so this cannot fail the command.
    if matches!(wait_until_signed(node, height, Instant::now() + node.timeout()).await, Ok(false)) {
        note(&format!("{NOT_SIGNED}; backups fail until it has. Run bankctl doctor for the repair"));
    }
    let advice = "anyone who verifies receipts or backups must update their keys file: bankctl keys --since OLD > NEW";
    done(context, &format!("{name} now has this key; {advice}"));
    Ok(())
}

fn done(context: &Context, text: &str) {
    context.out.result(json!({ "ok": true }), || text.to_owned());
}

async fn list(context: &mut Context) -> Result<(), Failure> {
    let (context, status) = context.look_up(context.node.status()).await?;
    let body = MembersBody::from(&status);
    context.out.result(&body, || {
        let rows = body.members.iter().map(|member| {
            let role = if member.joining { "catching up" } else { &member.role };
            let reachable = if member.reachable { "yes" } else { "no" };
            let (number, height) = (member.number.to_string(), member.height.to_string());
            [member.id.clone(), number, role.to_owned(), reachable.to_owned(), height, member.key.clone()]
        });
        table(["MEMBER", ">NUMBER", "ROLE", "REACHABLE", ">HEIGHT", "KEY"], rows)
    });
    Ok(())
}

/// Prints the join file.
async fn invite(context: &Context, name: &NodeName) -> Result<(), Failure> {
    let text = context.node.invite(name.as_str()).await?;
    context.out.file(json!({ "member": name.as_str(), "join": text }), &text);
    note(
        "on the new member, run raftbankd --init --join FILE and start the node; track its progress with bankctl \
         member",
    );
    Ok(())
}

/// Replaces a member. If the old one is running, it stays until the new one is a voter.
async fn replace(
    context: &Context,
    old: &NodeName,
    name: &NodeName,
    key: MemberKey,
    force: bool,
) -> Result<(), Failure> {
    let status = leader_status(&context.node).await?;
    let has_key = |member: &&MemberStatus| member.key == key.0;
    if old == name {
        // Adding a name again replaces its member, so a removal would remove the new one.
        if member(&status, name).filter(has_key).is_some_and(|member| member.reachable) {
            note(&format!("{name} is already running with this key"));
            return Ok(());
        }
        add(&context.node, name, key, true, force).await?;
        return invite(context, name).await;
    }
    let is_running = member(&status, old).map(|old| old.reachable);
    match is_running {
        Some(false) => {
            check_successor(&status, old, name, key, force)?;
            remove(&context.node, old, force).await?;
            note(&removed_first(&status, old));
        }
        Some(true) => {}
        None => {
            // An earlier run may have ended before the removal was signed.
            confirm_removal(&context.node, status.height).await?;
            note(&format!("{old} is not a member, so there is nothing to remove"));
        }
    }
    let has_joined = |member: &MemberStatus| member.part == MemberPart::Voter || member.reachable;
    if !member(&status, name).filter(has_key).is_some_and(has_joined) {
        // One that has joined and is just starting must not be added again: that would lock it out.
        if !member(&status, name).filter(has_key).is_some_and(|member| member.part == MemberPart::Joining) {
            add(&context.node, name, key, true, force).await?;
        }
        invite(context, name).await?;
    }
    if is_running != Some(true) {
        return Ok(());
    }
    let (deadline, mut reported) = (Instant::now() + context.node.timeout(), Instant::now());
    loop {
        let status = leader_status(&context.node).await?;
        let new = member(&status, name).filter(has_key);
        if new.is_some_and(|new| new.part == MemberPart::Voter) {
            break;
        }
        let height = new.map_or(0, |new| new.height);
        if Instant::now() >= deadline {
            let what = format!(
                "{old} remains a member until {name} is a voter; {name} is at block {height} of {}",
                status.height
            );
            let hint = "rerun this command later, or wait longer with --timeout 10m";
            return Err(Failure::new(FailKind::NotExecuted, "not_caught_up", what).hint(hint));
        }
        if reported.elapsed() >= PROGRESS_INTERVAL {
            reported = Instant::now();
            note(&format!("{name} is at block {height} of {}", status.height));
        }
        sleep(POLL_INTERVAL).await;
    }
    let relay_advice = before_removal(&context.node, old.as_str()).await?;
    remove(&context.node, old, force).await?;
    note(&format!("{name} is now a voter and {old} was removed; stop {old} on its machine"));
    relay_advice.iter().for_each(|advice| note(advice));
    Ok(())
}

//! `member`: lists and changes the cluster's members.

mod replace;

use clap::{Args, Subcommand};
use raftbank_client::bodies::MembersBody;
use raftbank_ledger::{MemberChange, MemberKey, NodeName};
use serde_json::json;
use tokio::time::Instant;

use super::deployment::follow_removal;
use super::status::add_health;
use crate::context::Context;
use crate::failure::Failure;
use crate::membership::{
    NOT_SIGNED, Overrides, add, change, confirm_choice, confirm_promotion, key, known_seats, leader_status, member,
    promote, remove, wait_until_signed,
};
use crate::output::{note, table};

const UPDATE_KEYS: &str =
    "anyone who verifies receipts or backups must update their keys file: bankctl keys --since OLD > NEW";

/// `member`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
To add a machine, use `bankctl cluster add`. `add` and `replace` with a key are for a member that generates its own key \
(membership.md, Without a bundle). Run membership changes as root or as the node's user.

Examples:
  bankctl member
  bankctl member remove n2
  bankctl member replace n2 standby                     # a learner takes over")]
pub struct MemberArgs {
    #[command(subcommand)]
    action: Option<MemberAction>,
}

/// The subcommands of `member`.
#[derive(Clone, Debug, Subcommand)]
enum MemberAction {
    /// List members with their numbers, roles and keys
    List,
    /// Add a member by its key, and print its join file; `cluster add` needs no key
    Add {
        #[command(flatten)]
        new: NamedKey,
        /// Add it as a learner, which replicates the ledger and serves reads but does not vote.
        #[arg(long)]
        learner: bool,
        #[command(flatten)]
        force: Force,
    },
    /// Make a learner a voter
    Promote {
        /// The learner's name.
        name: String,
        /// Do not ask before adding a voter while another voter is down.
        #[arg(long)]
        yes: bool,
    },
    /// Remove a member
    Remove {
        /// The member's name.
        name: String,
        #[command(flatten)]
        overrides: Overrides,
    },
    /// Replace a member with a learner, or with a new member whose join file it prints
    Replace {
        /// The member to remove.
        old: String,
        /// The successor, which gets the old member's role.
        name: String,
        /// The successor's public key (64 hexadecimal digits), unless it is a member already.
        key: Option<String>,
        #[command(flatten)]
        overrides: Overrides,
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
            add(&context.node, &name, key, !learner, None, force.force).await?;
            invite(context, &name).await
        }
        MemberAction::Remove { name: text, overrides } => remove_member(context, &name(&text)?, overrides).await,
        MemberAction::Promote { name: text, yes } => promote_member(context, &name(&text)?, yes).await,
        MemberAction::Replace { old, name: new, key: text, overrides } => {
            let key = text.as_deref().map(key).transpose()?;
            replace::run(context, &name(&old)?, &name(&new)?, key, overrides).await
        }
        MemberAction::Rekey { new, force } => {
            let (name, key) = new.read()?;
            rekey(context, &name, key, force.force).await
        }
    }
}

async fn remove_member(context: &Context, name: &NodeName, overrides: Overrides) -> Result<(), Failure> {
    let node = &context.node;
    confirm_choice(&known_seats(node).await?, name, overrides)?;
    let (was_member, relay_advice) =
        follow_removal(node, name.as_str(), remove(node, name, None, overrides.force)).await?;
    if was_member {
        done(context, &format!("{name} was removed; stop it on its machine"));
    } else {
        done(context, &format!("{name} is not a member any more"));
    }
    if let Some(advice) = &relay_advice {
        note(advice);
    }
    Ok(())
}

async fn promote_member(context: &Context, name: &NodeName, yes: bool) -> Result<(), Failure> {
    if !yes {
        confirm_promotion(&known_seats(&context.node).await?, name)?;
    }
    let is_new_voter = promote(&context.node, name, None).await?;
    if is_new_voter {
        done(context, &format!("{name} is now a voter; {UPDATE_KEYS}"));
    } else {
        done(context, &format!("{name} is a voter already"));
    }
    Ok(())
}

async fn rekey(context: &Context, name: &NodeName, key: MemberKey, force: bool) -> Result<(), Failure> {
    let node = &context.node;
    let status = leader_status(node).await?;
    let has_key_already = member(&status, name).is_some_and(|member| member.key == key.0);
    let height = if has_key_already {
        status.height
    } else {
        change(node, MemberChange::Rekey { name: name.clone(), key }, force).await?
    };
    // `keys --since` needs the signature. The key has changed either way, so this cannot fail the command.
    if matches!(wait_until_signed(node, height, Instant::now() + node.timeout()).await, Ok(false)) {
        note(&format!("{NOT_SIGNED}; backups fail until the change is signed. Run bankctl doctor for the repair"));
    }
    done(context, &format!("{name} now has this key; {UPDATE_KEYS}"));
    Ok(())
}

fn done(context: &Context, text: &str) {
    context.out.result(json!({ "ok": true }), || text.to_owned());
}

async fn list(context: &mut Context) -> Result<(), Failure> {
    let context = context.caught_up_if_possible().await?;
    let status = context.node.status().await?;
    let report = status.consensus.report.clone();
    let body = MembersBody::from(&status);
    let mut object = json!(body);
    // CSV keeps its released columns.
    if context.out.is_json() {
        add_health(&mut object["members"], report.as_ref());
    }
    context.out.result(object, || {
        let rows = body.members.iter().map(|member| {
            let role = if member.joining { "catching up" } else { &member.role };
            let health = report.as_ref().and_then(|report| report.member(member.number));
            [
                member.id.clone(),
                member.number.to_string(),
                role.to_owned(),
                yes_or_no(member.reachable),
                health.map_or_else(|| "?".to_owned(), |health| yes_or_no(health.is_working())),
                member.height.to_string(),
                member.key.clone(),
            ]
        });
        table(["MEMBER", ">NUMBER", "ROLE", "REACHABLE", "WORKING", ">HEIGHT", "KEY"], rows)
    });
    Ok(())
}

fn yes_or_no(answer: bool) -> String {
    if answer { "yes" } else { "no" }.to_owned()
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

//! `bankctl cluster`: sets up production machines from bundles, one for each member.

mod add;
mod address;
mod bundle;
pub mod config;
pub mod copy;
mod install;
mod job;
mod new;
mod one_machine;
mod recover;
mod relays;
mod systemd;

use clap::{Args, Subcommand};

pub use self::relays::STOP_RELAY;
pub use self::relays::members::follow_removal;
use crate::context::Context;
use crate::failure::Failure;

/// `cluster`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
A bundle holds what one machine needs to become a member, including its private key. It can be installed once, within a \
few days. `new`, `add` and `recover` write bundles, and `install` sets up a machine from one.

Examples:
  bankctl cluster new bank n1=10.0.0.11 n2=10.0.0.12 n3=10.0.0.13 --asset EUR
  bankctl cluster install n1.bundle                # on each machine, as root
  bankctl cluster add n4=10.0.0.14                 # on a member; writes n4.bundle
  bankctl cluster replace n2 n4=10.0.0.14
  bankctl cluster recover n2=10.0.0.12 n3=10.0.0.13   # after a lost quorum")]
pub struct ClusterArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Clone, Debug, Subcommand)]
enum Action {
    /// Write a bundle for each member of a new cluster, and its keys file
    New(new::NewArgs),
    /// Configure, initialize and start this machine from its bundle
    Install(install::InstallArgs),
    /// Add a member, or re-add one that lost its disk, and write its bundle
    Add(add::AddArgs),
    /// Replace a member, and write its successor's bundle
    Replace(add::ReplaceArgs),
    /// Set the cluster's relays
    Relays(relays::RelaysArgs),
    /// Start a new cluster from this member or a backup, after a lost quorum or a grave mistake
    Recover(recover::RecoverArgs),
}

pub async fn run(context: &Context, args: ClusterArgs) -> Result<(), Failure> {
    match args.action {
        Action::New(args) => new::run(context.out, &args),
        Action::Install(args) => install::run(context, &args).await,
        Action::Add(args) => add::run(context, args.new, add::Purpose::Add { is_learner: args.learner }).await,
        Action::Replace(args) => {
            add::run(context, args.new, add::Purpose::Replace { old: args.old, yes: args.yes }).await
        }
        Action::Relays(args) => relays::run(context, &args).await,
        Action::Recover(args) => recover::run(context, &args).await,
    }
}

/// Formats the steps that follow a command.
fn next_steps(steps: &[String]) -> String {
    // A step's further lines are commands.
    let indented =
        |step: &str| step.split('\n').map(raftbank_client::text::visible).collect::<Vec<_>>().join("\n      ");
    let lines = steps.iter().map(|step| format!("\n  - {}", indented(step)));
    format!("Next:{}", lines.collect::<String>())
}

//! `lead`: transfers leadership to another member.

use clap::Args;
use serde_json::json;

use crate::context::Context;
use crate::failure::Failure;

/// `lead`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Any node accepts this command. The new leader completes requests that are in flight.

Example:
  bankctl lead n2")]
pub struct LeadArgs {
    /// The member that should become the leader.
    #[arg(allow_hyphen_values = true)]
    node: String,
}

pub async fn run(context: &mut Context, args: LeadArgs) -> Result<(), Failure> {
    let LeadArgs { node } = args;
    let term = context.node.lead(node.as_str()).await?;
    context.out.result(json!({ "leader": node, "term": term }), || format!("{node} leads, term {term}"));
    Ok(())
}

//! `lead`: transfers leadership to another member.

use std::time::Duration;

use clap::Args;
use raftbank_api::{ApiError, codes};
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::context::Context;
use crate::failure::Failure;

/// A member that has just started is ready within this time.
const START_WAIT: Duration = Duration::from_secs(2);
const RETRY_DELAY: Duration = Duration::from_millis(100);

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
    let term = context.with_spinner(lead_when_ready(context, &node)).await?;
    context.out.result(json!({ "leader": node, "term": term }), || format!("{node} leads, term {term}"));
    Ok(())
}

async fn lead_when_ready(context: &Context, node: &str) -> Result<u64, ApiError> {
    let deadline = Instant::now() + START_WAIT.min(context.timeout);
    loop {
        let result = context.node.lead(node).await;
        let is_unready = |error: &ApiError| [codes::MEMBER_BEHIND, codes::MEMBER_UNREACHABLE].contains(&&*error.code);
        if !result.as_ref().is_err_and(is_unready) || Instant::now() >= deadline {
            return result;
        }
        sleep(RETRY_DELAY).await;
    }
}

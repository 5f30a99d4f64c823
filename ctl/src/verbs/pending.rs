//! `pending`: the transfers that hold money, as the node has them.

use clap::Args;
use raftbank_client::bodies::{HoldBody, HoldsBody};
use raftbank_client::{Held, account, when};
use raftbank_ledger::Pending;

use crate::args::Format;
use crate::context::Context;
use crate::failure::Failure;
use crate::output::{note, table, to_object};

/// Most rows for people; programs get all.
const SHOWN_MAX: usize = 1_000;

/// `pending`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "Examples:\n  bankctl pending\n  bankctl pending alice\n  bankctl -o json pending")]
pub struct PendingArgs {
    /// Only holds from or to this account.
    #[arg(allow_hyphen_values = true)]
    account: Option<String>,
}

pub async fn run(context: &mut Context, args: PendingArgs) -> Result<(), Failure> {
    let account = args.account.as_deref().map(account).transpose()?;
    let context = context.caught_up(None).await?;
    let format = context.out.format;
    let (mut rows, mut after) = (Vec::new(), None);
    let mut held = loop {
        let mut held = context.node.held(account.as_ref().map(ToString::to_string), after).await?;
        if format == Format::Jsonl {
            for (id, pending) in &held.rows {
                let mut object = to_object(HoldBody::new(id, pending));
                object["height"] = held.height.into();
                context.out.json(object);
            }
        } else {
            rows.append(&mut held.rows);
        }
        after = held.next.take();
        if after.is_none() || (format == Format::Table && rows.len() > SHOWN_MAX) {
            break Held { rows, ..held };
        }
    };
    match format {
        Format::Jsonl => {}
        Format::Json | Format::Csv => {
            let columns = ["id", "from", "to", "amount", "asset", "expires", "status", "not_by"];
            context.out.rows(&columns, HoldsBody::new(&held, account.as_ref()), String::new);
        }
        Format::Table => {
            let more = if held.rows.len() > SHOWN_MAX { "; truncated, use -o json to list all" } else { "" };
            held.rows.truncate(SHOWN_MAX);
            let cells = held.rows.iter().map(|(id, pending)| {
                let Pending { from, to, amount, expires_ms, status, not_by, .. } = pending;
                let status = match not_by {
                    Some(author) => format!("{}, not to be posted by {author}", status.code()),
                    None => status.code().to_owned(),
                };
                let (from, to) = (from.to_string(), to.to_string());
                [id.to_string(), from, to, amount.to_string(), when::local(*expires_ms), status]
            });
            context.out.tell(&table(["ID", "FROM", "TO", ">AMOUNT", "EXPIRES", "STATUS"], cells));
            let (count, time) = (held.rows.len(), when::local(held.time_ms));
            note(&format!("{count} pending at height {}, {time}{more}", held.height));
        }
    }
    Ok(())
}

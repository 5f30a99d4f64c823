//! `asset`: lists and adds assets.

use clap::{Args, Subcommand};
use raftbank_client::bodies::AssetsBody;
use raftbank_ledger::{Asset, Operation};

use crate::args::{DateArg, DryRunArg, IdArg, MetaArg, WriteArgs, number};
use crate::caveats;
use crate::context::Context;
use crate::failure::Failure;
use crate::moment::LocalArg;
use crate::output::table;
use crate::submit;

/// `asset`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
A ledger supports assets only if its genesis file defines at least one. An asset's code and decimals cannot be changed.

Examples:
  bankctl asset
  bankctl asset add USD --decimals 2
  bankctl asset add GOLD --decimals 0")]
pub struct AssetArgs {
    #[command(subcommand)]
    action: Option<AssetAction>,
}

/// The subcommands of `asset`.
#[derive(Clone, Debug, Subcommand)]
pub enum AssetAction {
    /// List all assets
    List {
        #[command(flatten)]
        local: LocalArg,
    },
    /// Add an asset
    Add {
        /// Asset code: 2 to 15 characters from A-Z and 0-9, starting with a letter.
        code: String,
        /// Number of decimal places, 0 to 18.
        #[arg(long, value_name = "N", value_parser = number::<u8, 0, 18>)]
        decimals: u8,
        #[command(flatten)]
        id: IdArg,
        #[command(flatten)]
        dry_run: DryRunArg,
    },
}

pub async fn run(context: &mut Context, args: AssetArgs) -> Result<(), Failure> {
    match args.action.unwrap_or(AssetAction::List { local: LocalArg::default() }) {
        AssetAction::List { local } => list(context, local).await,
        AssetAction::Add { code, decimals, id, dry_run } => {
            let asset = Asset::new(&code, decimals).map_err(|error| Failure::usage("bad_asset", error.to_string()))?;
            let write = WriteArgs { id, meta: MetaArg::default(), dry_run };
            submit::send(context, write, DateArg::default(), Operation::Asset(asset)).await?;
            caveats::warn_about_asset(asset);
            Ok(())
        }
    }
}

async fn list(context: &Context, local: LocalArg) -> Result<(), Failure> {
    let hint = "bankctl asset list --local reads this node's possibly stale state";
    let context = context.caught_up(None, local).await.map_err(|failure| failure.then(hint))?;
    // The same request can also look up the assets of given accounts, which are not needed here.
    let (assets, _of_accounts) = context.node.assets(&[]).await?;
    context.out.result(AssetsBody::from(&assets), || {
        if assets.iter().next().is_none() {
            return "this ledger has no assets; amounts are whole units".to_owned();
        }
        let rows = assets.iter().map(|asset| {
            let smallest_amount = asset.tell(1);
            [asset.to_string(), asset.decimals().to_string(), smallest_amount]
        });
        table(["ASSET", ">DECIMALS", ">SMALLEST"], rows)
    });
    Ok(())
}

//! A payment that is retried under its id until its outcome is known.

use std::time::Duration;

use raftbank_client::NodeClient;
use raftbank_client::api::{FailKind, WriteOutcome};
use raftbank_client::ledger::{Account, Asset, Operation, Request, RequestId};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let bank = NodeClient::new("/run/raftbank/raftbankd.sock", Duration::from_secs(5));
    let from = Account::parse("alice")?;
    let to = Account::parse("bob")?;
    let amount = Asset::NONE.amount("30")?;
    let operation = Operation::Transfer { from, to, amount: amount.into(), memo: "rent".to_owned() };
    // The payer chooses the id and reuses it until the outcome is known: one id pays at most once.
    let payment = Request::new(RequestId::parse("rent-2026-12")?, operation)?;
    let written = loop {
        match bank.write(&payment).await {
            // "Not executed" covers only one attempt: an earlier one may still commit.
            Err(error) if matches!(error.kind, FailKind::Unknown | FailKind::NotExecuted) => {
                eprintln!("retrying: {error}");
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            result => break result?,
        }
    };
    match written.outcome {
        WriteOutcome::Committed => println!("paid, in block {}", written.height),
        WriteOutcome::Refused { message, .. } => println!("not paid: {message}"),
    }
    println!("alice has {}", bank.balance("alice", false).await?.state.balance);
    Ok(())
}

//! The smallest ledgers with the cases that random ones reach only by chance.

use anyhow::Result;
use raftbank_ledger::{Operation, Outcome, Request};
use raftbank_tests::cluster::Plan;

use super::chain::{Chain, hold, id, partial_capture, refund_of, refund_of_hold, transaction};
use super::reads::check_all;

/// Adds a block with one request, which must commit.
fn commit(chain: &mut Chain, name: &str, operation: Operation, time_ms: u64) -> Result<Request> {
    let request = Request::new(id(name), operation)?;
    chain.push(vec![request.clone()], time_ms)?;
    assert_eq!(chain.state.request(&request.id).map(|record| record.outcome), Some(Outcome::Committed), "{name}");
    Ok(request)
}

#[tokio::test]
async fn events_pass_a_block_that_expires_and_refunds_a_hold() -> Result<()> {
    let mut chain = Chain::new()?;
    let stay = commit(&mut chain, "stay", hold(30, 1_000), 2_000)?.id;
    commit(&mut chain, "night", transaction(vec![partial_capture(&stay, 10)]), 2_500)?;
    commit(&mut chain, "back", refund_of_hold(&stay, 1), 3_000)?;
    assert_eq!(chain.expired_by(3), [stay]);

    let api = check_all(&chain, Plan::stable(1)).await?;
    let (events, _) = api.poll(&api.token, "from=3", None);
    assert_eq!(events.iter().map(|event| &event["verb"]).collect::<Vec<_>>(), ["expire", "reverse"]);
    assert_eq!(events[1]["movements"][0]["memo"], "room");
    let page =
        api.gateway.ask("", "GET /block?height=3", &[("cookie", &format!("raftbank={}", api.token))], None)?.text;
    assert!(page.contains("0.20 EUR released"), "{page}");
    Ok(())
}

#[tokio::test]
async fn captures_of_one_transaction_count_their_shared_remainder_once() -> Result<()> {
    let mut chain = Chain::new()?;
    let stay = commit(&mut chain, "stay", hold(30, 1_000), 2_000)?.id;
    let first = commit(&mut chain, "first", transaction(vec![partial_capture(&stay, 10)]), 2_000)?;
    commit(&mut chain, "first-back", refund_of(&first, None), 2_000)?;
    commit(&mut chain, "both", transaction(vec![partial_capture(&stay, 2), partial_capture(&stay, 2)]), 2_000)?;
    commit(&mut chain, "back", refund_of_hold(&stay, 3), 2_000)?;
    chain.expire_all()?;

    let api = chain.serve(Plan::stable(1)).await?;
    let lookup = api.get("/v1/requests/both").json;
    let history = api.get("/v1/accounts/guest/history").json;
    let postings = history["postings"].as_array().unwrap().iter().filter(|posting| posting["id"] == "both");
    let cookie = format!("raftbank={}", api.token);
    let page = api.gateway.ask("", "GET /request?id=stay", &[("cookie", &cookie)], None)?.text;
    let found = serde_json::json!({
        "summary": lookup["payment"]["amounts"][0]["refunded"],
        "postings": postings.map(|posting| &posting["returned"]).collect::<Vec<_>>(),
        "page": page.contains(">0.01 EUR left<"),
    });
    assert_eq!(found, serde_json::json!({ "summary": "0.03", "postings": ["0.02", "0.01"], "page": true }), "{page}");
    Ok(())
}

//! `watch`: streams events until the node stops or the user presses Ctrl-C.

use raftbank_api::{Interest, WatchEvent};
use raftbank_client::{account_state, when};
use raftbank_ledger::Asset;
use serde_json::{Value, json};

use crate::context::Context;
use crate::failure::Failure;
use crate::output::{note, reader_has_gone};

pub async fn run(context: &mut Context) -> Result<(), Failure> {
    let mut events = context.node.watch(Interest::Balances).await?;
    let mut interrupted = std::pin::pin!(tokio::signal::ctrl_c());
    while !reader_has_gone() {
        let event = tokio::select! {
            event = events.next() => event?,
            _ = &mut interrupted => return Ok(()),
        };
        let Some(event) = event else {
            note("the node closed the event stream");
            return Ok(());
        };
        let (object, text) = render(event);
        context.out.result(object, || text);
    }
    Ok(())
}

/// Renders an event as JSON and as text.
pub fn render(event: WatchEvent) -> (Value, String) {
    match event {
        WatchEvent::Role { role, leader, term } => {
            let role = role.as_str();
            let text = format!("role     {role}  leader {}  term {term}", leader.as_deref().unwrap_or("none"));
            (json!({ "event": "role", "role": role, "leader": leader, "term": term }), text)
        }
        WatchEvent::Block { height, hash, requests } => {
            let hash = hex::encode(hash);
            let text = format!("block    {height}  {}…  requests: {requests}", &hash[..16]);
            (json!({ "event": "block", "height": height, "hash": hash, "requests": requests }), text)
        }
        WatchEvent::Relay { address, connected } => {
            let text = format!("relay    {address}  {}", if connected { "connected" } else { "not connected" });
            (json!({ "event": "relay", "address": address, "connected": connected }), text)
        }
        WatchEvent::Balance { account, state, height } => {
            // An undecodable state is shown in hex.
            let balance = account_state(&state).map(|state| (state.asset.show(state.balance), state.asset));
            let (balance, asset) = balance.unwrap_or((hex::encode(state), Asset::NONE));
            let text = format!("balance  {account}  {balance} {asset}").trim_end().to_owned();
            let mut object = json!({ "event": "balance", "account": account, "balance": balance, "height": height });
            if !asset.is_none() {
                object["asset"] = json!(asset.code());
            }
            (object, format!("{text}  height {height}"))
        }
        WatchEvent::Message { from, to, time_ms, kind, says } => {
            let text = format!("{}  {from} -> {to}  {says}", when::clock(time_ms));
            let object = json!({
                "event": "message", "time_ms": time_ms, "from": from, "to": to, "kind": kind, "says": says,
            });
            (object, text)
        }
    }
}

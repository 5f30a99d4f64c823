//! `watch`: streams events until the nodes stop or the user presses Ctrl-C.
//!
//! It subscribes to every node that it may use, so that no block is missed when one of them is cut off. Each block is
//! printed from the node that delivers it first. Roles and relay connections are those of one followed node.

mod merge;

use std::time::Duration;

use raftbank_api::{Interest, WatchEvent, codes};
use raftbank_client::{ApiError, NodeClient, account_state, when};
use raftbank_ledger::Asset;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{interval, sleep};

use self::merge::Merge;
use crate::context::Context;
use crate::failure::Failure;
use crate::output::{note, reader_has_gone};

const QUEUED_EVENTS_MAX: usize = 256;
/// How often a stopped node is dialled, and the choice of the followed node is reviewed.
const REVIEW_INTERVAL: Duration = Duration::from_millis(500);

/// An event of the node at this position, or how its stream has ended.
type Delivery = (usize, Result<Option<WatchEvent>, ApiError>);

pub async fn run(context: &mut Context) -> Result<(), Failure> {
    context.node.check_serving().await?;
    let height = context.node.status().await?.height;
    let chosen = context.node.socket().await;
    context.say_served_by(&chosen);
    let sockets = &context.node_sockets;
    let mut merge = Merge::new(sockets.len(), sockets.iter().position(|socket| *socket == chosen).unwrap_or(0), height);
    let (sender, mut deliveries) = mpsc::channel(QUEUED_EVENTS_MAX);
    let mut subscriptions = JoinSet::new();
    for (at, socket) in sockets.iter().enumerate() {
        subscriptions.spawn(subscribe(context.node.sibling(socket, context.timeout), at, sender.clone()));
    }
    let mut reviews = interval(REVIEW_INTERVAL);
    let mut interrupted = std::pin::pin!(tokio::signal::ctrl_c());
    while !reader_has_gone() {
        let event = tokio::select! {
            Some((at, delivery)) = deliveries.recv() => match delivery {
                Ok(Some(event)) => {
                    if let Some(gap) = merge.gap_before(&event) {
                        let command = format!("bankctl blocks --from block:{} --to block:{}", gap.start(), gap.end());
                        note(&format!("warning: some blocks were missed while reconnecting. To list them: {command}"));
                    }
                    merge.accept(at, event)
                }
                // Subscribing again would hide the events that this reader was too slow for.
                Err(error) if error.code == codes::LAGGING => return Err(error.into()),
                end => {
                    merge.end(at);
                    if merge.has_ended() {
                        end?;
                        note("the node closed the event stream");
                        break;
                    }
                    None
                }
            },
            _ = reviews.tick() => merge.review().map(|(at, role)| {
                note(&format!("now watching {}, which knows a leader", sockets[at].display()));
                role
            }),
            _ = &mut interrupted => break,
        };
        let Some(event) = event else { continue };
        let mut out = context.out;
        out.stale = matches!(event, WatchEvent::Role { .. }) && !merge.knows_leader();
        let (object, text) = render(event);
        out.result(object, || if out.stale { text + "  (possibly stale until there is a leader)" } else { text });
    }
    Ok(())
}

/// Passes on a node's events, across its restarts.
async fn subscribe(node: NodeClient, at: usize, sender: mpsc::Sender<Delivery>) {
    let mut events = node.watch(Interest::Balances).await;
    loop {
        let delivery = match &mut events {
            Ok(events) => events.next().await,
            Err(error) => Err(error.clone()),
        };
        let has_ended = !matches!(delivery, Ok(Some(_)));
        let Ok(()) = sender.send((at, delivery)).await else { return };
        if has_ended {
            sleep(REVIEW_INTERVAL).await;
            events = node.watch(Interest::Balances).await;
        }
    }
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

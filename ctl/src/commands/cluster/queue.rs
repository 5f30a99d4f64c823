//! `queue`: lists a node's queued and in-flight requests.

use raftbank_api::{QueuePlace, QueueReply, QueueRow, QueuedRequest, StateQuery};
use raftbank_ledger::Request;
use raftbank_proofs::request_json;
use serde_json::{Value, json};

use crate::commands::accounts::get;
use crate::context::Context;
use crate::failure::Failure;
use crate::output::{Format, describe, json_line, note, table};

pub async fn run(context: &mut Context) -> Result<(), Failure> {
    let QueueReply { node, leader, total, rows } = context.node.queue().await?;
    match context.out.format {
        Format::Json | Format::Csv => {
            let requests: Vec<Value> = rows.iter().map(row_json).collect();
            let object = json!({ "node": node, "leader": leader, "total": total, "requests": requests });
            context.out.result(object, String::new);
        }
        Format::Jsonl => {
            for row in &rows {
                json_line(row_json(row));
            }
        }
        Format::Table if total == 0 => context.out.tell(&format!("nothing waits at {node}")),
        Format::Table => {
            let cells = rows.iter().flat_map(cells);
            context.out.tell(&table(["ID", "VERB", "~WHAT", ">WAITED", "ASKED AT", "NOW"], cells));
        }
    }
    if (rows.len() as u64) < total {
        note(&format!("showing the oldest {} of {total} requests", rows.len()));
    }
    Ok(())
}

/// Decodes the request if it is a well-formed write.
fn decode_write(request: &QueuedRequest) -> Option<Request> {
    if let QueuedRequest::Write(request) = request { Request::decode(request).ok() } else { None }
}

fn row_json(QueueRow { request, asked_at, place, waited_ms }: &QueueRow) -> Value {
    let mut object = match decode_write(request) {
        Some(request) => request_json(&request),
        None => {
            let (verb, what) = describe_read(request);
            let mut object = json!({ "verb": verb });
            if let Some((name, value)) = what {
                object[name] = json!(value);
            }
            object
        }
    };
    object["asked_at"] = json!(asked_at);
    object["state"] = json!(place.code());
    if let QueuePlace::Forwarded { to } = place {
        object["sent_to"] = json!(to);
    }
    object["waited_ms"] = json!(waited_ms);
    object
}

/// Returns one table row per request, or per leg of a linked transfer.
fn cells(QueueRow { request, asked_at, place, waited_ms }: &QueueRow) -> Vec<[String; 6]> {
    let (id, verb, descriptions) = match decode_write(request) {
        Some(request) => {
            (request.id.to_string(), describe::verb(request.verb()).to_owned(), describe::request(&request))
        }
        None => {
            let (verb, what) = describe_read(request);
            (String::new(), verb.to_owned(), vec![what.map(|(_, value)| value).unwrap_or_default()])
        }
    };
    let now = match place {
        QueuePlace::Waiting => "waits for a leader".to_owned(),
        QueuePlace::Forwarded { to } => format!("sent to {to}, no response yet"),
        QueuePlace::Queued if id.is_empty() => "waits for a quorum".to_owned(),
        QueuePlace::Queued => "waits for the next block".to_owned(),
        QueuePlace::InBlock => "in a block that waits for a quorum".to_owned(),
    };
    let waited = format!("{}.{} s", waited_ms / 1_000, waited_ms % 1_000 / 100);
    let mut first = Some([id, verb, waited, asked_at.clone(), now]);
    let line = |what| {
        let [id, verb, waited, asked_at, now] = first.take().unwrap_or_default();
        [id, verb, what, waited, asked_at, now]
    };
    descriptions.into_iter().map(line).collect()
}

/// Returns a read's verb, and the name and value of its subject.
fn describe_read(request: &QueuedRequest) -> (&'static str, Option<(&'static str, String)>) {
    match request {
        QueuedRequest::Read(StateQuery::Account { account, .. }) => ("balance", Some(("account", account.clone()))),
        QueuedRequest::Read(StateQuery::Get(key)) => ("get", Some(("key", get::shown(key)))),
        QueuedRequest::Read(StateQuery::Keys { prefix, .. }) => ("get --list", Some(("prefix", get::shown(prefix)))),
        QueuedRequest::Read(_) => ("read", None),
        QueuedRequest::Status => ("status", None),
        QueuedRequest::Lead(node) => ("lead", Some(("node", node.clone()))),
        QueuedRequest::Write(_) => ("?", None),
    }
}

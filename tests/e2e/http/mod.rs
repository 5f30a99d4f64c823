//! The HTTP API ignores no input, explains refusals, is safe to retry, and streams events without gaps.

mod access_log;
mod balancer;
mod blinding;
mod chain_export;
mod cluster_tokens;
mod controls;
mod deployment;
mod description;
mod disclosure;
mod doubts;
mod events;
mod gateway;
mod headers;
mod hold_events;
mod input;
mod leader;
mod limits;
mod lookups;
mod mistakes;
mod payees;
mod random_ledgers;
mod readiness;
mod receipts;
mod refusals;
mod reports;
mod retries;
mod round_trips;
mod spend;
mod streaming;
mod stuck_events;
mod time_zone;
mod token_commands;
mod tokens_file;
mod totals;
mod transactions;
mod turnover;
mod unknown_input;
mod wallets;

use std::io::{Read, Write};

use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::gateway::{Answer, Gateway};
use serde_json::{Value, json};

/// A cluster, its gateway, and a token that may do everything.
struct Api {
    cluster: Cluster,
    gateway: Gateway,
    token: String,
}

impl Api {
    async fn start(plan: Plan) -> Self {
        let cluster = Cluster::start(plan).await.unwrap();
        let gateway = Gateway::start(&cluster).await.unwrap();
        let token = gateway.token(&["add", "app", "--role", "pay,cash,operate"]).unwrap();
        Self { cluster, gateway, token }
    }

    /// A cluster at feature level 3.
    async fn upgraded(plan: Plan) -> Self {
        Self::start(Plan { level: 3, ..plan }).await
    }

    /// `a0` and `a2` hold EUR, `a1` and `a3` USD.
    async fn with_assets() -> Self {
        Self::start(Plan { assets: &["EUR", "USD"], ..Plan::new(1) }).await
    }

    fn get(&self, path: &str) -> Answer {
        self.get_as(&self.token, path)
    }

    fn get_as(&self, token: &str, path: &str) -> Answer {
        self.gateway.ask(token, &format!("GET {path}"), &[], None).unwrap()
    }

    /// `arguments` are those of `token add`, separated by spaces.
    fn add_token(&self, arguments: &str) -> String {
        self.gateway.token(&["add"].into_iter().chain(arguments.split(' ')).collect::<Vec<_>>()).unwrap()
    }

    fn post(&self, path: &str, id: &str, body: &Value) -> Answer {
        self.gateway.write(&self.token, path, id, body).unwrap()
    }

    #[track_caller]
    fn commit(&self, path: &str, id: &str, body: &Value) -> Value {
        let response = self.post(path, id, body);
        assert_eq!(response.status, 201, "{path} {id}: {}", response.text);
        response.json
    }

    /// The status of a write, with the code if it is a problem.
    fn outcome(&self, token: &str, path: &str, id: &str, body: &Value) -> String {
        let response = self.gateway.write(token, path, id, body).unwrap();
        format!("{} {}", response.status, response.code()).trim_end().to_owned()
    }

    /// The events up to now, and the cursor after them.
    fn poll(&self, token: &str, query: &str, cursor: Option<&str>) -> (Vec<Value>, String) {
        let mut stream = self.gateway.connect().unwrap();
        let mut text = String::new();
        let cursor = cursor.map(|cursor| format!("last-event-id: {cursor}\r\n")).unwrap_or_default();
        let headers = format!("authorization: Bearer {token}\r\nevent-stream-version: 2\r\n{cursor}");
        write!(stream, "GET /v1/events?follow=false&{query} HTTP/1.0\r\n{headers}\r\n").unwrap();
        stream.read_to_string(&mut text).unwrap();
        let (events, end) = text.rsplit_once("\nid: ").unwrap();
        let (cursor, end) = end.split_once('\n').unwrap();
        assert_eq!(end, format!("event: caught_up\ndata: {{\"height\":{}}}\n\n", self.height()));
        // The first is `ready`.
        let events = events.lines().filter_map(|line| line.strip_prefix("data: ")).skip(1);
        (events.map(|data| data.parse().unwrap()).collect(), cursor.to_owned())
    }

    fn height(&self) -> u64 {
        self.get("/v1/status").json["height"].as_u64().unwrap()
    }
}

fn transfer(from: &str, to: &str, amount: &str) -> Value {
    json!({ "from": from, "to": to, "amount": amount })
}

fn hold(from: &str, to: &str, amount: &str) -> Value {
    json!({ "from": from, "to": to, "amount": amount, "expires_in_s": 3_600 })
}

fn linked(legs: &[(&str, &str, &str)]) -> Value {
    json!({ "transfers": legs.iter().map(|(from, to, amount)| transfer(from, to, amount)).collect::<Vec<_>>() })
}

fn with(mut body: Value, field: &str, value: &str) -> Value {
    body[field] = json!(value);
    body
}

fn op(name: &str, fields: Value) -> Value {
    with(fields, "op", name)
}

fn steps(steps: impl Into<Vec<Value>>) -> Value {
    json!({ "steps": steps.into() })
}

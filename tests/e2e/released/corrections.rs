//! Wrong results that a release recorded, and their exact replacements. The fixtures themselves never change.

use std::path::Path;

use serde_json::{Value, json};

/// Corrects the released response to a request of `answers.jsonl`. CSV has been parsed into rows.
pub fn correct(fixture: &Path, request: &Value, released: &mut Value) {
    remove_warnings(released);
    if request[0] == "find" && request[1] == "order" {
        add_refund_of_order(released);
    }
    if request[0] == "upgrade" {
        remove_old_clients(released);
    }
    if fixture.parent().is_some_and(|release| release.ends_with("0.3.0")) {
        add_inherited_metadata(request, released);
    }
    if fixture.ends_with("0.4.0/raft") || fixture.ends_with("0.4.0/paxos") {
        add_declined_steps(request, released);
    }
    if fixture.ends_with("0.6.0/raft") || fixture.ends_with("0.6.0/paxos") {
        move_to_local_day(released);
    }
}

/// Applies the changelog's upgrade steps to a recorded request that is refused or means less as it stands. Its answer
/// must stay the same, and so must the heights of all later ones.
pub fn upgrade(case: &mut Value) {
    if let Some(body) = case.get_mut("body") {
        upgrade_body(body);
    }
    // A prefix now ends at a separator, unless it has a star.
    let answer = if let Some(request) = case["http"].as_str().filter(|request| request.contains("?prefix=s&")) {
        case["http"] = json!(request.replace("?prefix=s&", "?prefix=s*&"));
        "/answer/body/prefix"
    } else if case["bankctl"][1] == "s" {
        case["bankctl"][1] = json!("s*");
        "/answer/output/0/prefix"
    } else {
        return;
    };
    if let Some(prefix) = case.pointer_mut(answer) {
        *prefix = json!("s*");
    }
}

fn upgrade_body(body: &mut Value) {
    if body["amount"].is_number() {
        body["amount"] = json!(body["amount"].to_string());
    }
    for step in body.get_mut("steps").and_then(Value::as_array_mut).into_iter().flatten() {
        if step["op"] == "draw" && step.get("amount").is_none() {
            step["op"] = json!("sweep");
        }
    }
}

/// Before 0.10.0, `find` did not match the id of the payment that a refund names.
fn add_refund_of_order(released: &mut Value) {
    let payments = released["output"][0]["payments"].as_array_mut().expect("a search has payments");
    if payments.iter().all(|payment| payment["id"] != "refund-1") {
        payments.push(json!({ "id": "refund-1", "from": "shop", "to": "alice", "amount": "30.00" }));
    }
}

/// Since 0.10.0, no program of another release can be connected.
fn remove_old_clients(released: &mut Value) {
    let members = released.pointer_mut("/output/0/members").and_then(Value::as_array_mut);
    for member in members.into_iter().flatten().filter_map(Value::as_object_mut) {
        member.remove("old_clients");
    }
}

/// 0.6.0 listed what moves no money on the day in UTC. Its fixture's zone is in the west.
fn move_to_local_day(released: &mut Value) {
    let is_unmoved = released["outcome"].as_str().is_some_and(|outcome| outcome != "committed")
        || released["change"] == "0.00"
        || ["pending", "attest"].iter().any(|verb| released["verb"] == *verb);
    if is_unmoved && released["date"] == "2100-01-01" {
        released["date"] = json!("2099-12-31");
    }
    match released {
        Value::Array(items) => {
            for item in items {
                move_to_local_day(item);
            }
        }
        Value::Object(fields) => {
            for field in fields.values_mut() {
                move_to_local_day(field);
            }
        }
        _ => {}
    }
}

/// In 0.4.0, a declined adjustment and a declined refund were missing from their accounts' histories.
fn add_declined_steps(request: &Value, released: &mut Value) {
    let adjustment = ("raise-four-eyes", "four_eyes_hold");
    let refund = ("refund-minibar-too-much", "exceeds_original");
    let missing = match (request[0].as_str(), request[1].as_str()) {
        (Some("history"), Some("bob")) => vec![("hold-four-eyes", adjustment)],
        (Some("history"), Some("cash:ada")) => vec![("refund-minibar", refund)],
        (Some("history"), Some("shop")) => vec![("stay-longer", adjustment), ("refund-minibar", refund)],
        _ => return,
    };
    let path = if request[3] == "csv" { "/output" } else { "/output/0/postings" };
    let rows = released.pointer_mut(path).and_then(Value::as_array_mut).expect("a history has rows");
    for (previous, (id, outcome)) in missing {
        let at = rows.iter().rposition(|row| row["id"] == previous).expect("the previous row is recorded");
        rows.insert(at + 1, json!({ "id": id, "outcome": outcome, "balance": rows[at]["balance"] }));
    }
    if request[2] == "--limit" {
        rows.remove(0);
        released["output"][0]["left_out"] = json!(10);
    }
}

/// In 0.3.0, the two refunds of `capture-17` did not inherit its `order=17`.
fn add_inherited_metadata(request: &Value, released: &mut Value) {
    let refunds = [("refund-fee", "fees", "seller", "4.00"), ("mixed", "seller", "buyer", "40.00")];
    if *request == json!(["find", "--meta", "order=17", "-o", "json"]) {
        let Some(payments) = released["output"][0]["payments"].as_array_mut() else { return };
        payments.extend(refunds.map(|(id, from, to, amount)| {
            json!({ "id": id, "from": from, "to": to, "amount": amount, "metadata": { "order": "17" } })
        }));
    } else if request == "GET /v1/search?meta=order:17" {
        released["body"]["examined"] = json!(4);
        let Some(hits) = released["body"]["requests"].as_array_mut() else { return };
        for (id, from, to, amount) in refunds {
            hits.insert(0, json!({ "id": id, "movements": [{ "from": from, "to": to, "amount": amount }] }));
        }
    } else if request[0] == "export" && request[2] == "csv" {
        let rows = released["output"].as_array_mut().into_iter().flatten();
        for row in rows.filter(|row| row["reverses"] == "capture-17") {
            row["metadata"] = json!(r#"{"order":"17"}"#);
        }
    }
}

/// A write that commits raises no doubt. Most recorded warnings are about the fixtures' ledger time.
fn remove_warnings(released: &mut Value) {
    match released {
        Value::Array(items) => {
            for item in items {
                remove_warnings(item);
            }
        }
        Value::Object(fields) => {
            fields.remove("warnings");
            for field in fields.values_mut() {
                remove_warnings(field);
            }
        }
        _ => {}
    }
}

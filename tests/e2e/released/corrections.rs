//! Wrong results that a release recorded, and their exact replacements. The fixtures themselves never change.

use std::path::Path;

use serde_json::{Value, json};

/// Corrects the released response to a request of `answers.jsonl`. CSV has been parsed into rows.
pub fn correct(fixture: &Path, request: &Value, released: &mut Value) {
    if fixture.parent().is_some_and(|release| release.ends_with("0.3.0")) {
        add_inherited_metadata(request, released);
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

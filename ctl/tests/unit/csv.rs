use bankctl::internals::csv::rows;
use serde_json::json;

#[test]
fn list_becomes_one_row_per_item() {
    let found = rows(&json!({ "schema": 1, "sum": "0", "accounts": [{ "account": "a", "balance": "-5" }, {}] }));
    assert_eq!((found.len(), found[0]["balance"].as_str(), found[1].len()), (2, "-5", 0));
    let found = rows(&json!({ "schema": 1, "id": "r", "duplicate": false, "by": null, "waited_ms": 7 }));
    assert_eq!(found[0].values().collect::<Vec<_>>(), ["", "false", "r", "7"]);
}

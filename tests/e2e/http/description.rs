//! `/openapi.json` is usable by generators, and its enums are complete. `tests/openapi/clients` runs the generators.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use raftbank_tests::binaries::workspace;
use raftbank_tests::cluster::Plan;
use serde_json::Value;

use super::Api;

/// Codes in the scanned sources that no route below `/v1` can return.
const NOT_OVER_HTTP: &str = "bad_form bad_relay changed file_too_large foreign_form member_running no_majority_left no_relay no_switchboard not_caught_up not_here unknown_key";

fn values(schema: &Value) -> BTreeSet<&str> {
    schema["x-extensible-enum"].as_array().unwrap().iter().map(|value| value.as_str().unwrap()).collect()
}

/// The string literals that follow a failure's kind or status, outside of tests.
fn codes_in(path: &Path, found: &mut BTreeSet<String>) {
    if ["tests", "fuzzing"].iter().any(|name| path.file_stem().is_some_and(|stem| stem == *name)) {
        return;
    }
    if path.is_dir() {
        for entry in fs::read_dir(path).unwrap() {
            codes_in(&entry.unwrap().path(), found);
        }
        return;
    }
    let source = fs::read_to_string(path).unwrap();
    let source: String = source.split("#[cfg(test)]\nmod tests {").next().unwrap().split_whitespace().collect();
    for marker in ["FailKind::", "StatusCode::", "Problem::usage(", "usage_error("] {
        for rest in source.split(marker).skip(1) {
            let rest = rest.trim_start_matches(|c: char| c.is_ascii_alphabetic() || c == '_').trim_start_matches(',');
            found.extend(rest.strip_prefix('"').and_then(|rest| rest.split('"').next()).map(str::to_owned));
        }
    }
}

#[tokio::test]
async fn operation_ids_are_unique_and_enums_are_complete() {
    let api = Api::start(Plan::new(1)).await;
    let document = api.get("/openapi.json").json;
    // `request` is a method of the base class that openapi-generator writes for TypeScript.
    let mut ids = BTreeSet::from(["request"]);
    for operation in document["paths"].as_object().unwrap().values().flat_map(|path| path.as_object().unwrap().values())
    {
        assert!(ids.insert(operation["operationId"].as_str().unwrap()), "{}", operation["operationId"]);
    }
    assert_eq!(document["paths"]["/v1/holds/{id}/void"]["post"]["requestBody"]["required"], false);

    let schemas = &document["components"]["schemas"];
    let mut codes = BTreeSet::new();
    for sources in ["gateway/src", "lib/client/src", "lib/node/src", "lib/api/src", "lib/query/src"] {
        codes_in(&workspace().join(sources), &mut codes);
    }
    assert!(codes.contains("bad_json"), "{codes:?}");
    assert!(codes.contains("lagging"), "{codes:?}");
    let listed = values(&schemas["Problem"]["properties"]["code"]);
    codes.retain(|code| !listed.contains(code.as_str()) && !NOT_OVER_HTTP.split(' ').any(|other| other == code));
    assert!(codes.is_empty(), "add {codes:?} to CODES in gateway/src/api/description.rs, or to NOT_OVER_HTTP");

    assert!(values(&schemas["OperationBody"]["properties"]["verb"]).is_superset(&["transfer", "expire"].into()));

    api.get("/v1/holds");
    api.get("/v1/requests/none");
    let metrics = api.get("/metrics").text;
    assert!(metrics.contains("verb=\"list\""), "the labels are as released");
    assert!(metrics.contains("verb=\"request\""), "the labels are as released");
}

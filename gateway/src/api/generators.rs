//! Restates the schemas for which generators of Go and Java write code that fails, some of it after the money has moved.
//!
//! `clients/typescript/scripts/build.mjs` undoes this, because TypeScript can express the precise types.

use serde_json::{Value, json};

/// Simplifies `components.schemas`.
pub fn simplify(schemas: &mut Value) {
    name_steps(schemas);
    merge_row_result(schemas);
    // With `at`, the same route responds with a `BalanceThenBody`.
    schemas["BalanceBody"]["allOf"][1]["required"] = json!(["height"]);
    let bodies = schemas.as_object_mut().into_iter().flatten();
    for (_, schema) in bodies.filter(|(name, _)| !name.ends_with("Step")) {
        allow_new_fields(schema);
    }
}

/// Makes each kind of step a schema of its own, which `op` selects.
fn name_steps(schemas: &mut Value) {
    let mut variants = schemas["NewStep"]["oneOf"].take();
    let mut mapping = json!({});
    for variant in variants.as_array_mut().expect("a step is an enum") {
        let op = variant["properties"]["op"]["enum"][0].as_str().expect("a step has an op").to_owned();
        let name = format!("{}{}Step", op[..1].to_uppercase(), &op[1..]);
        mapping[op] = json!(format!("#/components/schemas/{name}"));
        variant["title"] = json!(name);
        schemas[&name] = std::mem::replace(variant, json!({ "$ref": format!("#/components/schemas/{name}") }));
    }
    schemas["NewStep"]["oneOf"] = variants;
    schemas["NewStep"]["discriminator"] = json!({ "propertyName": "op", "mapping": mapping });
}

/// No field tells the two kinds of row apart by its value, so a lenient parser finds that both match.
fn merge_row_result(schemas: &mut Value) {
    let mut properties = schemas["Problem"]["properties"].clone();
    for name in ["id", "outcome", "warnings"] {
        properties[name] = schemas["WrittenBody"]["properties"][name].clone();
    }
    properties["duplicate"]["description"] = json!("Whether an earlier attempt already got this outcome.");
    properties["height"]["description"] = json!("The block that records the transfer or its refusal.");
    let description = schemas["RowResult"]["description"].take();
    schemas["RowResult"] =
        json!({ "type": "object", "description": description, "required": ["id"], "properties": properties });
}

/// JSON Schema allows unlisted fields by default, but generated Go rejects them unless the schema says so. The bodies
/// of requests already forbid them.
fn allow_new_fields(schema: &mut Value) {
    let is_object = schema.get("properties").is_some() || schema.get("allOf").is_some();
    if is_object && schema.get("additionalProperties").is_none() {
        schema["additionalProperties"] = json!(true);
    }
}

//! Renders an OpenAPI document as the routes and schemas of the HTTP reference.

use serde_json::Value;

const LINE_CHARS_MAX: usize = 120;
/// Longer enums are lists of error codes, which have a page of their own.
const ENUM_VALUES_MAX: usize = 20;

/// One section per tag, then the schemas.
pub fn render(document: &Value) -> String {
    let mut blocks = Vec::new();
    for tag in items(&document["tags"]) {
        let (initial, rest) = text(&tag["name"]).split_at(1);
        blocks.push(format!("## {}{rest}", initial.to_uppercase()));
        blocks.extend(paragraphs(text(&tag["description"])));
        for (path, method, operation) in operations(document) {
            if operation["tags"][0] == tag["name"] {
                blocks.extend(route(document, path, method, operation));
            }
        }
    }
    let routes = blocks.iter().filter(|block| block.starts_with("### ")).count();
    assert_eq!(routes, operations(document).count(), "every route needs one of the document's tags");

    blocks.push("## Schemas".to_owned());
    for (name, schema) in entries(&document["components"]["schemas"]) {
        blocks.push(format!("### {name}"));
        blocks.extend(paragraphs(text(&schema["description"])));
        if schema["oneOf"][0]["title"].is_string() {
            for variant in items(&schema["oneOf"]) {
                blocks.extend(paragraphs(&format!(
                    "**{}**: {}",
                    text(&variant["title"]),
                    text(&variant["description"])
                )));
                blocks.extend(table(&["field", "type", "required", "description"], fields(document, variant)));
            }
        } else if schema["oneOf"].is_array() {
            blocks.extend(paragraphs(&format!("Type: {}.", type_of(schema))));
        }
        blocks.extend(table(&["field", "type", "required", "description"], fields(document, schema)));
    }
    blocks.iter().map(|block| format!("\n{block}\n")).collect()
}

fn operations(document: &Value) -> impl Iterator<Item = (&str, &str, &Value)> {
    entries(&document["paths"])
        .flat_map(|(path, methods)| entries(methods).map(move |(method, operation)| (path, method, operation)))
}

fn route(document: &Value, path: &str, method: &str, operation: &Value) -> Vec<String> {
    let mut blocks = vec![format!("### {} {path}", method.to_uppercase())];
    let (summary, id) = (text(&operation["summary"]), text(&operation["operationId"]));
    blocks.extend(paragraphs(&format!("**{summary}** Operation id: `{id}`.")));
    blocks.extend(paragraphs(text(&operation["description"])));

    let parameters = items(&operation["parameters"]).map(|parameter| {
        vec![
            format!("`{}`", text(&parameter["name"])),
            text(&parameter["in"]).to_owned(),
            type_of(&parameter["schema"]),
            yes_or_no(parameter["required"] == true),
            text(&parameter["description"]).to_owned(),
        ]
    });
    blocks.extend(table(&["parameter", "in", "type", "required", "description"], parameters.collect()));

    let body = &operation["requestBody"];
    for (_, content) in entries(&body["content"]) {
        let optional = if body["required"] == true { "" } else { " (optional)" };
        blocks.push(format!("Request body{optional}: {}.", type_of(&content["schema"])));
        blocks.extend(table(&["field", "type", "required", "description"], fields(document, &content["schema"])));
    }

    // Errors mean the same on every route, so the introduction explains them once.
    let (successes, errors): (Vec<_>, Vec<_>) =
        entries(&operation["responses"]).partition(|(status, _)| status.starts_with('2'));
    let successes = successes.into_iter().map(|(status, response)| {
        let bodies = Vec::from_iter(entries(&response["content"]).map(|(_, content)| type_of(&content["schema"])));
        vec![status.to_owned(), bodies.join(", "), text(&response["description"]).to_owned()]
    });
    blocks.extend(table(&["status", "response body", "description"], successes.collect()));
    let errors = Vec::from_iter(errors.into_iter().map(|(status, _)| status));
    blocks.push(format!("[Errors](#errors): {}.", errors.join(", ")));
    blocks
}

/// One row per field, including those of referenced and flattened schemas.
fn fields(document: &Value, schema: &Value) -> Vec<Vec<String>> {
    if let Some(target) = schema["$ref"].as_str() {
        return fields(document, document.pointer(&target[1..]).unwrap());
    }
    let flattened = items(&schema["allOf"]).flat_map(|part| fields(document, part));
    let own = entries(&schema["properties"]).map(|(name, field)| {
        // An optional reference is a `oneOf` with `null`, and has its description on the reference.
        let description = items(&field["oneOf"]).chain([field]).find_map(|part| part["description"].as_str());
        let is_required = items(&schema["required"]).any(|required| text(required) == name);
        vec![format!("`{name}`"), type_of(field), yes_or_no(is_required), description.unwrap_or_default().to_owned()]
    });
    flattened.chain(own).collect()
}

fn type_of(schema: &Value) -> String {
    if let Some((_, name)) = text(&schema["$ref"]).rsplit_once('/') {
        return format!("[{name}](#{})", name.to_lowercase());
    }
    if schema["oneOf"].is_array() {
        let variants = items(&schema["oneOf"]).filter(|variant| variant["type"] != "null");
        return Vec::from_iter(variants.map(type_of)).join(" or ");
    }
    let values = Vec::from_iter(items(&schema["enum"]).map(|value| format!("`{}`", text(value))));
    match values.len() {
        0 => {}
        1..=ENUM_VALUES_MAX => return values.join(", "),
        _ => return "string ([codes](error-codes.md))".to_owned(),
    }
    // A nullable type is a list such as `["string", "null"]`.
    let name = schema["type"].as_str().or(schema["type"][0].as_str()).expect("the schema has a type");
    let range = |min: &str, max: &str| match (&schema[min], &schema[max]) {
        (Value::Number(min), Value::Number(max)) => format!(" ({min} to {max})"),
        _ => String::new(),
    };
    match name {
        "array" => format!("array of {}{}", type_of(&schema["items"]), range("minItems", "maxItems")),
        "object" if schema["additionalProperties"].is_object() => {
            format!("map of {}", type_of(&schema["additionalProperties"]))
        }
        _ => format!("{name}{}", range("minimum", "maximum")),
    }
}

/// `None` if there are no rows.
fn table(head: &[&str], rows: Vec<Vec<String>>) -> Option<String> {
    let line = |cells: Vec<String>| {
        let cells = cells.iter().map(|cell| cell.replace('\n', " ").replace('|', "\\|"));
        format!("\n| {} |", Vec::from_iter(cells).join(" | "))
    };
    let body: String = rows.into_iter().map(line).collect();
    (!body.is_empty()).then(|| format!("| {} |\n|{}{body}", head.join(" | "), " --- |".repeat(head.len())))
}

/// Rewraps prose to the line limit.
fn paragraphs(prose: &str) -> Vec<String> {
    let wrap = |paragraph: &str| {
        let mut lines: Vec<String> = Vec::new();
        for word in paragraph.split_whitespace() {
            match lines.last_mut() {
                Some(line) if line.len() + word.len() < LINE_CHARS_MAX => line.extend([" ", word]),
                _ => lines.push(word.to_owned()),
            }
        }
        lines.join("\n")
    };
    prose.split("\n\n").map(wrap).filter(|paragraph| !paragraph.is_empty()).collect()
}

fn yes_or_no(value: bool) -> String {
    if value { "yes" } else { "no" }.to_owned()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn entries(value: &Value) -> impl Iterator<Item = (&str, &Value)> {
    value.as_object().into_iter().flatten().map(|(key, value)| (key.as_str(), value))
}

//! Renders an OpenAPI document as the routes and schemas of the HTTP reference.
//!
//! What the document repeats is written once: the parameters and responses of a write, the errors of every route, and
//! the parameters and fields that have the same definition in several places.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

const LINE_CHARS_MAX: usize = 120;
/// A parameter or field is common if this many routes or schemas define it alike.
const COMMON_USES_MIN: usize = 2;
/// Fewer rows than this are a list, because the head of a table would outweigh them.
const TABLE_ROWS_MIN: usize = 3;

/// What the routes share, one section per tag, then the schemas of requests and of responses.
pub fn render(document: &Value) -> String {
    let shared = Shared::new(document);
    let mut blocks = shared.describe();
    for tag in items(&document["tags"]) {
        let (initial, rest) = text(&tag["name"]).split_at(1);
        blocks.push(format!("## {}{rest}", initial.to_uppercase()));
        blocks.extend(paragraphs(text(&tag["description"])));
        for (path, method, operation) in operations(document) {
            if operation["tags"][0] == tag["name"] {
                blocks.push(format!("### {} {path}", method.to_uppercase()));
                blocks.extend(shared.route(operation));
            }
        }
    }
    let routes = blocks.iter().filter(|block| block.starts_with("### ")).count();
    assert_eq!(routes, operations(document).count(), "every route needs one of the document's tags");

    let mut inputs = BTreeSet::new();
    for (_, _, operation) in operations(document) {
        collect_references(document, &operation["requestBody"], &mut inputs);
    }
    let (requests, responses): (Vec<_>, Vec<_>) =
        entries(&document["components"]["schemas"]).partition(|(name, _)| inputs.contains(name));
    blocks.extend(schemas("Request schemas", &requests));
    blocks.extend(schemas("Response schemas", &responses));
    blocks.iter().map(|block| format!("\n{block}\n")).collect()
}

/// What the routes have in common.
struct Shared<'a> {
    /// The error statuses of every route.
    errors: Vec<&'a str>,
    /// The parameters of every write.
    write_parameters: Vec<Row>,
    /// The responses of every write.
    write_responses: &'a Value,
    parameters: Common,
}

impl<'a> Shared<'a> {
    fn new(document: &'a Value) -> Self {
        let all: Vec<_> = operations(document).map(|(_, _, operation)| operation).collect();
        let (writes, others): (Vec<&Value>, Vec<&Value>) = all.iter().partition(|operation| is_write(operation));
        let mut errors: Vec<_> = error_statuses(&all[0]["responses"]).collect();
        errors.retain(|status| all.iter().all(|operation| operation["responses"].get(status).is_some()));
        let mut write_parameters = parameters(writes[0]);
        write_parameters.retain(|row| writes.iter().all(|write| parameters(write).contains(row)));
        let remaining = writes.iter().flat_map(|write| parameters(write)).filter(|row| !write_parameters.contains(row));
        let parameters = Common::new("Common parameters", remaining.chain(others.into_iter().flat_map(parameters)));
        Self { errors, write_parameters, write_responses: &writes[0]["responses"], parameters }
    }

    fn describe(&self) -> Vec<String> {
        let mut blocks = vec!["## Common parameters".to_owned()];
        blocks.extend(paragraphs(&format!(
            "Each route's summary ends with its operation id. Names in its path are required strings, and other \
             parameters are in the query unless noted. Parameters and fields are optional unless marked as required. \
             Every route can fail with {}; each names its other [errors](#errors). Routes refer to these parameters \
             by name:",
            self.errors.join(", ")
        )));
        blocks.extend(definitions("parameter", &self.parameters.rows));
        blocks.push("## Writes".to_owned());
        blocks.push("A route that is marked as a write has these parameters and responses.".to_owned());
        blocks.extend(definitions("parameter", &self.write_parameters));
        blocks.extend(self.responses(self.write_responses));
        blocks
    }

    fn route(&self, operation: &Value) -> Vec<String> {
        let summary = text(&operation["summary"]);
        let id = text(&operation["operationId"]);
        let mut opening = format!("**{}** (`{id}`).", summary.trim_end_matches('.'));
        let mut own = parameters(operation);
        let mut responses = self.responses(&operation["responses"]);
        let is_write = is_write(operation);
        if is_write {
            assert_eq!(responses, self.responses(self.write_responses), "{id} responds unlike the other writes");
            responses.clear();
            own.retain(|row| !self.write_parameters.contains(row));
            opening.push_str(" A [write](#writes).");
        }
        let body = &operation["requestBody"];
        for (_, content) in entries(&body["content"]) {
            let optional = if body["required"] == true { "" } else { " (optional)" };
            opening.push_str(&format!(" Body{optional}: {}.", type_of(&content["schema"])));
        }
        let mut blocks = paragraphs(&opening);
        blocks.extend(paragraphs(text(&operation["description"])));
        blocks.extend(self.parameters.list("parameter", own));
        blocks.extend(responses);
        blocks
    }

    /// The successful responses, and the errors that not every route has.
    fn responses(&self, responses: &Value) -> Vec<String> {
        let mut sentences = Vec::new();
        for (status, response) in entries(responses).filter(|(status, _)| status.starts_with('2')) {
            let bodies = entries(&response["content"]).map(|(media_type, content)| match &content["schema"] {
                schema if schema["type"] == "string" => format!("`{media_type}`"),
                schema => type_of(schema),
            });
            let bodies = bodies.collect::<Vec<_>>().join(" or ");
            sentences.push(format!("Response {status}, {bodies}: {}", text(&response["description"])));
        }
        let errors: Vec<_> = error_statuses(responses).filter(|status| !self.errors.contains(status)).collect();
        if !errors.is_empty() {
            sentences.push(format!("Other errors: {}.", errors.join(", ")));
        }
        paragraphs(&sentences.join(" "))
    }
}

/// A parameter or a field.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Row {
    name: String,
    kind: String,
    description: String,
    is_required: bool,
}

impl Row {
    /// The row without what may differ between its uses.
    fn definition(&self) -> Self {
        Self { is_required: false, ..self.clone() }
    }
}

/// Definitions that one section gives and others refer to by name.
struct Common {
    heading: &'static str,
    rows: Vec<Row>,
}

impl Common {
    /// Takes the most frequent definition of each name, if it is frequent enough.
    fn new(heading: &'static str, all: impl Iterator<Item = Row>) -> Self {
        let mut uses = BTreeMap::<Row, usize>::new();
        for row in all {
            *uses.entry(row.definition()).or_default() += 1;
        }
        let mut frequent: Vec<_> = uses.into_iter().filter(|(_, count)| *count >= COMMON_USES_MIN).collect();
        frequent.sort_by(|(a, a_count), (b, b_count)| a.name.cmp(&b.name).then(b_count.cmp(a_count)));
        frequent.dedup_by(|(a, _), (b, _)| a.name == b.name);
        Self { heading, rows: frequent.into_iter().map(|(row, _)| row).collect() }
    }

    /// The names of the rows that are common, then the other rows.
    fn list(&self, noun: &str, rows: Vec<Row>) -> Vec<String> {
        let (common, own): (Vec<_>, Vec<_>) = rows.into_iter().partition(|row| self.rows.contains(&row.definition()));
        let names = |is_required: bool| {
            let rows = common.iter().filter(|row| row.is_required == is_required);
            rows.map(|row| format!("`{}`", row.name)).collect::<Vec<_>>().join(", ")
        };
        let names = match (names(true), names(false)) {
            (required, optional) if required.is_empty() => optional,
            (required, optional) if optional.is_empty() => format!("{required} (required)"),
            (required, optional) => format!("{required} (required); {optional} (optional)"),
        };
        let anchor = self.heading.to_lowercase().replace(' ', "-");
        let reference = (!common.is_empty()).then(|| wrap(&format!("[Common {noun}s](#{anchor}): {names}."), ""));
        reference.into_iter().chain(definitions(noun, &own)).collect()
    }
}

/// A section of schemas, which begins with their common fields.
fn schemas(heading: &'static str, schemas: &[(&str, &Value)]) -> Vec<String> {
    let common = Common::new(heading, schemas.iter().flat_map(|(_, schema)| fields(schema)));
    let mut blocks =
        vec![format!("## {heading}"), "The schemas below refer to these common fields by name:".to_owned()];
    blocks.extend(definitions("field", &common.rows));
    for (name, schema) in schemas {
        blocks.push(format!("### {name}"));
        let mut description = text(&schema["description"]).to_owned();
        for base in items(&schema["allOf"]).filter(|part| part["$ref"].is_string()) {
            description.push_str(&format!(" Extends {}.", type_of(base)));
        }
        blocks.extend(paragraphs(&description));
        if schema["oneOf"].is_array() || schema["type"] == "array" {
            blocks.extend(paragraphs(&format!("Type: {}.", type_of(schema))));
        }
        blocks.extend(common.list("field", fields(schema)));
    }
    blocks
}

fn operations(document: &Value) -> impl Iterator<Item = (&str, &str, &Value)> {
    entries(&document["paths"])
        .flat_map(|(path, methods)| entries(methods).map(move |(method, operation)| (path, method, operation)))
}

fn is_write(operation: &Value) -> bool {
    items(&operation["parameters"]).any(|parameter| parameter["name"] == "idempotency-key")
}

fn error_statuses(responses: &Value) -> impl Iterator<Item = &str> {
    entries(responses).map(|(status, _)| status).filter(|status| !status.starts_with('2'))
}

/// Adds the names of the schemas that `value` refers to, directly or through others.
fn collect_references<'a>(document: &'a Value, value: &'a Value, names: &mut BTreeSet<&'a str>) {
    if let Some((_, name)) = text(&value["$ref"]).rsplit_once('/')
        && names.insert(name)
    {
        collect_references(document, &document["components"]["schemas"][name], names);
    }
    for child in items(value).chain(entries(value).map(|(_, child)| child)) {
        collect_references(document, child, names);
    }
}

/// The parameters of a route, without the names in its path.
fn parameters(operation: &Value) -> Vec<Row> {
    let is_name = |parameter: &Value| parameter["in"] == "path" && parameter["schema"]["type"] == "string";
    let rows = items(&operation["parameters"]).filter(|parameter| !is_name(parameter)).map(|parameter| Row {
        name: text(&parameter["name"]).to_owned(),
        kind: match text(&parameter["in"]) {
            "query" => type_of(&parameter["schema"]),
            place => format!("{} in {place}", type_of(&parameter["schema"])),
        },
        description: text(&parameter["description"]).to_owned(),
        is_required: parameter["required"] == true,
    });
    rows.collect()
}

/// The fields of a schema, without those of the schemas that it extends.
fn fields(schema: &Value) -> Vec<Row> {
    let own = entries(&schema["properties"]).map(|(name, field)| {
        // An optional reference is a `oneOf` with `null`, and has its description on the reference.
        let description = items(&field["oneOf"]).chain([field]).find_map(|part| part["description"].as_str());
        Row {
            name: name.to_owned(),
            kind: type_of(field),
            description: description.unwrap_or_default().to_owned(),
            is_required: items(&schema["required"]).any(|required| text(required) == name),
        }
    });
    items(&schema["allOf"]).flat_map(fields).chain(own).collect()
}

fn type_of(schema: &Value) -> String {
    if let Some((_, name)) = text(&schema["$ref"]).rsplit_once('/') {
        return format!("[{name}](#{})", name.to_lowercase());
    }
    if schema["oneOf"].is_array() {
        let variants = items(&schema["oneOf"]).filter(|variant| variant["type"] != "null");
        return variants.map(type_of).collect::<Vec<_>>().join(" or ");
    }
    let values = items(&schema["enum"]).chain(items(&schema["x-extensible-enum"]));
    let values: Vec<_> = values.map(|value| format!("`{}`", text(value))).collect();
    // Error codes have a page of their own, and other values are often in the description.
    if values.iter().any(|value| value == "`insufficient_funds`") {
        return "string ([codes](error-codes.md))".to_owned();
    }
    if !values.iter().all(|value| text(&schema["description"]).contains(value)) {
        return values.join(", ");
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

/// A table or a list; `None` if there are no rows.
fn definitions(noun: &str, rows: &[Row]) -> Option<String> {
    let is_table = rows.len() >= TABLE_ROWS_MIN;
    let lines = rows.iter().map(|Row { name, kind, description, is_required }| {
        let required = if *is_required { ", required" } else { "" };
        if is_table {
            format!("| `{name}` | {kind}{required} | {} |", description.replace('\n', " ").replace('|', "\\|"))
        } else {
            wrap(&format!("- `{name}`: {kind}{required}. {description}"), "  ")
        }
    });
    let head = is_table.then(|| format!("| {noun} | type | description |\n| --- | --- | --- |"));
    (!rows.is_empty()).then(|| head.into_iter().chain(lines).collect::<Vec<_>>().join("\n"))
}

fn paragraphs(prose: &str) -> Vec<String> {
    prose.split("\n\n").map(|paragraph| wrap(paragraph, "")).filter(|paragraph| !paragraph.is_empty()).collect()
}

/// Rewraps a paragraph to the line limit, and indents all lines but the first.
fn wrap(paragraph: &str, indent: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    for word in paragraph.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.len() + word.len() < LINE_CHARS_MAX => line.extend([" ", word]),
            Some(_) => lines.push(format!("{indent}{word}")),
            None => lines.push(word.to_owned()),
        }
    }
    lines.join("\n")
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

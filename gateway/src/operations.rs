//! Finds the OpenAPI operation that a request calls: its id, and the input that it takes.
//!
//! Axum reveals the matched route only to middleware inside its router, which costs each request several allocations.

use std::collections::BTreeMap;
use std::ops::Bound::{Included, Unbounded};
use std::sync::Arc;

use axum::http::Method;
use serde_json::json;
use utoipa::openapi::{OpenApi, path};

/// The routes that serve programs but are not in the OpenAPI document, with their query parameter.
const UNDESCRIBED: [(&str, Option<&str>); 4] =
    [("/healthz", None), ("/metrics", None), ("/openapi.json", None), ("/readyz", Some("cluster"))];

/// The operations by path template and method.
#[derive(Debug)]
pub struct Operations(BTreeMap<String, Vec<(Method, Operation)>>);

/// One method of one route.
#[derive(Debug, Default)]
pub struct Operation {
    /// The value of the metrics' `verb` label. `None` outside `/v1`.
    pub id: Option<Arc<str>>,
    /// The names of its query parameters.
    pub parameters: Vec<String>,
    /// Those of them that may be repeated.
    pub repeatable: Vec<String>,
    /// Whether it takes a body.
    pub has_body: bool,
    /// Whether the header `Idempotency-Key` identifies the one request that it records.
    pub has_key: bool,
}

impl Operations {
    /// Reads them from the OpenAPI document.
    pub fn of(description: &OpenApi) -> Self {
        let mut routes = BTreeMap::new();
        for (path, item) in &description.paths.paths {
            let methods = [
                (Method::GET, &item.get),
                (Method::POST, &item.post),
                (Method::PUT, &item.put),
                (Method::PATCH, &item.patch),
                (Method::DELETE, &item.delete),
            ];
            let served = methods.into_iter().filter_map(|(method, each)| Some((method, Operation::of(each.as_ref()?))));
            routes.insert(path.clone(), served.collect());
        }
        for (path, parameter) in UNDESCRIBED {
            let parameters = Vec::from_iter(parameter.map(str::to_owned));
            routes.insert(path.to_owned(), vec![(Method::GET, Operation { parameters, ..Operation::default() })]);
        }
        Self(routes)
    }

    /// `None` for the web UI, and for a route that does not exist.
    pub fn find(&self, method: &Method, path: &str) -> Option<&Operation> {
        let method = if method == Method::HEAD { &Method::GET } else { method };
        let (_, operations) = self.route(path)?;
        operations.iter().find(|(known, _)| known == method).map(|(_, operation)| operation)
    }

    /// The template of a path, such as `/v1/accounts/{account}`.
    pub fn template(&self, path: &str) -> Option<&str> {
        self.route(path).map(|(template, _)| template.as_str())
    }

    fn route(&self, path: &str) -> Option<(&String, &Vec<(Method, Operation)>)> {
        self.0.get_key_value(path).or_else(|| {
            // No template has a parameter in its first two segments.
            let (end, _) = path.match_indices('/').nth(2)?;
            let mut candidates = self.0.range::<str, _>((Included(&path[..end]), Unbounded));
            // As in the router, a literal segment beats a parameter: letters sort before `{`.
            candidates.find(|(template, _)| matches(template, path))
        })
    }
}

impl Operation {
    fn of(described: &path::Operation) -> Self {
        let id = described.operation_id.as_deref().map(Arc::from);
        let mut operation = Self { id, has_body: described.request_body.is_some(), ..Self::default() };
        for parameter in described.parameters.iter().flatten() {
            // JSON is much easier to inspect than utoipa's types.
            let parameter = json!(parameter);
            let name = parameter["name"].as_str().unwrap_or_default();
            operation.has_key |= name == crate::api::input::KEY;
            if parameter["in"] == "query" {
                operation.parameters.push(name.to_owned());
                if parameter["schema"].get("items").is_some() {
                    operation.repeatable.push(name.to_owned());
                }
            }
        }
        operation
    }
}

fn matches(mut template: &str, mut path: &str) -> bool {
    while let Some((literal, parameter)) = template.split_once('{') {
        let Some(rest) = path.strip_prefix(literal).filter(|rest| !rest.is_empty()) else { return false };
        path = rest.trim_start_matches(|c| c != '/');
        template = parameter.trim_start_matches(|c| c != '/');
    }
    template == path
}

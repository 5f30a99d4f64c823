//! Finds the operation id of a request, which is the value of the `verb` label.
//!
//! Axum reveals the matched route only to middleware inside its router, which costs each request several allocations.

use std::collections::BTreeMap;
use std::ops::Bound::{Included, Unbounded};
use std::sync::Arc;

use axum::http::Method;
use utoipa::openapi::{OpenApi, PathItem};

/// The operation ids by path template and method.
#[derive(Debug)]
pub struct OperationIds(BTreeMap<String, Verbs>);

type Verbs = Vec<(Method, Arc<str>)>;

impl OperationIds {
    /// Reads them from the OpenAPI document.
    pub fn of(description: &OpenApi) -> Self {
        let named = |item: &PathItem| {
            let verbs = [(Method::GET, &item.get), (Method::POST, &item.post)].into_iter();
            verbs.filter_map(|(method, verb)| Some((method, verb.as_ref()?.operation_id.as_deref()?.into()))).collect()
        };
        Self(description.paths.paths.iter().map(|(path, item)| (path.clone(), named(item))).collect())
    }

    /// `None` for a request that is not part of the API.
    pub fn find(&self, method: &Method, path: &str) -> Option<&Arc<str>> {
        let (_, verbs) = self.route(path)?;
        verbs.iter().find(|(known, _)| known == method).map(|(_, verb)| verb)
    }

    /// The template of a path of the API, such as `/v1/accounts/{account}`.
    pub fn template(&self, path: &str) -> Option<&str> {
        self.route(path).map(|(template, _)| template.as_str())
    }

    fn route(&self, path: &str) -> Option<(&String, &Verbs)> {
        self.0.get_key_value(path).or_else(|| {
            // No template has a parameter in its first two segments.
            let (end, _) = path.match_indices('/').nth(2)?;
            let mut candidates = self.0.range::<str, _>((Included(&path[..end]), Unbounded));
            // As in the router, a literal segment beats a parameter: letters sort before `{`.
            candidates.find(|(template, _)| matches(template, path))
        })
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

//! Finds the operation id of a request, which is the value of the `verb` label.
//!
//! Axum reveals the matched route only to middleware inside its router, which costs each request several allocations.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::http::Method;
use utoipa::openapi::{OpenApi, PathItem};

/// The operation ids by path template and method.
#[derive(Debug)]
pub struct OperationIds(BTreeMap<String, Vec<(Method, Arc<str>)>>);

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
        // As in the router, a literal segment beats a parameter: letters sort before `{`.
        let by_template = || self.0.iter().find(|(template, _)| matches(template, path)).map(|(_, verbs)| verbs);
        let verbs = self.0.get(path).or_else(by_template)?;
        verbs.iter().find(|(known, _)| known == method).map(|(_, verb)| verb)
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

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use axum::Router;
    use axum::body::{Body, to_bytes};
    use axum::extract::{MatchedPath, Request};
    use axum::routing::any;
    use tower_service::Service;

    use super::*;

    #[tokio::test]
    async fn every_path_is_attributed_to_the_route_that_axum_chooses() {
        let ids = OperationIds::of(crate::api::routes().get_openapi());
        let echo = any(async |matched: MatchedPath| matched.as_str().to_owned());
        let mut router: Router = ids.0.keys().fold(Router::new(), |router, path| router.route(path, echo.clone()));
        let words = std::collections::BTreeSet::from_iter(ids.0.keys().flat_map(|path| path.split('/')));
        let mut found = 0;
        for template in ids.0.keys() {
            for word in words.iter().filter(|word| !word.starts_with('{')).chain(&["a%2Fb", "~.", "a/b"]) {
                let segments =
                    template.split('/').map(|segment| if segment.starts_with('{') { *word } else { segment });
                let path = Vec::from_iter(segments).join("/");
                for path in [format!("{path}/"), format!("{path}x"), path] {
                    let response = router.call(Request::get(&path).body(Body::empty()).unwrap()).await.unwrap();
                    let matched = to_bytes(response.into_body(), 1 << 10).await.unwrap();
                    let verbs = ids.0.get(str::from_utf8(&matched).unwrap()).map_or(&[][..], Vec::as_slice);
                    for method in [Method::GET, Method::POST, Method::HEAD] {
                        let expected = verbs.iter().find(|(known, _)| *known == method).map(|(_, verb)| verb);
                        assert_eq!(ids.find(&method, &path), expected, "{method} {path}");
                        found += usize::from(expected.is_some());
                    }
                }
            }
        }
        assert!(found > ids.0.len());
    }
}

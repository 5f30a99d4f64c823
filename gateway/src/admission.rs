//! Refuses input that a route would ignore, before its handler runs.
//!
//! Ignoring `?amount=1` on a refund would refund everything, and ignoring `?account=` would list everyone's payments.
//! The rules come from the OpenAPI document, so they cover every route without help from its handler.

use std::borrow::Cow;
use std::sync::Arc;

use axum::body::{Body, HttpBody};
use axum::extract::{FromRequestParts, Request};
use axum::http::request::Parts;

use crate::api::input::{Key, Whole};
use crate::api::{batch, lookup};
use crate::app::App;
use crate::caller::Caller;
use crate::operations::Operation;
use crate::problem::Problem;

/// Returns the request if its handler may run.
///
/// # Errors
/// `bad_request` for a query parameter, a precondition or a body that the operation does not take.
pub async fn admit(app: &Arc<App>, operation: &Operation, request: Request) -> Result<Request, Problem> {
    let (mut parts, mut body) = request.into_parts();
    // These rare paths are boxed, so that they do not enlarge the future of every request.
    if let Err(why) = check_query(operation, &parts).and_then(|()| check_preconditions(&parts)) {
        if parts.uri.path() == batch::PATH {
            parts.extensions.insert(batch::Objection(why));
        } else if !(operation.has_key && Box::pin(is_recorded(app, &mut parts)).await?) {
            return Err(Problem::usage("bad_request", why));
        }
    }
    if !operation.has_body && !body.is_end_stream() {
        // Only reading it tells whether a chunked body is empty.
        let why = "this route takes no body; put its parameters into the query string";
        Box::pin(Whole::read(body, 0)).await.map_err(|_| Problem::usage("bad_request", why))?;
        body = Body::empty();
    }
    Ok(Request::from_parts(parts, body))
}

fn check_query(operation: &Operation, parts: &Parts) -> Result<(), String> {
    let Some(query) = parts.uri.query() else { return Ok(()) };
    let pairs: Vec<(Cow<'_, str>, Cow<'_, str>)> =
        serde_urlencoded::from_str(query).map_err(|error| format!("invalid query: {error}"))?;
    for (position, (name, value)) in pairs.iter().enumerate() {
        let is_in = |names: &[String]| names.iter().any(|known| known == name);
        if !is_in(&operation.parameters) {
            return Err(format!("this route does not take the query parameter {name:?}; {}", advice(operation)));
        }
        if value.trim().is_empty() {
            return Err(format!("the query parameter {name:?} is empty; give it a value, or leave it out"));
        }
        if !is_in(&operation.repeatable) && pairs[..position].iter().any(|(earlier, _)| earlier == name) {
            return Err(format!("the query parameter {name:?} is repeated; send it once"));
        }
    }
    Ok(())
}

fn advice(operation: &Operation) -> String {
    let taken = operation.parameters.join(", ");
    if operation.has_body {
        format!("the fields of a write go into its JSON body, and its query takes only {taken}")
    } else if taken.is_empty() {
        "it takes none".to_owned()
    } else {
        format!("it takes {taken}")
    }
}

/// A read may ignore `If-None-Match` and its like, because the caller then merely gets the whole response.
fn check_preconditions(parts: &Parts) -> Result<(), String> {
    if parts.method.is_safe() {
        return Ok(());
    }
    match parts.headers.keys().find(|name| *name == "if" || name.as_str().starts_with("if-")) {
        Some(name) => Err(format!(
            "a write cannot have the precondition {name}; remove that header, and place a hold to make sure of funds"
        )),
        None => Ok(()),
    }
}

/// Whether the write's key is already on the chain. Such a write cannot execute again, and its caller must learn the
/// outcome: told that nothing happened, it would pay a second time under a new key.
async fn is_recorded(app: &Arc<App>, parts: &mut Parts) -> Result<bool, Problem> {
    let Ok(Key(id)) = Key::from_request_parts(parts, app).await else { return Ok(false) };
    let caller = Caller::from_request_parts(parts, app).await?;
    let _turn = caller.short_read().await?;
    match lookup::found(&caller, &id).await {
        // The id of a hold also finds the transaction that placed it.
        Ok(found) => Ok(found.entry.request.id == id),
        Err(problem) if matches!(problem.status, 403 | 404) => Ok(false),
        Err(problem) => Err(problem),
    }
}

//! The ids of forms.
//!
//! An id that the ledger has refused is spent. Its successor is derived from it, so that the URL with the first id still
//! leads to the attempt that went through.

use axum::http::StatusCode;
use raftbank_client::api::codes;
use raftbank_client::ledger::{Hash, Outcome, RequestId};
use raftbank_client::{Found, request_id};
use rand::distr::{Alphanumeric, SampleString};

use crate::api::lookup::has_access;
use crate::problem::Problem;
use crate::ui::shared::session::Visitor;

/// The length of an id after its prefix.
const SUFFIX_CHARS: usize = 16;
/// The most refused attempts of one form that are followed.
const ATTEMPTS_MAX: usize = 32;

/// What the node knows of a form's attempts.
pub struct FormId {
    /// The first id that the ledger has not refused.
    pub id: RequestId,
    /// The request that was executed under it.
    pub done: Option<Found>,
    /// The refusal of the last attempt, unless a later one was executed.
    pub declined: Option<Problem>,
}

impl FormId {
    /// Follows the attempts from `first` on.
    ///
    /// # Errors
    /// No node responds, or the form has been refused too often.
    pub async fn resolve(visitor: &Visitor, first: &RequestId) -> Result<Self, Problem> {
        let mut id = first.clone();
        let mut declined = None;
        for _ in 0..ATTEMPTS_MAX {
            let found = match visitor.caller.client().local().look_up_entry(&id).await {
                Ok(found) if has_access(&visitor.caller, &id, &found).await? => found,
                Err(error) if error.code != codes::UNKNOWN_REQUEST => return Err(error.into()),
                // The visitor must not learn the outcome of a foreign request. Submitting the form gets `id_reused`.
                _ => return Ok(Self { id, done: None, declined }),
            };
            let Outcome::Refused(why) = found.entry.outcome else {
                return Ok(Self { id, done: Some(found), declined: None });
            };
            let detail = format!("request {id} was declined: {why}");
            declined = Some(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, why.code(), detail));
            id = derived_id(visitor, &id)?;
        }
        Err(Problem::usage("bad_form", "this form has been declined too often; start a new one"))
    }
}

/// A random id that the visitor may use.
pub fn fresh_id(visitor: &Visitor) -> String {
    with_prefix(visitor, &Alphanumeric.sample_string(&mut rand::rng(), SUFFIX_CHARS))
}

/// An id that is always the same for this token and `seed`. Nobody else can predict it and use it first.
pub fn derived_id(visitor: &Visitor, seed: &RequestId) -> Result<RequestId, Problem> {
    let hash = Hash::of(&[b"raftbank/form/1\n", visitor.guard.as_bytes(), seed.as_str().as_bytes()]);
    Ok(request_id(&with_prefix(visitor, &hash.to_string()[..SUFFIX_CHARS]))?)
}

fn with_prefix(visitor: &Visitor, suffix: &str) -> String {
    let prefix = visitor.caller.token.ids.as_ref().map_or("web-", RequestId::as_str);
    // Most prefixes leave room for the whole suffix.
    format!("{prefix}{suffix}").chars().take(RequestId::BYTES_MAX).collect()
}

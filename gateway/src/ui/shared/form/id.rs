//! Idempotency keys for the forms that move money.
//!
//! After Back or a reload, a browser fetches the page again. A form that got a new key then would pay twice, so its key follows
//! from the page's URL. A key that the ledger has refused is spent; its successor is derived from it, so that the same URL still
//! leads to the attempt that went through.

use raftbank_client::api::codes;
use raftbank_client::ledger::{Hash, Outcome, RequestId};
use rand::distr::{Alphanumeric, SampleString};

use super::session::Visitor;
use crate::api::lookup::has_access;
use crate::problem::Problem;

/// The length of a key after its prefix.
const SUFFIX_CHARS: usize = 16;
/// The most refused attempts of one form that are followed.
const ATTEMPTS_MAX: usize = 32;

/// The key of a form.
pub struct FormId {
    pub id: String,
    /// A request with this key has been executed.
    pub is_done: bool,
}

impl FormId {
    /// The first key, from `first` on, that the ledger has not refused.
    pub async fn resolve(visitor: &Visitor, first: &str) -> Self {
        let mut id = first.to_owned();
        for _ in 0..ATTEMPTS_MAX {
            let Ok(parsed) = RequestId::parse(&id) else { break };
            // If no node responds, or it lags, the same key is still safe to send.
            let Ok(found) = visitor.caller.client().local_entry(&parsed).await else { break };
            // The visitor must not learn the outcome of a foreign request. Submitting the form gets `id_reused`.
            if !has_access(&visitor.caller, &parsed, &found).await.unwrap_or(false) {
                break;
            }
            if found.entry.outcome == Outcome::Committed {
                return Self { id, is_done: true };
            }
            id = derived_id(visitor, &id);
        }
        Self { id, is_done: false }
    }
}

/// A random key that the visitor may use.
pub fn fresh_id(visitor: &Visitor) -> String {
    with_prefix(visitor, &Alphanumeric.sample_string(&mut rand::rng(), SUFFIX_CHARS))
}

/// The key of a form after a failed attempt. A recorded key is spent. Any other is kept, because its request may be in
/// flight.
pub fn id_after(visitor: &Visitor, id: &str, problem: &Problem) -> String {
    if problem.height.is_some() || problem.code == codes::ID_REUSED { derived_id(visitor, id) } else { id.to_owned() }
}

/// A key that is always the same for this token and `seed`. Nobody else can predict it and use it first.
fn derived_id(visitor: &Visitor, seed: &str) -> String {
    let hash = Hash::of(&[b"raftbank/form/1\n", visitor.guard.as_bytes(), seed.as_bytes()]);
    with_prefix(visitor, &hash.to_string()[..SUFFIX_CHARS])
}

fn with_prefix(visitor: &Visitor, suffix: &str) -> String {
    let prefix = visitor.caller.token.ids.as_ref().map_or("web-", RequestId::as_str);
    // Most prefixes leave room for the whole suffix.
    format!("{prefix}{suffix}").chars().take(RequestId::BYTES_MAX).collect()
}

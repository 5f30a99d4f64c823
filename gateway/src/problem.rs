//! Error responses: `application/problem+json` (RFC 9457) with `bankctl`'s codes.

use axum::http::header::{CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use raftbank_client::api::settings::SETTING_EXISTS;
use raftbank_client::api::{FailKind, WriteOutcome, Written, codes};
use raftbank_client::text::without_step_label;
use raftbank_client::{ApiError, Culprit};
use serde::Serialize;
use utoipa::ToSchema;

use crate::rights::Denied;

/// An error or a refusal, as RFC 9457 problem details.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct Problem {
    /// The HTTP status code.
    #[schema(minimum = 400, maximum = 599)]
    pub status: u16,
    /// The reason phrase of the status.
    pub title: &'static str,
    /// Machine-readable error code. Later versions may add codes, so fall back on `status`.
    pub code: String,
    /// Human-readable cause and remedy. The wording may change.
    pub detail: String,
    /// The idempotency key of the write.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// Height of the block that records the refusal. If present, the outcome for this key is final.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub height: Option<u64>,
    /// Zero-based index of the request in that block.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub index: Option<u32>,
    /// True if this is a retry of a request that was already refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duplicate: Option<bool>,
    /// Zero-based index of the leg at fault in a linked transfer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leg: Option<usize>,
    /// Zero-based index of the step at fault in a transaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step: Option<usize>,
    /// True if this is the response to a dry run: nothing was recorded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dry_run: Option<bool>,
    /// The account at fault.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// With `batch_too_large`: the most transfers that this gateway takes in one batch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transfers_max: Option<u32>,
}

/// Longest `detail`, in characters. Messages quote the caller's input, which can be megabytes.
const DETAIL_CHARS_MAX: usize = 600;
/// Longest `id`. A valid one is shorter; an invalid one in a batch is still recognisable.
const ID_CHARS_MAX: usize = 100;

/// The content type of problems.
pub const PROBLEM_JSON: &str = "application/problem+json";

impl Problem {
    /// Creates a problem, shortening an overlong `detail`.
    pub fn new(status: StatusCode, code: &str, detail: impl Into<String>) -> Self {
        let title = status.canonical_reason().unwrap_or_default();
        let code = code.to_owned();
        let detail = shortened(detail.into(), DETAIL_CHARS_MAX);
        Self {
            status: status.as_u16(),
            title,
            code,
            detail,
            id: None,
            height: None,
            index: None,
            duplicate: None,
            leg: None,
            step: None,
            dry_run: None,
            account: None,
            transfers_max: None,
        }
    }

    /// A 400 for an invalid request.
    pub fn usage(code: &str, detail: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, code, detail)
    }

    /// Adds the id of the write.
    #[must_use]
    pub fn of(self, id: &str) -> Self {
        Self { id: Some(shortened(id.to_owned(), ID_CHARS_MAX)), ..self }
    }

    /// Adds the leg or step and the account at fault.
    #[must_use]
    pub fn blaming(self, culprit: &Culprit) -> Self {
        let account = culprit.account.as_ref().map(ToString::to_string).or(self.account);
        // Programs print the detail of a single payment as it is, so there only the field names the account.
        let detail = if culprit.leg.or(culprit.step).is_some() { culprit.describe(&self.detail) } else { self.detail };
        Self { detail, leg: culprit.leg, step: culprit.step, account, ..self }
    }

    /// Adds the leg of a linked transfer.
    #[must_use]
    pub fn in_leg(self, leg: usize) -> Self {
        self.blaming(&Culprit { leg: Some(leg), account: None, step: None })
    }

    /// Adds the step of a transaction.
    #[must_use]
    pub fn in_step(self, step: usize) -> Self {
        self.blaming(&Culprit { leg: None, account: None, step: Some(step) })
    }

    /// Undoes [`Problem::in_step`].
    #[must_use]
    pub fn without_step(self) -> Self {
        let Some(step) = self.step else { return self };
        Self { detail: without_step_label(&self.detail, step), step: None, ..self }
    }

    /// Marks it as the response to a dry run. It keeps its position, which marks an outcome as final, only if the id is
    /// already recorded.
    #[must_use]
    pub fn of_dry_run(self) -> Self {
        let is_recorded = self.duplicate == Some(true);
        if is_recorded {
            Self { dry_run: Some(true), ..self }
        } else {
            Self { height: None, index: None, dry_run: Some(true), ..self }
        }
    }

    /// A refusal that is recorded in the chain.
    pub fn refused(code: &str, message: &str, written: &Written) -> Self {
        let Written { height, index, duplicate, .. } = *written;
        let height = Some(height);
        let index = Some(index);
        let duplicate = Some(duplicate);
        Self { height, index, duplicate, ..Self::new(of_refusal(code), code, message) }
    }

    /// Checks that a write committed.
    ///
    /// # Errors
    /// The refusal.
    pub fn unless_committed(written: &Written) -> Result<(), Self> {
        match &written.outcome {
            WriteOutcome::Committed => Ok(()),
            WriteOutcome::Refused { code, message } => Err(Self::refused(code, message, written)),
        }
    }

    /// Turns a failed lookup into a 404. It is no refusal, because nothing was recorded.
    #[must_use]
    pub fn of_lookup(self) -> Self {
        if self.status == 422
            && (self.code.starts_with("unknown_") || matches!(&*self.code, codes::NOT_REVERSIBLE | codes::NO_MOVEMENTS))
        {
            return Self { status: 404, title: "Not Found", ..self };
        }
        self
    }
}

/// Cuts out the middle: a parser's message ends with what it expected, and where.
fn shortened(text: String, chars_max: usize) -> String {
    let count = text.chars().count();
    if count <= chars_max {
        return text;
    }
    let kept = chars_max / 2 - 1;
    text.chars().take(kept).chain(['…']).chain(text.chars().skip(count - kept)).collect()
}

fn of_refusal(code: &str) -> StatusCode {
    if code == codes::ID_REUSED { StatusCode::CONFLICT } else { StatusCode::UNPROCESSABLE_ENTITY }
}

impl From<ApiError> for Problem {
    fn from(ApiError { kind, code, message, .. }: ApiError) -> Self {
        let status = match kind {
            // The only condition of the gateway's writes is that their secret is not revoked.
            FailKind::Refused if code == SETTING_EXISTS => return Denied::Revoked.into(),
            FailKind::Unknown if code == SETTING_EXISTS => {
                let why = "your token was revoked while the request was in flight, and an earlier attempt may have \
                           committed; look its id up with a valid token";
                return Self::new(StatusCode::GATEWAY_TIMEOUT, "outcome_unknown", why);
            }
            FailKind::Usage => StatusCode::BAD_REQUEST,
            // This is about the gateway's permissions at the node, which no client can change.
            FailKind::Refused if code == codes::NOT_PERMITTED => {
                tracing::error!(
                    "the node rejected the gateway: {message}. Add the gateway's user to node.gateways \
                     in the node's configuration"
                );
                StatusCode::SERVICE_UNAVAILABLE
            }
            // Only a read names a block, so this is never the ledger's refusal.
            FailKind::Refused if code == codes::UNKNOWN_BLOCK => StatusCode::NOT_FOUND,
            FailKind::Refused => of_refusal(&code),
            FailKind::NotExecuted => StatusCode::SERVICE_UNAVAILABLE,
            FailKind::Unknown => StatusCode::GATEWAY_TIMEOUT,
            FailKind::Corruption | FailKind::Internal => {
                tracing::error!("{code}: {message}");
                StatusCode::INTERNAL_SERVER_ERROR
            }
        };
        Self::new(status, &code, message)
    }
}

impl From<Denied> for Problem {
    fn from(denied: Denied) -> Self {
        let status = if denied == Denied::Revoked { StatusCode::UNAUTHORIZED } else { StatusCode::FORBIDDEN };
        Self::new(status, denied.code(), denied.to_string())
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let body = serde_json::to_vec(&self).unwrap_or_default();
        let mut response = (status, [(CONTENT_TYPE, PROBLEM_JSON)], body).into_response();
        if status == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        if matches!(status, StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS) {
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1"));
        }
        // For a browser, the web UI draws it as a page.
        response.extensions_mut().insert(self);
        response
    }
}

#[cfg(test)]
mod tests {
    use raftbank_client::ApiError;
    use raftbank_client::api::FailKind;

    use super::Problem;

    #[test]
    fn failure_kinds_map_to_statuses() {
        for (kind, code, status, lookup) in [
            (FailKind::Usage, "bad_range", 400, 400),
            (FailKind::Refused, "insufficient_funds", 422, 422),
            (FailKind::Refused, "id_reused", 409, 409),
            (FailKind::Refused, "unknown_account", 422, 404),
            (FailKind::Refused, "unknown_block", 404, 404),
            (FailKind::NotExecuted, "no_leader", 503, 503),
            (FailKind::Unknown, "outcome_unknown", 504, 504),
            (FailKind::Corruption, "bad_block", 500, 500),
        ] {
            let problem = Problem::from(ApiError::new(kind, code, "why"));
            assert_eq!((problem.status, problem.clone().of_lookup().status), (status, lookup), "{code}");
        }
    }
}

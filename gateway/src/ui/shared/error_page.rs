//! Errors as HTML.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::{Markup, html};
use raftbank_client::ApiError;
use raftbank_client::text::visible;

use super::document::bare;
use crate::problem::Problem;

/// An error banner.
pub fn alert(what: &str) -> Markup {
    // The style sheet capitalises a banner's first letter, even inside the quotes around a user's input.
    html! { p.says.bad.verbatim[what.starts_with('"')] role="alert" { (visible(what)) } }
}

/// A problem, with advice for a browser. The node's own advice in an outage is about `bankctl`.
pub fn problem_alert(problem: &Problem) -> Markup {
    match problem.code() {
        StatusCode::GATEWAY_TIMEOUT => alert(
            "The cluster did not confirm this in time, so it may or may not have been executed. Reload this page to send \
             the same request again: it is executed at most once.",
        ),
        StatusCode::SERVICE_UNAVAILABLE => html! {
            (alert("The ledger is unavailable right now. Reload this page in a moment to try again."))
            p.faint { "For the operator: " (visible(&problem.detail)) }
        },
        _ => match &problem.account {
            Some(account) if problem.status == 422 && problem.leg.or(problem.step).is_none() => {
                alert(&format!("{}: {account}", problem.detail))
            }
            _ => alert(&problem.detail),
        },
    }
}

/// A problem that is rendered as a page instead of as JSON.
pub struct ErrorPage(pub Problem);

impl<E: Into<Problem>> From<E> for ErrorPage {
    fn from(error: E) -> Self {
        Self(error.into())
    }
}

impl ErrorPage {
    /// For a failed lookup, where an unknown name means 404.
    pub fn of_lookup(error: ApiError) -> Self {
        Self(Problem::from(error).of_lookup())
    }
}

impl IntoResponse for ErrorPage {
    fn into_response(self) -> Response {
        let body = html! { (problem_alert(&self.0)) p { a href="/" { "Back to the overview" } } };
        (self.0.code(), bare(self.0.title, &body)).into_response()
    }
}

impl Problem {
    /// Its HTTP status.
    pub fn code(&self) -> StatusCode {
        StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }
}

#[cfg(test)]
mod tests {
    use super::{Problem, StatusCode, alert, problem_alert};

    #[test]
    fn quoted_input_keeps_its_case() {
        assert!(alert("\"ten\" is not an amount").into_string().contains("verbatim"));
        assert!(!alert("insufficient funds").into_string().contains("verbatim"));
    }

    #[test]
    fn outage_gets_advice_for_a_browser() {
        let unknown = Problem::new(StatusCode::GATEWAY_TIMEOUT, "outcome_unknown", "ask again with --id web-1");
        let page = problem_alert(&unknown).into_string();
        assert!(page.contains("Reload this page"), "{page}");
        assert!(!page.contains("--id"), "{page}");
    }
}

//! The parameters and responses that many routes share in the OpenAPI document.

use std::collections::BTreeMap;

use raftbank_client::bodies::WrittenBody;
use utoipa::openapi::{ContentBuilder, Ref, RefOr, Response, ResponseBuilder};
use utoipa::{IntoParams, IntoResponses, ToSchema};

use super::input::KEY;
use crate::problem::{PROBLEM_JSON, Problem};

/// The parameter `dry_run`.
#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "it only describes the parameter")]
pub struct DryRunParam {
    /// If true, nothing is recorded and the key stays unused: the response is the one that the write would get now,
    /// with `"dry_run": true`, and 200 in place of 201.
    dry_run: Option<bool>,
}

/// The `Idempotency-Key` header, and `dry_run`.
pub struct WriteParams;

impl IntoParams for WriteParams {
    fn into_params(
        _: impl Fn() -> Option<utoipa::openapi::path::ParameterIn>,
    ) -> Vec<utoipa::openapi::path::Parameter> {
        use utoipa::openapi::path::{ParameterBuilder, ParameterIn};
        use utoipa::openapi::{ObjectBuilder, Required, Type, schema::SchemaType};
        let id =
            ObjectBuilder::new().schema_type(SchemaType::Type(Type::String)).pattern(Some("^[A-Za-z0-9._:-]{1,64}$"));
        let about = "Idempotency key, which becomes the request id. Choose and store it before sending. A key \
             executes at most once and never expires. Surrounding double quotes are ignored.";
        let header = ParameterBuilder::new().name(KEY).parameter_in(ParameterIn::Header).required(Required::True);
        let header = header.description(Some(about)).schema(Some(id)).build();
        [header].into_iter().chain(DryRunParam::into_params(|| None)).collect()
    }
}

fn problems(statuses: &[(u16, &str)]) -> BTreeMap<String, RefOr<Response>> {
    let response = |about: &str| {
        let content = ContentBuilder::new().schema(Some(Ref::from_schema_name(Problem::name()))).build();
        ResponseBuilder::new().description(about).content(PROBLEM_JSON, content).build().into()
    };
    statuses.iter().map(|(status, about)| (status.to_string(), response(about))).collect()
}

/// Errors that any route can return.
pub struct Problems;

impl IntoResponses for Problems {
    fn responses() -> BTreeMap<String, RefOr<Response>> {
        problems(&[
            (400, "The request is invalid."),
            (401, "The token is missing, unknown, expired or revoked."),
            (403, "The token lacks permission."),
            (408, "Timed out reading the request body."),
            (413, "The request body is too large, or a batch is larger than the rate limit."),
            (429, "A rate or concurrency limit was exceeded. Retry later."),
            (503, "This attempt was not executed. Retry after the delay in `Retry-After`."),
            (504, "Timed out. Transfers of a batch may still commit: resend the batch unchanged."),
        ])
    }
}

/// The same, plus 404.
pub struct Lookups;

impl IntoResponses for Lookups {
    fn responses() -> BTreeMap<String, RefOr<Response>> {
        let mut all = Problems::responses();
        all.extend(problems(&[(404, "Not found.")]));
        all
    }
}

/// The errors of a receipt.
pub struct Receipts;

impl IntoResponses for Receipts {
    fn responses() -> BTreeMap<String, RefOr<Response>> {
        let mut all = Problems::responses();
        all.extend(problems(&[
            (404, "The request does not exist, or `account` has no movements in it (`no_movements`)."),
            (422, "The request was recorded below feature level 4, so omit `account` (`upgrade_required`)."),
        ]));
        all
    }
}

/// The responses of a write.
pub struct Writes;

impl IntoResponses for Writes {
    fn responses() -> BTreeMap<String, RefOr<Response>> {
        let mut all = Lookups::responses();
        all.extend(problems(&[
            (404, "The account, hold or payment does not exist. Nothing was executed, and the key is unused."),
            (409, "The idempotency key was already used for a different request."),
            (422, "The ledger refused the request. This is final for the key: a new attempt needs a new key."),
            (503, "This attempt was not executed. Retry with the same key."),
            (504, "The outcome is unknown. Retry with the same key until the status is 200, 201, 409 or 422."),
        ]));
        for (status, about) in [("201", "Committed."), ("200", "Already committed under this key, or a dry run.")] {
            let content = ContentBuilder::new().schema(Some(Ref::from_schema_name(WrittenBody::name()))).build();
            let response = ResponseBuilder::new().description(about).content("application/json", content).build();
            all.insert(status.to_owned(), response.into());
        }
        all
    }
}

//! The parts of the description that many endpoints share.

use std::collections::BTreeMap;

use raftbank_client::bodies::WrittenBody;
use utoipa::openapi::{ContentBuilder, Ref, RefOr, Response, ResponseBuilder};
use utoipa::{IntoParams, IntoResponses, ToSchema};

use super::input::KEY;
use crate::problem::{PROBLEM_JSON, Problem};

/// The id of a write.
pub struct IdHeader;

impl IntoParams for IdHeader {
    fn into_params(
        _: impl Fn() -> Option<utoipa::openapi::path::ParameterIn>,
    ) -> Vec<utoipa::openapi::path::Parameter> {
        use utoipa::openapi::path::{ParameterBuilder, ParameterIn};
        use utoipa::openapi::{ObjectBuilder, Required, Type, schema::SchemaType};
        let id =
            ObjectBuilder::new().schema_type(SchemaType::Type(Type::String)).pattern(Some("^[A-Za-z0-9._:-]{1,64}$"));
        let about = "The id of this write, for ever: choose it before you send, and keep it. The same id executes only once. \
             It may be in double quotes, which are not part of it.";
        let header = ParameterBuilder::new().name(KEY).parameter_in(ParameterIn::Header).required(Required::True);
        vec![header.description(Some(about)).schema(Some(id)).build()]
    }
}

fn problems(statuses: &[(u16, &str)]) -> BTreeMap<String, RefOr<Response>> {
    let response = |about: &str| {
        let content = ContentBuilder::new().schema(Some(Ref::from_schema_name(Problem::name()))).build();
        ResponseBuilder::new().description(about).content(PROBLEM_JSON, content).build().into()
    };
    statuses.iter().map(|(status, about)| (status.to_string(), response(about))).collect()
}

/// What any question can be answered with.
pub struct Problems;

impl IntoResponses for Problems {
    fn responses() -> BTreeMap<String, RefOr<Response>> {
        problems(&[
            (400, "The request makes no sense."),
            (401, "There is no token, or nobody has this one."),
            (403, "The token does not allow it."),
            (408, "The body came too slowly."),
            (413, "The body is too long."),
            (429, "Too many requests: ask again later."),
            (503, "This attempt did nothing. Ask again, after the time that `Retry-After` gives."),
            (504, "There is no answer yet. Payments of a batch may be done all the same: send it again as it is."),
        ])
    }
}

/// What is asked for may not be there.
pub struct Lookups;

impl IntoResponses for Lookups {
    fn responses() -> BTreeMap<String, RefOr<Response>> {
        let mut all = Problems::responses();
        all.extend(problems(&[(404, "There is none.")]));
        all
    }
}

/// How a write ends.
pub struct Writes;

impl IntoResponses for Writes {
    fn responses() -> BTreeMap<String, RefOr<Response>> {
        let mut all = Lookups::responses();
        all.extend(problems(&[
            (404, "There is no such account, hold or payment. Nothing was done, and the id is still free."),
            (409, "The id was used before, for something else."),
            (422, "The bank refuses. The answer to this id never changes: a new attempt needs a new id."),
            (503, "This attempt did nothing. Send it again with the same id."),
            (504, "The outcome is unknown. Send it again with the same id, until the answer is 200, 201, 409 or 422."),
        ]));
        for (status, about) in [("201", "It was done."), ("200", "It had been done before, under the same id.")] {
            let content = ContentBuilder::new().schema(Some(Ref::from_schema_name(WrittenBody::name()))).build();
            let response = ResponseBuilder::new().description(about).content("application/json", content).build();
            all.insert(status.to_owned(), response.into());
        }
        all
    }
}

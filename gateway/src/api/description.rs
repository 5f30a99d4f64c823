//! The parts of `/openapi.json` that utoipa does not derive from the handlers and their types.

use raftbank_client::bodies::{BalanceThenBody, OriginalBody, WrittenBody};
use raftbank_client::ledger::{MEMO_BYTES_MAX, Refusal, Verb};
use serde_json::{Value, json};
use utoipa::Modify;
use utoipa::openapi::OpenApi;
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityScheme};

use super::generators;
use crate::problem::Problem;

/// The codes of problems that are not the ledger's refusals.
const CODES: &str = "\
    above_limit account_not_permitted asset_missing bad_amount bad_argument bad_batch bad_block bad_body bad_bytes bad_checkpoint \
    bad_cursor bad_date bad_id bad_json bad_limit bad_metadata bad_name bad_range bad_request balance_differs behind connection_lost \
    corruption disk disk_slow id_not_permitted id_reused internal lagging malformed missing_id newer_version no_checkpoint no_leader \
    no_quorum not_found not_permitted not_proven not_reversible not_sent not_signed outcome_unknown overloaded reply_too_long \
    slow_body stopping timeout too_many too_many_requests turned_away unauthorized unknown_block unknown_cursor unknown_time_zone unreachable \
    no_witnesses not_witnessed other_cluster unsupported upgrade_required user_lookup_timeout wrong_asset wrong_keys wrong_method wrong_socket \
    no_movements fenced forked batch_too_large";
/// The verbs that only events have.
const EVENT_VERBS: &str = "expire draw partial_post adjust";
const HOLD_STATUSES: &str = "pending posted voided expired";
const LINK: &str = "Opens the receipt in the gateway's verifier, without a login. Relative unless `http.public_url` is \
    set. `null` if the receipt or its request is too long for a link.";
const HISTORY: &str = "The keys file with every change of voters, and with the gateway's witnesses. `null` until the \
    gateway has read it after its start or a change of the members: retry.";
const STALE: &str = "Present and true if no quorum has confirmed this answer, so later changes may be missing.";

/// The part of the document that belongs to no route.
#[derive(utoipa::OpenApi)]
#[openapi(
    info(
        title = "raftbank",
        description = "HTTP API of raftbank, a replicated double-entry ledger with verifiable receipts.\n\nEvery \
             write carries an idempotency key that you choose and store. A key executes at most once and \
             never expires. Amounts are decimal strings, such as \"12.50\".\n\nThe response header `Raftbank-Cluster` \
             has the id of the cluster. Send it back with each request, and a gateway of another cluster responds with \
             503 `other_cluster` instead of executing the request.\n\nIn a report's `at`, `from` and `to`, a block \
             height is written `block:120`. A bare number is a height too, unless it reads as a date, such as `2026`."
    ),
    components(schemas(Problem, WrittenBody, OriginalBody, BalanceThenBody)),
    modifiers(&Security),
    security(("token" = [])),
    tags(
        (name = "payments", description = "Transfers, transactions, deposits, withdrawals and refunds."),
        (name = "holds", description = "Holds: reserve funds, then capture (`post`), adjust or void them."),
        (name = "accounts", description = "Accounts, balances and statements."),
        (name = "reports", description = "Search, exports and the closed period."),
        (name = "chain", description = "Blocks, requests, events and cluster status."),
        (name = "proofs", description = "Receipts and proofs that can be verified offline.")
    )
)]
pub struct Description;

struct Security;

impl Modify for Security {
    fn modify(&self, description: &mut OpenApi) {
        let token = HttpBuilder::new()
            .scheme(HttpAuthScheme::Bearer)
            .description(Some("An API token, created with `raftbank-httpd token add`."));
        let components = description.components.get_or_insert_with(Default::default);
        components.add_security_scheme("token", SecurityScheme::Http(token.build()));
    }
}

/// The document that is served.
pub fn document(description: &OpenApi) -> String {
    let mut document = serde_json::to_value(description).expect("it is JSON");
    let paths = &mut document["paths"];
    // Renamed only here, because the handlers' names are also the `verb` label of the metrics. `list` is taken by the
    // accounts, and `request` by the base class of generated TypeScript clients.
    paths["/v1/holds"]["get"]["operationId"] = json!("list_holds");
    paths["/v1/requests/{id}"]["get"]["operationId"] = json!("get_request");
    let controls = ["freeze", "unfreeze", "close"].map(|verb| format!("/v1/accounts/{{account}}/{verb}"));
    let payments = ["/v1/holds/{id}/post", "/v1/holds/{id}/void", "/v1/requests/{id}/reverse"].map(str::to_owned);
    for path in controls.into_iter().chain(payments) {
        paths[path]["post"]["requestBody"]["required"] = json!(false);
    }

    let schemas = &mut document["components"]["schemas"];
    let refusals = Refusal::all().map(Refusal::code).collect::<Vec<_>>().join(" ");
    let verbs = Verb::ALL.iter().map(|verb| verb.name()).chain([EVENT_VERBS]).collect::<Vec<_>>().join(" ");
    let codes = format!("{refusals} {CODES}");
    let outcomes = format!("committed {refusals}");
    for (schema, field, values) in [
        ("Problem", "code", codes.as_str()),
        ("EntryBody", "outcome", &outcomes),
        ("PostingBody", "outcome", &outcomes),
        ("ReceiptBody", "outcome", &outcomes),
        ("OperationBody", "verb", &verbs),
        ("PostingBody", "verb", &verbs),
        ("StepBody", "op", "transfer hold post void reverse draw adjust open"),
        ("HeldBody", "status", HOLD_STATUSES),
        ("HoldBody", "status", HOLD_STATUSES),
        ("StatusBody", "role", "leader follower candidate learner"),
        ("FindingBody", "level", "ok note warning problem"),
    ] {
        let property = property(&mut schemas[schema], field).expect("the schema has this field");
        // Later versions add values, and a generated client rejects those that an `enum` lacks.
        property["x-extensible-enum"] = values.split(' ').collect();
    }
    schemas["WrittenBody"]["properties"]["outcome"]["enum"] = json!(["committed"]);
    // Only the gateway knows these, so the bodies that it shares with `bankctl` lack them.
    for (schema, field, description) in [("ReceiptBody", "link", LINK), ("KeysBody", "history", HISTORY)] {
        schemas[schema]["properties"][field] = json!({ "type": ["string", "null"], "description": description });
    }
    schemas["KeysBody"]["properties"]["stale"] = json!({ "type": "boolean", "description": STALE });
    generators::simplify(schemas);
    // JSON Schema counts characters, so `maxLength` is only an upper bound.
    for schema in ["Transfer", "Row", "LinkedLeg", "Cash", "Reversal", "NewHold", "Posting"] {
        let memo = property(&mut schemas[schema], "memo").expect("the schema has a memo");
        memo["x-maxBytes"] = json!(MEMO_BYTES_MAX);
        memo["description"] = json!(format!(
            "{} Non-ASCII text reaches the limit with fewer characters than `maxLength`.",
            memo["description"].as_str().unwrap_or_default()
        ));
    }
    document.to_string()
}

/// A struct with a flattened field is an `allOf`.
fn property<'a>(schema: &'a mut Value, field: &str) -> Option<&'a mut Value> {
    if schema.get("allOf").is_some() {
        return schema["allOf"].as_array_mut()?.iter_mut().find_map(|part| property(part, field));
    }
    schema.get_mut("properties")?.get_mut(field)
}

//! Opening an account. Its name and asset are permanent, so it is reviewed first.

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::bodies::{Amount, NewStep};
use raftbank_client::ledger::Operation;
use raftbank_client::{Form, account, request_id};
use serde::Deserialize;

use crate::api::write::Write;
use crate::app::App;
use crate::problem::Problem;
use crate::rights::Role;
use crate::ui::shared::amounts::{grouped, ungrouped};
use crate::ui::shared::error_page::{ErrorPage, problem_alert};
use crate::ui::shared::form_id::fresh_id;
use crate::ui::shared::layout::{page, url};
use crate::ui::shared::review::{Confirmation, Review};
use crate::ui::shared::session::{Submitted, Visitor};

#[derive(Default, Deserialize)]
#[serde(default)]
struct OpenForm {
    /// An account is opened only once, so the key is made at the review and is in no URL.
    id: String,
    account: String,
    asset: String,
    overdraft: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/open", get(edit).post(open)).route("/open/review", get(review))
}

impl OpenForm {
    fn fields(&self) -> [(&str, &str); 4] {
        [("account", &self.account), ("asset", &self.asset), ("overdraft", &self.overdraft), ("id", &self.id)]
    }

    async fn write<'a>(&self, visitor: &'a Visitor) -> Result<Write<'a>, Problem> {
        let typed = ungrouped(&self.overdraft);
        let step = NewStep::Open {
            account: account(self.account.trim())?.to_string(),
            asset: Some(self.asset.clone()).filter(|code| !code.is_empty()),
            overdraft: (!typed.is_empty()).then(|| Amount::Typed(typed.to_string())),
        };
        Write::of(&visitor.caller, request_id(&self.id)?, None, &[step], Form::Single).await
    }
}

async fn edit(visitor: Visitor, Query(form): Query<OpenForm>) -> Result<Markup, ErrorPage> {
    draw(&visitor, &form, &html! {}).await
}

async fn review(visitor: Visitor, Query(form): Query<OpenForm>) -> Result<Response, ErrorPage> {
    let form = OpenForm { id: fresh_id(&visitor), ..form };
    let review = match async { Review::of(&visitor, &form.write(&visitor).await?).await }.await {
        Ok(review) => review,
        Err(problem) => {
            return Ok((problem.code(), draw(&visitor, &form, &problem_alert(&problem)).await?).into_response());
        }
    };
    let details = html! { @if let Operation::Open { account, asset, overdraft } = &review.entry.request.operation {
        dt { "Account" } dd { strong { (account) } }
        @if !asset.is_none() { dt { "Asset" } dd { (asset) } }
        dt { "Overdraft limit" } dd { (grouped(&asset.show_overdraft(*overdraft))) }
    } };
    let fields = form.fields();
    let back = url("/open", &fields[..3]);
    let confirmation = Confirmation { action: "/open", fields: &fields, label: "Open account", back: ("Edit", &back) };
    Ok(page(&visitor, "/accounts", "Review account", &review.draw(&visitor, &details, &confirmation)).into_response())
}

async fn open(Submitted(visitor, form): Submitted<OpenForm>) -> Result<Redirect, ErrorPage> {
    form.write(&visitor).await?.send().await?;
    Ok(Redirect::to(&url("/account", &[("name", form.account.trim())])))
}

async fn draw(visitor: &Visitor, form: &OpenForm, notice: &Markup) -> Result<Markup, ErrorPage> {
    let rights = &visitor.caller.token.rights;
    let (assets, _) = visitor.caller.client().assets(&[]).await?;
    let assets: Vec<_> = assets.iter().collect();
    let body = html! {
        (notice)
        @if rights.may_open() {
            form.card.narrow action="/open/review" { div.fields {
                label {
                    span { "Name " span.faint { "(it cannot be changed later)" } }
                    input name="account" value=(form.account) required maxlength="64" pattern="[a-zA-Z0-9._:\\-]+"
                        autocomplete="off" autocapitalize="off";
                }
                @if assets.len() > 1 { label { "Asset" select name="asset" { @for asset in &assets {
                    option selected[asset.code() == form.asset] { (asset) }
                } } } }
                @if rights.need(Role::Operate).is_ok() { label {
                    span { "Overdraft limit " span.faint { "(an amount, or “unlimited”; default: 0)" } }
                    input name="overdraft" value=(form.overdraft) autocomplete="off";
                } }
                button.main { "Review" }
            } }
        } @else {
            p.says { "Your token is not allowed to open accounts." }
        }
    };
    Ok(page(visitor, "/accounts", "Open an account", &body))
}

//! The form that opens an account, or reopens a closed one.

use axum::http::StatusCode;
use maud::{Markup, html};
use raftbank_client::bodies::NewStep;
use raftbank_client::ledger::{Account, Assets, Operation, RequestId};
use raftbank_client::{Form, account};

use crate::api::write::Write;
use crate::problem::Problem;
use crate::rights::Role;
use crate::ui::shared::amounts::grouped;
use crate::ui::shared::field::{InField, Kind, Mistake};
use crate::ui::shared::form::{self, Action, Input, Review};
use crate::ui::shared::layout::url;
use crate::ui::shared::session::Visitor;

pub struct Open {
    assets: Assets,
    /// The account has existed before.
    is_known: bool,
}

impl Action for Open {
    const PATH: &'static str = "/open";
    const SECTION: &'static str = "/accounts";
    const TITLE: &'static str = "Open an account";

    fn origin(_: &Input) -> (&'static str, String) {
        ("All accounts", "/accounts".to_owned())
    }

    fn summary(input: &Input) -> String {
        format!("Opening of account {}", input.get("account"))
    }

    fn result(input: &Input) -> String {
        url("/account", &[("name", input.get("account"))])
    }

    async fn load(visitor: &Visitor, input: &mut Input) -> Result<Self, Problem> {
        let rights = &visitor.caller.token.rights;
        if !rights.may_open() {
            return Err(Problem::new(
                StatusCode::FORBIDDEN,
                "not_permitted",
                "your token is not allowed to open accounts",
            ));
        }
        let name = Account::parse(input.get("account")).ok().filter(|name| rights.sees(name));
        let (assets, of_name) = visitor.caller.client().assets(&Vec::from_iter(&name)).await?;
        Ok(Self { assets, is_known: of_name.iter().any(Option::is_some) })
    }

    fn edit(&self, visitor: &Visitor, input: &Input) -> Option<Markup> {
        let assets: Vec<_> = self.assets.iter().map(|asset| (asset.to_string(), asset.to_string())).collect();
        let fields = html! {
            (input.field("account", "Name", Kind::Name).hint("it cannot be changed later").required())
            @if assets.len() > 1 { (input.field("asset", "Asset", Kind::Choice(assets))) }
            @if visitor.caller.token.rights.has(Role::Operate) {
                (input.field("overdraft", "Overdraft limit", Kind::Name).hint("an amount, or “unlimited”; default: 0"))
            }
            button.main { "Review" }
        };
        Some(input.form(&[], &fields))
    }

    async fn write<'a>(&self, visitor: &'a Visitor, id: RequestId, input: &Input) -> Result<Write<'a>, Mistake> {
        let step = NewStep::Open {
            account: account(input.get("account")).in_field("account")?.to_string(),
            asset: Some(input.get("asset").to_owned()).filter(|code| !code.is_empty()),
            overdraft: input.amount("overdraft"),
        };
        Ok(Write::of(&visitor.caller, id, None, &[step], Form::Single).await?)
    }

    fn describe(&self, _: &Visitor, _: &Input, review: &mut Review) {
        (review.title, review.label) = ("Review account", "Open account");
        if self.is_known {
            (review.title, review.label) = ("Reopen this account?", "Reopen account");
            review.effect = html! { p { "This account exists and is closed. It is reopened with its whole history." } };
        }
        if let Operation::Open { account, asset, overdraft } = &review.entry.request.operation {
            review.details = html! {
                dt { "Account" } dd { strong { (account) } }
                @if !asset.is_none() { dt { "Asset" } dd { (asset) } }
                dt { "Overdraft limit" } dd { (grouped(&asset.show_overdraft(*overdraft))) }
            };
        }
    }

    fn blame(&self, input: &Input, problem: Problem) -> Mistake {
        let mistake = form::blame(input, problem);
        if mistake.field == "amount" { Mistake { field: "overdraft".to_owned(), ..mistake } } else { mistake }
    }
}

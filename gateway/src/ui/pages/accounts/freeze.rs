//! The button that freezes an account, or lifts its freeze.

use maud::{Markup, html};
use raftbank_client::account;
use raftbank_client::ledger::{Account, Operation, RequestId};

use crate::api::write::Write;
use crate::problem::Problem;
use crate::ui::shared::field::Mistake;
use crate::ui::shared::form::{self, Action, Input, Review};
use crate::ui::shared::layout::url;
use crate::ui::shared::session::Visitor;

pub struct Freeze;

pub fn button(visitor: &Visitor, account: &Account, is_frozen: bool) -> Markup {
    let button = html! { button name="frozen" value=(!is_frozen) { @if is_frozen { "Unfreeze" } @else { "Freeze" } } };
    html! { @if visitor.caller.token.rights.may_operate(account) {
        (form::button::<Freeze>(visitor, &[("account", account.as_str())], &button))
    } }
}

impl Action for Freeze {
    const PATH: &'static str = "/freeze";
    const SECTION: &'static str = "/accounts";
    const TITLE: &'static str = "Freeze";

    fn origin(input: &Input) -> (&'static str, String) {
        ("Open the account", Self::result(input))
    }

    fn summary(input: &Input) -> String {
        format!("{} {}", if input.get("frozen") == "true" { "Freeze" } else { "Unfreeze" }, input.get("account"))
    }

    fn result(input: &Input) -> String {
        url("/account", &[("name", input.get("account"))])
    }

    async fn load(_: &Visitor, _: &mut Input) -> Result<Self, Problem> {
        Ok(Self)
    }

    async fn write<'a>(&self, visitor: &'a Visitor, id: RequestId, input: &Input) -> Result<Write<'a>, Mistake> {
        let account = account(input.get("account"))?;
        let operation = match input.get("frozen") {
            "true" => Operation::Freeze { account },
            "false" => Operation::Unfreeze { account },
            _ => return Err(Mistake::new("frozen", "an account can only be frozen or unfrozen")),
        };
        Ok(Write::control(&visitor.caller, id, operation)?)
    }

    fn describe(&self, _: &Visitor, input: &Input, review: &mut Review) {
        (review.title, review.label) = ("Review", "Confirm");
        review.effect = html! { p.name { (Self::summary(input)) } };
    }
}

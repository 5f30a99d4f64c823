//! What a form carries from step to step, in its URL or its body.

use std::collections::BTreeMap;

use maud::{Markup, Render, html};
use raftbank_client::bodies::Amount;
use raftbank_client::ledger::Day;

use crate::api::input::day;
use crate::ui::shared::amounts::ungrouped;
use crate::ui::shared::field::{Field, InField, Kind, Mistake};
use crate::ui::shared::layout::{guard, hidden, url};
use crate::ui::shared::session::Visitor;

/// The field with the [fingerprint](super::Action::fingerprint) that the visitor saw last.
pub const SEEN: &str = "seen";
/// The field with the [amounts that the review showed](super::Review::reviewed).
pub const REVIEWED: &str = "reviewed";
/// The field that marks a form whose outcome is unknown.
pub const SENT: &str = "sent";

/// A form as it was filled in.
pub struct Input {
    /// The id of its request.
    pub id: String,
    /// The id that it came with, which the ledger may have refused.
    pub(super) first_id: String,
    pub mistake: Option<Mistake>,
    /// The form's [path](super::Action::PATH).
    path: &'static str,
    fields: BTreeMap<String, String>,
}

impl Input {
    pub(super) fn new(path: &'static str, mut fields: BTreeMap<String, String>) -> Self {
        fields.retain(|name, _| !["guard", "unsent"].contains(&name.as_str()));
        let id = fields.remove("id").unwrap_or_default();
        Self { first_id: id.clone(), id, mistake: None, path, fields }
    }

    /// A field's value. Empty if it is absent.
    pub fn get(&self, name: &str) -> &str {
        self.fields.get(name).map_or("", |value| value.trim())
    }

    /// An empty value removes the field from URLs and forms.
    pub fn set(&mut self, name: &str, value: &str) {
        self.fields.insert(name.to_owned(), value.to_owned());
    }

    /// The amount in a field, unless it is empty.
    pub fn amount(&self, name: &str) -> Option<Amount> {
        Some(self.get(name)).filter(|text| !text.is_empty()).map(|text| Amount::Typed(ungrouped(text).into_owned()))
    }

    /// The value date, if one was chosen.
    pub fn date(&self) -> Result<Option<Day>, Mistake> {
        day(Some(self.get("date")).filter(|date| !date.is_empty())).in_field("date")
    }

    /// The id and the fields that have a value.
    pub fn pairs(&self) -> Vec<(&str, &str)> {
        let fields = self.fields.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        [("id", self.id.as_str())].into_iter().chain(fields).filter(|(_, value)| !value.is_empty()).collect()
    }

    pub(super) fn edit_url(&self) -> String {
        url(self.path, &self.pairs())
    }

    pub(super) fn review_url(&self) -> String {
        url(&format!("{}/review", self.path), &self.pairs())
    }

    /// A field with its value and its mistake.
    pub fn field<'a>(&'a self, name: &'a str, label: impl Render, kind: Kind) -> Field<'a> {
        Field::new(name, label, kind, self.get(name), self.mistake.as_ref())
    }

    /// The field for a value date, if the visitor may set one.
    pub fn date_field(&self, visitor: &Visitor) -> Markup {
        html! { @if visitor.caller.token.rights.may_date() {
            (self.field("date", "Value date", Kind::Date).hint("default: today"))
        } }
    }

    /// The form that leads to the review. It carries the fields `kept` along unchanged.
    pub fn form(&self, kept: &[&str], fields: &Markup) -> Markup {
        let mut pairs = self.pairs();
        pairs.retain(|(name, _)| ["id", SEEN].contains(name) || kept.contains(name));
        html! { form.card.narrow action={ (self.path) "/review" } { div.fields { (hidden(&pairs)) (fields) } } }
    }

    /// The form that submits all fields.
    pub(super) fn confirmation(&self, visitor: &Visitor, buttons: &Markup) -> Markup {
        html! { form.row method="post" action=(self.path) { (guard(visitor)) (hidden(&self.pairs())) (buttons) } }
    }
}

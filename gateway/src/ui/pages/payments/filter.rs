//! The list's filters: as they are in the URL and the form, and as criteria.

use maud::{Markup, html};
use raftbank_client::ledger::{Asset, Assets, Author, Day, LineKind, Money};
use raftbank_client::payment::State;
use raftbank_client::{Decimal, check_height};
use serde::Deserialize;

use super::row::Row;
use crate::position::Position;
use crate::problem::Problem;
use crate::rights::{Denied, Rights, Scope};
use crate::ui::shared::field::{Field, InField, Kind, Mistake};
use crate::ui::shared::layout::url;
use crate::ui::shared::month::date_range;

/// As in the search box.
const TEXT_CHARS_MAX: usize = 256;

/// Each value of `type` with its label. The empty value is the default.
const TYPES: [(&str, &str, Type); 12] = [
    ("", "All payments", Type::Payments),
    ("transfer", "Transfer", Type::Of(&[LineKind::Transfer])),
    ("deposit", "Deposit", Type::Of(&[LineKind::Deposit])),
    ("withdrawal", "Withdrawal", Type::Of(&[LineKind::Withdrawal])),
    ("draw", "Draw or sweep", Type::Of(&[LineKind::Draw])),
    ("hold", "Hold", Type::Of(&[LineKind::Hold])),
    ("capture", "Capture", Type::Of(&[LineKind::Capture, LineKind::PartialCapture])),
    ("adjust", "Hold adjustment", Type::Of(&[LineKind::Adjust])),
    ("void", "Void", Type::Of(&[LineKind::Void])),
    ("refund", "Refund", Type::Of(&[LineKind::Refund])),
    ("forced", "Forced", Type::Forced),
    ("all", "All requests", Type::All),
];

/// The query of the URL. An empty field is not set.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub struct FilterParams {
    q: String,
    from: String,
    to: String,
    min: String,
    max: String,
    account: String,
    by: String,
    currency: String,
    r#type: String,
    state: String,
    /// The cursor. Links of earlier releases have a height alone.
    pub before: String,
}

/// Which requests are listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Type {
    /// Each payment once: a hold that has ended in captures is left out, because they have rows of their own.
    Payments,
    /// Those whose main step is of one of these kinds.
    Of(&'static [LineKind]),
    Forced,
    /// Also those that are not about money.
    All,
}

/// The criteria, validated. Every one that is set must match.
#[derive(Clone, Debug)]
pub struct Filter {
    pub text: String,
    /// Value dates, inclusive.
    pub from: Option<Day>,
    pub to: Option<Day>,
    /// Bounds of the headline amount, inclusive.
    pub min: Option<Decimal>,
    pub max: Option<Decimal>,
    /// An account or a prefix. Rows then show only those accounts' movements.
    pub account: Option<Scope>,
    pub author: Option<String>,
    pub asset: Option<Asset>,
    pub kind: Type,
    pub state: Option<State>,
    /// The cursor: the height of a block, and an index in it.
    pub before: Option<(u64, u32)>,
}

impl Filter {
    /// `head` is the height of the chain.
    ///
    /// # Errors
    /// A field is invalid, or names an account that the token may not see.
    pub fn new(params: &FilterParams, assets: &Assets, rights: &Rights, head: u64) -> Result<Self, Mistake> {
        let text = params.q.trim().to_owned();
        if text.chars().count() > TEXT_CHARS_MAX {
            return Err(Mistake::new("q", format!("at most {TEXT_CHARS_MAX} characters are allowed")));
        }
        let (from, to) = date_range(&params.from, &params.to)?;
        let asset = choice("currency", &params.currency, assets.iter().map(|asset| (asset.to_string(), asset)))?;
        let mut shown = assets.iter().filter(|each| asset.is_none_or(|asset| asset == *each));
        let has_three_decimals = shown.any(|asset| asset.decimals() >= 3);
        let min = amount("min", &params.min, has_three_decimals)?;
        let max = amount("max", &params.max, has_three_decimals)?;
        // This tests `min > max` by value, whatever the number of decimals.
        if let (Some(min), Some(max)) = (min, max)
            && !min.is_between(None, Some(max))
        {
            return Err(Mistake::new("max", format!("the minimum amount {min} is above the maximum {max}")));
        }
        let scope = given(&params.account).map(|text| Scope::try_from(text.to_owned())).transpose();
        let account = scope.map_err(|why| Mistake::new("account", why.to_string()))?;
        let author = given(&params.by).map(Author::parse).transpose();
        let author = author.map_err(|why| Mistake::new("by", why.to_string()))?.map(|author| author.to_string());
        if let Some(account) = account.as_ref().and_then(Scope::account).filter(|account| !rights.sees(account)) {
            return Err(Denied::Account(account)).in_field("account");
        }
        let named_types = TYPES.iter().filter(|(code, ..)| !code.is_empty());
        let kind = choice("type", &params.r#type, named_types.map(|(code, _, kind)| ((*code).to_owned(), *kind)))?;
        let state = choice("state", &params.state, State::ALL.into_iter().map(|state| (state.code(), state)))?;
        let before = given(&params.before).map(|text| cursor(text, head)).transpose().in_field("before")?;
        Ok(Self {
            text,
            from,
            to,
            min,
            max,
            account,
            author,
            asset,
            kind: kind.unwrap_or(Type::Payments),
            state,
            before,
        })
    }

    /// Tests the criteria that concern a row as it is shown. [`Scan`](super::scan::Scan) tests the others: text,
    /// account and author.
    pub fn admits(&self, row: &Row) -> bool {
        if self.from.is_some_and(|from| row.date < from) || self.to.is_some_and(|to| row.date > to) {
            return false;
        }
        let is_type = match self.kind {
            Type::Payments => row.is_payment && !row.summary.is_redundant,
            Type::Of(kinds) => row.kind.is_some_and(|kind| kinds.contains(&kind)),
            Type::Forced => row.is_forced,
            Type::All => true,
        };
        let is_amount = |amount: &Money| {
            self.asset.is_none_or(|asset| asset == amount.asset)
                && Decimal::from(*amount).is_between(self.min, self.max)
        };
        let is_any_amount = self.asset.is_none() && self.min.is_none() && self.max.is_none();
        is_type
            && self.state.is_none_or(|state| state == row.summary.state)
            && (is_any_amount || row.summary.amounts.iter().any(is_amount))
    }
}

impl FilterParams {
    /// How many filters are set.
    pub fn count(&self) -> usize {
        self.fields().iter().filter_map(|(_, value)| given(value)).count()
    }

    /// A path with these filters and another cursor.
    pub fn url(&self, path: &str, before: &str) -> String {
        url(path, &[&self.fields()[..], &[("before", before)]].concat())
    }

    /// The form, filled in as it was sent.
    pub fn form(&self, assets: &Assets, wrong: Option<&Mistake>) -> Markup {
        let input = |name, label: &str, kind, value: &str| Field::new(name, label, kind, value, wrong);
        let select = |name, label: &str, value: &str, options| input(name, label, Kind::Choice(options), value);
        let any = || [(String::new(), "Any".to_owned())].into_iter();
        let currencies: Vec<_> =
            any().chain(assets.iter().map(|asset| (asset.to_string(), asset.to_string()))).collect();
        let types = Vec::from_iter(TYPES.map(|(code, label, _)| (code.to_owned(), label.to_owned())));
        let states: Vec<_> = any().chain(State::ALL.map(|state| (state.code(), state.name().to_owned()))).collect();
        let has_rare_filter = [&self.min, &self.max, &self.by, &self.currency].iter().any(|text| given(text).is_some());
        html! { form.filters action="/payments" aria-label="Filters" {
            // On a phone, the fields would push the list off the screen.
            label.tick.unfold {
                input type="checkbox" checked[wrong.is_some()];
                "Show filters" @if self.count() > 0 { " (" (self.count()) " set)" }
            }
            (input("q", "Words", Kind::Name, &self.q).placeholder("Memo, id, amount or key:value"))
            (input("account", "Account", Kind::Name, &self.account).placeholder("A name, or a prefix and *"))
            (select("type", "Type", &self.r#type, types))
            (select("state", "State", &self.state, states))
            (input("from", "From date", Kind::Date, &self.from))
            (input("to", "To date", Kind::Date, &self.to))
            details.more open[has_rare_filter] {
                summary { "More filters" }
                div {
                    (input("min", "Min. amount", Kind::Number, &self.min))
                    (input("max", "Max. amount", Kind::Number, &self.max))
                    (input("by", "Author", Kind::Name, &self.by))
                    @if currencies.len() > 1 { (select("currency", "Currency", &self.currency, currencies)) }
                }
            }
            div.apply { button.main { "Filter" } @if self.count() > 0 { a href="/payments" { "Clear" } } }
            @if wrong.is_none() { a.download href=(self.url("/payments.csv", "")) { "Download CSV" } }
        } }
    }

    fn fields(&self) -> [(&'static str, &str); 10] {
        let Self { q, from, to, min, max, account, by, currency, r#type, state, before: _ } = self;
        [
            ("q", q),
            ("account", account),
            ("by", by),
            ("type", r#type),
            ("state", state),
            ("from", from),
            ("to", to),
            ("min", min),
            ("max", max),
            ("currency", currency),
        ]
        .map(|(name, value)| (name, value.as_str()))
    }
}

fn given(text: &str) -> Option<&str> {
    Some(text.trim()).filter(|text| !text.is_empty())
}

/// The start of what the user typed, for a message.
fn quoted(text: &str) -> String {
    format!("{:?}", text.chars().take(40).collect::<String>())
}

fn amount(field: &str, text: &str, has_three_decimals: bool) -> Result<Option<Decimal>, Mistake> {
    let Some(text) = given(text) else { return Ok(None) };
    let advice = "write a number without sign or currency, such as 12.50 or 1,500";
    // The first reading is the likeliest: `1,500` is how the list shows fifteen hundred.
    let read = Decimal::readings(text).next();
    let read = read.ok_or_else(|| Mistake::new(field, format!("{} is not an amount; {advice}", quoted(text))))?;
    match text.split_once('.') {
        Some((whole, rest))
            if !has_three_decimals && rest.len() == 3 && whole.len() <= 3 && !whole.starts_with('0') =>
        {
            Err(Mistake::new(field, format!("{text} is ambiguous: write {whole}{rest}, or at most two decimals")))
        }
        _ => Ok(Some(read)),
    }
}

fn choice<T>(field: &'static str, text: &str, all: impl Iterator<Item = (String, T)>) -> Result<Option<T>, Mistake> {
    let Some(text) = given(text) else { return Ok(None) };
    let (codes, values): (Vec<_>, Vec<_>) = all.unzip();
    match codes.iter().position(|code| code.eq_ignore_ascii_case(text)) {
        Some(at) => Ok(values.into_iter().nth(at)),
        None if codes.is_empty() => Err(Mistake::new(field, format!("this ledger has no {field} to filter by"))),
        None => Err(Mistake::new(field, format!("unknown {field} {}; use one of {}", quoted(text), codes.join(", ")))),
    }
}

fn cursor(text: &str, head: u64) -> Result<(u64, u32), Problem> {
    if let Ok(height) = text.parse() {
        check_height(height, head)?;
        return Ok((height, 0));
    }
    text.parse().map(|Position { height, index }| (height, index))
}

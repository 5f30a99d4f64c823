//! The layout of pages behind the login, and markup that they share.

use maud::{Markup, html};
use raftbank_client::ledger::{Account, Day, Metadata, Prefix};
use raftbank_client::text::visible;
use raftbank_client::when;

use super::document::document;
use super::session::{Visitor, home};
use crate::rights::Role;

/// A page with navigation. `section` is the path of the entry to highlight.
pub fn page(visitor: &Visitor, section: &str, title: &str, body: &Markup) -> Markup {
    page_with_query(visitor, section, title, "", body)
}

/// The same with `query` in the search box.
pub fn page_with_query(visitor: &Visitor, section: &str, title: &str, query: &str, body: &Markup) -> Markup {
    frame(visitor, section, title, query, &html! { h1 { (title) } (body) })
}

/// A page whose body has its `h1`.
pub fn page_with_own_heading(visitor: &Visitor, section: &str, title: &str, body: &Markup) -> Markup {
    frame(visitor, section, title, "", body)
}

fn frame(visitor: &Visitor, section: &str, title: &str, query: &str, body: &Markup) -> Markup {
    let rights = &visitor.caller.token.rights;
    let entries = [
        ("/payments", "Payments", true),
        ("/accounts", "Accounts", true),
        ("/pay", "Transfer", rights.may_pay()),
        ("/holds", "Holds", true),
        ("/approvals", "Approvals", rights.may_pay() || rights.need(Role::Approve).is_ok()),
        ("/month-end", "Month-end", rights.sees_all()),
        ("/check", "Receipts", true),
        ("/", "Cluster", true),
    ];
    let top = html! {
        form.search action="/search" role="search" {
            input type="search" name="q" value=(query) required maxlength="256" aria-label="Search"
                placeholder="Id, account, memo, amount or metadata";
            button.small { "Search" }
        }
        form.session method="post" action="/logout" {
            (guard(visitor))
            span.faint { (visitor.caller.token.name) }
            button.small { "Log out" }
        }
        nav aria-label="Main" { @for (to, name, _) in entries.into_iter().filter(|entry| entry.2) {
            a href=(to) aria-current=[(to == section).then_some("page")] { (name) }
        } }
    };
    let body = html! {
        (visitor.notice)
        @for doubt in &visitor.doubts { p.doubt.says.open role="status" {
            "An earlier request may or may not have been executed. "
            a href=(doubt) { "Check it" } " before you repeat it."
        } }
        (body)
    };
    document(title, home(rights), &top, &body)
}

/// A path with a query. Empty values are left out.
pub fn url(path: &str, pairs: &[(&str, &str)]) -> String {
    let pairs: Vec<_> = pairs.iter().filter(|(_, value)| !value.is_empty()).collect();
    format!("{path}?{}", serde_urlencoded::to_string(pairs).unwrap_or_default()).trim_end_matches('?').to_owned()
}

/// A URL with one more parameter, which must need no escaping.
pub fn with_pair(url: &str, name: &str, value: &str) -> String {
    format!("{url}{}{name}={value}", if url.contains('?') { '&' } else { '?' })
}

/// The hidden CSRF token that every form must carry.
pub fn guard(visitor: &Visitor) -> Markup {
    hidden(&[("guard", &visitor.guard)])
}

/// Hidden fields of a form.
pub fn hidden(fields: &[(&str, &str)]) -> Markup {
    html! { @for (name, value) in fields { input type="hidden" name=(name) value=(value); } }
}

/// Text that a user wrote. It can neither hide characters nor change the direction of the text around it.
pub fn text(text: &str) -> Markup {
    html! { bdi { (visible(text)) } }
}

/// The accounts under a prefix, in words.
pub fn accounts_under(prefix: &Prefix) -> Markup {
    html! { @if prefix.as_str().is_empty() { "all accounts" } @else { span.name { (prefix) "*" } } }
}

/// An account: a link, if the visitor may open it.
pub fn account(visitor: &Visitor, name: &Account) -> Markup {
    html! { @if visitor.caller.token.rights.sees(name) {
        a.name href={ "/account?name=" (name) } { (name) }
    } @else {
        span.name { (name) }
    } }
}

/// An account in a report. Its link opens the statement of the report's days.
pub fn account_between(visitor: &Visitor, name: &Account, first: Option<Day>, last: Day) -> Markup {
    html! { @if visitor.caller.token.rights.sees(name) {
        a.name href={ "/account?name=" (name) @if let Some(first) = first { "&from=" (first) } "&to=" (last) } { (name) }
    } @else {
        span.name { (name) }
    } }
}

/// A request, as a link.
pub fn request(id: &str) -> Markup {
    html! { a.name href={ "/request?id=" (id) } { (id) } }
}

/// A request's memo, or else its id, as a link to the request.
pub fn note(id: &str, memo: &str) -> Markup {
    html! { a.note href={ "/request?id=" (id) } { @if memo.is_empty() { (id) } @else { (text(memo)) } } }
}

/// A state in a word or two. `tone` is `good`, `bad`, `open` or `plain`; the words never depend on the colour.
pub fn badge(tone: &str, words: &str) -> Markup {
    html! { span.badge.(tone) { (words) } }
}

/// The mark of a payment that ignored its payer's funds and freeze.
pub fn forced() -> Markup {
    badge("bad", "Forced")
}

/// Metadata as rows of a `dl`. Each value leads to everything else that has it.
pub fn metadata(metadata: &Metadata) -> Markup {
    pairs(metadata.iter())
}

/// Pairs as in [`metadata`].
pub fn pairs<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Markup {
    html! { @for (key, value) in pairs {
        dt.name { (text(key)) }
        dd { @if !value.is_empty() { a href=(url("/search", &[("q", value)])) { (text(value)) } } }
    } }
}

/// A count with its noun, such as `1,200 requests`.
pub fn count(count: impl Into<u64>, noun: &str) -> String {
    let count = count.into();
    format!("{} {noun}{}", super::amounts::grouped(&count.to_string()), if count == 1 { "" } else { "s" })
}

/// A timestamp to the second, with the ledger's time zone.
pub fn time(visitor: &Visitor, ms: u64) -> Markup {
    html! { time datetime=(when::utc(ms)) { (visitor.calendar.time(ms)) } }
}

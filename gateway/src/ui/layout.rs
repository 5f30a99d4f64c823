//! The layout of pages behind the login, and markup that they share.

use maud::{Markup, html};
use raftbank_client::text::visible;
use raftbank_client::when;

use super::document::document;
use super::session::Visitor;

const NAVIGATION: [(&str, &str); 6] = [
    ("/", "Cluster"),
    ("/accounts", "Accounts"),
    ("/payments", "Payments"),
    ("/pay", "Transfer"),
    ("/holds", "Holds"),
    ("/check", "Receipts"),
];

/// A page with navigation. `place` is the path of the entry to highlight.
pub fn page(visitor: &Visitor, place: &str, title: &str, body: &Markup) -> Markup {
    let top = html! {
        nav { @for (to, name) in NAVIGATION { a href=(to) aria-current=[(to == place).then_some("page")] { (name) } } }
        form method="post" action="/logout" {
            (guard(visitor))
            span.faint { (visitor.caller.token.name) }
            button.small { "Log out" }
        }
    };
    document(title, &top, body)
}

/// The hidden CSRF token that every form must carry.
pub fn guard(visitor: &Visitor) -> Markup {
    html! { input type="hidden" name="guard" value=(visitor.guard); }
}

/// Text that a user wrote. It can neither hide characters nor change the direction of the text around it.
pub fn text(text: &str) -> Markup {
    html! { bdi { (visible(text)) } }
}

/// An account, as a link.
pub fn account(name: &str) -> Markup {
    html! { a.name href={ "/account?name=" (name) } { (name) } }
}

/// A request, as a link.
pub fn request(id: &str) -> Markup {
    html! { a.name href={ "/request?id=" (id) } { (id) } }
}

/// A request's memo, or else its id, as a link to the request.
pub fn note(id: &str, memo: &str) -> Markup {
    html! { a.note href={ "/request?id=" (id) } { @if memo.is_empty() { (id) } @else { (text(memo)) } } }
}

/// A timestamp in UTC, to the second.
pub fn time(ms: u64) -> Markup {
    let full = when::utc(ms);
    // `2026-11-30T18:00:00.000Z`, unless a block's time is out of range.
    let text = if full.len() == 24 { full[..19].replace('T', " ") } else { full.clone() };
    html! { time datetime=(full) { (text) } }
}

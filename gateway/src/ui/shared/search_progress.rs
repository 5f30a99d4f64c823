//! How far a search has got. `assets/page.js` continues one that stopped before its page was full.

use maud::{Markup, html};
use raftbank_client::api::SearchEnd;

use super::layout::time;
use super::session::Visitor;

/// The status of a search that stopped early, in a chain of height `head`. Empty if it is complete.
pub fn stopped_early(visitor: &Visitor, end: &SearchEnd, head: u64) -> Markup {
    html! { @if let Some((height, _)) = end.next {
        @let percent = head.saturating_sub(height) * 100 / (head + 1);
        strong { "The search stopped early" } ": " (percent) "% of the ledger"
        @if end.time_ms > 0 { ", back to " (time(visitor, end.time_ms)) }
        ". "
        progress max="100" value=(percent) aria-label="Share of the ledger that was searched" {}
    } }
}

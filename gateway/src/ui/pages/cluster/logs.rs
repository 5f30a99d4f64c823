//! The nodes' logs side by side, and the recent elections. Both show how busy the ledger is, so the caller must
//! show them only to tokens that see all accounts.

use std::collections::BTreeSet;

use maud::{Markup, html};
use raftbank_client::api::consensus::LogRecord;
use raftbank_client::ledger::Hash;

use super::status_poller::Snapshot;
use crate::ui::pages::chain::{self, short_hash};
use crate::ui::shared::layout::time;
use crate::ui::shared::session::Visitor;

/// The number of `term-N` colours in the style sheet.
const COLOURS: u64 = 6;

/// A row for each log index, newest first, and a column for each node that has responded.
pub fn table(snapshot: &Snapshot) -> Markup {
    let log_of = |name: &str| snapshot.node(name).and_then(|(_index, node)| node.consensus.log.as_deref());
    let names = snapshot.members.iter().map(|member| member.id.as_str());
    let logs: Vec<_> = names.clone().filter_map(|name| Some((name, log_of(name)?))).collect();
    let missing: Vec<_> = names.filter(|name| log_of(name).is_none()).collect();
    let indexes: BTreeSet<_> = logs.iter().flat_map(|(_, log)| *log).map(|record| record.index).collect();
    html! {
        section #logs .card {
            div.row { h2 { "Logs" } a href="/blocks" { "All blocks" } }
            @if !indexes.is_empty() {
                div.table { table.logs {
                    caption { "Each node's newest records, coloured by term. A leader begins its term with a no-op." }
                    thead { tr { th { "Index" } @for (name, _) in &logs { th { (name) } } } }
                    tbody { @for index in indexes.iter().rev() { tr {
                        th scope="row" { (index) }
                        @for (name, log) in &logs { td { (cell(snapshot, name, log, *index)) } }
                    } } }
                } }
            }
            @if !missing.is_empty() {
                p.faint {
                    "Not shown: " (missing.join(", ")) ". This gateway reads a log only from a node on its own machine "
                    "that responds."
                }
            }
        }
    }
}

fn cell(snapshot: &Snapshot, node: &str, log: &[LogRecord], index: u64) -> Markup {
    let Some(record) = log.iter().find(|record| record.index == index) else {
        let is_older = log.first().is_some_and(|oldest| index < oldest.index);
        return html! { span.faint { @if is_older { "…" } } };
    };
    html! {
        div.record.{ "term-" (record.term % COLOURS) }.uncommitted[!record.is_committed] {
            strong { "term " (record.term) }
            (content(record))
            @if !record.is_committed { em { "uncommitted" } }
        }
        @if let Some(earlier) = snapshot.history.replaced(node, record) {
            div.replaced { "replaced " s { "term " (earlier.term) " " (content(earlier)) } }
        }
    }
}

/// Names a record's block. It links only a committed one, because another block may yet be committed at that height.
fn content(record: &LogRecord) -> Markup {
    let Some((height, hash)) = record.block else { return html! { span { "no-op" } } };
    let name = format!("block {height}");
    html! {
        span { @if record.is_committed { (chain::link(height, &name)) } @else { (name) } } " "
        (short_hash(Hash(hash), 6))
    }
}

/// The terms that were seen to have a leader, newest first.
pub fn elections(visitor: &Visitor, snapshot: &Snapshot) -> Markup {
    html! {
        section #elections .card {
            h2 { "Elections" }
            ul.elections { @for (term, election) in snapshot.history.elections.iter().rev() { li {
                span.record.{ "term-" (term % COLOURS) } { strong { "term " (term) } }
                span {
                    strong { (election.leader) } " won"
                    @if !election.voters.is_empty() {
                        "; votes seen: " (election.voters.iter().map(String::as_str).collect::<Vec<_>>().join(", "))
                    }
                    br;
                    span.faint {
                        @match election.seen_ms {
                            Some(ms) => (time(visitor, ms)),
                            None => "before this page was opened",
                        }
                    }
                }
            } } }
            p.faint { "Sampled once a second until an hour after this page was last open." }
        }
    }
}

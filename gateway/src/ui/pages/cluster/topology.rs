//! The topology diagram: the nodes in a ring, the links between them, and the relays.

use std::f64::consts::{PI, TAU};

use maud::{Markup, html};
use raftbank_client::members::{FORKED, Member, UNREACHABLE};

use super::status_poller::Snapshot;

/// At most this many nodes fit in the ring.
const NODES_MAX: usize = 9;
const WIDTH: f64 = 360.0;
const NODE: f64 = 36.0;
const CENTRE: (f64, f64) = (WIDTH / 2.0, RING.1 + NODE + 4.0);
/// Horizontal and vertical radius.
const RING: (f64, f64) = (130.0, 105.0);

/// Draws the diagram. With `is_clickable`, clicking a link cuts or restores it.
pub fn draw(snapshot: &Snapshot, is_clickable: bool) -> Markup {
    let members = &snapshot.members[..snapshot.members.len().min(NODES_MAX)];
    // Three nodes form a triangle, and four a square.
    let first = if members.len() == 4 { -0.75 * PI } else { -0.5 * PI };
    let position = |at: usize| {
        let angle = first + TAU * at as f64 / members.len() as f64;
        (CENTRE.0 + RING.0 * angle.cos(), CENTRE.1 + RING.1 * angle.sin())
    };
    let on_this_chain = members.iter().filter(|member| member.role != FORKED);
    let highest = on_this_chain.filter_map(|member| member.height).max().unwrap_or(0);
    // Relays go below the lowest node and its caption.
    let relays = (0..members.len()).map(|at| position(at).1).fold(0.0, f64::max).round() + NODE + 28.0;
    let height = if snapshot.relays.is_empty() { relays } else { relays + 48.0 };
    html! {
        svg.bank viewBox={ "0 0 " (WIDTH) " " (height) } role="img" aria-label=(summary(snapshot)) {
            @for (one, other) in pairs(members.len()) {
                (link(snapshot, (&members[one].id, position(one)), (&members[other].id, position(other)), is_clickable))
            }
            @for (at, member) in members.iter().enumerate() { (node(member, position(at), highest)) }
            @let width = WIDTH / snapshot.relays.len().max(1) as f64;
            @for (at, (address, connected)) in snapshot.relays.iter().enumerate() {
                @let left = width * at as f64;
                @let middle = width * (at as f64 + 0.5);
                rect.relay x=(left + 4.0) y=(relays) width=(width - 8.0) height="44" rx="8" {}
                @let name = short(address, 44 / snapshot.relays.len());
                text x=(middle) y=(relays + 19.0) { (name) title { "relay " (address) } }
                text.faint x=(middle) y=(relays + 35.0) { "relay: " (listed(connected)) }
            }
        }
    }
}

/// All unordered pairs of indexes below `count`.
pub fn pairs(count: usize) -> impl Iterator<Item = (usize, usize)> {
    (0..count).flat_map(move |one| (one + 1..count).map(move |other| (one, other)))
}

fn link(
    snapshot: &Snapshot,
    (one, from): (&str, (f64, f64)),
    (other, to): (&str, (f64, f64)),
    is_clickable: bool,
) -> Markup {
    let is_cut = |from, to| snapshot.faults.as_ref().is_some_and(|faults| faults.is_cut(from, to));
    let class = if is_cut(one, other) || is_cut(other, one) { "link cut" } else { "link" };
    let [x1, y1, x2, y2] = [from.0, from.1, to.0, to.1].map(f64::round);
    let line = |class: &str| html! { line class=(class) x1=(x1) y1=(y1) x2=(x2) y2=(y2) {} };
    let press = is_clickable.then(|| format!("link-{one}-{other}"));
    html! { g data-press=[press] { (line(class)) @if is_clickable { (line("hit")) } } }
}

fn node(member: &Member, (x, y): (f64, f64), highest: u64) -> Markup {
    let behind = highest - member.height.unwrap_or(highest).min(highest);
    let x = x.round();
    let y = y.round();
    html! {
        g {
            circle class={ "node " (member.role) } cx=(x) cy=(y) r=(NODE) {}
            text x=(x) y=(y - 3.0) font-weight="600" { (short(&member.id, 8)) title { (member.id) } }
            text.role x=(x) y=(y + 13.0) { (member.role) }
            @if behind > 0 && ![UNREACHABLE, FORKED].contains(&member.role) { text.faint x=(x) y=(y + NODE + 14.0) { (behind) " behind" } }
        }
    }
}

fn short(name: &str, chars_max: usize) -> String {
    if name.len() <= chars_max {
        name.to_owned()
    } else {
        format!("{}…", name.chars().take(chars_max - 1).collect::<String>())
    }
}

fn listed(names: &[String]) -> String {
    match names {
        [] => "no nodes".to_owned(),
        names if names.len() <= 3 && names.iter().all(|name| name.len() <= 4) => names.join(" "),
        names => format!("{} nodes", names.len()),
    }
}

/// The state in one sentence, used as the caption and for screen readers.
pub fn summary(snapshot: &Snapshot) -> String {
    match snapshot.members.iter().find(|member| member.is_leader()) {
        _ if snapshot.members.is_empty() => "No node is reachable.".to_owned(),
        Some(leader) => format!("{} is the leader of a {}-node cluster.", leader.id, snapshot.members.len()),
        // A gateway on the small side of a partition cannot know more.
        None if snapshot.members.iter().any(|member| [UNREACHABLE, FORKED].contains(&member.role)) => {
            format!("The {}-node cluster has no leader that this gateway knows of.", snapshot.members.len())
        }
        None => format!("The {}-node cluster has no leader.", snapshot.members.len()),
    }
}

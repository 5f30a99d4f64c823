//! With `log.blocks`, tells a person who watches the node's terminal about each block and each election.

use std::time::{Duration, Instant};

use raftbank_consensus::Role;
use raftbank_ledger::{Account, Hash, Money};
use raftbank_node::{Node, Notice};
use raftbank_service::log::STORY;

use crate::format::grouped;

/// Further blocks within this time are summed up in one line.
const WINDOW: Duration = Duration::from_secs(1);
const LINES_PER_WINDOW: u64 = 5;
/// What a line of 80 columns has left after the time of day.
const LINE_CHARS: usize = 70;

/// What has been told so far.
#[derive(Debug)]
pub struct Story {
    window_start: Instant,
    blocks_in_window: u64,
    /// The last window was too busy, so this one only sums up.
    is_busy: bool,
    untold: Option<Untold>,
    /// The last line about the leadership, which is not repeated.
    leadership: String,
}

/// The blocks that have not had a line of their own.
#[derive(Debug)]
struct Untold {
    first: u64,
    last: u64,
    head: Hash,
    requests: u64,
}

impl Story {
    /// A story that begins now.
    pub fn new(now: Instant) -> Self {
        Self { window_start: now, blocks_in_window: 0, is_busy: false, untold: None, leadership: String::new() }
    }

    /// Logs the lines that a notice deserves.
    pub fn tell(&mut self, notice: &Notice, node: &Node) {
        self.end_window(false);
        let line = match notice {
            Notice::Committed { height, hash, requests, payments, .. } => {
                self.block(*height, *hash, *requests, payments)
            }
            Notice::Role { role, leader, term } => self.election(*role, leader.map(|leader| node.name(leader)), *term),
            _ => None,
        };
        if let Some(line) = line {
            tracing::info!(name: STORY, "{line}");
        }
    }

    /// Logs a summary, if one is due or the node has stopped.
    pub fn end_window(&mut self, has_stopped: bool) {
        let now = Instant::now();
        if (has_stopped || now >= self.window_start + WINDOW)
            && let Some(line) = self.summary(now)
        {
            tracing::info!(name: STORY, "{line}");
        }
    }

    fn summary(&mut self, now: Instant) -> Option<String> {
        self.window_start = now;
        self.is_busy = std::mem::take(&mut self.blocks_in_window) > LINES_PER_WINDOW;
        let Untold { first, last, head, requests } = self.untold.take()?;
        let blocks = if first == last { format!("block {last}") } else { format!("blocks {first} to {last}") };
        Some(format!("{blocks}  {}  {}", short(head), request_count(requests)))
    }

    fn block(&mut self, height: u64, hash: Hash, requests: usize, payments: &[Payment]) -> Option<String> {
        self.blocks_in_window += 1;
        if self.is_busy || self.blocks_in_window > LINES_PER_WINDOW {
            let untold = self.untold.get_or_insert(Untold { first: height, last: height, head: hash, requests: 0 });
            untold.last = height;
            untold.head = hash;
            untold.requests += requests as u64;
            return None;
        }
        let mut line = format!("block {height}  {}  ", short(hash));
        if payments.is_empty() {
            return Some(format!("{line}{}, no money moved", request_count(requests as u64)));
        }
        for (told, (from, to, amount)) in payments.iter().enumerate() {
            let payment = format!("{}{from} -> {to} {amount}", if told == 0 { "" } else { ", " });
            let rest = format!(" and {} more", grouped((payments.len() - told) as u64));
            if told > 0 && line.len() + payment.len() + rest.len() > LINE_CHARS {
                return Some(line + &rest);
            }
            line += &payment;
        }
        Some(line)
    }

    fn election(&mut self, role: Role, leader: Option<&str>, term: u64) -> Option<String> {
        let line = match (role, leader) {
            (Role::Leader, Some(leader)) => format!("term {term}: {leader} leads (this node)"),
            (_, Some(leader)) => format!("term {term}: {leader} leads"),
            (Role::Candidate, None) => "no leader: this node asks for votes".to_owned(),
            (_, None) => return None,
        };
        if line == self.leadership {
            return None;
        }
        self.leadership.clone_from(&line);
        Some(line)
    }
}

type Payment = (Account, Account, Money);

/// As long as in `bankctl status`.
pub fn short(hash: Hash) -> String {
    format!("{:.12}", hash.to_string())
}

fn request_count(count: u64) -> String {
    if count == 1 { "1 request".to_owned() } else { format!("{} requests", grouped(count)) }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use raftbank_ledger::Amount;

    use super::*;

    const HASH: Hash = Hash([0xab; 32]);

    #[test]
    fn block_names_as_many_payments_as_fit() {
        let payment =
            (Account::parse("alice").unwrap(), Account::parse("bob").unwrap(), Amount::new(5).unwrap().into());
        let line = |count| Story::new(Instant::now()).block(7, HASH, 1, &vec![payment.clone(); count]).unwrap();
        assert_eq!(line(0), "block 7  abababababab  1 request, no money moved");
        assert_eq!(line(1), "block 7  abababababab  alice -> bob 5");
        assert_eq!(line(2_002), "block 7  abababababab  alice -> bob 5, alice -> bob 5 and 2,000 more");
    }

    #[test]
    fn many_blocks_are_summed_up_until_a_window_is_quiet() {
        let now = Instant::now();
        let mut story = Story::new(now);
        assert_eq!((1..=100).filter_map(|height| story.block(height, HASH, 2, &[])).count(), 5);
        assert_eq!(story.summary(now).unwrap(), "blocks 6 to 100  abababababab  190 requests");
        assert_eq!(story.block(101, HASH, 1, &[]), None);
        assert_eq!(story.summary(now).unwrap(), "block 101  abababababab  1 request");
        assert!(story.block(102, HASH, 1, &[]).is_some());
    }
}

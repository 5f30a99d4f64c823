//! What a node has to say, as log lines.
//!
//! They are written after the answers of the same turn: whoever waits for a payment does not wait for a log. Blocks are
//! details. What shows at level info that a bank is at work is one line a minute.

use std::time::{Duration, Instant};

use raftbank_consensus::Role;
use raftbank_service::log::NOTICE;

use raftbank_node::{Node, Notice};

/// Between two lines about the blocks that were committed.
const SUMMARY_EVERY: Duration = Duration::from_secs(60);

/// What is to be logged.
#[derive(Debug, Default)]
pub struct Notices {
    waiting: Vec<Notice>,
    blocks: Option<Blocks>,
}

/// Blocks that no line at level info has told of.
#[derive(Debug)]
struct Blocks {
    since: Instant,
    blocks: u64,
    requests: usize,
    height: u64,
}

impl Notices {
    /// Keeps a notice until [`Notices::log`]. Blocks are only counted, unless they are logged one by one.
    pub fn add(&mut self, notice: Notice) {
        if let Notice::Committed { height, requests, .. } = notice {
            let blocks =
                self.blocks.get_or_insert_with(|| Blocks { since: Instant::now(), blocks: 0, requests: 0, height });
            blocks.blocks += 1;
            blocks.requests += requests;
            blocks.height = height;
            if !logs_details() {
                return;
            }
        }
        self.waiting.push(notice);
    }

    /// True if there is something for [`Notices::log`].
    pub fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Logs what waits.
    pub fn log(&mut self, node: &Node) {
        self.waiting.drain(..).for_each(|notice| log(&notice, node));
    }

    /// Sums up the blocks since the last time, if it was long ago or the node has ended.
    pub fn sum_up(&mut self, has_ended: bool) {
        if let Some(Blocks { blocks, requests, height, .. }) =
            self.blocks.take_if(|blocks| has_ended || blocks.since.elapsed() >= SUMMARY_EVERY)
        {
            tracing::info!(blocks, requests, height, "blocks committed");
        }
    }
}

/// Whether each request of a client and each block has a line of its own.
pub fn logs_details() -> bool {
    tracing::enabled!(tracing::Level::DEBUG)
}

fn log(notice: &Notice, node: &Node) {
    match notice {
        Notice::Role { role, leader, term } => {
            tracing::info!(
                name: NOTICE,
                role = role_name(*role),
                term,
                leader = leader.map_or("none", |leader| node.name(leader)),
                "role changed"
            );
        }
        Notice::Answered { what, forwarded_to, waited_ms } => {
            let forwarded_to = forwarded_to.map(|leader| node.name(leader));
            tracing::debug!(what, forwarded_to, waited_ms, "response sent");
        }
        Notice::HandingOver { to } => tracing::info!(to = node.name(*to), "transferring leadership"),
        Notice::Committed { height, hash, requests, balances } => {
            tracing::debug!(height, %hash, requests, "block committed");
            for (account, before, after) in balances {
                let (account, counts) = (account.as_str(), after.asset);
                let asset = (!counts.is_none()).then(|| counts.code());
                let after = counts.show(after.balance);
                match before.map(|before| counts.show(before)) {
                    Some(before) => tracing::debug!(height, account, %before, %after, asset, "balance"),
                    None => tracing::debug!(height, account, %after, asset, "balance of a new account"),
                }
            }
        }
        Notice::Warning(text) => tracing::warn!("{text}"),
        Notice::Info(text) => tracing::info!("{text}"),
    }
}

/// A role as `status` spells it.
pub fn role_name(role: Role) -> &'static str {
    match role {
        Role::Leader => "leader",
        Role::Candidate => "candidate",
        Role::Follower => "follower",
    }
}

//! Logs the node's notices.
//!
//! They are written after the responses of the same iteration, so that no payment waits for the log. Single blocks are
//! logged at debug level; at info level there is one summary a minute.

use std::time::{Duration, Instant};

use raftbank_consensus::Role;
use raftbank_service::log::{Logging, NOTICE};

use raftbank_node::{Node, Notice};

use super::story::Story;

/// The interval between summaries of committed blocks.
const SUMMARY_EVERY: Duration = Duration::from_secs(60);

/// The notices that are not logged yet.
pub struct Notices {
    logging: Logging,
    story: Option<Story>,
    waiting: Vec<Notice>,
    blocks: Option<BlockSummary>,
}

/// The blocks committed since the last summary.
#[derive(Debug)]
struct BlockSummary {
    since: Instant,
    blocks: u64,
    requests: usize,
    height: u64,
}

impl Notices {
    /// `tells_story` is the setting `log.blocks`.
    pub fn new(logging: Logging, tells_story: bool) -> Self {
        Self { logging, story: tells_story.then(|| Story::new(Instant::now())), waiting: Vec::new(), blocks: None }
    }

    /// Returns true if the log needs the details of each request and each block.
    pub fn wants_details(&self) -> bool {
        self.story.is_some() || tracing::enabled!(tracing::Level::DEBUG)
    }

    /// Queues a notice for [`Notices::log`]. Unless details are wanted, blocks are only counted.
    pub fn add(&mut self, notice: Notice) {
        if let Notice::Committed { height, requests, .. } = notice {
            let blocks = self.blocks.get_or_insert_with(|| BlockSummary {
                since: Instant::now(),
                blocks: 0,
                requests: 0,
                height,
            });
            blocks.blocks += 1;
            blocks.requests += requests;
            blocks.height = height;
            if !self.wants_details() {
                return;
            }
        }
        self.waiting.push(notice);
    }

    /// Returns true if any notice is queued.
    pub fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Logs the queued notices.
    pub fn log(&mut self, node: &Node) {
        for notice in self.waiting.drain(..) {
            log(&notice, node, self.story.is_some());
            if let Some(story) = &mut self.story {
                story.tell(&notice, node);
            }
        }
    }

    /// Logs the summaries of committed blocks and of dropped lines, if they are due or the node has stopped.
    pub fn log_summary(&mut self, has_ended: bool) {
        self.logging.report_dropped();
        if let Some(story) = &mut self.story {
            story.end_window(has_ended);
        }
        if let Some(BlockSummary { blocks, requests, height, .. }) =
            self.blocks.take_if(|blocks| has_ended || blocks.since.elapsed() >= SUMMARY_EVERY)
        {
            tracing::info!(blocks, requests, height, "blocks committed");
        }
    }
}

fn log(notice: &Notice, node: &Node, is_brief: bool) {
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
        Notice::Responded { what, forwarded_to, waited_ms } => {
            let forwarded_to = forwarded_to.map(|leader| node.name(leader));
            tracing::debug!(what, forwarded_to, waited_ms, "response sent");
        }
        Notice::PossibleDuplicate { .. } => {
            tracing::debug!("reporting a duplicate that may be this node's own earlier attempt");
        }
        Notice::TransferringLeadership { to } => tracing::info!(to = node.name(*to), "transferring leadership"),
        Notice::Committed { height, hash, requests, balances, .. } => {
            tracing::debug!(height, %hash, requests, "block committed");
            for (account, before, after) in balances {
                let account = account.as_str();
                let unit = after.asset;
                let asset = (!unit.is_none()).then(|| unit.code());
                let after = unit.show(after.balance);
                match before.map(|before| unit.show(before)) {
                    Some(before) => tracing::debug!(height, account, %before, %after, asset, "balance"),
                    None => tracing::debug!(height, account, %after, asset, "balance of a new account"),
                }
            }
        }
        Notice::Warning(text) => tracing::warn!("{text}"),
        // Its remedy is for an installation, and `bankctl status` has the one for a development cluster.
        Notice::Finding { text, .. } if is_brief => tracing::warn!("{text}"),
        Notice::Finding { text, remedy } => tracing::warn!("{text} -> {remedy}"),
        Notice::Info(text) => tracing::info!("{text}"),
    }
}

/// Returns the name of a role in `status`.
pub fn role_name(role: Role) -> &'static str {
    match role {
        Role::Leader => "leader",
        Role::Candidate => "candidate",
        Role::Follower => "follower",
    }
}

//! One side of a comparison: a running node, or the data directory of a stopped one.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use raftbank_api::FailKind;
use raftbank_client::NodeClient;
use raftbank_ledger::Block;
use raftbank_proofs::parse_block;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, ChildStdout, Command};

use crate::commands::history::node_blocks::NodeBlocks;
use crate::failure::Failure;
use crate::local::command::binary;

/// A block of a side.
pub struct SideBlock {
    pub block: Block,
    pub committed: bool,
}

/// What a side says about itself.
#[derive(Default)]
pub struct Diagnostics {
    /// The reason in its corruption flag, if any.
    pub stopped: Option<String>,
    /// The records that cannot be read.
    pub damage: Vec<String>,
    /// It has seen a fork, and follows no leader. Blocks that only it has may never reach the other side.
    pub is_cut_off: bool,
}

/// A stream of blocks from height 0. The diagnostics are complete once it has ended.
pub struct Side {
    blocks: BlockSource,
    pub diagnostics: Diagnostics,
}

enum BlockSource {
    Node(Box<NodeBlocks>),
    Dump { name: String, child: Box<Child>, lines: BufReader<ChildStdout> },
    Ended,
}

impl Side {
    /// Treats a directory as a data directory, and anything else as a socket.
    pub async fn open(name: &str, timeout: Duration) -> Result<Self, Failure> {
        if Path::new(name).is_dir() { Self::data_dir(name) } else { Self::node(name, timeout).await }
    }

    async fn node(name: &str, timeout: Duration) -> Result<Self, Failure> {
        // The sides of a fork have no quorum in common.
        let node = NodeClient::new(name, timeout).local();
        let status = node.status().await?;
        let is_forked = status.findings.iter().any(|finding| finding.check == "cluster.forked");
        let is_cut_off = is_forked && status.leader.is_none();
        // After a crash, only a leader could tell it that its last block was committed.
        if is_cut_off && status.last_index > status.commit_index {
            let message = format!("{name} does not serve the end of its log, which may hold acknowledged payments");
            let advice = "stop that node, and compare its data directory (runbook.md, Forked ledger)";
            return Err(Failure::new(FailKind::NotExecuted, "forked", message).hint(advice));
        }
        let blocks = Box::new(NodeBlocks::open(node, 0..=status.height).await?);
        Ok(Self {
            blocks: BlockSource::Node(blocks),
            diagnostics: Diagnostics { is_cut_off, ..Diagnostics::default() },
        })
    }

    fn data_dir(name: &str) -> Result<Self, Failure> {
        let program = binary("raftbankd")?;
        let mut command = Command::new(&program);
        command.arg("--dump").arg(name).stdout(Stdio::piped()).kill_on_drop(true);
        let mut child = command
            .spawn()
            .map_err(|error| Failure::internal(format!("cannot start {}: {error}", program.display())))?;
        let lines = BufReader::new(child.stdout.take().expect("its output is a pipe"));
        let blocks = BlockSource::Dump { name: name.to_owned(), child: Box::new(child), lines };
        let is_cut_off = Path::new(name).join("forked").exists();
        Ok(Self { blocks, diagnostics: Diagnostics { is_cut_off, ..Diagnostics::default() } })
    }

    /// Returns the next block, or `None` after the last one.
    pub async fn next(&mut self) -> Result<Option<SideBlock>, Failure> {
        match &mut self.blocks {
            BlockSource::Ended => return Ok(None),
            BlockSource::Node(blocks) => {
                if let Some(block) = blocks.next().await? {
                    return Ok(Some(SideBlock { block, committed: true }));
                }
            }
            BlockSource::Dump { name, child, lines } => {
                let mut line = String::new();
                while lines.read_line(&mut line).await.map_err(|error| unreadable(&error.to_string()))? > 0 {
                    if let Some(item) = parse_dump_line(line.trim_end(), &mut self.diagnostics)? {
                        return Ok(Some(item));
                    }
                    line.clear();
                }
                let status = child.wait().await.map_err(|error| unreadable(&error.to_string()))?;
                if !status.success() {
                    let message = format!("cannot read {name}; see the error from raftbankd above");
                    let kind = if status.code() == Some(6) { FailKind::Corruption } else { FailKind::Usage };
                    return Err(Failure::new(kind, "unreadable", message));
                }
            }
        }
        self.blocks = BlockSource::Ended;
        Ok(None)
    }
}

fn unreadable(why: &str) -> Failure {
    Failure::new(FailKind::Corruption, "unreadable", format!("cannot read one of the two chains: {why}"))
}

/// Parses a line of `raftbankd --dump`: a block, or the diagnostics at the end.
fn parse_dump_line(line: &str, diagnostics: &mut Diagnostics) -> Result<Option<SideBlock>, Failure> {
    let unexpected =
        || unreadable("unexpected output from raftbankd --dump; check that bankctl and raftbankd are the same version");
    let mut value: Value = serde_json::from_str(line).map_err(|_| unexpected())?;
    if let Some(damage) = value["damage"].as_array() {
        diagnostics.stopped = value["stopped"].as_str().map(str::to_owned);
        diagnostics.damage = damage.iter().filter_map(Value::as_str).map(str::to_owned).collect();
        return Ok(None);
    }
    let committed = value.as_object_mut().ok_or_else(unexpected)?.remove("uncommitted").is_none();
    let block = parse_block(&value.to_string()).map_err(|error| unreadable(&error.to_string()))?;
    Ok(Some(SideBlock { block, committed }))
}

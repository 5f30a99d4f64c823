//! One side of a comparison: a running node, or the data folder of a stopped one.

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

use crate::failure::Failure;
use crate::local::command::binary;

/// A block of a side.
pub struct Item {
    pub block: Block,
    pub committed: bool,
}

/// What a stopped node's folder tells beside its blocks.
#[derive(Default)]
pub struct Remarks {
    /// Why the node stopped, if it left a mark.
    pub stopped: Option<String>,
    /// What cannot be read.
    pub damage: Vec<String>,
}

/// Blocks from 0 on. The remarks are complete once all blocks were read.
pub struct Side {
    blocks: Blocks,
    pub remarks: Remarks,
}

enum Blocks {
    Node(raftbank_client::Blocks),
    Folder { name: String, child: Box<Child>, lines: BufReader<ChildStdout> },
    Ended,
}

impl Side {
    /// A folder is one that is a folder; everything else is taken for a socket.
    pub async fn open(name: &str, timeout: Duration) -> Result<Self, Failure> {
        if Path::new(name).is_dir() { Self::folder(name) } else { Self::node(name, timeout).await }
    }

    async fn node(name: &str, timeout: Duration) -> Result<Self, Failure> {
        let node = NodeClient::new(name, timeout);
        let blocks = node.blocks(0, None).await?;
        Ok(Self { blocks: Blocks::Node(blocks), remarks: Remarks::default() })
    }

    fn folder(name: &str) -> Result<Self, Failure> {
        let program = binary("raftbankd")?;
        let mut command = Command::new(&program);
        command.arg("--dump").arg(name).stdout(Stdio::piped()).kill_on_drop(true);
        let mut child = command
            .spawn()
            .map_err(|error| Failure::internal(format!("cannot start {}: {error}", program.display())))?;
        let lines = BufReader::new(child.stdout.take().expect("its output is a pipe"));
        let blocks = Blocks::Folder { name: name.to_owned(), child: Box::new(child), lines };
        Ok(Self { blocks, remarks: Remarks::default() })
    }

    /// The next block; `None` after the last one.
    pub async fn next(&mut self) -> Result<Option<Item>, Failure> {
        match &mut self.blocks {
            Blocks::Ended => return Ok(None),
            Blocks::Node(blocks) => {
                if let Some(block) = blocks.next().await? {
                    return Ok(Some(Item { block, committed: true }));
                }
            }
            Blocks::Folder { name, child, lines } => {
                let mut line = String::new();
                while lines.read_line(&mut line).await.map_err(|error| bad(&error.to_string()))? > 0 {
                    if let Some(item) = dumped(line.trim_end(), &mut self.remarks)? {
                        return Ok(Some(item));
                    }
                    line.clear();
                }
                let status = child.wait().await.map_err(|error| bad(&error.to_string()))?;
                if !status.success() {
                    let message = format!("cannot read {name}; see the error from raftbankd above");
                    let kind = if status.code() == Some(6) { FailKind::Corruption } else { FailKind::Usage };
                    return Err(Failure::new(kind, "unreadable", message));
                }
            }
        }
        self.blocks = Blocks::Ended;
        Ok(None)
    }
}

fn bad(why: &str) -> Failure {
    Failure::new(FailKind::Corruption, "unreadable", format!("cannot read one of the two chains: {why}"))
}

/// Takes a line of `raftbankd --dump`: a block, or the remarks at the end.
fn dumped(line: &str, remarks: &mut Remarks) -> Result<Option<Item>, Failure> {
    let wrong =
        || bad("unexpected output from raftbankd --dump; check that bankctl and raftbankd are the same version");
    let mut value: Value = serde_json::from_str(line).map_err(|_| wrong())?;
    if let Some(damage) = value["damage"].as_array() {
        remarks.stopped = value["stopped"].as_str().map(str::to_owned);
        remarks.damage = damage.iter().filter_map(Value::as_str).map(str::to_owned).collect();
        return Ok(None);
    }
    let committed = value.as_object_mut().ok_or_else(wrong)?.remove("uncommitted").is_none();
    let block = parse_block(&value.to_string()).map_err(|error| bad(&error.to_string()))?;
    Ok(Some(Item { block, committed }))
}

//! `--verify`: verifies a stopped node's data directory. It reads a copy, so the directory does not change.

use std::io::IsTerminal;
use std::path::Path;

use raftbank_service::{EXIT_CORRUPT, Failure, output};
use raftbank_store::SledStore;

use crate::args::Output;
use crate::data_dir::corruption_flag;
use crate::failure::of_store;
use crate::verify::{ExpectedCheckpoint, VerifyReport, chain};

/// Verifies the data directory, prints the result, and returns the exit code.
pub fn run(dir: &Path, against: Option<ExpectedCheckpoint>, output: Output) -> Result<u8, Failure> {
    let flag = corruption_flag::read(dir)?;
    if let Some(reason) = &flag {
        output::note(format_args!("raftbankd: a previous run of this node stopped on corruption: {reason}"));
    }
    let copy = SledStore::open_copy(dir).map_err(of_store)?;
    let show = std::io::stderr().is_terminal();
    let report = chain(&copy.reader, against.as_ref(), &mut |done, total| {
        if show {
            output::status(format_args!("\rverified {done} of {total} blocks"));
        }
        true
    })
    .map_err(of_store)?
    .expect("never cancelled");
    if show {
        output::note("");
    }
    match output {
        Output::Json => output::line(json(&report))?,
        Output::Table => output::text(table(&report))?,
    }
    if flag.is_some() && report.problem.is_none() {
        output::note(
            "raftbankd: the stored log is intact, but the node will not start while it is flagged as corrupt \
             (runbook.md, Lost or corrupt disk)",
        );
    }
    Ok(if report.problem.is_none() { 0 } else { EXIT_CORRUPT })
}

pub(crate) fn json(report: &VerifyReport) -> serde_json::Value {
    let mut object = serde_json::json!({
        "schema": 1,
        "ok": report.problem.is_none(),
        "height": report.height,
        "head": report.head.to_string(),
        "log_root": report.log_root.to_string(),
        "blocks": report.blocks,
        "transactions": report.transactions,
        "uncommitted": report.uncommitted,
    });
    if let Some(problem) = &report.problem {
        object["problem"] = problem.as_str().into();
    }
    object
}

pub(crate) fn table(report: &VerifyReport) -> String {
    let VerifyReport { height, head, log_root, blocks, transactions, uncommitted, problem, .. } = report;
    let result = problem.as_ref().map_or("ok".to_owned(), |problem| format!("CORRUPT: {problem}"));
    format!(
        "result        {result}\nheight        {height}\nhead          {head}\nlog root      {log_root}\n\
         blocks        {blocks}\ntransactions  {transactions}\nuncommitted   {uncommitted}\n"
    )
}

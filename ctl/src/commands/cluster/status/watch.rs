//! `status --watch`: redraws the status on a terminal, and otherwise prints one report after another.

use std::io::{IsTerminal, stdout};
use std::time::Duration;

use raftbank_client::availability::Verdict;
use tokio::time::sleep;

use super::{Report, verdict_text};
use crate::context::Context;
use crate::failure::Failure;
use crate::output::fit::Window;
use crate::output::{Format, line, reader_has_gone, visible_lines};

const INTERVAL: Duration = Duration::from_secs(1);
/// Erases from the second column first, because tmux copies a screen that is erased as a whole into its history.
const CLEAR_SCREEN: &str = "\x1b[1;2H\x1b[J\x1b[H\x1b[K";

pub async fn run(context: &Context) -> Result<(), Failure> {
    let refresh = async {
        while !reader_has_gone() {
            show(context).await;
            sleep(INTERVAL).await;
        }
    };
    tokio::select! {
        biased;
        _ = tokio::signal::ctrl_c() => Ok(()),
        () = refresh => Ok(()),
    }
}

/// A failure is shown like any other state, because the nodes may be restarting.
async fn show(context: &Context) {
    let out = context.out;
    let text = match Report::read(context, false).await {
        Ok(report) if out.format != Format::Table => return report.print(out),
        Err(failure) if out.format != Format::Table => return out.failure(&failure),
        Ok(report) => report.text(out),
        Err(failure) => verdict_text(&Verdict::unknown(visible_lines(&failure.message)), out),
    };
    if stdout().is_terminal() {
        line(&format!("{CLEAR_SCREEN}{}", first_screenful(&text)));
    } else {
        line(&format!("{text}\n"));
    }
}

/// Keeps the verdict from scrolling out of a small window.
fn first_screenful(text: &str) -> String {
    let Some(window) = Window::of_stdout() else { return text.to_owned() };
    let mut lines = Vec::new();
    let mut rows = 0;
    for line in text.lines() {
        rows += window.height_of(line);
        if rows >= window.rows && !lines.is_empty() {
            break;
        }
        lines.push(line);
    }
    lines.join("\n")
}

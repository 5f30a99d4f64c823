//! `get`: the value of a key, or a list of keys.

use std::io::{IsTerminal, stdout};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use raftbank_api::{KeysReply, ValueReply};
use raftbank_client::journal::csv::{cells, write_rows};
use raftbank_client::text::write_row;
use raftbank_ledger::KEY_BYTES_MAX;
use serde_json::{Value, json};

use crate::args::number;
use crate::context::{Context, suggest_local};
use crate::failure::Failure;
use crate::output::report::ReportOutput;
use crate::output::table::Table;
use crate::output::{Format, bytes, csv, line, note, visible_lines};

const KEY_COLUMNS: [&str; 3] = ["bytes", "key", "key_base64"];

/// `get`.
#[derive(Clone, Debug, Args)]
#[command(
    override_usage = "bankctl get <KEY> [--local]\n       bankctl get --list [PREFIX] [--limit <N>] [--local]",
    after_help = "\
Examples:
  bankctl get motd
  bankctl get --list           # all keys, with the sizes of their values
  bankctl get --list prices/   # only keys with this prefix"
)]
pub struct GetArgs {
    /// The key, or with --list a key prefix.
    #[arg(allow_hyphen_values = true, required_unless_present = "list")]
    key: Option<String>,
    /// List keys instead of showing a value.
    #[arg(long)]
    list: bool,
    /// List at most this many keys.
    #[arg(long, value_name = "N", requires = "list", allow_hyphen_values = true,
        value_parser = number::<usize, 1, { u64::MAX }>)]
    limit: Option<usize>,
    /// Read this node's possibly stale state without contacting a quorum.
    #[arg(long)]
    local: bool,
}

pub async fn run(context: &mut Context, args: GetArgs) -> Result<(), Failure> {
    let GetArgs { key, list, limit, local } = args;
    if list && key.as_deref() == Some("") {
        return Err(Failure::usage("bad_key", "the prefix is empty; to list all keys, leave it out"));
    }
    let key = key.unwrap_or_default();
    let context = &mut if local { context.stale().await? } else { context.clone() };
    if list {
        return keys(context, &key, limit.unwrap_or(usize::MAX), local).await;
    }
    if key.is_empty() || key.len() > KEY_BYTES_MAX {
        let message = format!("a key must be 1 to {KEY_BYTES_MAX} bytes long, but this one is {}", key.len());
        return Err(Failure::usage("bad_key", message));
    }
    let ValueReply { value, height, .. } =
        context.with_spinner(context.node.get(key.as_str(), local)).await.map_err(suggest_local)?;
    if local {
        context.say_who().await;
    }
    if context.out.is_json() {
        let object = json!({ "key": key, "value_base64": STANDARD.encode(&value), "height": height });
        context.out.result(object, String::new);
        return Ok(());
    }
    if stdout().is_terminal() {
        let text = String::from_utf8_lossy(&value);
        line(&visible_lines(text.strip_suffix('\n').unwrap_or(&text)));
    } else {
        bytes(&value);
    }
    Ok(())
}

async fn keys(context: &mut Context, prefix: &str, limit: usize, local: bool) -> Result<(), Failure> {
    let mut report = ReportOutput::new(context.out, "keys");
    let more = write_keys(&mut report, context, prefix, limit, local).await;
    let is_truncated = more == Ok(true);
    report.finish(more.map(drop)).await?;
    if is_truncated {
        note(&format!("more keys exist; the list was truncated by --limit {limit}"));
    }
    Ok(())
}

/// Writes page after page, and returns whether `limit` cut the list short. Each page is as recent as a `get`, so a key
/// that is set meanwhile may be missing.
async fn write_keys(
    report: &mut ReportOutput,
    context: &Context,
    prefix: &str,
    limit: usize,
    local: bool,
) -> Result<bool, Failure> {
    let mut writer = KeyWriter::new(context.out.format);
    let mut after = None;
    loop {
        let is_first = after.is_none();
        let KeysReply { height, keys: mut page, next } =
            context.node.keys(prefix, after, local).await.map_err(suggest_local)?;
        let room = limit - writer.count;
        let is_truncated = page.len() > room || (page.len() == room && next.is_some());
        let is_last = next.is_none() || page.len() >= room;
        page.truncate(room);
        if is_first {
            // The result has the height of its last page, which is not known yet if more pages follow.
            writer.begin(report, is_last.then_some(height));
        }
        for key in &page {
            writer.key(report, key, height);
        }
        if is_last || !report.advance((0, 0)).await {
            writer.end(report, prefix, height, is_truncated);
            return Ok(is_truncated);
        }
        after = next;
    }
}

/// Writes a list of keys in any output format.
struct KeyWriter {
    format: Format,
    table: Table<2>,
    /// The number of keys written so far.
    count: usize,
}

impl KeyWriter {
    fn new(format: Format) -> Self {
        Self { format, table: Table::new(["KEY", ">BYTES"]), count: 0 }
    }

    fn begin(&self, report: &mut ReportOutput, height: Option<u64>) {
        if self.format == Format::Json {
            let known = height.map_or(json!({}), |height| json!({ "height": height }));
            report.begin_list(known, "keys");
        }
    }

    /// Writes a key with the size of its value, as read at `height`.
    fn key(&mut self, report: &mut ReportOutput, row: &(Vec<u8>, u64), height: u64) {
        let (key, bytes) = row;
        let mut object = row_json(row);
        match self.format {
            Format::Table => self.table.row(&mut report.text, [shown(key), bytes.to_string()]),
            Format::Json => report.item(object),
            Format::Jsonl => {
                object["height"] = json!(height);
                report.json_line(object);
            }
            Format::Csv => {
                if self.count == 0 {
                    write_row(&mut report.text, &KEY_COLUMNS);
                }
                let row = Vec::from_iter(object.as_object().map(|row| cells(row, csv::audience())));
                write_rows(&mut report.text, &KEY_COLUMNS, &row);
            }
        }
        self.count += 1;
    }

    fn end(mut self, report: &mut ReportOutput, prefix: &str, height: u64, is_truncated: bool) {
        match self.format {
            Format::Json => report.end_object(json!({ "prefix": prefix, "height": height, "more": is_truncated })),
            Format::Table if self.count == 0 => report.text += &format!("no key begins with {prefix:?}\n"),
            Format::Table => self.table.flush(&mut report.text),
            Format::Jsonl | Format::Csv => {}
        }
    }
}

/// A key can be any bytes; `key` is there if they are text.
fn row_json((key, bytes): &(Vec<u8>, u64)) -> Value {
    let mut object = json!({ "key_base64": STANDARD.encode(key), "bytes": bytes });
    if let Ok(key) = std::str::from_utf8(key) {
        object["key"] = json!(key);
    }
    object
}

/// Formats a key for display, quoted and escaped if it has invisible characters.
pub fn shown(key: &[u8]) -> String {
    match std::str::from_utf8(key) {
        Ok(key) if key.trim() == key && !key.contains(raftbank_client::text::is_invisible) => key.to_owned(),
        _ => format!("{:?}", String::from_utf8_lossy(key)),
    }
}

#[cfg(test)]
mod tests {
    use super::shown;

    #[test]
    fn control_characters_in_keys_are_escaped() {
        assert_eq!(shown("größe/1 a".as_bytes()), "größe/1 a");
        assert_eq!(shown(b"\x1b[2J"), r#""\u{1b}[2J""#);
        assert_eq!(shown("a\u{202e}b".as_bytes()), r#""a\u{202e}b""#);
        assert_eq!(shown(b"a\n"), r#""a\n""#);
        assert_eq!(shown(b" a"), r#"" a""#);
        assert_eq!(shown(b"\xffa"), "\"\u{fffd}a\"");
    }
}

//! `get`: the value of a key, or a list of keys.

use std::io::{IsTerminal, stdout};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use raftbank_api::{KeysReply, ValueReply};
use raftbank_ledger::KEY_BYTES_MAX;
use serde_json::{Value, json};

use crate::args::{Format, number};
use crate::context::Context;
use crate::failure::Failure;
use crate::output::{bytes, json_line, line, note, reader_has_gone, table, visible_lines};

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
    let key = key.unwrap_or_default();
    if list {
        return keys(context, &key, limit.unwrap_or(usize::MAX), local).await;
    }
    if key.is_empty() || key.len() > KEY_BYTES_MAX {
        let message = format!("a key must be 1 to {KEY_BYTES_MAX} bytes long, but this one is {}", key.len());
        return Err(Failure::usage("bad_key", message));
    }
    let ValueReply { value, height, .. } = context.answer(context.node.get(key.as_str(), local)).await?;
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

/// Goes through the pages of the node. Each is as new as `get`; a key that is set meanwhile may be missing.
async fn keys(context: &mut Context, prefix: &str, limit: usize, local: bool) -> Result<(), Failure> {
    let format = context.out.format;
    let (mut rows, mut count, mut after) = (Vec::new(), 0, None);
    let (height, more) = loop {
        let KeysReply { height, keys: mut page, next } = context.node.keys(prefix, after, local).await?;
        let is_cut = page.len() > limit - count;
        page.truncate(limit - count);
        count += page.len();
        if format == Format::Jsonl {
            for row in &page {
                let mut object = row_json(row);
                object["height"] = json!(height);
                json_line(object);
            }
        } else {
            rows.extend(page);
        }
        after = next;
        if after.is_none() || count == limit || reader_has_gone() {
            break (height, count == limit && (is_cut || after.is_some()));
        }
    };
    match format {
        Format::Jsonl => {}
        Format::Json | Format::Csv => {
            let keys: Vec<Value> = rows.iter().map(row_json).collect();
            let object = json!({ "prefix": prefix, "height": height, "keys": keys, "more": more });
            context.out.result(object, String::new);
        }
        Format::Table if rows.is_empty() => context.out.tell(&format!("no key begins with {prefix:?}")),
        Format::Table => {
            let cells = rows.iter().map(|(key, bytes)| [shown(key), bytes.to_string()]);
            context.out.tell(&table(["KEY", ">BYTES"], cells));
        }
    }
    if more {
        note(&format!("more keys exist; the list was truncated by --limit {limit}"));
    }
    Ok(())
}

/// A key can be any bytes; `key` is there if they are text.
fn row_json((key, bytes): &(Vec<u8>, u64)) -> Value {
    let mut object = json!({ "key_base64": STANDARD.encode(key), "bytes": bytes });
    if let Ok(key) = std::str::from_utf8(key) {
        object["key"] = json!(key);
    }
    object
}

/// A key as people can read it: in quotes if anything in it cannot be seen.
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
    fn a_key_does_nothing_to_a_terminal() {
        assert_eq!(shown("größe/1 a".as_bytes()), "größe/1 a");
        assert_eq!(shown(b"\x1b[2J"), r#""\u{1b}[2J""#);
        assert_eq!(shown("a\u{202e}b".as_bytes()), r#""a\u{202e}b""#);
        assert_eq!(shown(b"a\n"), r#""a\n""#);
        assert_eq!(shown(b" a"), r#"" a""#);
        assert_eq!(shown(b"\xffa"), "\"\u{fffd}a\"");
    }
}

//! JSON that is written piece by piece, without building a [`Value`](serde_json::Value) for each row.

use std::io;
use std::ops::Range;

use serde::Serialize;
use serde_json::ser::Formatter;

use crate::text::visible_json;

/// How a program spells JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JsonStyle {
    /// Fields in the order of their declaration, as the gateway sends them.
    Declared,
    /// Fields sorted by name and invisible characters escaped, as `bankctl` prints them.
    Sorted,
}

/// Writes objects, or one object around lists of any length.
#[derive(Debug)]
pub struct JsonWriter {
    style: JsonStyle,
    /// The last object, and the range of each `"name":value` in it. Reused between rows.
    encoded: Vec<u8>,
    fields: Vec<Range<usize>>,
    /// The quoted names of the enclosing object's fields so far.
    written: Vec<String>,
    is_list_empty: bool,
}

impl JsonWriter {
    /// A writer that has written nothing.
    pub fn new(style: JsonStyle) -> Self {
        Self { style, encoded: Vec::new(), fields: Vec::new(), written: Vec::new(), is_list_empty: true }
    }

    /// Writes a whole object. Only its top level is sorted.
    pub fn object(&mut self, out: &mut String, object: &impl Serialize) {
        let start = out.len();
        let (text, fields) = self.encode(object);
        out.push('{');
        for (at, field) in fields.iter().enumerate() {
            if at > 0 {
                out.push(',');
            }
            out.push_str(&text[field.clone()]);
        }
        out.push('}');
        self.escape(out, start);
    }

    /// Starts the list `name` of the enclosing object, after those fields of `known` that precede it. Ends the previous
    /// list, if there is one.
    pub fn begin_list(&mut self, out: &mut String, known: &impl Serialize, name: &str) {
        let name = format!("\"{name}\"");
        self.write_fields(out, known, Some(&name));
        out.push_str(if self.written.is_empty() { "" } else { "," });
        out.push_str(&name);
        out.push_str(":[");
        self.written.push(name);
        self.is_list_empty = true;
    }

    /// Appends an object to the current list.
    pub fn item(&mut self, out: &mut String, object: &impl Serialize) {
        if !std::mem::take(&mut self.is_list_empty) {
            out.push(',');
        }
        self.object(out, object);
    }

    /// Ends the current list, and then the enclosing object with the fields of `whole` that are still missing.
    pub fn end(&mut self, out: &mut String, whole: &impl Serialize) {
        self.write_fields(out, whole, None);
        out.push('}');
    }

    fn write_fields(&mut self, out: &mut String, object: &impl Serialize, until: Option<&str>) {
        let start = out.len();
        let mut written = std::mem::take(&mut self.written);
        out.push(if written.is_empty() { '{' } else { ']' });
        let is_sorted = self.style == JsonStyle::Sorted;
        let (text, fields) = self.encode(object);
        for field in fields.iter().map(|field| &text[field.clone()]) {
            let name = field.split(':').next().unwrap_or(field);
            if until.is_some_and(|until| name == until || (is_sorted && name > until)) {
                break;
            }
            if written.iter().all(|known| known != name) {
                out.push_str(if written.is_empty() { "" } else { "," });
                out.push_str(field);
                written.push(name.to_owned());
            }
        }
        self.written = written;
        self.escape(out, start);
    }

    fn encode(&mut self, object: &impl Serialize) -> (&str, &[Range<usize>]) {
        self.encoded.clear();
        self.fields.clear();
        let mut serializer = serde_json::Serializer::with_formatter(&mut self.encoded, MarkFields { depth: 0 });
        object.serialize(&mut serializer).expect("bodies serialise to JSON");
        let text = str::from_utf8(&self.encoded).expect("JSON is UTF-8");
        let mut start = 1;
        for (end, _) in text.match_indices(FIELD_END) {
            self.fields.push(start..end);
            start = end + 2;
        }
        if self.style == JsonStyle::Sorted {
            // The quote that ends a name sorts before every character of a name.
            self.fields.sort_unstable_by_key(|field| &self.encoded[field.clone()]);
        }
        (text, &self.fields)
    }

    fn escape(&self, out: &mut String, start: usize) {
        if self.style == JsonStyle::Sorted && out.as_bytes()[start..].iter().fold(0, |max, byte| *byte.max(&max)) > b'~'
        {
            let raw = out.split_off(start);
            out.push_str(&visible_json(&raw));
        }
    }
}

/// Occurs nowhere in compact JSON.
const FIELD_END: char = '\n';

/// Compact JSON with [`FIELD_END`] after each field of the outermost object.
struct MarkFields {
    depth: u32,
}

impl Formatter for MarkFields {
    fn begin_object<W: io::Write + ?Sized>(&mut self, writer: &mut W) -> io::Result<()> {
        self.depth += 1;
        writer.write_all(b"{")
    }

    fn end_object<W: io::Write + ?Sized>(&mut self, writer: &mut W) -> io::Result<()> {
        self.depth -= 1;
        writer.write_all(b"}")
    }

    fn end_object_value<W: io::Write + ?Sized>(&mut self, writer: &mut W) -> io::Result<()> {
        if self.depth == 1 { writer.write_all(&[FIELD_END as u8]) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;
    use serde::Serialize;
    use serde_json::json;

    use super::{JsonStyle, JsonWriter};
    use crate::text::visible_json;

    #[derive(Serialize)]
    struct Row {
        time_ms: u64,
        time: String,
        by: Option<u8>,
        metadata: BTreeMap<String, String>,
    }

    #[derive(Serialize)]
    struct Whole<'a> {
        to: u8,
        rows: &'a [Row],
        account: &'a str,
    }

    proptest! {
            #[test]
            fn pieces_join_to_the_serialised_whole(texts in prop::collection::vec("[\\x00-\\xff\u{202e}]{0,9}", 0..4)) {
                let row = |text: &String| {
                    Row { time_ms: 1, time: text.clone(), by: None, metadata: [(text.clone(), text.clone())].into() }
                };
                let rows: Vec<_> = texts.iter().map(row).collect();
                let whole = Whole { to: 7, rows: &rows, account: "a\u{9b}" };
                for (style, expected) in [
                    (JsonStyle::Declared, serde_json::to_string(&whole)?),
                    (JsonStyle::Sorted, visible_json(&serde_json::to_value(&whole)?.to_string()).into_owned()),
                ] {
                    let mut writer = JsonWriter::new(style);
    let mut out = String::new();
    let frame = Whole { rows: &[], ..whole };
                    writer.begin_list(&mut out, &frame, "rows");
                    for row in &rows {
    writer.item(&mut out, row);
    }
                    writer.end(&mut out, &frame);
                    prop_assert_eq!(out, expected);
                }
            }
        }

    #[test]
    fn late_fields_follow_the_lists() {
        let mut writer = JsonWriter::new(JsonStyle::Sorted);
        let mut out = String::new();
        writer.begin_list(&mut out, &json!({ "z": 1 }), "one");
        writer.item(&mut out, &json!({}));
        writer.begin_list(&mut out, &json!({}), "two");
        writer.end(&mut out, &json!({ "a": 2, "one": [], "z": 1 }));
        assert_eq!(out, r#"{"one":[{}],"two":[],"a":2,"z":1}"#);
    }
}

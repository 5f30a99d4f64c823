//! A block as one line of an export.
//!
//! A JSON tree takes up to a hundred times the memory of its text, so a line is never parsed as a whole: it is split
//! into its header and its requests, and only one of them is a tree at a time.

use raftbank_ledger::{
    BLOCK_BYTES_MAX, BLOCK_REQUESTS_MAX, Blinding, Block, Entry, HEADER_VERSION, HEADER_VERSION_BLINDED, Hash, Header,
    Seed, VERSION_PLAUSIBLE_MAX,
};
use serde::de::IgnoredAny;
use serde_json::{Deserializer, Value, json};

use super::read::{Fields, parse_entry, parse_value};
use super::write::entry_json;
use crate::error::ProofError;
use crate::text;

const WHAT: &str = "the block";
/// Only hashes, numbers and a node name precede this in a canonical line.
const REQUESTS: &str = "\"requests\":[";

/// A block with everything that is hashed.
pub fn block_json(block: &Block) -> Value {
    header_json(block, block.movement_root(), block.entries.iter().map(entry_json).collect())
}

/// Parses one line of [`block_json`], without its line feed. Only the block's own hash is verified.
///
/// # Errors
/// The line is malformed or not canonical.
pub fn parse_block(line: &str) -> Result<Block, ProofError> {
    parse_exported(line, |_| None)
}

/// [`parse_block`] that also reads what 0.4.0 exports at feature level 4: a line that has the block's hash, but lacks
/// its movement root. `execute` must then find that root.
pub(crate) fn parse_exported(line: &str, execute: impl FnOnce(&Block) -> Option<Hash>) -> Result<Block, ProofError> {
    let (header_line, mut block) = read(line, |request| {
        let entry = parse_entry(request)?;
        Ok((entry.encode().len(), entry))
    })?;
    let Err(error) = check_header(&header_line, &block, block.movement_root()) else { return Ok(block) };
    block.header.blinding_hash = Some(execute(&block).ok_or(error)?);
    check_header(&header_line, &block, None).map(|()| block)
}

/// `parse` reads a request, checks its spelling, and also returns its encoded size.
pub(crate) fn parse_block_with(
    line: &str,
    parse: fn(&str) -> Result<(usize, Entry), ProofError>,
) -> Result<Block, ProofError> {
    let (header_line, block) = read(line, parse)?;
    check_header(&header_line, &block, None).map(|()| block)
}

fn check_header(line: &str, block: &Block, movement_root: Option<Hash>) -> Result<(), ProofError> {
    text::check_canonical(WHAT, line, &header_json(block, movement_root, Vec::new()).to_string())
}

/// Returns the line without its requests, whose spelling is not checked yet, and the block.
fn read(line: &str, parse: fn(&str) -> Result<(usize, Entry), ProofError>) -> Result<(String, Block), ProofError> {
    let (without_requests, requests) = split(line)?;
    let value = parse_value(WHAT, &without_requests)?;
    let (header, blinding) = Fields::of(WHAT, &value)?.header(requests.len())?;
    let mut entries = Vec::with_capacity(requests.len());
    let mut bytes = 0;
    for request in requests {
        let (size, entry) = parse(request)?;
        bytes += size;
        if bytes > BLOCK_BYTES_MAX {
            return Err(ProofError::malformed(WHAT, format!("its requests exceed {BLOCK_BYTES_MAX} bytes")));
        }
        entries.push(entry);
    }
    Ok((without_requests, Block { header, blinding, entries }))
}

/// The line with an empty list of requests, and the text of each request.
fn split(line: &str) -> Result<(String, Vec<&str>), ProofError> {
    let Some((before, mut rest)) = line.split_once(REQUESTS) else { return Ok((line.to_owned(), Vec::new())) };
    let mut requests = Vec::new();
    while !rest.starts_with(']') {
        if requests.len() == BLOCK_REQUESTS_MAX {
            return Err(ProofError::malformed(WHAT, format!("it has more than {BLOCK_REQUESTS_MAX} requests")));
        }
        if !requests.is_empty() {
            rest = rest.strip_prefix(',').ok_or_else(|| ProofError::malformed(WHAT, "it is not in canonical form"))?;
        }
        let mut values = Deserializer::from_str(rest).into_iter::<IgnoredAny>();
        let value = values.next().ok_or_else(|| ProofError::malformed(WHAT, "it is truncated"))?;
        value.map_err(|error| ProofError::malformed(WHAT, format!("request {}: {error}", requests.len())))?;
        let request;
        (request, rest) = rest.split_at(values.byte_offset());
        requests.push(request);
    }
    Ok(([before, REQUESTS, rest].concat(), requests))
}

fn header_json(Block { header, blinding, .. }: &Block, movement_root: Option<Hash>, requests: Vec<Value>) -> Value {
    let mut object = json!({
        "schema": 1, "height": header.height, "hash": header.hash().to_string(),
        "previous": header.previous.to_string(), "term": header.term, "proposer": header.proposer.as_str(),
        "time_ms": header.time_ms, "nonce": header.nonce, "difficulty": header.difficulty,
        "transaction_root": header.transaction_root.to_string(), "state_root": header.state_root.to_string(),
        "version": header.version, "cluster_id": header.cluster_id.to_string(),
    });
    if let Some(Blinding { seed, cursor }) = blinding {
        object["seed"] = json!(text::base64(&seed.0));
        if let Some(cursor) = cursor {
            object["backfill_cursor"] = json!(cursor.to_string());
        }
    }
    if let Some(root) = &movement_root {
        object["movement_root"] = json!(root.to_string());
    }
    object["requests"] = Value::Array(requests);
    object
}

impl Fields<'_> {
    fn header(&self, request_count: usize) -> Result<(Header, Option<Blinding>), ProofError> {
        for (field, known) in [("schema", 1), ("version", HEADER_VERSION_BLINDED)] {
            let newer = u64::from(known) + 1..=VERSION_PLAUSIBLE_MAX.into();
            if let Some(found) = self.number(field).ok().filter(|found| newer.contains(found)) {
                return Err(ProofError::Newer(format!("block {field} {found}")));
            }
        }
        if !self.object.get("requests").is_some_and(Value::is_array) {
            return Err(self.invalid("requests"));
        }
        let (version, blinding) = match u32::try_from(self.number("version")?) {
            Ok(HEADER_VERSION) => (HEADER_VERSION, None),
            Ok(HEADER_VERSION_BLINDED) => (HEADER_VERSION_BLINDED, Some(self.blinding()?)),
            _ => return Err(self.invalid("version")),
        };
        let movement_root =
            self.object.contains_key("movement_root").then(|| self.hash("movement_root")).transpose()?;
        let header = Header {
            version,
            cluster_id: self.hash("cluster_id")?,
            height: self.number("height")?,
            previous: self.hash("previous")?,
            term: self.number("term")?,
            proposer: self.node("proposer")?,
            time_ms: self.number("time_ms")?,
            request_count: u32::try_from(request_count).map_err(|_| self.invalid("requests"))?,
            transaction_root: self.hash("transaction_root")?,
            state_root: self.hash("state_root")?,
            blinding_hash: blinding.map(|blinding| movement_root.unwrap_or_else(|| blinding.hash())),
            difficulty: u8::try_from(self.number("difficulty")?).map_err(|_| self.invalid("difficulty"))?,
            nonce: self.number("nonce")?,
        };
        Ok((header, blinding))
    }

    fn blinding(&self) -> Result<Blinding, ProofError> {
        let seed = Seed(self.bytes("seed")?.try_into().map_err(|_| self.invalid("seed"))?);
        let cursor = self.object.contains_key("backfill_cursor").then(|| self.hash("backfill_cursor")).transpose()?;
        Ok(Blinding { seed, cursor })
    }
}

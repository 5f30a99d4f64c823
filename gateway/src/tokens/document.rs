//! The text of the tokens file, split into entries.
//!
//! Each entry is parsed on its own, so a mistake disables one token and no other. Commands replace only the text of the
//! entry that they change: serializing an entry that was not understood would drop the restriction that it was meant to
//! have.

use std::collections::HashMap;
use std::fmt;
use std::path::Path;

use raftbank_client::ledger::{Hash, RequestId};
use raftbank_client::text::visible;
use raftbank_service::Failure;
use serde::Deserialize;
use toml::de::{DeTable, ValueDeserializer};
use toml::{Table, Value};

use super::entry::{self, Section};
use super::{Token, storage};

const BANNER: &str = "# API tokens, managed by `raftbank-httpd token`. This file holds only hashes, no secrets.\n\n";
/// With a name, a first line that tells running gateways of a revocation while they cannot load the file.
const TOMBSTONE: &str = "# revoked: ";

/// A tokens file.
pub struct Document {
    /// The text before the first entry.
    head: String,
    /// Id prefixes of revoked tokens. Only a token that is created with one may use it.
    pub reserved: Vec<RequestId>,
    /// Set by `token import`: like `http.cluster_tokens`, but in the very write that removes the imported entries.
    pub uses_cluster: bool,
    pub entries: Vec<TokenTable>,
    unknown_keys: Vec<String>,
    /// Why a gateway refuses the whole file: it may be a botched copy.
    pub fatal: Option<String>,
}

/// One `[[token]]`, with the comments directly above it.
pub struct TokenTable {
    text: String,
    /// The number of its first line.
    line: usize,
    pub state: ParseResult,
}

/// The result of parsing an entry.
pub enum ParseResult {
    Valid(Box<Token>),
    /// It does not work. `problem` is `None` if the cause is a rewrite by an older version.
    Disabled {
        name: Option<String>,
        ids: Option<RequestId>,
        problem: Option<String>,
    },
}

impl Document {
    /// Reads a file that a gateway would load.
    pub fn load(path: &Path) -> Result<Self, Failure> {
        let document = Self::parse(&storage::read_text(path)?);
        document.fatal.as_ref().map_or(Ok(()), |why| Err(storage::invalid(path, why)))?;
        Ok(document)
    }

    /// Splits any text.
    pub fn parse(text: &str) -> Self {
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let mut sections = split(text).into_iter();
        let head = sections.next().unwrap_or_default();
        if let Some(expanded) = expand_inline_tokens(head) {
            return Self::parse(&(expanded + &text[head.len()..]));
        }
        let mut document = Self {
            head: head.to_owned(),
            reserved: Vec::new(),
            uses_cluster: false,
            entries: Vec::new(),
            unknown_keys: Vec::new(),
            fatal: None,
        };
        document.fatal = document.read_head().err();
        let mut line = 1 + head.matches('\n').count();
        for text in sections {
            let state = read_entry(text, line, &mut document.fatal);
            document.entries.push(TokenTable { text: text.to_owned(), line, state });
            line += text.matches('\n').count();
        }
        document.disable_shared_names();
        document
    }

    fn read_head(&mut self) -> Result<(), String> {
        let describe = |error| describe(&self.head, 1, &error);
        for (key, value) in DeTable::parse(&self.head).map_err(describe)?.into_inner() {
            let line = 1 + self.head[..key.span().start].matches('\n').count();
            match key.get_ref().as_ref() {
                "reserved" => self.reserved = Vec::deserialize(ValueDeserializer::from(value)).map_err(describe)?,
                "cluster_tokens" => {
                    self.uses_cluster = bool::deserialize(ValueDeserializer::from(value)).map_err(describe)?;
                }
                "token" => return Err(format!("line {line}: each `token` must start with [[token]]")),
                key => self.unknown_keys.push(format!("line {line}: unknown key `{}`", visible(key))),
            }
        }
        Ok(())
    }

    fn disable_shared_names(&mut self) {
        let mut counts = HashMap::<String, usize>::new();
        for name in self.entries.iter().filter_map(TokenTable::name) {
            *counts.entry(name.to_owned()).or_default() += 1;
        }
        for entry in &mut self.entries {
            if entry.token().is_some_and(|token| token.needs_unique_name() && counts[token.name.as_str()] > 1) {
                let problem = format!("line {}: `name`: another token has the same name", entry.line);
                entry.state = disabled(&entry.text, Some(problem));
            }
        }
    }

    /// Every mistake, with its line and key.
    pub fn problems(&self) -> Vec<String> {
        let of_entry = |entry: &TokenTable| match &entry.state {
            ParseResult::Disabled { name, problem: Some(problem), .. } => {
                let token = name.as_ref().map_or("this token".to_owned(), |name| format!("token {}", visible(name)));
                Some(format!("{problem} ({token} does not work)"))
            }
            _ => None,
        };
        self.unknown_keys.iter().cloned().chain(self.entries.iter().filter_map(of_entry)).collect()
    }

    /// Appends a token.
    pub fn push(&mut self, token: Token) {
        // The file loads, so gateways need no tombstones, and one must not hit the next holder of a name.
        self.head = self.head.split_inclusive('\n').filter(|line| !line.starts_with(TOMBSTONE)).collect();
        if self.head.is_empty() && self.entries.is_empty() {
            BANNER.clone_into(&mut self.head);
        }
        let last = self.entries.last().map_or(&self.head, |entry| &entry.text);
        let text = if last.ends_with("\n\n") { "" } else { "\n" }.to_owned() + &entry::render(&token);
        self.entries.push(TokenTable { text, line: 0, state: ParseResult::Valid(Box::new(token)) });
    }

    /// Removes every entry with this name, and keeps their ids reserved. Returns whether there was one.
    pub fn remove(&mut self, name: &str) -> bool {
        let removed: Vec<TokenTable> = self.entries.extract_if(.., |entry| entry.is_named(name)).collect();
        for entry in &removed {
            // Without its header, the next token is part of this entry. Its text is kept for the repair.
            if entry.has_several_names() {
                let comments: String = entry.text.lines().map(|line| format!("# {line}\n")).collect();
                self.head = format!("{comments}\n{}", self.head);
            }
            if let Some(ids) = entry.ids() {
                self.reserve(ids);
            }
        }
        !removed.is_empty()
    }

    /// Announces a revocation to gateways that cannot load the file.
    pub fn add_tombstone(&mut self, name: &str) {
        self.head.insert_str(0, &format!("{TOMBSTONE}{}\n", visible(name)));
    }

    fn reserve(&mut self, ids: &RequestId) {
        if self.reserved.contains(ids) {
            return;
        }
        // Replacing a list that was not understood would lose its other prefixes.
        let Ok(head) = DeTable::parse(&self.head) else { return };
        let old = head.get_ref().iter().find(|(key, _)| key.get_ref() == "reserved").map(|(_, value)| value.clone());
        if old.is_some_and(|old| Vec::<RequestId>::deserialize(ValueDeserializer::from(old)).is_err()) {
            return;
        }
        self.reserved.push(ids.clone());
        let list = Value::from(self.reserved.iter().map(RequestId::as_str).collect::<Vec<_>>());
        self.set_in_head("reserved", &list);
    }

    /// Has the gateways that load this file accept the cluster's tokens.
    pub fn use_cluster(&mut self) {
        self.uses_cluster = true;
        self.set_in_head("cluster_tokens", &Value::Boolean(true));
    }

    fn set_in_head(&mut self, name: &str, value: &Value) {
        let span = DeTable::parse(&self.head).ok().and_then(|head| {
            head.get_ref().iter().find(|(key, _)| key.get_ref() == name).map(|(_, value)| value.span())
        });
        match span {
            Some(span) => self.head.replace_range(span, &value.to_string()),
            None => {
                let comments =
                    self.head.split_inclusive('\n').take_while(|line| is_comment(line) || line.trim().is_empty());
                self.head.insert_str(comments.map(str::len).sum(), &format!("{name} = {value}\n\n"));
            }
        }
    }
}

impl fmt::Display for Document {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut texts = [&self.head].into_iter().chain(self.entries.iter().map(|entry| &entry.text));
        texts
            .try_for_each(|text| write!(f, "{text}{}", if text.is_empty() || text.ends_with('\n') { "" } else { "\n" }))
    }
}

impl TokenTable {
    /// Its token, if that works.
    pub fn token(&self) -> Option<&Token> {
        if let ParseResult::Valid(token) = &self.state { Some(token) } else { None }
    }

    pub fn name(&self) -> Option<&str> {
        match &self.state {
            ParseResult::Valid(token) => Some(token.name.as_str()),
            ParseResult::Disabled { name, .. } => name.as_deref(),
        }
    }

    pub fn ids(&self) -> Option<&RequestId> {
        match &self.state {
            ParseResult::Valid(token) => token.ids.as_ref(),
            ParseResult::Disabled { ids, .. } => ids.as_ref(),
        }
    }

    /// Whether it has this name. The mistake in an invalid entry may be in that very key, or be a missing header.
    pub fn is_named(&self, name: &str) -> bool {
        match self.token() {
            Some(token) => token.name.as_str() == name,
            None => strings(&self.text).any(|(key, value)| value == name && (key == "name" || self.name().is_none())),
        }
    }

    /// The hashes of its secrets, even if it is invalid: another gateway may have an intact copy.
    pub fn secrets(&self) -> Vec<Hash> {
        match self.token() {
            Some(token) => token.secrets().collect(),
            None if self.has_several_names() => Vec::new(),
            None => {
                let hashes = strings(&self.text).filter(|(key, _)| key.ends_with("sha256"));
                hashes.filter_map(|(_, hash)| hash.parse().ok()).collect()
            }
        }
    }

    fn has_several_names(&self) -> bool {
        strings(&self.text).filter(|(key, _)| key == "name").count() > 1
    }

    /// Replaces its token.
    pub fn set(&mut self, token: Token) {
        let comments: String = self.text.split_inclusive('\n').take_while(|line| is_comment(line)).collect();
        self.text = comments + &entry::render(&token);
        self.state = ParseResult::Valid(Box::new(token));
    }
}

/// The names that were revoked while the file could not be loaded.
pub fn tombstones(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter_map(|line| line.strip_prefix(TOMBSTONE))
}

fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with('#')
}

/// The head, then each entry. A misspelt header starts an entry too, so that it does not spoil the one before.
fn split(text: &str) -> Vec<&str> {
    let mut sections = Vec::new();
    let mut start = 0;
    let mut end = 0;
    let mut comments = 0;
    for line in text.split_inclusive('\n') {
        let header = line.trim_start().strip_prefix("[[").and_then(|rest| rest.split(']').next());
        if header.is_some_and(|name| !name.contains('.')) {
            sections.push(&text[start..end - comments]);
            start = end - comments;
        }
        comments = if is_comment(line) && !line.starts_with(TOMBSTONE) { comments + line.len() } else { 0 };
        end += line.len();
    }
    sections.push(&text[start..]);
    sections
}

/// Rewrites `token = [{ … }]` as `[[token]]` entries. Older versions write `token = []` after the last revocation.
fn expand_inline_tokens(head: &str) -> Option<String> {
    let mut table: Table = head.parse().ok()?;
    let tokens = table.remove("token")?;
    let tokens = tokens.as_array().filter(|tokens| tokens.iter().all(Value::is_table))?;
    let entry = |token: &Value| format!("\n{}", Table::from_iter([("token".to_owned(), vec![token.clone()].into())]));
    Some(format!("{BANNER}{table}{}", tokens.iter().map(entry).collect::<String>()))
}

/// A syntax error also goes into `fatal`, unless that holds an earlier one.
fn read_entry(text: &str, line: usize, fatal: &mut Option<String>) -> ParseResult {
    match toml::from_str(text).map(Section::token) {
        Ok(Ok(Some(token))) => ParseResult::Valid(Box::new(token)),
        Ok(Ok(None)) => disabled(text, None),
        Ok(Err(why)) => disabled(text, Some(format!("line {line}: {why}"))),
        Err(error) => {
            let problem = describe(text, line, &error);
            if DeTable::parse(text).is_err() {
                fatal.get_or_insert_with(|| problem.clone());
            }
            disabled(text, Some(problem))
        }
    }
}

fn disabled(text: &str, problem: Option<String>) -> ParseResult {
    let value = |wanted: &str| strings(text).find(|(key, _)| key == wanted).map(|(_, value)| value);
    ParseResult::Disabled {
        name: value("name"),
        ids: value("ids").and_then(|ids| RequestId::parse(&ids).ok()),
        problem,
    }
}

/// The `key = value` lines of a text that need not be valid TOML, without quotes and comments.
fn strings(text: &str) -> impl Iterator<Item = (String, String)> {
    let bare = |text: &str| text.trim().trim_matches(['"', '\'']).to_owned();
    let pairs = text.lines().filter_map(|line| line.split('#').next()?.split_once('='));
    pairs.map(move |(key, value)| (bare(key), bare(value)))
}

/// An error in a text that starts at line `first`, with its line and key.
fn describe(text: &str, first: usize, error: &toml::de::Error) -> String {
    let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
    let message =
        error.message().replacen("unknown field", "unknown key", 1).replacen("missing field", "missing key", 1);
    // An error in a value does not name its key, which is the last one before it.
    let key = match strings(before).last() {
        Some((key, _)) if !message.contains("key") => format!("`{key}`: "),
        _ => String::new(),
    };
    let line = first + before.matches('\n').count();
    format!("line {line}: {}", visible(&(key + &message)))
}

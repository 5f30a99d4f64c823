//! The `raftbank-httpd token` commands on the tokens file.

use std::path::Path;

use raftbank_client::ledger::Hash;
use raftbank_client::text::visible;
use raftbank_os::file::read_text;
use raftbank_service::Failure;

use super::definition::token_of;
use super::document::{Document, ParseResult};
use super::kept::{self, ClusterCopy, Revocations};
use super::secret::Scheme;
use super::storage::{self, LOAD_BYTES_MAX, WRITE_BYTES_MAX};
use super::used::UsedNamesAndPrefixes;
use super::{Expiry, Token, Tokens, secret};
use crate::args::AddArgs;

const SECRET_BYTES_MAX: u64 = 1_024;

/// A new secret.
#[derive(Debug)]
pub struct Issued {
    /// The secret, which is stored nowhere.
    pub secret: String,
    /// Its hash.
    pub sha256: Hash,
    /// When it stops working.
    pub expires: Option<Expiry>,
    /// When the secret that it replaces does.
    pub old_expires: Option<Expiry>,
    /// Warnings for the operator.
    pub warnings: Vec<String>,
}

/// Creates a token.
///
/// # Errors
/// The name or the id prefix is taken, an argument is invalid, or the file is full or cannot be written.
pub fn add(path: &Path, args: AddArgs) -> Result<Issued, Failure> {
    let secret_file = args.dev_secret_file.clone();
    let mut token = token_of(args)?;
    let _lock = storage::lock(path)?;
    let mut document = Document::load(path)?;
    let mut used = UsedNamesAndPrefixes::default();
    used.add_file(&document);
    used.check(&token)?;
    token.set_created();
    let secret = match secret_file {
        Some(file) => chosen_secret(&file, path, &document)?,
        None => secret::generate()?,
    };
    let issued = issue(path, &document, &mut token, secret);
    document.push(token);
    write_grown(path, &document)?;
    Ok(issued)
}

fn chosen_secret(file: &Path, path: &Path, document: &Document) -> Result<String, Failure> {
    let text = read_text(file, SECRET_BYTES_MAX).map_err(Failure::io(format!("cannot read {}", file.display())))?;
    let secret = text.map(|text| text.trim().to_owned()).filter(|secret| !secret.is_empty());
    let secret = secret.ok_or_else(|| bad_argument("--dev-secret-file", "the file is empty or too long"))?;
    let revoked = revoked_secrets(path)?;
    if Scheme::ALL.into_iter().any(|scheme| revoked.contains_key(&scheme.hash(&secret))) {
        return Err(Failure::Usage("this secret was revoked, which is final; choose another".to_owned()));
    }
    match Tokens::of(document).find(&secret) {
        Some(other) => Err(Failure::Usage(format!("token {} already has this secret; choose another", other.name))),
        None => Ok(secret),
    }
}

/// The secrets that were revoked on this machine, and those in the gateway's copy of the cluster's tokens.
/// An unreadable copy counts as empty.
fn revoked_secrets(path: &Path) -> Result<Revocations, Failure> {
    let mut revoked = kept::revocations(path)?;
    revoked.extend(ClusterCopy::load(path).unwrap_or_default().tokens.revoked);
    Ok(revoked)
}

/// Gives a token a new secret. The previous one works until [`end_old`]. Without `expires`, the expiry stays.
///
/// # Errors
/// No working token has this name, its last rotation is unfinished, or the file is full or cannot be written.
pub fn renew(path: &Path, name: &str, expires: Option<&str>) -> Result<Issued, Failure> {
    let expires = expiry(expires)?;
    let _lock = storage::lock(path)?;
    let mut document = Document::load(path)?;
    let (at, mut token) = find(path, &document, name)?;
    let is_revoked = ClusterCopy::load(path).is_ok_and(|copy| copy.tokens.revoked.contains_key(&token.sha256));
    if is_revoked || kept::revocations(path)?.contains_key(&token.sha256) {
        return Err(Failure::Usage(format!("token {name} was revoked; remove it with: token revoke {name} --local")));
    }
    check_renewable(&token, token.previous().as_slice(), expires)?;
    token.old_sha256 = Some(token.sha256);
    token.old_expires = token.expires;
    token.expires = expires.or(token.expires);
    let issued = issue(path, &document, &mut token, secret::generate()?);
    document.entries[at].set(token);
    write_grown(path, &document)?;
    Ok(issued)
}

/// Takes back the secret with this hash: the token becomes `before` again, or is removed if it was new.
pub(super) fn withdraw(path: &Path, sha256: Hash, before: Option<Token>) -> Result<(), Failure> {
    let _lock = storage::lock(path)?;
    let mut document = Document::load(path)?;
    let has_secret = |token: &Token| token.sha256 == sha256;
    let Some(at) = document.entries.iter().position(|entry| entry.token().is_some_and(has_secret)) else {
        return Ok(());
    };
    match before {
        Some(token) => document.entries[at].set(token),
        None => drop(document.entries.remove(at)),
    }
    storage::write(path, &document.to_string())
}

/// A token has at most two secrets. Dropping an `old` one that still works would lock out the clients that use it.
pub(super) fn check_renewable(token: &Token, old: &[Token], expires: Option<Expiry>) -> Result<(), Failure> {
    let name = &token.name;
    if old.iter().any(|old| !old.has_expired()) {
        return Err(Failure::Usage(format!(
            "the old secret of token {name} still works; once no client uses it, run: token renew {name} --end-old"
        )));
    }
    if token.has_expired() && expires.is_none() {
        return Err(Failure::Usage(format!("token {name} has expired; renew it with --expires")));
    }
    Ok(())
}

/// Finishes a rotation by revoking the previous secret.
///
/// # Errors
/// No working token has this name, or the file cannot be written.
pub fn end_old(path: &Path, name: &str) -> Result<(), Failure> {
    let _lock = storage::lock(path)?;
    let mut document = Document::load(path)?;
    let (at, token) = find(path, &document, name)?;
    document.entries[at].set(token.without_old_secret());
    storage::write(path, &document.to_string())
}

/// Revokes a token, whatever is wrong with its entry or the file. Its id prefix stays reserved for a successor.
/// Returns what is still wrong with the file.
///
/// # Errors
/// No token has this name, or the file cannot be read or written.
pub fn revoke(path: &Path, name: &str) -> Result<Vec<String>, Failure> {
    let _lock = storage::lock(path)?;
    let mut document = Document::parse(&String::from_utf8_lossy(&storage::read(path, usize::MAX)?));
    if !document.remove(name) {
        // A broken file may be the reason why the name was not found, so its error comes first.
        Document::load(path)?;
        return Err(unknown(name));
    }
    let text = document.to_string();
    let mut left = Document::parse(&text);
    if left.fatal.is_none() && text.len() <= LOAD_BYTES_MAX {
        storage::write(path, &text)?;
        return Ok(warnings(path, &left));
    }
    // A running gateway cannot load this file, and so keeps the tokens that it has. It still reads the tombstones, in
    // `Tokens::without_revoked`.
    left.add_tombstone(name);
    storage::write(path, &left.to_string())?;
    let why = Document::load(path).err().map(|error| error.to_string()).unwrap_or_default();
    Ok(vec![format!("no gateway can start until the file is repaired: {why}")])
}

fn find(path: &Path, document: &Document, name: &str) -> Result<(usize, Token), Failure> {
    let at = document.entries.iter().position(|entry| entry.is_named(name)).ok_or_else(|| unknown(name))?;
    let why = match &document.entries[at].state {
        ParseResult::Valid(token) => return Ok((at, (**token).clone())),
        ParseResult::Disabled { problem: Some(problem), .. } => {
            format!("{problem}; correct it, or revoke token {name}")
        }
        ParseResult::Disabled { problem: None, .. } => {
            format!("an older version has rewritten the file and disabled token {name}; revoke it and add it again")
        }
    };
    Err(storage::invalid(path, why))
}

fn issue(path: &Path, document: &Document, token: &mut Token, secret: String) -> Issued {
    secret::assign(token, &secret);
    Issued {
        secret,
        sha256: token.sha256,
        expires: token.expires,
        old_expires: token.old_expires,
        warnings: warnings(path, document),
    }
}

fn warnings(path: &Path, document: &Document) -> Vec<String> {
    match Tokens::of(document).check(path) {
        Ok(()) => Vec::new(),
        Err(error) => vec![error.to_string()],
    }
}

fn write_grown(path: &Path, document: &Document) -> Result<(), Failure> {
    let text = document.to_string();
    if text.len() > WRITE_BYTES_MAX {
        let why = format!(
            "the file would exceed {} MiB, so nothing was changed; revoke unused tokens",
            WRITE_BYTES_MAX >> 20
        );
        return Err(storage::invalid(path, why));
    }
    storage::write(path, &text)
}

pub(super) fn expiry(argument: Option<&str>) -> Result<Option<Expiry>, Failure> {
    argument.map(Expiry::from_argument).transpose().map_err(|why| bad_argument("--expires", why))
}

pub(super) fn bad_argument(what: &str, why: impl std::fmt::Display) -> Failure {
    Failure::Usage(format!("{what}: {why}"))
}

pub(super) fn unknown(name: &str) -> Failure {
    Failure::Usage(format!("token {} does not exist; see raftbank-httpd token list", visible(name)))
}

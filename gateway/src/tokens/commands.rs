//! The `raftbank-httpd token` commands on the tokens file.

use std::path::Path;

use nix::unistd::User;
use raftbank_client::ledger::{Author, Hash, RequestId};
use raftbank_client::text::visible;
use raftbank_os::file::read_text;
use raftbank_os::time::now_ms;
use raftbank_service::Failure;

use super::document::{Document, ParseResult};
use super::kept::{self, ClusterCopy, Revocations};
use super::secret::Scheme;
use super::storage::{self, LOAD_BYTES_MAX, WRITE_BYTES_MAX};
use super::used::UsedNamesAndPrefixes;
use super::{Expiry, Token, Tokens, secret};
use crate::args::AddArgs;
use crate::rights::{FieldNames, Limit, Rights, Role, Scope};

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
    // `Token::is_author` needs this time, so that a `spend` token inherits nothing from the last holder of its name.
    // It is read under the lock, so that it is later than that holder's revocation.
    token.created_ms = token.rights.has(Role::Spend).then(now_ms);
    let secret = match secret_file {
        Some(file) => chosen_secret(&file, path, &document)?,
        None => secret::generate()?,
    };
    let mut issued = issue(path, &document, &mut token, secret);
    issued.warnings.extend(unused_limits(&token.rights));
    document.push(token);
    write_grown(path, &document)?;
    Ok(issued)
}

/// Warnings about the options that restrict nothing.
pub(super) fn unused_limits(rights: &Rights) -> Vec<String> {
    let can_pay = rights.may_pay() || rights.has(Role::Approve);
    let flags = [("--payee", !rights.payees.is_empty()), ("--up-to", !rights.up_to.is_empty())].into_iter();
    let unused = flags.filter(|(_, is_given)| *is_given && !can_pay);
    unused.map(|(flag, _)| format!("{flag} limits payments, but this token cannot make payments")).collect()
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

/// The token that the arguments describe, still without a secret.
pub(super) fn token_of(args: AddArgs) -> Result<Token, Failure> {
    let AddArgs { name, roles, accounts, payees, up_to, ids, expires, local: _, dev_secret_file: _ } = args;
    let name = Author::parse(&name).map_err(|error| bad_argument("name", error))?;
    let is_numeric_uid = !name.is_known();
    if is_numeric_uid {
        return Err(bad_argument("name", format!("{name} looks like a numeric user id; choose another name")));
    }
    let accounts = accounts.into_iter().map(Scope::try_from).collect::<Result<_, _>>();
    let up_to = up_to.into_iter().map(Limit::try_from).collect::<Result<_, _>>();
    let accounts = accounts.map_err(|why| bad_argument("--account", why))?;
    let up_to = up_to.map_err(|why| bad_argument("--up-to", why))?;
    let payees = payees.into_iter().map(Scope::try_from).collect::<Result<_, _>>();
    let payees = payees.map_err(|why| bad_argument("--payee", why))?;
    let ids = ids.as_deref().map(RequestId::parse).transpose().map_err(|why| bad_argument("--ids", why))?;
    let expires = expiry(expires.as_deref())?;
    let rights = Rights { roles, accounts, payees, up_to };
    rights.validate(FieldNames::FLAGS).map_err(Failure::Usage)?;
    let is_restricted = !rights.accounts.is_empty() || !rights.payees.is_empty() || !rights.up_to.is_empty();
    if rights.is_metrics_only() && (is_restricted || ids.is_some()) {
        let why = "cannot be combined with --account, --payee, --up-to or --ids: it only reads /metrics";
        return Err(bad_argument("--role metrics", why));
    }
    let only_reads = rights.roles.iter().all(|role| matches!(role, Role::Audit | Role::Read | Role::Metrics));
    if only_reads && rights.has(Role::Audit) && !rights.covers_all() {
        let why = "would not restrict this token, because the audit role reads every account; use --role read";
        return Err(bad_argument("--account", why));
    }
    if rights.has(Role::Spend) && User::from_name(name.as_str()).is_ok_and(|user| user.is_some()) {
        let why = format!(
            "{name} is also a user of this machine, whose holds would count as the token's own; choose another name, \
             such as customer:{name}"
        );
        return Err(bad_argument("name", why));
    }
    Ok(Token { name, sha256: Hash::ZERO, old_sha256: None, expires, old_expires: None, ids, created_ms: None, rights })
}

/// Gives a token a new secret. The previous one works until [`end_old`]. Without `expires`, the expiry stays.
///
/// # Errors
/// No working token has this name, or the file is full or cannot be written.
pub fn renew(path: &Path, name: &str, expires: Option<&str>) -> Result<Issued, Failure> {
    let expires = expiry(expires)?;
    let _lock = storage::lock(path)?;
    let mut document = Document::load(path)?;
    let (at, mut token) = find(path, &document, name)?;
    check_renewable(&token, expires)?;
    let is_revoked = ClusterCopy::load(path).is_ok_and(|copy| copy.tokens.revoked.contains_key(&token.sha256));
    if is_revoked || kept::revocations(path)?.contains_key(&token.sha256) {
        return Err(Failure::Usage(format!("token {name} was revoked; remove it with: token revoke {name} --local")));
    }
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

pub(super) fn check_renewable(token: &Token, expires: Option<Expiry>) -> Result<(), Failure> {
    if token.has_expired() && expires.is_none() {
        return Err(Failure::Usage(format!("token {} has expired; renew it with --expires", token.name)));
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
        let mut warnings = warnings(path, &left);
        if text.len() > WRITE_BYTES_MAX {
            let oversized =
                "the file exceeds 4 MiB, so gateways up to 0.3.0 miss this revocation; revoke unused tokens";
            warnings.push(oversized.to_owned());
        }
        return Ok(warnings);
    }
    // A running gateway cannot load this file, and so keeps the tokens that it has. It still reads the tombstones, in
    // `Tokens::without_revoked`.
    left.add_tombstone(name);
    storage::write(path, &left.to_string())?;
    let why = Document::load(path).err().map(|error| error.to_string()).unwrap_or_default();
    Ok(vec![format!(
        "no gateway can start until the file is repaired, and those up to 0.3.0 miss this revocation: {why}"
    )])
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

//! The `raftbank-httpd token` commands on the cluster's tokens.
//!
//! Two machines can run them at once, and the ledger has no compare-and-set. So a command reads again after it has
//! written: a new secret that has met a rival is revoked before anyone sees it, and a revocation goes on until its
//! token has no secret left.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use raftbank_client::ApiError;
use raftbank_client::api::FailKind;
use raftbank_client::api::settings::Setting;
use raftbank_client::ledger::{Hash, VALUE_BYTES_MAX};
use raftbank_service::Failure;

use super::chain::{self, ChainTokens, Secret};
use super::commands::{self, Issued};
use super::document::Document;
use super::node::{Node, failure};
use super::used::UsedNamesAndPrefixes;
use super::{Token, delivery, kept, secret};

/// The most tokens of a cluster. Every gateway reads them all after each change.
pub const TOKENS_MAX: usize = 50_000;
/// How often a revocation reads the tokens, while others keep renewing its token.
const ROUNDS_MAX: usize = 10;

/// Creates a token.
pub async fn add(node: &Node, path: &Path, mut token: Token) -> Result<Issued, Failure> {
    let not_done = format!("token {} was not created", token.name);
    let unreachable = format!("{not_done}; for a token that only this machine's gateway accepts, add --local");
    let chain = node.tokens().await.map_err(|error| failure(&unreachable, &error))?;
    let mut used = used_on(&chain, &BTreeSet::new());
    check_room(used.count() + 1)?;
    used.add_file(&Document::load(path)?);
    used.check(&token)?;
    token.set_created();
    issue(node, token, None, &not_done).await
}

/// Gives a token a new secret. Its newest secret so far stays valid, and an older one that has expired is revoked.
pub async fn renew(node: &Node, path: &Path, name: &str, expires: Option<&str>) -> Result<Issued, Failure> {
    let expires = commands::expiry(expires)?;
    let not_done = format!("token {name} was not renewed");
    let chain = node.tokens().await.map_err(|error| failure(&not_done, &error))?;
    let newest = &chain.newest().get(name).ok_or_else(|| commands::unknown(name))?.token;
    if kept::revocations(path)?.contains_key(&newest.sha256) {
        return Err(Failure::Usage(format!(
            "token {name} is revoked on this machine; finish with: token revoke {name}"
        )));
    }
    let old: Vec<_> = old_secrets(&chain, name).iter().map(|sha256| Token::clone(&chain.live[sha256].token)).collect();
    commands::check_renewable(newest, &old, expires)?;
    let older = old.iter().map(|old| chain::revocation(old.sha256, name));
    node.write(older.collect()).await.map_err(|error| failure(&not_done, &error))?;
    let token = Token { expires: expires.or(newest.expires), ..Token::clone(newest) };
    Ok(Issued { old_expires: newest.expires, ..issue(node, token, Some(newest.sha256), &not_done).await? })
}

/// The hashes of all live secrets of a token.
pub fn all_secrets(chain: &ChainTokens, name: &str) -> BTreeSet<Hash> {
    chain.secrets_of(name).iter().map(|secret| secret.token.sha256).collect()
}

/// The same without its newest.
pub fn old_secrets(chain: &ChainTokens, name: &str) -> BTreeSet<Hash> {
    let mut hashes = all_secrets(chain, name);
    if let Some(newest) = chain.newest().get(name) {
        hashes.remove(&newest.token.sha256);
    }
    hashes
}

/// What a revocation has found.
pub enum Revoked {
    /// Secrets, which are revoked now.
    Now,
    /// The token, but none of the selected secrets.
    NoSuchSecret,
    /// Only revoked secrets of this name.
    Earlier,
    NoSuchToken,
}

/// Revokes the `known` secrets and those that `select` finds on the chain.
pub async fn revoke(
    node: &Node,
    name: &str,
    known: &BTreeSet<Hash>,
    select: fn(&ChainTokens, &str) -> BTreeSet<Hash>,
) -> Result<Revoked, ApiError> {
    for round in 0..ROUNDS_MAX {
        let chain = node.tokens().await?;
        let mut hashes = select(&chain, name);
        hashes.extend(known.iter().filter(|sha256| !chain.revoked.contains_key(sha256)));
        if hashes.is_empty() {
            return Ok(if round > 0 || !known.is_empty() {
                Revoked::Now
            } else if !chain.secrets_of(name).is_empty() {
                Revoked::NoSuchSecret
            } else if chain.revoked.values().any(|owner| owner == name) {
                Revoked::Earlier
            } else {
                Revoked::NoSuchToken
            });
        }
        node.write(hashes.into_iter().map(|sha256| chain::revocation(sha256, name)).collect()).await?;
    }
    Err(ApiError::new(FailKind::NotExecuted, "overloaded", "another command keeps renewing this token"))
}

/// The names and prefixes of the live secrets, apart from some.
pub fn used_on(chain: &ChainTokens, except: &BTreeSet<Hash>) -> UsedNamesAndPrefixes {
    let mut used = UsedNamesAndPrefixes::default();
    let others = chain.live.values().filter(|secret| !except.contains(&secret.token.sha256));
    for secret in others {
        used.add_token(&secret.token);
    }
    used
}

/// Checks that the cluster may have this many tokens.
pub fn check_room(count: usize) -> Result<(), Failure> {
    if count <= TOKENS_MAX {
        return Ok(());
    }
    Err(Failure::Usage(format!(
        "a cluster has at most {TOKENS_MAX} tokens, and this would make {count}, so nothing was changed; revoke unused \
         and expired tokens"
    )))
}

/// The setting of a secret, if it fits.
pub fn setting_of(secret: &Secret) -> Result<Setting, Failure> {
    let setting = secret.setting();
    if setting.value.len() <= VALUE_BYTES_MAX {
        return Ok(setting);
    }
    Err(Failure::Usage(format!(
        "the rights of token {} take {} bytes, but a cluster token's rights may take at most {VALUE_BYTES_MAX}; name \
         its accounts by prefix, as in 'shop:*'",
        secret.token.name,
        setting.value.len()
    )))
}

/// The warning about a secret that may be valid, and that nobody has.
pub fn stranded(name: &str) -> String {
    format!(
        "the new secret of token {name} could be neither written nor withdrawn. If it counts as the newest, \
         --end-old ends the secret in use: add a second token instead, and revoke {name} once its clients have moved"
    )
}

async fn issue(node: &Node, mut token: Token, replaces: Option<Hash>, not_done: &str) -> Result<Issued, Failure> {
    let secret = secret::generate()?;
    secret::assign(&mut token, &secret);
    let token = Arc::new(token);
    let setting = setting_of(&Secret { token: Arc::clone(&token), replaces })?;
    // Otherwise the token might have a newest secret that nobody knows.
    let unconfirmed = |error: ApiError| {
        let what = match delivery::print(&secret) {
            Ok(()) => format!("the new secret of token {} is printed above, but not confirmed; try it", token.name),
            Err(lost) => format!("{} ({lost})", stranded(token.name.as_str())),
        };
        failure(&what, &ApiError { kind: FailKind::Unknown, ..error })
    };
    match node.write(vec![setting]).await {
        Err(error) if error.kind == FailKind::Unknown => return Err(unconfirmed(error)),
        written => written.map_err(|error| failure(not_done, &error))?,
    }
    let chain = node.tokens().await.map_err(unconfirmed)?;
    let own: BTreeSet<Hash> = [token.sha256].into_iter().chain(replaces).collect();
    let is_alone = used_on(&chain, &own).check(&token).is_ok();
    if is_alone && own.iter().all(|sha256| chain.live.contains_key(sha256)) {
        return Ok(Issued {
            secret,
            sha256: token.sha256,
            expires: token.expires,
            old_expires: None,
            warnings: Vec::new(),
        });
    }
    let rival = format!("{not_done}: another command changed the same name or prefix at the same moment");
    let undo = chain::revocation(token.sha256, token.name.as_str());
    node.write(vec![undo]).await.map_err(|error| failure(&rival, &error))?;
    Err(Failure::Usage(format!("{rival}; see raftbank-httpd token list, and try again")))
}

//! `token import`: moves the tokens of the file to the cluster, with their secrets. It can be repeated at any point.

use std::collections::{BTreeSet, HashSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftbank_client::api::settings::Setting;
use raftbank_client::ledger::Hash;
use raftbank_service::Failure;

use super::chain::{self, ChainTokens, Secret};
use super::cluster::{check_room, setting_of, used_on};
use super::document::Document;
use super::node::{Node, failure};
use super::used::UsedNamesAndPrefixes;
use super::{Token, kept, storage};

/// A running gateway has the imported tokens by then, so their requests and streams outlive the file's entries.
const HANDOVER: Duration = Duration::from_secs(1);

/// What became of the file's tokens.
#[derive(Default)]
pub struct Imported {
    /// The names of those that are new to the cluster.
    pub moved: Vec<String>,
    /// How many the cluster had already.
    pub present: usize,
    /// The names of those that are revoked.
    pub revoked: Vec<String>,
    /// The names of the cluster's tokens that this import has revoked, because they were revoked in this file.
    pub ended: Vec<String>,
    /// Why the others stay in the file.
    pub problems: Vec<String>,
}

/// The settings to write, and the entries to remove afterwards.
struct Plan<'a> {
    chain: &'a ChainTokens,
    revoked_here: kept::Revocations,
    revoked_names: HashSet<&'a str>,
    used: UsedNamesAndPrefixes,
    /// Written first, so that an interrupted import never takes an old secret for one that was ended.
    old_secrets: Vec<Setting>,
    settings: Vec<Setting>,
    removed: BTreeSet<Hash>,
    report: Imported,
}

/// Moves every token that it can, and has this gateway accept the cluster's tokens.
pub async fn run(node: &Node, path: &Path) -> Result<Imported, Failure> {
    let not_done = |error| failure("the import did not finish, and the tokens file is unchanged; run it again", &error);
    let _lock = storage::lock(path)?;
    let mut document = Document::load(path)?;
    let chain = node.tokens().await.map_err(not_done)?;
    let mut removed = kept::removals(path)?;
    // A file that has seen a secret end has that secret's successor, and not an older copy.
    let ended_elsewhere = chain.revoked.iter().filter(|(sha256, _)| !removed.contains_key(sha256));
    let mut plan = Plan {
        chain: &chain,
        revoked_here: kept::revocations(path)?,
        revoked_names: ended_elsewhere.map(|(_, name)| name.as_str()).collect(),
        used: used_on(&chain, &BTreeSet::new()),
        old_secrets: Vec::new(),
        settings: document
            .reserved
            .iter()
            .filter(|ids| !chain.reserved.contains(ids))
            .map(chain::reservation)
            .collect(),
        removed: BTreeSet::new(),
        report: Imported { problems: document.problems(), ..Imported::default() },
    };
    for token in document.entries.iter().filter_map(|entry| entry.token()) {
        match plan.add(token) {
            Ok(()) => _ = plan.removed.insert(token.sha256),
            Err(why) => plan.report.problems.push(format!("token {}: {why}", token.name)),
        }
    }
    check_room(plan.used.count())?;
    node.write(plan.old_secrets).await.map_err(not_done)?;
    node.write(plan.settings).await.map_err(not_done)?;
    for token in document.entries.iter().filter_map(|entry| entry.token()) {
        for sha256 in token.secrets() {
            _ = removed.remove(&sha256);
        }
    }
    removed.retain(|sha256, _| !chain.revoked.contains_key(sha256));
    node.write(removed.iter().map(|(sha256, name)| chain::revocation(*sha256, name)).collect())
        .await
        .map_err(not_done)?;
    let ended = removed.into_iter().filter(|(sha256, _)| chain.live.contains_key(sha256));
    plan.report.ended = ended.map(|(_, name)| name).collect();
    kept::clear_removals(path)?;
    if !plan.report.moved.is_empty() {
        tokio::time::sleep(HANDOVER).await;
    }
    document.entries.retain(|entry| entry.token().is_none_or(|token| !plan.removed.contains(&token.sha256)));
    document.use_cluster();
    storage::write(path, &document.to_string())?;
    Ok(plan.report)
}

impl Plan<'_> {
    fn add(&mut self, token: &Token) -> Result<(), String> {
        let name = token.name.to_string();
        let is_revoked = |sha256| self.chain.revoked.contains_key(&sha256) || self.revoked_here.contains_key(&sha256);
        if is_revoked(token.sha256) {
            self.report.revoked.push(name);
            return Ok(());
        }
        // An old secret that only this file still has was ended in a newer file.
        if self.chain.live.contains_key(&token.sha256) {
            self.report.present += 1;
            return Ok(());
        }
        let old = token.previous();
        let continues = old.as_ref().is_some_and(|old| self.chain.live.contains_key(&old.sha256));
        if !continues {
            if self.revoked_names.contains(name.as_str()) {
                return Err(
                    "the cluster has revoked a secret of this name, and this token may be an older copy".to_owned()
                );
            }
            if self.used.has_name(&name) {
                return Err("the cluster has another token with its name".to_owned());
            }
            self.used.check(token).map_err(|failure| failure.to_string())?;
        }
        let setting = |token: Token, replaces| {
            setting_of(&Secret { token: Arc::new(token), replaces }).map_err(|failure| failure.to_string())
        };
        let newest = setting(token.without_old_secret(), token.old_sha256)?;
        if let Some(old) = old.filter(|old| !continues && !is_revoked(old.sha256)) {
            self.old_secrets.push(setting(old, None)?);
        }
        self.settings.push(newest);
        self.used.add_token(token);
        self.report.moved.push(name);
        Ok(())
    }
}

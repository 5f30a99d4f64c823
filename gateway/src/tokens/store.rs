//! The tokens that a running gateway accepts: those of its file and of the cluster, less all that are revoked.
//!
//! While the file cannot be loaded, the last good tokens stay valid: a botched copy must not stop all payments. Only a
//! `token revoke` on that very file takes effect meanwhile, so the failure is logged, exported as a metric and retried
//! until it ends. An invalid entry is no such failure: it disables its own token.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raftbank_client::ledger::Hash;
use raftbank_service::{Failure, output};
use tokio::sync::watch;

use super::chain::ChainTokens;
use super::kept::{self, ClusterCopy, Revocations};
use super::secret::Scheme;
use super::{Token, Tokens};
use crate::config::Http;

/// The valid tokens, and what they are made of.
#[derive(Debug)]
pub struct TokenStore {
    path: PathBuf,
    /// `http.cluster_tokens`
    accepts_cluster: bool,
    sources: Mutex<Sources>,
    valid: watch::Sender<Arc<Tokens>>,
}

#[derive(Debug, Default)]
struct Sources {
    file: Tokens,
    /// Of the last read. `None` if the file's metadata could not be read either.
    file_version: Option<Version>,
    has_file_failed: bool,
    revoked_here: Revocations,
    /// These work only if the file has them again.
    removed_here: Revocations,
    chain: Arc<ClusterCopy>,
}

/// Inode, size and status change time. The modification time would miss `chown`, `chmod` and `cp -p`.
type Version = (u64, u64, i64, i64);

impl TokenStore {
    /// Reads the tokens file and the files beside it.
    ///
    /// # Errors
    /// The tokens file or the list of revocations cannot be loaded.
    pub fn open(config: &Http) -> Result<Self, Failure> {
        let store = Self {
            path: config.tokens.clone(),
            accepts_cluster: config.cluster_tokens,
            sources: Mutex::default(),
            valid: watch::Sender::default(),
        };
        let mut sources = store.sources();
        sources.file_version = store.version();
        sources.file = Tokens::load(&store.path)?;
        sources.revoked_here = kept::revocations(&store.path)?;
        sources.removed_here = kept::removals(&store.path)?;
        match ClusterCopy::load(&store.path) {
            Ok(copy) => sources.chain = Arc::new(copy),
            // Logging is not set up yet.
            Err(error) => {
                output::note(format_args!("warning: the cluster's tokens work once a node responds: {error}"))
            }
        }
        store.publish(&sources);
        drop(sources);
        Ok(store)
    }

    /// The valid tokens. Drop the result before the next `await`.
    pub fn borrow(&self) -> watch::Ref<'_, Arc<Tokens>> {
        self.valid.borrow()
    }

    /// Follows the valid tokens.
    pub fn subscribe(&self) -> watch::Receiver<Arc<Tokens>> {
        self.valid.subscribe()
    }

    /// The token with this secret, even if it has expired or was added to the file a moment ago.
    pub fn find(&self, secret: &str) -> Option<Arc<Token>> {
        self.refresh();
        self.borrow().find(secret)
    }

    /// Whether a secret that [`TokenStore::find`] does not know may be a cluster token that has yet to arrive.
    pub fn may_be_new(&self, secret: &str) -> bool {
        let sources = self.sources();
        let is_revoked = Scheme::ALL.into_iter().any(|scheme| sources.is_revoked(&scheme.hash(secret)));
        (self.accepts_cluster || sources.file.uses_cluster) && secret.starts_with(super::secret::PREFIX) && !is_revoked
    }

    /// Whether the last read of the file failed, so that the tokens in use may be outdated.
    pub fn has_failed(&self) -> bool {
        self.sources().has_file_failed
    }

    /// The number of secrets that were revoked on this machine, and that the cluster still has as valid.
    pub fn pending_revocations(&self) -> usize {
        let sources = self.sources();
        sources.revoked_here.keys().filter(|sha256| sources.chain.tokens.live.contains_key(sha256)).count()
    }

    /// Reads the file if it has changed. Cheap enough for every request.
    pub fn refresh(&self) {
        let version = self.version();
        let mut sources = self.sources();
        if sources.file_version != version {
            self.read_into(&mut sources);
        }
    }

    /// Reads the file, changed or not: the cause of a failure may lie outside the file.
    pub fn read(&self) {
        self.read_into(&mut self.sources());
    }

    /// Whether only the chain has this token.
    pub(super) fn is_from_chain(&self, token: &Token) -> bool {
        !self.sources().file.by_sha256.contains_key(&token.sha256)
    }

    /// Takes the tokens that a node has, and stores them for the next start. Blocks. The caller serializes its calls.
    pub(super) fn set_chain(&self, cluster: Option<Hash>, mut tokens: ChainTokens) {
        let before = Arc::clone(&self.sources().chain);
        // A restored cluster has another identity, and its own revocations.
        if before.cluster == cluster {
            tokens.keep_revocations(&before.tokens);
        }
        let is_unchanged = tokens == before.tokens && (before.cluster == cluster || tokens == ChainTokens::default());
        if is_unchanged {
            return;
        }
        if let Some(problem) = tokens.problems.first() {
            tracing::error!("{} of the cluster's tokens do not work: {problem}", tokens.problems.len());
        }
        let copy = Arc::new(ClusterCopy { cluster, tokens });
        let mut sources = self.sources();
        sources.chain = Arc::clone(&copy);
        self.publish(&sources);
        drop(sources);
        if let Err(error) = copy.store(&self.path) {
            tracing::error!("cannot store the cluster's tokens for the next start: {error}");
        }
    }

    fn read_into(&self, sources: &mut Sources) {
        // Taken first, so that a change during the read causes another read.
        sources.file_version = self.version();
        let revoked = kept::revocations(&self.path).map(|revoked| sources.revoked_here.extend(revoked));
        let removed = kept::removals(&self.path).map(|removed| sources.removed_here = removed);
        let loaded = match Tokens::load(&self.path) {
            Ok(loaded) => {
                if let Err(error) = loaded.check(&self.path) {
                    tracing::error!("the tokens file has mistakes; its other tokens work: {error}");
                }
                sources.file = loaded;
                Ok(())
            }
            Err(error) => {
                if let Some(left) = sources.file.without_revoked(&self.path) {
                    sources.file = left;
                }
                Err(error)
            }
        };
        let result = loaded.and(revoked).and(removed);
        match &result {
            // The log counts repeats instead of printing them.
            Err(error) => tracing::error!(
                "cannot read the tokens file; retrying, and keeping the loaded tokens, revoked ones included: {error}"
            ),
            Ok(()) if sources.has_file_failed => tracing::info!("the tokens file is readable again"),
            Ok(()) => {}
        }
        sources.has_file_failed = result.is_err();
        self.publish(sources);
    }

    fn publish(&self, sources: &Sources) {
        let chain = &sources.chain.tokens;
        let mut valid = sources.file.clone();
        if self.accepts_cluster || sources.file.uses_cluster {
            let live = chain.live.iter().filter(|(sha256, _)| !sources.removed_here.contains_key(sha256));
            valid.by_sha256.extend(live.map(|(sha256, secret)| (*sha256, Arc::clone(&secret.token))));
        }
        valid.by_sha256.retain(|sha256, _| !sources.is_revoked(sha256));
        let in_use = chain.live.values().filter_map(|secret| secret.token.ids.as_ref());
        valid.prefixes.extend(in_use.chain(&chain.reserved).map(ToString::to_string));
        self.valid.send_replace(Arc::new(valid));
    }

    fn version(&self) -> Option<Version> {
        std::fs::metadata(&self.path).ok().map(|file| (file.ino(), file.size(), file.ctime(), file.ctime_nsec()))
    }

    fn sources(&self) -> MutexGuard<'_, Sources> {
        self.sources.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Sources {
    fn is_revoked(&self, sha256: &Hash) -> bool {
        self.revoked_here.contains_key(sha256) || self.chain.tokens.revoked.contains_key(sha256)
    }
}

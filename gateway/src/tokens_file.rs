//! Keeps the gateway's tokens in step with their file.
//!
//! While the file cannot be loaded, the last good tokens stay valid: a botched copy must not stop all payments. Only a
//! `token revoke` on that very file takes effect meanwhile, so the failure is logged, exported as a metric and retried
//! until it ends. An invalid entry is no such failure: it disables its own token.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::watch;

use crate::tokens::Tokens;

/// The tokens file, and the result of its last read.
#[derive(Debug)]
pub struct TokensFile {
    path: PathBuf,
    last: Mutex<LastRead>,
}

#[derive(Debug, Default)]
struct LastRead {
    /// `None` if the file's metadata could not be read either.
    version: Option<Version>,
    failed: bool,
}

/// Inode, size and status change time. The modification time would miss `chown`, `chmod` and `cp -p`.
type Version = (u64, u64, i64, i64);

impl TokensFile {
    /// Creates it without reading the file.
    pub fn new(path: PathBuf) -> Self {
        Self { path, last: Mutex::default() }
    }

    /// Whether the last read failed, so that the tokens in use may be outdated.
    pub fn has_failed(&self) -> bool {
        self.last().failed
    }

    /// Reads the file into `tokens` if it has changed. Cheap enough for every request.
    pub fn refresh(&self, tokens: &watch::Sender<Arc<Tokens>>) {
        let version = self.version();
        let mut last = self.last();
        if last.version != version {
            self.read_into(tokens, &mut last);
        }
    }

    /// Reads the file into `tokens`, changed or not: the cause of a failure may lie outside the file.
    pub fn read(&self, tokens: &watch::Sender<Arc<Tokens>>) {
        self.read_into(tokens, &mut self.last());
    }

    fn read_into(&self, tokens: &watch::Sender<Arc<Tokens>>, last: &mut LastRead) {
        // Taken first, so that a change during the read causes another read.
        last.version = self.version();
        match Tokens::load(&self.path) {
            Ok(loaded) => {
                if std::mem::take(&mut last.failed) {
                    tracing::info!("the tokens file is readable again");
                }
                if let Err(error) = loaded.check(&self.path) {
                    tracing::error!("the tokens file has mistakes; its other tokens work: {error}");
                }
                tokens.send_replace(Arc::new(loaded));
            }
            Err(error) => {
                last.failed = true;
                let left = tokens.borrow().without_revoked(&self.path);
                if let Some(left) = left {
                    tokens.send_replace(Arc::new(left));
                }
                // The log counts repeats instead of printing them.
                tracing::error!(
                    "cannot read the tokens file; retrying, and keeping the loaded tokens, revoked ones \
                     included: {error}"
                );
            }
        }
    }

    fn version(&self) -> Option<Version> {
        std::fs::metadata(&self.path).ok().map(|file| (file.ino(), file.size(), file.ctime(), file.ctime_nsec()))
    }

    fn last(&self) -> MutexGuard<'_, LastRead> {
        self.last.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

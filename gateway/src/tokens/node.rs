//! How `raftbank-httpd token` reads and writes the cluster's tokens, through this machine's node.

use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use raftbank_client::api::settings::Setting;
use raftbank_client::api::{FailKind, UPGRADE_REQUIRED, WriteOutcome};
use raftbank_client::ledger::{LEVEL_SETTINGS, Operation};
use raftbank_client::{ApiError, NodeClient, request, request_id};
use raftbank_service::{EXIT_CORRUPT, EXIT_INTERNAL, EXIT_USAGE, Failure, output};
use tokio::time::{Instant, sleep};

use super::chain::ChainTokens;
use crate::config::Config;

const TIMEOUT: Duration = Duration::from_secs(5);
/// For a read that the command can do without.
const LOCAL_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the members get to report that they have a change.
const SPREAD_WAIT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The most settings in flight.
const WRITES_MAX: usize = 64;
/// Progress is shown after this many settings.
const PROGRESS_STEP: usize = 1_000;

/// A connection to the cluster.
pub struct Node(NodeClient);

impl Node {
    pub fn new(config: &Config) -> Self {
        Self(NodeClient::of_any(config.bank.nodes.clone(), TIMEOUT).paced())
    }

    /// The tokens in this node's state, however old that is.
    pub async fn local_tokens(&self) -> Result<ChainTokens, ApiError> {
        Ok(ChainTokens::of(&self.0.within(LOCAL_TIMEOUT).local().settings().await?.rows))
    }

    /// The tokens after every acknowledged change.
    pub async fn tokens(&self) -> Result<ChainTokens, ApiError> {
        let settings = self.0.settings().await?;
        if settings.level < LEVEL_SETTINGS {
            let message = format!(
                "cluster tokens need feature level {LEVEL_SETTINGS}, and the cluster is at level {}: upgrade every \
                 member, then run bankctl upgrade finalize",
                settings.level
            );
            return Err(ApiError::new(FailKind::Refused, UPGRADE_REQUIRED, message));
        }
        Ok(ChainTokens::of(&settings.rows))
    }

    /// Writes settings, in no particular order.
    pub async fn write(&self, settings: Vec<Setting>) -> Result<(), ApiError> {
        let total = settings.len();
        let mut writes = stream::iter(settings).map(|setting| self.put(setting)).buffer_unordered(WRITES_MAX);
        let mut done = 0;
        while writes.try_next().await?.is_some() {
            done += 1;
            if done % PROGRESS_STEP == 0 {
                output::note(format_args!("wrote {done} of {total} settings"));
            }
        }
        Ok(())
    }

    async fn put(&self, setting: Setting) -> Result<(), ApiError> {
        // Random, so that nobody can take the id first, or learn of a token by trying it.
        let id = request_id(&format!("{:032x}", rand::random::<u128>()))?;
        let put = request(id, None, Operation::Put { key: setting.key, value: setting.value })?;
        match self.0.write(&put).await?.outcome {
            WriteOutcome::Committed => Ok(()),
            WriteOutcome::Refused { code, message } => Err(ApiError::new(FailKind::Refused, &code, message)),
        }
    }

    /// Whether the cluster's feature level is known to be too low for tokens.
    pub async fn lacks_settings(&self) -> bool {
        let local = self.0.within(LOCAL_TIMEOUT).local().settings_version().await;
        // A node that lags may have a lower level than the cluster.
        local.is_ok_and(|reply| reply.level < LEVEL_SETTINGS)
            && self.tokens().await.is_err_and(|error| error.code == UPGRADE_REQUIRED)
    }

    /// Whether this node is known to be the only member.
    pub async fn is_sole_member(&self) -> bool {
        self.0.within(LOCAL_TIMEOUT).local().status().await.is_ok_and(|status| status.members.len() == 1)
    }

    /// A warning about the members that lack the changes so far.
    pub async fn unreached(&self) -> Vec<String> {
        match self.members_behind().await {
            Ok(names) if names.is_empty() => Vec::new(),
            Ok(names) => vec![format!(
                "not reached: {}. A gateway there follows once its node has caught up, and makes no write with a \
                 revoked secret meanwhile",
                names.join(", ")
            )],
            Err(error) => vec![format!("cannot tell which members were reached: {error}")],
        }
    }

    async fn members_behind(&self) -> Result<Vec<String>, ApiError> {
        let height = self.0.local().settings_version().await?.version;
        let deadline = Instant::now() + SPREAD_WAIT;
        loop {
            let members = self.0.leader_status().await?.members.into_iter();
            let behind: Vec<_> = members.filter(|member| member.height < height).collect();
            if behind.iter().all(|member| !member.reachable) || Instant::now() >= deadline {
                return Ok(behind.into_iter().map(|member| member.id).collect());
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

/// The failure of a command, with the exit code that `bankctl` has for this error. `what` says what did not happen.
pub fn failure(what: &str, error: &ApiError) -> Failure {
    let exit_code = match error.kind {
        FailKind::Internal => EXIT_INTERNAL,
        FailKind::Usage => EXIT_USAGE,
        FailKind::Refused => 3,
        FailKind::NotExecuted => 4,
        FailKind::Unknown => 5,
        FailKind::Corruption => EXIT_CORRUPT,
    };
    Failure::Other { exit_code, text: format!("{what}. The cause: {error}") }
}

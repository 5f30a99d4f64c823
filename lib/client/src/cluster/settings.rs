//! Reads the cluster's settings. They are written with a `put`, which only administrators may send for their keys.

use raftbank_api::settings::SettingsReply;
use raftbank_api::{ApiError, NodeReply, NodeRequest};

use crate::NodeClient;
use crate::transport::answer;

impl NodeClient {
    /// The version of the settings in this node's state, without their rows.
    ///
    /// # Errors
    /// As [`Client::ask`](crate::Client::ask); `unsupported` from a node before 0.6.0.
    pub async fn settings_version(&self) -> Result<SettingsReply, ApiError> {
        self.settings_page(None).await
    }

    /// All settings in this node's state. They include every change up to the version, and perhaps later ones.
    ///
    /// # Errors
    /// As [`NodeClient::settings_version`].
    pub async fn settings(&self) -> Result<SettingsReply, ApiError> {
        let mut all = self.settings_page(Some(Vec::new())).await?;
        while all.has_more {
            let page = self.settings_page(all.rows.last().map(|row| row.key.clone())).await?;
            // After a failover, a page may come from a node that lags.
            all.version = all.version.min(page.version);
            all.has_more = page.has_more && !page.rows.is_empty();
            all.rows.extend(page.rows);
        }
        Ok(all)
    }

    async fn settings_page(&self, after: Option<Vec<u8>>) -> Result<SettingsReply, ApiError> {
        answer!(self.ask(NodeRequest::Settings { after }).await?, NodeReply::Settings(reply) => reply)
    }
}

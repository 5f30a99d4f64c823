//! Reads the cluster's settings. They are written with a `put`, which only administrators may send for their keys.

use raftbank_api::settings::SettingsReply;
use raftbank_api::{ApiError, NodeReply, StateQuery};

use crate::transport::answer;
use crate::{Calendar, NodeClient, Span};

impl NodeClient {
    /// The version of the settings, without their rows.
    ///
    /// # Errors
    /// As [`Client::ask`](crate::Client::ask).
    pub async fn settings_version(&self) -> Result<SettingsReply, ApiError> {
        self.settings_page(None).await
    }

    /// All settings. They include every change up to the version, and perhaps later ones.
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

    /// The ledger's time zone and date.
    ///
    /// # Errors
    /// As [`Client::ask`](crate::Client::ask).
    pub async fn calendar(&self) -> Result<Calendar, ApiError> {
        Calendar::decode(&self.settings_page(None).await?.calendar?)
    }

    /// The calendar that a span depends on. One of heights and times needs no read.
    pub(crate) async fn calendar_of(&self, span: Span) -> Result<Calendar, ApiError> {
        if span.is_of_days() { self.calendar().await } else { Ok(Calendar::default()) }
    }

    async fn settings_page(&self, after: Option<Vec<u8>>) -> Result<SettingsReply, ApiError> {
        answer!(self.read(StateQuery::Settings { after }).await?, NodeReply::Settings(reply) => reply)
    }
}

//! Requests to a relay.

use raftbank_api::{
    ApiError, LinkCommand, LinkReply, PartitionCommand, PartitionReply, RelayDiagnosis, RelayReply, RelayRequest,
    RelayStatusReply,
};

use crate::RelayClient;
use crate::transport::answer;

/// All of these fail as [`Client::ask`](crate::Client::ask) does.
#[allow(clippy::missing_errors_doc)]
impl RelayClient {
    /// The connected members and the traffic counters.
    pub async fn status(&self) -> Result<RelayStatusReply, ApiError> {
        answer!(self.ask(RelayRequest::Status).await?, RelayReply::Status(status) => status)
    }

    /// The relay's health.
    pub async fn diagnose(&self) -> Result<RelayDiagnosis, ApiError> {
        answer!(self.ask(RelayRequest::Diagnose).await?, RelayReply::Diagnosis(diagnosis) => diagnosis)
    }

    /// Shows, sets or heals the partition.
    pub async fn partition(&self, command: PartitionCommand) -> Result<PartitionReply, ApiError> {
        answer!(self.ask(RelayRequest::Partition(command)).await?, RelayReply::Partition(partition) => partition)
    }

    /// Shows, sets or ends cuts, delay and loss.
    pub async fn link(&self, command: LinkCommand) -> Result<LinkReply, ApiError> {
        answer!(self.ask(RelayRequest::Link(command)).await?, RelayReply::Link(link) => link)
    }
}

//! Stand-ins for the requests that a node before 0.4.0 answers with `unsupported`.
//!
//! They keep writes and balances working during an upgrade, from several reads where a current node needs one. Such a
//! node does not explain refusals, and nothing here tries to.

use raftbank_api::{
    ACCOUNT_METADATA_KEY, AccountReply, ApiError, NodeReply, NodeRequest, RefundQuery, RefundReply, RefusalCause,
    SearchQuery, UNSUPPORTED,
};
use raftbank_ledger::{Account, Metadata, Request, RequestId, Returned};
use raftbank_query::RefundFacts;
use tokio::time::Instant;

use crate::boxed;
use crate::transport::answer;
use crate::transport::retry::Retry;
use crate::{NodeClient, account, request_id};

/// A node of 0.3.0 reports a step that it does not know as a malformed request.
pub(crate) fn explain_rejection(request: &Request, error: ApiError) -> ApiError {
    if error.code != "bad_request" || request.level() < 3 {
        return error;
    }
    let message = format!(
        "this node does not support the request, which needs version 0.4.0 and feature level 3: upgrade every member, \
         then run `bankctl upgrade finalize` ({})",
        error.message
    );
    ApiError::new(error.kind, UNSUPPORTED, message)
}

impl NodeClient {
    /// Stands in for `Account`. The freeze and the metadata are at least as recent as the balance.
    #[boxed(Sync)]
    pub(crate) async fn legacy_account(&self, name: &str, local: bool) -> Result<AccountReply, ApiError> {
        let begun = Instant::now();
        let reply = self.ask(NodeRequest::Balance { account: name.to_owned(), local, timeout_ms: 0 }).await?;
        let balance = answer!(reply, NodeReply::Balance(balance) => balance)?;
        self.wait_for_height(balance.height, begun).await?;
        let name = account(name)?;
        let metadata = self.legacy_account_metadata(&name).await?;
        let metadata = metadata.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        Ok(AccountReply { balance, is_frozen: self.is_frozen(&name, true).await?, metadata })
    }

    /// The metadata of the last request that opened the account with any. Such a chain has no annotations.
    #[boxed(Sync)]
    pub(crate) async fn legacy_account_metadata(&self, account: &Account) -> Result<Metadata, ApiError> {
        let metadata = vec![(ACCOUNT_METADATA_KEY.to_owned(), account.to_string())];
        let query = SearchQuery { metadata, limit: 1, ..SearchQuery::default() };
        match self.start(NodeRequest::Search(Box::new(query))).await {
            // The chain of a 0.2.0 node has no metadata.
            Err(error) if error.code == UNSUPPORTED => Ok(Metadata::default()),
            responses => {
                let mut page = Self::search_page(responses?).await?;
                Ok(page.rows.pop().map(|row| row.entry.request.metadata).unwrap_or_default())
            }
        }
    }

    /// Stands in for `ResolveRefund`, by the rule that a current node applies.
    #[boxed(Sync)]
    pub(crate) async fn legacy_resolve_refund(&self, query: &RefundQuery) -> Result<RefundReply, ApiError> {
        let payment = request_id(&query.payment)?;
        let entry = self.look_up(&payment).await?.entry;
        let mut facts = RefundFacts::new(payment, entry);
        if let Some(hold) = facts.captured_hold().cloned() {
            facts.hold_entry = Some(self.look_up(&hold).await?.entry);
        }
        let holds: Vec<String> = facts.hold_ids(query.step).iter().map(ToString::to_string).collect();
        if !holds.is_empty() {
            facts.holds = self.held_by_id(holds).await?.rows.into_iter().collect();
        }
        // The totals must not be older than the recorded attempt, nor include an attempt that was not found.
        let quoted = facts.single_verb_payment().request.id.clone();
        facts.refunded = self.legacy_refund_total(&quoted).await?;
        if let Some(id) = &query.id {
            match self.look_up(&request_id(id)?).await {
                Err(error) if error.code == "unknown_request" => {}
                found => {
                    facts.recorded = Some(found?.entry);
                    facts.refunded = self.legacy_refund_total(&quoted).await?;
                }
            }
        }
        facts.resolve(query)
    }

    async fn legacy_refund_total(&self, payment: &RequestId) -> Result<Option<Returned>, ApiError> {
        let ids = std::slice::from_ref(payment);
        match self.refund_totals(ids).await {
            // The chain of a 0.2.0 node has no refunds of single steps or legs.
            Err(error) if error.code == UNSUPPORTED => {
                let Some((amount, by)) = self.returned(ids).await?.pop().flatten() else { return Ok(None) };
                Ok(Some(Returned::new(amount, request_id(&by)?)))
            }
            totals => Ok(totals?.pop().flatten()),
        }
    }

    /// Stands in for `WriteRemainder`. If another refund commits first, this one is refused instead of reduced.
    pub(crate) async fn legacy_write_remainder(
        &self,
        request: &Request,
        retry: &mut Retry,
    ) -> Result<NodeReply, ApiError> {
        let write = NodeRequest::WriteWithBalances { request: request.encode(), by: String::new(), timeout_ms: 0 };
        self.ask_until_settled(write, retry).await
    }

    /// Stands in for `ExplainedDryRun`.
    pub(crate) async fn legacy_dry_run(&self, request: &Request, height_min: u64) -> Result<NodeReply, ApiError> {
        let reply = self.ask(NodeRequest::DryRun { request: request.encode(), by: String::new(), height_min }).await?;
        let (written, entry, balances) =
            answer!(reply, NodeReply::DryRun { written, entry, balances } => (written, entry, balances))?;
        Ok(NodeReply::ExplainedDryRun { written, entry, balances, cause: RefusalCause::default() })
    }
}

//! The cause of a refusal, as the node names it.

use std::collections::BTreeMap;
use std::time::Duration;

use raftbank_api::{FactsQuery, RefusalCause};
use raftbank_ledger::{Account, Entry, Outcome};
use raftbank_query::{Freshness, RecordedEntry, recorded_cause};
use tokio::time::timeout;

use crate::read::accounts::after;
use crate::text::step_label;
use crate::{AccountAfter, NodeClient};

/// The refusal is already known, so its caller waits no longer than this for the explanation.
const EXPLANATION_TIMEOUT: Duration = Duration::from_secs(2);

/// The leg or step and the account that caused a refusal, as far as they are known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Culprit {
    /// The zero-based leg of a linked transfer. For its refund, the leg of the original.
    pub leg: Option<usize>,
    /// The account that lacked the funds, did not exist, was closed, and so on.
    pub account: Option<Account>,
    /// The zero-based step of a transaction.
    pub step: Option<usize>,
}

impl Culprit {
    /// The step and account that the entry of a transaction records.
    pub fn of_transaction(entry: &Entry) -> Self {
        decode(recorded_cause(entry)).0
    }

    /// Adds the leg or step and the account to a refusal's message.
    pub fn describe(&self, message: &str) -> String {
        let leg = self.leg.map(|leg| format!("leg {leg}: "));
        let leg = leg.or(self.step.map(step_label)).unwrap_or_default();
        let account = self.account.as_ref().map(|account| format!(": {account}")).unwrap_or_default();
        format!("{leg}{message}{account}")
    }
}

/// The culprit, and its funds if it lacked them. An explanation never fails its write, so malformed parts are dropped.
pub(super) fn decode(RefusalCause { leg, step, account, funds }: RefusalCause) -> (Culprit, Option<AccountAfter>) {
    let account = account.and_then(|name| Account::parse(&name).ok());
    let funds = after(Vec::from_iter(funds)).ok().and_then(|mut accounts| accounts.pop());
    (Culprit { leg: leg.map(usize::from), account, step: step.map(usize::from) }, funds)
}

impl NodeClient {
    /// Better messages for those of these ids that got `id_reused` although their recorded request was refused, which
    /// makes a new id safe. An id is left out if its request cannot be read in time, or if the caller may not know its
    /// outcome.
    pub async fn explain_reuse(
        &self,
        ids: Vec<String>,
        may_know: impl Fn(&RecordedEntry) -> bool,
    ) -> BTreeMap<String, String> {
        let mut messages = BTreeMap::new();
        if ids.is_empty() {
            return messages;
        }
        let query = FactsQuery { entries: ids, ..FactsQuery::default() };
        let read = timeout(EXPLANATION_TIMEOUT, self.facts(query, Freshness::Current)).await;
        let Ok(Ok(facts)) = read else { return messages };
        for (id, recorded) in &facts.entries {
            if let Outcome::Refused(refusal) = recorded.entry.outcome
                && may_know(recorded)
            {
                let message = format!(
                    "the request id {id} belongs to a different request, which was refused ({}). Neither has moved \
                     money, so send this one under a new id",
                    refusal.code()
                );
                messages.insert(id.to_string(), message);
            }
        }
        messages
    }
}

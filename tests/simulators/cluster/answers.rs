//! Nothing is answered from an uncommitted block. Each response, to a client or to a forwarding peer, is compared with
//! the chain that is committed when it is sent; whether its block commits later makes no difference.
//!
//! - An **outcome**, also of a duplicate or a refusal, is that of the committed entry with this id and content.
//! - An id is reported as **reused** only if a committed entry with other content has taken it.
//! - At most **one submission** of a request is told that it is no duplicate.
//! - A **read** shows a committed height.

use raftbank_api::{
    ALREADY_FINALIZED, AccountReply, AccountsReply, ApiError, BalanceReply, Command, LeaderRequest, NodeReply,
    NodeRequest, Requests, ValueReply, Write, WriteOutcome, Written, unpack,
};
use raftbank_ledger::{Hash, LEVEL_MAX, Request, RequestId};

use super::blocks::Blocks;
use crate::rules::{Violation, violated};

/// The id and digest of each write of a request.
pub type Writes = Vec<(RequestId, Hash)>;

/// Lists the writes of a request.
pub fn writes(request: &NodeRequest) -> Writes {
    let encoded = match &request.command {
        Command::Write(Write { requests: Requests::One(request), .. }) => vec![&request[..]],
        Command::Write(Write { requests: Requests::Many(requests), .. }) => unpack(requests).unwrap_or_default(),
        Command::Leader(LeaderRequest::Finalize { id, level }) => {
            let request = RequestId::parse(id).map(|id| Request::raise_level(id, *level));
            return Vec::from_iter(request.map(|request| (request.id.clone(), request.digest())));
        }
        _ => Vec::new(),
    };
    let requests = encoded.into_iter().filter_map(|bytes| Request::decode(bytes).ok());
    requests.map(|request| (request.id.clone(), request.digest())).collect()
}

/// The result of each write in a response.
fn results(reply: &NodeReply) -> Vec<Result<&Written, &ApiError>> {
    match reply {
        NodeReply::Written(written) => vec![Ok(written)],
        NodeReply::Failed(error) => vec![Err(error)],
        NodeReply::WrittenMany { results, .. } => results.iter().map(Result::as_ref).collect(),
        _ => Vec::new(),
    }
}

impl Blocks {
    /// Checks that the committed chain justifies the response to a request with these writes.
    pub fn check_answer(&self, writes: &Writes, reply: &NodeReply) -> Result<(), Violation> {
        let end = self.end();
        if let NodeReply::Account(AccountReply { balance: BalanceReply { height, .. }, .. })
        | NodeReply::Accounts(AccountsReply { height, .. })
        | NodeReply::Value(ValueReply { height, .. }) = reply
            && *height > end.height
        {
            violated!("a read is answered with {reply:?}, and the committed chain ends at {}", end.height);
        }
        for ((id, digest), result) in writes.iter().zip(results(reply)) {
            let recorded = self.recorded.get(id);
            let is_justified = match result {
                Ok(Written { outcome, height, index, .. }) => recorded.is_some_and(|recorded| {
                    let code = match outcome {
                        WriteOutcome::Committed => "committed",
                        WriteOutcome::Refused { code, .. } => code,
                    };
                    (recorded.height, recorded.index, recorded.outcome.code()) == (*height, *index, code)
                        && recorded.is_of(digest)
                }),
                Err(error) if error.code == "id_reused" => recorded.is_some_and(|other| !other.is_of(digest)),
                Err(error) if error.code == ALREADY_FINALIZED => end.level == LEVEL_MAX,
                Err(_) => true,
            };
            if !is_justified {
                violated!("{id} is answered with {result:?}, and the committed chain has {recorded:?}");
            }
        }
        Ok(())
    }

    /// Checks the `duplicate` flags of a response to a client.
    pub fn check_first(&mut self, writes: &Writes, reply: &NodeReply) -> Result<(), Violation> {
        for ((id, _), result) in writes.iter().zip(results(reply)) {
            if let (Ok(Written { duplicate: false, .. }), Some(recorded)) = (result, self.recorded.get_mut(id))
                && std::mem::replace(&mut recorded.is_claimed, true)
            {
                violated!("two submissions of {id} are each reported as the one that was executed");
            }
        }
        Ok(())
    }
}

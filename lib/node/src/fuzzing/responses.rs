//! Checks that a response fits its request.

use raftbank_api::{
    AccountReply, ApiError, BalanceAfter, BalanceReply, FailKind, HELD_ROWS_MAX, HeldReply, HeldRow, Interest,
    KeysReply, NodeReply, NodeRequest, QueueReply, SOFTWARE_BYTES_MAX, ValueReply, WatchEvent, unpack,
};
use raftbank_ledger::{
    Account, AccountState, Author, Balance, Day, Entry, NodeName, Pending, Request, RequestId, is_setting,
};
use raftbank_proofs::Checkpoint;

use super::values::OVERDRAWN;

fn is_author(by: &str) -> bool {
    by.is_empty() || Author::parse(by).is_ok()
}

/// Returns whether an account's balance covers its holds, unless it may be overdrawn.
fn is_bounded(account: &str, state: &[u8], held: Balance) -> bool {
    let state = AccountState::decode(state).expect("a node sends canonical bytes");
    held >= 0 && (held <= state.balance || ["world", OVERDRAWN].contains(&account))
}

/// # Panics
/// If the response does not fit the request.
pub(super) fn check_reply(request: &NodeRequest, reply: &NodeReply, last: bool) {
    assert!(last || matches!(request, NodeRequest::Watch(_)), "{request:?} got more than one reply");
    if let NodeReply::Failed(ApiError { kind, code, message }) = reply {
        assert!(!code.is_empty());
        assert!(!message.is_empty());
        let malformed = match request {
            NodeRequest::Write { request, by, .. }
            | NodeRequest::WriteWithBalances { request, by, .. }
            | NodeRequest::DryRun { request, by, .. }
            | NodeRequest::WriteRemainder { request, by, .. }
            | NodeRequest::Execute { request, by, .. }
            | NodeRequest::ExecuteUnless { request, by, .. }
            | NodeRequest::ExecuteDryRun { request, by, .. }
            | NodeRequest::ExplainedDryRun { request, by, .. }
            | NodeRequest::ChangeMembers { request, by, .. } => Request::decode(request).is_err() || !is_author(by),
            NodeRequest::WriteMany { requests, by, .. }
            | NodeRequest::ExecuteMany { requests, by, .. }
            | NodeRequest::ExecuteManyUnless { requests, by, .. } => unpack(requests).is_err() || !is_author(by),
            NodeRequest::Balance { account, .. } | NodeRequest::Account { account, .. } => {
                Account::parse(account).is_err()
            }
            NodeRequest::Find { id } | NodeRequest::Finalize { id, .. } => RequestId::parse(id).is_err(),
            NodeRequest::Lead { node, .. } => NodeName::parse(node).is_err(),
            NodeRequest::Accounts { .. }
            | NodeRequest::Get { .. }
            | NodeRequest::Keys { .. }
            | NodeRequest::Queue
            | NodeRequest::Status
            | NodeRequest::Watch(_)
            | NodeRequest::Checkpoint { .. }
            | NodeRequest::Diagnose
            | NodeRequest::Held { .. }
            | NodeRequest::HeldById { .. }
            | NodeRequest::Expired { .. }
            | NodeRequest::Returned { .. }
            | NodeRequest::RefundTotals { .. }
            | NodeRequest::Upgrade
            | NodeRequest::LeaderStatus { .. }
            | NodeRequest::LeaderReport
            | NodeRequest::Survivor
            | NodeRequest::CheckMembers { .. }
            | NodeRequest::Settings { .. }
            | NodeRequest::Calendar
            | NodeRequest::Assets { .. } => false,
            _ => true,
        };
        assert!(!malformed || matches!(kind, FailKind::Usage | FailKind::NotExecuted), "{request:?}: {reply:?}");
        return;
    }
    let fits = match (request, reply) {
        (
            NodeRequest::Write { request, by, .. } | NodeRequest::ChangeMembers { request, by, .. },
            NodeReply::Written(_),
        ) => Request::decode(request).is_ok() && is_author(by),
        (NodeRequest::WriteWithBalances { request, by, .. }, NodeReply::WrittenWithBalances { balances, .. }) => {
            let bounded = |after: &BalanceAfter| is_bounded(&after.account, &after.state, after.held);
            Request::decode(request).is_ok() && is_author(by) && balances.iter().all(bounded)
        }
        (
            NodeRequest::Execute { request, by, .. }
            | NodeRequest::ExecuteUnless { request, by, .. }
            | NodeRequest::ExecuteDryRun { request, by, .. },
            NodeReply::Executed(executed),
        ) => {
            let has_valid_entry = executed.entry.is_empty() || Entry::decode(&executed.entry).is_ok();
            Request::decode(request).is_ok() && is_author(by) && has_valid_entry
        }
        (
            NodeRequest::WriteRemainder { request, by, .. },
            NodeReply::RemainderWritten { .. } | NodeReply::WrittenWithBalances { .. },
        )
        | (NodeRequest::ExplainedDryRun { request, by, .. }, NodeReply::ExplainedDryRun { .. }) => {
            Request::decode(request).is_ok() && is_author(by)
        }
        (NodeRequest::Account { account, .. }, NodeReply::Account(AccountReply { balance, .. })) => {
            *account == balance.account && is_bounded(account, &balance.state, balance.held)
        }
        (NodeRequest::Settings { after }, NodeReply::Settings(settings)) => {
            let is_wanted = |key: &Vec<u8>| is_setting(key) && after.as_ref().is_some_and(|after| after < key);
            settings.rows.iter().all(|row| is_wanted(&row.key))
        }
        (NodeRequest::Calendar, NodeReply::Calendar(calendar)) => Day::of_number(calendar.today).is_some(),
        (
            NodeRequest::WriteMany { requests, by, .. }
            | NodeRequest::ExecuteMany { requests, by, .. }
            | NodeRequest::ExecuteManyUnless { requests, by, .. },
            NodeReply::WrittenMany { results } | NodeReply::ExecutedMany { results, .. },
        ) => is_author(by) && unpack(requests).expect("only a well-formed batch is executed").len() == results.len(),
        (
            NodeRequest::Balance { account, local, .. },
            NodeReply::Balance(BalanceReply { account: answered, local: from_state, state, held, .. }),
        ) => account == answered && local == from_state && is_bounded(account, state, *held),
        (NodeRequest::Held { .. } | NodeRequest::HeldById { .. }, NodeReply::Held(HeldReply { rows, .. })) => {
            rows.len() <= HELD_ROWS_MAX
        }
        (NodeRequest::Expired { after, until_ms }, NodeReply::Held(HeldReply { rows, time_ms, .. })) => {
            let ended = |row: &HeldRow| Pending::decode(&row.pending).expect("canonical bytes").expires_ms;
            let until_ms = until_ms.min(time_ms);
            rows.is_sorted_by_key(|row| (ended(row), &row.id))
                && rows.iter().all(|row| (after.0..=*until_ms).contains(&ended(row)))
        }
        (NodeRequest::Returned { ids }, NodeReply::Returned { rows }) => ids.len() == rows.len(),
        (NodeRequest::RefundTotals { ids }, NodeReply::RefundTotals { rows }) => ids.len() == rows.len(),
        (NodeRequest::DryRun { request, by, .. }, NodeReply::DryRun { entry, .. }) => {
            Request::decode(request).is_ok() && is_author(by) && (entry.is_empty() || Entry::decode(entry).is_ok())
        }
        (NodeRequest::Finalize { .. }, NodeReply::Written(_)) | (NodeRequest::Upgrade, NodeReply::Upgrade(_)) => true,
        (NodeRequest::Assets { accounts }, NodeReply::Assets { of, .. }) => accounts.len() == of.len(),
        (NodeRequest::Accounts { .. }, NodeReply::Accounts(_)) => true,
        (NodeRequest::Get { key, .. }, NodeReply::Value(ValueReply { key: answered, .. })) => key == answered,
        (NodeRequest::Keys { prefix, after, .. }, NodeReply::Keys(KeysReply { keys, .. })) => {
            let mut before = after.as_ref();
            keys.iter().all(|(key, _)| key.starts_with(prefix) && before.replace(key).is_none_or(|before| before < key))
        }
        (NodeRequest::Lead { node, .. }, NodeReply::Leads { node: answered, .. }) => node == answered,
        (NodeRequest::Queue, NodeReply::Queue(QueueReply { total, rows, .. })) => rows.len() as u64 <= *total,
        (NodeRequest::Status | NodeRequest::LeaderStatus { .. }, NodeReply::Status(_)) => true,
        (NodeRequest::LeaderReport, NodeReply::LeaderReport(_)) => true,
        (NodeRequest::Survivor, NodeReply::Survivor(report)) => report.end.height >= report.end.committed,
        (NodeRequest::CheckMembers { .. }, NodeReply::LeaderReport(report)) => report.is_some(),
        (NodeRequest::Consensus { with_log }, NodeReply::Consensus(reply)) => {
            let mut records = reply.log.iter().flatten().rev().zip((1..=reply.status.last_index).rev());
            reply.log.is_some() == *with_log
                && records.all(|(record, index)| {
                    record.index == index && record.is_committed == (index <= reply.status.commit_index)
                })
        }
        (NodeRequest::Watch(interest), NodeReply::Event(event)) if !last => match event {
            WatchEvent::Message { .. } => *interest == Interest::Messages,
            WatchEvent::Balance { .. } => *interest == Interest::Balances,
            WatchEvent::Block { .. } => matches!(interest, Interest::Blocks | Interest::Balances),
            _ => true,
        },
        (NodeRequest::Find { .. }, NodeReply::Found { height, .. }) => *height > 0,
        (NodeRequest::Checkpoint { size_min, .. }, NodeReply::Checkpoint { note }) => {
            Checkpoint::parse(note).expect("a checkpoint can be read").head.size >= *size_min
        }
        (NodeRequest::Diagnose, NodeReply::Diagnosis(diagnosis)) => {
            let bounded = |member: &raftbank_api::MemberDiagnosis| {
                member.software.as_ref().is_none_or(|software| software.len() <= SOFTWARE_BYTES_MAX)
            };
            !diagnosis.members.is_empty() && diagnosis.members.iter().all(bounded)
        }
        _ => false,
    };
    assert!(fits, "{request:?} got {reply:?}");
}

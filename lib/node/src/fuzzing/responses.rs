//! Checks that a response fits its request.

use raftbank_api::{
    AccountReply, ApiError, BalanceAfter, Command, Consistency, FailKind, HELD_ROWS_MAX, HeldReply, HeldRow, Interest,
    KeysReply, LeaderRequest, NodeQuery, NodeReply, NodeRequest, Query, QueueReply, Requests, SOFTWARE_BYTES_MAX,
    StateQuery, ValueReply, WatchEvent, Write, unpack,
};
use raftbank_ledger::{
    Account, AccountState, Author, Balance, Entry, NodeName, Pending, Request, RequestId, is_setting,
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
    let command = &request.command;
    assert!(last || matches!(command, Command::Node(NodeQuery::Watch(_))), "{request:?} got more than one reply");
    if let NodeReply::Failed(ApiError { kind, code, message, .. }) = reply {
        assert!(!code.is_empty());
        assert!(!message.is_empty());
        let is_harmless = matches!(kind, FailKind::Usage | FailKind::NotExecuted);
        assert!(is_well_formed(command) || is_harmless, "{request:?}: {reply:?}");
        return;
    }
    let fits = match command {
        Command::Write(write) => fits_write(write, reply),
        Command::Read(Query::State(query), consistency) => fits_read(query, *consistency, reply),
        Command::Leader(request) => fits_leader(request, reply),
        Command::Node(query) => fits_node(query, reply, last),
        Command::Read(..) | Command::Daemon(_) => false,
    };
    assert!(fits && is_well_formed(command), "{request:?} got {reply:?}");
}

/// Whether it is well formed, and for the state machine.
fn is_well_formed(command: &Command) -> bool {
    match command {
        Command::Write(Write { requests: Requests::One(request), by, .. }) => {
            Request::decode(request).is_ok() && is_author(by)
        }
        Command::Write(Write { requests: Requests::Many(requests), by, .. }) => {
            unpack(requests).is_ok() && is_author(by)
        }
        Command::Read(Query::State(StateQuery::Account { account, .. }), _) => Account::parse(account).is_ok(),
        Command::Leader(LeaderRequest::Finalize { id, .. }) => RequestId::parse(id).is_ok(),
        Command::Leader(LeaderRequest::Lead(node)) => NodeName::parse(node).is_ok(),
        Command::Read(Query::State(_), _) | Command::Leader(_) | Command::Node(_) => true,
        Command::Read(..) | Command::Daemon(_) => false,
    }
}

fn fits_write(write: &Write, reply: &NodeReply) -> bool {
    let has_details = write.with_details || write.dry_run.is_some();
    match (&write.requests, reply) {
        (Requests::One(_), NodeReply::Written(_)) => !has_details,
        (Requests::One(_), NodeReply::Executed(executed)) => {
            let bounded = |after: &BalanceAfter| is_bounded(&after.account, &after.state, after.held);
            let has_valid_entry = executed.entry.is_empty() || Entry::decode(&executed.entry).is_ok();
            has_details && has_valid_entry && executed.balances.iter().all(bounded)
        }
        (Requests::Many(requests), NodeReply::WrittenMany { results, .. }) => {
            unpack(requests).is_ok_and(|requests| requests.len() == results.len())
        }
        _ => false,
    }
}

fn fits_read(query: &StateQuery, consistency: Consistency, reply: &NodeReply) -> bool {
    match (query, reply) {
        (StateQuery::Height, NodeReply::Height(_)) => true,
        (StateQuery::Account { account, .. }, NodeReply::Account(AccountReply { balance, .. })) => {
            *account == balance.account
                && balance.local == consistency.is_stale()
                && is_bounded(account, &balance.state, balance.held)
        }
        (StateQuery::Get(key), NodeReply::Value(ValueReply { key: answered, .. })) => key == answered,
        (StateQuery::Keys { prefix, after }, NodeReply::Keys(KeysReply { keys, .. })) => {
            let mut before = after.as_ref();
            keys.iter().all(|(key, _)| key.starts_with(prefix) && before.replace(key).is_none_or(|before| before < key))
        }
        (StateQuery::OpenHolds { .. }, NodeReply::Held(HeldReply { rows, .. })) => rows.len() <= HELD_ROWS_MAX,
        (StateQuery::ExpiredHolds { after, until_ms }, NodeReply::Held(HeldReply { rows, time_ms, .. })) => {
            let ended = |row: &HeldRow| Pending::decode(&row.pending).expect("canonical bytes").expires_ms;
            let until_ms = until_ms.min(time_ms);
            rows.is_sorted_by_key(|row| (ended(row), &row.id))
                && rows.iter().all(|row| (after.0..=*until_ms).contains(&ended(row)))
        }
        (StateQuery::Ids(ids), NodeReply::Ids(reply)) => ids.len() == reply.rows.len(),
        (StateQuery::Settings { after }, NodeReply::Settings(settings)) => {
            let is_wanted = |key: &Vec<u8>| is_setting(key) && after.as_ref().is_some_and(|after| after < key);
            settings.rows.iter().all(|row| is_wanted(&row.key))
        }
        _ => false,
    }
}

fn fits_leader(request: &LeaderRequest, reply: &NodeReply) -> bool {
    match (request, reply) {
        (LeaderRequest::ReadIndex { .. }, NodeReply::ReadIndex(_))
        | (LeaderRequest::Finalize { .. }, NodeReply::Written(_)) => true,
        (LeaderRequest::Status { .. }, NodeReply::Status(status)) => status.consensus.report.is_some(),
        (LeaderRequest::Lead(node), NodeReply::Leads { node: answered, .. }) => node == answered,
        _ => false,
    }
}

fn fits_node(query: &NodeQuery, reply: &NodeReply, last: bool) -> bool {
    match (query, reply) {
        (NodeQuery::Upgrade, NodeReply::Upgrade(_)) => true,
        (NodeQuery::Queue, NodeReply::Queue(QueueReply { total, rows, .. })) => rows.len() as u64 <= *total,
        (NodeQuery::Survivor, NodeReply::Survivor(report)) => report.end.height >= report.end.committed,
        (NodeQuery::Status { with_log }, NodeReply::Status(status)) => {
            let log = &status.consensus.log;
            let mut records = log.iter().flatten().rev().zip((1..=status.last_index).rev());
            log.is_some() == *with_log
                && records.all(|(record, index)| {
                    record.index == index && record.is_committed == (index <= status.commit_index)
                })
        }
        (NodeQuery::Watch(interest), NodeReply::Event(event)) if !last => match event {
            WatchEvent::Message { .. } => *interest == Interest::Messages,
            WatchEvent::Balance { .. } => *interest == Interest::Balances,
            WatchEvent::Block { .. } => matches!(interest, Interest::Blocks | Interest::Balances),
            _ => true,
        },
        (NodeQuery::Checkpoint { size_min }, NodeReply::Checkpoint { note }) => {
            Checkpoint::parse(note).expect("a checkpoint can be read").head.size >= *size_min
        }
        (NodeQuery::Diagnose, NodeReply::Diagnosis(diagnosis)) => {
            let bounded = |member: &raftbank_api::MemberDiagnosis| {
                member.software.as_ref().is_none_or(|software| software.len() <= SOFTWARE_BYTES_MAX)
            };
            !diagnosis.members.is_empty() && diagnosis.members.iter().all(bounded)
        }
        _ => false,
    }
}

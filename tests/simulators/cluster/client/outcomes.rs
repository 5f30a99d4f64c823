//! How commands end, and their entries in the history.

use raftbank_api::settings::PERIOD_NOT_PAST;
use raftbank_api::{
    AccountReply, ApiError, FailKind, NodeReply, UNSUPPORTED, UPGRADE_REQUIRED, ValueReply, WriteOutcome, Written,
};
use raftbank_consensus::NodeId;
use raftbank_ledger::Request;

use super::{Command, Task, Unresolved};
use crate::history::{Attempt, Fate, Sight, View};
use crate::rules::{Violation, violated};
use crate::simulators::cluster::{World, level3};

impl World {
    /// Ends a write command, with or without a reply.
    pub(super) fn write_ended(&mut self, at: usize, reply: Option<NodeReply>) -> Result<(), Violation> {
        let Some(command) = self.clients[at].command.take() else { return Ok(()) };
        // After a lost response, nobody can tell the command's own copy from an earlier submission.
        self.clients[at].is_in_doubt |= command.retry.is_unknown();
        let fate = match reply {
            Some(NodeReply::Written(Written { outcome, height, index, duplicate })) => {
                let outcome = match outcome {
                    WriteOutcome::Committed => "committed".to_owned(),
                    WriteOutcome::Refused { code, .. } => code,
                };
                Fate::Acknowledged { height, index, outcome, duplicate }
            }
            Some(NodeReply::Failed(error))
                if self.archiving.is_some() && [UPGRADE_REQUIRED, UNSUPPORTED].contains(&error.code.as_str()) =>
            {
                self.counts.too_early += 1;
                self.counts.wallets_too_early += u64::from(command.task.request().is_some_and(level3::is_used_by));
                self.give_up(at, &command);
                return Ok(());
            }
            Some(NodeReply::Failed(error))
                if self.may_choose_dates()
                    && error.code == PERIOD_NOT_PAST
                    && matches!(command.task, Task::Write(_)) =>
            {
                self.give_up(at, &command);
                return Ok(());
            }
            Some(NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. })) => Fate::NotExecuted,
            Some(NodeReply::Failed(ApiError { kind: FailKind::Unknown, .. })) => Fate::Unknown,
            Some(reply) => Fate::Surprise(format!("{reply:?}")),
            None if command.retry.is_unknown() => Fate::Unknown,
            None => Fate::NotExecuted,
        };
        match command.task {
            Task::Write(_) => self.record_fate(at, fate),
            Task::Repeat(request, first) => {
                self.count_retry_on_another_day(&request);
                check_repeat(&request, &first, &fate)
            }
            Task::Reuse(request) => match fate {
                Fate::Surprise(text) if text.contains("id_reused") => {
                    self.counts.id_reused += 1;
                    Ok(())
                }
                Fate::NotExecuted | Fate::Unknown => Ok(()),
                other => violated!("an id was used again for {request:?}: {other:?}"),
            },
            Task::Read { .. } => Ok(()),
        }
    }

    /// A node has refused the command without recording that. The client gives up, since the cause may last.
    fn give_up(&mut self, at: usize, command: &Command) {
        let Task::Write(_) = command.task else { return };
        let Some(Unresolved { request, sent_us: sent, tries, may_be_in_flight }) = self.clients[at].open.take() else {
            return;
        };
        let fate = if may_be_in_flight || command.retry.is_unknown() { Fate::Unknown } else { Fate::NotExecuted };
        let id = request.id.to_string();
        let known = self.kernel.now_us;
        self.history.attempts.push(Attempt { id, sent, known, tries: tries + 1, fate });
    }

    fn record_fate(&mut self, at: usize, fate: Fate) -> Result<(), Violation> {
        let known = self.kernel.now_us;
        let client = &mut self.clients[at];
        let Some(open) = client.open.as_mut() else { return Ok(()) };
        open.tries += 1;
        let fate = match fate {
            Fate::Unknown => {
                open.may_be_in_flight = true;
                self.counts.unknown += 1;
                return Ok(());
            }
            // It covers only this command; an earlier one may still be in flight.
            Fate::NotExecuted if open.may_be_in_flight => return Ok(()),
            fate => fate,
        };
        let Some(open) = client.open.take() else { return Ok(()) };
        if let Fate::Acknowledged { duplicate: true, .. } = fate
            && !open.may_be_in_flight
            && !client.is_in_doubt
        {
            violated!(
                "client {at} sent {} for the first time, and it is reported as a duplicate: {fate:?}",
                open.request.id
            );
        }
        match &fate {
            Fate::Acknowledged { outcome, duplicate, .. } => {
                client.served.0 += 1;
                self.counts.duplicates += u64::from(*duplicate);
                *(if outcome == "committed" { &mut self.counts.committed } else { &mut self.counts.refused }) += 1;
                if client.old.len() == 8 {
                    client.old.remove(0);
                }
                client.old.push((open.request.clone(), fate.clone()));
            }
            _ => self.counts.not_executed += 1,
        }
        let id = open.request.id.as_str().to_owned();
        self.kernel.trace.mix(&[at as u64, known, u64::from(open.tries)]);
        self.history.attempts.push(Attempt { id, sent: open.sent_us, known, tries: open.tries, fate });
        Ok(())
    }

    /// Records the writes whose outcome stayed unknown. Each may be in the chain at most once.
    pub(in crate::simulators::cluster) fn close_open(&mut self) {
        for client in &mut self.clients {
            if let Some(open) = client.open.take() {
                let id = open.request.id.as_str().to_owned();
                let known = self.kernel.now_us;
                self.history.attempts.push(Attempt {
                    id,
                    sent: open.sent_us,
                    known,
                    tries: open.tries,
                    fate: Fate::Unknown,
                });
            }
        }
    }

    pub(super) fn read_answered(
        &mut self,
        at: usize,
        node: NodeId,
        sent_us: u64,
        linearizable: bool,
        reply: NodeReply,
    ) -> Result<(), Violation> {
        let (height, sight) = match reply {
            NodeReply::Account(AccountReply { balance: reply, .. }) => (reply.height, Sight::try_from(reply)),
            NodeReply::Accounts(reply) => (reply.height, Sight::try_from(reply)),
            NodeReply::Value(ValueReply { key, value, height }) => (height, Ok(Sight::Value(key, Some(value)))),
            NodeReply::Failed(ApiError {
                kind: FailKind::Refused | FailKind::NotExecuted | FailKind::Unknown, ..
            }) => {
                return Ok(());
            }
            other => violated!("a read is answered with {other:?}"),
        };
        let sight = sight.map_err(|error| Violation(format!("{node:?} sends an undecodable reply: {error}")))?;
        self.clients[at].served.1 += 1;
        self.record_view(node, sent_us, linearizable, Some(height), sight);
        Ok(())
    }

    /// Records a view, unless a balance was corrupted in memory meanwhile: until that is detected, any value may be
    /// read.
    pub(super) fn record_view(
        &mut self,
        node: NodeId,
        sent_us: u64,
        linearizable: bool,
        height: Option<u64>,
        sight: Sight,
    ) {
        let is_flipped = self.machines.iter().any(|machine| machine.process.as_ref().is_some_and(|p| p.flipped));
        if is_flipped || self.flipped_us.is_some_and(|until| sent_us <= until) {
            return;
        }
        *(if linearizable { &mut self.counts.reads } else { &mut self.counts.local_views }) += 1;
        let node = node.position();
        let known = self.kernel.now_us;
        self.history.views.push(View { node, sent: sent_us, known, linearizable, height, sight });
    }
}

/// A retry of an acknowledged request gets the same outcome and is a duplicate, at any node and whatever has failed.
fn check_repeat(request: &Request, first: &Fate, now: &Fate) -> Result<(), Violation> {
    let place = |fate: &Fate| match fate {
        Fate::Acknowledged { height, index, outcome, .. } => Some((*height, *index, outcome.clone())),
        _ => None,
    };
    match now {
        Fate::Acknowledged { duplicate: true, .. } if place(now) == place(first) => Ok(()),
        Fate::NotExecuted | Fate::Unknown => Ok(()),
        other => violated!("{request:?} was {first:?}, and its repeat is {other:?}"),
    }
}

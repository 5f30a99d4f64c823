//! Simulated clients. Each runs one command at a time, as a user of `bankctl` would, and repeats a write with the same
//! id, through any node, until its outcome is known. Within a command, the shipped retry policy
//! ([`raftbank_client::retry`]) applies. Now and then a client repeats an old request, or reuses an old id for another
//! request.

use raftbank_api::{
    ApiError, FailKind, NodeReply, NodeRequest, UNSUPPORTED, UPGRADE_REQUIRED, ValueReply, WatchEvent, WriteOutcome,
    Written,
};
use raftbank_client::retry::{Heard, Next, Retry};
use raftbank_consensus::NodeId;
use raftbank_ledger::{AccountState, LEVEL_MIN, Request};

use super::event::Event;
use super::level2;
use super::many;
use super::operator::OPERATOR;
use super::queries::Answered;
use super::requests;
use super::world::World;
use crate::history::{Attempt, Fate, Sight, View};
use crate::kernel::Simulation;
use crate::rules::{Violation, violated};

/// The interval between reconnection attempts, as in `bankctl`.
const RETRY_EVERY_US: u64 = 50_000;

/// The purpose of a command.
#[derive(Clone, Debug)]
enum Task {
    /// A write whose outcome is not known yet.
    Write(Request),
    /// A repeat of an old request, which must return the same outcome.
    Repeat(Request, Fate),
    /// An old id with other content, which must be refused.
    Reuse(Request),
    /// A read.
    Read { request: NodeRequest, linearizable: bool },
}

impl Task {
    /// The request to write, if any.
    fn request(&self) -> Option<&Request> {
        match self {
            Self::Write(request) | Self::Repeat(request, _) | Self::Reuse(request) => Some(request),
            Self::Read { .. } => None,
        }
    }
}

/// A command in flight.
#[derive(Clone, Debug)]
struct Command {
    number: u64,
    task: Task,
    node: NodeId,
    sent_us: u64,
    deadline_us: u64,
    retry: Retry,
    /// The remaining failovers to another node.
    others: u64,
    /// The copy of the request that awaits a response.
    copy: Option<u64>,
}

/// A write whose outcome is still unknown, possibly over several commands.
#[derive(Clone, Debug)]
struct Unresolved {
    request: Request,
    sent_us: u64,
    tries: u32,
    /// Whether a command ended with an unknown outcome. A later "not executed" then proves nothing, and a later outcome
    /// may be a duplicate.
    may_be_in_flight: bool,
}

/// One client.
#[derive(Clone, Debug)]
pub struct Client {
    pauses_us: u64,
    home: NodeId,
    command: Option<Command>,
    open: Option<Unresolved>,
    next_id: u64,
    next_number: u64,
    /// Its last few acknowledged requests.
    old: Vec<(Request, Fate)>,
    /// Copy, node, epoch and token of the request that a node is working on.
    pub token: Option<(u64, NodeId, u64, u64)>,
    /// Its node could not tell whether its own earlier attempt had recorded the current request.
    pub is_in_doubt: bool,
    /// The number of acknowledged writes and of served reads.
    pub served: (u64, u64),
}

impl Client {
    /// Whether it has no write with an unknown outcome.
    pub fn is_settled(&self) -> bool {
        self.open.is_none()
    }
}

impl World {
    /// Adds clients that each act about every `pauses_us`.
    pub fn add_clients(&mut self, count: usize, pauses_us: u64) {
        for _ in 0..count {
            let at = self.clients.len();
            let ids = self.ids();
            let home = self.kernel.rng.pick(&ids);
            self.clients.push(Client {
                pauses_us,
                home,
                command: None,
                open: None,
                next_id: 0,
                next_number: 0,
                old: Vec::new(),
                token: None,
                is_in_doubt: false,
                served: (0, 0),
            });
            self.later(pauses_us, Event::Client(at));
        }
    }

    pub(super) fn client_acts(&mut self, at: usize) -> Result<(), Violation> {
        let pauses_us = self.clients[at].pauses_us;
        let pause_us = self.kernel.rng.range(pauses_us / 2, pauses_us * 2);
        self.later(pause_us, Event::Client(at));
        if self.clients[at].command.is_some() || self.resting {
            return Ok(());
        }
        if self.kernel.rng.chance(100) {
            let ids = self.ids();
            self.clients[at].home = self.kernel.rng.pick(&ids);
        }
        if self.archiving.is_some() && self.kernel.rng.chance(200) {
            self.query(at, self.clients[at].home, self.clients[at].next_id);
        }
        let task = self.next_task(at);
        let timeout_us = self.kernel.rng.pick(&[200_000, 1_000_000, 3_000_000]);
        let client = &mut self.clients[at];
        client.next_number += 1;
        client.is_in_doubt = false;
        // Every other client knows a second node.
        let others = at % 2;
        client.command = Some(Command {
            number: client.next_number,
            task,
            node: client.home,
            sent_us: self.kernel.now_us,
            deadline_us: self.kernel.now_us + timeout_us,
            retry: Retry::among(1 + others),
            others: others as u64,
            copy: None,
        });
        let command = client.next_number;
        self.later(timeout_us, Event::Deadline { client: at, command });
        self.client_reconnects(at, command)
    }

    fn next_task(&mut self, at: usize) -> Task {
        if self.kernel.rng.chance(300) {
            let local = self.kernel.rng.chance(300);
            return Task::Read { request: requests::read(&mut self.kernel.rng, local, 1_000), linearizable: !local };
        }
        let uses_level_2 = self.uses_level_2(at);
        let client = &mut self.clients[at];
        if let Some(open) = &client.open {
            return Task::Write(open.request.clone());
        }
        if !client.old.is_empty() && self.kernel.rng.chance(if self.archiving.is_some() { 150 } else { 60 }) {
            let number = self.kernel.rng.below(client.old.len() as u64) as usize;
            let (request, fate) = client.old[number].clone();
            if self.kernel.rng.chance(500) {
                // With any author, it is the same request.
                return Task::Repeat(request.by(requests::author(&mut self.kernel.rng)), fate);
            }
            let (prefix, old) = request.id.as_str().split_at(format!("c{at}-").len());
            let other = requests::write(&mut self.kernel.rng, prefix, old.parse().unwrap_or(0), None);
            if let Some(id) =
                request.transaction().filter(|_| is_committed(&fate)).and_then(|all| all.hold_ids().next())
            {
                return Task::Reuse(Request { id: id.clone(), ..other });
            }
            if other.digest() != request.digest() {
                return Task::Reuse(other);
            }
        }
        let number = client.next_id;
        client.next_id += 1;
        let old = self.kernel.rng.below(client.old.len().max(1) as u64) as usize;
        let old = client.old.get(old).map(|(old, _)| old);
        let (rng, prefix) = (&mut self.kernel.rng, format!("c{at}-"));
        let request = if uses_level_2 {
            let with_refused = rng.chance(100);
            let old = client.old.iter().filter(|(_, fate)| with_refused || is_committed(fate)).map(|(old, _)| old);
            level2::write(rng, &prefix, number, &Vec::from_iter(old))
        } else {
            requests::write(rng, &prefix, number, old)
        };
        self.clients[at].open = Some(Unresolved {
            request: request.clone(),
            sent_us: self.kernel.now_us,
            tries: 0,
            may_be_in_flight: false,
        });
        Task::Write(request)
    }

    /// Half of the writes once the client's node is at level 2, and a few before. Seeds without an archive draw nothing
    /// for this, which keeps their schedule.
    fn uses_level_2(&mut self, at: usize) -> bool {
        let process = self.machine(self.clients[at].home).process.as_ref();
        let is_finalized = process.is_some_and(|process| process.node.state().level() > LEVEL_MIN);
        self.archiving.is_some() && self.kernel.rng.chance(if is_finalized { 500 } else { 20 })
    }

    /// A node below level 2 has refused the command. The client gives up, since the level may never rise.
    fn too_early(&mut self, at: usize, command: &Command) {
        self.counts.too_early += 1;
        let Task::Write(_) = command.task else { return };
        let Some(Unresolved { request, sent_us: sent, tries, may_be_in_flight }) = self.clients[at].open.take() else {
            return;
        };
        let fate = if may_be_in_flight || command.retry.is_unknown() { Fate::Unknown } else { Fate::NotExecuted };
        let (id, known) = (request.id.to_string(), self.kernel.now_us);
        self.history.attempts.push(Attempt { id, sent, known, tries: tries + 1, fate });
    }

    /// Connects and sends, or schedules a retry. If the first connection is refused, the command ends.
    pub(super) fn client_reconnects(&mut self, at: usize, number: u64) -> Result<(), Violation> {
        let Some(command) = self.clients[at].command.as_ref().filter(|command| command.number == number) else {
            return Ok(());
        };
        let (node, copy) = (command.node, self.next_token);
        let left_ms = command.deadline_us.saturating_sub(self.kernel.now_us) / 1_000;
        let timeout_ms = Retry::timeout_ms(left_ms / (1 + command.others));
        let together = self.kernel.rng.chance(300);
        if let Task::Write(request) | Task::Repeat(request, _) | Task::Reuse(request) = &command.task {
            self.asked.insert(request.encode());
        }
        let request = match &command.task {
            Task::Write(request) | Task::Repeat(request, _) | Task::Reuse(request)
                if together && many::may_have(request) =>
            {
                let old = self.clients[at].old.first().map(|(old, _)| old);
                let old = old.filter(|old| old.id != request.id && many::may_have(old));
                // A batch has a single author.
                self.asked.extend(old.map(|old| old.clone().by(request.by.clone()).encode()));
                many::pack(request, old, timeout_ms)
            }
            Task::Write(request) | Task::Repeat(request, _) | Task::Reuse(request) => {
                NodeRequest::Write { request: request.encode(), by: many::by(request), timeout_ms }
            }
            Task::Read { request, .. } => request.clone(),
        };
        if !self.machine(node).runs() {
            let is_first = command.sent_us == self.kernel.now_us;
            if is_first && self.machine(node).process.is_none() {
                return self.client_connection_refused(at); // connection refused
            }
            self.later(RETRY_EVERY_US, Event::Reconnect { client: at, command: number });
            return Ok(());
        }
        self.next_token += 1;
        if let Some(command) = self.clients[at].command.as_mut() {
            command.copy = Some(copy);
        }
        let epoch = self.machine(node).epoch;
        let delay_us = self.kernel.rng.range(20, 300);
        self.later(delay_us, Event::Request { node, epoch, client: at, copy, request });
        Ok(())
    }

    /// Handles a node's reply to a token.
    pub(super) fn replied(
        &mut self,
        node: NodeId,
        token: u64,
        reply: NodeReply,
        last: bool,
        writes: usize,
    ) -> Result<(), Violation> {
        let now_us = self.kernel.now_us;
        let Some(process) = self.machine_mut(node).process.as_mut() else { return Ok(()) };
        if process.watcher == Some(token) {
            if let NodeReply::Event(WatchEvent::Balance { account, state, height }) = reply {
                let Ok(state) = AccountState::decode(&state) else {
                    violated!("{node:?} reports {state:?} for {account}")
                };
                let sight = Sight::Account(account, Some(state));
                self.record_view(node, now_us, false, Some(height), sight);
            }
            return Ok(());
        }
        if let Some((request, first)) = process.queries.remove(&token) {
            let heights = first..=process.node.state().tip().height;
            self.answered.push(Answered { node, request, reply, heights });
            return Ok(());
        }
        let Some(client) = process.tokens.remove(&token) else {
            violated!("{node:?} answers token {token}, which is answered already, with {reply:?}");
        };
        if !last {
            violated!("{node:?} answers token {token} in part: {reply:?}");
        }
        if client >= OPERATOR {
            self.operator_heard(client - OPERATOR, &reply);
            return Ok(());
        }
        let Some((copy, ..)) = self.clients[client].token.filter(|(.., open)| *open == token) else { return Ok(()) };
        if let NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. }) = &reply
            && let Some(request) = self.clients[client].command.as_ref().and_then(|command| command.task.request())
            && self.machine(node).process.as_ref().is_some_and(|process| process.log_holds(&request.id, writes))
        {
            violated!("{node:?} says {reply:?} of {}, and its log has a copy that may commit", request.id);
        }
        self.clients[client].token = None;
        let delay_us = self.kernel.rng.range(20, 300);
        self.later(delay_us, Event::Answer { client, copy, node, reply });
        Ok(())
    }

    fn waits_for(&self, at: usize, copy: u64) -> bool {
        self.clients
            .get(at)
            .is_some_and(|client| client.command.as_ref().is_some_and(|command| command.copy == Some(copy)))
    }

    pub(super) fn client_answered(
        &mut self,
        at: usize,
        copy: u64,
        node: NodeId,
        reply: NodeReply,
    ) -> Result<(), Violation> {
        if !self.waits_for(at, copy) {
            return Ok(());
        }
        self.kernel.line(format_args!("client {at} receives from {node:?}: {reply:?}"));
        let Some(command) = &self.clients[at].command else { return Ok(()) };
        let reply = match command.task.request() {
            Some(_) => many::first(reply)?,
            None => reply,
        };
        self.client_received(at, Some(reply))
    }

    pub(super) fn client_broken(&mut self, at: usize, copy: u64) -> Result<(), Violation> {
        if self.waits_for(at, copy) { self.client_received(at, None) } else { Ok(()) }
    }

    /// Handles a reply, or a broken connection if there is none.
    fn client_received(&mut self, at: usize, heard: Option<NodeReply>) -> Result<(), Violation> {
        let ids = self.ids();
        let Some(command) = self.clients[at].command.as_mut() else { return Ok(()) };
        command.copy = None;
        let number = command.number;
        if let Task::Read { linearizable, .. } = command.task {
            let (node, sent_us) = (command.node, command.sent_us);
            self.clients[at].command = None;
            if let Some(reply) = heard {
                self.read_answered(at, node, sent_us, linearizable, reply)?;
            }
            return Ok(());
        }
        match command.retry.heard(heard.as_ref().map_or(Heard::Nothing, Heard::of)) {
            Next::Done => self.write_ended(at, heard),
            Next::Again => {
                if command.others > 0 {
                    command.others -= 1;
                    command.node = ids.into_iter().find(|id| *id != command.node).unwrap_or(command.node);
                }
                let delay_us = if heard.is_some() { RETRY_EVERY_US } else { 1_000 };
                self.later(delay_us, Event::Reconnect { client: at, command: number });
                Ok(())
            }
        }
    }

    /// Handles a refused first connection.
    fn client_connection_refused(&mut self, at: usize) -> Result<(), Violation> {
        let ids = self.ids();
        self.clients[at].home = self.kernel.rng.pick(&ids);
        match self.clients[at].command.as_ref().map(|command| &command.task) {
            Some(Task::Read { .. }) | None => {
                self.clients[at].command = None;
                Ok(())
            }
            Some(_) => self.write_ended(at, None),
        }
    }

    pub(super) fn client_gives_up(&mut self, at: usize, number: u64) -> Result<(), Violation> {
        let client = &mut self.clients[at];
        let Some(command) = client.command.as_mut().filter(|command| command.number == number) else { return Ok(()) };
        if command.copy.take().is_some() {
            command.retry.heard(Heard::Nothing);
        }
        let is_read = matches!(command.task, Task::Read { .. });
        if let Some((_, node, epoch, token)) = client.token.take() {
            let delay_us = self.kernel.rng.range(100, 1_000_000);
            self.later(delay_us, Event::ClientGone { node, epoch, token });
        }
        let ids = self.ids();
        self.clients[at].home = self.kernel.rng.pick(&ids);
        if is_read {
            self.clients[at].command = None;
            return Ok(());
        }
        self.write_ended(at, None)
    }

    /// Ends a write command, with or without a reply.
    fn write_ended(&mut self, at: usize, reply: Option<NodeReply>) -> Result<(), Violation> {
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
                self.too_early(at, &command);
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
            Task::Repeat(request, first) => check_repeat(&request, &first, &fate),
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
    pub(super) fn close_open(&mut self) {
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

    fn read_answered(
        &mut self,
        at: usize,
        node: NodeId,
        sent_us: u64,
        linearizable: bool,
        reply: NodeReply,
    ) -> Result<(), Violation> {
        let (height, sight) = match reply {
            NodeReply::Balance(reply) => (reply.height, Sight::try_from(reply)),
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
    fn record_view(&mut self, node: NodeId, sent_us: u64, linearizable: bool, height: Option<u64>, sight: Sight) {
        let is_flipped = self.machines.iter().any(|machine| machine.process.as_ref().is_some_and(|p| p.flipped));
        if is_flipped || self.flipped_us.is_some_and(|until| sent_us <= until) {
            return;
        }
        *(if linearizable { &mut self.counts.reads } else { &mut self.counts.local_views }) += 1;
        let (node, known) = (node.position(), self.kernel.now_us);
        self.history.views.push(View { node, sent: sent_us, known, linearizable, height, sight });
    }
}

fn is_committed(fate: &Fate) -> bool {
    matches!(fate, Fate::Acknowledged { outcome, .. } if outcome == "committed")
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

//! Simulated clients. Each runs one command at a time, as a user of `bankctl` would, and repeats a write with the same
//! id, through any node, until its outcome is known. Within a command, the shipped retry policy
//! ([`raftbank_client::retry`]) applies. Now and then a client repeats an old request, or reuses an old id for another
//! request.

mod outcomes;
mod tasks;

use raftbank_api::{ApiError, FailKind, NodeReply, NodeRequest, WatchEvent, Write};
use raftbank_client::retry::{Heard, Next, Retry};
use raftbank_consensus::NodeId;
use raftbank_ledger::{AccountState, Request};

use super::careless::CARELESS;
use super::event::Event;
use super::many;
use super::operator::OPERATOR;
use super::pipeline::CONTESTANT;
use super::queries::Answered;
use super::revocations::GATEWAY;
use super::world::World;
use crate::history::{Fate, Sight};
use crate::rules::{Violation, violated};
use crate::simulators::kernel::Simulation;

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

    /// Sends the commands that wait for a node to another one.
    pub(super) fn redirect_clients(&mut self, from: NodeId, to: NodeId) {
        let commands = self.clients.iter_mut().filter_map(|client| client.command.as_mut());
        for command in commands.filter(|command| command.node == from) {
            command.node = to;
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

    /// Connects and sends, or schedules a retry. If the first connection is refused, the command ends.
    pub(super) fn client_reconnects(&mut self, at: usize, number: u64) -> Result<(), Violation> {
        let Some(command) = self.clients[at].command.as_ref().filter(|command| command.number == number) else {
            return Ok(());
        };
        let node = command.node;
        let copy = self.next_token;
        let left_ms = command.deadline_us.saturating_sub(self.kernel.now_us) / 1_000;
        let timeout_ms = Retry::timeout_ms(left_ms / (1 + command.others));
        let together = self.kernel.rng.chance(300);
        if let Task::Write(request) | Task::Repeat(request, _) | Task::Reuse(request) = &command.task {
            self.asked.insert(request.encode());
            if let Some(zones) = &mut self.time_zones {
                zones.note_sent(&request.id, self.blocks.end().height);
            }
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
                let by = many::by(request);
                NodeRequest::from(Write { by, with_details: true, ..Write::one(request.encode()) }).within(timeout_ms)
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
        let Some((client, asked)) = process.tokens.remove(&token) else {
            violated!("{node:?} answers token {token}, which is answered already, with {reply:?}");
        };
        if !last {
            violated!("{node:?} answers token {token} in part: {reply:?}");
        }
        let reply = match reply {
            NodeReply::Executed(reply) => {
                self.counts.effects_told += self.blocks.effects.check(&reply)? as u64;
                NodeReply::Written(reply.written)
            }
            reply => reply,
        };
        self.blocks.check_answer(&asked, &reply).map_err(|Violation(text)| Violation(format!("{node:?}: {text}")))?;
        self.blocks.check_first(&asked, &reply)?;
        if client == GATEWAY {
            return self.secret_answered(&asked, &reply);
        }
        if client == CARELESS {
            self.careless.reply = Some(reply);
            return Ok(());
        }
        if client == CONTESTANT {
            self.kernel.line(format_args!("{node:?} answers {asked:?} with {reply:?}"));
            return Ok(());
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
            let node = command.node;
            let sent_us = command.sent_us;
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
}

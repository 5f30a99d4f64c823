//! Delivers each event to its actor or process.

use raftbank_api::{Command, NodeQuery};
use raftbank_consensus::NodeId;
use raftbank_ledger::Hash;
use raftbank_node as node;
use raftbank_node::testing::Effect;
use raftbank_store::Store;

use super::answers;
use super::event::Event;
use super::world::World;
use crate::rules::{Violation, violated};
use crate::simulators::kernel::Simulation;

impl World {
    pub(super) fn dispatch(&mut self, event: Event) -> Result<(), Violation> {
        let (node, epoch) = match &event {
            Event::Tick { node, epoch }
            | Event::Turn { node, epoch }
            | Event::SyncDone { node, epoch }
            | Event::MarkDue { node, epoch }
            | Event::Loaded { node, epoch, .. }
            | Event::RootRead { node, epoch, .. }
            | Event::Flush { node, epoch }
            | Event::Archived { node, epoch, .. }
            | Event::Fetched { node, epoch, .. }
            | Event::LookupFailed { node, epoch }
            | Event::Query { node, epoch, .. }
            | Event::Mined { node, epoch, .. }
            | Event::WindowExpired { node, epoch, .. }
            | Event::Link { node, epoch, .. }
            | Event::Connect { node, epoch, .. }
            | Event::RelaysStored { node, epoch, .. }
            | Event::Request { node, epoch, .. }
            | Event::ClientGone { node, epoch, .. }
            | Event::Terminate { node, epoch } => (*node, Some(*epoch)),
            Event::Frame { to, .. } => (*to, None),
            Event::Resume { node, epoch } => {
                if self.machine(*node).epoch == *epoch {
                    self.resume(*node);
                }
                return Ok(());
            }
            Event::Start(node) => return self.start(*node),
            Event::Operator => {
                self.operate();
                return Ok(());
            }
            Event::TimeZone => {
                self.change_time_zone();
                return Ok(());
            }
            Event::Secret => {
                self.use_secret();
                return Ok(());
            }
            Event::Retire(node) => {
                if self.observer.members.unsigned().is_some() {
                    // Its signature may still be needed.
                    self.later(100_000, Event::Retire(*node));
                    return Ok(());
                }
                self.process_gone(*node);
                self.machine_mut(*node).gone = true;
                return Ok(());
            }
            Event::RelayUp(relay) => {
                self.relays[*relay] = true;
                return Ok(());
            }
            Event::SetRelays => return self.set_relays(),
            Event::Client(client) => return self.client_acts(*client),
            Event::Reconnect { client, command } => return self.client_reconnects(*client, *command),
            Event::Answer { .. } => {
                let Event::Answer { client, copy, node, reply } = event else { return Ok(()) };
                let checked = self.client_answered(client, copy, node, reply);
                return self.unless_byzantine(checked);
            }
            Event::Broken { client, copy } => {
                let checked = self.client_broken(*client, *copy);
                return self.unless_byzantine(checked);
            }
            Event::Deadline { client, command } => {
                let ended = self.client_gives_up(*client, *command);
                return self.unless_byzantine(ended);
            }
            Event::Fault => return self.fault(),
            Event::Strike { leader, strike, lasts_us } => {
                self.strike(*leader, *strike, *lasts_us);
                return Ok(());
            }
            Event::Heal => {
                self.heal_links();
                return Ok(());
            }
            Event::Burst => {
                self.burst();
                return Ok(());
            }
            Event::Contest => {
                self.contest();
                return Ok(());
            }
            Event::Lie => {
                self.tell_lie();
                return Ok(());
            }
        };
        let machine = self.machine_mut(node);
        let current = epoch.is_none_or(|epoch| epoch == machine.epoch);
        let process = machine.process.as_mut().filter(|_| current);
        let Some(process) = process else {
            // A request to a dead process breaks its client's connection.
            if let Event::Request { client, copy, .. } = event {
                self.later(10, Event::Broken { client, copy });
            }
            return Ok(());
        };
        // Events for a paused process are queued, so its clock does not tick.
        if let Some(waiting) = &mut process.paused {
            waiting.push(event);
            return Ok(());
        }
        self.dispatch_to_node(node, event)
    }

    fn dispatch_to_node(&mut self, node: NodeId, event: Event) -> Result<(), Violation> {
        let now_us = self.kernel.now_us;
        let machine = &mut self.machines[node.position()];
        let epoch = machine.epoch;
        let now = machine.now(now_us);
        let Some(process) = machine.process.as_mut() else { return Ok(()) };
        // As in the daemon, an idle node first gets the ticks that it slept through.
        if !matches!(event, Event::Tick { .. } | Event::MarkDue { .. } | Event::Flush { .. }) {
            for _ in 0..std::mem::take(&mut process.held_ticks) {
                process.driver.tick(now);
            }
        }
        match event {
            Event::Turn { .. } => return self.turn(node),
            Event::Tick { .. } => {
                if process.node.is_paused() {
                    // It handles nothing meanwhile, like a paused process.
                    self.observer.record_start(node, now_us);
                }
                let ticked = self.observer.ticks(&process.node, node, now_us);
                process.held_ticks += 1;
                let sleeps = process.held_ticks <= process.driver.quiet_ticks(&process.node);
                if !sleeps {
                    for _ in 0..std::mem::take(&mut process.held_ticks) {
                        process.driver.tick(now);
                    }
                }
                let tick_us = machine.tick_us;
                self.later(tick_us, Event::Tick { node, epoch });
                self.unless_byzantine(ticked)?;
                if sleeps {
                    self.counts.ticks_slept_through += 1;
                    return Ok(());
                }
            }
            Event::Frame { from, payload, .. } => {
                if !process.linked.contains(&true) || !self.kernel.links.open(from, node) {
                    self.counts.messages_lost += 1;
                    return Ok(());
                }
                self.observer.record_received(node, from, now_us);
                process.driver.frame(from, &payload, now);
                self.clock_heard(node, from);
            }
            Event::SyncDone { .. } => return self.sync_done(node),
            Event::MarkDue { .. } => {
                let synced = process.store.sync_watermark();
                self.later(1_000_000, Event::MarkDue { node, epoch });
                return synced.or_else(|error| self.disk_failed(node, &error));
            }
            Event::Loaded { load, .. } => {
                self.counts.loads += 1;
                if let Err(error) = process.load(load) {
                    violated!("{node:?} cannot read its records: {error}");
                }
            }
            Event::RootRead { peer, size, .. } => {
                self.counts.root_reads += 1;
                process.complete(Effect::ReadRoot(peer, size), None);
            }
            Event::Flush { .. } => return self.flush(node),
            Event::Archived { height, .. } => process.driver.push(node::Event::Archived { height }),
            Event::Fetched { job, fetched, .. } => {
                self.counts.stale_lookups += u64::from(Some(fetched.as_of) < process.node.state().archived());
                process.driver.push(node::Event::Fetched { job, fetched });
            }
            Event::LookupFailed { .. } => {
                self.lookup_failed(node);
                return Ok(());
            }
            Event::Query { request, .. } => {
                let token = self.next_token;
                self.next_token += 1;
                process.queries.insert(token, (request.clone(), process.node.state().tip().height));
                process.driver.push(node::Event::Request { token, request });
            }
            Event::Mined { job, nonce, .. } => {
                self.counts.mined += 1;
                // The result may race with its cancellation, which the node must tolerate.
                process.mining = process.mining.filter(|mining| *mining != job);
                process.driver.push(node::Event::Mined { job, nonce });
            }
            Event::WindowExpired { window, .. } => process.driver.push(node::Event::WindowExpired { window }),
            Event::Link { change, .. } => {
                if let node::LinkChange::Relays(relays) = &change {
                    let links = relays.iter().filter(|relay| relay.connected).count();
                    let links_before = std::mem::replace(&mut process.known_links, links);
                    if links < links_before {
                        process.driver.link_lost(Hash::of(&[&self.kernel.rng.any().to_be_bytes()]).0, links > 0, now);
                    }
                }
                process.driver.link(change, now);
                self.link_changed(node);
            }
            Event::RelaysStored { known, .. } => self.relays_stored(node, *known)?,
            Event::Connect { relay, .. } => {
                if self.relay_lists.as_ref().is_some_and(|lists| !lists.may_connect(node, relay)) {
                    return Ok(());
                }
                if !self.relays[relay] {
                    self.later(50_000, Event::Connect { node, epoch, relay });
                    return Ok(());
                }
                process.linked[relay] = true;
                self.relays_change(node);
                self.peers_found(node, relay);
            }
            Event::Request { client, copy, request, .. } => {
                let token = self.next_token;
                self.next_token += 1;
                let writes = answers::writes(&request);
                if matches!(request.command, Command::Node(NodeQuery::Watch(_))) {
                    process.watcher = Some(token);
                } else {
                    process.tokens.insert(token, (client, writes.clone()));
                    if let Some(client) = self.clients.get_mut(client) {
                        client.token = Some((copy, node, epoch, token));
                    }
                }
                process.driver.push(node::Event::Request { token, request });
                self.count_retries(node, &writes);
            }
            Event::ClientGone { token, .. } => process.driver.push(node::Event::ClientGone { token }),
            Event::Terminate { .. } => {
                process.stopping = true;
                process.driver.push(node::Event::Shutdown);
            }
            _ => return Ok(()),
        }
        self.turn_soon(node);
        Ok(())
    }
}

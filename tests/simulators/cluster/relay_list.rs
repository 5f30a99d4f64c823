//! The relay list. In every fourth run the shipped [`RelayPolicy`] decides which relays each node dials, while an operator
//! sets lists on any node, whatever the faults. Firewalls keep some machines from some relays, and never heal.
//!
//! - **Nobody is stranded**: by what is on their disks, any two members dial a relay that both can reach.
//! - **Sync, then acknowledge**: a node reports only the list on its disk.
//! - **A quorum outranks a minority**: a list is confirmed only after a quorum has stored it, and no list that was set
//!   in ignorance of a confirmed one replaces it without being confirmed itself.
//! - **Only current relays inject faults**: none that is unlisted, or on a former member's machine, is trusted.
//! - **Moves end**: at last all members have one confirmed list. If one of its relays can serve them all, they dial only
//!   the current relays and those that their operator has configured.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::RelayConnection;
use raftbank_api::relay_list::{LinkState, ListedRelay, RelayList};
use raftbank_consensus::NodeId;
use raftbank_node::LinkChange;
use raftbank_node::relay_list::{Configured, Known, Origin, RelayAction, RelayPolicy};

use super::archive::SEEDS_WITHOUT_ARCHIVE;
use super::event::Event;
use super::world::World;
use crate::rules::{Violation, violated};
use crate::simulators::kernel::{Rng, Simulation};

/// The relays of such a run. Every machine can reach the first, and starts with it.
pub(super) const ADDRESSES: [&str; 4] = ["a:1", "b:1", "c:1", "d:1"];
/// Separates these choices from all others of a seed.
const SETUP: u64 = 0x7265_6c61_0000_0000;
/// The bound on the end of a move. A lost report is repeated after two seconds.
const MOVE_US_MAX: u64 = 20_000_000;

/// The relay lists of one run.
#[derive(Debug)]
pub struct RelayLists {
    sites: BTreeMap<NodeId, Site>,
    /// The founder on whose machine each relay runs, if any.
    hosts: [Option<NodeId>; ADDRESSES.len()],
    /// The mean interval between the operator's changes.
    every_us: u64,
    /// For each list that was set: the version of the last confirmed list that it descends from.
    bases: BTreeMap<RelayList, u64>,
    /// The nodes that have ever had each list on disk.
    stored_by: BTreeMap<RelayList, BTreeSet<NodeId>>,
    /// The confirmed lists that have been checked.
    confirmed: BTreeSet<RelayList>,
}

/// One machine's part.
#[derive(Debug, Default)]
struct Site {
    configured: Vec<Configured>,
    /// The relays that its firewall blocks.
    blocked: BTreeSet<usize>,
    disk: Known,
    /// This and the links end with the process.
    policy: RelayPolicy,
    links: BTreeSet<usize>,
}

impl RelayLists {
    /// The other runs have fixed relays and draw nothing for them, so the regression seeds keep their schedules.
    pub fn draw(seed: u64, founders: usize) -> Option<Self> {
        if seed % 4 != 3 || SEEDS_WITHOUT_ARCHIVE.contains(&seed) {
            return None;
        }
        let mut rng = Rng::new(seed ^ SETUP);
        let ids: Vec<_> = (0..founders).map(NodeId::at).collect();
        let blocked_per_mille = rng.pick(&[0, 150, 400]);
        let mut sites = BTreeMap::new();
        for id in &ids {
            let mut site = Site::seeded(rng.pick(&[1, 2]));
            if rng.chance(200) {
                site.configured.push(Configured { address: ADDRESSES[2].to_owned(), origin: Origin::Operator });
            }
            site.blocked = (1..ADDRESSES.len()).filter(|_| rng.chance(blocked_per_mille)).collect();
            sites.insert(*id, site);
        }
        Some(Self {
            sites,
            hosts: ADDRESSES.map(|_| rng.chance(800).then(|| rng.pick(&ids))),
            every_us: rng.pick(&[100_000, 300_000, 1_000_000]),
            bases: BTreeMap::new(),
            stored_by: BTreeMap::new(),
            confirmed: BTreeSet::new(),
        })
    }

    /// Whether a node still wants a connection, and its firewall allows it.
    pub fn may_connect(&self, node: NodeId, relay: usize) -> bool {
        self.sites.get(&node).is_some_and(|site| site.links.contains(&relay) && !site.blocked.contains(&relay))
    }

    fn basis(&self, list: &RelayList) -> u64 {
        if list.is_confirmed() { list.version } else { self.bases.get(list).copied().unwrap_or(0) }
    }
}

impl Site {
    fn seeded(relays: usize) -> Self {
        let seed = |address: &&str| Configured { address: (*address).to_owned(), origin: Origin::Seed };
        Self { configured: ADDRESSES[..relays].iter().map(seed).collect(), ..Self::default() }
    }

    /// The relays that it would connect to after a restart.
    fn reachable(&self) -> BTreeSet<usize> {
        let dialled = self.disk.dialled(&self.configured).into_iter().map(number);
        dialled.filter(|relay| !self.blocked.contains(relay)).collect()
    }
}

fn number(address: &str) -> usize {
    ADDRESSES.iter().position(|known| *known == address).expect("nodes invent no addresses")
}

impl World {
    /// Starts a new process's links.
    pub(super) fn start_links(&mut self, node: NodeId) {
        let Some(lists) = &mut self.relay_lists else {
            for relay in 0..self.relays.len() {
                self.dial(node, relay);
            }
            return;
        };
        let site = lists.sites.entry(node).or_insert_with(|| Site::seeded(ADDRESSES.len()));
        site.policy = RelayPolicy::new(site.configured.clone(), site.disk.clone());
        site.links.clear();
    }

    pub(super) fn link_changed(&mut self, node: NodeId) {
        if let Some(site) = self.site_mut(node) {
            site.policy.link_changed(false);
        }
    }

    /// Runs a node's policy, as the daemon does in each turn.
    pub(super) fn review_relays(&mut self, node: NodeId) -> Result<(), Violation> {
        let machine = &self.machines[node.position()];
        let now_ms = machine.now(self.kernel.now_us).mono_ms;
        let Some(process) = &machine.process else { return Ok(()) };
        let Some(site) = self.site(node).filter(|site| site.policy.is_due(&process.node, now_ms)) else {
            return Ok(());
        };
        let links = site.links.iter().map(|relay| self.link_state(node, *relay)).collect();
        let Some(site) = self.relay_lists.as_mut().and_then(|lists| lists.sites.get_mut(&node)) else { return Ok(()) };
        for action in site.policy.review(&process.node, links, now_ms) {
            self.perform_relay_action(node, action)?;
        }
        self.check_confirmation(node)
    }

    /// The operator sets any list on any node, as with `--force`.
    pub(super) fn set_relays(&mut self) -> Result<(), Violation> {
        let ids = self.ids();
        let Some(lists) = self.relay_lists.as_mut().filter(|_| self.faults.is_some()) else { return Ok(()) };
        let pause_us = self.kernel.rng.range(1, 2 * lists.every_us);
        self.kernel.later(pause_us, Event::SetRelays);
        let node = self.kernel.rng.pick(&ids);
        let machine = &self.machines[node.position()];
        let process = machine.process.as_ref().filter(|_| machine.runs());
        let Some((process, site)) = process.zip(lists.sites.get_mut(&node)) else { return Ok(()) };
        let count = self.kernel.rng.range(1, 3);
        let chosen: BTreeSet<_> = (0..count).map(|_| self.kernel.rng.pick(&ADDRESSES)).collect();
        let name = |host: NodeId| self.observer.members.get(host.0).map(|member| member.name.to_string());
        let entry = |address: &str| ListedRelay {
            address: address.to_owned(),
            member: lists.hosts[number(address)].and_then(name),
        };
        let before = site.policy.reply().list.clone();
        let list = match site.policy.set(before.version, chosen.into_iter().map(entry).collect(), &process.node) {
            Ok(reply) => reply.list,
            Err(error) => violated!("{node:?} refuses a relay list: {error:?}"),
        };
        self.kernel.line(format_args!("the operator gives {node:?} {list:?}"));
        self.counts.relay_lists += 1;
        lists.bases.insert(list, lists.basis(&before));
        self.review_relays(node)
    }

    /// A write of the list ends. Under faults some fail, before or after the file was replaced.
    pub(super) fn relays_stored(&mut self, node: NodeId, known: Known) -> Result<(), Violation> {
        let Some(lists) = &mut self.relay_lists else { return Ok(()) };
        let basis = lists.basis(&known.list);
        let Some(site) = lists.sites.get_mut(&node) else { return Ok(()) };
        let fails = self.faults.is_some() && self.kernel.rng.chance(20);
        site.policy
            .written(if fails { Err("the disk is full".to_owned()) } else { Ok(()) }, self.kernel.now_us / 1_000);
        if fails && self.kernel.rng.chance(500) {
            return Ok(());
        }
        self.kernel.line(format_args!("{node:?} stores {known:?}"));
        if site.disk.list.is_confirmed() && basis < site.disk.list.version {
            violated!("{node:?} replaces the confirmed {:?} by {:?}, set without it", site.disk.list, known.list);
        }
        lists.stored_by.entry(known.list.clone()).or_default().insert(node);
        site.disk = known;
        self.unless_byzantine(self.check_nobody_stranded())
    }

    /// The liveness check of the list.
    pub(super) fn finish_move(&mut self) -> Result<(), Violation> {
        let began_us = self.kernel.now_us;
        while let Err(violation) = self.check_move_ended() {
            if self.kernel.now_us - began_us > MOVE_US_MAX {
                return Err(violation);
            }
            self.run_for(100_000)?;
        }
        Ok(())
    }

    fn perform_relay_action(&mut self, node: NodeId, action: RelayAction) -> Result<(), Violation> {
        let machine = &mut self.machines[node.position()];
        let now = machine.now(self.kernel.now_us);
        let Some(lists) = &mut self.relay_lists else { return Ok(()) };
        let Some((process, site)) = machine.process.as_mut().zip(lists.sites.get_mut(&node)) else { return Ok(()) };
        match action {
            RelayAction::Dial(address) => {
                site.links.insert(number(&address));
                self.dial(node, number(&address));
            }
            RelayAction::Close(address) => {
                site.links.remove(&number(&address));
                process.linked[number(&address)] = false;
                self.counts.relays_given_up += 1;
                self.relays_change(node);
                self.peers_lost(node);
            }
            RelayAction::Mark { address, is_trusted, .. } => {
                let list = &site.policy.reply().list;
                let ids = || process.node.others().map(|(id, _)| id).chain([node]);
                let is_member = |name: &String| ids().any(|id| process.node.name(id) == name);
                let entry = list.relays.iter().find(|relay| relay.address == address);
                let is_current = entry.is_some_and(|relay| relay.member.as_ref().is_none_or(is_member));
                // An operator's address may be another route to a listed relay.
                let is_route =
                    site.configured.contains(&Configured { address: address.clone(), origin: Origin::Operator });
                if is_trusted && list.version > 0 && !is_current && !is_route {
                    violated!("{node:?} takes faults from {address}, and has {list:?}");
                }
            }
            RelayAction::Store(known) => {
                let delay_us = self.kernel.rng.range(machine.sync_us.0, machine.sync_us.1);
                self.kernel.later(delay_us, Event::RelaysStored { node, epoch: machine.epoch, known: Box::new(known) });
            }
            RelayAction::Report(report) => {
                if report.list > site.disk.list {
                    violated!("{node:?} reports {:?}, and has stored {:?}", report.list, site.disk.list);
                }
                process.driver.link(LinkChange::Report(report), now);
            }
            RelayAction::Log(text) => self.kernel.line(format_args!("{node:?}    {text}")),
        }
        Ok(())
    }

    /// The first node to have a confirmed list is the one that confirmed it, so its voters count.
    fn check_confirmation(&mut self, node: NodeId) -> Result<(), Violation> {
        let process = self.machines[node.position()].process.as_ref();
        let Some((process, lists)) = process.zip(self.relay_lists.as_mut()) else { return Ok(()) };
        let list = &lists.sites[&node].policy.reply().list;
        if !list.is_confirmed() || !lists.confirmed.insert(list.clone()) {
            return Ok(());
        }
        self.counts.relay_lists_confirmed += 1;
        let voters: BTreeSet<_> = process.node.members().voters().map(|(number, _)| NodeId(number)).collect();
        let is_source = |set: &RelayList| set.relays == list.relays && set.confirmed_version() == list.version;
        let is_quorum = |nodes: &BTreeSet<NodeId>| 2 * nodes.intersection(&voters).count() > voters.len();
        if !lists.stored_by.iter().any(|(set, nodes)| is_source(set) && is_quorum(nodes)) {
            violated!("{node:?} confirms {list:?}, which no quorum has stored");
        }
        Ok(())
    }

    fn check_nobody_stranded(&self) -> Result<(), Violation> {
        let reachable: Vec<_> = self.member_sites().map(|(id, site)| (id, site.reachable())).collect();
        for (one, ours) in &reachable {
            if let Some((other, theirs)) = reachable.iter().find(|(_, theirs)| ours.is_disjoint(theirs)) {
                violated!("{one:?} is left with the relays {ours:?}, and {other:?} with {theirs:?}");
            }
        }
        Ok(())
    }

    fn check_move_ended(&self) -> Result<(), Violation> {
        let greatest = self.member_sites().map(|(_, site)| &site.disk.list).max();
        let Some(list) = greatest.filter(|list| list.version > 0) else { return Ok(()) };
        let is_member = |name: &String| self.member_machines().any(|machine| machine.name.as_str() == name);
        let current = list.relays.iter().filter(|relay| relay.member.as_ref().is_none_or(is_member));
        let current: BTreeSet<_> = current.map(|relay| number(&relay.address)).collect();
        let can_move = current.iter().any(|relay| self.member_sites().all(|(_, site)| !site.blocked.contains(relay)));
        for (node, site) in self.member_sites() {
            if site.disk.list != *list || !list.is_confirmed() {
                violated!("{node:?} ends with {:?}, not with a confirmed {list:?}", site.disk.list);
            }
            let pinned = site.configured.iter().filter(|configured| configured.origin == Origin::Operator);
            let wanted = &current | &pinned.map(|configured| number(&configured.address)).collect();
            if !site.links.is_superset(&wanted) || can_move && site.links != wanted {
                violated!("{node:?} ends with the relays {:?} instead of {wanted:?}: {:?}", site.links, site.disk);
            }
        }
        Ok(())
    }

    fn dial(&mut self, node: NodeId, relay: usize) {
        let connect_us = self.kernel.rng.range(500, 30_000);
        self.later(connect_us, Event::Connect { node, epoch: self.machine(node).epoch, relay });
    }

    fn link_state(&self, node: NodeId, relay: usize) -> LinkState {
        let connected = self.is_linked(node, relay);
        let there = self.ids().into_iter().filter(|id| connected && *id != node && self.is_linked(*id, relay));
        let connection = RelayConnection { address: ADDRESSES[relay].to_owned(), connected, refused: None };
        LinkState { connection, members: there.map(|id| id.0).collect(), is_local: false }
    }

    fn member_sites(&self) -> impl Iterator<Item = (NodeId, &Site)> {
        self.member_machines().filter_map(|machine| Some((machine.id, self.site(machine.id)?)))
    }

    fn site(&self, node: NodeId) -> Option<&Site> {
        self.relay_lists.as_ref()?.sites.get(&node)
    }

    fn site_mut(&mut self, node: NodeId) -> Option<&mut Site> {
        self.relay_lists.as_mut()?.sites.get_mut(&node)
    }
}

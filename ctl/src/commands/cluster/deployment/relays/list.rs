//! Reads, probes and changes the cluster's relay list through a node.

use std::time::Duration;

use raftbank_api::relay_list::{ListedRelay, MOVING, RELAYS_CHANGED, RelayList, RelaysReply};
use raftbank_api::relay_problem::{Reason, RelayRefusal};
use raftbank_api::{FailKind, Finding, MemberPart, NodeReply, RelayListRequest, StatusReply};
use raftbank_client::NodeClient;
use raftbank_wire::dial::Dialer;
use tokio::time::{Instant, sleep};

use crate::failure::Failure;

/// How long running members get to store a list. They repeat their reports every two seconds.
const SPREAD_WAIT: Duration = Duration::from_secs(5);
/// Longer than a name lookup, a connection and a handshake may take.
const PROBE_WAIT: Duration = Duration::from_secs(60);
const CONNECT_WAIT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The members and relays, as one node knows them.
pub struct Cluster {
    pub status: StatusReply,
    pub relays: RelaysReply,
}

impl Cluster {
    pub async fn read(node: &NodeClient) -> Result<Self, Failure> {
        let status = node.status().await?;
        Ok(Self { status, relays: ask(node, RelayListRequest::Get).await? })
    }

    /// Replaces the list that was read, and waits until the running members have stored the new one. Fails with
    /// [`RELAYS_CHANGED`] if a concurrent change has won.
    pub async fn set(self, node: &NodeClient, relays: Vec<ListedRelay>) -> Result<Self, Failure> {
        let set = ask(node, RelayListRequest::Set { version: self.relays.list.version, relays }).await?.list;
        let started = Instant::now();
        loop {
            sleep(POLL_INTERVAL).await;
            let now = Self::read(node).await?;
            if !addresses(&now.relays.list).eq(addresses(&set)) {
                let message = "the relay list was also changed on another member, and that change has won";
                return Err(Failure::new(FailKind::Refused, RELAYS_CHANGED, message)
                    .hint("see the relays with bankctl status, and run this command again if it is still needed"));
            }
            // A node that was cut off has yet to meet the others.
            let is_settled = now.status.leader.is_some() && !now.relays.up.is_empty() && now.behind(true).is_empty();
            if !now.relays.behind.contains(&now.status.node) {
                if is_settled || started.elapsed() >= SPREAD_WAIT {
                    return Ok(now);
                }
            } else if started.elapsed() >= SPREAD_WAIT.max(node.timeout()) {
                let message = "this node uses the new relay list, but has not stored it or passed it on yet";
                return Err(Failure::new(FailKind::Unknown, "timeout", message).hint("see why with bankctl doctor"));
            }
        }
    }

    /// Gives the members time to connect to the new relays, unless one is absent anyway.
    pub async fn await_move(mut self, node: &NodeClient) -> Result<Self, Failure> {
        let deadline = Instant::now() + SPREAD_WAIT;
        while self.relays.behind.is_empty() && self.moving().is_some() && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
            let now = Self::read(node).await?;
            // The end of another move says nothing about the relays that this one has dropped.
            if now.relays.list.version != self.relays.list.version {
                break;
            }
            self = now;
        }
        Ok(self)
    }

    /// The finding that names the members which may still depend on a dropped relay.
    pub fn moving(&self) -> Option<&Finding> {
        self.status.findings.iter().find(|finding| finding.check == MOVING)
    }

    /// Whether every member has reported that it has the list, and works through a listed relay.
    pub fn has_moved(&self) -> bool {
        let is_everywhere = self.relays.list.is_confirmed() && self.relays.behind.is_empty();
        // Without a leader, this node may not know all members.
        is_everywhere && self.moving().is_none() && self.status.leader.is_some()
    }

    pub fn listed(&self) -> &[ListedRelay] {
        &self.relays.list.relays
    }

    pub fn is_up(&self, address: &str) -> bool {
        self.relays.up.iter().any(|up| up == address)
    }

    pub fn is_member(&self, name: &str) -> bool {
        self.status.members.iter().any(|member| member.id == name)
    }

    /// Whether the relay is on the machine of the node that was asked.
    pub fn is_own(&self, relay: &ListedRelay) -> bool {
        relay.member.as_ref() == Some(&self.status.node)
    }

    /// The reachable or the unreachable members that lack the list, without those that are not installed yet.
    pub fn behind(&self, reachable: bool) -> Vec<&str> {
        let members = self.status.members.iter().filter(|member| member.reachable == reachable);
        let installed = members.filter(|member| reachable || member.part != MemberPart::Joining);
        installed.filter(|member| self.relays.behind.contains(&member.id)).map(|member| member.id.as_str()).collect()
    }
}

pub fn addresses(list: &RelayList) -> impl Iterator<Item = &str> {
    list.relays.iter().map(|relay| relay.address.as_str())
}

/// Returns why each address does not work. Only a node can tell whether it would be admitted; without one, an open port
/// passes.
pub async fn probe(node: Option<&NodeClient>, addresses: Vec<String>) -> Result<Vec<Option<RelayRefusal>>, Failure> {
    let Some(node) = node else {
        let mut problems = Vec::new();
        for address in &addresses {
            let problem = connect(address).await.err();
            problems.push(problem.map(|message| RelayRefusal { reason: Reason::Other, message }));
        }
        return Ok(problems);
    };
    let count = addresses.len();
    match node.within(PROBE_WAIT).ask(RelayListRequest::Probe(addresses)).await? {
        NodeReply::RelaysProbed { problems } if problems.len() == count => Ok(problems),
        _ => Err(unexpected()),
    }
}

/// Checks that something listens at the address.
pub async fn connect(address: &str) -> Result<(), String> {
    Dialer::new(address).connect(CONNECT_WAIT).await.map(drop).map_err(|error| error.to_string())
}

async fn ask(node: &NodeClient, request: RelayListRequest) -> Result<RelaysReply, Failure> {
    match node.ask(request).await? {
        NodeReply::Relays(relays) => Ok(relays),
        _ => Err(unexpected()),
    }
}

fn unexpected() -> Failure {
    Failure::internal("the node sent an unexpected response")
}

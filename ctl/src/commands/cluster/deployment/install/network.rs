//! The checks that need the network: this machine's address, its ports, and whether the member has run before.

use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

use raftbank_api::printable;
use raftbank_api::relay_problem::{RelayProblem, RelayRefusal};
use raftbank_wire::inquiry::Verdict;

use super::plan::Plan;
use super::rebuild::Leftovers;
use crate::commands::cluster::deployment::address::Address;
use crate::commands::cluster::deployment::bundle::Bundle;
use crate::commands::cluster::deployment::relays::member_list;
use crate::commands::cluster::deployment::systemd::{self, RELAY};
use crate::failure::Failure;
use crate::output::note;

/// A running node tries each relay within this time: it waits up to 2 s for a connection, and 2 s between attempts.
const RECONNECT_WAIT: Duration = Duration::from_secs(5);
/// A relay's words are untrusted, and are truncated to this many bytes.
const REASON_BYTES_MAX: usize = 1_000;

/// Checks that the bundle is for this machine. Returns where its relay listens, if it runs one.
pub async fn relay_socket(bundle: &Bundle, is_behind_nat: bool) -> Result<Option<SocketAddr>, Failure> {
    let Bundle { node, address, .. } = bundle;
    let unresolved = |error| {
        Failure::usage("unknown_host", format!("cannot resolve {}, the machine of {node}: {error}", address.host))
            .hint("add it to DNS, or to /etc/hosts on every member")
    };
    if !is_behind_nat && !address.is_local().await.map_err(unresolved)? {
        let message = format!("this bundle is for {node} on {}, which is not this machine", address.host);
        let next = ["install it there", "if that address is forwarded to this machine, add --nat"];
        return Err(Failure { next: next.map(str::to_owned).into(), ..Failure::usage("other_machine", message) });
    }
    Ok(bundle.runs_relay().then(|| address.listen_socket(is_behind_nat)))
}

/// Checks that a unit can listen on its socket. Returns a listener on it, unless the unit is already running.
pub async fn check_port(socket: Option<SocketAddr>, unit: &str) -> Result<Option<TcpListener>, Failure> {
    let Some(socket) = socket else { return Ok(None) };
    match TcpListener::bind(socket) {
        Ok(listener) => Ok(Some(listener)),
        Err(error) if error.kind() == ErrorKind::AddrInUse && systemd::is_up(unit).await => Ok(None),
        Err(error) if error.kind() == ErrorKind::AddrNotAvailable => {
            let message = format!("{unit} cannot listen on {socket}, which is not an address of this machine");
            Err(Failure::usage("bad_argument", message).hint("see its addresses with: ip address"))
        }
        Err(error) => Err(Failure::usage("port_taken", format!("{unit} cannot listen on {socket}: {error}"))
            .hint(format!("find what uses the port with: ss -ltnp sport = :{}", socket.port()))),
    }
}

/// Checks the relay's port, and fails if a running member has met the new one.
pub async fn check(plan: &Plan<'_>, leftovers: Leftovers) -> Result<(), Failure> {
    let Plan { bundle, inquiry, .. } = plan;
    // No member of a cluster on one machine outlives that machine's own record, so there is none to wait for.
    let own_relay = check_port(plan.relay_socket, RELAY).await?.filter(|_| !bundle.shares_machine());
    // The new member would count on this machine's relay, which refuses it.
    let counts_on_relay = bundle.joins && bundle.runs_relay() && leftovers == Leftovers::Nothing;
    if counts_on_relay && systemd::is_in_use(RELAY).await && member_list::is_foreign(&inquiry.cluster_id)? {
        return Err(Failure::usage("relay_refuses", "this machine's relay serves another cluster than the bundle's").hint(
            "if that is the cluster from before a recovery, add --rebuild, which resets the relay. Otherwise the bundle \
             is outdated",
        ));
    }
    note(&format!("asking the running members whether {} has run before", bundle.node));
    let skips_own = own_relay.is_some() || leftovers != Leftovers::Nothing;
    let relays = bundle.relays.iter().filter(|relay| !skips_own || **relay != bundle.address);
    let mut is_answered = false;
    let mut foreign = Vec::new();
    let mut unreachable = Vec::new();
    for (verdict, relay) in inquiry.ask_all(relays.cloned()).await {
        match verdict {
            Verdict::Unknown => is_answered = true,
            Verdict::KnownBy(name) => return Err(already_known(bundle, &name)),
            // After a recovery, a machine's relay serves the old cluster until that machine is rebuilt too.
            Verdict::Refused(why) if bundle.joins && is_foreign(&why) => foreign.push((relay, why)),
            Verdict::Refused(why) => return Err(refusal(bundle, &relay, &why)),
            Verdict::Unreachable(why) => unreachable.push(format!("{relay} ({why})")),
        }
    }
    for (relay, why) in foreign {
        if !is_answered {
            return Err(refusal(bundle, &relay, &why));
        }
        note(&format!(
            "warning: the relay at {relay} still serves another cluster. Install that machine's bundle with --rebuild"
        ));
    }
    // The relays' machines may be lost, while a member without a relay is still running and trying to reach them.
    if let Some(listener) = own_relay.filter(|_| !is_answered) {
        let listener = to_async(listener).map_err(|error| Failure::internal(error.to_string()))?;
        match inquiry.listen(listener, RECONNECT_WAIT).await {
            Verdict::KnownBy(name) => return Err(already_known(bundle, &name)),
            Verdict::Refused(why) => return Err(refusal(bundle, &bundle.address, &why)),
            Verdict::Unknown | Verdict::Unreachable(_) => {}
        }
    }
    // A cluster that is joined was running when the bundle was written, so one of its relays should have answered.
    if bundle.joins && !is_answered && !unreachable.is_empty() { Err(no_relay(bundle, &unreachable)) } else { Ok(()) }
}

fn to_async(listener: TcpListener) -> io::Result<tokio::net::TcpListener> {
    listener.set_nonblocking(true)?;
    tokio::net::TcpListener::from_std(listener)
}

fn is_foreign(why: &RelayRefusal) -> bool {
    matches!(why.problem(), Some(RelayProblem::OtherCluster | RelayProblem::WrongSecret))
}

fn refusal(bundle: &Bundle, relay: &Address, why: &RelayRefusal) -> Failure {
    let message = format!("the relay at {relay} refuses {}: {why}", bundle.node);
    let next = match why.problem() {
        Some(problem @ RelayProblem::OtherVersion) => vec![problem.remedy()],
        _ => bundle.renewal(),
    };
    Failure { next, ..Failure::usage("relay_refuses", message) }
}

fn already_known(bundle: &Bundle, by: &str) -> Failure {
    let node = &bundle.node;
    let message = format!(
        "{} has already met {node}, so this bundle was used before. With an empty disk, {node} could vote twice or \
         sign a fork",
        printable(by, REASON_BYTES_MAX)
    );
    Failure { next: bundle.renewal(), ..Failure::usage("member_known", message) }
}

fn no_relay(bundle: &Bundle, unreachable: &[String]) -> Failure {
    let Bundle { node, address, .. } = bundle;
    let message = format!("cannot reach any relay: {}", unreachable.join(", "));
    let next = vec![
        "check that the relays are running and that no firewall blocks them, and run this command again".to_owned(),
        format!("if they are gone, get a new bundle on a member: bankctl cluster add {node}={address}"),
    ];
    Failure { next, ..Failure::usage("no_relay", message) }
}

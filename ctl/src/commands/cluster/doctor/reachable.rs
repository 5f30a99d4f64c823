//! Checks that this machine can look up each relay's name, and connect to it.

use std::time::Duration;

use raftbank_api::Finding;
use raftbank_wire::dial::Dialer;
use tokio::time::{Instant, timeout_at};

use super::view::HostView;

const REACHABLE: &str = "relay.reachable";
const LOOKUP: &str = "relay.lookup";
const CHECK_RELAY: &str = "check systemctl status raftbank-relayd on the relay's machine, then relay.addresses, \
                           relay.listen and any firewalls. If that machine is gone for good, move its relay \
                           (membership.md, Add a relay)";
const CHECK_NAME: &str = "check the name and each name server in /etc/resolv.conf, or add the name to /etc/hosts. \
                          Meanwhile the node uses the addresses that it last found, if any";
/// The shortest wait for a silent name server that resolv.conf allows.
const SLOW_LOOKUP: Duration = Duration::from_secs(1);

/// Probes the relays that the node uses and, unless the cluster has a list, those in its configuration.
pub async fn check(view: &HostView) -> Vec<Finding> {
    let in_use = view.diagnosed().map_or(&[][..], |diagnosis| &diagnosis.relays);
    // A stored relay list replaces the addresses in the configuration.
    let configured = match &view.node {
        Ok(file) if view.relay_list.is_none() => file.relay.addresses.as_slice(),
        _ => &[],
    };
    let others = configured.iter().filter(|address| in_use.iter().all(|relay| relay.address != **address));
    let relays = in_use.iter().map(|relay| (&relay.address, relay.connected)).chain(others.map(|other| (other, false)));
    let mut probes = Vec::new();
    for (address, is_connected) in relays {
        probes.push(tokio::spawn(probe(Dialer::new(address), address.clone(), is_connected, view.limit)));
    }
    let mut findings = Vec::new();
    for probe in probes {
        findings.extend(probe.await.expect("a probe is not cancelled"));
    }
    findings
}

async fn probe(mut dialer: Dialer, address: String, is_connected: bool, limit: Duration) -> Vec<Finding> {
    let begun = Instant::now();
    let unresolved = |check, message: String| {
        if is_connected {
            vec![Finding::warning(LOOKUP, message, CHECK_NAME)]
        } else {
            vec![Finding::problem(check, message, CHECK_NAME)]
        }
    };
    let slow = format!("the name lookup of {address} is slow");
    match timeout_at(begun + limit, dialer.resolve()).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => return unresolved(REACHABLE, format!("cannot connect to {address}: {error}")),
        Err(_) => return unresolved(LOOKUP, format!("{slow}: no name server answered within {limit:?}")),
    }
    let took = begun.elapsed();
    let lookup = (took >= SLOW_LOOKUP).then(|| Finding::warning(LOOKUP, format!("{slow}: {took:.1?}"), CHECK_NAME));
    // The connection's own error names the cause, so it must come before the deadline.
    let left = limit.saturating_sub(took).max(limit / 5);
    let per_address = Duration::from_millis(u64::try_from(left.as_millis() * 4 / 5).unwrap_or(u64::MAX));
    let reachable = match timeout_at(Instant::now() + left, dialer.connect(per_address)).await {
        Ok(Ok(_)) => Finding::ok(REACHABLE, format!("{address} accepts connections")),
        Ok(Err(error)) => Finding::problem(REACHABLE, format!("cannot connect to {address}: {error}"), CHECK_RELAY),
        Err(_) => Finding::problem(REACHABLE, format!("{address} did not respond within {left:.1?}"), CHECK_RELAY),
    };
    lookup.into_iter().chain([reachable]).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Barrier};

    use raftbank_api::Level;

    use super::*;

    #[tokio::test]
    async fn slow_lookup_is_not_blamed_on_the_relay() {
        for (is_connected, level) in [(true, Level::Warning), (false, Level::Problem)] {
            let address = "relay.invalid:7400";
            let done = Arc::new(Barrier::new(2));
            let waiting = Arc::clone(&done);
            let silent = move |_: &str| {
                waiting.wait();
                Ok(Vec::new())
            };
            let dialer = Dialer::with_resolver(address, Arc::new(silent));
            let findings = probe(dialer, address.to_owned(), is_connected, Duration::from_millis(1)).await;
            done.wait();
            assert!(matches!(&findings[..], [only] if only.check == LOOKUP && only.level == level), "{findings:?}");
        }
    }
}

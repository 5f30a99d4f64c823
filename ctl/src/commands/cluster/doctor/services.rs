//! Checks what a unit's state does not show: an outdated or unoptimised program, a lost address, and a gateway
//! without a node.

use std::io::ErrorKind;
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;

use raftbank_api::Finding;

use crate::local::files;
use crate::local::unit::Unit;

/// Reports a process whose program file was replaced. Only root can see that.
pub fn outdated_program(unit: &Unit) -> Option<Finding> {
    let program = std::fs::read_link(format!("/proc/{}/exe", unit.pid?)).ok()?;
    let name = &unit.name;
    program.to_string_lossy().ends_with(" (deleted)").then(|| {
        let message = format!("{name} still runs the previous program, not the one that is installed");
        let remedy = format!("finish the upgrade: dpkg --configure -a. If this remains: systemctl restart {name}");
        Finding::problem("unit.program", message, remedy)
    })
}

/// Reports the trial package, which `packaging/build-deb` marks with a file.
pub fn unoptimised_package() -> Option<Finding> {
    let message = "the installed package is an unoptimised trial build, which is too slow for production";
    let remedy = "build the optimised package with packaging/build-deb, and install it as an upgrade";
    Path::new("/usr/share/raftbank/unoptimised").exists().then(|| Finding::warning("unit.package", message, remedy))
}

/// Returns `listen` in a section of a configuration file, if this machine lacks that address.
pub fn lost_address(config: &Path, section: &str) -> Option<SocketAddr> {
    let listen: SocketAddr = files::table(config).ok()?.get(section)?.get("listen")?.as_str()?.parse().ok()?;
    // Not its own port, which the service may be about to take.
    let error = UdpSocket::bind((listen.ip(), 0)).err()?;
    (error.kind() == ErrorKind::AddrNotAvailable).then_some(listen)
}

/// Reports a gateway that lists neither the node at `socket` nor any other that exists.
pub fn gateway_without_node(config: &Path, socket: &Path) -> Option<Finding> {
    let nodes = files::gateway_nodes(config).ok()?;
    let is_absent = |node: &Path| node != socket && node.try_exists().is_ok_and(|exists| !exists);
    nodes.iter().all(|node| is_absent(node)).then(|| {
        let message = format!("the gateway reaches no node: no socket in bank.nodes of {} exists", config.display());
        let remedy = format!("list {} there, then: systemctl restart raftbank-httpd", socket.display());
        Finding::problem("unit.gateway", message, remedy)
    })
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::fs;

    use super::gateway_without_node;

    #[test]
    fn gateway_needs_one_socket_that_exists_or_is_this_nodes() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        fs::write(path("other"), "").unwrap();
        for (listed, is_reported) in [("absent", true), ("own", false), ("other", false)] {
            let nodes = [path("gone"), path(listed)];
            fs::write(path("httpd.toml"), format!("[bank]\nnodes = {nodes:?}\n")).unwrap();
            assert_eq!(gateway_without_node(&path("httpd.toml"), &path("own")).is_some(), is_reported, "{listed}");
        }
    }
}

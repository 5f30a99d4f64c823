//! The packaged relay and node configuration on this machine.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::Path;

use raftbank_client::NodeClient;
use raftbank_os::write::{Owner, replace_private};
use raftbank_proofs::{JOIN_BYTES_MAX, Join};

use crate::commands::cluster::deployment::address::{Address, RELAY_PORT};
use crate::commands::cluster::deployment::bundle::unwritable;
use crate::commands::cluster::deployment::config::{ConfigFile, ETC};
use crate::commands::cluster::deployment::systemd::{self, RELAY};
use crate::failure::Failure;
use crate::output::note;

/// Returns the node's configuration, if this is root and `node` is the packaged node. No command on another cluster,
/// such as a development one, may touch the package's files and units.
pub async fn packaged(node: &NodeClient) -> Result<ConfigFile, Failure> {
    systemd::require_package().await?;
    let file = ConfigFile::node(Path::new(ETC))?;
    let resolved = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let own = file.get("node", "socket").unwrap_or("/run/raftbank/raftbankd.sock");
    let used = node.socket().await;
    if resolved(Path::new(own)) == resolved(&used) {
        return Ok(file);
    }
    Err(Failure::usage("not_installed", format!("{} is not the socket of the packaged node", used.display())))
}

/// Runs this machine's relay on a socket, wherever it listened before.
pub async fn start_relay(socket: SocketAddr) -> Result<(), Failure> {
    let mut file = ConfigFile::relay(Path::new(ETC))?;
    let found = file.get("relay", "listen").and_then(|listen| listen.parse::<SocketAddr>().ok());
    let covers = |found: &SocketAddr| {
        found.ip().is_unspecified() && found.port() == socket.port() && (found.is_ipv6() || socket.is_ipv4())
    };
    let socket = found.filter(covers).unwrap_or(socket);
    file.set("relay", "listen", socket.to_string())?;
    file.write()?;
    install_secret(&file).await?;
    super::member_list::reset_if_retired().await?;
    note(&format!("starting {RELAY} on {socket}"));
    systemd::control(&["enable", "--quiet", RELAY]).await?;
    systemd::control(&["restart", RELAY]).await
}

/// A member that has joined without a bundle has the secret only in its join file, which the relay cannot read.
async fn install_secret(relay: &ConfigFile) -> Result<(), Failure> {
    let path = Path::new(ETC).join("relay.secret");
    if path.symlink_metadata().is_ok() || relay.get("relay", "secret").is_some_and(|other| Path::new(other) != path) {
        return Ok(());
    }
    let node = ConfigFile::node(Path::new(ETC))?;
    let file = node.get("node", "data_dir").map(|dir| Path::new(dir).join("join"));
    // Without one, the relay's own error says how to get the secret.
    let Some(file) = file.filter(|file| file.exists()) else { return Ok(()) };
    let join = Join::parse(&crate::files::text(&file, JOIN_BYTES_MAX)?);
    let secret = join.map_err(|error| Failure::internal(format!("{}: {error}", file.display())))?.secret + "\n";
    replace_private(&path, secret.as_bytes(), Owner::Writer).map_err(|error| unwritable(&path, &error))?;
    systemd::set_owners().await
}

pub async fn stop_relay() -> Result<(), Failure> {
    note(&format!("stopping {RELAY}, which the cluster no longer uses"));
    systemd::control(&["disable", "--now", "--quiet", RELAY]).await
}

/// This machine's address on the route to another. Connecting a UDP socket sends nothing.
pub fn address_towards(other: &Address) -> Option<Address> {
    [SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)), (Ipv6Addr::UNSPECIFIED, 0).into()].into_iter().find_map(|any| {
        let socket = UdpSocket::bind(any).ok()?;
        socket.connect((other.host.as_str(), other.port)).ok()?;
        Some(Address { host: socket.local_addr().ok()?.ip().to_canonical().to_string(), port: RELAY_PORT })
    })
}

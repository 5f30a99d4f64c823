//! The packaged relay and node configuration on this machine.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::Path;

use raftbank_client::NodeClient;
use raftbank_member::data_dir::JOIN;
use raftbank_proofs::{JOIN_BYTES_MAX, Join};

use crate::commands::cluster::deployment::address::{Address, RELAY_PORT};
use crate::commands::cluster::deployment::config::{ConfigFile, write_secret};
use crate::commands::cluster::deployment::systemd::{self, RELAY};
use crate::failure::Failure;
use crate::local::host;
use crate::output::note;

/// Returns the node's configuration, if this is root and `node` is the packaged node. No command on another cluster,
/// such as a development one, may touch the package's files and units.
pub async fn packaged(node: &NodeClient) -> Result<ConfigFile, Failure> {
    systemd::require_package().await?;
    let file = ConfigFile::node(&host::etc())?;
    let resolved = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let own = file.settings(&[])?.node.socket;
    let used = node.socket().await;
    if resolved(&own) == resolved(&used) {
        return Ok(file);
    }
    Err(Failure::usage("not_installed", format!("{} is not the socket of the packaged node", used.display())))
}

/// Sets where the relay listens, and returns that. A configured wildcard address that covers the socket is kept.
pub fn set_listen(relay: &mut ConfigFile, socket: SocketAddr) -> Result<SocketAddr, Failure> {
    let found = relay.get("relay", "listen").and_then(|listen| listen.parse::<SocketAddr>().ok());
    let covers = |found: &SocketAddr| {
        found.ip().is_unspecified() && found.port() == socket.port() && (found.is_ipv6() || socket.is_ipv4())
    };
    let socket = found.filter(covers).unwrap_or(socket);
    relay.set("relay", "listen", socket.to_string())?;
    Ok(socket)
}

/// Runs this machine's relay on a socket, wherever it listened before.
pub async fn start_relay(socket: SocketAddr) -> Result<(), Failure> {
    let mut file = ConfigFile::relay(&host::etc())?;
    let socket = set_listen(&mut file, socket)?;
    note(&format!("this machine's relay listens on {socket}"));
    file.write()?;
    install_secret(&file).await?;
    super::member_list::reset_if_retired().await?;
    systemd::enable("restart", &[RELAY]).await
}

/// A member that has joined without a bundle has the secret only in its join file, which the relay cannot read.
async fn install_secret(relay: &ConfigFile) -> Result<(), Failure> {
    let path = host::etc().join("relay.secret");
    if path.symlink_metadata().is_ok() || relay.get("relay", "secret").is_some_and(|other| Path::new(other) != path) {
        return Ok(());
    }
    let file = ConfigFile::node(&host::etc())?.settings(&[])?.node.data_dir.join(JOIN);
    // Without one, the relay's own error says how to get the secret.
    if !file.exists() {
        return Ok(());
    }
    let join = Join::parse(&crate::files::text(&file, JOIN_BYTES_MAX)?);
    let secret = join.map_err(|error| Failure::internal(format!("{}: {error}", file.display())))?.secret + "\n";
    write_secret(&path, &secret)?;
    systemd::set_owners().await
}

pub async fn stop_relay() -> Result<(), Failure> {
    note(&format!("stopping {RELAY}, which the cluster no longer uses"));
    systemd::disable(&[RELAY]).await
}

/// This machine's address on the route to another. Connecting a UDP socket sends nothing.
pub fn address_towards(other: &Address) -> Option<Address> {
    [SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)), (Ipv6Addr::UNSPECIFIED, 0).into()].into_iter().find_map(|any| {
        let socket = UdpSocket::bind(any).ok()?;
        socket.connect((other.host.as_str(), other.port)).ok()?;
        Some(Address { host: socket.local_addr().ok()?.ip().to_canonical().to_string(), port: RELAY_PORT })
    })
}

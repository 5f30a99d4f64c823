//! `cluster relays`, and the number of relays that a cluster needs.

use std::net::TcpListener;
use std::path::Path;

use clap::Args;
use raftbank_wire::paths::RELAYS_MAX;
use serde_json::json;

use super::address::Address;
use super::config::{self, ConfigFile};
use super::systemd::{self, NODE, RELAY};
use crate::failure::Failure;
use crate::output::{Out, note};

#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Sets relay.addresses in /etc/raftbank/raftbankd.toml. If one of the addresses is this machine's and it runs no relay \
yet, that relay is configured and started. Run it as root on one member after the other.

Example:
  bankctl cluster relays 10.0.0.11 10.0.0.14")]
pub struct RelaysArgs {
    /// One to three relays. The default port is 7400.
    #[arg(required = true, num_args = 1..=RELAYS_MAX, value_name = "ADDRESS")]
    relays: Vec<Address>,
}

/// Enough relays that one is left after the failures that the voters tolerate, as far as the limit allows. Two voters
/// tolerate none, but are usually about to become three.
pub fn wanted(voters: usize) -> usize {
    match voters {
        ..=1 => 1,
        2..=4 => 2,
        _ => RELAYS_MAX,
    }
}

/// Returns the address as a shell word.
pub fn quoted(address: &Address) -> String {
    if address.host.contains(':') { format!("'{address}'") } else { address.to_string() }
}

pub async fn run(out: Out, args: &RelaysArgs) -> Result<(), Failure> {
    systemd::require_package().await?;
    let mut file = ConfigFile::node(Path::new(config::ETC))?;
    file.set_relays(&args.relays)?;
    start_own(&args.relays).await?;
    file.write()?;
    systemd::control(&["try-restart", NODE]).await?;
    let relays: Vec<String> = args.relays.iter().map(Address::to_string).collect();
    out.result(json!({ "relays": relays }), || {
        format!("this node's relays are now {}; check them with bankctl status", relays.join(", "))
    });
    Ok(())
}

/// Starts a relay if one of the addresses is this machine's, and nothing listens on it.
async fn start_own(relays: &[Address]) -> Result<(), Failure> {
    if systemd::is_up(RELAY).await {
        return Ok(());
    }
    for relay in relays {
        let socket = relay.listen_socket(false);
        if relay.is_local().await.unwrap_or(false) && TcpListener::bind(socket).is_ok() {
            let mut file = ConfigFile::relay(Path::new(config::ETC))?;
            file.set("relay", "listen", socket.to_string())?;
            file.write()?;
            note(&format!("starting {RELAY} on {socket}"));
            return systemd::control(&["enable", "--now", "--quiet", RELAY]).await;
        }
    }
    Ok(())
}

//! The `NAME=ADDRESS` arguments that name a member and its machine.

use std::fmt;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;
use std::time::Duration;

use nix::ifaddrs::getifaddrs;
use raftbank_ledger::NodeName;
use serde::{Deserialize, Serialize};

/// The default port of a relay.
pub const RELAY_PORT: u16 = 7400;
const HOST_NAME_BYTES_MAX: usize = 253;
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(20);

/// A machine, and the port of its relay if it runs one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Address {
    /// An IP address without brackets, or a host name in lower case.
    pub host: String,
    pub port: u16,
}

impl Address {
    /// The IP address, unless the host is given by name.
    pub fn ip(&self) -> Option<IpAddr> {
        self.host.parse().ok()
    }

    /// Whether no other machine can reach it.
    pub fn is_loopback(&self) -> bool {
        self.host == "localhost" || self.ip().is_some_and(|ip| ip.is_loopback())
    }

    /// Whether it is this machine. Fails if the host name cannot be resolved.
    pub async fn is_local(&self) -> io::Result<bool> {
        let resolved = tokio::time::timeout(RESOLVE_TIMEOUT, tokio::net::lookup_host((self.host.as_str(), 0))).await?;
        let own = own_addresses()?;
        // All of 127.0.0.0/8 is local, and Debian gives a machine's own name 127.0.1.1.
        Ok(resolved?.any(|found| found.ip().is_loopback() || own.contains(&found.ip())))
    }

    /// Where a relay on this machine listens in order to have this address.
    pub fn listen_socket(&self, is_behind_nat: bool) -> SocketAddr {
        let ip = match self.ip() {
            Some(ip) if !is_behind_nat => ip,
            None if self.is_loopback() => Ipv4Addr::LOCALHOST.into(),
            // A machine often resolves its own name to a loopback address, so a name means all interfaces. The IPv6
            // wildcard includes IPv4.
            _ if own_addresses().is_ok_and(|own| own.contains(&Ipv6Addr::LOCALHOST.into())) => {
                Ipv6Addr::UNSPECIFIED.into()
            }
            _ => Ipv4Addr::UNSPECIFIED.into(),
        };
        SocketAddr::new(ip, self.port)
    }
}

/// The addresses of this machine's interfaces. A `bind` proves nothing: with `ip_nonlocal_bind`, any address passes.
fn own_addresses() -> io::Result<Vec<IpAddr>> {
    let ips = getifaddrs()?.filter_map(|interface| {
        let address = interface.address?;
        let v4 = address.as_sockaddr_in().map(|v4| IpAddr::from(v4.ip()));
        v4.or_else(|| address.as_sockaddr_in6().map(|v6| v6.ip().into()))
    });
    Ok(ips.collect())
}

impl FromStr for Address {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (host, port) = match text.rsplit_once(':') {
            Some((host, port)) if text.parse::<Ipv6Addr>().is_err() && !text.ends_with(']') => (host, Some(port)),
            _ => (text, None),
        };
        let ip = match host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            Some(bracketed) => bracketed.parse::<Ipv6Addr>().ok().map(IpAddr::from),
            None => host.parse().ok(),
        };
        let host = match ip {
            Some(ip) if ip.is_unspecified() || ip.is_multicast() => {
                return Err(format!("{ip} is not the address of one machine"));
            }
            Some(IpAddr::V6(ip)) if ip.is_unicast_link_local() => {
                return Err(format!("{ip} is a link-local address; use a routable one"));
            }
            Some(ip) => ip.to_canonical().to_string(),
            None if is_host_name(host) => host.to_ascii_lowercase(),
            None => return Err("expected an IP address or a host name, optionally with a port".to_owned()),
        };
        let port = port.map_or(Some(RELAY_PORT), |port| port.parse().ok());
        // The relay runs without privileges.
        let port = port.filter(|port| *port >= 1024).ok_or("the port must be between 1024 and 65535")?;
        Ok(Self { host, port })
    }
}

fn is_host_name(text: &str) -> bool {
    let name = text.strip_suffix('.').unwrap_or(text);
    let is_label = |label: &str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        !label.is_empty() && !label.starts_with('-') && label.bytes().all(is_allowed)
    };
    // A numeric last label is a mistyped IPv4 address.
    let is_numeric = name.rsplit('.').take(1).flat_map(str::bytes).all(|byte| byte.is_ascii_digit());
    name.len() <= HOST_NAME_BYTES_MAX && name.split('.').all(is_label) && !is_numeric
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

impl TryFrom<String> for Address {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Address> for String {
    fn from(address: Address) -> Self {
        address.to_string()
    }
}

/// A member and its machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    pub name: NodeName,
    pub address: Address,
}

impl FromStr for Placement {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, address) = text.split_once('=').ok_or("expected NAME=ADDRESS, such as n1=10.0.0.11")?;
        let name = NodeName::parse(name).map_err(|error| error.to_string())?;
        // It also names the bundle and the data directory.
        if name.as_str().starts_with(['.', '-']) {
            return Err("a member's name cannot begin with a dot or a hyphen".to_owned());
        }
        Ok(Self { name, address: address.parse()? })
    }
}

#[cfg(test)]
mod tests {
    use super::{Address, Placement};

    #[test]
    fn accepts_ip_addresses_and_host_names_with_or_without_a_port() {
        for (typed, canonical) in [
            ("10.0.0.11", "10.0.0.11:7400"),
            ("10.0.0.11:7500", "10.0.0.11:7500"),
            ("fd00::11", "[fd00::11]:7400"),
            ("fd00::11:7500", "[fd00::11:7500]:7400"),
            ("[FD00:0::11]", "[fd00::11]:7400"),
            ("[fd00::11]:7500", "[fd00::11]:7500"),
            ("::ffff:10.0.0.11", "10.0.0.11:7400"),
            ("Ledger-1.Example.org", "ledger-1.example.org:7400"),
            ("db1:7500", "db1:7500"),
        ] {
            let address: Address = typed.parse().expect(typed);
            assert_eq!((address.to_string().as_str(), canonical.parse()), (canonical, Ok(address)));
        }
    }

    #[tokio::test]
    async fn an_address_that_can_be_bound_need_not_be_local() {
        for (host, is_local) in [("127.0.0.1", true), ("127.0.1.1", true), ("255.255.255.255", false)] {
            assert_eq!(host.parse::<Address>().expect(host).is_local().await.ok(), Some(is_local), "{host}");
        }
    }

    #[test]
    fn errors_name_the_cause() {
        for (typed, word) in [
            ("10.0.0.11", "NAME=ADDRESS"),
            ("..=10.0.0.11", "dot"),
            ("n1=", "host name"),
            ("n1=10.0.0.256", "host name"),
            ("n1=10.0.11", "host name"),
            ("n1=10.0.0.11/24", "host name"),
            ("n1=http://db1", "port"),
            ("n1=root@db1", "host name"),
            ("n1=db1\"", "host name"),
            ("n1=0.0.0.0", "one machine"),
            ("n1=fe80::1", "link-local"),
            ("n1=db1:443", "1024"),
            ("n1=db1:70000", "65535"),
        ] {
            let error = typed.parse::<Placement>().expect_err(typed);
            assert!(error.contains(word), "{typed}: {error}");
        }
    }
}

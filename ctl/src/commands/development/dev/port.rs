//! Reserves the TCP ports of a development cluster.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr as UnixAddr, UnixDatagram};
use std::sync::Arc;

use tokio::net::TcpSocket;

use crate::failure::Failure;

/// An address that Linux gives to no one who asks for any free port, also before its server has started and while that
/// restarts. The server can still listen on it: both sockets have `SO_REUSEADDR`, and this one never listens.
#[derive(Clone, Debug)]
pub struct Port {
    pub address: SocketAddr,
    _bound: Arc<TcpSocket>,
    /// That socket does not exclude another `dev up` that names the same address. This one does, and ends with the
    /// process, because its name is abstract.
    _lock: Arc<UnixDatagram>,
}

impl Port {
    /// Reserves `address`, or a free port if its port is 0.
    pub fn reserve(address: SocketAddr) -> io::Result<Self> {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        let address = socket.local_addr()?;
        let lock = UnixDatagram::bind_addr(&UnixAddr::from_abstract_name(format!("raftbank-dev/{address}"))?)?;
        Ok(Self { address, _bound: Arc::new(socket), _lock: Arc::new(lock) })
    }

    /// Reserves `wanted` on loopback if it is free, otherwise any free port.
    pub fn on_loopback(wanted: u16) -> Result<Self, Failure> {
        Self::reserve((Ipv4Addr::LOCALHOST, wanted).into())
            .or_else(|_| Self::reserve((Ipv4Addr::LOCALHOST, 0).into()))
            .map_err(|error| Failure::internal(format!("no free port on loopback: {error}")))
    }
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;

    use super::Port;

    #[test]
    fn an_address_is_reserved_once_although_nobody_listens_yet() {
        let first = Port::on_loopback(0).expect("a free port");
        assert_eq!(Port::reserve(first.address).expect_err("it is taken").kind(), ErrorKind::AddrInUse);
        assert_ne!(Port::on_loopback(first.address.port()).expect("another port").address, first.address);
    }
}

//! Word to the supervisor (`sd_notify(3)`). Without one, that is without `NOTIFY_SOCKET`, nothing happens.
//!
//! A supervisor that does not read must not hold a daemon up. So what can be said again later is dropped when its socket is
//! full, and what cannot waits for a second at most. The `sd-notify` crate does not fit: its sends block without a
//! timeout, and it does not support abstract socket names.

use std::ffi::{OsStr, OsString};
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

/// How long a word that is said only once waits for a supervisor whose socket is full.
const WAIT_MAX: Duration = Duration::from_secs(1);
/// How long the word that the service is up waits, on a thread of its own. A supervisor that has not heard it by then has
/// ended the service.
const READY_WAIT_MAX: Duration = Duration::from_secs(600);
/// Longest line of status, in bytes; what is beyond is cut.
const STATUS_BYTES_MAX: usize = 1_024;

/// The service is up; and its first line of status.
pub fn ready(line: &str) {
    ready_at(supervisor(), format!("{}READY=1\n", status_of(line)));
}

fn ready_at(supervisor: Option<OsString>, text: String) {
    if !tell(supervisor.as_deref(), &text, None) {
        // Without a thread it is lost, and the supervisor starts the service again.
        let wait = move || tell(supervisor.as_deref(), &text, Some(READY_WAIT_MAX));
        drop(std::thread::Builder::new().name("ready".to_owned()).spawn(wait));
    }
}

/// One line for `systemctl status`; line breaks become spaces. It may be lost.
pub fn status(line: &str) {
    tell(supervisor().as_deref(), &status_of(line), None);
}

/// The service has begun to stop.
pub fn stopping() {
    tell(supervisor().as_deref(), "STOPPING=1\n", Some(WAIT_MAX));
}

/// The last line of status: why the service has ended.
pub(crate) fn ended(reason: &str) {
    tell(supervisor().as_deref(), &status_of(reason), Some(WAIT_MAX));
}

/// The start goes on: the supervisor waits for `more` from now on, with a line of status. What follows may be long and
/// silent, so this word waits for a supervisor that is slow: were it lost, a start that goes well would be ended.
pub fn extend(more: Duration, line: &str) {
    let text = format!("EXTEND_TIMEOUT_USEC={}\n{}", more.as_micros(), status_of(line));
    tell(supervisor().as_deref(), &text, Some(WAIT_MAX));
}

/// The service is alive.
pub(crate) fn alive() {
    tell(supervisor().as_deref(), "WATCHDOG=1\n", None);
}

/// Where the supervisor listens: a path, or `@` and an abstract name.
fn supervisor() -> Option<OsString> {
    std::env::var_os("NOTIFY_SOCKET")
}

fn status_of(line: &str) -> String {
    let mut end = line.len().min(STATUS_BYTES_MAX);
    while !line.is_char_boundary(end) {
        end -= 1;
    }
    format!("STATUS={}\n", line[..end].replace(['\n', '\r'], " "))
}

/// Waits for so long while the supervisor's socket is full. False: the word is lost.
fn tell(supervisor: Option<&OsStr>, text: &str, wait: Option<Duration>) -> bool {
    let sent = supervisor.map_or(Ok(()), |name| send(name, text, wait));
    if let Err(error) = &sent {
        tracing::debug!("cannot notify the service manager: {error}");
    }
    sent.is_ok()
}

fn send(name: &OsStr, text: &str, wait: Option<Duration>) -> io::Result<()> {
    let address = match name.as_bytes().split_first() {
        Some((b'@', name)) => SocketAddr::from_abstract_name(name)?,
        _ => SocketAddr::from_pathname(name)?,
    };
    let socket = UnixDatagram::unbound()?;
    socket.set_nonblocking(wait.is_none())?;
    socket.set_write_timeout(wait)?;
    socket.send_to_addr(text.as_bytes(), &address).map(drop)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::os::linux::net::SocketAddrExt;
    use std::os::unix::net::{SocketAddr, UnixDatagram};
    use std::time::Duration;

    use super::{STATUS_BYTES_MAX, ready_at, send, status_of, tell};

    fn next(socket: &UnixDatagram) -> String {
        let mut bytes = [0; 64];
        let length = socket.recv(&mut bytes).unwrap();
        String::from_utf8(bytes[..length].to_vec()).unwrap()
    }

    #[test]
    fn a_supervisor_that_does_not_read_holds_nothing_up_and_hears_what_matters_later() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("notify");
        let socket = UnixDatagram::bind(&path).unwrap();
        socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        // The kernel's bound on waiting datagrams is some hundreds at most.
        assert!((0..100_000).any(|_| !tell(Some(path.as_os_str()), "FULL=1\n", None)));
        assert!(send(path.as_os_str(), "LATE=1\n", Some(Duration::from_millis(1))).is_err());
        ready_at(Some(path.into_os_string()), "READY=1\n".to_owned());
        while next(&socket) != "READY=1\n" {}
        assert!(tell(None, "READY=1\n", None), "without a supervisor nobody misses it");
    }

    #[test]
    fn a_path_and_an_abstract_name_are_reached() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("notify");
        let name = format!("raftbank-test-{}", std::process::id());
        let abstract_name = SocketAddr::from_abstract_name(&name).unwrap();
        for (socket, variable) in [
            (UnixDatagram::bind(&path).unwrap(), path.into_os_string()),
            (UnixDatagram::bind_addr(&abstract_name).unwrap(), format!("@{name}").into()),
        ] {
            send(&variable, "READY=1\n", Some(Duration::from_secs(1))).unwrap();
            assert_eq!(next(&socket), "READY=1\n");
        }
    }

    #[test]
    fn a_status_is_one_bounded_line() {
        assert_eq!(status_of("a\nb\r\nc"), "STATUS=a b  c\n");
        assert!(status_of(&"ä".repeat(10_000)).len() <= STATUS_BYTES_MAX + 8);
    }
}

//! Notifications to the service manager (`sd_notify(3)`). Without `NOTIFY_SOCKET` they do nothing.
//!
//! A supervisor that does not read must not block the daemon. When its socket is full, periodic notifications are
//! dropped and one-off notifications wait for at most a second. The `sd-notify` crate does not fit: its sends block
//! without a timeout, and it does not support abstract socket names.

use std::ffi::{OsStr, OsString};
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

/// Timeout for a one-off notification while the supervisor's socket is full.
const SEND_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout for `READY=1`, which waits on its own thread. By then the supervisor has given up on the service.
const READY_TIMEOUT: Duration = Duration::from_secs(600);
/// Longer status lines are truncated.
const STATUS_BYTES_MAX: usize = 1_024;

/// Reports that the service is ready, with its first status line.
pub fn ready(line: &str) {
    ready_at(supervisor(), format!("{}READY=1\n", status_of(line)));
}

fn ready_at(supervisor: Option<OsString>, text: String) {
    if !notify(supervisor.as_deref(), &text, None) {
        // If the thread cannot start, the notification is lost and the supervisor restarts the service.
        let wait = move || notify(supervisor.as_deref(), &text, Some(READY_TIMEOUT));
        drop(std::thread::Builder::new().name("ready".to_owned()).spawn(wait));
    }
}

/// Sets the line that `systemctl status` shows; line breaks become spaces. Best effort.
pub fn status(line: &str) {
    notify(supervisor().as_deref(), &status_of(line), None);
}

/// Reports that the service is stopping.
pub fn stopping() {
    notify(supervisor().as_deref(), "STOPPING=1\n", Some(SEND_TIMEOUT));
}

/// Sets the final status line: the reason for exiting.
pub(crate) fn ended(reason: &str) {
    notify(supervisor().as_deref(), &status_of(reason), Some(SEND_TIMEOUT));
}

/// Extends the start timeout to `more` from now and sets the status line. This waits for a slow supervisor, because
/// losing it could get a healthy but long start killed.
pub fn extend(more: Duration, line: &str) {
    let text = format!("EXTEND_TIMEOUT_USEC={}\n{}", more.as_micros(), status_of(line));
    notify(supervisor().as_deref(), &text, Some(SEND_TIMEOUT));
}

/// Sends a watchdog keep-alive.
pub(crate) fn alive() {
    notify(supervisor().as_deref(), "WATCHDOG=1\n", None);
}

/// The supervisor's socket: a path, or `@` and an abstract name.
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

/// Sends `text`, waiting up to `wait` while the socket is full. Returns false if it was not sent.
fn notify(supervisor: Option<&OsStr>, text: &str, wait: Option<Duration>) -> bool {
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

    use super::{STATUS_BYTES_MAX, notify, ready_at, send, status_of};

    fn next(socket: &UnixDatagram) -> String {
        let mut bytes = [0; 64];
        let length = socket.recv(&mut bytes).unwrap();
        String::from_utf8(bytes[..length].to_vec()).unwrap()
    }

    #[test]
    fn a_stalled_supervisor_does_not_block_and_gets_ready_later() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("notify");
        let socket = UnixDatagram::bind(&path).unwrap();
        socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        // The kernel queues at most a few hundred datagrams.
        assert!((0..100_000).any(|_| !notify(Some(path.as_os_str()), "FULL=1\n", None)));
        assert!(send(path.as_os_str(), "LATE=1\n", Some(Duration::from_millis(1))).is_err());
        ready_at(Some(path.into_os_string()), "READY=1\n".to_owned());
        while next(&socket) != "READY=1\n" {}
        assert!(notify(None, "READY=1\n", None), "succeeds without a supervisor");
    }

    #[test]
    fn path_and_abstract_sockets_work() {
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

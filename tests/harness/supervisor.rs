//! A stand-in for systemd that receives a daemon's `sd_notify(3)` messages.

use std::os::unix::net::UnixDatagram;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use crate::wait::POLL_TIMEOUT;

/// The watchdog interval that tests set. A daemon pings three times per interval.
pub const WATCHDOG: Duration = Duration::from_millis(600);

/// The notification socket.
#[derive(Debug)]
pub struct Supervisor {
    socket: UnixDatagram,
    path: PathBuf,
    _dir: tempfile::TempDir,
}

impl Supervisor {
    /// Binds a socket in a temporary directory.
    pub fn bind() -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let path = dir.path().join("notify");
        let socket = UnixDatagram::bind(&path).expect("bind");
        socket.set_read_timeout(Some(POLL_TIMEOUT)).expect("set the timeout");
        Self { socket, path, _dir: dir }
    }

    /// The environment variable that points a daemon at the socket.
    pub fn variable(&self) -> (&str, &str) {
        ("NOTIFY_SOCKET", self.path.to_str().expect("a UTF-8 path"))
    }

    /// Blocks for the next notification.
    pub fn receive(&self) -> String {
        let mut bytes = [0; 4_096];
        let length = self.socket.recv(&mut bytes).expect("a notification");
        String::from_utf8_lossy(&bytes[..length]).into_owned()
    }

    /// Skips notifications until one contains `wanted`.
    pub fn wait_for(&self, wanted: &str) -> String {
        let deadline = Instant::now() + POLL_TIMEOUT;
        loop {
            let text = self.receive();
            if text.contains(wanted) {
                return text;
            }
            assert!(Instant::now() < deadline, "no notification contains {wanted:?}; the last was {text:?}");
        }
    }

    /// Discards queued notifications, and returns whether none arrives for three watchdog intervals.
    pub fn stays_silent(&self) -> bool {
        let mut bytes = [0; 4_096];
        self.socket.set_nonblocking(true).expect("set the mode");
        while self.socket.recv(&mut bytes).is_ok() {}
        std::thread::sleep(3 * WATCHDOG);
        let silent = self.socket.recv(&mut bytes).is_err();
        self.socket.set_nonblocking(false).expect("set the mode");
        silent
    }
}

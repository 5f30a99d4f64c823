//! What the tests of both daemons share: waiting, signals, and what a supervisor such as systemd hears (`sd_notify(3)`).

use std::os::unix::net::UnixDatagram;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// The interval of the watchdog: three words are due in it.
pub const WATCHDOG: Duration = Duration::from_millis(600);
/// No test waits longer for anything; reaching it is a failure, however slow the machine.
pub const LONG: Duration = Duration::from_secs(60);

/// Looks again and again until there is something. It never blocks: clients and nodes may live on the test's own thread.
pub async fn until<T>(what: &str, mut look: impl AsyncFnMut() -> Option<T>) -> T {
    let started = Instant::now();
    loop {
        if let Some(found) = look().await {
            return found;
        }
        assert!(started.elapsed() < LONG, "it never came: {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// The supervisor's socket.
pub struct Supervisor {
    socket: UnixDatagram,
    path: PathBuf,
    _dir: tempfile::TempDir,
}

impl Supervisor {
    pub fn new() -> Self {
        let dir = tempfile::tempdir().expect("a temporary folder");
        let path = dir.path().join("notify");
        let socket = UnixDatagram::bind(&path).expect("bound");
        socket.set_read_timeout(Some(LONG)).expect("set");
        Self { socket, path, _dir: dir }
    }

    /// The variable that names the socket.
    pub fn variable(&self) -> (&str, &str) {
        ("NOTIFY_SOCKET", self.path.to_str().expect("text"))
    }

    /// The next word.
    pub fn next(&self) -> String {
        let mut bytes = [0; 4_096];
        let length = self.socket.recv(&mut bytes).expect("nothing more was told");
        String::from_utf8_lossy(&bytes[..length]).into_owned()
    }

    /// The next word with this in it.
    pub fn heard(&self, wanted: &str) -> String {
        let started = Instant::now();
        loop {
            let text = self.next();
            if text.contains(wanted) {
                return text;
            }
            assert!(started.elapsed() < LONG, "{wanted:?} was never told; the last was {text:?}");
        }
    }

    /// Throws away what has been told, and waits for three intervals. True if nothing was told meanwhile.
    pub fn hears_nothing(&self) -> bool {
        let mut bytes = [0; 4_096];
        self.socket.set_nonblocking(true).expect("set");
        while self.socket.recv(&mut bytes).is_ok() {}
        std::thread::sleep(3 * WATCHDOG);
        let silent = self.socket.recv(&mut bytes).is_err();
        self.socket.set_nonblocking(false).expect("set");
        silent
    }
}

/// Stops a process by a signal, and waits until it stands still.
pub fn freeze(pid: u32) {
    signal(pid, "STOP");
    let started = Instant::now();
    loop {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).expect("it runs");
        if stat.rsplit_once(") ").is_some_and(|(_, rest)| rest.starts_with('T')) {
            return;
        }
        assert!(started.elapsed() < LONG, "it does not stop: {stat}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// Sends a signal by name.
pub fn signal(pid: u32, name: &str) {
    // The shell's built-in: the program of that name is in a package that a minimal system lacks.
    let status = std::process::Command::new("sh").args(["-c", &format!("kill -s {name} {pid}")]).status();
    assert!(status.expect("kill runs").success());
}

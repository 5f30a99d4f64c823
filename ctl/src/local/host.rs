//! Where the package's files are. With `systemctl`, this is all that `bankctl` needs of the machine, so a test can stand
//! in for one with a directory and a program of that name.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

static ROOT: LazyLock<PathBuf> = LazyLock::new(|| std::env::var_os("BANKCTL_ROOT").unwrap_or("/".into()).into());

/// The root of the file system.
pub fn root() -> &'static Path {
    &ROOT
}

/// The directory of the configuration files.
pub fn etc() -> PathBuf {
    ROOT.join("etc/raftbank")
}

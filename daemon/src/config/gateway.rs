//! Has the gateway on a joining member's machine accept the cluster's tokens. Otherwise it would be ready, and reject
//! every client.

use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use raftbank_os::file::read_text;
use raftbank_os::write::{Owner, replace};
use raftbank_service::output;

const FILE_NAME: &str = "httpd.toml";
const BYTES_MAX: u64 = 1 << 20;
/// As in the sample. An operator who has reworded it has made a choice.
const DISABLED: &str = "\ncluster_tokens = false";
const ENABLED: &str = "\ncluster_tokens = true";

/// Edits the gateway's configuration beside the node's, if there is one. The node can run either way.
pub fn enable_cluster_tokens(node_config: &Path) {
    let path = node_config.with_file_name(FILE_NAME);
    let shown = path.display();
    match edit(&path) {
        Ok(true) => output::note(format_args!(
            "set cluster_tokens = true in {shown}; if the gateway is running: systemctl restart raftbank-httpd"
        )),
        Ok(false) => {}
        Err(error) => output::note(format_args!(
            "warning: cannot change {shown}: {error}. Set cluster_tokens = true there, or the gateway rejects the \
             cluster's tokens"
        )),
    }
}

fn edit(path: &Path) -> io::Result<bool> {
    let text = match read_text(path, BYTES_MAX) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
        text => text?.ok_or(ErrorKind::InvalidData)?,
    };
    let is_disabled = text.contains(DISABLED);
    if is_disabled {
        let path = path.canonicalize()?;
        let mode = path.metadata()?.mode() & 0o7777;
        replace(&path, text.replacen(DISABLED, ENABLED, 1).as_bytes(), Some(mode), Owner::Previous)?;
    }
    Ok(is_disabled)
}

//! Detects a node on this machine that still runs another release, as after an upgrade that did not restart it.

use std::path::Path;
use std::time::Duration;

use raftbank_wire::client::{ClientError, NodeConnection};
use raftbank_wire::hello::OTHER_VERSION;

use crate::failure::Failure;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Fails if the node at `socket` uses another protocol version. It cannot be asked whether it is in service, so a
/// command must not replace it as if it were broken.
pub async fn refuse(socket: &Path, unit: &str) -> Result<(), Failure> {
    if mismatch(socket, CONNECT_TIMEOUT).await.is_none() {
        return Ok(());
    }
    let message = format!("nothing was changed, because {unit} runs another release, and may be in service");
    let hint = format!("finish its upgrade with: dpkg --configure -a && systemctl restart {unit}");
    Err(Failure::usage("other_version", message).hint(hint))
}

/// The message that names both protocol versions, if the node at `socket` uses another.
pub async fn mismatch(socket: &Path, limit: Duration) -> Option<String> {
    match NodeConnection::connect(socket, limit).await {
        Err(ClientError::Refused { code, message }) if code == OTHER_VERSION => Some(message),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::UnixListener;

    use super::*;
    use crate::local::diagnosis::diagnose;

    #[tokio::test]
    async fn a_node_of_another_version_is_not_taken_for_a_stopped_one() {
        let dir = tempfile::tempdir().expect("a directory");
        let socket = dir.path().join("node.sock");
        assert_eq!(refuse(&socket, "raftbankd").await, Ok(()));

        let listener = UnixListener::bind(&socket).expect("a socket");
        let node = async || {
            let (mut client, _) = listener.accept().await?;
            // The length, the magic, version 1, no body, and the checksum.
            client.write_all(b"\0\0\0\x0erbnk-api\0\x01\xd7\x16\x2d\x6b").await?;
            client.read_to_end(&mut Vec::new()).await
        };
        let (_, refused) = tokio::join!(node(), refuse(&socket, "raftbankd"));
        assert_eq!(refused.expect_err("it is refused").code, "other_version");

        let serve = async {
            loop {
                _ = node().await;
            }
        };
        let why = tokio::select! {
            why = diagnose(&socket, dir.path(), Duration::from_secs(60)) => why,
            () = serve => unreachable!(),
        };
        assert!(why.message.contains("runs another release"), "{}", why.message);
    }
}

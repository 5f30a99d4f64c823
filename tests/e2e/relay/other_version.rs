//! Programs of another protocol version are refused by name, and never taken for absent ones.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::unix::net::UnixStream;
use std::process::Output;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::Result;
use raftbank_tests::cluster::{Cluster, PATIENCE, Plan};
use raftbank_tests::wait::until;
use raftbank_wire::PROTOCOL_VERSION;
use raftbank_wire::admission::{RosterEntry, Secret};
use raftbank_wire::inquiry::{Inquiry, Verdict};

const OLD_VERSION: [u8; 2] = 1_u16.to_be_bytes();
/// The relay secret of every test cluster.
const SECRET: [u8; 32] = [7; 32];

/// Repeats a step on a thread until it is dropped.
struct StandIn {
    is_dropped: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl StandIn {
    fn repeat(step: impl Fn() -> Result<()> + Send + 'static) -> Self {
        let is_dropped = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&is_dropped);
        let thread = thread::spawn(move || {
            while !flag.load(Ordering::Relaxed) {
                // The other side may be starting or stopping.
                let _ = step();
                thread::sleep(Duration::from_millis(20));
            }
        });
        Self { is_dropped, thread: Some(thread) }
    }

    /// A relay of version 1, which states its version and hangs up.
    fn relay(address: SocketAddr) -> Self {
        let listener = TcpListener::bind(address).unwrap();
        listener.set_nonblocking(true).unwrap();
        Self::repeat(move || {
            let (mut node, _) = listener.accept()?;
            node.set_read_timeout(Some(PATIENCE))?;
            let mut handshake = noise()?.build_responder()?;
            handshake.read_message(&read_frame(&mut node)?, &mut [0; 128])?;
            send_version(&mut node, &mut handshake)
        })
    }

    /// A node of version 1, which keeps trying to connect.
    fn node(relay: SocketAddr) -> Self {
        Self::repeat(move || knock(relay).map(drop))
    }
}

impl Drop for StandIn {
    fn drop(&mut self) {
        self.is_dropped.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            thread.join().unwrap();
        }
    }
}

/// The start of the relay handshake, which every version must keep.
fn noise() -> Result<snow::Builder<'static>> {
    Ok(snow::Builder::new("Noise_XNpsk0_25519_AESGCM_SHA256".parse()?).prologue(b"raftbank relay")?.psk(0, &SECRET)?)
}

fn send_version(stream: &mut TcpStream, handshake: &mut snow::HandshakeState) -> Result<()> {
    let mut message = [0; 128];
    let length = handshake.write_message(&OLD_VERSION, &mut message)?;
    write_frame(stream, &message[..length])
}

/// Greets a relay as a node of version 1, and returns the version that the relay states.
fn knock(relay: SocketAddr) -> Result<u16> {
    let mut stream = TcpStream::connect(relay)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    let mut handshake = noise()?.local_private_key(&[1; 32])?.build_initiator()?;
    send_version(&mut stream, &mut handshake)?;
    let mut version = [0; 128];
    handshake.read_message(&read_frame(&mut stream)?, &mut version)?;
    assert_eq!(stream.read(&mut [0])?, 0, "the relay hangs up");
    Ok(u16::from_be_bytes([version[0], version[1]]))
}

fn write_frame(stream: &mut impl Write, body: &[u8]) -> Result<()> {
    Ok(stream.write_all(&[&u32::try_from(body.len())?.to_be_bytes(), body].concat())?)
}

fn read_frame(stream: &mut impl Read) -> Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut body = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut body)?;
    Ok(body)
}

fn assert_refused(output: &Output, peer: &str) {
    let printed = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{printed}");
    assert!(printed.contains(&format!("{peer} uses protocol version 1")), "{printed}");
}

#[tokio::test]
async fn node_names_a_relay_of_another_version_and_is_not_refounded_beside_it() -> Result<()> {
    let mut cluster = Cluster::start(Plan::new(2)).await?;
    cluster.leader().await?;
    cluster.ctl(0).json(&["deposit", "a0", "1"])?;
    cluster.converged().await?;
    cluster.kill_relay()?;
    let old_relay = StandIn::relay(cluster.listen());
    let finding = until("the finding", async || {
        cluster.status(0).await?.findings.into_iter().find(|finding| finding.check == "relay.version")
    })
    .await;
    assert!(finding.message.contains("the relay uses protocol version 1"), "{finding:?}");
    assert_no_recovery_is_advised(&cluster).await;

    cluster.kill_node(1)?;
    assert_refused(&cluster.node_command(1)?.arg("--refound").output()?, "the relay");

    drop(old_relay);
    cluster.start_relay().await?;
    cluster.start_node(1)?;
    cluster.leader().await?;
    cluster.ctl(0).json(&["deposit", "a0", "1"])?;
    Ok(())
}

/// The first node has lost its quorum to an unfinished upgrade.
async fn assert_no_recovery_is_advised(cluster: &Cluster) {
    let remedy = until("both findings", async || {
        let findings = cluster.status(0).await?.findings;
        findings.iter().find(|finding| finding.check == "relay.version")?;
        findings.into_iter().find(|finding| finding.check == "cluster.majority")?.remedy
    })
    .await;
    assert_eq!(remedy, "finish the upgrade on their machines");
}

#[tokio::test]
async fn node_learns_from_its_relay_that_a_missing_member_may_run_another_version() -> Result<()> {
    let mut cluster = Cluster::start(Plan::new(2)).await?;
    cluster.leader().await?;
    cluster.kill_node(1)?;
    let _old_node = StandIn::node(cluster.listen());
    assert_no_recovery_is_advised(&cluster).await;
    Ok(())
}

#[tokio::test]
async fn no_member_is_created_while_another_version_runs() -> Result<()> {
    let mut cluster = Cluster::start(Plan::new(1)).await?;
    cluster.leader().await?;
    let new = cluster.add_machine()?;
    let join = cluster.invite(new, 0).await?;
    let init =
        |cluster: &Cluster| anyhow::Ok(cluster.node_command(new)?.arg("--init").arg("--join").arg(&join).output()?);

    // Until the relay lists the new member, it refuses the inquiry for that reason.
    until("the relay to list the new member", async || {
        (cluster.relay().status().await.ok()?.members.len() == 2).then_some(())
    })
    .await;
    assert_eq!(knock(cluster.listen())?, PROTOCOL_VERSION);
    let old_node = StandIn::node(cluster.listen());
    assert_refused(&init(&cluster)?, "a node at 127.0.0.1");
    drop(old_node);

    cluster.kill_relay()?;
    let _old_relay = StandIn::relay(cluster.listen());
    assert_refused(&init(&cluster)?, "the relay");
    assert!(!fs::exists(cluster.data(new).join("meta"))?);
    Ok(())
}

#[tokio::test]
async fn stand_in_for_a_relay_notices_a_node_of_another_version() -> Result<()> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let _old_node = StandIn::node(listener.local_addr()?);
    let inquiry = Inquiry {
        cluster_id: [1; 32],
        member: RosterEntry { number: 1, name: "n1".to_owned(), key: [2; 32], votes: true },
        key: [2; 32],
        secret: Secret::new(SECRET),
        software: "test/1".to_owned(),
    };
    let verdict = inquiry.listen(listener, PATIENCE).await;
    assert!(matches!(&verdict, Verdict::Refused(why) if why.message.contains("protocol version 1")), "{verdict:?}");
    Ok(())
}

#[tokio::test]
async fn sockets_refuse_a_client_of_another_version_by_name() -> Result<()> {
    let mut cluster = Cluster::start(Plan::new(1)).await?;
    cluster.leader().await?;
    for socket in [cluster.socket(0), cluster.relay_socket()] {
        let mut hello = [&b"rbnk-api"[..], &OLD_VERSION, b"any body"].concat();
        hello.extend(crc32fast::hash(&hello).to_le_bytes());
        let mut stream = UnixStream::connect(socket)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        write_frame(&mut stream, &hello)?;
        // The client reads no further than the version, and reports both.
        let answer = read_frame(&mut stream)?;
        assert!(answer.starts_with(&[&b"rbnk-api"[..], &PROTOCOL_VERSION.to_be_bytes()].concat()), "{answer:?}");
        assert!(String::from_utf8_lossy(&answer).contains("the peer uses protocol version 1"), "{answer:?}");
        assert_eq!(stream.read(&mut [0])?, 0, "the server hangs up");
    }
    Ok(())
}

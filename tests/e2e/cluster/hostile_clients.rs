//! Hostile clients on every socket of a running cluster: garbage, false lengths, truncated frames and slow senders.
//! They are disconnected, and other clients are unaffected.

use std::path::PathBuf;
use std::time::Duration;

use raftbank_tests::cluster::{Cluster, PATIENCE, Plan};
use raftbank_tests::history;
use raftbank_tests::load::{Load, LoadPlan};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::{sleep, timeout};

/// The behaviour of a hostile client after it connects.
#[derive(Clone, Copy, Debug)]
enum Attack {
    /// Random bytes.
    Noise(u64),
    /// A frame with a declared length of 4 GiB.
    Huge,
    /// Half a frame, and then nothing more.
    Half,
    /// One byte at a time, for longer than any timeout.
    Slow,
    /// Nothing at all.
    Silent,
}

const ATTACKS: [Attack; 6] =
    [Attack::Noise(1), Attack::Noise(2), Attack::Huge, Attack::Half, Attack::Slow, Attack::Silent];

trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

#[derive(Clone, Debug)]
enum Target {
    Unix(PathBuf),
    Tcp(std::net::SocketAddr),
}

impl Target {
    async fn connect(&self) -> Box<dyn Stream> {
        match self {
            Self::Unix(path) => Box::new(UnixStream::connect(path).await.unwrap()),
            Self::Tcp(address) => Box::new(TcpStream::connect(address).await.unwrap()),
        }
    }
}

/// Attacks until the server closes the connection. Returns the number of bytes received.
async fn attack(target: Target, attack: Attack) -> usize {
    let stream = target.connect().await;
    let (mut reader, mut writer) = tokio::io::split(stream);
    // A write fails once the server has closed the connection, which is the expected end.
    let writing = async move {
        match attack {
            Attack::Noise(seed) => {
                let mut rng = ChaCha8Rng::seed_from_u64(seed);
                let bytes: Vec<u8> = (0..100_000).map(|_| rng.random()).collect();
                let _ = writer.write_all(&bytes).await;
            }
            Attack::Huge => {
                let _ = writer.write_all(&[0xff; 4]).await;
                let _ = writer.write_all(&[0; 4_096]).await;
            }
            Attack::Half => {
                let _ = writer.write_all(&[0, 0, 0, 60, 1, 2, 3]).await;
            }
            Attack::Slow => {
                let frame = [&[0, 0, 1, 0][..], &[b'x'; 256]].concat();
                for byte in frame {
                    if writer.write_all(&[byte]).await.is_err() {
                        break;
                    }
                    sleep(Duration::from_millis(500)).await;
                }
            }
            Attack::Silent => {}
        }
        // Kept open, because the server must be the one to close.
        writer
    };
    let reading = async {
        let mut received = 0;
        let mut buffer = [0; 4_096];
        loop {
            match reader.read(&mut buffer).await {
                Ok(0) | Err(_) => return received,
                Ok(count) => received += count,
            }
        }
    };
    let both = async {
        let mut writing = std::pin::pin!(writing);
        tokio::select! {
            received = reading => received,
            () = async { let _writer = (&mut writing).await; std::future::pending::<()>().await } => 0,
        }
    };
    timeout(PATIENCE, both).await.unwrap_or_else(|_| panic!("{attack:?} at {target:?} was not closed"))
}

#[tokio::test]
async fn hostile_connections_do_not_affect_other_clients() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    cluster.leader().await.unwrap();
    let load = Load::start(&LoadPlan { seed: 3, timeout: PATIENCE, ..LoadPlan::new(&cluster, "calm") });
    let mut targets: Vec<Target> = cluster.sockets().into_iter().map(Target::Unix).collect();
    targets.push(Target::Unix(cluster.relay_socket()));
    targets.push(Target::Tcp(cluster.listen()));
    let attacks: Vec<_> = targets
        .iter()
        .flat_map(|target| ATTACKS.map(|kind| (target.clone(), kind)))
        .map(|(target, kind)| {
            // Unauthenticated peers at the relay's port learn nothing, not even why they are disconnected.
            let expects_error = matches!((&target, kind), (Target::Unix(_), Attack::Huge));
            tokio::spawn(async move { (kind, expects_error, attack(target, kind).await) })
        })
        .collect();
    assert!(load.progress(100, PATIENCE).await, "others are not served\n{}", cluster.logs());
    for attack in attacks {
        let (kind, expects_error, received) = attack.await.unwrap();
        // A local client gets an error message before the connection is closed.
        assert!(!expects_error || received > 0, "{kind:?} was closed without an error message");
        assert!(load.progress(1, PATIENCE).await, "others are not served\n{}", cluster.logs());
    }
    assert_eq!(cluster.unexpected_exits(), Vec::<String>::new(), "{}", cluster.logs());
    let attempts = load.finish().await.unwrap();
    let summary = history::check(&mut cluster, &attempts).await.unwrap();
    println!("{summary:?}");
    assert_eq!(summary.not_executed + summary.unknown, 0, "a client was refused: {summary:?}\n{}", cluster.logs());
    assert!(!cluster.logs().contains("panicked"), "{}", cluster.logs());
}

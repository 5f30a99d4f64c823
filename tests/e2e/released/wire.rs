//! Released socket, peer and relay messages keep their bytes and their meaning.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use raftbank_api::{NodeReply, NodeRequest, RelayReply, RelayRequest, StorageReply};
use raftbank_channel::{Channels, Identity, public};
use raftbank_codec::{decode, encode};
use raftbank_node::message::Envelope;
use raftbank_tests::cluster::PATIENCE;
use raftbank_wire::admission::{Answer, Hello};
use raftbank_wire::client::NodeConnection;
use raftbank_wire::control::Control;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::cluster::{NODES, Restored};
use super::corrections::corrected_reply;
use super::fixtures::{bytes, each_release, json_lines, list, text};

/// A socket frame after the handshake: an 8-byte id and a flag, then a message that starts with its 4-byte variant.
const HEAD_BYTES: usize = 9;
const LIMIT_BYTES: u64 = 1 << 20;
/// Each election adds up to 200 bytes to the active log range. The smallest sealed range of a fixture is larger than
/// this, so a range that is not counted still shows.
const ELECTIONS_BYTES_MAX: u64 = 8_000;

#[test]
fn every_variant_decodes_and_encodes_as_released() -> Result<()> {
    each_release(|release| {
        for sample in json_lines(&release.join("messages.jsonl"))? {
            let bytes = bytes(&sample["hex"])?;
            let value = &sample["value"];
            match text(&sample["type"])? {
                "NodeRequest" => round_trip::<NodeRequest>(&bytes, value),
                "NodeReply" => round_trip::<NodeReply>(&bytes, value),
                "RelayRequest" => round_trip::<RelayRequest>(&bytes, value),
                "RelayReply" => round_trip::<RelayReply>(&bytes, value),
                "Envelope" => round_trip::<Envelope>(&bytes, value),
                "Hello" => round_trip::<Hello>(&bytes, value),
                "Answer" => round_trip::<Answer>(&bytes, value),
                "Control" => control_round_trip(&bytes, value),
                "Channel" => continue,
                other => bail!("no decoder for {other}"),
            }
            .with_context(|| format!("{} {value}", sample["type"]))?;
        }
        Ok(())
    })
}

/// The encoding is positional, so only the names show that two fields or variants of the same shape were swapped.
fn round_trip<T: Serialize + DeserializeOwned>(bytes: &[u8], released: &Value) -> Result<()> {
    let message: T = decode(bytes, LIMIT_BYTES)?;
    let today = serde_json::to_value(&message)?;
    ensure!(today == *released, "it now means {today}; after a mere rename, keep the name with #[serde(rename)]");
    ensure!(encode(&message) == bytes, "it encodes differently");
    Ok(())
}

fn control_round_trip(frame: &[u8], released: &Value) -> Result<()> {
    // The length and the tag come first.
    let control = Control::parse(&frame[6..]).context("it does not parse")?;
    // The fixtures have the `Debug` form, with this type's name at the time.
    ensure!(format!("{control:?}") == text(released)?.replace("Place", "RosterEntry"), "it now means {control:?}");
    ensure!(control.frame().into_bytes() == frame, "it encodes differently");
    Ok(())
}

#[test]
fn a_peers_handshake_and_sealed_frame_are_understood() -> Result<()> {
    each_release(|release| {
        let samples = json_lines(&release.join("messages.jsonl"))?;
        let frame = |step: &str| {
            let sample = samples.iter().find(|sample| sample["type"] == "Channel" && sample["value"] == step);
            bytes(&sample.context("a recorded frame")?["hex"])
        };
        // Node 2 of tests/releases/samples.rs. The same seed gives the same ephemeral key, and so the same session.
        let mut node = Channels::new(Identity { cluster: [9; 32], id: 2, keys: vec![[2; 32]] }, [2; 32], 100);
        node.set_peers([(1, public(&[1; 32]))], 0);
        assert_eq!(node.open(1, &frame("question")?, 0)?.reply, Some(frame("answer")?));
        assert_eq!(node.open(1, &frame("sealed")?, 0)?.payload, Some(b"payload".to_vec()));
        Ok(())
    })
}

/// A relay stays silent unless the Noise pattern, prologue and secret match. The later steps use fresh keys and cannot be
/// replayed: `tests/upgrade/run` covers them.
#[test]
fn the_relay_answers_a_released_nodes_handshake() -> Result<()> {
    each_release(|release| {
        let recorded = &json_lines(&release.join("relay-handshake.json"))?[0];
        let mut cluster = Restored::unpack(&release.join("raft"))?;
        let mut relay = TcpStream::connect(cluster.start_relay()?)?;
        relay.set_read_timeout(Some(PATIENCE))?;
        write_frame(&mut relay, &bytes(&recorded["node"])?)?;
        assert_eq!(read_frame(&mut relay)?.len(), bytes(&recorded["relay"])?.len());
        Ok(())
    })
}

#[test]
fn a_node_answers_the_bytes_of_a_released_bankctl() -> Result<()> {
    each_release(|release| {
        let mut cluster = Restored::unpack(&release.join("raft"))?;
        cluster.start()?;
        // A busy machine has more elections than the recording had, and no comparison may depend on their number.
        for node in NODES {
            cluster.wait_for(&format!("{node} to lead"), |cluster| cluster.ctl("n1").json(&["lead", node]).ok())?;
        }
        for conversation in json_lines(&release.join("socket.jsonl"))? {
            replay(release, &cluster, &conversation).with_context(|| format!("bankctl {}", conversation["command"]))?;
        }
        Ok(())
    })
}

fn replay(release: &Path, cluster: &Restored, conversation: &Value) -> Result<()> {
    let mut node = UnixStream::connect(cluster.file("n1.sock"))?;
    node.set_read_timeout(Some(PATIENCE))?;
    write_frame(&mut node, &bytes(&conversation["hello"])?)?;
    // `Welcome` is variant 0: the software, the in-flight limit and a timeout.
    let (variant, ..) = released_greeting::<(u32, String, u32, u32)>(&read_frame(&mut node)?)?;
    ensure!(variant == 0, "the client was refused");

    for exchange in list(&conversation["exchanges"])? {
        write_frame(&mut node, &bytes(&exchange["request"])?)?;
        // Earlier frames of a stream report progress, whose amount depends on timing.
        let reply = loop {
            let frame = read_frame(&mut node)?;
            if frame[HEAD_BYTES - 1] == 1 {
                break frame;
            }
        };
        let mut released = bytes(&exchange["reply"])?;
        let shown = |frame: &[u8]| decode::<NodeReply>(&frame[HEAD_BYTES..], LIMIT_BYTES);
        if let Some(corrected) = corrected_reply(release, &conversation["command"], shown(&released)?) {
            released = [&released[..HEAD_BYTES], &encode(&corrected)].concat();
        }
        if let (Ok(NodeReply::Storage(mut today)), Ok(NodeReply::Storage(then))) = (shown(&reply), shown(&released)) {
            // The size of the index depends on its layout, which may change. A rebuild also takes new snapshots.
            ensure!(today.snapshot_height.is_some() || then.snapshot_height.is_none(), "{today:?} has no snapshot");
            today.index_bytes = then.index_bytes;
            today.snapshot_height = then.snapshot_height;
            ensure!(today.log_bytes.abs_diff(then.log_bytes) <= ELECTIONS_BYTES_MAX, "{today:?} was {then:?}");
            today.log_bytes = then.log_bytes;
            // A node scrubs at startup once its last scrub is a day old, so these depend on the fixture's age.
            let finished_ms = |storage: &StorageReply| storage.last_scrub.as_ref().map(|scrub| scrub.finished_ms);
            ensure!(finished_ms(&today) >= finished_ms(&then), "{today:?} has lost the scrub of {then:?}");
            today.last_scrub = then.last_scrub;
            today.scrubbing_bytes = then.scrubbing_bytes;
            ensure!(exchange["exact"] != true || today == then, "{today:?} was {then:?}");
            continue;
        }
        if let (Ok(NodeReply::Searched(mut today)), Ok(NodeReply::Searched(then))) = (shown(&reply), shown(&released)) {
            // The index now also lists the requests that inherit a pair, so a search may examine more.
            ensure!(today.examined >= then.examined, "{today:?} was {then:?}");
            today.examined = then.examined;
            ensure!(exchange["exact"] != true || today == then, "{today:?} was {then:?}");
            continue;
        }
        if let (Ok(NodeReply::Executed(mut today)), Ok(NodeReply::Executed(mut then))) =
            (shown(&reply), shown(&released))
        {
            // The fixtures' ledger time is in 2100, and the warning about that counts the days until then.
            for reply in [&mut today, &mut then] {
                reply.warnings.retain(|warning| !warning.starts_with("ledger time is "));
            }
            ensure!(exchange["exact"] != true || today == then, "{today:?} was {then:?}");
            continue;
        }
        let exact = exchange["exact"] == true;
        let compared = |frame: &[u8]| frame[..if exact { frame.len() } else { HEAD_BYTES + 4 }].to_vec();
        ensure!(compared(&reply) == compared(&released), "{:?} was {:?}", shown(&reply), shown(&released));
    }
    Ok(())
}

#[test]
fn todays_client_greets_a_released_node() -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    each_release(|release| {
        let welcome = bytes(&json_lines(&release.join("socket.jsonl"))?[0]["welcome"])?;
        let dir = tempfile::tempdir()?;
        let socket = dir.path().join("node.sock");
        let listener = UnixListener::bind(&socket)?;
        let node = std::thread::spawn(move || {
            let (mut client, _) = listener.accept()?;
            client.set_read_timeout(Some(PATIENCE))?;
            let hello = read_frame(&mut client)?;
            write_frame(&mut client, &welcome)?;
            anyhow::Ok((hello, client))
        });
        runtime.block_on(NodeConnection::connect(socket, PATIENCE))?;
        let (hello, _) = node.join().expect("the thread does not panic")?;
        // The software, and the daemon that is wanted: 0 is a node.
        assert_eq!(released_greeting::<(String, u32)>(&hello)?.1, 0);
        Ok(())
    })
}

/// Parses a socket handshake as strictly as 0.2.0 does, without today's types.
fn released_greeting<T: DeserializeOwned>(frame: &[u8]) -> Result<T> {
    let (content, checksum) = frame.split_last_chunk::<4>().context("a checksum")?;
    ensure!(*checksum == crc32fast::hash(content).to_le_bytes(), "the checksum is wrong");
    Ok(decode(content.strip_prefix(b"rbnk-api\0\x01").context("the magic and version 1")?, LIMIT_BYTES)?)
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

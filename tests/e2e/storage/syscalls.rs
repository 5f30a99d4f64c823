//! Votes and acknowledgements leave a node only after the fsync, as `strace` shows.
//!
//! The messages are found among the frames that a node writes to its relay socket. Frames are encrypted, so their
//! content comes from the nodes' trace logs. Before each such message, all earlier writes to the store must have been
//! synced.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

use raftbank_consensus::Message;
use raftbank_node::message::{Body, Envelope};
use raftbank_tests::cluster::{Cluster, Plan, TIMEOUT, name};
use raftbank_tests::load::{Fate, transfer, write};

#[derive(Debug, Default)]
struct Counts {
    votes: u32,
    vote_requests: u32,
    transfers: u32,
    acknowledgements: u32,
    syncs: u32,
}

#[tokio::test]
async fn votes_and_acknowledgements_leave_after_the_sync() {
    if Command::new("strace").arg("-V").output().is_err() {
        raftbank_os::skipped("strace is not installed");
        return;
    }
    let mut plan = Plan::new(3);
    // `strace` slows the nodes down, which must not cause elections.
    plan.timers = Some([100, 1_000, 2_000]);
    let calls =
        "trace=read,readv,recvfrom,recvmsg,write,writev,pwrite64,pwritev,pwritev2,sendto,sendmsg,fdatasync,fsync";
    plan.wrapper = ["strace", "-D", "-f", "-yy", "-xx", "-s", "2000000", "-e", calls, "-o", "NODE.strace"]
        .map(str::to_owned)
        .to_vec();
    plan.environment = vec![("RAFTBANKD_LOG__LEVEL".to_owned(), "trace".to_owned())];
    let mut cluster = match Cluster::start(plan).await {
        // The error quotes the nodes' logs.
        Err(error) if format!("{error:#}").contains("ptrace") => {
            return raftbank_os::skipped("strace may not trace here");
        }
        started => started.unwrap(),
    };
    for round in 0..2 {
        cluster.converged().await.unwrap();
        let leader = cluster.leader().await.unwrap();
        for number in 0..10 {
            let client = cluster.client((leader + number) % 3).await.unwrap();
            let request = transfer(&format!("trace-{round}-{number}"), "a0", "a1", 1).unwrap();
            let fate = write(&client, &request, TIMEOUT).await;
            assert!(matches!(fate, Fate::Acknowledged { .. }), "{fate:?}\n{}", cluster.logs());
        }
        if round == 0 {
            // A second election.
            cluster.kill_node(leader).unwrap();
            let others: Vec<usize> = (0..3).filter(|&node| node != leader).collect();
            cluster.leader_among(&others).await.unwrap();
            let aside = cluster.file(&format!("{}.strace", name(leader)));
            fs::rename(&aside, aside.with_extension("first")).unwrap();
            cluster.start_node(leader).unwrap();
        }
    }
    // A third one, without pre-votes: the leader hands over before it stops.
    cluster.converged().await.unwrap();
    let leader = cluster.leader().await.unwrap();
    for node in (0..3).map(|turn| (leader + turn) % 3) {
        cluster.stop_node(node).await.unwrap();
    }
    let mut all = Counts::default();
    let mut logged = MessagesByFrame::new();
    for node in 0..3 {
        collect_sent(&cluster.log(node), &mut logged);
    }
    for entry in fs::read_dir(cluster.file("")).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|kind| kind == "strace" || kind == "first") {
            let counts = check(&fs::read_to_string(&path).unwrap(), &logged);
            println!("{}: {counts:?}", path.display());
            all.votes += counts.votes;
            all.vote_requests += counts.vote_requests;
            all.transfers += counts.transfers;
            all.acknowledgements += counts.acknowledgements;
            all.syncs += counts.syncs;
        }
    }
    assert!(all.votes >= 2, "no votes were seen: {all:?}");
    assert!(all.vote_requests >= 2, "no votes were seen: {all:?}");
    assert!(all.transfers >= 1, "no leadership was handed over: {all:?}");
    assert!(all.acknowledgements >= 20, "hardly any acknowledgements were seen: {all:?}");
}

/// A successful system call. Positions are line numbers in the trace.
#[derive(Debug)]
struct Syscall {
    began: usize,
    ended: usize,
    effect: Effect,
}

#[derive(Debug)]
enum Effect {
    /// A write to a file of the store.
    Wrote(String),
    /// An fsync of a file of the store.
    Synced(String),
    Sent(Vec<u8>),
    Received(Vec<u8>),
}

/// Tracks what is durable at each position of one node's trace.
#[derive(Default)]
struct Durability {
    /// For each file of the store, where its last write ended.
    written: BTreeMap<String, usize>,
    /// Everything written up to this position is durable.
    durable: usize,
    /// For each log index, the entry's term and where it was first received.
    records: BTreeMap<u64, (u64, usize)>,
    /// For each term, where a vote was first requested, by a peer or by the node itself.
    requested: BTreeMap<u64, usize>,
    /// The terms in which the node has sent a vote or a vote request.
    voted: BTreeMap<u64, ()>,
    /// The highest acknowledged term and index.
    acknowledged: (u64, u64),
    counts: Counts,
}

/// Consensus messages, keyed by the authentication tag of their frame. A frame can carry several.
type MessagesByFrame = BTreeMap<Vec<u8>, Vec<Message>>;

/// Adds the messages that a node's log shows as sent.
fn collect_sent(log: &str, logged: &mut MessagesByFrame) {
    let hex = |text: &str| -> Vec<u8> {
        let digits = text.trim_matches('"').as_bytes().chunks(2);
        digits.map(|pair| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap()).collect()
    };
    let line = |line: &str| {
        let field = |name: &str| Some(hex(line.split(name).nth(1)?.split(' ').next()?));
        match Envelope::decode(&field(" content=")?).unwrap().body {
            Body::Consensus { message, .. } => Some((field(" frame=")?, message)),
            _ => None,
        }
    };
    for (frame, message) in log.lines().filter_map(line) {
        logged.entry(frame).or_default().push(message);
    }
}

/// Checks one node's trace. Panics if a vote or acknowledgement was sent before it was durable.
fn check(trace: &str, logged: &MessagesByFrame) -> Counts {
    let mut durability = Durability::default();
    let mut inward = Frames::default();
    let mut outward = Frames::default();
    for call in calls(trace) {
        match call.effect {
            Effect::Wrote(file) => {
                durability.written.insert(file, call.ended);
            }
            Effect::Synced(file) => {
                durability.counts.syncs += 1;
                // A write that ended during the fsync may not be covered by it.
                if let Some(&written) = durability.written.get(&file)
                    && written < call.began
                {
                    durability.durable = durability.durable.max(written);
                }
            }
            Effect::Received(bytes) => {
                for message in inward.take(&bytes, logged) {
                    durability.received(message, call.ended);
                }
            }
            Effect::Sent(bytes) => {
                for message in outward.take(&bytes, logged) {
                    durability.sent(message, call.began);
                }
            }
        }
    }
    durability.counts
}

impl Durability {
    fn received(&mut self, message: &Message, at: usize) {
        match message.kind() {
            "vote" | "transfer-vote" => _ = self.requested.entry(message.term()).or_insert(at),
            // The leader tells it to campaign in the next term, without pre-votes.
            "timeout-now" => _ = self.requested.entry(message.term() + 1).or_insert(at),
            _ => {}
        }
        for record in message.records() {
            let known = self.records.entry(record.index).or_insert((record.term, at));
            if known.0 != record.term {
                *known = (record.term, at);
            }
        }
    }

    fn sent(&mut self, message: &Message, at: usize) {
        let term = message.term();
        match message.kind() {
            // A pre-vote promises nothing. The term must become durable between it and the vote request.
            "pre-vote" => {
                self.requested.entry(term).or_insert(at);
            }
            kind @ ("vote" | "transfer-vote" | "vote-granted") => {
                match kind {
                    "vote" => self.counts.vote_requests += 1,
                    "transfer-vote" => self.counts.transfers += 1,
                    _ => self.counts.votes += 1,
                }
                let requested = self.requested.get(&term).copied();
                let is_first = self.voted.insert(term, ()).is_none();
                let requested = requested.unwrap_or_else(|| panic!("a {kind} in term {term} that nobody asked for"));
                assert!(
                    !is_first || self.durable > requested,
                    "line {at}: a {kind} in term {term} left before its sync"
                );
            }
            "append-reply" => {
                let Some(index) = message.acknowledged().filter(|&index| index > 0) else { return };
                if (term, index) > self.acknowledged
                    && let Some(&(_, received)) = self.records.get(&index)
                {
                    assert!(self.durable > received, "line {at}: record {index} was acknowledged before its sync");
                    self.counts.acknowledgements += 1;
                }
                self.acknowledged = self.acknowledged.max((term, index));
            }
            _ => {}
        }
    }
}

/// The frames of one direction of the connection to the relay.
#[derive(Default)]
struct Frames {
    bytes: Vec<u8>,
}

impl Frames {
    /// Appends bytes, and returns the consensus messages of the frames that they complete.
    fn take<'a>(&mut self, bytes: &[u8], logged: &'a MessagesByFrame) -> Vec<&'a Message> {
        self.bytes.extend(bytes);
        let mut messages = Vec::new();
        while let Some((length, rest)) = self.bytes.split_first_chunk::<4>() {
            let length = u32::from_be_bytes(*length) as usize;
            if rest.len() < length {
                break;
            }
            let frame = rest[..length].to_vec();
            self.bytes.drain(..4 + length);
            // Unknown frames are handshakes, relay control frames and messages other than consensus.
            let end = frame.len().saturating_sub(16);
            messages.extend(logged.get(&frame[end..]).into_iter().flatten());
        }
        messages
    }
}

/// The calls of a trace, in order of completion. When threads interleave, strace splits a call over two lines.
fn calls(trace: &str) -> Vec<Syscall> {
    let mut begun: BTreeMap<&str, (usize, &str)> = BTreeMap::new();
    let mut calls = Vec::new();
    for (line, text) in trace.lines().enumerate() {
        let Some((thread, text)) = text.split_once(' ') else { continue };
        let text = text.trim_start();
        let (began, text) = if let Some(start) = text.strip_suffix("<unfinished ...>") {
            begun.insert(thread, (line, start.trim_end()));
            continue;
        } else if let Some((_, end)) = text.strip_prefix("<... ").and_then(|text| text.split_once(" resumed>")) {
            let Some((began, start)) = begun.remove(thread) else { continue };
            (began, format!("{start}{end}"))
        } else {
            (line, text.to_owned())
        };
        if let Some(effect) = parse(&text) {
            calls.push(Syscall { began, ended: line, effect });
        }
    }
    calls
}

/// Parses `name(fd<target>, arguments) = result`. `None` for failed and irrelevant calls.
fn parse(text: &str) -> Option<Effect> {
    let (call, result) = text.rsplit_once(" = ")?;
    let result: usize = result.split_whitespace().next()?.parse().ok()?;
    let (name, arguments) = call.split_once('(')?;
    let arguments = arguments.trim_start_matches(|letter: char| letter.is_ascii_digit()).strip_prefix('<')?;
    let end = arguments.find(">,").or_else(|| arguments.find(">)"))?;
    let (target, arguments) = arguments.split_at(end);
    if target.starts_with("TCP") {
        let mut bytes = unquote(arguments);
        bytes.truncate(result);
        return match name {
            "read" | "readv" | "recvfrom" | "recvmsg" => Some(Effect::Received(bytes)),
            "write" | "writev" | "sendto" | "sendmsg" => Some(Effect::Sent(bytes)),
            _ => None,
        };
    }
    let path = String::from_utf8(unhex(target)).ok().filter(|path| path.contains(".data/"))?;
    match name {
        "fdatasync" | "fsync" => Some(Effect::Synced(path)),
        "write" | "writev" | "pwrite64" | "pwritev" | "pwritev2" => Some(Effect::Wrote(path)),
        _ => None,
    }
}

/// The concatenation of all quoted strings.
fn unquote(arguments: &str) -> Vec<u8> {
    arguments.split('"').skip(1).step_by(2).flat_map(unhex).collect()
}

/// `\x61\x62` is `ab`.
fn unhex(text: &str) -> Vec<u8> {
    text.split("\\x").skip(1).map(|digits| u8::from_str_radix(&digits[..2], 16).unwrap()).collect()
}

#[test]
fn missing_or_early_fsync_is_detected() {
    let quote = |bytes: &[u8]| bytes.iter().map(|byte| format!("\\x{byte:02x}")).collect::<String>();
    let file = quote(b"/tmp/x/n1.data/sled/db");
    let sync = format!("7 fdatasync(5<{file}>) = 0");
    let write = format!("7 pwrite64(5<{file}>, \"\\x61\", 1, 0) = 1");
    let begun = format!("8 fdatasync(5<{file}> <unfinished ...>");
    let ended = "8 <... fdatasync resumed>) = 0".to_owned();
    let durable = |lines: &[&String]| {
        let text: Vec<&str> = lines.iter().map(|line| line.as_str()).collect();
        let mut written = None;
        let mut durable = None;
        for call in calls(&text.join("\n")) {
            match call.effect {
                Effect::Wrote(_) => written = Some(call.ended),
                Effect::Synced(_) if written.is_some_and(|written| written < call.began) => durable = written,
                _ => {}
            }
        }
        durable
    };
    assert_eq!(durable(&[&write, &sync]), Some(0));
    assert_eq!(durable(&[&write]), None);
    assert_eq!(durable(&[&sync, &write]), None);
    assert_eq!(durable(&[&begun, &write, &ended]), None, "the sync had begun before");
    assert_eq!(durable(&[&write, &begun, &ended]), Some(0));
    let sent = "9 sendto(3<TCP:[127.0.0.1:1->127.0.0.1:2]>, \"\\x61\\x62\\x63\", 3, 0, NULL, 0) = 2";
    let call = calls(sent).pop().unwrap();
    assert!(matches!(call.effect, Effect::Sent(bytes) if bytes == b"ab"), "a partial write sends only its prefix");
}

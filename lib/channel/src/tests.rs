#![allow(clippy::unwrap_used)]

use proptest::prelude::*;

use super::replay_window::WINDOW;
use super::session::{CHUNK_BYTES, CHUNKS_MAX};
use super::*;

const BACKOFF_MS: u64 = 250;

/// A private key and its public key.
fn key(seed: u8) -> ([u8; 32], [u8; 32]) {
    ([seed; 32], public(&[seed; 32]))
}

fn channels(id: u16, cluster: u8, keys: &[u8], seed: u8) -> Channels {
    let keys = keys.iter().map(|seed| key(*seed).0).collect();
    Channels::new(Identity { cluster: [cluster; 32], id, keys }, [seed; 32], BACKOFF_MS)
}

/// Two nodes that know each other.
fn pair() -> [Channels; 2] {
    let mut pair = [channels(1, 9, &[1], 11), channels(2, 9, &[2], 12)];
    pair[0].set_peers([(2, key(2).1)], 0);
    pair[1].set_peers([(1, key(1).1)], 0);
    pair
}

/// Delivers frames in both directions until none are left, and returns the payloads that each side received.
fn deliver(pair: &mut [Channels; 2], mut wire: Vec<(usize, Vec<u8>)>, now_ms: u64) -> [Vec<Vec<u8>>; 2] {
    let mut payload = [Vec::new(), Vec::new()];
    while let Some((to, frame)) = wire.pop() {
        let arrival = pair[to].open(if to == 0 { 2 } else { 1 }, &frame, now_ms).unwrap();
        payload[to].extend(arrival.payload);
        wire.extend(arrival.reply.map(|reply| (1 - to, reply)));
    }
    payload
}

/// Two nodes with a session that both may use.
fn connected() -> [Channels; 2] {
    let mut pair = pair();
    let initiations = pair[0].tick(0).into_iter().map(|(_, frame)| (1, frame)).collect();
    deliver(&mut pair, initiations, 0);
    assert!(pair[0].is_open(2), "the responder waits for the first data frame");
    assert!(!pair[1].is_open(1), "the responder waits for the first data frame");
    let hello = pair[0].seal(2, b"hello").unwrap();
    assert_eq!(pair[1].open(1, &hello, 0).unwrap().payload.unwrap(), b"hello");
    assert!(pair[1].is_open(1));
    pair
}

#[test]
fn payloads_of_any_length_round_trip() {
    let [mut one, mut two] = connected();
    for length in [0, 1, CHUNK_BYTES - 1, CHUNK_BYTES, CHUNK_BYTES + 1, 3 * CHUNK_BYTES, 5_000_000] {
        let content = vec![7; length];
        let frame = one.seal(2, &content).unwrap();
        assert!(!frame.windows(8).any(|part| part == [7; 8]));
        assert_eq!(two.open(1, &frame, 0).unwrap().payload, Some(content.clone()));
        let frame = two.seal(1, &content).unwrap();
        assert_eq!(one.open(2, &frame, 0).unwrap().payload, Some(content));
    }
}

#[test]
fn copies_of_one_memory_share_no_nonce_or_ephemeral_key_after_a_restart() {
    let initiations = [1, 2].map(|seed| {
        let mut pair = connected();
        pair[0].restart([seed; 32], 10);
        assert_eq!(pair[0].seal(2, b"under an old counter"), None);
        let (_, initiation) = pair[0].tick(10).remove(0);
        deliver(&mut pair, vec![(1, initiation.clone())], 10);
        let frame = pair[0].seal(2, b"again").unwrap();
        assert_eq!(pair[1].open(1, &frame, 10).unwrap().payload.unwrap(), b"again");
        initiation
    });
    assert_ne!(initiations[0][HEAD_BYTES..][..32], initiations[1][HEAD_BYTES..][..32]);
}

#[test]
fn copies_of_one_memory_share_no_nonce_in_a_handshake_that_was_under_way() {
    let frames = [1, 2].map(|seed| {
        let mut pair = pair();
        let (_, initiation) = pair[0].tick(0).remove(0);
        pair[0].reseed([seed; 32]);
        deliver(&mut pair, vec![(1, initiation)], 0);
        pair[1].reseed([seed + 2; 32]);
        let hello = pair[0].seal(2, b"hello").unwrap();
        assert_eq!(pair[1].open(1, &hello, 0).unwrap().payload.unwrap(), b"hello");
        [hello, pair[1].seal(1, b"hello").unwrap()]
    });
    assert!(frames[0][0] != frames[1][0]);
    assert!(frames[0][1] != frames[1][1]);
}

#[test]
fn constant_reseeding_loses_no_frame_and_causes_few_handshakes() {
    let mut pair = connected();
    let mut wire: Vec<(usize, Vec<u8>)> = Vec::new();
    let mut handshakes = 0;
    let mut received = 0;
    for step in 0..200 {
        let now_ms = 50 * u64::from(step);
        for (to, frame) in std::mem::take(&mut wire) {
            let arrival = pair[to].open(2 - to as u16, &frame, now_ms).unwrap();
            received += usize::from(arrival.payload.is_some());
            handshakes += usize::from(arrival.reply.is_some());
            wire.extend(arrival.reply.map(|reply| (1 - to, reply)));
        }
        for (at, node) in pair.iter_mut().enumerate() {
            node.reseed(std::array::from_fn(|byte| if byte == 0 { at as u8 } else { step }));
            wire.extend(node.tick(now_ms).into_iter().map(|(_, frame)| (1 - at, frame)));
            wire.push((1 - at, node.seal(2 - at as u16, b"heartbeat").unwrap()));
        }
    }
    assert_eq!(received, 2 * 199);
    assert!((4..=10).contains(&handshakes), "{handshakes}");
}

#[test]
fn oversized_payload_is_dropped_and_the_session_continues() {
    let [mut one, mut two] = connected();
    assert_eq!(one.seal(2, &vec![7; CHUNKS_MAX * CHUNK_BYTES]), None);
    let frame = one.seal(2, b"next").unwrap();
    assert_eq!(two.open(1, &frame, 0).unwrap().payload, Some(b"next".to_vec()));
}

#[test]
fn corrupt_frames_yield_no_payload() {
    for (length, step) in [(0, 1), (40, 1), (CHUNK_BYTES, 997), (CHUNK_BYTES + 3, 997)] {
        let [mut one, mut two] = connected();
        let frame = one.seal(2, &vec![7; length]).unwrap();
        for at in (0..frame.len()).step_by(step).chain(frame.len().saturating_sub(40)..frame.len()) {
            for bit in 0..8 {
                let mut corrupted = frame.clone();
                corrupted[at] ^= 1 << bit;
                let payload = two.open(1, &corrupted, 0).map(|arrival| (arrival.payload, arrival.is_new));
                assert!(matches!(payload, Err(Damaged) | Ok((None, false))), "byte {at}, bit {bit}");
            }
            assert!(!matches!(two.open(1, &frame[..at], 0), Ok(Arrival { payload: Some(_), .. })), "cut at {at}");
        }
        // The frame has not been received yet.
        assert!(two.open(1, &frame, 0).unwrap().payload.is_some());
    }
    let [mut one, mut two] = pair();
    let (_, initiation) = one.tick(0).remove(0);
    for at in 0..initiation.len() {
        two.tick(0);
        let mut corrupted = initiation.clone();
        corrupted[at] ^= 1;
        assert_eq!(two.open(1, &corrupted, 0).unwrap_or_default(), Arrival::default(), "byte {at}");
    }
}

#[test]
fn each_frame_is_accepted_once_in_any_order() {
    let [mut one, mut two] = connected();
    let frames: Vec<Vec<u8>> = (0..200_u8).map(|number| one.seal(2, &[number]).unwrap()).collect();
    let mut order: Vec<usize> = (0..200).map(|at| at * 77 % 200).collect();
    order.extend(0..200);
    let payload: Vec<u8> =
        order.iter().filter_map(|at| two.open(1, &frames[*at], 0).unwrap().payload).map(|payload| payload[0]).collect();
    assert_eq!(payload.len(), 200);
    // A frame older than the replay window is indistinguishable from a replay.
    let late = one.seal(2, b"late").unwrap();
    for _ in 0..WINDOW {
        let frame = one.seal(2, b"").unwrap();
        two.open(1, &frame, 0).unwrap();
    }
    assert_eq!(two.open(1, &late, 0).unwrap().payload, None);
}

#[test]
fn handshake_needs_matching_key_cluster_and_number() {
    let other_key = |pair: &mut [Channels; 2]| pair[0] = channels(1, 9, &[3], 11);
    let other_cluster = |pair: &mut [Channels; 2]| pair[0] = channels(1, 8, &[1], 11);
    let other_number = |pair: &mut [Channels; 2]| pair[0] = channels(3, 9, &[1], 11);
    for change in [other_key, other_cluster, other_number] {
        let mut pair = pair();
        change(&mut pair);
        pair[0].set_peers([(2, key(2).1)], 0);
        let initiation = pair[0].tick(BACKOFF_MS).remove(0).1;
        assert_eq!(pair[1].open(1, &initiation, 0), Err(UnknownKey));
        let initiation = pair[1].tick(BACKOFF_MS).remove(0).1;
        assert_eq!(pair[0].open(2, &initiation, 0), Err(UnknownKey));
    }
    let mut pair = pair();
    assert_eq!(pair[0].open(7, b"who", 0), Err(UnknownKey));
    assert_eq!(pair[0].seal(7, b"who"), None);
}

#[test]
fn peer_that_knows_the_old_key_can_connect() {
    let mut pair = pair();
    // The second node has a new key and keeps its old one, which the first node knows.
    pair[1] = channels(2, 9, &[5, 2], 12);
    pair[1].set_peers([(1, key(1).1)], 0);
    let initiations = pair[0].tick(0).into_iter().map(|(_, frame)| (1, frame)).collect();
    deliver(&mut pair, initiations, 0);
    assert!(pair[0].is_open(2));
    // Learning the new key requires a new session.
    pair[0].set_peers([(2, key(5).1)], 0);
    assert!(!pair[0].is_open(2));
    let initiations = pair[0].tick(0).into_iter().map(|(_, frame)| (1, frame)).collect();
    deliver(&mut pair, initiations, 0);
    assert!(pair[0].is_open(2));
}

#[test]
fn peer_that_tries_all_its_keys_is_not_reported_as_corrupt() {
    let [_, mut two] = pair();
    let mut one = channels(1, 9, &[3, 4, 5, 6, 7, 8, 9, 1], 11);
    one.set_peers([(2, key(2).1)], 0);
    // The responses are lost, so it goes through its keys twice. Two relays deliver each initiation.
    for round in 0..16 {
        let now_ms = round * BACKOFF_MS_MAX;
        let initiation = one.tick(now_ms).remove(0).1;
        two.tick(now_ms);
        for _ in 0..2 {
            assert_eq!(two.open(1, &initiation, now_ms).err(), (round % 8 < 7).then_some(UnknownKey), "{round}");
        }
    }
}

#[test]
fn link_that_corrupts_every_handshake_is_reported() {
    let [mut one, mut two] = pair();
    for round in 0..10 {
        let now_ms = round * BACKOFF_MS_MAX;
        let mut initiation = one.tick(now_ms).remove(0).1;
        two.tick(now_ms);
        assert_eq!(two.open(1, &initiation[..40], now_ms), Err(Damaged), "no key explains a truncation");
        initiation[20] ^= 1;
        assert_eq!(two.open(1, &initiation, now_ms), Err(if round < 8 { UnknownKey } else { Damaged }));
    }
}

#[test]
fn replayed_initiation_evicts_no_session() {
    let mut pair = pair();
    let initiation = pair[0].tick(0).remove(0).1;
    deliver(&mut pair, vec![(1, initiation.clone())], 0);
    let hello = pair[0].seal(2, b"hello").unwrap();
    pair[1].open(1, &hello, 0).unwrap();
    for now_ms in 0..1_000 {
        let (_, other) = recorded_initiation(now_ms);
        let _ = pair[1].open(1, &other, now_ms);
        assert_eq!(pair[1].open(1, &initiation, now_ms).unwrap(), Arrival::default());
        pair[1].tick(now_ms);
    }
    let frame = pair[0].seal(2, b"still here").unwrap();
    assert_eq!(pair[1].open(1, &frame, 0).unwrap().payload.unwrap(), b"still here");
}

/// A recorded initiation from an earlier process of the first node.
fn recorded_initiation(number: u64) -> (u16, Vec<u8>) {
    let mut earlier = channels(1, 9, &[1], u8::try_from(number % 200).unwrap());
    earlier.set_peers([(2, key(2).1)], 0);
    earlier.tick(0).remove(0)
}

#[test]
fn restarted_peer_reconnects_with_one_handshake() {
    let mut pair = connected();
    for restarted in [0, 1] {
        let id = restarted as u16 + 1;
        pair[restarted] = channels(id, 9, &[id as u8], 70 + id as u8);
        let peer = 3 - id;
        let now_ms = 10_000 * u64::from(id);
        pair[restarted].set_peers([(peer, key(peer as u8).1)], now_ms);
        pair[1 - restarted].wake(id, now_ms);
        let initiations: Vec<_> = [0, 1]
            .into_iter()
            .flat_map(|from| pair[from].tick(now_ms).into_iter().map(move |(_, f)| (1 - from, f)))
            .collect();
        assert_eq!(initiations.len(), 1, "only one side initiates");
        deliver(&mut pair, initiations, now_ms);
        for from in [0, 1] {
            let frame = pair[from].seal(2 - from as u16, b"well?").unwrap();
            assert_eq!(pair[1 - from].open(from as u16 + 1, &frame, now_ms).unwrap().payload.unwrap(), b"well?");
        }
    }
}

/// A network that drops, delays, duplicates and reorders frames. Each payload arrives at most once.
fn bad_network(loss: u32, delay_ms: u64, seed: u64) -> (usize, usize) {
    let mut pair = pair();
    let mut random = ChaCha20Rng::seed_from_u64(seed);
    let mut wire: Vec<(u64, usize, Vec<u8>)> = Vec::new();
    let mut sent = 0_usize;
    let mut received = std::collections::BTreeSet::new();
    for now_ms in (0..120_000).step_by(10) {
        let mut new = Vec::new();
        for from in [0, 1] {
            new.extend(pair[from].tick(now_ms).into_iter().map(|(_, frame)| (1 - from, frame)));
            if now_ms % 100 == 0 {
                sent += 1;
                let content = [from as u64, now_ms].map(u64::to_be_bytes).concat();
                new.extend(pair[from].seal(2 - from as u16, &content).map(|frame| (1 - from, frame)));
            }
        }
        let due: Vec<_> = wire.extract_if(.., |(at, ..)| *at <= now_ms).collect();
        for (_, to, frame) in due {
            let arrival = pair[to].open(2 - to as u16, &frame, now_ms).unwrap();
            new.extend(arrival.reply.map(|reply| (1 - to, reply)));
            if let Some(payload) = arrival.payload {
                assert!(received.insert(payload), "twice");
            }
        }
        for (to, frame) in new {
            for _ in 0..1 + random.next_u32() % 2 {
                if random.next_u32() % 100 >= loss {
                    wire.push((now_ms + 10 + random.next_u64() % (delay_ms + 1), to, frame.clone()));
                }
            }
        }
    }
    (received.len(), sent)
}

#[test]
fn unreliable_network_loses_only_dropped_frames() {
    for (loss, delay_ms) in [(0, 0), (30, 0), (0, 5_000), (30, 5_000)] {
        for seed in 0..4 {
            let (received, sent) = bad_network(loss, delay_ms, seed);
            // Half of the frames are sent twice, so 21% are lost entirely.
            let least = if loss == 0 { 80 } else { 60 };
            assert!(received * 100 >= sent * least, "{loss} % lost, up to {delay_ms} ms: {received} of {sent}");
        }
    }
}

proptest! {
    #[test]
    fn random_frames_are_ignored(kind in 0_u8..5, noise in proptest::collection::vec(any::<u8>(), 0..200)) {
        let [_, mut two] = connected();
        let frame = [&[kind][..], &noise].concat();
        prop_assert!(two.open(1, &frame, 0).unwrap_or_default() == Arrival::default());
    }
}

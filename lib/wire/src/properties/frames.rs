//! Frames that arrive in arbitrary pieces, handshakes, and control frames.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use proptest::collection::vec;
use proptest::prelude::*;
use raftbank_api::Daemon;
use raftbank_codec::hostile::{assert_notices_damage, assert_one_spelling};
use tokio::io::{AsyncRead, ReadBuf};

use crate::frame::{Frame, FrameError, ReadTimeouts, read_frame, read_tagged};
use crate::fuzzing::{respell_client_hello, respell_control, respell_server_hello};
use crate::hello::{ClientHello, ServerHello, spell};

const TIMEOUTS: ReadTimeouts = ReadTimeouts { idle: None, frame: Duration::from_secs(3_600) };

/// A socket that yields its bytes in reads of these sizes, cyclically, and then EOF.
struct Pieces<'a> {
    left: &'a [u8],
    sizes: Vec<usize>,
    turn: usize,
}

impl AsyncRead for Pieces<'_> {
    fn poll_read(mut self: Pin<&mut Self>, _: &mut Context<'_>, out: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let size = self.sizes[self.turn % self.sizes.len()].min(out.remaining()).min(self.left.len());
        self.turn += 1;
        let (now, later) = self.left.split_at(size);
        out.put_slice(now);
        self.left = later;
        Poll::Ready(Ok(()))
    }
}

fn run<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(work)
}

proptest! {
    #[test]
    fn frames_round_trip_under_any_fragmentation(
        bodies in vec((any::<u16>(), vec(any::<u8>(), 0..300)), 0..5),
        sizes in vec(1_usize..40, 1..6),
        cut in any::<prop::sample::Index>(),
    ) {
        let bytes: Vec<u8> =
            bodies.iter().flat_map(|(tag, body)| Frame::tagged(*tag, body.clone()).into_bytes()).collect();
        run(async {
            let mut whole = Pieces { left: &bytes, sizes: sizes.clone(), turn: 0 };
            for (tag, body) in &bodies {
                let read = read_tagged(&mut whole, 302, TIMEOUTS).await.unwrap();
                assert_eq!(read, (*tag, body.clone()));
            }
            let end = read_tagged(&mut whole, 302, TIMEOUTS).await.unwrap_err();
            assert!(matches!(end, FrameError::Closed), "{end}");
            if !bytes.is_empty() {
                // A truncated stream yields all complete frames, then the right kind of EOF.
                let mut part = Pieces { left: &bytes[..cut.index(bytes.len())], sizes, turn: 0 };
                let mut left = part.left.len();
                loop {
                    match read_tagged(&mut part, 302, TIMEOUTS).await {
                        Ok((_, body)) => left -= 6 + body.len(),
                        Err(FrameError::Closed) => break assert_eq!(left, 0),
                        Err(FrameError::Truncated) => break assert_ne!(left, 0),
                        Err(other) => panic!("{other}"),
                    }
                }
            }
        });
    }

    #[test]
    fn arbitrary_bytes_parse_up_to_the_first_invalid_frame(
        bytes in vec(prop_oneof![3 => Just(0_u8), 1 => any::<u8>()], 0..200),
        sizes in vec(1_usize..40, 1..6),
    ) {
        run(async {
            let mut socket = Pieces { left: &bytes, sizes: sizes.clone(), turn: 0 };
            let mut again = Vec::new();
            while let Ok(body) = read_frame(&mut socket, 64, TIMEOUTS).await {
                assert!(body.len() <= 64);
                again.extend(Frame::plain(body).into_bytes());
            }
            assert_eq!(again, bytes[..again.len()], "the frames are a prefix of the input");
        });
    }

    #[test]
    fn control_frames_are_canonical(payload in vec(0_u8..6, 0..4)) {
        assert_one_spelling(&payload, respell_control);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn hellos_round_trip_and_corruption_is_rejected(
        code in "\\PC{0,8}",
        message in "\\PC{0,8}",
        software in "\\PC{0,8}",
        in_flight_max in any::<u32>(),
        patience_ms in any::<u32>(),
    ) {
        let welcome = ServerHello::Welcome { software: software.clone(), cluster: None, knows_leader: true, in_flight_max, patience_ms };
        for answer in [welcome, ServerHello::Refuse { code, message }] {
            assert_notices_damage(&spell(&answer), respell_server_hello);
        }
        assert_notices_damage(&spell(&ClientHello { daemon: Daemon::Node }), respell_client_hello);
    }

    #[test]
    fn noise_after_the_magic_is_rejected_or_canonical(
        noise in vec(prop_oneof![3 => Just(0_u8), 1 => 0_u8..4, 1 => any::<u8>()], 0..120),
    ) {
        for magic in [[&b"rbnk-api"[..], &crate::PROTOCOL_VERSION.to_be_bytes()].concat(), Vec::new()] {
            let mut bytes = [&magic[..], &noise].concat();
            bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
            for respell in [respell_client_hello, respell_server_hello] {
                assert_one_spelling(&bytes, respell);
            }
        }
    }
}

//! Frames from a socket: re-encoding what was read gives the input, up to the first invalid frame.
#![no_main]

use std::sync::LazyLock;
use std::time::Duration;

use libfuzzer_sys::fuzz_target;
use raftbank_wire::frame::{Frame, FrameError, ReadTimeouts, next_frame, next_tagged};
use tokio::io::BufReader;
use tokio::runtime::{Builder, Runtime};

static RUNTIME: LazyLock<Runtime> =
    LazyLock::new(|| Builder::new_current_thread().enable_time().build().expect("a runtime without I/O"));

const MAX: u32 = 1 << 16;
const TIMEOUTS: ReadTimeouts = ReadTimeouts { idle: None, frame: Duration::from_secs(3_600) };

fuzz_target!(|bytes: &[u8]| {
    for tagged in [false, true] {
        // Some frames fit into the buffer, others do not.
        let mut socket = BufReader::with_capacity(64, bytes);
        let mut read = Vec::new();
        let end = RUNTIME.block_on(async {
            loop {
                let frame = if tagged {
                    next_tagged(&mut socket, MAX, TIMEOUTS).await.map(|(tag, body)| Frame::tagged(tag, body))
                } else {
                    next_frame(&mut socket, MAX, TIMEOUTS).await.map(Frame::plain)
                };
                match frame {
                    Ok(frame) => read.extend(frame.into_bytes()),
                    Err(end) => break end,
                }
            }
        });
        assert!(bytes.starts_with(&read));
        assert_eq!(matches!(end, FrameError::Closed), read.len() == bytes.len(), "{end}");
    }
});

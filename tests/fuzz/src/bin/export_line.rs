//! One line of an export: it is refused or canonical, and reading it stays within the fuzzer's memory limit. The first
//! two bytes select a part of the line to repeat, because mutation alone never reaches megabytes.
#![no_main]

use libfuzzer_sys::fuzz_target;
use raftbank_proofs::{block_json, format3, parse_block};

fuzz_target!(|input: &[u8]| {
    let [start, length, line @ ..] = input else { return };
    let Ok(line) = std::str::from_utf8(line) else { return };
    check(line);
    let start = line.len() * usize::from(*start) / 256;
    // Rarely, because such a line is slow to read.
    if *length >= 240
        && line.len().is_multiple_of(16)
        && let Some(part) = line.get(start..=start + usize::from(length % 16))
    {
        check(&[&line[..start], &part.repeat((3 << 20) / part.len()), &line[start..]].concat());
    }
});

fn check(line: &str) {
    if let Ok(block) = parse_block(line) {
        assert_eq!(block_json(&block).to_string(), line);
    }
    let _ = format3::parse_block(line);
}

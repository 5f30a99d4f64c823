//! Stored files and rows: input is refused or round-trips. Checksums are fixed up, or the parsers would never be
//! reached.
#![no_main]

use libfuzzer_sys::fuzz_target;
use raftbank_codec::hostile::assert_one_spelling;
use raftbank_store::fuzzing::{reencode_meta, reencode_row, reencode_watermark, row_with_checksum, with_checksum};

fuzz_target!(|bytes: &[u8]| {
    let mut file = bytes.to_vec();
    with_checksum(&mut file);
    assert_one_spelling(&file, reencode_watermark);
    assert_one_spelling(&file, reencode_meta);
    for key in [b"o", b"h", b"m"] {
        assert_one_spelling(&row_with_checksum(key, bytes), |value| reencode_row(key, value));
    }
});

//! The id hash and the filter's bits are stored. If an update of their crates changed either, old ids would look new, so
//! such an update must raise the segments' version.

use sbbf_rs_safe::Filter;

use crate::keys;

#[test]
fn id_hash_and_the_filter_bits_do_not_change() {
    let hashes = [1, 8, 16, 36, 64].map(|length| keys::hash(0x0123_4567_89ab_cdef, &vec![b'x'; length]));
    let mut filter = Filter::new(20, 1_000);
    for number in 0..1_000 {
        _ = filter.insert_hash(keys::hash(7, format!("id-{number}").as_bytes()));
    }
    let stored = (filter.as_bytes().len(), crc32fast::hash(filter.as_bytes()));
    let expected = [
        0xe554_abe1_4d04_80a4,
        0xdaa8_87c4_ff78_c7ac,
        0xfa04_f8e9_440a_cca7,
        0xb86a_f20a_cff6_7900,
        0xa8c2_2eae_08d4_62d5,
    ];
    assert_eq!(hashes, expected);
    assert_eq!(hashes.map(keys::bucket_of), [7_700, 7_247, 3_732, 172, 2_784]);
    assert_eq!(stored, (2_528, 3_607_672_319));
}

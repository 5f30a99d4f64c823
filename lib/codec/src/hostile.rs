//! Helpers for testing decoders: corrupted inputs, and the rule that each value has exactly one encoding.
//!
//! `respell` decodes bytes and encodes the result again, or returns `None` if the decoder rejects them. A decoder is
//! canonical if every input that it accepts is encoded back to the same bytes.

/// Whether tests run in their long form: `RAFTBANK_LONG=1`, as in `.ci/extended long`.
pub fn is_long() -> bool {
    std::env::var("RAFTBANK_LONG").is_ok_and(|value| value == "1")
}

/// The number of cases for a slow property test: `long` in the long form, otherwise an eighth of it.
pub fn cases(long: u32) -> u32 {
    if is_long() { long } else { long / 8 }
}

/// One value of each variant of the enum `T`, with every field zero or empty, so that a test needs no list of them.
pub fn each_variant<T: serde::de::DeserializeOwned>() -> Vec<T> {
    const FIELD_BYTES_MAX: usize = 512;
    let variant = |index: u32| {
        (0..FIELD_BYTES_MAX).find_map(|zeros| {
            let bytes = [crate::encode(&index), vec![0; zeros]].concat();
            crate::decode(&bytes, bytes.len() as u64).ok()
        })
    };
    (0..).map_while(variant).collect()
}

/// Corruptions of `good`: every truncation, one or eight appended bytes, and every single bit flip.
pub fn damaged(good: &[u8]) -> impl Iterator<Item = Vec<u8>> + '_ {
    let cut = (0..good.len()).map(move |length| good[..length].to_vec());
    let longer = [&[0][..], &[1], &[0xff], &[0; 8], &[0xff; 8]].into_iter().map(move |tail| [good, tail].concat());
    let flipped = (0..good.len() * 8).map(move |bit| {
        let mut bytes = good.to_vec();
        bytes[bit / 8] ^= 1 << (bit % 8);
        bytes
    });
    cut.chain(longer).chain(flipped)
}

/// Asserts that `bytes` are rejected or canonical. Returns true if they were accepted.
///
/// # Panics
/// If they are accepted but not canonical.
pub fn assert_one_spelling(bytes: &[u8], respell: impl Fn(&[u8]) -> Option<Vec<u8>>) -> bool {
    let Some(again) = respell(bytes) else { return false };
    assert_eq!(hex::encode(&again), hex::encode(bytes), "the accepted bytes (right) are not canonical (left)");
    true
}

/// Asserts that `good` is accepted, and that each corruption of it is rejected or is another canonical encoding.
///
/// # Panics
/// If the assertion fails.
pub fn assert_survives_damage(good: &[u8], respell: impl Fn(&[u8]) -> Option<Vec<u8>>) {
    assert!(assert_one_spelling(good, &respell), "refused: {}", hex::encode(good));
    for bytes in damaged(good) {
        assert_one_spelling(&bytes, &respell);
    }
}

/// [`assert_survives_damage`] for bytes with a checksum: every corruption must be rejected.
///
/// # Panics
/// If one is accepted.
pub fn assert_notices_damage(good: &[u8], respell: impl Fn(&[u8]) -> Option<Vec<u8>>) {
    assert!(assert_one_spelling(good, &respell), "refused: {}", hex::encode(good));
    for bytes in damaged(good) {
        assert!(
            respell(&bytes).is_none(),
            "corruption accepted: {}\ninstead of {}",
            hex::encode(&bytes),
            hex::encode(good)
        );
    }
}

#[cfg(test)]
mod tests {
    use super::{assert_notices_damage, assert_survives_damage, damaged};

    #[test]
    fn one_byte_has_fourteen_corruptions() {
        let all: Vec<Vec<u8>> = damaged(&[0]).collect();
        assert_eq!(all.len(), 1 + 5 + 8);
        assert!(!all.contains(&vec![0]));
    }

    #[test]
    fn identity_decoder_is_canonical() {
        assert_survives_damage(&[7], |bytes| (bytes.len() == 1).then(|| bytes.to_vec()));
    }

    #[test]
    #[should_panic(expected = "are not canonical")]
    fn second_encoding_is_detected() {
        // Everything but zero is "true".
        assert_survives_damage(&[1], |bytes| match bytes {
            [byte] => Some(vec![u8::from(*byte != 0)]),
            _ => None,
        });
    }

    #[test]
    #[should_panic(expected = "corruption accepted")]
    fn missing_checksum_is_detected() {
        assert_notices_damage(&[1], |bytes| (bytes.len() == 1).then(|| bytes.to_vec()));
    }
}

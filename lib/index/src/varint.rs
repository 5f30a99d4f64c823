//! LEB128 for the 128-bit amounts in rows.

#[inline]
pub fn put(out: &mut Vec<u8>, mut value: u128) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Zigzag, so that small negative amounts are short too.
#[inline]
pub fn put_signed(out: &mut Vec<u8>, value: i128) {
    put(out, ((value << 1) ^ (value >> 127)) as u128);
}

#[inline]
pub fn take<T: TryFrom<u128>>(input: &mut &[u8]) -> Option<T> {
    // A summary decodes millions of numbers, and nearly all are short.
    let mut value = 0_u64;
    for (at, byte) in input.iter().enumerate().take(8) {
        value |= u64::from(byte & 0x7f) << (7 * at);
        if *byte < 0x80 {
            *input = &input[at + 1..];
            return T::try_from(value.into()).ok();
        }
    }
    take_long(input)
}

#[cold]
fn take_long<T: TryFrom<u128>>(input: &mut &[u8]) -> Option<T> {
    let mut value = 0_u128;
    for shift in (0..128).step_by(7) {
        let byte = *input.split_off_first()?;
        value |= u128::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return T::try_from(value).ok();
        }
    }
    None
}

#[inline]
pub fn take_signed(input: &mut &[u8]) -> Option<i128> {
    take::<u128>(input).map(|value| (value >> 1) as i128 ^ -((value & 1) as i128))
}

#[test]
fn values_round_trip() {
    for value in [0, 1, -1, 63, -64, 64, (1 << 55) - 1, 1 << 55, 1 << 70, i128::MAX, i128::MIN] {
        let mut bytes = Vec::new();
        put_signed(&mut bytes, value);
        assert_eq!(take_signed(&mut &bytes[..]), Some(value));
        assert_eq!(take_signed(&mut &bytes[..bytes.len() - 1]), None);
    }
}

//! The fuzzer's input, as a source of choices.

/// The unread rest of a program. Past its end, it yields zeros.
#[derive(Debug)]
pub(super) struct Program<'a>(pub &'a [u8]);

impl<'a> Program<'a> {
    pub fn byte(&mut self) -> u8 {
        let Some((first, rest)) = self.0.split_first() else { return 0 };
        self.0 = rest;
        *first
    }

    pub fn chunk(&mut self) -> &'a [u8] {
        let length = usize::from(self.byte()).min(self.0.len());
        let (chunk, rest) = self.0.split_at(length);
        self.0 = rest;
        chunk
    }

    /// Returns a number that is usually close to `base`, and sometimes at a boundary of its type or of a protocol
    /// limit.
    pub fn near(&mut self, base: u64) -> u64 {
        match self.byte() {
            distance @ 0..16 => base.saturating_add(distance.into()),
            distance @ 16..32 => base.saturating_sub(u64::from(distance) - 15),
            small @ 32..48 => u64::from(small) - 32,
            248 => base.saturating_add(1 << 20),
            249 => base.saturating_add((1 << 20) + 1),
            250 => (1 << 62) - 1,
            251 => 1 << 62,
            252 => (1 << 62) + 1,
            253 => u64::MAX - 1,
            254 => u64::MAX,
            255 => i64::MAX as u64,
            _ => base,
        }
    }
}

//! A vector in fixed-size chunks. Growing moves no row, so no request waits for millions of rows to be copied.

/// Rows per chunk.
const CHUNK: usize = 1 << 10;

/// Rows numbered from 0.
#[derive(Clone, Debug)]
pub(crate) struct Slab<T> {
    chunks: Vec<Vec<T>>,
}

impl<T> Default for Slab<T> {
    fn default() -> Self {
        Self { chunks: Vec::new() }
    }
}

impl<T> Slab<T> {
    pub fn len(&self) -> usize {
        self.chunks.last().map_or(0, |last| (self.chunks.len() - 1) * CHUNK + last.len())
    }

    /// The row with this number.
    ///
    /// # Panics
    /// If there is none.
    #[inline]
    pub fn at(&self, number: u32) -> &T {
        &self.chunks[number as usize / CHUNK][number as usize % CHUNK]
    }

    /// The row with this number.
    ///
    /// # Panics
    /// If there is none.
    #[inline]
    pub fn at_mut(&mut self, number: u32) -> &mut T {
        &mut self.chunks[number as usize / CHUNK][number as usize % CHUNK]
    }

    /// Appends a row.
    #[inline]
    pub fn push(&mut self, row: T) {
        match self.chunks.last_mut() {
            Some(last) if last.len() < CHUNK => last.push(row),
            // The first chunk grows on demand, because most trees in tests are tiny.
            None => self.chunks.push(vec![row]),
            Some(_) => {
                let mut chunk = Vec::with_capacity(CHUNK);
                chunk.push(row);
                self.chunks.push(chunk);
            }
        }
    }

    /// Replaces a row, or appends it as the next one.
    ///
    /// # Panics
    /// If the number is beyond the next one.
    #[inline]
    pub fn put(&mut self, number: u32, row: T) {
        if number as usize == self.len() {
            self.push(row);
        } else {
            *self.at_mut(number) = row;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{CHUNK, Slab};

    #[test]
    fn rows_are_addressable_across_chunks() {
        let mut slab = Slab::default();
        let count = 3 * CHUNK as u32 + 7;
        for number in 0..count {
            assert_eq!(slab.len(), number as usize);
            slab.put(number, number + 5);
        }
        for number in (0..count).step_by(3) {
            slab.put(number, number);
        }
        assert!((0..count).all(|number| *slab.at(number) == if number % 3 == 0 { number } else { number + 5 }));
        assert_eq!(slab.len(), count as usize);
    }

    #[test]
    #[should_panic(expected = "index out of bounds")]
    fn put_beyond_the_end_panics() {
        Slab::default().put(1, ());
    }
}

//! A table that is printed before its last row is known.

/// The column widths come from this much text at the start. Later rows can only widen them.
const SAMPLE_BYTES: usize = 4 << 20;

/// Rows under a header, aligned like [`output::table`](crate::output::table).
pub struct Table<const N: usize> {
    is_numeric: [bool; N],
    widths: [usize; N],
    /// The rows that wait for the widths; `None` once they have been written.
    sample: Option<Vec<[String; N]>>,
    sample_bytes: usize,
}

impl<const N: usize> Table<N> {
    /// A `>` before the name of a column aligns it to the right.
    pub fn new(header: [&str; N]) -> Self {
        let is_numeric = header.map(|name| name.starts_with('>'));
        let mut table = Self { is_numeric, widths: [0; N], sample: Some(Vec::new()), sample_bytes: 0 };
        table.row(&mut String::new(), header.map(|name| name.trim_start_matches('>').to_owned()));
        table
    }

    /// Adds a row, which reaches `out` now or later.
    pub fn row(&mut self, out: &mut String, row: [String; N]) {
        for (width, cell) in self.widths.iter_mut().zip(&row) {
            *width = cell.chars().count().max(*width);
        }
        let Some(sample) = &mut self.sample else { return self.write(out, &row) };
        self.sample_bytes += size_of_val(&row) + row.iter().map(String::len).sum::<usize>();
        sample.push(row);
        if self.sample_bytes >= SAMPLE_BYTES {
            self.flush(out);
        }
    }

    /// Writes the rows that are still waiting.
    pub fn flush(&mut self, out: &mut String) {
        self.sample.take().iter().flatten().for_each(|row| self.write(out, row));
    }

    fn write(&self, out: &mut String, row: &[String; N]) {
        let start = out.len();
        for (column, cell) in row.iter().enumerate() {
            let padding = self.widths[column] - cell.chars().count();
            let (before, after) = if self.is_numeric[column] { (padding, 0) } else { (0, padding) };
            out.extend(std::iter::repeat_n(' ', before));
            out.push_str(cell);
            if column + 1 < N {
                out.extend(std::iter::repeat_n(' ', after + 2));
            }
        }
        out.truncate(start + out[start..].trim_end().len());
        out.push('\n');
    }
}

#[cfg(test)]
mod tests {
    use super::{SAMPLE_BYTES, Table};
    use crate::output::table;

    const HEADER: [&str; 3] = ["NAME", ">N", "NOTE"];

    #[test]
    fn short_table_is_aligned_as_a_whole() {
        let rows = [["é", "1", ""], ["longer", "1000", "x"], ["", "", ""]].map(|row| row.map(str::to_owned));
        let (mut streamed, mut out) = (Table::new(HEADER), String::new());
        rows.iter().for_each(|row| streamed.row(&mut out, row.clone()));
        streamed.flush(&mut out);
        assert_eq!(out, table(HEADER, rows) + "\n");
    }

    #[test]
    fn long_table_buffers_a_bounded_number_of_rows() {
        let (mut table, mut out, count) = (Table::new(HEADER), String::new(), SAMPLE_BYTES / 1_000 + 10);
        (0..count).for_each(|_| table.row(&mut out, ["a".to_owned(), "1".to_owned(), "x".repeat(1_000)]));
        table.row(&mut out, ["wider than all", "2", "y"].map(str::to_owned));
        assert_eq!((out.lines().count(), out.lines().last()), (count + 2, Some("wider than all  2  y")));
    }
}

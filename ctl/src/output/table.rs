//! An aligned table, which can be printed before its last row is known.
//!
//! If a terminal is too narrow, the widest columns move to a second line below each row. No cell is ever shortened.

use super::fit::{self, Window};

/// The column widths come from this much text at the start. Later rows can only widen them.
const SAMPLE_BYTES: usize = 4 << 20;
const GAP: usize = 2;
/// Of a row's further lines.
const INDENT: usize = 4;

/// Rows under a header.
pub struct Table<const N: usize> {
    columns: Box<[Column; N]>,
    /// The width of the terminal, if there is one.
    width_max: Option<usize>,
    /// The rows that wait for the widths; `None` once they have been written.
    sample: Option<Vec<[String; N]>>,
    sample_bytes: usize,
}

struct Column {
    name: String,
    kind: Kind,
    width: usize,
    is_moved: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Word,
    /// Aligned to the right, and the last to move.
    Number,
    /// Needs no label on a second line.
    Prose,
}

impl Column {
    fn new(heading: &str) -> Self {
        let (kind, name) = match heading.split_at_checked(1) {
            Some((">", name)) => (Kind::Number, name),
            Some(("~", name)) => (Kind::Prose, name),
            _ => (Kind::Word, heading),
        };
        Self { name: name.to_owned(), kind, width: name.chars().count(), is_moved: false }
    }

    fn labelled(&self, cell: &str) -> String {
        if self.kind == Kind::Prose || self.name.is_empty() {
            cell.to_owned()
        } else {
            format!("{} {cell}", self.name.to_lowercase())
        }
    }
}

impl<const N: usize> Table<N> {
    /// A `>` before the name of a column marks numbers, and a `~` text that explains itself.
    pub fn new(header: [&str; N]) -> Self {
        Self::within(header, Window::of_stdout().map(|window| window.columns))
    }

    fn within(header: [&str; N], width_max: Option<usize>) -> Self {
        Self { columns: Box::new(header.map(Column::new)), width_max, sample: Some(Vec::new()), sample_bytes: 0 }
    }

    /// Formats all rows at once, without a final line break.
    pub fn format(mut self, rows: impl IntoIterator<Item = [String; N]>) -> String {
        let rows = Vec::from_iter(rows);
        for row in &rows {
            self.widen(row);
        }
        self.sample = Some(rows);
        let mut text = String::new();
        self.flush(&mut text);
        text.pop();
        text
    }

    /// Adds a row, which reaches `out` now or later.
    pub fn row(&mut self, out: &mut String, row: [String; N]) {
        self.widen(&row);
        let Some(sample) = &mut self.sample else { return self.write(out, &row) };
        self.sample_bytes += size_of_val(&row) + row.iter().map(String::len).sum::<usize>();
        sample.push(row);
        if self.sample_bytes >= SAMPLE_BYTES {
            self.flush(out);
        }
    }

    /// Writes the header and the rows that are still waiting.
    pub fn flush(&mut self, out: &mut String) {
        let Some(sample) = self.sample.take() else { return };
        self.move_columns();
        self.write(
            out,
            &self.columns.each_ref().map(|column| if column.is_moved { "" } else { &column.name }.to_owned()),
        );
        for row in &sample {
            self.write(out, row);
        }
    }

    /// A pipe keeps the released alignment, which counts characters.
    fn measure(&self, cell: &str) -> usize {
        if self.width_max.is_some() { fit::width(cell) } else { cell.chars().count() }
    }

    fn widen(&mut self, row: &[String; N]) {
        for (at, cell) in row.iter().enumerate() {
            self.columns[at].width = self.columns[at].width.max(self.measure(cell));
        }
    }

    /// The first column says what a row is about, so it stays.
    fn move_columns(&mut self) {
        let Some(width_max) = self.width_max else { return };
        let mut needed: usize =
            self.columns.iter().filter(|column| column.width > 0).map(|column| column.width + GAP).sum();
        while needed > width_max + GAP {
            let staying = self.columns[1..].iter_mut().filter(|column| !column.is_moved && column.width > 0);
            let Some(widest) = staying.max_by_key(|column| (column.kind != Kind::Number, column.width)) else { return };
            widest.is_moved = true;
            needed -= widest.width + GAP;
        }
    }

    fn write(&self, out: &mut String, row: &[String; N]) {
        let start = out.len();
        let mut moved = Vec::new();
        for (column, cell) in self.columns.iter().zip(row) {
            if column.is_moved {
                if !cell.is_empty() {
                    moved.push(column.labelled(cell));
                }
                continue;
            }
            let padding = column.width - self.measure(cell);
            let before = if column.kind == Kind::Number { padding } else { 0 };
            out.extend(std::iter::repeat_n(' ', before));
            out.push_str(cell);
            out.extend(std::iter::repeat_n(' ', padding - before + GAP));
        }
        out.truncate(start + out[start..].trim_end().len());
        if out.len() > start || moved.is_empty() {
            out.push('\n');
        }
        if let Some(width_max) = self.width_max {
            write_below(out, &moved, width_max);
        }
    }
}

/// Starts a new line for a cell that does not fit behind the one before it.
fn write_below(out: &mut String, cells: &[String], width_max: usize) {
    let mut lines: Vec<String> = Vec::new();
    for cell in cells {
        match lines.last_mut() {
            Some(line) if fit::width(line) + GAP + fit::width(cell) <= width_max => {
                *line += &format!("{:GAP$}{cell}", "")
            }
            _ => lines.push(format!("{:INDENT$}{cell}", "")),
        }
    }
    for line in lines {
        *out += &fit::wrap(&line, width_max, INDENT);
        out.push('\n');
    }
}

#[cfg(test)]
mod tests {
    use super::{SAMPLE_BYTES, Table};

    const HEADER: [&str; 3] = ["NAME", ">N", "~NOTE"];

    #[test]
    fn short_table_is_aligned_as_a_whole() {
        let rows = [["é", "1", ""], ["longer", "1000", "x"], ["", "", ""]].map(|row| row.map(str::to_owned));
        assert_eq!(Table::within(HEADER, None).format(rows), "NAME       N  NOTE\né          1\nlonger  1000  x\n");
    }

    #[test]
    fn narrow_terminal_moves_the_widest_columns_down_and_numbers_last() {
        let text = |width| {
            let rows = [["ada", "0123456789ab", "1000000000.00", "the rent for May"], ["bo", "x", "1.00", ""]];
            let table = Table::within(["NAME", "ID", ">AMOUNT", "~NOTE"], Some(width));
            table.format(rows.map(|row| row.map(str::to_owned)))
        };
        assert_eq!(text(51).lines().count(), 3);
        assert_eq!(text(50).lines().nth(2), Some("    the rent for May"));
        let lines =
            ["NAME         AMOUNT", "ada   1000000000.00", "    id 0123456789ab", "    the rent for", "    May"];
        assert_eq!(text(19), lines.join("\n") + "\nbo             1.00\n    id x");
    }

    #[test]
    fn long_table_buffers_a_bounded_number_of_rows() {
        let mut table = Table::within(HEADER, None);
        let mut out = String::new();
        let count = SAMPLE_BYTES / 1_000 + 10;
        for _ in 0..count {
            table.row(&mut out, ["a".to_owned(), "1".to_owned(), "x".repeat(1_000)]);
        }
        table.row(&mut out, ["wider than all", "2", "y"].map(str::to_owned));
        assert_eq!((out.lines().count(), out.lines().last()), (count + 2, Some("wider than all  2  y")));
    }
}

use bankctl::internals::output::table;
use bankctl::internals::report::table::{SAMPLE_BYTES, Table};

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

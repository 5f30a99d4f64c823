//! Any table, written in any accepted dialect, gives the same transfers. The seed is `PROPTEST_RNG_SEED`.

use encoding_rs::WINDOWS_1252;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use raftbank_ledger::{Asset, Day};

use super::tests::priced;
use crate::commands::accounts::batch::SCHEMA;
use crate::failure::Failure;

#[derive(Clone, Debug, PartialEq, Eq)]
struct Transfer {
    from: String,
    to: String,
    cents: u64,
    id: String,
    memo: String,
    date: Option<Day>,
}

fn table() -> impl Strategy<Value = Vec<Transfer>> {
    let cents = prop_oneof![1..1_000_u64, (1..3_000_u64).prop_map(|whole| whole * 100), 1..1_u64 << 50];
    let date = (2000..2025_u32, 1..=12_u32, 1..=28_u32).prop_map(|(year, month, day)| Day::new(year, month, day));
    // A numeric name after a whole amount is ambiguous.
    let name = "[a-dw-z][A-D0-9._:-]{0,5}";
    let row = (name, name, cents, "([a-z,;|\"'\t ][é€]?){0,9}", prop_oneof![Just(None), date]);
    vec(row, 1..6).prop_map(|rows| {
        let transfer =
            |(at, (from, to, cents, memo, date))| Transfer { from, to, cents, id: format!("i-{at}"), memo, date };
        rows.into_iter().enumerate().map(transfer).collect()
    })
}

#[derive(Clone, Debug)]
struct Dialect {
    delimiter: char,
    line_end: &'static str,
    encoding: &'static str,
    /// The decimal mark, and the group separator.
    marks: (&'static str, &'static str),
    date: &'static str,
    /// Indices into the cells of a row; the first six in order need no header.
    columns: Vec<usize>,
    options: [bool; 8],
}

fn dialect() -> impl Strategy<Value = Dialect> {
    let marks = [(".", ""), (".", ","), (".", "'"), (",", ""), (",", "."), (",", " "), (",", "\u{a0}")];
    (
        select(vec![',', ';', '\t', '|']),
        select(vec!["\n", "\r\n", "\r"]),
        select(vec!["utf-8", "utf-8 bom", "utf-16le", "utf-16be", "windows-1252"]),
        select(marks.to_vec()),
        select(vec!["Y-M-D", "Y/M/D", "YMD", "D.M.Y", "D/M/Y", "M/D/Y", "D N Y", "N D, Y", "Y-M-D 00:00:00"]),
        prop_oneof![Just((0..6).collect::<Vec<usize>>()), Just((0..8).collect::<Vec<usize>>()).prop_shuffle()],
        any::<[bool; 8]>(),
    )
        .prop_map(|(delimiter, line_end, encoding, marks, date, columns, options)| Dialect {
            delimiter,
            line_end,
            encoding,
            marks,
            date,
            columns,
            options,
        })
}

impl Dialect {
    fn write(&self, table: &[Transfer]) -> Vec<u8> {
        let [sep_line, title, header, capitals, _, _, empty_rows, _] = self.options;
        let mut lines = Vec::new();
        if sep_line {
            lines.push(format!("sep={}", self.delimiter));
        }
        if title {
            lines.push(format!("Payments of May{0}{0}", self.delimiter));
        }
        if header || self.columns.len() > 6 {
            let names = ["from", "to", "amount", "id", "memo", "date", "currency", "remarks"];
            lines.push(self.line(&names.map(|name| if capitals { name.to_uppercase() } else { name.to_owned() })));
        }
        for Transfer { from, to, cents, id, memo, date } in table {
            let amount = self.amount(*cents);
            let date = date.map(|day| self.date(day)).unwrap_or_default();
            lines.push(self.line(&[from, to, &amount, id, memo, &date, "EUR", "checked"].map(str::to_owned)));
            if empty_rows {
                lines.extend([String::new(), self.delimiter.to_string().repeat(3)]);
            }
        }
        let text = lines.join(self.line_end);
        let utf16 = |bytes: fn(u16) -> [u8; 2]| format!("\u{feff}{text}").encode_utf16().flat_map(bytes).collect();
        match self.encoding {
            "utf-8" => text.clone().into_bytes(),
            "utf-8 bom" => format!("\u{feff}{text}").into_bytes(),
            "utf-16le" => utf16(u16::to_le_bytes),
            "utf-16be" => utf16(u16::to_be_bytes),
            _ => WINDOWS_1252.encode(&text).0.into_owned(),
        }
    }

    fn line(&self, cells: &[String; 8]) -> String {
        let [.., quote_all, padded, _, _] = self.options;
        let cell = |at: &usize| {
            let text = &cells[*at];
            let needs_quotes = text.contains([self.delimiter, '"', '\r', '\n']) || text.trim() != text;
            let text =
                if quote_all || needs_quotes { format!("\"{}\"", text.replace('"', "\"\"")) } else { text.clone() };
            if padded { format!(" {text} ") } else { text }
        };
        self.columns.iter().map(cell).collect::<Vec<_>>().join(&self.delimiter.to_string())
    }

    fn amount(&self, cents: u64) -> String {
        let (mark, separator) = self.marks;
        let mut text = (cents / 100).to_string();
        for at in (1..text.len()).rev().skip(2).step_by(3) {
            text.insert_str(at, separator);
        }
        let [.., drops_zeros] = self.options;
        if drops_zeros && cents.is_multiple_of(100) { text } else { format!("{text}{mark}{:02}", cents % 100) }
    }

    fn date(&self, day: Day) -> String {
        let (year, month, day) = day.parts();
        let part = |letter| match letter {
            'Y' => year.to_string(),
            'M' => format!("{month:02}"),
            'D' => format!("{day:02}"),
            'N' => "JanFebMarAprMayJunJulAugSepOctNovDec"[3 * month as usize - 3..][..3].to_owned(),
            other => other.to_string(),
        };
        self.date.chars().map(part).collect()
    }

    /// The flag for an encoding that has no byte order mark.
    fn encoding_flag(&self) -> &'static str {
        if self.encoding == "windows-1252" { "--encoding=windows-1252" } else { "--encoding=utf-8" }
    }

    /// The flags that resolve each ambiguity.
    fn flags(&self) -> [&'static str; 5] {
        let order = if self.date == "M/D/Y" { "mdy" } else { "dmy" };
        ["--decimal-mark", self.marks.0, "--date-order", order, self.encoding_flag()]
    }
}

fn read(file: &[u8], flags: &[&str]) -> Result<Vec<Transfer>, Failure> {
    let euro = Asset::new("EUR", 2).expect("an asset");
    let mut priced = priced(&SCHEMA, euro, file, flags)?;
    let mut transfers = Vec::new();
    let mut last_line = 0;
    let line_count = priced.file.line_count();
    for row in priced.rows()? {
        let (row, amount) = row?;
        // Two rows on one line would get the same id from the prefix.
        assert!(last_line < row.line, "{row:?}");
        assert!(row.line <= line_count, "{row:?}");
        last_line = row.line;
        let cents = amount.amount.get();
        let from = row.from.to_string();
        let to = row.to.to_string();
        let id = row.id.expect("an id").to_string();
        transfers.push(Transfer { from, to, cents, id, memo: row.memo, date: row.date });
    }
    Ok(transfers)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(400)))]

    #[test]
    fn any_table_in_any_dialect_gives_the_same_transfers(table in table(), dialect in dialect()) {
        let file = dialect.write(&table);
        prop_assert_eq!(read(&file, &dialect.flags()), Ok(table.clone()));
        match read(&file, &[dialect.encoding_flag()]) {
            Ok(transfers) => prop_assert_eq!(transfers, table),
            Err(failure) => {
                let hint = failure.next.concat();
                let is_amount = hint.contains("--decimal-mark") && table.iter().all(|row| row.cents.is_multiple_of(100));
                let is_date = hint.contains("--date-order")
                    && table.iter().filter_map(|row| row.date).all(|day| day.parts().2 <= 12);
                prop_assert!(is_amount || is_date, "{:?}", failure);
            }
        }
    }

    #[test]
    fn unquoted_comma_in_one_amount_never_pays(table in table(), dialect in dialect(), has_header in any::<bool>()) {
        let amounts: Vec<String> = table.iter().map(|row| dialect.amount(row.cents)).collect();
        let Some(split) = amounts.iter().find(|amount| amount.contains(',')) else { return Ok(()) };
        let header = if has_header { "from,to,amount,memo\n" } else { "" };
        let file = format!("{header}a,b,5\na,b,{split}\n");
        prop_assert!(read(file.as_bytes(), &[]).is_err(), "{}", file);
    }

    #[test]
    fn split_amount_is_never_paid_under_any_header(
        table in table(),
        dialect in dialect(),
        next in select(vec!["id", "id,memo", "memo", "memo,id", "remarks", "id,memo,date", ",,"]),
        unit in select(vec!["", " €", "EUR", " kr", " Taler", ".-"]),
    ) {
        let amounts: Vec<String> = table.iter().map(|row| dialect.amount(row.cents)).collect();
        prop_assume!(amounts.iter().any(|amount| amount.contains(',')));
        let row = |amount: &String| format!("a,b,{amount}{}\n", if amount.contains(',') { unit } else { "" });
        let file = format!("from,to,amount,{next}\n{}", amounts.iter().map(row).collect::<String>());
        prop_assert!(read(file.as_bytes(), &[]).is_err(), "{}", file);
    }

    #[test]
    fn corrupt_file_is_read_or_rejected_as_a_usage_error(
        table in table(),
        dialect in dialect(),
        corruption in vec((any::<prop::sample::Index>(), select(&b"ab,;12\n\r\"0 .:\xff\0"[..])), 1..4),
    ) {
        let mut file = dialect.write(&table);
        for (at, byte) in corruption {
            *at.get_mut(&mut file) = byte;
        }
        if let Err(failure) = read(&file, &[]) {
            prop_assert_eq!(failure.exit_code(), 2, "{:?}", failure);
        }
    }
}

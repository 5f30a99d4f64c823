//! Files as people and spreadsheets write them, and what each must pay.

mod doubts;
mod headings;
mod payouts;

use std::io::{self, Read};

use raftbank_api::ApiError;
use raftbank_ledger::{Account, Asset, Assets};

use super::pricing::Lookup;
use super::{FileArgs, PaymentFile, Priced, Schema};
use crate::commands::accounts::{batch, linked};
use crate::failure::Failure;

fn asset(code: &str, decimals: u8) -> Asset {
    Asset::new(code, decimals).expect("an asset")
}

/// A ledger that also has the account `points` in PTS. Its other accounts are in one asset: `200`, and all that start
/// with a small letter. It has recorded the ids `007` and `777`.
struct OneAsset(Asset);

impl Lookup for OneAsset {
    async fn assets(&self, accounts: &[&Account]) -> Result<(Assets, Vec<Option<Asset>>), ApiError> {
        let encoded = [&[3], self.0.code().as_bytes(), &[self.0.decimals()], b"\x03PTS\0"].concat();
        let exists = |name: &str| name == "200" || name.starts_with(|c: char| c.is_ascii_lowercase());
        let own = |name: &str| if name == "points" { asset("PTS", 0) } else { self.0 };
        let found = accounts.iter().map(|account| exists(account.as_str()).then(|| own(account.as_str())));
        Ok((Assets::decode(&encoded).expect("codes of three letters, in order"), found.collect()))
    }

    async fn asset_of(&self, _: &Account, _: &Account) -> Result<Asset, ApiError> {
        Ok(self.0)
    }

    async fn time_zone(&self) -> Result<Option<String>, ApiError> {
        Ok(None)
    }

    async fn has_id(&self, id: &str) -> bool {
        ["007", "777"].contains(&id)
    }
}

pub(super) fn priced(schema: &'static Schema, asset: Asset, file: &[u8], flags: &[&str]) -> Result<Priced, Failure> {
    let file = PaymentFile::read(file, schema, &FileArgs::of(flags), Some("p"))?;
    let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
    runtime.block_on(Priced::new(file, &OneAsset(asset), None))
}

/// Each row as `id from to amount memo date`, or the error with its hints.
fn read_as(schema: &'static Schema, asset: Asset, file: &[u8], flags: &str) -> Result<Vec<String>, String> {
    let read = || -> Result<Vec<String>, Failure> {
        let mut priced = priced(schema, asset, file, &flags.split_whitespace().collect::<Vec<_>>())?;
        let mut rows = Vec::new();
        for row in priced.rows()? {
            let (row, amount) = row?;
            let id = row.id.map_or("-".to_owned(), |id| id.to_string());
            let date = row.date.map(|day| format!(" @{day}")).unwrap_or_default();
            let memo = if row.memo.is_empty() { String::new() } else { format!(" [{}]", row.memo) };
            rows.push(format!("{id} {} {} {}{memo}{date}", row.from, row.to, amount.number()));
        }
        Ok(rows)
    };
    read().map_err(|failure| {
        assert_eq!(failure.exit_code(), 2, "{failure:?}");
        format!("{} {}", failure.message, failure.next.concat())
    })
}

fn read(file: impl AsRef<[u8]>, flags: &str) -> Result<String, String> {
    read_as(&batch::SCHEMA, asset("EUR", 2), file.as_ref(), flags).map(|rows| rows.join("; "))
}

#[track_caller]
fn pays(cases: &[(&str, &str)]) {
    for (file, expected) in cases {
        assert_eq!(read(file, "").as_deref(), Ok(*expected), "{file:?}");
    }
}

#[track_caller]
fn refused(file: impl AsRef<[u8]>, words: &[&str]) {
    let shown = String::from_utf8_lossy(file.as_ref()).into_owned();
    let message = read(file, "").expect_err(&shown);
    assert!(words.iter().all(|word| message.contains(word)), "{shown:?}: {message}");
}

/// Asserts that the file is refused at this line with a message that names the flag, and is read with the flag.
#[track_caller]
fn needs_flag(file: &str, line: u64, flag: &str, settled: &str) {
    refused(file, &[&format!("line {line}: "), flag, "nothing was executed"]);
    assert_eq!(read(file, flag).as_deref(), Ok(settled), "{file:?}");
}

fn notes(file: &[u8]) -> String {
    PaymentFile::read(file, &batch::SCHEMA, &FileArgs::default(), Some("p")).expect("a good file").notes().join("; ")
}

#[test]
fn files_accepted_by_earlier_releases_give_the_same_requests() {
    pays(&[
        ("a,b,1,x\na,b,2\n", "x a b 1.00; p:2 a b 2.00"),
        ("from,to,amount\r\na,b,1\r\na,b,1\r\n", "p:2 a b 1.00; p:3 a b 1.00"),
        ("\na,b,1\n\n\na,b,2", "p:2 a b 1.00; p:5 a b 2.00"),
        ("a,b,1\ra,b,1\r\r\na,b,1", "p:1 a b 1.00; p:2 a b 1.00; p:4 a b 1.00"),
        ("a,b,1,x,\"rent, \"\"May\"\"\nand June\"\na,b,2\n", "x a b 1.00 [rent, \"May\"\nand June]; p:3 a b 2.00"),
        ("\u{feff}ID,Amount,to,memo,from\nx,1,b,m,a\n", "x a b 1.00 [m]"),
        ("from,to,amount,id,memo,date\na,b,1\na,b,2,,,2024-02-29\n", "p:2 a b 1.00; p:3 a b 2.00 @2024-02-29"),
        ("a,b,1,x, 5\" nails; tacks \n", "x a b 1.00 [ 5\" nails; tacks ]"),
        ("a,b,12.00,1\na,b,7.00,2,rent\na,b,7.50,417\n", "1 a b 12.00; 2 a b 7.00 [rent]; 417 a b 7.50"),
        ("a,b,12,20240117\na,b,7,1042\n", "20240117 a b 12.00; 1042 a b 7.00"),
        ("a,b,\"12\",50\n", "50 a b 12.00"),
        ("from,to,amount,id\na,b,1,USD\n", "USD a b 1.00"),
        ("from,amount,to\n100,5,200\n", "p:2 100 200 5.00"),
        ("", ""),
    ]);
    assert_eq!(read_as(&batch::SCHEMA, asset("KWD", 3), b"a,b,1.250\n", ""), Ok(vec!["p:1 a b 1.250".to_owned()]));
}

#[test]
fn spreadsheet_layouts_are_read() {
    pays(&[
        ("From;To;Amount;Memo\r\na;b;12,50;cups, blue\r\n", "p:2 a b 12.50 [cups, blue]"),
        ("a;b;12,50\n", "p:1 a b 12.50"),
        ("a\tb\t12,50\t\tcups\n", "p:1 a b 12.50 [cups]"),
        ("sep=^\na^b^1\n", "p:2 a b 1.00"),
        (" a , b , 12.50 , x , \"one, two\" \na, b, 1, y, cups \n", "x a b 12.50 [one, two]; y a b 1.00 [cups]"),
        ("from,to,amount,\na,b,1,\n,,,\n   \na,b,2,,,\n", "p:2 a b 1.00; p:5 a b 2.00"),
        ("Wages, \"May\n;;\nfrom;to;amount\na;b;1\n", "p:4 a b 1.00"),
        ("# exported today, at noon\nWages May 2024,,\na,b,1\n", "p:3 a b 1.00"),
        ("dept,FROM,TO,AMOUNT,Currency,Value Date\nx,a,b,1,eur,2024-01-02\n", "p:2 a b 1.00 @2024-01-02"),
    ]);
    let foreign = "Payer;Sum;Note;Payee\na;5;x;b\n";
    assert_eq!(read(foreign, "--skip-lines 1 --columns from,amount,skip,to").as_deref(), Ok("p:2 a b 5.00"));
    assert!(
        read("to,from,amount\na,b,1\n", "--columns from,to,amount").is_err_and(|why| why.contains("header has to"))
    );
}

#[test]
fn notes_name_skipped_lines_and_columns() {
    assert_eq!(notes(b"from,to,amount,\na,b,1,\n"), "");
    assert_eq!(notes(b"from,Dept,to,amount,fee\na,x,b,1.00,2\n"), "note: ignored columns: \"Dept\", \"fee\"");
    assert_eq!(notes(b"Wages\nfrom,to,amount\na,b,1\n"), "note: line 1 is skipped as a title: \"Wages\"");
    pays(&[("", ""), ("\u{feff}", ""), ("\n,,\n", ""), ("from,to,amount\n", "")]);
}

#[test]
fn mistyped_payment_is_never_skipped_as_a_title() {
    for first in ["a,b,1x", "a,b", "a b 5", "a;b;5", "a;b;2024", "\"a,b,5\"", "a b,c,5", "a,b,-5"] {
        refused(format!("{first}\na,b,1\n"), &["line "]);
    }
    refused("5,a,b\namount,from,to\n6,a,b\n", &["line 1", "above the header"]);
    refused("a,b,1\nfrom,to,amount\na,b,1\n", &["line 2", "a header follows"]);
    refused("from,to,amount\na,b,1\nTotal,,1\n", &["line 3", "totals row"]);
    refused("Payer,Payee,Sum\na,b,1\n", &["line 1", "--columns"]);
}

#[test]
fn encoding_is_that_of_the_byte_order_mark_or_the_flag_or_else_utf_8() {
    let text = "a;b;1;x;café €\r\n";
    let expected = Ok("x a b 1.00 [café €]".to_owned());
    let orders = [(u16::to_le_bytes as fn(u16) -> [u8; 2], "utf-16le"), (u16::to_be_bytes, "utf-16be")];
    for (bytes, name) in orders {
        let encoded = |text: &str| text.encode_utf16().flat_map(bytes).collect::<Vec<_>>();
        for flags in ["", "--encoding windows-1252"] {
            assert_eq!(read(encoded(&format!("\u{feff}{text}")), flags), expected);
        }
        assert_eq!(read(encoded(text), &format!("--encoding {name}")), expected);
        refused(encoded(text), &["line 1", "--encoding"]);
        refused(encoded("from,to,amount\na,b,1\n"), &["line 1", "--encoding"]);
    }
    let western = b"a;b;1;x;caf\xe9 \x80\r\n";
    refused(western, &["line 1", "not valid UTF-8", "--encoding windows-1252"]);
    assert_eq!(read(western, "--encoding windows-1252"), expected);
    let russian = b"a,b,1\na,b,1,x,\xe0\xf0\xe5\xed\xe4\xe0\n";
    refused(russian, &["line 2", "--encoding"]);
    assert_eq!(read(russian, "--encoding windows-1251").as_deref(), Ok("p:1 a b 1.00; x a b 1.00 [аренда]"));
    refused(b"a,b,1,x,caf\xc3\xa9\na,b,1,y,caf\xe9\n", &["line 2", "not valid UTF-8"]);
    refused(b"\xef\xbb\xbfa,b,1\na,b,1,y,caf\xe9\n", &["line 2", "not valid UTF-8"]);
    refused(b"\xff\xfea\0,\0b\0,\x001\0\n\0a", &["line 2", "not valid UTF-16LE"]);
    refused(b"PK\x03\x04\x14\0\x06\0rest", &["workbook"]);
}

#[test]
fn amount_that_may_be_split_at_a_comma_is_refused() {
    let flag = "--allow number-after-amount";
    needs_flag("a,b,1,250\na,c,12,50\n", 1, flag, "250 a b 1.00; 50 a c 12.00");
    needs_flag("a,b,3.50\na,b,12,5\n", 2, flag, "p:1 a b 3.50; 5 a b 12.00");
    needs_flag("a,b,12.50,17\na,b,1,250\n", 2, flag, "17 a b 12.50; 250 a b 1.00");
    needs_flag("from,amount,to,memo\na,12,50,b\n", 2, flag, "p:2 a 50 12.00 [b]");
    needs_flag("a,b,12,25\na,b,3,75\n", 1, flag, "25 a b 12.00; 75 a b 3.00");
    needs_flag("from,to,amount,memo\na,b,12,50\n", 2, flag, "p:2 a b 12.00 [50]");
    needs_flag("from,to,amount,memo\na,b,1,250.00\n", 2, flag, "p:2 a b 1.00 [250.00]");
    needs_flag("from,to,amount,id,memo\na,b,2,i-1\na,b,1,250,i-2\n", 3, flag, "i-1 a b 2.00; 250 a b 1.00 [i-2]");
    for rows in ["a,b,1,250\na,b,900\na,b,2,500", "a,b,1,000"] {
        refused(format!("from,to,amount,id\n{rows}\n"), &["line 2", "split at its comma"]);
    }
    let sorted = [100, 200, 250, 300, 500, 600, 750, 800].map(|rest| format!("a,b,1,{rest}\n"));
    refused(sorted.concat(), &["line 1", "split at its comma"]);
    for row in
        ["1,250", "1,250,000.00", "1.250,00", "1 250,00", "0,50", "12,50 €", "$1,250.00", "1,25,000", "12,50,x,m"]
    {
        refused(format!("a,b,{row}\n"), &["line 1", "split at its comma"]);
    }
    refused("from,to,amount\na,b,12,50\n", &["split at its comma"]);
    refused("from,to,amount,id\na,b,12,50,\n", &["split at its comma"]);
    let satoshis = read_as(&batch::SCHEMA, asset("BTC", 8), b"a,b,1,2345\n", "");
    assert!(satoshis.is_err_and(|why| why.contains("split at its comma")));
    let legs = read_as(&linked::SCHEMA, asset("EUR", 2), b"a,b,1,250.00\na,c,12,50\n", "");
    assert!(legs.is_err_and(|why| why.contains("split at its comma")));
}

#[test]
fn broken_quoting_is_refused_where_the_quote_opens() {
    needs_flag("a,b,1,x,\"rent\na,c,2,y\n", 1, "--no-quotes", "x a b 1.00 [\"rent]; y a c 2.00");
    needs_flag("a,b,1\na,b,1,x,\"big\" sale\n", 2, "--no-quotes", "p:1 a b 1.00; x a b 1.00 [\"big\" sale]");
    needs_flag("a,b,1,x,\"rent\na,c,2,y,5\"\n", 1, "--allow rows-in-quotes", "x a b 1.00 [rent\na,c,2,y,5]");
    refused("a,b,1,x,\"rent\na,c,2\na,c,2,y,\"cups\"\n", &["line 1", "on line 3"]);
    refused(format!("a,b,1,x,\"rent\n{}", "a,c,2\n".repeat(20_000)), &["line 1", "not closed within"]);
}

#[test]
fn grouped_digits_and_decimal_commas_need_the_whole_file_to_agree() {
    for amount in
        ["1,234.50", "1.234,50", "1 234,5", "1\u{202f}234,50", "1'234.50", "1234,5000", "€1,234.50", "1234.5 EUR"]
    {
        assert_eq!(read(format!("a;b;{amount}\n"), "").as_deref(), Ok("p:1 a b 1234.50"), "{amount}");
    }
    pays(&[
        ("a;b;1.250\na;b;3,5\n", "p:1 a b 1250.00; p:2 a b 3.50"),
        ("a,b,\"1,250\"\na,b,3.5\n", "p:1 a b 1250.00; p:2 a b 3.50"),
        ("a;b;12,34,567\n", "p:1 a b 1234567.00"),
        ("a,b,100.000\na,b,0.500\n", "p:1 a b 100.00; p:2 a b 0.50"),
    ]);
    needs_flag("a;b;7\na;b;1.250\n", 2, "--decimal-mark comma", "p:1 a b 7.00; p:2 a b 1250.00");
    needs_flag("a,b,1.250\n", 1, "--decimal-mark point", "p:1 a b 1.25");
    needs_flag("a,b,\"1,250\"\n", 1, "--decimal-mark point", "p:1 a b 1250.00");
    refused("a;b;1,50\na;b;1.50\n", &["line 2", "line 1 a decimal comma"]);
    refused("a;b;1,23457E+11\n", &["exponent"]);
    for amount in ["1,2,3", "12 50", "1.23.456", "1234,567.00", "(5)", "5-", "5k", "0,00", "1,2345", "#DIV/0!", "€5€"]
    {
        refused(format!("from;to;amount\na;b;{amount}\n"), &["line 2"]);
    }
    assert!(read("a;b;12,50\n", "--decimal-mark point").is_err_and(|why| why.contains("with a decimal point")));
}

#[test]
fn dates_are_read_if_the_file_is_unambiguous() {
    let file = |dates: &[&str]| dates.iter().map(|date| format!("a;b;1;;;{date}\n")).collect::<String>();
    let spellings = "2024/11/30|20241130|30.11.2024|11/30/2024|11/30/24|30 Nov 2024|November 30, 2024|30-Nov-24|\
                     2024-11-30 00:00:00|2024-11-30T23:59:59Z|2024-11-30 10:00:00+00|2024-11-30 10:00:00.123456+00|\
                     11/30/2024 1:05 PM";
    for date in spellings.split('|') {
        assert_eq!(read(file(&[date]), "").as_deref(), Ok("p:1 a b 1.00 @2024-11-30"), "{date}");
    }
    pays(&[
        (&file(&["1/2/2024", "13/2/2024"]), "p:1 a b 1.00 @2024-02-01; p:2 a b 1.00 @2024-02-13"),
        (&file(&["1/2/2024", "2/13/2024"]), "p:1 a b 1.00 @2024-01-02; p:2 a b 1.00 @2024-02-13"),
        (&file(&["03.03.2024"]), "p:1 a b 1.00 @2024-03-03"),
    ]);
    needs_flag(
        &file(&["2024-11-30", "01/02/2024"]),
        2,
        "--date-order mdy",
        "p:1 a b 1.00 @2024-11-30; p:2 a b 1.00 @2024-01-02",
    );
    needs_flag(&file(&["23.11.24"]), 1, "--date-order dmy", "p:1 a b 1.00 @2024-11-23");
    refused(file(&["13/2/2024", "2/13/2024"]), &["line 2", "differently from line 1"]);
    refused(file(&["45626"]), &["serial number"]);
    refused(file(&["2024-11-30T23:00:00-05:00"]), &["time zone"]);
    refused(file(&["2024-11-30 00:10:00+01"]), &["time zone"]);
    refused(file(&["2023-02-29"]), &["not a valid date"]);
    refused(file(&["9024-01-01"]), &["a year ahead"]);
}

#[test]
fn date_far_ahead_is_refused() {
    let year = raftbank_client::when::today().parts().0 + 3;
    refused(format!("from;to;amount;date\na;b;5;30.11.{year}\n"), &["a year ahead"]);
}

#[test]
fn date_with_one_reading_settles_the_order() {
    let file = "from;to;amount;date\na;b;5;99.12.24\na;b;5;23.02.01\n";
    assert_eq!(read(file, ""), Ok("p:2 a b 5.00 @1999-12-24; p:3 a b 5.00 @2023-02-01".to_owned()));
}

#[test]
fn errors_name_their_cause() {
    for id in ["1.23457E+11", "1,23457E+11", "1E+15"] {
        refused(format!("from;to;amount;id\na;b;1.00;{id}\n"), &["line 2", "the id", "spreadsheet has rounded"]);
    }
    refused("from;to;amount\na;4.00123E+15;1\n", &["the account", "spreadsheet has rounded"]);
    for amount in ["(12.50)", "(1.250,00)", "($12.50)", "€ (12,50)", "12,50-", "-12,50", "\u{2212}12.50", "-€12.50"]
    {
        refused(format!("from;to;amount\na;b;{amount}\n"), &["line 2", "must be positive", "negative"]);
    }
    for amount in ["12.-", "10-20", "(x)"] {
        refused(format!("from;to;amount\na;b;{amount}\n"), &["is not an amount"]);
    }
    for last in [",,12.50", ",,\"1,250.00\",", ",Total,12.50", "Summe:,,12.50", "Grand total,2 rows,12.50"] {
        refused(format!("from,to,amount\na,b,12.50\n{last}\n"), &["line 3", "totals row"]);
    }
    refused("from,to,amount\na,,12.50\n", &["must not be empty"]);
}

#[test]
fn currency_is_checked_and_never_taken_for_an_id() {
    needs_flag("a,b,100.50,EUR,r-1\n", 1, "--columns from,to,amount,currency,id", "r-1 a b 100.50");
    needs_flag("a,b,100.50,usd\n", 1, "--columns from,to,amount,id", "usd a b 100.50");
    for file in
        ["from,to,amount,currency\na,b,1,USD\n", "from,to,asset,amount\na,b,£,1\n", "\na,b,$1\n", "\na,b,1 USD\n"]
    {
        refused(file, &["line 2", "the account a is in EUR"]);
    }
    let legs = |file: &str| read_as(&linked::SCHEMA, asset("EUR", 2), file.as_bytes(), "");
    assert!(legs("a,b,1,USD\n").is_err_and(|why| why.contains("in the place of the memo")));
    assert_eq!(legs("a,b,1,EUR\n"), Ok(vec!["- a b 1.00 [EUR]".to_owned()]));
}

#[test]
fn currency_column_is_checked_under_its_usual_names() {
    for name in ["Currency Code", "currency_code", "CCY", "Asset Code"] {
        assert_eq!(read(format!("from,to,amount,{name}\na,b,1.50,EUR\n"), "").as_deref(), Ok("p:2 a b 1.50"));
        refused(format!("from,to,amount,{name}\na,b,1.50,USD\n"), &["line 2", "USD"]);
    }
}

#[test]
fn repeated_id_is_refused() {
    needs_flag("a,b,1,x\na,b,1,y\na,b,1,x\n", 3, "--allow repeated-ids", "x a b 1.00; y a b 1.00; x a b 1.00");
    refused("a,b,1,p:2\na,b,1\n", &["line 2", "p:2 is already used on line 1"]);
}

#[test]
fn one_bad_row_rejects_the_file_and_is_named() {
    refused("a,b,1,x\na,b\n", &["line 2: 2 fields; a row is from,to,amount[,id[,memo[,date]]]"]);
    refused("a,b,1\na;b;1\n", &["line 2", "--delimiter"]);
    refused("a,b,0,x\n", &["positive"]);
    refused("a,b,-5,x\n", &["must be positive"]);
    refused("a,b,1,x,m,2024-01-01,extra\n", &["7 fields"]);
    refused("a,b c,1,x\n", &["account name"]);
    refused("to,amount,from,to\n", &["the column to appears twice"]);
    refused("to,amount,from\na,1\n", &["2 fields; a row is to,amount,from"]);
    refused("a,b,1,no good\n", &["request id"]);
    refused(format!("a,b,1,x,{}\n", "m".repeat(257)), &["memo: 257 bytes"]);
    let without_prefix = |file: &[u8]| PaymentFile::read(file, &batch::SCHEMA, &FileArgs::default(), None).err();
    assert_eq!(without_prefix(b"a,b,1\n").map(|failure| failure.code).as_deref(), Some("no_id"));
    assert_eq!(without_prefix(b"a,b,5,1\n"), None);
}

#[test]
fn limits_are_enforced_while_reading() {
    let failure = |input: &mut dyn Read, schema| {
        PaymentFile::read(input, schema, &FileArgs::default(), None).err().expect("a limit").message
    };
    let mut commas = io::repeat(b',').take(200 << 20);
    assert!(failure(&mut commas, &batch::SCHEMA).contains("line 1: the line exceeds 65536 bytes"));
    assert!(commas.limit() > 199 << 20, "refused at once");
    assert!(failure(&mut io::repeat(b'\n'), &linked::SCHEMA).contains("exceeds 1048576 bytes"));
    for empty in [&b"\n"[..], b" ,;\r\n"] {
        let lines = empty.repeat((1 << 20) + 1);
        let mut input = lines.chain(io::repeat(b'\n').take(50_000_000));
        assert!(failure(&mut input, &batch::SCHEMA).contains("at most 1048576 empty lines"));
        assert!(input.get_ref().1.limit() > 49_000_000, "refused at once");
    }
    assert!(failure(&mut "a,b,1\n".repeat(129).as_bytes(), &linked::SCHEMA).contains("at most 128"));
}

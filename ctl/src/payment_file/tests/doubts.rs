//! Rows that may not mean what they say: which are refused, and which option accepts them.

use raftbank_ledger::Day;

use super::{asset, needs_flag, pays, read, read_as, refused};
use crate::commands::accounts::{batch, linked};

const ALLOW: &str = "--allow number-after-amount";

fn read_in(code: &str, decimals: u8, file: &str) -> Result<String, String> {
    read_as(&batch::SCHEMA, asset(code, decimals), file.as_bytes(), "").map(|rows| rows.join("; "))
}

#[test]
fn row_with_two_readings_is_refused_and_both_are_named() {
    let file = "from,to,amount,id\nco,a,1,250\n";
    refused(file, &["the amount 1.00 with the id \"250\", or the amount 1250.00"]);
    needs_flag(file, 2, ALLOW, "250 co a 1.00");
    refused("a,b,12,50\n", &["the amount 12.00 with the id \"50\", or the amount 12.50"]);
    refused("a,b,1,250,000.00\n", &["\"1,250,000.00\"", "or the amount 1250000.00"]);
    assert!(read_in("JPY", 0, "a,b,12,50\n").is_err_and(|why| why.contains("or the amount 12.50")));
    assert!(read_in("JPY", 0, "a,b,1,25,000\n").is_err_and(|why| why.contains("or the amount 125000")));
}

#[test]
fn other_rows_never_excuse_a_row_with_two_readings() {
    for rows in [
        "id\na,b,12,1\na,b,7,2\na,b,7,3",
        "id\na,b,5.50,17\na,b,5,18",
        "id\na,b,3,75\na,c,7,75",
        "id,memo\na,b,980.00,inv-1,rent\na,c,1,250,inv-2",
        "id,currency\na,b,12,50,EUR",
        "hours\na,b,12.50,37.5\na,c,900,40",
        "orders,currency\na,b,1200.50,40,EUR\na,c,900,30,EUR",
        "memo\na,b,12,5000",
    ] {
        let file = format!("from,to,amount,{rows}\n");
        refused(&file, &["two readings", ALLOW]);
    }
}

#[test]
fn groups_marks_and_units_do_not_hide_a_split() {
    for row in ["1,250,00", "1 250,50", "1'250,50", "1.250,50", "€12,50", "EUR 1,250", "0,50", "1,250.-", "12,50 kr"]
    {
        refused(format!("from,to,amount,id,memo\na,b,{row}\n"), &["two readings"]);
    }
    let tails = "250.-|250.--|250.–|250/-|50-|250€|50 EUR|50eur|50CAD|250.- CHF|250.-CHF|50 Fr.|50 kr|50zł|50 Euro|\
                 250 US$|250円|250.00 Taler|50 PTS|250k|50 per item|50 EUR voucher|50 US Dollars";
    for tail in tails.split('|') {
        for header in ["", "from,to,amount,memo\n", "from,to,amount,note\n", "from,to,amount,\n"] {
            let file = format!("{header}a,b,1,{tail}\n");
            let legs = read_as(&linked::SCHEMA, asset("EUR", 2), file.as_bytes(), "");
            assert!(legs.is_err_and(|why| why.contains("two readings")), "{file}");
        }
    }
}

#[test]
fn cell_that_cannot_continue_the_amount_leaves_one_reading() {
    for file in [
        "from,to,amount,id\na,b,12.00,50\na,b,\"12\",51\na,b,12,\"52\"\n",
        "from;to;amount;id\na;b;12;50\n",
        "from,to,amount,id\na,b,12,1000\na,b,12,1001\na,b,1250,250\n",
        "from,to,amount,id\na,b,12,12ab34cd\na,b,12,55abcdef\na,b,12,1-EUR\na,b,12,170-3\na,b,1,2-rent\n",
        "from,to,amount,memo\na,b,12,12 Main Street\na,b,12,30 Nov 2024\n",
        "from,to,amount,date\na,b,12,30.11.2024\na,b,12,20241130\n",
    ] {
        read(file, "").expect(file);
    }
    assert_eq!(read_in("JPY", 0, "from,to,amount,id\na,b,12,1\na,b,12,50\n").as_deref(), Ok("1 a b 12; 50 a b 12"));
    assert_eq!(read_in("KWD", 3, "a,b,1.250,1\na,b,0.500,2\n").as_deref(), Ok("1 a b 1.250; 2 a b 0.500"));
}

#[test]
fn comma_in_an_earlier_cell_may_have_moved_the_amount() {
    for (file, other) in [
        ("from,to,Gross,amount,memo\na,b,900.00,700.00,wage\na,c,1,250.00,990.00\n", "990.00"),
        ("from,to,Gross,amount,Note\na,c,1,250.00,990.00\n", "990.00"),
        ("from,to,memo,amount,id\na,b,Invoices 17,18,40.00\n", "40.00"),
    ] {
        refused(file, &[&format!("or \"{other}\", moved by a comma"), ALLOW]);
        read(file, &format!("{ALLOW},numeric-ids")).expect(file);
    }
    for file in [
        "from,to,Gross,amount,Fee\na,b,900.00,700.00,5.00\n",
        "from,to,memo,amount,id\na,b,Invoice 17,18.00,40\n",
        "from,to,id,amount,memo\na,b,17,18.00,4.1\n",
        "from;to;Gross;amount;memo\na;b;17;18;4.1\n",
    ] {
        read(file, "").expect(file);
    }
}

#[test]
fn third_decimal_is_taken_for_thousands_only_where_nothing_else_is_possible() {
    let commission = "from;to;sales;amount\na;b;247,50;12,375\na;c;400,00;20\n";
    needs_flag(commission, 2, "--decimal-mark point", "p:2 a b 12375.00; p:3 a c 20.00");
    for file in ["a\tb\t12.345\n", "a|b|12.345\n", "a;b;12.345 €\n"] {
        needs_flag(file, 1, "--decimal-mark comma", "p:1 a b 12345.00");
    }
    for file in ["a,b,\"1,250\"\na,b,\"3,000\"\n", "a;b;1.250\na;b;3.000\n"] {
        assert_eq!(read_in("JPY", 0, file).as_deref(), Ok("p:1 a b 1250; p:2 a b 3000"), "{file}");
    }
    for file in ["a;b;1,250\n", "a\tb\t1.250\n", "a,b,333.333\n", "a;b;3.000\n", "a;b;1.250\na;b;1,250\n"] {
        assert!(read_in("JPY", 0, file).is_err_and(|why| why.contains("--decimal-mark")), "{file}");
    }
    assert!(read_in("KWD", 3, "a;b;1,234\n").is_err());
}

#[test]
fn id_that_a_spreadsheet_would_change_is_refused_in_any_row() {
    let plain: String = (1..=300).map(|id| format!("a,b,1.50,{id}\n")).collect();
    read(&plain, "").expect("a spreadsheet leaves these alone");
    for id in ["000417", "1234567890123456", "123456789012", "1E5", "MAR-1", "1-2", "12.0"] {
        let file = format!("a,b,1.50,{id}\n");
        needs_flag(&file, 1, "--allow numeric-ids", &format!("{id} a b 1.50"));
        refused(format!("{plain}{file}"), &["line 301", "keep every id as it is"]);
    }
    refused("a,b,1.50,1.23457E11\n", &["spreadsheet has rounded"]);
    pays(&[("a,b,1.50,dec:3\na,b,1.50,2026-11:3\n", "dec:3 a b 1.50; 2026-11:3 a b 1.50")]);
}

#[test]
fn row_whose_id_is_recorded_raises_no_doubt() {
    pays(&[
        ("a,b,1.50,007\na,b,1,777\n", "007 a b 1.50; 777 a b 1.00"),
        ("from,to,amount,id,Status\na,b,1.50,777,cancelled\n", "777 a b 1.50"),
    ]);
    refused("a,b,1.50,007\na,b,1.50,008\n", &["line 2", "008"]);
    refused("from,to,amount,id,Status\na,b,1.50,777,open\na,b,1.50,778,open\n", &["--ignore-column"]);
}

#[test]
fn date_more_than_90_days_ahead_is_refused() {
    let day = Day::of(raftbank_os::time::now_ms() + 100 * 86_400_000);
    needs_flag(&format!("a;b;1;x;;{day}\n"), 1, "--allow far-dates", &format!("x a b 1.00 @{day}"));
}

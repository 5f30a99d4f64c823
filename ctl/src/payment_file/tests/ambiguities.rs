//! Ambiguous files: which are refused, which need a confirmation, and which are paid.

use raftbank_ledger::Asset;

use super::{asset, needs_flag, priced, read, read_as, refused, warnings};
use crate::commands::accounts::{batch, linked};

const ALLOW: &str = "--allow number-after-amount";

fn ambiguities_in(asset: Asset, file: &str, flags: &[&str]) -> String {
    priced(&batch::SCHEMA, asset, file.as_bytes(), flags).expect(file).ambiguities.text()
}

fn ambiguities(file: &str) -> String {
    ambiguities_in(asset("EUR", 2), file, &[])
}

#[test]
fn split_is_refused_if_there_is_other_evidence() {
    for (rows, evidence) in [
        ("a,b,980.00,inv-1,rent\na,c,1,250,inv-2", "another shape"),
        ("a,b,12,50\na,b,1,250\na,b,3,x", "another shape"),
        ("a,b,980.00,100234\na,c,1,250", "another shape"),
        ("a,b,980.00,000417\na,c,12,50", "another shape"),
        ("a,b,12,50,100234\na,b,7,25,100235\na,c,30,100236", "another shape"),
        ("a,b,1,250,000", "further group"),
        ("a,b,1,250,000.00", "further group"),
        ("a,b,1,25,000", "further group"),
        ("a,b,1,250,00", "further group"),
        ("a,b,1 250,50", "further group"),
        ("a,b,1'250,50", "further group"),
        ("a,b,1.250,50", "grouped in thousands"),
        ("a,b,€12,50", "currency"),
        ("a,b,EUR 1,250", "currency"),
        ("a,b,12,50,EUR", "currency"),
        ("a,b,0,50", "0 alone"),
    ] {
        refused(format!("from,to,amount,id,memo\n{rows}\n"), &["split at its comma", evidence, ALLOW]);
    }
    needs_flag("from,to,amount,id,memo\na,b,9.50,i-1\na,c,1,250,i-2\n", 3, ALLOW, "i-1 a b 9.50; 250 a c 1.00 [i-2]");
    refused("from,to,amount,id\na,b,3,75\na,c,7,75\n", &["looks like one amount", "would repeat line 2", ALLOW]);
    refused("from,to,amount,id\na,b,3.50,7\na,b,3,8\na,b,4,8\n", &["already used on line 3"]);
}

#[test]
fn mark_or_unit_after_the_digits_is_refused_under_any_header() {
    let tails = "250.-|250.--|250.–|250/-|50-|250€|50 EUR|50eur|250.- CHF|250.-CHF|50 Fr.|50 kr|50zł|50 Euro|250 US$|\
                 250円|250.00 Taler|50 PTS";
    for tail in tails.split('|') {
        for header in ["", "from,to,amount,memo\n", "from,to,amount,note\n", "from,to,amount,\n"] {
            let file = format!("{header}a,b,1,{tail}\n");
            let legs = read_as(&linked::SCHEMA, asset("EUR", 2), file.as_bytes(), "");
            assert!(legs.is_err_and(|why| why.contains("split at its comma")), "{file}");
        }
    }
    refused("from,to,amount,id\na,b,1,250.-\n", &["split at its comma"]);
    refused("from,to,amount,id\na,b,12,50 kr\n", &["split at its comma"]);
    needs_flag("from,to,amount,memo\na,b,1,250.-\n", 2, ALLOW, "p:2 a b 1.00 [250.-]");
    assert!(read("a,b,1,250.-\n", "--columns from,to,amount,skip").is_err_and(|why| why.contains("split")));
}

#[test]
fn split_without_evidence_shows_both_readings() {
    let warning = ambiguities("from,to,amount,id\na,b,12,50\na,c,1,250\n");
    assert!(
        warning.contains("line 2: \"12,50\" is read as 12.00 EUR with the id \"50\", but may be 12.50 EUR"),
        "{warning}"
    );
    assert!(warning.contains("line 3: \"1,250\" is read as 1.00 EUR"), "{warning}");
    assert!(warning.contains("1250.00 EUR"), "{warning}");
    for file in [
        "a,b,9,98\na,c,19,99\n",
        "a,b,12,1\na,b,7,2\n",
        "from,to,amount,id\na,b,5,999\na,b,5,1000\n",
        "from,to,amount,id\na,b,5,17\na,b,5,230\na,b,5,1042\n",
        "from,to,amount,id\na,b,5.50,17\na,b,5,18\na,b,5,100234\na,b,5,100235\n",
        "from,to,amount,id,currency\na,b,12,50,EUR\n",
        "from,to,amount,memo\na,b,12,2 cups\n",
        "from,to,amount,memo\na,b,50,50 EUR voucher\n",
        "from,to,amount,memo\na,b,1,250k\n",
        "from,to,amount,memo\na,b,12,50 per item\n",
        "from,to,amount,memo\na,b,12,5000\n",
    ] {
        assert!(ambiguities(file).contains("split at its comma"), "{file}");
        assert_eq!(ambiguities_in(asset("EUR", 2), file, &["--allow=number-after-amount"]), "", "{file}");
    }
    let legs = priced(&linked::SCHEMA, asset("EUR", 2), b"from,to,amount,id\na,b,12,50\na,c,1,250\n", &[]);
    assert!(legs.expect("as released").ambiguities.text().contains("may be 1250.00 EUR"));
    let many = ambiguities(&(1..=500).map(|id| format!("a,b,{id},{id}\n")).collect::<String>());
    assert!(many.contains("500 rows in total"), "{many}");
    assert_eq!(many.lines().count(), 12, "{many}");
}

#[test]
fn cell_that_cannot_continue_the_amount_is_unambiguous() {
    for file in [
        "from,to,amount,id\na,b,12.00,50\na,b,\"12\",51\na,b,12,\"52\"\n",
        "from;to;amount;id\na;b;12;50\n",
        "from,to,amount,id\na,b,12,1000\na,b,12,1001\na,b,1250,250\n",
        "from,to,amount,id\na,b,12,12ab34cd\na,b,12,55abcdef\na,b,12,1-EUR\na,b,12,17-3\na,b,1,2-rent\n",
        "from,to,amount,memo\na,b,12,12 Main Street\na,b,12,30 Nov 2024\n",
        "from,to,amount,date\na,b,12,30.11.2024\na,b,12,20241130\n",
    ] {
        assert_eq!(ambiguities(file), "", "{file}");
    }
    assert_eq!(ambiguities_in(asset("JPY", 0), "from,to,amount,id\na,b,12,50\na,b,12,inv-1\n", &[]), "");
    assert_eq!(ambiguities_in(asset("KWD", 3), "from,to,amount,id\na,b,1.250,1\na,b,0.500,2\n", &[]), "");
    let yen = |file: &str| read_as(&batch::SCHEMA, asset("JPY", 0), file.as_bytes(), "");
    assert!(yen("a,b,12,50\n").is_err(), "as 0.3.0 refused it");
    assert!(yen("from,to,amount,id\na,b,1,250\na,b,12,inv-1\n").is_err());
}

#[test]
fn comma_in_an_earlier_cell_may_have_moved_the_amount() {
    for (file, other) in [
        ("from,to,Gross,amount,memo\na,b,900.00,700.00,wage\na,c,1,250.00,990.00\n", "990.00"),
        ("from,to,Gross,amount,Note\na,c,1,250.00,990.00\n", "990.00"),
        ("from,to,memo,amount,id\na,b,Invoices 17,18,40.00\n", "40.00"),
    ] {
        assert!(ambiguities(file).contains(&format!("but may be \"{other}\", moved by a comma")), "{file}");
        assert_eq!(ambiguities_in(asset("EUR", 2), file, &["--allow=number-after-amount"]), "", "{file}");
    }
    for file in [
        "from,to,Gross,amount,Fee\na,b,900.00,700.00,5.00\n",
        "from,to,memo,amount,id\na,b,Invoice 17,18.00,40\n",
        "from,to,memo,amount,id\na,b,\"Invoice 17\",18.00,4.1\n",
        "from;to;memo;amount;id\na;b;Invoice 17;18;4.1\n",
    ] {
        assert_eq!(ambiguities(file), "", "{file}");
    }
}

#[test]
fn asset_without_decimals_settles_the_mark() {
    let yen = |file: &str| read_as(&batch::SCHEMA, asset("JPY", 0), file.as_bytes(), "").map(|rows| rows.join("; "));
    for file in ["a,b,\"1,250\"\n", "a;b;1.250\n"] {
        assert_eq!(yen(file).as_deref(), Ok("p:1 a b 1250"), "{file}");
        assert_eq!(ambiguities_in(asset("JPY", 0), file, &[]), "");
    }
    for file in ["a;b;1,250\n", "a;b;¥1,250\n", "a\tb\t1.250\n"] {
        assert_eq!(yen(file).as_deref(), Ok("p:1 a b 1250"), "{file}");
        assert!(ambiguities_in(asset("JPY", 0), file, &[]).contains("may be unrounded"), "{file}");
    }
    assert!(yen("a,b,333.333\n").is_err_and(|why| why.contains("round it")));
    assert_eq!(yen("a;b;3,000\na;b;1,250\n").as_deref(), Ok("p:1 a b 3000; p:2 a b 1250"));
    for file in ["a;b;3,000\n", "a;b;1.250\na;b;1,250\n"] {
        assert!(yen(file).is_err_and(|why| why.contains("--decimal-mark")), "{file}");
    }
    refused("a,b,1.234\n", &["too many decimals", "--decimal-mark comma"]);
    assert!(read_as(&batch::SCHEMA, asset("KWD", 3), b"a;b;1,234\n", "").is_err());
}

#[test]
fn ignored_column_must_not_contradict_the_payment() {
    let skip = "--columns from,to,amount,skip";
    for (column, cause) in [
        ("Währung\na;b;100;USD", "\"Währung\" has \"USD\""),
        ("Devise\na;b;100;EUR\na;b;1;$", "line 3"),
        ("\na;b;100;gbp", "column 4 has"),
        ("Unit\na;b;100;PTS", "\"PTS\""),
        ("S/H\na;b;10,00;H\na;b;4,00;S", "line 2: the ignored column \"S/H\" has debit and credit marks"),
        ("S/H\na;b;10,00;H", "marks"),
        ("Type\na;b;10;Debit\na;b;4;Credit", "line 3"),
        ("CdtDbtInd\na;b;10;CRDT", "marks"),
        ("Af Bij\na;b;10;Af\na;b;4;Bij", "marks"),
        ("Direction\na;b;10;OUT\na;b;4;IN", "marks"),
        ("Sign\na;b;10;+\na;b;4;-", "marks"),
    ] {
        let file = format!("from;to;amount;{column}\n");
        refused(&file, &[cause, "--columns"]);
        assert!(read(&file, skip).is_ok(), "{file}");
    }
    for column in [
        "Original amount;Original currency\na;b;92;100;USD",
        "Approver\na;b;100;BOB",
        "Type\na;b;1;credit",
        "S/H\na;b;1;S",
    ] {
        assert!(ambiguities(&format!("from;to;amount;{column}\n")).contains("ignored column"), "{column}");
    }
    for column in [
        "Währung\na;b;100;EUR\na;b;1;€",
        "Währung\na;b;100;Euro\na;b;1;",
        "Size\na;b;1;S",
        "Grade\na;b;1;C\na;b;1;D\na;b;1;A",
        "Dept\na;b;1;HR\na;b;1;IT\na;b;1;ALL",
    ] {
        assert_eq!(ambiguities(&format!("from;to;amount;{column}\n")), "", "{column}");
    }
}

#[test]
fn ids_that_a_spreadsheet_changes_are_named() {
    assert!(warnings(b"from,to,amount,id\na,b,120.50,000417\n").contains("leading zeros of ids such as 000417"));
    assert_eq!(warnings(b"from,to,amount,id\na,b,120.50,0\na,b,1.50,0a\n"), "");
    assert!(warnings(b"a,b,120.50,1234567890123456\n").contains("to 15 digits"));
    assert_eq!(warnings(b"a,b,120.50,123456789012345\n"), "");
    assert!(ambiguities("a,b,1.50,1.23457E11\n").contains("spreadsheet rounded"));
    assert_eq!(ambiguities("a,b,1.50,12e45\n"), "");
}

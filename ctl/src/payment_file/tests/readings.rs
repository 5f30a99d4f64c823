//! A file is paid if it has one consistent reading. Otherwise the refusal names a flag that selects one.

use super::{asset, needs_flag, priced, read, read_as, refused};
use crate::commands::accounts::batch;

/// Like [`needs_flag`], with `--from a`.
#[track_caller]
fn payout_needs(file: &str, flag: &str, settled: &str) {
    let why = read(file, "--from a").expect_err(file);
    assert!(why.contains(flag), "{file:?}: {why}");
    let flags = flag.strip_suffix(" without --from").map_or(format!("--from a {flag}"), str::to_owned);
    assert_eq!(read(file, &flags).as_deref(), Ok(settled), "{file:?}");
}

#[track_caller]
fn last_payout_is(file: &str, expected: &str) {
    let rows = read(file, "--from a").expect(file);
    assert!(rows.ends_with(expected), "{file:?}: {rows}");
}

#[test]
fn third_decimal_is_never_taken_for_thousands() {
    let commission = "from;to;sales;amount\na;b;247,50;12,375\na;c;400,00;20\n";
    needs_flag(commission, 2, "--decimal-mark point", "p:2 a b 12375.00; p:3 a c 20.00");
    for file in ["a\tb\t12.345\n", "a|b|12.345\n", "a;b;12.345 €\n"] {
        needs_flag(file, 1, "--decimal-mark comma", "p:1 a b 12345.00");
        assert!(read(file, "").is_err_and(|why| !why.contains("--decimal-mark point")), "that would fail too");
    }
    last_payout_is("to;sales;amount\nb;24.750,50;1.237\n", "a b 1237.00");
    refused("from;to;rate;amount\na;b;0.05;12,375\n", &["round it"]);
    // The points may be unrounded as well.
    refused("points;b;1,255\na;b;12,375\n", &["line 2", "round it"]);
}

#[test]
fn ignored_column_of_accounts_needs_a_role() {
    needs_flag("from,to,amount,Beneficiary\na,b,1,c\n", 2, "--columns from,skip,amount,to", "p:2 a c 1.00");
    for heading in ["destination_account_id", "Pay To", "payTo", "Empfänger", ""] {
        let file = format!("account_id,{heading},amount\nb,c,10.00\n");
        payout_needs(&file, "--columns skip,to,amount", "p:2 a c 10.00");
        payout_needs(&file, "--columns to,skip,amount", "p:2 a b 10.00");
    }
    for heading in ["source", "paid by", "From Account Number", "Account Name", "Payer"] {
        for payee in ["destination", "to"] {
            let file = format!("May\n{heading},{payee},amount\nb,c,10.00\n");
            payout_needs(&file, "--columns from,to,amount without --from", "p:3 b c 10.00");
            payout_needs(&file, "--columns skip,to,amount", "p:3 a c 10.00");
        }
    }
    for file in [
        "account,destination_account_id,amount\nb,Unknown,1\n",
        "account,Pay To,amount\nb,Unknown,1\nb,Mistyped,1\nb,c,1\n",
        "source,payee,amount\na,b,1\na,b,1\nc,b,1\n",
    ] {
        assert!(read(file, "--from a").is_err_and(|why| why.contains("--columns")), "{file}");
    }
}

#[test]
fn names_channels_and_counts_are_not_parties() {
    for file in [
        "payee,Payee Name,amount\nb,Kim Lee,5\n",
        "payee,source,amount\nc,shop,1\nc,shop,1\nb,Web,5\n",
        "payee,channel,approved_by,amount\nb,shop,c,5\n",
        "payee,source,login,amount\nb,a,b,5\n",
        "payee,items,amount\nb,200,5\n",
        "seller_id,destination_account_id,amount\nb,DE89370400440532013000,5\n",
        "from,to,merchant,amount\na,b,c,5\n",
        "to,Customer,amount\nb,c,5\n",
        "payee,Requested by,Location,amount\nb,c,shop,5\n",
    ] {
        last_payout_is(file, "a b 5.00");
    }
}

#[test]
fn title_must_not_be_a_payment_or_contradict_one() {
    for title in [
        "c,",
        "c",
        "\"c\",,",
        "c;",
        "From: c",
        "Payouts from c",
        "USD payments",
        "All amounts in US dollars",
        "Amounts in cents",
        "Amounts in USD",
        "# Currency: SEK",
    ] {
        payout_needs(&format!("{title}\nb,5.00\n"), "--skip-lines 1", "p:2 a b 5.00");
    }
    needs_flag("a,,\na,b,5\n", 1, "--skip-lines 1", "p:2 a b 5.00");
    assert!(read(",7.00\nb,5.00\n", "--from a").is_err());
    for title in ["Payouts,", "a", "From: a", "CAD team", "Amounts in euros", "Amounts in EUR", "payroll\nto,amount"] {
        last_payout_is(&format!("{title}\nb,5.00\n"), "a b 5.00");
    }
}

#[test]
fn foreign_currency_is_refused_unless_it_has_its_own_amount() {
    let file = |(headings, cells)| format!("to;amount;{headings}\nb;100;{cells}\n");
    for columns in [
        ("Original currency;", "USD;"),
        ("Original amount;Original currency", "100,00;USD"),
        ("Invoice no;Invoice currency", "1042;USD"),
        ("Währung;", "US-Dollar;"),
        ("Valuta;", "Kr;"),
        ("Whg;", "TRY;"),
        ("Cur;", "840;"),
        ("payoutCurrency;", "TRY;"),
        ("Payment currency;", "Baht;"),
        ("Unit;", "Dollars;"),
        ("Gross;", "$100.00;"),
        ("Amount (USD);", "100;"),
        ("Note;", "amount in USD;"),
        ("currency;", "USD;"),
    ] {
        payout_needs(&file(columns), "--columns to,amount,skip,skip", "p:2 a b 100.00");
    }
    for columns in [
        ("Original amount;Original currency", "108,50;USD"),
        ("currency;Invoice currency", "EUR;USD"),
        ("Fee;Fee currency", "2;USD"),
        ("Cur;Währung", "978;Euro"),
        ("Valuta;Original currency", "30.11.2024;N/A"),
        ("Amount (USD);Note", "108;was 108 USD"),
        ("Description;", "Training in CAD;"),
        ("Language;Currency rate", "FR;1,08"),
    ] {
        last_payout_is(&file(columns), "a b 100.00");
    }
    let is_paid =
        |code, name| read_as(&batch::SCHEMA, asset(code, 2), file(("Valuta", name)).as_bytes(), "--from a").is_ok();
    assert!(is_paid("NOK", "Kr"));
    assert!(is_paid("ISK", "Kr"));
    assert!(is_paid("CAD", "Dollars"));
    assert!(!is_paid("CAD", "US Dollar"));
    payout_needs("b,5.00,x,USD\n", "--columns to,amount,id,memo,date", "x a b 5.00 [USD]");
}

#[test]
fn round_amount_before_a_numeric_column_is_paid() {
    for rows in [
        "orders,currency\nb,1200.50,40,EUR\nc,900,30,EUR",
        "fee\nb,12.50,0.35\nc,900,0",
        "orders\nb,\"2,728.97\",5\nc,900,139",
        "hours\nb,12.50,37.5\nc,900,40",
        "centre\nb,1200.50,410\nc,900,420",
        "gross,currency\nb,12.50,14.25,EUR\nc,900,950.00,EUR",
        "orders,items\nb,1200.50,40,50\nc,900,100,200",
    ] {
        let file = format!("payee,amount,{rows}\n");
        last_payout_is(&file, "p:3 a c 900.00");
        let priced = priced(&batch::SCHEMA, asset("EUR", 2), file.as_bytes(), &["--from=a"]).expect("paid");
        assert_eq!(priced.ambiguities.text(), "", "{file}");
    }
    last_payout_is("payee,amount,centre\nb,12.50,410\nc,900,420\n", "a c 900.00");
    assert_eq!(read("to,amount,orders\nc,900,30\n", "--from a --decimal-mark point").as_deref(), Ok("p:2 a c 900.00"));
}

#[test]
fn numeric_column_does_not_hide_a_split() {
    for rows in [
        "orders\nb,12.50,40\nc,1,250,30",
        "orders\nb,12.50,40\nb,7.50\nc,1,250",
        "orders,note\nb,12.50,40,May\nc,12,50,30",
        "centre\nb,1,250\nb,10.50,410\nb,11.00,420",
        "memo\nb,1,250\nb,1980.50,4101",
        "memo\nb,12,500\nb,1980.50,4101\nb,750.00,4202",
        "fee\nb,1200.50,2.50\nc,1,250.00",
        "orders\nb,1200.50,40\nc,1,000",
        "orders\nb,12.50,40\nc,12,50 €",
        "memo\nb,12.50,17\nb,1.50,rent\nc,12,50",
        "orders\nb,12,50\nc,7,25",
    ] {
        let why = read(format!("payee,amount,{rows}\n"), "--from a").expect_err(rows);
        assert!(why.contains("split at its comma"), "{rows}: {why}");
    }
}

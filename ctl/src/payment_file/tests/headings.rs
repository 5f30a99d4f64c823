//! Unknown columns and titles: which are ignored, and which refuse the file.

use super::{needs_flag, pays, read, refused};

#[test]
fn unknown_column_is_refused_if_its_heading_suggests_that_it_matters() {
    for (subject, headings) in [
        ("a state", "Status|STATE|payment_status|isCancelled|Paid?|Approved|On hold|Zahlungsstatus|Do not pay|skip"),
        ("a date", "Due|Payment Date|executionDate|created_at|Buchungsdatum|Valid date|Period"),
        ("a currency", "Währung|Payment currency|payoutCurrency|Cur|Amount (USD)|Total €|Unit|Valuta"),
        ("a direction", "Direction|Type|Debit/Credit|D/C|S/H|CdtDbtInd|Af Bij|Sign|+/-|Transaction type"),
        ("a party", "Beneficiary|Payee Name|Pay To|paid by|source|IBAN|destination_account_id|Empfänger|Gegenkonto"),
    ] {
        for heading in headings.split('|') {
            // The cell is empty, so only the heading can count.
            let file = format!("from;to;amount;{heading}\na;b;1;\n");
            refused(&file, &["line 1", subject, &format!("--ignore-column {heading:?}")]);
        }
    }
}

#[test]
fn other_columns_are_ignored() {
    let headings = "Department|Name|Employee|Cost centre|Business unit|Remarks|Invoice no|Fee|Hours|Update|Customer|#";
    for heading in headings.split('|') {
        for cell in ["Sales", "cancelled", "EUR", "USD desk", "TOP", "c"] {
            pays(&[(&format!("from;to;amount;{heading}\na;b;1;{cell}\n"), "p:2 a b 1.00")]);
        }
    }
}

#[test]
fn unknown_column_must_not_name_another_currency() {
    for heading in ["Code", "通貨"] {
        let file = format!("from;to;amount;{heading}\na;b;1;USD\n");
        refused(&file, &["line 2", "would be paid in EUR", "--ignore-column"]);
        assert_eq!(read(&file, &format!("--ignore-column {heading}")).as_deref(), Ok("p:2 a b 1.00"));
    }
}

#[test]
fn flags_say_that_a_column_does_not_matter() {
    let file = "from,to,amount,Status,IBAN,date\na,b,1.00,open,DE89,soon\n";
    for flags in [
        "--ignore-column status --ignore-column IBAN --ignore-column Date",
        "--columns from,to,amount,skip,skip,skip",
        "--columns from,to,amount,skip,skip,date --ignore-column date",
    ] {
        assert_eq!(read(file, flags).as_deref(), Ok("p:2 a b 1.00"), "{flags}");
    }
    for (file, flags, cause) in [
        (file, "--ignore-column Status --ignore-column date", "\"IBAN\""),
        (file, "--ignore-column Stauts", "no column \"Stauts\""),
        (file, "--ignore-column amount", "amount is missing"),
        ("a,b,1\n", "--ignore-column Status", "needs a file with a header"),
    ] {
        assert!(read(file, flags).is_err_and(|why| why.contains(cause)), "{flags}");
    }
    let rivals = "payee,account,amount\nb,c,5\n";
    assert_eq!(read(rivals, "--from a --ignore-column account").as_deref(), Ok("p:2 a b 5.00"));
}

#[test]
fn column_without_a_heading_must_be_empty_or_the_first() {
    needs_flag("from,to,amount,\na,b,1,cancelled\n", 2, "--columns from,to,amount,skip", "p:2 a b 1.00");
    pays(&[(",from,to,amount\n0,a,b,1\n", "p:2 a b 1.00")]);
}

#[test]
fn title_must_not_be_a_payment_or_contradict_one() {
    let titles = "c,|c|\"c\",,|c;|From: c|Payouts from c|USD payments|All amounts in US dollars|Amounts in cents|\
                  # Currency: SEK";
    for title in titles.split('|') {
        let file = format!("{title}\nb,5.00\n");
        assert!(read(&file, "--from a").is_err_and(|why| why.contains("--skip-lines 1")), "{title}");
        assert_eq!(read(&file, "--from a --skip-lines 1").as_deref(), Ok("p:2 a b 5.00"));
    }
    needs_flag("a,,\na,b,5\n", 1, "--skip-lines 1", "p:2 a b 5.00");
    assert!(read(",7.00\nb,5.00\n", "--from a").is_err());
    for title in ["Payouts,", "a", "From: a", "ALL STAFF", "Amounts in euros", "Amounts in EUR", "payroll\nto,amount"] {
        assert!(read(format!("{title}\nb,5.00\n"), "--from a").is_ok_and(|row| row.ends_with("a b 5.00")), "{title}");
    }
    assert!(read("b,5.00,x,USD\n", "--from a").is_err_and(|why| why.contains("in the place of the memo")));
}

//! `--from ACCOUNT`: files without a payer column.

use super::{read, refused};

#[test]
fn file_without_a_payer_column_is_paid_from_the_named_account() {
    for (file, expected) in [
        ("b,12.50\nc,3\n", "p:1 a b 12.50; p:2 a c 3.00"),
        ("b;12,50;x;rent;2024-01-02\n", "x a b 12.50 [rent] @2024-01-02"),
        ("b,12.50,1001\n", "1001 a b 12.50"),
        ("Payouts 2024\nb,5\n", "p:2 a b 5.00"),
        ("Amount,To\n5,b\n", "p:2 a b 5.00"),
        ("Payout report\nRecipient;Name;Amount;Currency\nb;Bo;12,50;EUR\n", "p:3 a b 12.50"),
        ("id,seller_id,amount\nx,b,5\n", "x a b 5.00"),
    ] {
        assert_eq!(read(file, "--from a").as_deref(), Ok(expected), "{file:?}");
    }
    let named = "--from a --skip-lines 1 --columns to,skip,amount";
    assert_eq!(read("Shop,Gross,Net\nb,5,4.50\n", named).as_deref(), Ok("p:2 a b 4.50"));
}

#[test]
fn payer_in_the_file_must_be_the_named_account() {
    for file in
        ["a,b,5\n", "from,to,amount\na,b,5\n", "from,to,amount\n,b,5\n", "Payer,Payee,Amount\na,b,5\n", "a,200,5\n"]
    {
        assert!(read(file, "--from a").is_ok_and(|row| row.contains(" a ") && row.ends_with(" 5.00")), "{file:?}");
    }
    for file in ["a,b,5\nc,b,5\n", "from,to,amount\nc,b,5\n", "Sender Account,to,amount\nc,b,5\n"] {
        let why = read(file, "--from a").expect_err(file);
        assert!(why.contains("line 2: the row is paid by \"c\", but --from names a"), "{why}");
    }
    assert_eq!(read("from,to,amount\nc,b,5\n", "--from a --columns skip,to,amount").as_deref(), Ok("p:2 a b 5.00"));
}

#[test]
fn ambiguous_payout_file_pays_nothing() {
    for (file, cause) in [
        ("c,200,5000\n", "200 can be the amount, or an account"),
        ("b,12,50\n", "split at its comma"),
        ("b,12.50\nTotal,12.50\n", "totals row"),
        ("to,amount\nb,12.50\n,12.50\n", "totals row"),
        ("from,to,amount\n,b,12.50\n,Total,12.50\n", "totals row"),
        ("to,amount,date\nb,12.50\nTotal,12.50,1 row\n", "totals row"),
        ("b,12.50,USD\n", "--columns to,amount,currency,id"),
        ("payee,account,amount\nb,c,5\n", "appears twice"),
        ("Shop,Net\nb,5\n", "--columns"),
        ("b,5\nb\n", "a row is to,amount[,id[,memo[,date]]]"),
    ] {
        let why = read(file, "--from a").expect_err(file);
        assert!(why.contains(cause), "{file:?}: {why}");
    }
    assert!(read("b,5\n", "--from a/b").is_err_and(|why| why.starts_with("--from: ")));
    for file in ["b,12.50\n", "to,amount\nb,5\n", "Recipient;Amount;Id\nb;5;17\n"] {
        refused(file, &["no payer column", "--from ACCOUNT"]);
    }
    assert!(read("b,5\n", "--columns to,amount").is_err_and(|why| why.contains("--from ACCOUNT")));
}

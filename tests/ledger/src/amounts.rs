//! Asset codes, and how amounts are parsed and formatted.

use proptest::prelude::*;
use raftbank_ledger::{Amount, AmountError, Asset, Balance, Money};

fn asset(code: &str, decimals: u8) -> Asset {
    Asset::new(code, decimals).unwrap()
}

#[test]
fn balance_is_formatted_with_its_assets_decimals() {
    let eur = asset("EUR", 2);
    let gold = asset("GOLD", 0);
    let wei = asset("WEI", 18);
    for (text, shown) in [
        (eur.show(1_250), "12.50"),
        (eur.show(5), "0.05"),
        (eur.show(0), "0.00"),
        (eur.show(-5), "-0.05"),
        (eur.show(-1_250), "-12.50"),
        (gold.show(-7), "-7"),
        (Asset::NONE.tell(7), "7"),
        (eur.tell(7), "0.07 EUR"),
        (wei.show(1), "0.000000000000000001"),
        (eur.show(Balance::MIN), "-1701411834604692317316873037158841057.28"),
    ] {
        assert_eq!(text, shown);
    }
}

#[test]
fn codes_are_limited_to_what_accounting_tools_accept() {
    for code in ["", "E", "eur", "1INCH", "EU R", "ÉUR", "ABCDEFGHIJKLMNOP"] {
        assert!(Asset::new(code, 2).is_err(), "{code}");
    }
    assert_eq!((asset("ABCDEFGHIJKLMNO", 18).code(), asset("EUR", 2).code()), ("ABCDEFGHIJKLMNO", "EUR"));
    assert!(Asset::new("EUR", 19).is_err());
}

#[test]
fn amount_is_positive_and_within_its_assets_decimals() {
    let eur = Asset::new("EUR", 2).unwrap();
    for (text, units) in [("1", 100), ("12.5", 1_250), ("12.50", 1_250), ("0.01", 1), ("007", 700)] {
        assert_eq!(eur.amount(text).map(Amount::get), Ok(units), "{text}");
    }
    assert_eq!(Asset::NONE.amount("9223372036854775807").map(Amount::get), Ok(Amount::MAX));
    assert_eq!(eur.amount("92233720368547758.07").map(Amount::get), Ok(Amount::MAX));
    let not = |text: &str| AmountError::NotANumber(text.into(), "50");
    for (text, wanted) in [
        ("0", AmountError::Zero),
        ("", AmountError::Empty),
        ("-50", AmountError::Negative("-50".into())),
        ("-1.5", AmountError::Negative("-1.5".into())),
        ("1.5", AmountError::Fraction("1.5".into())),
        ("1.", not("1.")),
        (".5", not(".5")),
        ("1,5", not("1,5")),
        ("abc", not("abc")),
        ("+5", not("+5")),
        (" 5", not(" 5")),
        ("1e3", not("1e3")),
        ("0x10", not("0x10")),
        ("9223372036854775808", AmountError::TooLarge("9223372036854775808".into(), Amount::MAX.to_string())),
        ("18446744073709551616", AmountError::TooLarge("18446744073709551616".into(), Amount::MAX.to_string())),
    ] {
        assert_eq!(Asset::NONE.amount(text), Err(wanted), "{text:?}");
    }
    assert_eq!(eur.amount("0.00"), Err(AmountError::Zero));
    assert_eq!(eur.amount("12.505").unwrap_err().to_string(), "12.505 has too many decimals: EUR has 2");
    let negative = eur.amount("-5").unwrap_err().to_string();
    assert_eq!(negative, "the amount must be positive, not -5", "no one advice suits a transfer and a refund");
    let large = eur.amount("92233720368547758.08").unwrap_err().to_string();
    assert_eq!(large, "92233720368547758.08 is too large; the largest amount is 92233720368547758.07 EUR");
}

proptest! {
    #[test]
    fn formatted_amount_parses_back(units in 1..=Amount::MAX, decimals in 0_u8..=18) {
        let asset = asset("XYZ", decimals);
        let money = Money { amount: Amount::new(units).unwrap(), asset };
        prop_assert_eq!(asset.amount(&money.number()), Ok(money.amount));
        prop_assert_eq!(Money::parse(&money.number(), "XYZ"), Ok(money));
    }
}

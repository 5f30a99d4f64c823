use raftbank_httpd::internals::ui::amounts::{grouped, ungrouped};

#[test]
fn thousands_are_grouped() {
    for (plain, shown) in [
        ("0", "0"),
        ("-999.99", "-999.99"),
        ("1000", "1,000"),
        ("-123456.7890", "-123,456.7890"),
        ("1.500", "1.500"),
        ("20.000000", "20.00"),
        ("0.172607", "0.172607"),
        ("unlimited", "unlimited"),
    ] {
        assert_eq!(grouped(plain), shown);
    }
}

#[test]
fn possible_decimal_comma_is_kept() {
    assert_eq!([ungrouped(" 1,250.00 "), ungrouped("1,250,000")], ["1250.00", "1250000"]);
    for text in ["1,5", "1,250", "1.250,00", "12,50.00", "1,,250"] {
        assert_eq!(ungrouped(text), text);
    }
}

use bankctl::internals::payment_file::date::*;
use bankctl::internals::payment_file::options::DateOrder;
use raftbank_client::when;

#[test]
fn date_that_the_ledger_would_refuse_is_not_a_reading() {
    let in_2024 = |text| choose(text, &ORDERS, |day| day.parts().0 <= 2025).ok().map(|day| day.to_string());
    assert_eq!(in_2024("24.12.26").as_deref(), Some("2024-12-26"));
    assert_eq!(in_2024("26.12.24").as_deref(), Some("2024-12-26"));
    assert_eq!(in_2024("24.12.23"), None, "both readings are possible");
}

#[test]
fn day_too_far_ahead_fits_no_order() {
    let year = when::today().parts().0;
    assert!(fits(&format!("24.12.{year}"), DateOrder::Dmy));
    assert!(!fits(&format!("24.12.{}", year + 3), DateOrder::Dmy));
}

use raftbank_httpd::internals::ui::month::{Month, day_at, ordinal};

#[test]
fn days_and_their_ordinals_agree() {
    for number in (0..2_932_896).step_by(97) {
        assert_eq!(ordinal(day_at(number)), number);
    }
}

#[test]
fn month_ends_where_the_next_one_begins() {
    let month = |text| Month::parse(text).unwrap();
    assert_eq!((month("2026-12").next(), month("2026-01").before()), (month("2027-01"), Some(month("2025-12"))));
    assert_eq!(month("1970-01").before(), None);
    for (text, from, to) in [("2028-02", 20_280_201, 20_280_229), ("2026-12", 20_261_201, 20_261_231)] {
        let (first, last) = month(text).days();
        assert_eq!((first.number(), last.number()), (from, to));
    }
    for text in ["", "2026", "2026-13", "1969-12", "2026-1", "2026-11-30"] {
        assert_eq!(Month::parse(text), None, "{text}");
    }
}

use raftbank_client::ChartPoint;
use raftbank_client::ledger::{Balance, Day};
use raftbank_httpd::internals::ui::balance_chart::ticks;
use raftbank_httpd::internals::ui::month::{day_at, ordinal};

/// The path through single movements, each with its day counted from the first.
fn line(opening: Balance, balances: &[(u32, Balance)], days: u32, range: (Balance, Balance)) -> String {
    let start = ordinal(Day::of(0));
    let point = |&(day, balance): &(u32, Balance)| ChartPoint {
        date: day_at(start + day),
        movements: 1,
        low: balance,
        high: balance,
        balance,
    };
    raftbank_httpd::internals::ui::balance_chart::line(
        opening,
        &Vec::from_iter(balances.iter().map(point)),
        start,
        days,
        range,
    )
}

#[test]
fn merged_point_is_as_wide_as_its_movements_and_shows_its_extremes() {
    let point = |movements, low, high, balance| ChartPoint { date: Day::of(0), movements, low, high, balance };
    let path = raftbank_httpd::internals::ui::balance_chart::line(
        0,
        &[point(9, 10, 90, 50), point(1, 25, 25, 25)],
        ordinal(Day::of(0)),
        1,
        (0, 100),
    );
    assert_eq!(path, "M0 100.0H450V90.0V10.0V50.0H950V75.0H1000");
}

#[test]
fn axis_has_round_values_around_the_balances_and_zero() {
    assert_eq!(ticks(120, 1_572), [0, 500, 1_000, 1_500, 2_000]);
    assert_eq!(ticks(-30, 45), [-40, -20, 0, 20, 40, 60]);
    assert_eq!((ticks(0, 0), ticks(-1, -1)), (vec![0, 1], vec![-1, 0]));
    assert!(ticks(i64::MIN.into(), i64::MAX.into()).len() <= 6);
}

#[test]
fn posting_is_drawn_on_its_value_date() {
    assert_eq!(line(0, &[(3, 100), (9, 50), (9, 25)], 10, (0, 100)), "M0 100.0H350V0.0H925V50.0H975V75.0H1000");
}

#[test]
fn many_postings_keep_their_extremes_in_a_short_path() {
    let balances = Vec::from_iter((0..100_000).map(|at| (0, if at == 777 { 100 } else { at % 2 })));
    let path = line(0, &balances, 1, (0, 100));
    assert!(path.len() < 20_000 && path.contains("V0.0"), "{}", path.len());
}

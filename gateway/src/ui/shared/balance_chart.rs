//! An account's balance over a range of value dates, as inline SVG with both axes.

use std::fmt::Write;

use maud::{Markup, html};
use raftbank_client::ledger::{Balance, Day};
use raftbank_client::{ChartPoint, StatementHeader};

use super::amounts::{balance, number};
use super::month::{day_at, ordinal};

/// Width of the view box, which CSS stretches to fit. Its height is 100.
const WIDTH: f64 = 1_000.0;
/// Labels of the time axis: both ends and the middle. More do not fit on a phone.
const DAY_LABELS_MAX: u32 = 3;

/// Draws the balance from the start of `first` to the end of `last`.
pub fn draw(header: &StatementHeader, points: &[ChartPoint], first: Day, last: Day) -> Markup {
    let start = ordinal(first);
    let days = ordinal(last).saturating_sub(ordinal(first)) + 1;
    let all = || points.iter().flat_map(|point| [point.low, point.high]).chain([header.opening]);
    let low = all().min().unwrap_or(0);
    let high = all().max().unwrap_or(0);
    let ticks = ticks(low, high);
    let line = line(header.opening, points, start, days, (ticks[0], ticks[ticks.len() - 1]));
    let tell = |units| balance(header.asset, units);
    let description = format!(
        "Balance from {first} to {last}: opens at {}, closes at {}, lowest {}, highest {}",
        tell(header.opening),
        tell(header.closing),
        tell(low),
        tell(high)
    );
    let labels = DAY_LABELS_MAX.min(days);
    html! { figure.balance role="img" aria-label=(description) {
        div.values { @for tick in ticks.iter().rev() { span { (number(header.asset, *tick)) } } }
        svg.plot viewBox={ "0 0 " (WIDTH) " 100" } preserveAspectRatio="none" {
            @for (at, tick) in ticks.iter().enumerate() {
                @let y = 100.0 - 100.0 * at as f64 / (ticks.len() - 1) as f64;
                line.zero[*tick == 0] x1="0" x2=(WIDTH) y1=(y) y2=(y) {}
            }
            path d=(line) {}
        }
        svg.days { @for label in 0..labels {
            @let day = label * (days - 1) / (labels - 1).max(1);
            @let middle = format!("{:.2}%", 100.0 * (f64::from(day) + 0.5) / f64::from(days));
            // Centred on a narrow day at either end, a label would stick out.
            @let side = if days > labels { ["first", "", "last"][label as usize] } else { "" };
            line x1=(middle) x2=(middle) y1="0" y2="5" {}
            text.(side) x=(middle) y="19" { (day_at(start + day)) }
        } }
    } }
}

/// Two to six round values, equally spaced, that enclose the range and 0.
pub fn ticks(low: Balance, high: Balance) -> Vec<Balance> {
    let low = low.min(0);
    let high = high.max(0);
    let round = (0..37).flat_map(|power| [1, 2, 5].map(|digit| digit * Balance::pow(10, power)));
    let step = round.into_iter().find(|step| step * 4 >= high - low).unwrap_or(high - low);
    let first = low.div_euclid(step);
    let last = (high + step - 1).div_euclid(step);
    (first..=last.max(first + 1)).map(|at| at * step).collect()
}

/// The path through the points, over `days` days from the one with the ordinal `start`. A value date has no time, so
/// the movements of a day share its width evenly. Those that fall on one column become one stroke that keeps their
/// extremes.
fn line(opening: Balance, points: &[ChartPoint], start: u32, days: u32, (low, high): (Balance, Balance)) -> String {
    let y = |balance: Balance| 100.0 - 100.0 * (balance - low) as f64 / (high - low) as f64;
    let columns = points.chunk_by(|one, other| one.date == other.date).flat_map(|day| {
        let total = day.iter().map(|point| point.movements).sum::<u64>() as f64;
        let mut before = 0.0;
        day.iter().map(move |point| {
            let middle = before + point.movements as f64 / 2.0;
            before += point.movements as f64;
            let moment = f64::from(ordinal(point.date).saturating_sub(start)) + middle / total;
            ((WIDTH * moment / f64::from(days)).round() as u32, point)
        })
    });
    let mut path = format!("M0 {:.1}", y(opening));
    for column in columns.collect::<Vec<_>>().chunk_by(|one, other| one.0 == other.0) {
        let (x, &ChartPoint { balance: last, .. }) = column[column.len() - 1];
        let all = column.iter().flat_map(|(_, point)| [point.low, point.high]);
        let extremes = [all.clone().min(), all.max()].into_iter().flatten().filter(|extreme| *extreme != last);
        // Writing to a `String` cannot fail.
        let _ = write!(path, "H{x}");
        for balance in extremes.chain([last]) {
            _ = write!(path, "V{:.1}", y(balance));
        }
    }
    format!("{path}H{WIDTH}")
}

#[cfg(test)]
mod tests {
    use super::{Balance, ChartPoint, Day, day_at, ordinal, ticks};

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
        super::line(opening, &balances.iter().map(point).collect::<Vec<_>>(), start, days, range)
    }

    #[test]
    fn merged_point_is_as_wide_as_its_movements_and_shows_its_extremes() {
        let point = |movements, low, high, balance| ChartPoint { date: Day::of(0), movements, low, high, balance };
        let path = super::line(0, &[point(9, 10, 90, 50), point(1, 25, 25, 25)], ordinal(Day::of(0)), 1, (0, 100));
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
        let balances: Vec<_> = (0..100_000).map(|at| (0, if at == 777 { 100 } else { at % 2 })).collect();
        let path = line(0, &balances, 1, (0, 100));
        assert!(path.len() < 20_000, "{}", path.len());
        assert!(path.contains("V0.0"), "{}", path.len());
    }
}

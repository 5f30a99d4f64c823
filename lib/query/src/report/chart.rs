//! Reduces any number of movements to the points of a balance chart.

use raftbank_api::ChartRow;
use raftbank_ledger::Balance;

/// The most points beyond one for each day.
const EXTRA_POINTS_MAX: usize = 2_000;

/// Points never span two days, so a quiet day stays visible beside a busy one.
#[derive(Default)]
pub struct Chart {
    points: Vec<ChartRow>,
    days: usize,
    /// A point holds up to 2^`merges` movements.
    merges: u32,
}

impl Chart {
    /// Adds a request with its number of movements and the balance after it.
    #[inline]
    pub fn push(&mut self, day: u32, movements: u64, balance: Balance) {
        let point = ChartRow { day, movements, low: balance, high: balance, balance };
        let Some(last) = self.points.last_mut().filter(|last| last.day == day) else {
            self.days += 1;
            return self.points.push(point);
        };
        if absorb(last, &point, self.merges) {
            return;
        }
        self.points.push(point);
        if self.points.len() > self.days + EXTRA_POINTS_MAX {
            self.merges += 1;
            let merges = self.merges;
            self.points.dedup_by(|next, last| last.day == next.day && absorb(last, next, merges));
        }
    }

    pub fn into_points(self) -> Vec<ChartRow> {
        self.points
    }
}

/// Merges `next` into `last` if they fit into one point.
#[inline]
fn absorb(last: &mut ChartRow, next: &ChartRow, merges: u32) -> bool {
    let movements = last.movements + next.movements;
    let fits = movements <= 1 << merges;
    if fits {
        *last = ChartRow { movements, low: last.low.min(next.low), high: last.high.max(next.high), ..*next };
    }
    fits
}

#[cfg(test)]
mod tests {
    use super::{Chart, EXTRA_POINTS_MAX};

    #[test]
    fn busy_day_keeps_its_extremes_and_its_quiet_neighbours() {
        let mut chart = Chart::default();
        chart.push(1, 1, 5);
        for at in 0..100_000 {
            chart.push(2, 1, if at == 777 { -9 } else { at % 7 });
        }
        chart.push(3, 2, 8);
        let points = chart.into_points();
        assert!((EXTRA_POINTS_MAX / 2..=EXTRA_POINTS_MAX + 3).contains(&points.len()), "{}", points.len());
        assert_eq!(points.iter().map(|point| point.movements).sum::<u64>(), 100_003);
        assert_eq!(points.iter().map(|point| point.low).min(), Some(-9));
        let ends = [points[0], points[points.len() - 2], points[points.len() - 1]];
        assert_eq!(ends.map(|point| (point.day, point.balance)), [(1, 5), (2, 99_999 % 7), (3, 8)]);
    }
}

//! The live line charts of the Cluster page, as inline SVG.

use std::fmt::Write;

use maud::{Markup, html};

/// Size of the view box, which CSS stretches to fit.
const SIZE: (f64, f64) = (600.0, 100.0);
/// More points than this could not be told apart.
const POINTS_MAX: usize = 1_200;

/// A time series to draw.
pub struct Chart<'a> {
    /// Its title.
    pub title: &'a str,
    /// The newest value, as text.
    pub now: &'a str,
    /// Times and values, in time order. `None` leaves a gap.
    pub points: &'a [(f64, Option<f64>)],
    /// Labels for both ends of the time axis.
    pub ends: [&'a str; 2],
    /// Label for the maximum, if it is to be shown.
    pub top: Option<&'a str>,
}

impl Chart<'_> {
    /// Renders the chart.
    pub fn draw(&self) -> Markup {
        let values = || self.points.iter().filter_map(|(_, value)| *value);
        let low = values().fold(0.0, f64::min);
        let high = values().fold(0.0, f64::max);
        let high = if high > low { high } else { low + 1.0 };
        let zero = scale(0.0, low, high, SIZE.1);
        html! {
            figure.curve {
                figcaption { span { (self.title) } strong { (self.now) } }
                svg viewBox={ "0 -2 " (SIZE.0) " " (SIZE.1 + 4.0) } preserveAspectRatio="none" aria-hidden="true" {
                    line x1="0" x2=(SIZE.0) y1=(SIZE.1 - zero) y2=(SIZE.1 - zero) {}
                    path d=(self.line(low, high)) {}
                }
                div.ends.faint {
                    span { (self.ends[0]) }
                    @if let Some(top) = self.top { span { "max " (top) } }
                    span { (self.ends[1]) }
                }
            }
        }
    }

    fn line(&self, low: f64, high: f64) -> String {
        let first = self.points.first().map_or(0.0, |point| point.0);
        let last = self.points.last().map_or(1.0, |point| point.0);
        let mut line = String::new();
        let mut before = None::<f64>;
        // Downsample, but always keep the last point.
        let every = self.points.len().div_ceil(POINTS_MAX).max(1);
        let shown = self.points.iter().enumerate().filter(|(at, _)| at % every == 0 || at + 1 == self.points.len());
        for (_, (moment, value)) in shown {
            let Some(value) = value else {
                before = None;
                continue;
            };
            let x = scale(*moment, first, last, SIZE.0);
            let y = SIZE.1 - scale(*value, low, high, SIZE.1);
            // Writing to a `String` cannot fail.
            let _ = match before {
                None => write!(line, "M{x:.1} {y:.1}h.1"),
                Some(_) => write!(line, "L{x:.1} {y:.1}"),
            };
            before = Some(y);
        }
        line
    }
}

fn scale(value: f64, low: f64, high: f64, size: f64) -> f64 {
    if high > low { (value - low) / (high - low) * size } else { 0.0 }
}

#[cfg(test)]
mod tests {
    use super::Chart;

    fn chart<'a>(points: &'a [(f64, Option<f64>)]) -> Chart<'a> {
        Chart { title: "t", now: "5", points, ends: ["a", "b"], top: None }
    }

    #[test]
    fn missing_value_leaves_a_gap() {
        let points = [(0.0, Some(0.0)), (1.0, Some(10.0)), (2.0, None), (3.0, Some(5.0)), (4.0, Some(10.0))];
        assert_eq!(chart(&points).line(0.0, 10.0), "M0.0 100.0h.1L150.0 0.0M450.0 50.0h.1L600.0 0.0");
    }

    #[test]
    fn any_number_of_points_can_be_drawn() {
        for count in [0_u32, 1, 100_000] {
            let points: Vec<_> = (0..count).map(|at| (f64::from(at), Some(-1.0))).collect();
            let drawn = chart(&points).draw().into_string();
            assert!(drawn.len() < 30_000, "{count}");
            assert!(!drawn.contains("NaN"), "{count}");
            assert!(!drawn.contains("inf"), "{count}");
        }
    }
}

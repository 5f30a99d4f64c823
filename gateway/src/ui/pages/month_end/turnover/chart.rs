//! Money in and out by day or month, as a bar chart for each asset: money in above the axis, and money out below it.

use std::collections::BTreeSet;

use maud::{Markup, html};
use raftbank_client::TurnoverRow;
use raftbank_client::api::TurnoverGroup;
use raftbank_client::ledger::{Asset, Balance, Day};

use crate::ui::shared::amounts::{balance, number};
use crate::ui::shared::balance_chart::ticks;
use crate::ui::shared::month::{Month, ordinal};

/// The share of a period's width that its bar takes.
const BAR_WIDTH: f64 = 0.8;
/// A shorter span leaves room on its right, so that a single bar does not fill the chart.
const SLOTS_MIN: u32 = 6;

/// Draws rows by day or by month, from `first` through `last`.
pub fn draw(rows: &[TurnoverRow], period: TurnoverGroup, first: Day, last: Day) -> Markup {
    let assets: BTreeSet<_> = rows.iter().map(|row| row.asset).collect();
    html! { @for asset in assets {
        (of_asset(asset, &rows.iter().filter(|row| row.asset == asset).collect::<Vec<_>>(), period, first, last))
    } }
}

fn of_asset(asset: Asset, rows: &[&TurnoverRow], period: TurnoverGroup, first: Day, last: Day) -> Markup {
    let is_by_day = period == TurnoverGroup::Day;
    let slot = |day: Day| {
        let (year, month, _) = day.parts();
        if is_by_day { ordinal(day) } else { year * 12 + month }
    };
    let start = |key: &str| Day::parse(key).or_else(|| Some(Month::parse(key)?.days().0)).unwrap_or(first);
    let label = |day: Day| if is_by_day { day.to_string() } else { Month::of(day).to_string() };
    let periods = slot(last) - slot(first) + 1;
    let slots = periods.max(SLOTS_MIN);
    let highest = |of: fn(&TurnoverRow) -> Balance| rows.iter().map(|row| of(row)).max().unwrap_or(0);
    let ticks = ticks(-highest(|row| row.money_out), highest(|row| row.money_in));
    let top = ticks[ticks.len() - 1];
    let height = |units: Balance| 100.0 * units as f64 / (top - ticks[0]) as f64;
    let money_in = balance(asset, rows.iter().map(|row| row.money_in).sum());
    let money_out = balance(asset, rows.iter().map(|row| row.money_out).sum());
    let description = format!("Bar chart by {}: {money_in} in and {money_out} out", period.name());
    html! {
        dl.figures {
            div { dt.key.in { "Money in" } dd { (money_in) } }
            div { dt.key.out { "Money out" } dd { (money_out) } }
        }
        figure.balance.bars role="img" aria-label=(description) {
            div.values { @for tick in ticks.iter().rev() { span { (number(asset, tick.abs())) } } }
            svg.plot viewBox={ "0 0 " (slots) " 100" } preserveAspectRatio="none" {
                @for tick in &ticks {
                    line.zero[*tick == 0] x1="0" x2=(slots) y1=(height(top - tick)) y2=(height(top - tick)) {}
                }
                @for row in rows {
                    @let x = format!("{:.1}", f64::from(slot(start(&row.key)) - slot(first)) + (1.0 - BAR_WIDTH) / 2.0);
                    @for (side, units, y) in [("in", row.money_in, top - row.money_in), ("out", row.money_out, top)] {
                        @if units > 0 {
                            rect.(side) x=(x) width=(BAR_WIDTH) y=(format!("{:.2}", height(y))) height=(format!("{:.2}", height(units))) {
                                title { (row.key) ": " (balance(asset, units)) " " (side) }
                            }
                        }
                    }
                }
            }
            svg.days {
                text.first x="0" y="19" { (label(first)) }
                @if periods >= SLOTS_MIN { text.last x="100%" y="19" { (label(last)) } }
            }
        }
    }
}

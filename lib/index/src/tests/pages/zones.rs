//! Pages of days in a time zone.

use std::sync::Arc;

use super::*;

#[test]
fn what_moves_no_money_is_listed_on_its_local_day_around_both_midnights() {
    let hours = if cases(0, 1) == 1 { Vec::from_iter(-11..=14) } else { vec![-11, -8, 9, 14] };
    for (seed, offset_s) in (3..).zip(hours.into_iter().map(|hours| hours * 3_600).chain([20_700])) {
        println!("seed {seed}, offset {offset_s} s");
        let mut random = Random::new(seed);
        let mut chain = IndexedChain::with(&random.genesis(), Limits { flush_requests: 48, merge_segments: 2 });
        let in_utc = [2, 3, 4].map(|day| NOON - DAY / 2 + day * DAY);
        let local = in_utc.map(|midnight| midnight.saturating_add_signed(-i64::from(offset_s) * 1_000));
        let mut times = Vec::from_iter(in_utc.into_iter().chain(local).flat_map(|midnight| [midnight - 1, midnight]));
        times.sort_unstable();
        for time_ms in times {
            random.time_ms = time_ms;
            chain.push(time_ms, random.batch());
        }
        let view = chain.view().in_zone(Some(Arc::new(move |_| offset_s)));
        let model = Model::of(&chain, &view, chain.head());
        let comparison = Comparison::new(&chain, &view);
        for day in 0..6 {
            let reader =
                Reader { source: &view, span: days(NOON + day * DAY, NOON + (day + day % 2) * DAY), height: None };
            compare_statement(&reader, &model, &mut random);
            compare_metadata_search(&reader, &model, &mut random);
            comparison.queries(&mut random).unwrap();
        }
    }
}

#[test]
fn days_of_a_busy_account_are_not_read_twice_to_find_its_holds() {
    let chain = busy_chain();
    let reads = |filter| {
        let source = Counting(chain.view().in_zone(Some(Arc::new(|_| -8 * 3_600))), Cell::new(0));
        let start = StatementStart::Newest { rows: 20 };
        assert_eq!(reader(&source, days(NOON - DAY, NOON)).statement("alice", filter, start, 20).1.len(), 20);
        source.1.get()
    };
    let all = reads(PostingFilter::All);
    let movements = reads(PostingFilter::Movements);
    assert!(all < movements * 3 / 2, "{all} reads, and {movements} for the movements alone");
}

//! Pages of days in a time zone.

use std::sync::Arc;

use raftbank_api::PostingsPage;

use super::*;

#[test]
fn what_moves_no_money_is_listed_on_its_local_day_around_both_midnights() {
    let hours = if cases(0, 1) == 1 { (-11..=14).collect::<Vec<_>>() } else { vec![-11, -8, 9, 14] };
    for (seed, offset_s) in (3..).zip(hours.into_iter().map(|hours| hours * 3_600).chain([20_700])) {
        println!("seed {seed}, offset {offset_s} s");
        let mut random = Random::new(seed);
        let mut chain = IndexedChain::with(&random.genesis(), Limits { flush_requests: 48, merge_segments: 2 });
        let in_utc = [2, 3, 4].map(|day| NOON - DAY / 2 + day * DAY);
        let local = in_utc.map(|midnight| midnight.saturating_add_signed(-i64::from(offset_s) * 1_000));
        let mut times: Vec<_> = in_utc.into_iter().chain(local).flat_map(|midnight| [midnight - 1, midnight]).collect();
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

#[test]
fn any_page_of_a_busy_account_with_declines_takes_two_passes() {
    const REQUESTS: u64 = 4_000;
    // Nothing is flushed, so every request is a sum of its own.
    let mut chain = IndexedChain::with(&genesis(), Limits { flush_requests: 10_000, merge_segments: 2 });
    for block in 0..4 {
        let operation = |index| match index % 7 {
            3 => Operation::Debit { account: account("alice"), amount: money(REQUESTS), memo: "declined".into() },
            _ => credit("alice", 1),
        };
        let requests = (0..REQUESTS / 4).map(|index| request(&format!("{block}-{index}"), operation(index)));
        // The blocks fall on both sides of midnight in UTC, and of the zone's.
        chain.push(NOON + block * DAY / 3, requests.collect());
    }
    let source = Counting(chain.view().in_zone(Some(Arc::new(|_| -8 * 3_600))), Cell::new(0));
    let reader = reader(&source, days(NOON - DAY, NOON + DAY));
    let all = reader.statement("alice", PostingFilter::All, FIRST, PAGE_ROWS_MAX).1;
    assert_eq!(all.len() as u64, REQUESTS);
    for until in (20..=REQUESTS).rev().step_by(333) {
        source.1.set(0);
        let start = StatementStart::Window { until: Some(until), rows: 20 };
        let part =
            ReportPart::Statement { account: "alice".into(), filter: PostingFilter::All, start, with_chart: false };
        let Some(ReportPart::Postings(first)) = reader.page(part).next else { panic!("not a statement") };
        assert!(source.1.get() < 3 * REQUESTS, "{} reads for the rows up to {until}", source.1.get());
        let page = reader.page(ReportPart::Postings(PostingsPage { limit: 20, ..first }));
        let ReportRows::Postings { rows, .. } = page.rows else { panic!("{page:?}") };
        assert_eq!(rows, all[until as usize - 20..until as usize], "the rows up to {until}");
    }
}

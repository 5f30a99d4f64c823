//! What a page reads, however busy its account is.

use raftbank_api::{IndexQuery, PaymentQuery};

use super::*;

/// `chain` is a [`busy_chain`].
fn check_cost_of_short_reads(chain: &IndexedChain) {
    let id = || "1-2000".to_owned();
    let sink = TestSink::new(usize::MAX);
    for query in [
        IndexQuery::Entries(vec![id(), "none".to_owned(), id()]),
        IndexQuery::Payment(Box::new(PaymentQuery { id: id(), ..PaymentQuery::default() })),
    ] {
        let source = Counting(chain.view(), Cell::new(0));
        let row = match raftbank_query::answer(&query, &source, &sink).unwrap() {
            NodeReply::Entries(mut all) if (all.done, all.rows.len()) == (3, 1) => all.rows.remove(0),
            NodeReply::Payment(reply) => reply.details.entry,
            other => panic!("{other:?}"),
        };
        assert_eq!((row.header, row.entry), (chain.blocks[2].header.encode(), chain.blocks[2].entries[2_000].encode()));
        assert!(source.0.chunks.loads() <= 2, "{query:?}");
        assert!(source.0.chunks.unpacked_bytes() < 2_200, "{query:?}");
    }

    let source = Counting(chain.view(), Cell::new(0));
    let (rows, next) = history(&source, "alice", true, Some((2, 100)), 20);
    assert!(rows.iter().map(|row| row.balance).eq((3_081..=3_100).rev()));
    assert!(next == Some((2, 80)));
    assert!(source.1.get() < 70, "{} reads for 20 rows from the middle of a block", source.1.get());
}

#[test]
fn page_of_a_busy_account_reads_only_its_own_chunks() {
    let chain = busy_chain();
    check_cost_of_short_reads(&chain);
    for span in [(Some(When::Height(1)), None), days(NOON - DAY, NOON)] {
        for until in [50, 1_520, 9_000, 17_000, 18_000] {
            let view = chain.view();
            let reader = reader(&view, span);
            let start = StatementStart::Window { until: Some(until), rows: 50 };
            let (figures, first) = reader.open("alice", PostingFilter::Movements, start, 50);
            assert_eq!((figures.turnover.money_in, figures.left_out), (18_000, until - 50));
            assert!(figures.chart.len() <= 2_002, "{}", figures.chart.len());
            let ReportRows::Postings { rows, .. } = reader.page(first).rows else { panic!() };
            assert!(rows.iter().map(|row| row.balance as u64).eq(until - 49..=until), "{span:?} {until}");
            // Most are headers, for the binary searches over days.
            assert!(view.chunks.loads() <= 24, "{span:?} {until}: {} chunks", view.chunks.loads());
        }
    }

    let view = chain.view();
    let (figures, rows) =
        reader(&view, (None, None)).statement("alice", PostingFilter::Movements, FIRST, PAGE_ROWS_MAX);
    assert_eq!((figures.closing, rows.len()), (18_000, 18_000));
    assert_eq!(view.chunks.loads(), 6 * 3_000_u64.div_ceil(64), "each chunk is decompressed once");

    let source = Counting(chain.view(), Cell::new(0));
    let newest =
        reader(&source, (None, None)).statement("alice", PostingFilter::All, StatementStart::Newest { rows: 20 }, 99);
    assert_eq!((newest.0.left_out, newest.1.len()), (1 + 18_000 - 20, 20));
    assert!(source.1.get() < 120, "{} reads for the newest 20 rows", source.1.get());

    let unlimited = PaymentsPage { limit: u32::MAX, ..PaymentsPage::default() };
    let page = reader(&view, (None, None)).page(ReportPart::Payments(unlimited.clone()));
    assert!(matches!(page.rows, ReportRows::Payments { rows, .. } if rows.len() == PAGE_ROWS_MAX as usize));
    let request = reader(&view, (None, None)).request(ReportPart::Payments(unlimited));
    let view = chain.view();
    assert!(matches!(raftbank_query::answer(&request, &view, &TestSink::new(0)), Err(Error::Disconnected)));
    assert!(view.chunks.loads() <= 3, "a page stops when its client has left");
}

#[test]
fn payments_of_a_rare_pair_are_found_without_the_other_backdated_ones() {
    let mut chain =
        IndexedChain::with(&Genesis { level: 2, ..genesis() }, Limits { flush_requests: 600, merge_segments: 2 });
    let days_back = |index: u64| (index + 1) % 3;
    let pairs = |index: u64| [("order", (index % 250).to_string()), ("shop", (index % 2).to_string())];
    let payment = |index| {
        let payment = dated(&format!("p{index}"), credit("alice", 1), NOON - days_back(index) * DAY);
        payment.with_metadata(Metadata::new(pairs(index)).unwrap()).unwrap()
    };
    chain.push(NOON, (0..1_000).map(payment).collect());
    let find = |source: &Counting, span, key: &str, limit| {
        let page = PaymentsPage { metadata: vec![(key.to_owned(), "0".to_owned())], limit, ..PaymentsPage::default() };
        reader(source, span).payments(page).into_iter().map(|payment| payment.id.to_string()).collect::<Vec<_>>()
    };

    let source = Counting(chain.view(), Cell::new(0));
    assert_eq!(find(&source, (None, None), "order", PAGE_ROWS_MAX), ["p250", "p0", "p750", "p500"]);
    assert!(source.1.get() < 40, "{} reads for four payments", source.1.get());
    assert_eq!(find(&source, (None, None), "order", 1), ["p250", "p0", "p750", "p500"]);
    assert_eq!(find(&source, days(NOON - DAY, NOON - DAY), "order", 1), ["p0", "p750"]);
    assert_eq!(find(&source, days(NOON - 2 * DAY, NOON - 2 * DAY), "order", 1), ["p250"]);

    let mut common: Vec<_> = (0..1_000).step_by(2).collect();
    common.sort_by_key(|index| std::cmp::Reverse(days_back(*index)));
    assert!(find(&source, (None, None), "shop", 70).into_iter().eq(common.iter().map(|index| format!("p{index}"))));
}

#[test]
fn digests_give_the_figures_of_single_requests() {
    let mut chain = IndexedChain::with(&genesis(), Limits { flush_requests: 6_000, merge_segments: 2 });
    let mut random = Random::new(0);
    // Two days of blocks. Some are dated to the second day in advance, and some back to it or to the first.
    for (block, (booked, value_date)) in [(0, 0), (0, 1), (1, 1), (2, 1), (2, 0), (2, 2)].into_iter().enumerate() {
        let payment = |index| {
            let account = account("alice");
            let amount = money(1 + random.below(900));
            let memo = String::new();
            let operation = match random.one_in(2) {
                true => Operation::Credit { account, amount, memo },
                false => Operation::Debit { account, amount, memo },
            };
            dated(&format!("{block}-{index}"), operation, NOON + DAY * if index == 700 { 2 } else { value_date })
        };
        chain.push(NOON + booked * DAY, (0..1_000).map(payment).collect());
    }
    let view = chain.view();
    let alice = account("alice");
    for (span, height) in [((None, None), 6), (days(NOON, NOON + 2 * DAY), 6), (days(NOON + DAY, NOON + DAY), 4)] {
        let model = Model::new(&chain.blocks[..=height], &chain.states[..=height]);
        let before = model.movements(Some(&alice), span).1;
        let mut all: Vec<_> = model.requests.iter().map(|booked| &booked.moved).collect();
        all.retain(|moved| has_day(span, model.listed_day(moved)));
        let mut lines = 0;
        for moved in &all {
            post(&alice, moved, |_| lines += 1);
        }
        let reader = Reader { source: &view, span, height: Some(height as u64) };
        let (figures, rows) = reader.statement("alice", PostingFilter::All, FIRST, PAGE_ROWS_MAX);
        let money_in = rows.iter().map(|row| row.change.max(0)).sum();
        assert_eq!((figures.rows, figures.opening, figures.turnover.money_in), (lines, before, money_in));
        for until in (1..=rows.len()).step_by(431) {
            let start = StatementStart::Window { until: Some(until as u64), rows: 1 };
            let page = reader.page(reader.open("alice", PostingFilter::All, start, 1).1).rows;
            assert!(
                matches!(page, ReportRows::Postings { rows: found, .. } if found == rows[until - 1..until]),
                "{until}"
            );
        }
    }

    // The balances at the ends of the runs, as a chart sees them.
    let balances = |mut mentions: Mentions<'_>| {
        let mut all = Vec::new();
        let mut balance = 0;
        while mentions(&mut all).unwrap() {}
        all.iter()
            .map(|mention| {
                balance += mention.change;
                balance
            })
            .collect::<Vec<_>>()
    };
    let chain_span = || Position(0)..=Position::end_of(6);
    let single = balances(Source::mentions(&view, &alice, chain_span(), false).unwrap());
    let summed = balances(view.summed_mentions(&alice, chain_span()).unwrap());
    assert!(summed.len() < single.len() / 4, "{} sums for {} requests", summed.len(), single.len());
    let figures = |all: &[Balance]| (all.iter().copied().min(), all.iter().copied().max(), all.last().copied());
    assert_eq!(figures(&summed), figures(&single));
    let dated =
        |may_sum| balances(view.dated_mentions(Some(&alice), (0, Position(0)), u32::MAX, 0..=6, may_sum).unwrap());
    assert!(dated(true).len() < dated(false).len() / 4);
    assert_eq!(figures(&dated(true)), figures(&dated(false)));
}

#[test]
fn captures_find_their_holds_without_a_lookup_each() {
    let mut chain =
        IndexedChain::with(&Genesis { level: 2, ..genesis() }, Limits { flush_requests: 600, merge_segments: 2 });
    chain.push(NOON, vec![request("open", open("bob")), request("in", credit("alice", 640))]);
    let hold = |number| {
        let from = account("alice");
        let to = account("bob");
        let memo = format!("night {number}");
        let hold = Operation::Pending { from, to, amount: money(1), timeout_ms: DAY, memo, four_eyes: false };
        let metadata = Metadata::new([("note", "x".repeat(500)), ("terms", "y".repeat(500))]).unwrap();
        request(&format!("h{number}"), hold).with_metadata(metadata).unwrap()
    };
    let capture = |number| {
        let pending = id(&format!("h{number}"));
        request(&format!("c{number}"), Operation::Post { pending, amount: None, memo: String::new() })
    };
    chain.push(NOON, (0..640).map(hold).collect());
    chain.push(NOON, (0..640).map(capture).collect());
    let view = chain.view();
    let (_, rows) = reader(&view, (None, None)).statement("bob", PostingFilter::Movements, FIRST, PAGE_ROWS_MAX);
    assert_eq!((rows.len(), rows[77].memo.as_str(), rows[77].metadata.iter().count()), (640, "night 77", 2));
    assert_eq!(view.chunks.loads(), 20);
    assert_eq!(view.chunks.position_of(&id("h639")), Some(Position::new(2, 639)), "the id's offset has changed");

    let reader = reader(&view, (None, None));
    let page = reader.page(reader.open("bob", PostingFilter::All, FIRST, PAGE_ROWS_MAX).1);
    let is_short = matches!(page.rows, ReportRows::Postings { rows, .. } if rows.len() < 1_281);
    assert!(is_short, "large rows make a shorter page");
    assert!(page.next.is_some(), "large rows make a shorter page");
}

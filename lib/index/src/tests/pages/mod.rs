//! The pages of reports: their rows against a replay of the chain.

mod cost;
mod zones;

use std::cell::Cell;
use std::collections::BTreeMap;

use raftbank_api::{
    FailKind, HistoryQuery, IndexQuery, NodeReply, PAGE_ROWS_MAX, Payment, PaymentsPage, Posting, PostingFilter, Query,
    ReportPart, ReportQuery, ReportReply, ReportRows, RowCursor, StatementFigures, StatementStart, Turnover, When,
};
use raftbank_ledger::{
    Account, Asset, Balance, Day, EntryLine, Genesis, Metadata, Operation, Original, Outcome, Refusal, Request,
};
use raftbank_query::{
    Error, Mentions, Moved, Position, Source, add_up, line_has_metadata, payments_of, post, related_holds,
};

use super::chain::{IndexedChain, SMALL, TestSink, code, genesis};
use super::counts::Counting;
use super::model::{Model, Span};
use super::random::Random;
use super::replayed::Comparison;
use super::{DAY, NOON, account, cases, credit, id, money, open, request};
use crate::{Limits, View};

/// The pages of one report.
struct Reader<'a, S> {
    source: &'a S,
    span: Span,
    height: Option<u64>,
}

impl<S: Source> Reader<'_, S> {
    fn request(&self, part: ReportPart) -> IndexQuery {
        IndexQuery::Report(Box::new(ReportQuery { from: self.span.0, to: self.span.1, height: self.height, part }))
    }

    fn page(&self, part: ReportPart) -> ReportReply {
        match raftbank_query::answer(&self.request(part), self.source, &TestSink::new(usize::MAX)) {
            Ok(NodeReply::Report(page)) => *page,
            other => panic!("{other:?}"),
        }
    }

    fn pages(&self, first: ReportPart) -> Vec<ReportRows> {
        let pages = std::iter::successors(Some(self.page(first)), |page| Some(self.page(page.next.clone()?)));
        pages.map(|page| page.rows).collect()
    }

    /// A statement's figures, and the request for its first `limit` rows.
    fn open(
        &self,
        name: &str,
        filter: PostingFilter,
        start: StatementStart,
        limit: u32,
    ) -> (StatementFigures, ReportPart) {
        let page = self.page(ReportPart::Statement { account: name.to_owned(), filter, start, with_chart: true });
        let (ReportRows::Statement(figures), Some(ReportPart::Postings(mut next))) = (page.rows, page.next) else {
            panic!("not a statement")
        };
        next.limit = limit;
        (figures, ReportPart::Postings(next))
    }

    fn statement(
        &self,
        name: &str,
        filter: PostingFilter,
        start: StatementStart,
        limit: u32,
    ) -> (StatementFigures, Vec<Posting>) {
        let (figures, first) = self.open(name, filter, start, limit);
        let mut all = Vec::new();
        let mut last_balance = None;
        for page in self.pages(first) {
            let ReportRows::Postings { rows, balance } = page else { panic!("{page:?}") };
            assert!(rows.len() <= limit as usize);
            all.extend(rows);
            last_balance = Some(balance);
        }
        assert_eq!(last_balance, Some(figures.closing));
        (figures, all)
    }

    fn payments(&self, first: PaymentsPage) -> Vec<Payment> {
        let rows = |page| if let ReportRows::Payments { rows, .. } = page { rows } else { panic!("{page:?}") };
        self.pages(ReportPart::Payments(first)).into_iter().flat_map(rows).collect()
    }
}

const FIRST: StatementStart = StatementStart::At(RowCursor { day: 0, position: 0, skip: 0 });

fn reader<S>(source: &S, span: Span) -> Reader<'_, S> {
    Reader { source, span, height: None }
}

fn is_of_days(span: Span) -> bool {
    [span.0, span.1].iter().any(|when| matches!(when, Some(When::Day(_))))
}

/// The blocks that can have a line of the span.
fn blocks_of(span: Span) -> Span {
    if is_of_days(span) { (None, None) } else { span }
}

fn has_day(span: Span, day: Day) -> bool {
    !matches!(span.0, Some(When::Day(first)) if day.number() < first)
        && !matches!(span.1, Some(When::Day(last)) if day.number() > last)
}

/// The model's requests of a span in chain order, with their related holds; and the balance before them.
fn requests(model: &Model<'_>, view: &View, name: Option<&Account>, span: Span) -> (Vec<Moved>, Balance) {
    let (rows, before) = model.movements(name, span);
    let moved = rows.into_iter().map(|row| {
        let booked = model.requests.iter().find(|booked| booked.place() == (row.height, row.index)).unwrap();
        let related = related_holds(view, &booked.moved.entry, Position::new(row.height, row.index)).unwrap();
        if let Some(ended) = &booked.ended {
            let found = related.iter().find(|hold| hold.id == ended.id).unwrap();
            assert_eq!((&found.pending, &found.memo), (&ended.pending, &ended.memo));
        }
        Moved { related, ..booked.moved.clone() }
    });
    (moved.collect(), before)
}

fn expected_postings(model: &Model<'_>, view: &View, name: &Account, span: Span) -> (Balance, Vec<Posting>) {
    let state = model.states.last().unwrap();
    let opening = model.movements(Some(name), span).1;
    let mut postings = Vec::new();
    for moved in &requests(model, view, Some(name), blocks_of(span)).0 {
        post(name, moved, |posting| {
            let date = if posting.change == 0 { model.unmoved_day(moved) } else { posting.date };
            postings.extend(has_day(span, date).then_some(Posting { date, ..posting }));
        });
    }
    if is_of_days(span) {
        postings.sort_by_key(|posting| posting.date);
    }
    add_up(opening, &mut postings);
    if matches!(span.1, Some(When::Day(last)) if state.closed_through().is_some_and(|closed| last <= closed.number())) {
        postings.retain(|posting| posting.outcome != Outcome::Refused(Refusal::PeriodClosed));
        return (opening, postings);
    }
    for posting in postings.iter_mut().filter(|posting| posting.change != 0 && posting.reverses.is_none()) {
        let Some(total) = state.returned(posting.pending.as_ref().unwrap_or(&posting.id)) else { continue };
        let paid = posting.change.unsigned_abs() as u64;
        let payer = posting.counterpart.as_ref().filter(|_| posting.change > 0);
        let own = model.returned_to(payer.unwrap_or(name), &posting.id, posting.leg);
        let (units, by) = match posting.pending.as_ref().map(|hold| state.pendings().get(hold).unwrap()) {
            None => (own, &total.by),
            // A capture from several sources has a posting for each.
            Some(hold) if hold.partial == 0 => {
                let lines = model.requests.iter().flat_map(|booked| booked.moved.lines());
                let refunds =
                    lines.filter(|line| line.moved && line.refunds.and(line.hold) == posting.pending.as_ref());
                let to_payer = refunds.filter(|line| *line.to == *payer.unwrap_or(name));
                (to_payer.map(|line| line.amount.amount.get()).sum(), &total.by)
            }
            // One of several captures, which refunds by the hold's id may have reduced.
            Some(_) => {
                let own_by = state.returned(&posting.id).map(|own| &own.by);
                let is_capture =
                    |line: &EntryLine<'_>| line.moved && line.kind.captures() && line.hold == posting.pending.as_ref();
                let captures = model.requests.iter().flat_map(|booked| {
                    let lines = booked.moved.lines().into_iter().filter(is_capture);
                    lines.map(|line| ((&booked.moved.entry.request.id, line.step), line.amount.amount.get()))
                });
                // Each of this request's captures with its step and offset.
                let mut of_request = Vec::new();
                let mut captured = 0;
                for ((id, step), units) in captures {
                    if *id == posting.id {
                        of_request.push((step, captured, units));
                    }
                    captured += units;
                }
                let position = of_request.iter().position(|(step, ..)| *step == posting.leg.unwrap_or(0)).unwrap();
                let offset = of_request[position].1;
                let covered = total.covered.as_ref().filter(|covered| offset < covered.end);
                let left = covered.map_or(paid - own, |covered| {
                    let uncovered =
                        |offset: u64, units: u64| (offset + units).saturating_sub(covered.start.max(offset));
                    // The request's later captures come first when they share what is left.
                    let mut shared = covered.left;
                    for &(step, offset, units) in &of_request[position + 1..] {
                        let refunded = model.returned_to(payer.unwrap_or(name), &posting.id, Some(step));
                        shared = shared.saturating_sub(uncovered(offset, units - refunded));
                    }
                    uncovered(offset, paid - own).min(shared)
                });
                let reduced = covered.filter(|_| left < paid - own && own_by != Some(&total.by));
                (paid - left, reduced.map(|covered| &covered.by).or(own_by).unwrap_or(&total.by))
            }
        };
        posting.returned = (units > 0).then(|| (units.to_string(), by.to_string()));
    }
    (opening, postings)
}

fn random_span(model: &Model<'_>, random: &mut Random) -> Span {
    let by_days = random.one_in(2);
    let days = (random.time_ms - NOON) / DAY + 12;
    let mut ends = [0, 0].map(|_| random.below(if by_days { days } else { model.head() + 1 }));
    ends.sort_unstable();
    let when = |end| if by_days { When::Day(Day::of(NOON - 6 * DAY + end * DAY).number()) } else { When::Height(end) };
    ends.map(|end| Some(when(end)).filter(|_| !random.one_in(3))).into()
}

fn compare_statement(reader: &Reader<'_, View>, model: &Model<'_>, random: &mut Random) {
    let name = random.pick(&random.accounts());
    let filter = random.pick(&[PostingFilter::All, PostingFilter::Movements]);
    let (opening, postings) = expected_postings(model, reader.source, &name, reader.span);
    let changes = || postings.iter().map(|posting| posting.change);
    let turnover = Turnover {
        lines: postings.len() as u64,
        movements: changes().filter(|change| *change != 0).count() as u64,
        money_in: changes().map(|change| change.max(0)).sum(),
        money_out: changes().map(|change| -change.min(0)).sum(),
    };
    let selected = postings.iter().filter(|posting| filter == PostingFilter::All || posting.change != 0);
    let expected: Vec<_> = selected.cloned().collect();
    let count = expected.len() as u64;
    let limit = random.pick(&[1, 3, PAGE_ROWS_MAX]);
    let context = format!("{name} {filter:?} {:?} at {:?}", reader.span, reader.height);

    let (figures, rows) = reader.statement(name.as_str(), filter, FIRST, limit);
    assert_eq!((figures.opening, figures.turnover, figures.rows), (opening, turnover, count), "{context}");
    assert_eq!(rows, expected, "{context}");
    assert_eq!(figures.chart.iter().map(|point| point.movements).sum::<u64>(), turnover.movements);
    assert_eq!(figures.chart.last().map_or(opening, |point| point.balance), figures.closing);
    let decoded: Vec<Posting> = raftbank_codec::decode(&raftbank_codec::encode(&rows), u64::MAX).unwrap();
    assert_eq!(decoded, rows, "changed on the wire");

    let rows = random.below(8);
    let until = random.below(count + 3);
    let mut starts = vec![
        (StatementStart::Newest { rows }, count.saturating_sub(rows)),
        (StatementStart::Window { until: Some(until), rows }, until.min(count).saturating_sub(rows)),
    ];
    // The cursor alone, without its balance, must lead to the same rows.
    if let Some(ReportPart::Postings(next)) = reader.page(reader.open(name.as_str(), filter, FIRST, 5).1).next {
        starts.push((StatementStart::At(next.cursor), 5));
    }
    for (start, left_out) in starts {
        let (figures, rows) = reader.statement(name.as_str(), filter, start, PAGE_ROWS_MAX);
        assert_eq!((figures.left_out, figures.rows), (left_out, count - left_out), "{context} {start:?}");
        assert_eq!(rows, expected[left_out as usize..], "{context} {start:?}");
    }

    // Any cursor yields the true rows from some point on.
    let day = random.pick(&[0, 1, Day::of(NOON + 3 * DAY).number(), 20_261_299, u32::MAX]);
    let position = [0, random.below((model.head() + 9) << 16), u64::MAX];
    let cursor = RowCursor { day, position: random.pick(&position), skip: random.pick(&[0, 1, u32::MAX]) };
    let (figures, rows) = reader.statement(name.as_str(), filter, StatementStart::At(cursor), PAGE_ROWS_MAX);
    assert_eq!(rows, expected[figures.left_out as usize..], "{context} {cursor:?}");
}

fn compare_payments(reader: &Reader<'_, View>, model: &Model<'_>, random: &mut Random) {
    let mut all: Vec<_> = requests(model, reader.source, None, reader.span).0.iter().flat_map(payments_of).collect();
    all.sort_by_key(|payment| payment.date);
    let name = random.one_in(2).then(|| random.pick(&random.accounts()));
    let with_own_legs = |mut payment: Payment| {
        payment.parts.retain(|part| name.as_ref().is_none_or(|name| [&part.from, &part.to].contains(&name)));
        (!payment.parts.is_empty()).then_some(payment)
    };
    let limit = random.pick(&[2, PAGE_ROWS_MAX]);
    let page = PaymentsPage { account: name.as_ref().map(ToString::to_string), limit, ..PaymentsPage::default() };
    let expected: Vec<_> = all.iter().cloned().filter_map(with_own_legs).collect();
    assert_eq!(reader.payments(page.clone()), expected, "{page:?} {:?}", reader.span);
    let tagged: Vec<_> = expected.into_iter().filter(|row| !row.metadata.is_empty()).collect();
    assert_eq!(reader.payments(PaymentsPage { with_metadata: true, ..page }), tagged);

    let mut first_payments = BTreeMap::new();
    for payment in &all {
        for name in payment.parts.iter().flat_map(|part| [&part.from, &part.to]) {
            first_payments.entry(name.clone()).or_insert(payment.date.number());
        }
    }
    let mut expected: Vec<_> = random
        .accounts()
        .iter()
        .map(|name| {
            let opening = model.movements(Some(name), reader.span).1;
            (name.to_string(), opening, first_payments.get(name).copied())
        })
        .collect();
    expected.retain(|(_, opening, first_payment)| *opening != 0 || first_payment.is_some());
    expected.sort();
    let ReportRows::Accounts(rows) = reader.page(ReportPart::Accounts { after: None }).rows else { panic!() };
    assert_eq!(rows.into_iter().map(|row| (row.account, row.opening, row.first_payment)).collect::<Vec<_>>(), expected);
}

/// Through the metadata index, with inherited pairs.
fn compare_metadata_search(reader: &Reader<'_, View>, model: &Model<'_>, random: &mut Random) {
    let metadata = vec![random.pair()];
    let mut expected = Vec::new();
    for moved in requests(model, reader.source, None, reader.span).0 {
        let date = moved.entry.request.date.unwrap_or(Day::of(moved.time_ms)).number();
        let lines =
            moved.lines().into_iter().filter(|line| line.moved && line_has_metadata(&moved.entry, line, &metadata));
        expected.extend(lines.map(|line| (date, moved.entry.request.id.to_string(), line.amount.amount.get())));
    }
    expected.sort_by_key(|(date, ..)| *date);
    let page = PaymentsPage { metadata, limit: random.pick(&[1, PAGE_ROWS_MAX]), ..PaymentsPage::default() };
    let legs = |Payment { date, id, parts, .. }| {
        parts.into_iter().map(move |part| (date.number(), id.to_string(), part.amount.amount.get()))
    };
    assert_eq!(reader.payments(page.clone()).into_iter().flat_map(legs).collect::<Vec<_>>(), expected, "{page:?}");

    // Every request with the pair is listed once, as a payment or as another request.
    let rows = |page| if let ReportRows::OtherRequests(rows) = page { rows } else { panic!("{page:?}") };
    let others: Vec<_> = reader.pages(ReportPart::OtherRequests(page.clone())).into_iter().flat_map(rows).collect();
    assert!(others.is_sorted_by(|one, next| (one.height, one.index) < (next.height, next.index)));
    let (key, value) = &page.metadata[0];
    for name in random.accounts() {
        let mut listed = requests(model, reader.source, Some(&name), blocks_of(reader.span)).0;
        listed.retain(|moved| {
            let has_moved = moved.lines().iter().any(|line| line.moved);
            has_day(reader.span, if has_moved { model.listed_day(moved) } else { model.block_day(moved) })
        });
        for Moved { height, index, entry, .. } in listed {
            let is_payment = expected.iter().any(|(_, id, _)| id == entry.request.id.as_str());
            let is_other = others.iter().any(|row| (row.height, row.index) == (height, index));
            assert!(
                is_payment != is_other || (!is_other && entry.request.metadata.get(key) != Some(value)),
                "{entry:?}"
            );
        }
    }
}

#[test]
#[ignore = "slow"]
fn pages_equal_a_replay_of_the_chain_up_to_their_height() {
    for seed in 1..cases(6, 40) {
        println!("seed {seed}");
        let (chain, mut random) = Random::chain(seed, 24, Limits { flush_requests: 48, merge_segments: 2 });
        let view = chain.view();
        // Later blocks, flushes and merges must not show.
        for height in [chain.head(), 6 + random.below(12)] {
            let model = Model::new(&chain.blocks[..=height as usize], &chain.states[..=height as usize]);
            for round in 0..8 {
                let reader = Reader { source: &view, span: random_span(&model, &mut random), height: Some(height) };
                compare_statement(&reader, &model, &mut random);
                if round % 2 == 0 {
                    compare_payments(&reader, &model, &mut random);
                } else {
                    compare_metadata_search(&reader, &model, &mut random);
                }
            }
        }
    }
}

fn dated(name: &str, operation: Operation, time_ms: u64) -> Request {
    request(name, operation).dated(Some(Day::of(time_ms))).unwrap()
}

fn days(first_ms: u64, last_ms: u64) -> Span {
    [first_ms, last_ms].map(|time_ms| Some(When::Day(Day::of(time_ms).number()))).into()
}

/// 18,000 credits of 1 to alice in six blocks of one day. Every other one of the last block is backdated.
fn busy_chain() -> IndexedChain {
    let mut chain = IndexedChain::with(&genesis(), Limits { flush_requests: 5_000, merge_segments: 2 });
    for block in 0..6 {
        let time_of = |index: u64| if block == 5 && index.is_multiple_of(2) { NOON - DAY } else { NOON };
        let credits = (0..3_000).map(|index| dated(&format!("{block}-{index}"), credit("alice", 1), time_of(index)));
        chain.push(NOON, credits.collect());
    }
    chain
}

fn history(
    source: &impl Source,
    name: &str,
    is_reverse: bool,
    after: Option<(u64, u32)>,
    limit: u32,
) -> (Vec<Posting>, Option<(u64, u32)>) {
    let query = HistoryQuery { account: name.to_owned(), is_reverse, after, limit };
    let page = raftbank_query::history_page(source, &query, Asset::NONE, &TestSink::new(usize::MAX)).unwrap();
    (page.rows, page.next)
}

#[test]
fn history_pages_in_both_directions_equal_the_statement() {
    let (chain, random) = Random::chain(3, 16, Limits { flush_requests: 48, merge_segments: 2 });
    let view = chain.view();
    for name in random.accounts().iter().map(Account::as_str) {
        let mut expected = reader(&view, (None, None)).statement(name, PostingFilter::All, FIRST, PAGE_ROWS_MAX).1;
        for is_reverse in [false, true] {
            let page = |after| history(&view, name, is_reverse, after, 3);
            let pages = std::iter::successors(Some(page(None)), |(_, next)| next.map(|next| page(Some(next))));
            assert_eq!(pages.flat_map(|(rows, _)| rows).collect::<Vec<_>>(), expected, "{name}");
            let end = if is_reverse { (0, 0) } else { (u64::MAX, u32::MAX) };
            assert_eq!(page(Some(end)), (Vec::new(), None));
            expected.reverse();
        }
    }
}

#[test]
fn closed_period_keeps_its_statement() {
    let mut chain = IndexedChain::with(&Genesis { level: 2, ..genesis() }, SMALL);
    let payment = request("in", credit("alice", 9));
    chain.push(NOON, vec![payment.clone()]);
    chain.push(NOON + 2 * DAY, vec![request("close", Operation::ClosePeriod { through: Day::of(NOON) })]);
    let statement = |chain: &IndexedChain| {
        let (figures, rows) = reader(&chain.view(), days(NOON, NOON)).statement("alice", PostingFilter::All, FIRST, 9);
        (figures.turnover.lines, rows.into_iter().map(|row| (row.id.to_string(), row.returned)).collect::<Vec<_>>())
    };
    let closed = statement(&chain);
    assert_eq!(closed, (1, vec![("in".to_owned(), None)]));
    let refund =
        Operation::Reverse { original: Box::new(Original::of(&payment)), amount: Some(money(4)), memo: String::new() };
    chain.push(NOON + 2 * DAY, vec![request("back", refund), dated("late", credit("alice", 1), NOON)]);
    assert_eq!(statement(&chain), closed);
    chain.push(NOON + 2 * DAY, vec![request("reopen", Operation::ReopenPeriod { from: Day::of(NOON) })]);
    let refunded = Some(("4".to_owned(), "back".to_owned()));
    assert_eq!(statement(&chain), (1, vec![("in".to_owned(), refunded)]), "a declined payment has its block's day");
}

/// All rows of an account's history.
pub fn history_rows(source: &impl Source, name: &str) -> Vec<Posting> {
    reader(source, (None, None)).statement(name, PostingFilter::All, FIRST, PAGE_ROWS_MAX).1
}

/// Its newest rows.
pub fn newest_rows(source: &impl Source, name: &str, rows: u64) -> Vec<Posting> {
    reader(source, (None, None)).statement(name, PostingFilter::All, StatementStart::Newest { rows }, PAGE_ROWS_MAX).1
}

#[test]
fn names_are_paged_across_segments() {
    let (chain, random) = Random::chain(1, 24, SMALL);
    let view = chain.view();
    let mut names = Vec::<Account>::new();
    while let [first, rest @ ..] = &view.names_after(names.last(), 2).unwrap()[..] {
        names.extend([first].into_iter().chain(rest).cloned());
    }
    assert!(names.len() > 6);
    assert!(names.is_sorted());
    assert!(names.iter().all(|name| random.accounts().contains(name)));
    assert_eq!(names, view.names_after(None, 99).unwrap());
}

#[test]
fn text_search_passes_over_empty_blocks() {
    let mut chain = IndexedChain::begun();
    for requests in
        [vec![], vec![request("order-1", credit("alice", 1))], vec![], vec![request("order-2", open("zoe"))]]
    {
        chain.push(NOON, requests);
    }
    chain.push(NOON, Vec::new());
    let view = chain.view();
    let reader = reader(&view, (None, None));
    let page = PaymentsPage { text: "order".to_owned(), limit: 1, ..PaymentsPage::default() };
    let rows = |page| if let ReportRows::OtherRequests(rows) = page { rows } else { panic!("{page:?}") };
    let others = reader.pages(ReportPart::OtherRequests(page.clone())).into_iter().flat_map(rows);
    assert_eq!(others.map(|row| row.height).collect::<Vec<_>>(), [4]);
    assert_eq!(reader.payments(page).into_iter().map(|row| row.id.to_string()).collect::<Vec<_>>(), ["order-1"]);
}

#[test]
fn page_beyond_the_head_is_refused() {
    let chain = IndexedChain::begun();
    let part = ReportPart::Accounts { after: None };
    for height in [1, u64::MAX] {
        let request = Query::from(IndexQuery::Report(Box::new(ReportQuery {
            from: None,
            to: None,
            height: Some(height),
            part: part.clone(),
        })));
        assert_eq!(code(&chain.last(&request)), (FailKind::NotExecuted, "lagging"));
    }
}

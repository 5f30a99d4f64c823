use bankctl::internals::verbs::verify_receipt::summary::on_day;
use raftbank_ledger::Day;

#[test]
fn value_date_is_flagged_unless_it_was_current_somewhere() {
    const HOUR_MS: u64 = 3_600_000;
    for (time_ms, date, words) in [
        (36 * HOUR_MS - 1, "1970-01-01", "on 1 January 1970 (recorded on 2 January 1970 at 11:59 UTC)"),
        (36 * HOUR_MS, "1970-01-01", "on 2 January 1970 at 12:00 UTC, with the EARLIER value date 1 January 1970"),
        (34 * HOUR_MS, "1970-01-03", "on 3 January 1970 (recorded on 2 January 1970 at 10:00 UTC)"),
        (34 * HOUR_MS - 1, "1970-01-03", "on 2 January 1970 at 09:59 UTC, with the LATER value date 3 January 1970"),
        (34 * HOUR_MS, "1970-01-02", "on 2 January 1970"),
    ] {
        assert_eq!(on_day(time_ms, Day::parse(date)), words);
    }
}

use raftbank_client::api::consensus::LogRecord;
use raftbank_httpd::internals::ui::consensus_history::History;

fn record(index: u64, term: u64, is_committed: bool) -> LogRecord {
    let mut record = LogRecord::default();
    record.index = index;
    record.term = term;
    record.is_committed = is_committed;
    record
}

#[test]
fn only_a_record_of_another_term_counts_as_a_replacement() {
    let mut history = History::default();
    history.observe_log("n1", &[record(4, 1, false), record(5, 1, false)]);
    history.observe_log("n1", &[record(4, 1, true), record(5, 2, false)]);
    assert_eq!(history.replaced("n1", &record(4, 1, true)), None);
    assert_eq!(history.replaced("n1", &record(5, 2, true)), Some(&record(5, 1, false)));
    assert_eq!(history.replaced("n2", &record(5, 2, true)), None);
    history.observe_log("n1", &[record(6, 2, true)]);
    assert!(history.uncommitted["n1"].is_empty(), "the memory is bounded by the log's window");
}

use axum::http::StatusCode;
use raftbank_httpd::internals::problem::Problem;
use raftbank_httpd::internals::ui::error_page::problem_alert;

#[test]
fn outage_gets_advice_for_a_browser() {
    let unknown = Problem::new(StatusCode::GATEWAY_TIMEOUT, "outcome_unknown", "ask again with --id web-1");
    let page = problem_alert(&unknown).into_string();
    assert!(page.contains("Reload this page") && !page.contains("--id"), "{page}");
}

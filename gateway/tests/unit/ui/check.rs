use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use raftbank_client::ledger::Hash;
use raftbank_httpd::internals::ui::check::{PAGE, policy};

#[test]
fn policy_allows_only_the_script_and_style_of_the_page() {
    let hash = |start: &str, end: &str| {
        let text = PAGE.split_once(start).unwrap().1.split_once(end).unwrap().0;
        STANDARD.encode(Hash::of(&[text.as_bytes()]).0)
    };
    let (script, style) = (hash("<script>", "</script>"), hash("<style>", "</style>"));
    let expected = format!(
        "default-src 'none'; script-src 'sha256-{script}'; style-src 'sha256-{style}'; connect-src 'self'; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    );
    assert_eq!(policy(), expected);
}

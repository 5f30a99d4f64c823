use raftbank_httpd::internals::api::query::meaningful;

#[test]
fn field_or_option_is_recognised_in_any_spelling() {
    for query in ["amount=1", "x=1&Amount", "dry-run", "dryRun=0", "%61mount=1", "amount[]=1", "x=%ff;at=1", "?to=b"] {
        assert!(!meaningful(query, &[]).is_empty(), "{query}");
    }
    for query in ["", "&&", "_=1712", "utm_source=mail&nonce=7", "note=amount", "v=2&t=1", "%ff"] {
        assert_eq!(meaningful(query, &[]), [], "{query}");
    }
}

#[test]
fn word_that_release_0_3_0_ignored_counts_only_on_its_own_routes() {
    let query = "final=1&partial=1&follow=1&old=1&Witnessed=1";
    assert_eq!(meaningful(query, &["dry_run"]), []);
    assert_eq!(meaningful(query, &["witnessed"]), [("Witnessed".to_owned(), "1".to_owned())]);
}

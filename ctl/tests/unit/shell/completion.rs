use bankctl::internals::shell::completion::Completion;

#[test]
fn aliases_are_completed() {
    let verbs = Completion::new().verbs;
    for word in ["hold", "holds", "capture", "deposit", "withdraw", "search", "refund"] {
        assert!(verbs.iter().any(|verb| verb == word), "{word}");
    }
}

mod completion;

use bankctl::internals::cli;
use bankctl::internals::shell::{CommandEffect, split};

fn effect(line: &str) -> Option<CommandEffect> {
    let words = std::iter::once("bankctl").chain(line.split_whitespace());
    CommandEffect::of(&cli::parse(words).expect(line).verb)
}

#[test]
fn only_independent_commands_are_pipelined() {
    let commute = |first, second| {
        let (first, second) = (effect(first).expect(first), effect(second).expect(second));
        assert_eq!(first.commutes_with(&second), second.commutes_with(&first));
        second.commutes_with(&first)
    };
    assert!(commute("transfer a b 1", "transfer a b 1") && commute("transfer a b 1", "transfer c b 1"));
    assert!(
        commute("credit a 1", "credit a 1") && commute("debit a 1", "credit b 1") && commute("balance a", "accounts")
    );
    assert!(!commute("credit a 1", "debit a 1"), "the deposit must come first");
    assert!(!commute("deposit a 1", "hold a b 1") && !commute("hold a b 1", "balance a"));
    assert!(!commute("transfer a b 1", "transfer b c 1") && !commute("transfer a b 1", "balance c"));
    for line in ["open a", "transfer --batch f", "balance a --at 1", "status", "partition heal", "put k v"] {
        assert_eq!(effect(line), None, "{line}");
    }
    // Each would change the result of a payment from `a` by overtaking it.
    for line in ["transfer a b 1 --force", "draw a,b c 1", "sweep a c", "adjust h 1", "capture h"] {
        assert_eq!(effect(line), None, "{line}");
    }
}

#[test]
fn splits_words_and_quotes() {
    assert_eq!(
        split("transfer a b 1 --memo 'two words'"),
        Ok(["transfer", "a", "b", "1", "--memo", "two words"].map(str::to_owned).to_vec())
    );
    assert_eq!(split("  put k \"\" "), Ok(["put", "k", ""].map(str::to_owned).to_vec()));
    assert_eq!(split(r#"#17 a\b "c\""#), Ok(["#17", r"a\b", r"c\"].map(str::to_owned).to_vec()));
    assert_eq!(split(""), Ok(Vec::new()));
    assert!(split("put k 'open").is_err());
}

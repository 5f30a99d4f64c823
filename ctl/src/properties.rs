//! What must be true of everything that people type: nothing breaks the reader, and what is read is what was meant.

use proptest::collection::vec;
use proptest::prelude::*;
use raftbank_client::money;
use raftbank_client::when::when;

use crate::cli;
use crate::shell::split;
use crate::verbs::faults::{delay, loss};

/// A word in quotes that it does not have itself.
fn quoted(word: &String) -> Option<String> {
    let quote = ['"', '\''].into_iter().find(|quote| !word.contains(*quote))?;
    Some(format!("{quote}{word}{quote}"))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_000))]

    #[test]
    fn any_line_of_the_shell_is_words_or_refused(
        text in "\\PC{0,40}|[a-z0-9 '\"-]{0,40}|(transfer|put|link|partition|use) [a-z0-9 '\".=/-]{0,30}",
    ) {
        let Ok(words) = split(&text) else { return Ok(()) };
        if let Some(line) = words.iter().map(quoted).collect::<Option<Vec<String>>>() {
            prop_assert_eq!(split(&line.join(" ")), Ok(words.clone()), "{}", line.join(" "));
        }
        let _ = cli::parse(std::iter::once("bankctl").chain(words.iter().map(String::as_str)));
    }

    #[test]
    fn words_come_back_from_their_quotes(words in vec("[a-z '-]{0,6}", 0..5)) {
        let line = words.iter().map(|word| format!("\"{word}\"")).collect::<Vec<_>>().join(" ");
        prop_assert_eq!(split(&line), Ok(words));
    }

    #[test]
    fn any_number_is_in_its_range_or_refused(
        text in "\\PC{0,20}|[0-9.%eE+-]{0,24}|[0-9]{0,6}(ms|s|m|h|us|ns)?(\\.\\.[0-9]{0,6}(ms|s|m|h|d|y)?)?|-?inf|NaN",
    ) {
        prop_assert!(delay(&text).map_or(true, |(min, max)| min <= max));
        prop_assert!(loss(&text).map_or(true, |percent| (0.0..=100.0).contains(&percent)));
        let _ = (when(&text), money::check(&text));
    }

    #[test]
    fn a_delay_in_milliseconds_is_those(min in 0_u32..700_000, more in 0_u32..700_000) {
        let max = min + more;
        for text in [format!("{min}..{max}"), format!("{min}ms..{max}ms")] {
            prop_assert_eq!(delay(&text).ok(), Some((min, max)), "{}", text);
        }
    }
}

//! Property tests of the parsers of typed input: they never panic, and valid input round-trips.

use proptest::collection::vec;
use proptest::prelude::*;
use raftbank_client::money;
use raftbank_client::when::when;

use crate::cli;
use crate::commands::faults::{delay, loss};
use crate::shell::split;

/// Quotes a word with a quote character that it does not contain.
fn quoted(word: &String) -> Option<String> {
    let quote = ['"', '\''].into_iter().find(|quote| !word.contains(*quote))?;
    Some(format!("{quote}{word}{quote}"))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(1_000)))]

    #[test]
    #[ignore = "slow"]
    fn shell_line_is_split_or_rejected(
        text in "\\PC{0,40}|[a-z0-9 '\"-]{0,40}|(transfer|put|link|partition|use) [a-z0-9 '\".=/-]{0,30}",
    ) {
        let Ok(words) = split(&text) else { return Ok(()) };
        if let Some(line) = words.iter().map(quoted).collect::<Option<Vec<String>>>() {
            prop_assert_eq!(split(&line.join(" ")), Ok(words.clone()), "{}", line.join(" "));
        }
        let _ = cli::parse(std::iter::once("bankctl").chain(words.iter().map(String::as_str)));
    }

    #[test]
    fn quoted_words_round_trip(words in vec("[a-z '-]{0,6}", 0..5)) {
        let line = words.iter().map(|word| format!("\"{word}\"")).collect::<Vec<_>>().join(" ");
        prop_assert_eq!(split(&line), Ok(words));
    }

    #[test]
    fn parsed_numbers_are_in_range(
        text in "\\PC{0,20}|[0-9.%eE+-]{0,24}|[0-9]{0,6}(ms|s|m|h|us|ns)?(\\.\\.[0-9]{0,6}(ms|s|m|h|d|y)?)?|-?inf|NaN",
    ) {
        prop_assert!(delay(&text).map_or(true, |(min, max)| min <= max));
        prop_assert!(loss(&text).map_or(true, |percent| (0.0..=100.0).contains(&percent)));
        let _ = (when(&text), money::check(&text));
    }

    #[test]
    fn delay_range_is_parsed_as_milliseconds(min in 0_u32..700_000, more in 0_u32..700_000) {
        let max = min + more;
        for text in [format!("{min}..{max}"), format!("{min}ms..{max}ms")] {
            prop_assert_eq!(delay(&text).ok(), Some((min, max)), "{}", text);
        }
    }
}

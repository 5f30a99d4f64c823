//! Property tests: the relay's invariants hold under any sequence of actions, and its parsers handle any text.

use std::path::Path;

use proptest::collection::vec;
use proptest::prelude::*;
use raftbank_service::config::Settings;

use crate::config::Config;
use crate::groups;

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(2_000)))]

    #[test]
    fn invariants_hold_for_any_sequence_of_actions(program in vec(any::<u8>(), 0..600)) {
        crate::fuzzing::run(&program);
    }

    #[test]
    fn groups_name_every_member_once_or_are_refused(
        text in "[n1-4, /]{0,24}|\\PC{0,20}|(n[1-4] ?[,/]){2,4}n[1-4]",
        count in 1_usize..5,
    ) {
        let members: Vec<String> = (1..=count).map(|number| format!("n{number}")).collect();
        if let Ok(groups) = groups::parse(&text, &members) {
            prop_assert!(groups.iter().all(|group| !group.is_empty()));
            let mut named: Vec<String> = groups.concat();
            named.sort();
            prop_assert_eq!(named, members.clone());
            let plain = groups.iter().map(|group| group.join(",")).collect::<Vec<_>>().join("/");
            prop_assert_eq!(groups::parse(&plain, &members).expect("the canonical form parses"), groups);
        }
    }

    #[test]
    fn a_configuration_is_valid_or_names_what_is_wrong(
        listen in "127.0.0.1:[0-9]{1,6}|\\PC{0,12}",
        secret in "/[a-z]{1,9}|\\PC{0,9}",
        line in "\\PC{0,20}|level = \"[a-z]{1,5}\"|\\[log\\]",
    ) {
        let text = format!("[relay]\nlisten = {listen:?}\nsecret = {secret:?}\n{line}\n");
        match Config::parse(Path::new("relayd.toml"), &text, &[]) {
            Ok(config) => {
                prop_assert!(!secret.is_empty());
                prop_assert_eq!(config.relay.secret.to_str(), Some(&*secret));
            }
            Err(error) => {
                let error = error.to_string();
                prop_assert!(error.contains("relayd.toml"), "{}", error);
                prop_assert!(!error.contains('\n'), "{}", error);
            }
        }
    }
}

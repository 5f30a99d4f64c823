use bankctl::internals::local::tokens::GatewayTokens;
use bankctl::internals::verbs::doctor::tokens::judge;
use raftbank_api::Level;

#[test]
fn file_tokens_matter_with_several_members_and_cluster_tokens_must_be_accepted() {
    for (uses_cluster, in_file, members, has_cluster_tokens, level) in [
        (false, 2, 1, false, None),
        (false, 0, 3, false, None),
        (false, 2, 3, false, Some(Level::Warning)),
        (false, 0, 1, true, Some(Level::Warning)),
        (true, 2, 3, true, Some(Level::Note)),
        (true, 0, 3, true, None),
    ] {
        let gateway =
            GatewayTokens { uses_cluster, file: "tokens.toml".into(), in_file: Some(in_file), revoked_here: [].into() };
        assert_eq!(judge(&gateway, members, has_cluster_tokens).map(|found| found.level), level, "{gateway:?}");
    }
}

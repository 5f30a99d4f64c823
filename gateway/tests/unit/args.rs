use clap::{CommandFactory, Parser};
use raftbank_httpd::internals::args::Args;

#[test]
fn command_line_is_consistent() {
    Args::command().debug_assert();
    let help = Args::command().render_long_help().to_string();
    assert!(help.contains("Examples:") && help.contains("--check-config"), "{help}");
    assert_eq!(Args::try_parse_from(["raftbank-httpd", "token", "add", "x"]).expect_err("no role").exit_code(), 2);
    assert!(Args::try_parse_from(["raftbank-httpd", "token", "add", "x", "--role", "pay,cash"]).is_ok());
}

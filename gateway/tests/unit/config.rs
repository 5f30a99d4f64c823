mod endpoint;

use std::path::Path;

use raftbank_httpd::internals::config::Config;
use raftbank_service::config::Settings;

fn read(text: &str, variables: &[(&str, &str)]) -> Result<Config, String> {
    Config::parse(Path::new("httpd.toml"), text, variables).map_err(|failure| failure.to_string())
}

#[test]
fn listens_on_loopback_by_default() {
    let config = read("", &[]).unwrap();
    assert!(config.http.listen.ip().is_loopback() && config.http.tls().is_none() && !config.page.switchboard);
    let variables = [("RAFTBANK_HTTPD_HTTP__LISTEN", "[::1]:80"), ("RAFTBANK_HTTPD_BANK__NODES", "/a,/b")];
    let config = read("", &variables).unwrap();
    assert_eq!((config.http.listen.port(), config.bank.nodes.len()), (80, 2));
    assert!(read("[http]\nlisten = \"0.0.0.0:80\"\ninsecure_plaintext = true", &[]).unwrap().http.is_exposed());
}

#[test]
fn links_are_absolute_with_a_public_url() {
    let link = |text| read(text, &[]).unwrap().http.url_of("/check");
    assert_eq!(link(""), "/check");
    assert_eq!(link("[http]\npublic_url = \"https://bank.example/\""), "https://bank.example/check");
}

#[test]
fn links_over_plain_http_are_insecure_beyond_loopback() {
    let is_insecure = |url| read("", &[("RAFTBANK_HTTPD_HTTP__PUBLIC_URL", url)]).unwrap().http.has_insecure_links();
    for url in ["http://bank.example/", "http://192.0.2.1:8645", "http://localhost.example"] {
        assert!(is_insecure(url), "{url}");
    }
    for url in
        ["https://bank.example", "http://Localhost:1/", "http://a.localhost", "http://127.0.0.2", "http://[::1]:1"]
    {
        assert!(!is_insecure(url), "{url}");
    }
}

#[test]
fn errors_name_the_file_and_the_key() {
    for (text, word) in [
        ("[http]\nlisten = \"0.0.0.0:80\"", "http.certificate"),
        ("[http]\ncertificate = \"a.pem\"", "must be set together"),
        ("[http]\ntokens = \"\"", "http.tokens"),
        ("[http]\nport = 1", "port"),
        ("[http]\npublic_url = \"bank.example\"", "http.public_url"),
        ("[http]\npublic_url = \"https://bank.example/ledger\"", "http.public_url"),
        ("[witness]\nurls = [\"https://w.example\"]", "a space"),
        ("[witness]\nurls = [\"w w.example\"]", "https://"),
        ("[witness]\nurls = [\"w http://a\", \"w http://b\"]", "entry 2"),
        ("[witness]\ninterval_ms = 0", "witness.interval_ms"),
        ("[witness]\npause_min_ms = 0", "witness.pause_min_ms"),
        ("[bank]\nnodes = []", "bank.nodes"),
        ("[bank]\nrelays = [\"\"]", "bank.relays"),
    ] {
        let message = read(text, &[]).unwrap_err();
        assert!(message.contains("httpd.toml") && message.contains(word), "{message}");
    }
}

#[test]
fn sample_file_equals_the_defaults() {
    assert_eq!(read(include_str!("../../../etc/httpd.toml"), &[]), read("", &[]));
}

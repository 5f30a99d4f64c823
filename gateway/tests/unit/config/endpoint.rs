use raftbank_httpd::internals::config::endpoint::Endpoint;

#[test]
fn prefix_names_the_host_port_and_path() {
    for (url, expected) in [
        ("https://w.example", "w.example 443 /add-checkpoint"),
        ("http://w.example/a/", "w.example 80 /a/add-checkpoint"),
        ("http://[::1]:7380/add-checkpoint", "::1 7380 /add-checkpoint"),
    ] {
        let Endpoint { host, port, path, .. } = Endpoint::parse(url).unwrap();
        assert_eq!(format!("{} {port} {path}", host.to_str()), expected);
    }
    for url in ["", "w.example", "ftp://w", "http://a:b@w", "http://w?a", "http://w#a", "http://w:99999", "http://"] {
        Endpoint::parse(url).unwrap_err();
    }
}

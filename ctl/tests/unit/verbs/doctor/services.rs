use std::fs;

use bankctl::internals::verbs::doctor::services::gateway_without_node;

#[test]
fn gateway_needs_one_socket_that_exists_or_is_this_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name);
    fs::write(path("other"), "").unwrap();
    for (listed, is_reported) in [("absent", true), ("own", false), ("other", false)] {
        let nodes = [path("gone"), path(listed)];
        fs::write(path("httpd.toml"), format!("[bank]\nnodes = {nodes:?}\n")).unwrap();
        assert_eq!(gateway_without_node(&path("httpd.toml"), &path("own")).is_some(), is_reported, "{listed}");
    }
}

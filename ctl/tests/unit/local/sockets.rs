use std::fs;
use std::path::Path;
use std::slice::from_ref;

use bankctl::internals::local::paths::DEV_DIR;
use bankctl::internals::local::sockets::{all_nodes, nodes, relays};

#[test]
fn installed_node_takes_precedence_over_a_development_cluster() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (root, here) = (dir.path().join("root"), dir.path().join("here"));
    let (run, dev) = (root.join("run/raftbank"), here.join(DEV_DIR));
    let make = |path: &Path| {
        fs::create_dir_all(path.parent().expect("a directory")).expect("created");
        fs::write(path, "").expect("written");
    };
    let packaged = run.join("raftbankd.sock");
    assert_eq!(nodes(&root, &here), from_ref(&packaged), "nothing is there");
    assert_eq!(relays(&packaged, &root), [root.join("run/raftbank-relay/relayd.sock")]);

    // The second node of a development cluster is down.
    let socket = |name: &str| dev.join(format!("{name}.sock"));
    let entry = |name: &str| format!("{{\"id\":\"{name}\",\"pid\":1,\"socket\":{:?}}}", socket(name));
    for name in ["n1", "n3", "relay", "relay2"] {
        make(&socket(name));
    }
    let entries = ["n1", "n2", "n3"].map(entry).join(",");
    fs::write(dev.join("cluster.json"), format!("{{\"relay\":{{}},\"nodes\":[{entries}]}}")).expect("written");
    assert_eq!(nodes(&root, &here), [socket("n1"), socket("n3")]);
    assert_eq!(all_nodes(&root, &here), ["n1", "n2", "n3"].map(socket));
    assert_eq!(relays(&socket("n1"), &root), [socket("relay"), socket("relay2")]);

    let instance = run.join("n7/raftbankd.sock");
    make(&instance);
    assert_eq!(nodes(&root, &here), from_ref(&instance));

    make(&packaged);
    assert_eq!(nodes(&root, &here), from_ref(&packaged));
    assert_eq!(all_nodes(&root, &here), [packaged, instance], "never a development cluster's");
}

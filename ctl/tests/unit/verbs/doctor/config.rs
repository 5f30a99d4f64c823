use bankctl::internals::verbs::doctor::config::value;

#[test]
fn parses_report_lines() {
    let report = "bank          test\ncluster id    0a1b\nnode          n1 (member 1 of 3)\n";
    assert_eq!(value(report, "cluster id"), Some("0a1b"));
    assert_eq!(value(report, "node"), Some("n1 (member 1 of 3)"));
    assert_eq!(value(report, "clu"), None);
}

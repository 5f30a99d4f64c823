//! The access log names who did what, holds no secret, and delays no payment.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::process::Command;

use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::gateway::Gateway;
use raftbank_tests::wait::eventually;

use super::transfer;

const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";

/// The lines of the access log, once there are this many.
fn lines(cluster: &Cluster, count: usize) -> Vec<String> {
    let read = || {
        let log = fs::read_to_string(cluster.file("httpd.log")).unwrap();
        let lines = log.lines().filter_map(|line| line.split_once(" access: request "));
        lines.map(|(_, fields)| fields.to_owned()).filter(|line| !line.contains("/readyz")).collect::<Vec<_>>()
    };
    eventually("the log has its lines", || read().len() >= count);
    read()
}

fn log_in(gateway: &Gateway, secret: &str) {
    let mut stream = gateway.connect().unwrap();
    let body = format!("token={secret}");
    write!(stream, "POST /login HTTP/1.0\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
    std::io::read_to_string(stream).unwrap();
}

#[tokio::test]
async fn every_request_has_a_line_without_secrets() {
    let cluster = Cluster::start(Plan::new(1)).await.unwrap();
    let gateway = Gateway::start_with(&cluster, "access_log = true\n").await.unwrap();
    let secret = gateway.token(&["add", "shop", "--role", "pay"]).unwrap();
    let parent = format!("00-{TRACE}-00f067aa0ba902b7-01");
    let headers = [
        ("idempotency-key", "order-1"),
        ("x-request-id", "a\" status=500 \t\u{202e}"),
        ("traceparent", &parent),
        ("x-forwarded-for", "10.9.9.9, 192.0.2.7"),
    ];
    gateway.ask(&secret, "POST /v1/transfers", &headers, Some(&transfer("a0", "a1", "1"))).unwrap();
    for path in [format!("/v1/requests/{secret}"), format!("/{secret}"), format!("/check?token={secret}")] {
        gateway.ask("", &format!("GET {path}"), &[("x-request-id", &secret)], None).unwrap();
    }
    // More than the log lets pass of any other message.
    for _ in 0..120 {
        drop(gateway.ask("", "GET /healthz", &[], None).unwrap());
    }

    let lines = lines(&cluster, 124);
    let (start, rest) = lines[0].split_once(" duration_ms=").unwrap();
    let (_, peer) = start.split_once(" address=127.").unwrap();
    assert!(start.starts_with("token=\"shop\" "), "{start}");
    assert!(peer.ends_with(" forwarded_for=192.0.2.7 method=POST route=/v1/transfers status=201"), "{start}");
    let expected = format!(r#" key="order-1" request_id="a\" status=500 \t\u{{202e}}" trace_id={TRACE}"#);
    assert!(rest.ends_with(&expected), "{rest}");
    for (line, route) in
        lines[1..].iter().zip(["/v1/requests/{id} status=401", "unknown status=404", "/check status=200"])
    {
        assert!(line.contains(&format!("route={route}")), "{line}");
    }
    assert!(!fs::read_to_string(cluster.file("httpd.log")).unwrap().contains(&secret));
}

#[tokio::test]
async fn logins_and_bulk_reads_are_always_logged() {
    let cluster = Cluster::start(Plan::new(1)).await.unwrap();
    let gateway = Gateway::start_with(&cluster, "[log]\nlevel = \"error\"\n").await.unwrap();
    let secret = gateway.token(&["add", "auditor", "--role", "audit"]).unwrap();
    for (token, path) in [(secret.as_str(), "/v1/accounts/a0"), ("", "/v1/export"), (&secret, "/v1/export?format=csv")]
    {
        gateway.ask(token, &format!("GET {path}"), &[], None).unwrap();
    }
    log_in(&gateway, "wrong");
    log_in(&gateway, &secret);
    let lines = lines(&cluster, 3);
    let expected = [(true, "/v1/export status=200"), (false, "/login status=401"), (true, "/login status=303")];
    assert_eq!(lines.len(), expected.len(), "{lines:?}");
    for (line, (has_token, route)) in lines.iter().zip(expected) {
        assert!(line.starts_with("token=\"auditor\"") == has_token, "{line}");
        assert!(line.contains(route), "{line}");
    }

    for (at, (path, forwarded, address)) in [
        ("/v1/events?from=0&follow=false", "192.0.2.7:51008", "192.0.2.7"),
        ("/v1/blocks", "[2001:db8::1]:443", "2001:db8::1"),
        ("/v1/blocks/0", "[2001:db8::2]", "2001:db8::2"),
        ("/v1/search?q=a0", "2001:db8::3", "2001:db8::3"),
        ("/v1/accounts/a0/history", "192.0.2.8", "192.0.2.8"),
    ]
    .into_iter()
    .enumerate()
    {
        gateway.ask(&secret, &format!("GET {path}"), &[("x-forwarded-for", forwarded)], None).unwrap();
        let line = self::lines(&cluster, expected.len() + at + 1).pop().unwrap();
        assert!(line.contains(&format!(" forwarded_for={address} ")), "{path}: {line}");
    }
}

#[tokio::test]
async fn log_that_nobody_reads_delays_no_payment() {
    let cluster = Cluster::start(Plan::new(1)).await.unwrap();
    let log = cluster.file("httpd.log");
    assert!(Command::new("mkfifo").arg(&log).status().unwrap().success());
    let _never_read = OpenOptions::new().read(true).write(true).open(&log).unwrap();
    let gateway = Gateway::start_with(&cluster, "access_log = true\n").await.unwrap();
    let secret = gateway.token(&["add", "shop", "--role", "pay"]).unwrap();
    // Twice what a pipe holds.
    let long = "\u{202e}".repeat(128);
    for _ in 0..120 {
        drop(gateway.ask("", "GET /healthz", &[("x-request-id", &long)], None).unwrap());
    }
    assert_eq!(gateway.ask("wrong", "GET /v1/status", &[], None).unwrap().status, 401, "which is a warning");
    assert_eq!(gateway.write(&secret, "/v1/transfers", "p", &transfer("a0", "a1", "1")).unwrap().status, 201);
}

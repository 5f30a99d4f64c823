//! What a load balancer needs of a gateway: a prompt error without a node, and responses that survive a close.

use std::io::{Read, Write};
use std::time::Duration;

use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::gateway::Gateway;
use raftbank_tests::wait::eventually;

use super::{Api, transfer};

#[tokio::test]
async fn gateway_stops_waiting_for_a_node_that_stays_down() {
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    let gateway = Gateway::start(&cluster).await.unwrap();
    let token = gateway.token(&["add", "app", "--role", "pay"]).unwrap();
    let pay = |id: &str| gateway.write(&token, "/v1/transfers", id, &transfer("a0", "a1", "1")).unwrap();
    cluster.kill_node(0).unwrap();
    let first = pay("first");
    assert_eq!((first.status, first.code()), (503, "unreachable"), "{}", first.text);
    // Waiting would take each of them five seconds, which is ten minutes in all.
    let asked = tokio::time::Instant::now();
    for number in 0..120 {
        assert_eq!(pay(&format!("p{number}")).status, 503);
        assert!(asked.elapsed() < Duration::from_secs(60), "request {number} is still waiting for the node");
    }
    cluster.start_node(0).unwrap();
    eventually("it pays again", || pay("first").status == 201);
}

#[tokio::test]
async fn client_that_is_still_uploading_gets_its_error() {
    let api = Api::start(Plan::new(1)).await;
    let body = vec![b' '; 12 << 20];
    for (token, status) in [("wrong", 401), (api.token.as_str(), 413)] {
        let mut stream = api.gateway.connect().unwrap();
        let headers = format!("host: bank\r\nauthorization: Bearer {token}\r\ncontent-length: {}", body.len());
        write!(stream, "POST /v1/transfers/batch HTTP/1.1\r\n{headers}\r\n\r\n").unwrap();
        stream.write_all(&body).unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        assert!(response.starts_with(&format!("HTTP/1.1 {status} ")), "{response}");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn evicted_connection_delivers_its_last_response() {
    let api = Api::start(Plan::new(1)).await;
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile);
    let raised = rustix::process::Rlimit { current: limit.maximum, ..limit };
    rustix::process::setrlimit(rustix::process::Resource::Nofile, raised).unwrap();
    let whole = api.get("/openapi.json").text;
    let mut slow = api.gateway.connect().unwrap();
    rustix::net::sockopt::set_socket_recv_buffer_size(&slow, 4_096).unwrap();
    write!(slow, "GET /openapi.json HTTP/1.1\r\nhost: bank\r\n\r\n").unwrap();
    slow.peek(&mut [0]).unwrap();
    let _others: Vec<_> = (0..2_100).map(|_| api.gateway.connect().unwrap()).collect();
    assert_eq!(api.get("/healthz").status, 200);

    let mut response = Vec::new();
    while !response.ends_with(whole.as_bytes()) {
        let mut chunk = [0; 16 << 10];
        let count = slow.read(&mut chunk).unwrap();
        assert!(count > 0, "cut off after {} of {} bytes", response.len(), whole.len());
        response.extend_from_slice(&chunk[..count]);
    }
}

//! Long statements and exports are streamed with back-pressure, in pages on request, and never look complete when cut off.

use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Stdio};

use raftbank_client::journal::Audience;
use raftbank_client::{JournalFormat, Span};
use raftbank_tests::cluster::Plan;
use raftbank_tests::ctl::eventually;
use raftbank_tests::wait::avoid_midnight;
use serde_json::{Map, Value, json};

use super::{Api, linked, op, steps, transfer, with};

const STATEMENT: &str = "/v1/accounts/a0/statement";
const REQUESTS: usize = 40;
const LEGS: usize = 50;

/// Gives `a0` a statement of 16 MB, which is more than the buffers between a node and a reader hold.
pub(super) async fn long_ledger() -> Api {
    let api = Api::upgraded(Plan::new(1)).await;
    let request = with_long_metadata(steps(vec![op("transfer", transfer("a0", "a1", "1")); LEGS]));
    for number in 0..REQUESTS {
        _ = api.commit("/v1/transactions", &format!("long-{number}"), &request);
    }
    api
}

/// Adds 8 kB of metadata, which every row of the request repeats.
fn with_long_metadata(mut request: Value) -> Value {
    request["metadata"] =
        (0..16).map(|key| (format!("key{key}"), json!("x".repeat(500)))).collect::<Map<_, _>>().into();
    request
}

/// A response of which only the head has been read.
struct Response {
    head: String,
    body: BufReader<TcpStream>,
}

impl Response {
    fn open(api: &Api, token: &str, path: &str, version: &str) -> Self {
        let mut stream = api.gateway.connect().unwrap();
        let headers = format!("host: ledger\r\nconnection: close\r\nauthorization: Bearer {token}");
        write!(stream, "GET {path} HTTP/{version}\r\n{headers}\r\n\r\n").unwrap();
        let mut head = String::new();
        let mut body = BufReader::new(stream);
        while !head.ends_with("\r\n\r\n") {
            assert_ne!(body.read_line(&mut head).unwrap(), 0, "{head}");
        }
        Self { head, body }
    }

    fn status(&self) -> &str {
        &self.head[9..12]
    }

    /// Fails if the body does not end as HTTP prescribes.
    fn read(mut self) -> io::Result<Vec<u8>> {
        let mut body = Vec::new();
        if !self.head.contains("transfer-encoding: chunked") {
            return self.body.read_to_end(&mut body).map(|_| body);
        }
        loop {
            let mut line = String::new();
            self.body.read_line(&mut line)?;
            let size = usize::from_str_radix(line.trim(), 16).map_err(|_| ErrorKind::UnexpectedEof)?;
            let mut chunk = vec![0; size + 2];
            self.body.read_exact(&mut chunk)?;
            if size == 0 {
                return Ok(body);
            }
            body.extend_from_slice(&chunk[..size]);
        }
    }
}

/// Starts `bankctl` and waits for its first output. The rest waits in a full pipe.
fn stalled(api: &Api, line: &str) -> Child {
    // As long as the gateway waits for a dead node.
    let mut command = api.cluster.ctl(0).within("5s").command(&line.split(' ').collect::<Vec<_>>()).unwrap();
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    child
}

#[tokio::test]
#[ignore = "slow"]
async fn stalled_readers_are_bounded_and_block_neither_payments_nor_short_reports() {
    let api = long_ledger().await;
    let open = |token: &str| Response::open(&api, token, STATEMENT, "1.1");
    let mut readers: Vec<_> = (0..10).map(|_| open(&api.token)).collect();
    assert!(readers.iter().all(|reader| reader.status() == "200" && reader.head.contains("x-accel-buffering: no")));
    assert_eq!(api.get(STATEMENT).code(), "too_many_requests");
    api.commit("/v1/transfers", "meanwhile", &transfer("a0", "a1", "1"));
    assert_eq!(api.get(&format!("{STATEMENT}?limit=1")).status, 200);

    let other = api.add_token("other --role read");
    // A download that waits in a temporary file counts too, and also ends with its token.
    let buffered = Response::open(&api, &other, STATEMENT, "1.0");
    let mut others: Vec<_> = (0..5).map(|_| open(&other)).collect();
    assert_eq!(api.get_as(&other, STATEMENT).code(), "overloaded");
    assert!(api.get_as(&other, "/v1/accounts/a2/statement").headers.contains_key("content-length"));

    let whole: Value = serde_json::from_slice(&readers.pop().unwrap().read().unwrap()).unwrap();
    let postings = whole["postings"].as_array().unwrap();
    assert_eq!(postings.iter().filter(|posting| posting["verb"] == "transaction").count(), REQUESTS * LEGS);
    assert_eq!(postings[postings.len() - 1]["balance"], whole["closing"]);
    assert_eq!(postings[postings.len() - 1]["id"], "long-39", "a statement shows one state");

    api.gateway.token(&["revoke", "other"]).unwrap();
    eventually("the token is revoked", || api.get_as(&other, "/v1/status").status == 401);
    assert!(others.pop().unwrap().read().is_err());
    assert!(buffered.read().is_err());

    readers.push(open(&api.token));
    readers.clear();
    eventually("readers that have left are not counted", || open(&api.token).status() == "200");
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn a_report_that_fails_midway_does_not_look_complete() {
    let mut api = long_ledger().await;
    let mut abandoned = stalled(&api, "-o csv statement a0");
    drop(abandoned.stdout.take());
    assert!(abandoned.wait().unwrap().success(), "a closed pipe is no failure");

    let requests = [STATEMENT, "/v1/export?format=hledger"];
    let responses = requests.map(|path| Response::open(&api, &api.token, path, "1.1"));
    let mut framed = Response::open(&api, &api.token, "/v1/export?format=csv&framed=true", "1.0");
    let commands = [
        ("-o json statement a0", "{\"error\":"),
        ("-o jsonl history a0", "{\"error\":"),
        ("-o csv find --account a0", "\"INCOMPLETE"),
        ("statement a0", "INCOMPLETE"),
        ("export --format beancount", "INCOMPLETE"),
    ];
    let children = commands.map(|(line, last)| (line, last, stalled(&api, line)));
    api.cluster.kill_node(0).unwrap();
    // Each waits for the node to return, so they wait together.
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut body = Vec::new();
            framed.body.read_to_end(&mut body).unwrap_err();
            assert!(body.starts_with(b"; raftbank begin "));
            assert!(!String::from_utf8_lossy(&body).contains("; raftbank end"));
        });
        for response in responses {
            assert_eq!(response.status(), "200");
            scope.spawn(|| assert_eq!(response.read().map(drop).unwrap_err().kind(), ErrorKind::ConnectionReset));
        }
        for (line, last, child) in children {
            scope.spawn(move || {
                let output = child.wait_with_output().unwrap();
                let text = String::from_utf8_lossy(&output.stdout);
                assert!(!output.status.success(), "{line}");
                assert!(text.lines().last().unwrap().starts_with(last), "{line}");
                assert!(!text.contains("\nclosing"), "{line}");
                assert!(!text.contains("}]"), "{line}");
            });
        }
    });
}

#[tokio::test]
#[ignore = "slow"]
async fn a_stalled_chain_export_blocks_no_payment_and_fails_when_cut_off() {
    let api = Api::start(Plan::new(1)).await;
    // 16 MB, in more blocks than a connection to a node buffers.
    for block in 0..200 {
        let row = |row| with_long_metadata(with(transfer("a0", "a1", "1"), "id", &format!("{block}-{row}")));
        let batch = json!({ "transfers": (0..10).map(row).collect::<Vec<_>>() });
        assert_eq!(api.post("/v1/transfers/batch", "-", &batch).status, 200);
    }
    let auditor = api.add_token("auditor --role audit");
    let chain = api.cluster.ctl(0).text(&["export"]).unwrap();
    let whole = Response::open(&api, &auditor, "/v1/export?format=chain", "1.1");
    // Only a framed body is streamed without chunks, and so shows where the pieces end.
    let mut cut = Response::open(&api, &auditor, "/v1/export?format=chain&framed=true", "1.0");
    api.commit("/v1/transfers", "meanwhile", &transfer("a0", "a1", "1"));
    assert!(whole.read().unwrap() == chain.as_bytes());

    api.gateway.token(&["revoke", "auditor"]).unwrap();
    eventually("the token is revoked", || api.get_as(&auditor, "/v1/status").status == 401);
    let mut received = Vec::new();
    assert_eq!(cut.body.read_to_end(&mut received).unwrap_err().kind(), ErrorKind::ConnectionReset);
    assert!(!received.ends_with(b"\n"), "whole lines would verify as a chain");
}

#[tokio::test]
async fn a_long_download_has_a_length_for_http_1_0() {
    let api = Api::upgraded(Plan::new(1)).await;
    let request = with_long_metadata(linked(&[("a0", "a1", "1"); LEGS]));
    for number in 0..4 {
        _ = api.commit("/v1/transfers/linked", &format!("long-{number}"), &request);
    }
    for path in [STATEMENT, "/v1/export?format=csv"] {
        let [chunked, delimited] = ["1.1", "1.0"].map(|version| Response::open(&api, &api.token, path, version));
        assert!(chunked.head.contains("transfer-encoding: chunked"), "{}", chunked.head);
        let whole = chunked.read().unwrap();
        assert!(delimited.head.contains(&format!("content-length: {}\r\n", whole.len())), "{}", delimited.head);
        assert!(delimited.read().unwrap() == whole, "{path}");
    }
}

#[tokio::test]
async fn pages_join_to_the_whole_statement() {
    avoid_midnight();
    let api = Api::upgraded(Plan::new(1)).await;
    // Only one page has metadata, yet all need its CSV column.
    api.commit("/v1/transfers", "tagged", &with_long_metadata(transfer("a0", "a1", "1")));
    api.commit("/v1/transfers/linked", "legs", &linked(&[("a0", "a1", "2"); 5]));
    for (id, date) in [("late", "2020-03-01"), ("early", "2020-02-01")] {
        api.commit("/v1/transfers", id, &with(transfer("a1", "a0", "3"), "date", date));
    }
    let ctl = api.cluster.ctl(0);
    for from in ["0", "2020-01-01"] {
        let path = format!("{STATEMENT}?from={from}");
        let words = ["statement", "a0", "--from", from];
        let whole = api.get(&path).json;
        let whole_csv = ctl.text(&[&words[..], &["-o", "csv"]].concat()).unwrap();
        assert_eq!(whole.get("next"), None);
        let mut postings = Vec::new();
        let mut csv = Vec::new();
        let mut after = None::<String>;
        loop {
            let cursor = after.as_ref().map(|after| format!("&after={after}")).unwrap_or_default();
            let page = api.get(&format!("{path}&limit=3{cursor}")).json;
            let flags = ["--limit", "3"].into_iter().chain(after.iter().flat_map(|after| ["--after", after]));
            let words: Vec<_> = words.into_iter().chain(flags).collect();
            let printed = ctl.json(&words).unwrap();
            assert_eq!((&printed["postings"], printed.get("next")), (&page["postings"], page.get("next")));
            assert_eq!([&page["closing"], &page["in"]], [&whole["closing"], &whole["in"]]);
            postings.extend(page["postings"].as_array().unwrap().clone());
            csv.extend(ctl.text(&[&words[..], &["-o", "csv"]].concat()).unwrap().lines().skip(1).map(str::to_owned));
            // Later pages do not see it.
            api.commit("/v1/transfers", &format!("new-{from}-{}", postings.len()), &transfer("a0", "a1", "1"));
            after = page.get("next").unwrap().as_str().map(str::to_owned);
            if after.is_none() {
                break;
            }
        }
        assert!(postings.len() >= 7);
        assert_eq!(Value::from(postings), whole["postings"]);
        assert_eq!(csv, whole_csv.lines().skip(1).collect::<Vec<_>>());
    }
    for (query, code) in [("limit=0", "bad_limit"), ("limit=1001", "bad_limit"), ("after=x", "bad_cursor")] {
        assert_eq!(api.get(&format!("{STATEMENT}?{query}")).code(), code);
    }
    assert_eq!(api.get("/v1/accounts/nobody/statement?limit=1").status, 404);
    let scoped = api.add_token("scoped --role read --account a1");
    assert_eq!(api.get_as(&scoped, &format!("{STATEMENT}?limit=1")).status, 403);
}

#[tokio::test]
async fn a_journal_comes_in_bounded_pieces_when_legs_repeat_long_metadata() {
    let api = Api::upgraded(Plan::new(1)).await;
    let request = with_long_metadata(linked(&[("a0", "a1", "1"); LEGS]));
    for number in 0..5 {
        _ = api.commit("/v1/transfers/linked", &format!("long-{number}"), &request);
    }
    let export = |query: &str| {
        let response = Response::open(&api, &api.token, &format!("/v1/export?format=hledger{query}"), "1.1");
        String::from_utf8(response.read().unwrap()).unwrap()
    };
    let plain = export("");
    let framed = export("&framed=true");
    let nonce = framed.lines().next().unwrap().strip_prefix("; raftbank begin ").unwrap();
    assert!(framed == format!("; raftbank begin {nonce}\n{plain}; raftbank end {nonce}\n"));
    let node = api.cluster.node(0);
    let mut journal = node.journal_stream(JournalFormat::Hledger, Span::default(), Audience::Program).await.unwrap();
    let mut legs = Vec::new();
    while let Some(piece) = journal.next().await.unwrap() {
        legs.push(piece.matches(" (long-").count());
    }
    assert_eq!((legs.iter().sum(), legs.iter().max()), (5 * LEGS, Some(&LEGS)));
    assert_eq!(journal.with_account_types(Default::default()).unwrap_err().code, "bad_argument");
}

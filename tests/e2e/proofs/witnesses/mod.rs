//! The gateway gets checkpoints cosigned, serves proofs that lead to them, and survives witnesses that misbehave.

mod guide;
mod server;
mod threshold;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use raftbank_ledger::Hash;
use raftbank_proofs::{Checkpoint, Head, VerifierKey};
use raftbank_tests::binaries::program;
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::eventually;
use raftbank_tests::gateway::{Answer, Gateway};
use serde_json::{Value, json};

use self::server::{Behaviour, Witness};

/// One node, its gateway, and three witnesses of which `keys.txt` requires two.
struct Fixture {
    cluster: Cluster,
    gateway: Gateway,
    token: String,
    witnesses: [Witness; 3],
}

impl Fixture {
    /// The gateway knows nothing of the witnesses yet.
    async fn start(plan: Plan) -> Self {
        let cluster = Cluster::start(plan).await.unwrap();
        let gateway = Gateway::start(&cluster).await.unwrap();
        let token = gateway.token(&["add", "app", "--role", "pay,operate"]).unwrap();
        let witnesses = [1, 2, 3].map(Witness::start);
        let listed: String = witnesses.iter().map(|witness| format!("{}\n", witness.key)).collect();
        let keys = cluster.ctl(0).text(&["keys"]).unwrap() + &listed + "witnesses 2\n";
        fs::write(cluster.file("keys.txt"), keys).unwrap();
        Self { cluster, gateway, token, witnesses }
    }

    async fn witnessed(plan: Plan) -> Self {
        let fixture = Self::start(plan).await;
        fixture.configure(3);
        fixture.register();
        fixture
    }

    /// Writes `[witness]` with the URLs of the first witnesses.
    fn configure(&self, count: usize) {
        let url = |witness: &Witness| format!("{} http://{}/prefix", witness.key.name(), witness.address);
        let urls: Vec<_> = self.witnesses[..count].iter().map(url).collect();
        let [path, keys, key] = ["httpd.toml", "keys.txt", "submission.key"].map(|name| self.cluster.file(name));
        let text = fs::read_to_string(&path).unwrap();
        let before = text.split("[witness]").next().unwrap();
        let section = format!("urls = {urls:?}\nkeys = {keys:?}\nsubmission_key = {key:?}\n");
        let timers = "interval_ms = 200\npause_min_ms = 100\ntimeout_ms = 2000\n";
        fs::write(&path, format!("{before}[witness]\n{section}{timers}")).unwrap();
    }

    fn register(&self) {
        let (code, printed) = self.httpd("submission-key");
        assert_eq!(code, 0, "{printed}");
        let key = VerifierKey::parse(printed.lines().find_map(|line| line.strip_prefix("key ")).unwrap()).unwrap();
        assert!(printed.starts_with(&format!("origin {}\n", key.name())), "{printed}");
        for witness in &self.witnesses {
            witness.state.lock().unwrap().log = Some(key.clone());
        }
        self.gateway.reload().unwrap();
        self.await_metric("up", 1, 1);
    }

    /// The exit code, and the standard output followed by the standard error.
    fn httpd(&self, argument: &str) -> (i32, String) {
        let mut command = Command::new(program("raftbank-httpd").unwrap());
        let output = command.arg("--config").arg(self.cluster.file("httpd.toml")).arg(argument).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    fn get_as(&self, token: &str, path: &str) -> Answer {
        self.gateway.ask(token, &format!("GET {path}"), &[], None).unwrap()
    }

    fn get(&self, path: &str) -> Answer {
        self.get_as(&self.token, path)
    }

    fn browse(&self, path: &str) -> Answer {
        self.gateway.ask("", &format!("GET {path}"), &[("cookie", &format!("raftbank={}", self.token))], None).unwrap()
    }

    /// Saves a download of the web UI.
    fn download(&self, path: &str, file: &str) {
        eventually(path, || {
            let response = self.browse(path);
            fs::write(self.cluster.file(file), response.text).unwrap();
            response.status == 200
        });
    }

    /// Retries as a client would, and saves a field of the response in a file of that name.
    fn save(&self, path: &str, field: &str) -> Value {
        let mut response = self.get(path);
        eventually(path, || {
            let is_final = response.status != 503;
            if !is_final {
                response = self.get(path);
            }
            is_final
        });
        assert_eq!(response.status, 200, "{path}: {}", response.text);
        fs::write(self.cluster.file(field), response.json[field].as_str().unwrap()).unwrap();
        response.json
    }

    fn verifies(&self, file: &str, keys: &str) -> bool {
        self.cluster.ctl(0).run(&["verify-receipt", file, "--keys", keys]).unwrap().status.success()
    }

    fn pay(&self, id: &str) -> u64 {
        let body = json!({ "from": "a0", "to": "a1", "amount": "1" });
        let response = self.gateway.write(&self.token, "/v1/transfers", id, &body).unwrap();
        assert_eq!(response.status, 201, "{}", response.text);
        response.json["height"].as_u64().unwrap()
    }

    fn await_metric(&self, name: &str, witness: u8, value: u64) {
        let line = format!("raftbank_http_witness_{name}{{witness=\"witness.example/w{witness}\"}} {value}\n");
        eventually(&line, || self.get("/metrics").text.contains(&line));
    }

    fn await_log(&self, text: &str) {
        eventually(text, || fs::read_to_string(self.cluster.file("httpd.log")).unwrap().contains(text));
    }
}

#[tokio::test]
async fn witnessed_proofs_verify_across_a_member_change() {
    let mut fixture = Fixture::start(Plan::stable(1)).await;
    let ctl = fixture.cluster.ctl(0);
    let first = fixture.pay("first");
    assert_eq!(fixture.get("/v1/checkpoint?witnessed=true").code(), "no_witnesses");
    for (count, complaint) in [(1, "requires 2 witnesses"), (3, "raftbank-httpd submission-key")] {
        fixture.configure(count);
        let (code, printed) = fixture.httpd("--check-config");
        assert_eq!(code, 2, "{printed}");
        assert!(printed.contains(complaint), "{printed}");
    }
    fixture.register();
    let secret = fs::read(ctl.file("submission.key")).unwrap();
    assert_eq!(fixture.httpd("submission-key").0, 0);
    assert_eq!(fs::read(ctl.file("submission.key")).unwrap(), secret);
    assert_eq!(fs::metadata(ctl.file("submission.key")).unwrap().permissions().mode() & 0o777, 0o600);
    assert!(fixture.httpd("--check-config").1.contains("2 of witness.example/w1, "));

    let old = fixture.save("/v1/checkpoint?witnessed=true", "note")["size"].clone();
    let second = fixture.pay("second");
    for (path, field) in [
        ("/v1/requests/second/receipt?".to_owned(), "receipt"),
        ("/v1/accounts/a1/proof?".to_owned(), "proof"),
        (format!("/v1/accounts/a1/proof?at={first}"), "proof"),
    ] {
        fixture.save(&format!("{path}&witnessed=false"), field);
        assert!(!fixture.verifies(field, "keys.txt"), "{path}");
        let response = fixture.save(&format!("{path}&witnessed=true"), field);
        assert!(fixture.verifies(field, "keys.txt"), "{path}");
        assert_eq!(response["height"], if path.contains("at=") { first } else { second });
        assert!(response[field].as_str().unwrap().len() <= 4_096);
    }

    let legs = ["a1", "a2"].map(|to| json!({ "from": "a0", "to": to, "amount": "1" }));
    fixture.gateway.write(&fixture.token, "/v1/transfers/linked", "cart", &json!({ "transfers": legs })).unwrap();
    let own = fixture.save("/v1/requests/cart/receipt?account=a1&witnessed=true", "receipt");
    assert!(fixture.verifies("receipt", "keys.txt"));
    assert!(own["receipt"].as_str().unwrap().contains("\naccount a1\n"));
    assert!(fixture.browse("/request?id=cart").text.contains("Cosigned by witnesses"));
    for path in
        ["/receipt?file=receipt&id=cart", "/receipt?file=receipt&id=cart&account=a1", "/proof?file=proof&account=a1"]
    {
        fixture.download(path, "download");
        assert!(fixture.verifies("download", "keys.txt"), "{path}");
    }

    fixture.cluster.add_member(0).await.unwrap();
    fixture.pay("third");
    fixture.save("/v1/requests/third/receipt?witnessed=true", "receipt");
    let followed = ctl.save("new-keys.txt", &["keys", "--since", "keys.txt"]).unwrap();
    assert!(followed.contains("\nwitnesses 2\n"), "{followed}");
    assert!(followed.contains("\nchange "), "{followed}");
    assert!(fixture.verifies("receipt", "new-keys.txt"));
    eventually("the gateway has polled the change", || fixture.browse("/keys.txt").text == followed);
    assert_eq!(fixture.save(&format!("/v1/consistency?old={old}&witnessed=true"), "proof")["old_size"], old);
    ctl.text(&["verify-consistency", "note", "proof", "--keys", "new-keys.txt"]).unwrap();

    for (path, status) in [
        ("/v1/consistency?old=1", 200),
        ("/v1/consistency", 400),
        ("/v1/consistency?old=0", 400),
        ("/v1/consistency?old=999", 404),
        ("/v1/consistency?old=18446744073709551615", 404),
        ("/v1/checkpoint?witnessed=yes", 400),
        ("/v1/checkpoint?Witnessed=true", 400),
        ("/v1/accounts/a1?witnessed=true", 400),
    ] {
        assert_eq!(fixture.get(path).status, status, "{path}");
    }
}

#[tokio::test]
async fn a_spend_token_gets_nothing_more_with_witnesses() {
    let fixture = Fixture::witnessed(Plan { level: 2, ..Plan::stable(1) }).await;
    let spend =
        fixture.gateway.token(&["add", "customer", "--role", "spend", "--account", "a1", "--ids", "c:"]).unwrap();
    let height = fixture.pay("unblinded");
    fixture.save("/v1/checkpoint?witnessed=true", "note");
    for path in [
        "/v1/requests/unblinded/receipt?witnessed=true",
        "/v1/accounts/a0/proof?witnessed=true",
        "/v1/accounts/a1/proof?witnessed=true",
        &format!("/v1/accounts/a1/proof?witnessed=true&at={height}"),
        &format!("/v1/consistency?witnessed=true&old={height}"),
    ] {
        assert_eq!([&spend, &fixture.token].map(|token| fixture.get_as(token, path).status), [403, 200], "{path}");
    }
}

#[tokio::test]
async fn a_faulty_witness_is_reported_and_stops_no_payment() {
    let fixture = Fixture::witnessed(Plan::stable(1)).await;
    for (behaviour, logged) in [
        (Behaviour::Lying, "its cosignature is invalid"),
        (Behaviour::Endless, "length limit exceeded"),
        (Behaviour::Dead, "connection closed"),
        (Behaviour::Silent, "no answer within"),
    ] {
        fixture.witnesses[0].behave(behaviour);
        fixture.await_log(logged);
        fixture.await_metric("up", 1, 0);
        fixture.pay(&format!("{behaviour:?}"));
        let receipt = fixture.save(&format!("/v1/requests/{behaviour:?}/receipt?witnessed=true"), "receipt");
        assert!(fixture.verifies("receipt", "keys.txt"), "{receipt}");
        assert!(!receipt.to_string().contains("example/w1"), "{receipt}");
    }

    fixture.witnesses[1].behave(Behaviour::Dead);
    fixture.await_metric("up", 2, 0);
    let height = fixture.pay("unwitnessed");
    let (receipt, checkpoint) = std::thread::scope(|scope| {
        let receipt = scope.spawn(|| {
            fixture.gateway.ask(&fixture.token, "GET /v1/requests/unwitnessed/receipt?witnessed=true", &[], None)
        });
        for what in ["GET /receipt?id=unwitnessed", "GET /proof?account=a1"] {
            let gateway = &fixture.gateway;
            let cookie = format!("raftbank={}", fixture.token);
            scope.spawn(move || {
                let page = gateway.ask("", what, &[("cookie", &cookie)], None).unwrap();
                assert_eq!(page.status, 503, "{}", page.text);
                assert!(page.text.contains("Not witnessed yet"), "{}", page.text);
            });
        }
        let checkpoint = fixture.get("/v1/checkpoint?witnessed=true").json;
        (receipt.join().unwrap().unwrap(), checkpoint)
    });
    assert_eq!((receipt.status, receipt.code()), (503, "not_witnessed"));
    assert_eq!(checkpoint["code"], "not_witnessed");
    assert!(fixture.browse("/request?id=unwitnessed").text.contains("Not cosigned by witnesses yet"));
    fixture.download("/receipt?file=receipt&id=unwitnessed&witnessed=false", "download");
    fixture.save("/v1/requests/Silent/receipt?witnessed=true", "receipt");

    for witness in &fixture.witnesses {
        witness.behave(Behaviour::Honest);
    }
    fixture.await_metric("size_blocks", 1, height + 1);
    let head = Checkpoint::parse(fixture.save("/v1/checkpoint?witnessed=true", "note")["note"].as_str().unwrap());
    let head = head.unwrap().head;
    // What a witness has seen if the chain was rewritten, or rolled back.
    for size in [head.size - 1, head.size, head.size + 1] {
        fixture.await_metric("inconsistent", 3, 0);
        fixture.witnesses[2].state.lock().unwrap().newest = Some(Head { size, root: Hash::ZERO, ..head.clone() });
        fixture.await_metric("inconsistent", 3, 1);
        fixture.witnesses[2].state.lock().unwrap().newest = Some(head.clone());
    }

    fixture.await_metric("up", 2, 1);
    fixture.witnesses[1].behave(Behaviour::Throttling);
    fixture.await_log("its quota is exceeded");
    let requests = |witness: usize| fixture.witnesses[witness].state.lock().unwrap().requests;
    let before = [0, 1].map(requests);
    fixture.witnesses[1].behave(Behaviour::Honest);
    eventually("rounds with the other witnesses", || requests(0) >= before[0] + 4);
    assert_eq!(requests(1), before[1], "Retry-After was ignored");
}

#[tokio::test]
async fn nothing_is_submitted_without_a_quorum_of_the_configured_keys() {
    let fixture = Fixture::start(Plan::stable(1)).await;
    let keys = fs::read_to_string(fixture.cluster.file("keys.txt")).unwrap();
    let member = VerifierKey::parse(keys.lines().nth(1).unwrap()).unwrap();
    let other = VerifierKey::new(member.name(), member.kind(), &raftbank_tests::members::public(9).0).unwrap();
    fs::write(fixture.cluster.file("keys.txt"), keys.replace(&member.to_string(), &other.to_string())).unwrap();
    fixture.configure(3);
    assert_eq!(fixture.httpd("submission-key").0, 0);
    fixture.gateway.reload().unwrap();
    fixture.await_log("0 of 1 nodes have signed");
    fixture.await_metric("up", 1, 0);
    assert!(fixture.witnesses.iter().all(|witness| witness.state.lock().unwrap().requests == 0));
}

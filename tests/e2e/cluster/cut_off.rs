//! Every answer of a node that cannot speak for the ledger is current or an error. Only what describes the members,
//! and a lookup over HTTP, may be marked as stale instead.

use std::collections::BTreeSet;
use std::{fs, thread};

use raftbank_tests::cluster::network::{heal, partition};
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::Ctl;
use raftbank_tests::gateway::{Answer, Gateway};
use raftbank_tests::wait::{eventually, until};
use serde_json::{Value, json};

use super::copies::{copy, finding, revert};
use super::forks::fork;

/// The commands that do not report on the ledger through a node: writes, offline tools, and those about a process.
const OTHER_COMMANDS: &str = "open deposit withdraw transfer draw sweep linked transaction refund overdraft annotate \
    close freeze unfreeze put hold capture adjust void attest lead bench shell restore import verify-receipt \
    verify-consistency version cluster dev demo partition link queue doctor debug verify diff witness";

/// The node under test has the payment KNOWN in block HEIGHT, and lacks the payment MISSED.
const READS: &str = "balance a1; balance a1 --proof; balance a1 --at=-0s; accounts; totals a; period; time-zone; \
    get colour; get --list; holds; show KNOWN; show MISSED; history a1; statement a1; turnover a; find MISSED; export; \
    block latest; block 999; blocks; status --check; member; asset; upgrade; watch; backup backup-KNOWN; keys; \
    keys --history; checkpoint; receipt MISSED; consistency first.txt";
/// These exist to examine a node, so they succeed and say that they may be stale.
const DIAGNOSTICS: [&str; 5] = ["block", "member", "upgrade", "keys", "watch"];
/// A minority may serve these as they are, because a committed block never changes.
const FINAL_READS: &str = "block HEIGHT; blocks --to HEIGHT; receipt KNOWN; transfer a0 a1 5 --id KNOWN";
const FINAL_ROUTES: [&str; 2] = ["/v1/blocks/HEIGHT", "/v1/requests/KNOWN/receipt"];
const PAGES: &str = "/request?id=KNOWN /request?id=MISSED /refund?payment=KNOWN&id=r /blocks /block?height=999";

struct Case<'a> {
    state: &'a str,
    height: u64,
    ctl: Ctl,
    gateway: &'a Gateway,
    token: &'a str,
}

impl Case<'_> {
    fn fill(&self, text: &str) -> String {
        let text = text.replace("KNOWN", self.state).replace("MISSED", &format!("{}-missed", self.state));
        text.replace("HEIGHT", &self.height.to_string())
    }

    fn check_command(&self, line: &str, is_final: bool) {
        let line = self.fill(line) + " --json";
        let words: Vec<_> = line.split_whitespace().collect();
        if words[0] == "watch" && self.state == "minority" {
            let mut watch = raftbank_tests::terminal::Terminal::start(&self.ctl.command(&words).unwrap()).unwrap();
            watch.expect(r#""stale":true"#).unwrap();
            return watch.press("\x03").unwrap();
        }
        let ctl = if is_final { self.ctl.clone() } else { self.ctl.impatient() };
        let output = ctl.run(&words).unwrap();
        let is_warned = String::from_utf8_lossy(&output.stderr).contains("possibly stale");
        let is_marked = String::from_utf8_lossy(&output.stdout).contains(r#""stale":true"#);
        let is_right = match output.status.code() {
            code if is_final => code == Some(0) && !is_warned,
            Some(0) => is_warned && is_marked && DIAGNOSTICS.contains(&words[0]) && !line.contains("latest"),
            code => code == Some(4),
        };
        assert!(is_right, "{}: bankctl {line}: {output:?}", self.state);
        let judges_members = String::from_utf8_lossy(&output.stdout).contains(r#""working":"#);
        assert!(!judges_members || self.state == "minority", "{}: bankctl {line}: {output:?}", self.state);
    }

    fn ask(&self, method: &str, path: &str, body: Option<&Value>) -> Answer {
        let cookie = format!("raftbank={}", self.token);
        let headers = [("cookie", cookie.as_str()), ("idempotency-key", "unused")];
        self.gateway.ask(self.token, &format!("{method} {}", self.fill(path)), &headers, body).unwrap()
    }

    fn check_route(&self, method: &str, path: &str) {
        let answer = self.ask(method, path, (method == "POST").then(|| body_of(path)).as_ref());
        let is_right = match answer.status {
            status if self.state == "minority" && FINAL_ROUTES.contains(&path) => status == 200,
            200 if path == "/v1/events" => answer.text.contains("event: unavailable") && !answer.text.contains("ready"),
            200 if path == "/v1/status" => answer.json["findings"] != json!([]),
            200 if ["/v1/keys", "/v1/requests/KNOWN"].contains(&path) => answer.json["stale"] == true,
            200 => answer.text.contains("Possibly stale"),
            status => [503, 504].contains(&status),
        };
        assert!(is_right, "{}: {method} {path}: {} {}", self.state, answer.status, answer.text);
    }

    /// Concurrently, because most requests to a minority wait for their timeout.
    fn check_all(&self) {
        let mut routes: BTreeSet<_> = PAGES.split(' ').map(|page| ("GET".to_owned(), page.to_owned())).collect();
        for (template, methods) in self.ask("GET", "/openapi.json", None).json["paths"].as_object().unwrap() {
            let path = template.replace("{account}", "a1").replace("{height}", "HEIGHT") + query_of(template);
            for method in methods.as_object().unwrap().keys() {
                let ids = if method == "get" { &["KNOWN", "MISSED"][..] } else { &["MISSED"] };
                routes.extend(ids.iter().map(|id| (method.to_uppercase(), path.replace("{id}", id))));
            }
        }
        // A token may have only a few large responses in flight.
        let is_large = |(_, path): &(String, String)| path.starts_with("/v1/blocks") || path.ends_with("KNOWN/receipt");
        let (large, small): (Vec<_>, Vec<_>) = routes.into_iter().partition(is_large);
        thread::scope(|scope| {
            for (method, path) in &small {
                scope.spawn(|| self.check_route(method, path));
            }
            for line in READS.split("; ") {
                scope.spawn(|| self.check_command(line, false));
            }
        });
        for (method, path) in &large {
            self.check_route(method, path);
        }
        for line in FINAL_READS.split("; ") {
            self.check_command(line, self.state == "minority");
        }
    }
}

fn query_of(template: &str) -> &'static str {
    match template {
        "/v1/consistency" => "?old=1",
        "/v1/export" => "?format=csv",
        "/v1/search" => "?account=a1",
        "/v1/totals" | "/v1/turnover" => "?prefix=a",
        _ => "",
    }
}

fn body_of(path: &str) -> Value {
    let transfer = json!({ "from": "a0", "to": "a1", "amount": "1" });
    match path.rsplit('/').next().unwrap() {
        "accounts" => json!({ "account": "new" }),
        "metadata" => json!({ "metadata": { "tier": "gold" } }),
        "overdraft" => json!({ "overdraft": "1" }),
        "attestations" => json!({ "prefix": "a" }),
        "credits" | "debits" => json!({ "account": "a1", "amount": "1" }),
        "holds" => json!({ "from": "a0", "to": "a1", "amount": "1", "expires_in_s": 60 }),
        "adjust" => json!({ "amount": "1" }),
        "transactions" => json!({ "steps": [{ "op": "transfer", "from": "a0", "to": "a1", "amount": "1" }] }),
        "batch" => json!({ "transfers": [{ "id": "row", "from": "a0", "to": "a1", "amount": "1" }] }),
        "linked" => json!({ "transfers": [transfer, transfer] }),
        "transfers" => transfer,
        _ if path.starts_with("/v1/period") => json!({ "day": "2020-01-01" }),
        _ => json!({}),
    }
}

fn pay(cluster: &Cluster, id: &str) -> u64 {
    cluster.ctl(0).json(&["transfer", "a0", "a1", "5", "--id", id]).unwrap()["height"].as_u64().unwrap()
}

#[tokio::test]
async fn minority_fenced_and_forked_nodes_give_no_misleading_answer() {
    let reads = READS.split("; ").filter_map(|line| line.split(' ').next());
    let classified: BTreeSet<_> = reads.chain(OTHER_COMMANDS.split_whitespace()).collect();
    assert_eq!(classified, bankctl::command().get_subcommands().map(|command| command.get_name()).collect());

    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    let gateway = Gateway::start_beside(&cluster, 2, false).await.unwrap();
    let token = gateway.token(&["add", "app", "--role", "read,pay,cash,approve,audit,operate"]).unwrap();
    let stranger = gateway.token(&["add", "ada", "--role", "spend", "--account", "a3", "--ids", "ada:"]).unwrap();
    let ctl = cluster.ctl(2);
    let case = |state, height| Case { state, height, ctl: ctl.clone(), gateway: &gateway, token: &token };
    let freeze = || ctl.text(&["freeze", "a2", "--id", "freeze"]).unwrap();
    assert!(freeze().contains("frozen"));
    ctl.json(&["put", "motd", "hello"]).unwrap();
    let height = pay(&cluster, "minority");
    pay(&cluster, "fenced");
    ctl.save("first.txt", &["checkpoint"]).unwrap();
    let minority = case("minority", height);
    eventually("a current answer", || minority.ask("GET", "/v1/requests/KNOWN", None).json.get("stale").is_none());

    partition(&cluster, &[&[0, 1], &[2]]).await.unwrap();
    assert_eq!(minority.ask("GET", "/v1/requests/KNOWN", None).json["stale"], true, "even before the node notices");
    pay(&cluster, "minority-missed");
    for read in [&["show", "minority"][..], &["balance", "a0"], &["get", "motd"], &["block", "1"]] {
        assert_eq!(ctl.json(&[read, &["--local"]].concat()).unwrap()["stale"], true, "{read:?}");
    }
    assert_eq!(ctl.object(&["block", "999", "--local"]).unwrap().1["error"]["code"], "unknown_block");
    let probe = |id: &str| gateway.ask(&stranger, &format!("GET /v1/requests/{id}"), &[], None).unwrap().status;
    thread::scope(|scope| {
        for id in ["minority", "unused"] {
            scope.spawn(move || assert_eq!(probe(id), 503, "a stranger must not learn whether {id} is in use"));
        }
        scope.spawn(|| assert!(!freeze().contains("frozen"), "the quorum may have lifted the freeze"));
        minority.check_all();
    });
    assert_eq!(
        cluster.node(2).within(std::time::Duration::from_millis(200)).find("minority-missed").await.unwrap_err().code,
        "timeout"
    );

    cluster.stop_node(2).await.unwrap();
    copy(&cluster.data(2), &cluster.file("old"));
    heal(&cluster).await.unwrap();
    // Without n2, the payment needs n3's acknowledgement, which the old copy then lacks.
    cluster.start_node(2).unwrap();
    cluster.converged().await.unwrap();
    cluster.ctl(0).text(&["lead", "n1"]).unwrap();
    cluster.kill_node(1).unwrap();
    pay(&cluster, "fenced-missed");
    cluster.start_node(1).unwrap();
    cluster.converged().await.unwrap();
    cluster.stop_node(2).await.unwrap();
    fs::rename(cluster.data(2), cluster.file("genuine")).unwrap();
    copy(&cluster.file("old"), &cluster.data(2));
    cluster.start_node(2).unwrap();
    finding(&cluster.node(2), "node.copy").await;
    case("fenced", height).check_all();

    cluster.kill_node(2).unwrap();
    revert(&cluster, 2, "genuine");
    cluster.start_node(2).unwrap();
    let forgotten = |cluster: &Cluster| {
        for id in &["forked", "2", "3", "4", "5"] {
            _ = pay(cluster, id);
        }
    };
    let common = fork(&mut cluster, forgotten, &[("forked-missed", "1")]).await;
    cluster.start_node(2).unwrap();
    finding(&cluster.node(2), "cluster.forked").await;
    partition(&cluster, &[&[0, 1], &[2]]).await.unwrap();
    until("n3 to forget its peers", async || {
        (ctl.json(&["status"]).unwrap()["nodes"].to_string().matches("unreachable").count() == 2).then_some(())
    })
    .await;
    case("forked", common + 1).check_all();

    // The forked node comes first and has the longest chain, but a gateway of all nodes streams the quorum's.
    let healthy = Gateway::start_at(&cluster, &[2, 0, 1].map(|node| cluster.socket(node))).await.unwrap();
    let token = healthy.token(&["add", "app", "--role", "read"]).unwrap();
    let mut events = healthy.listen(&token, common + 1, None).unwrap();
    assert_eq!(events.next_event().unwrap().unwrap()["id"], "forked-missed");
    // Once a second, the gateway checks that its nodes are not ahead of the quorum.
    thread::sleep(std::time::Duration::from_millis(1_500));
    pay(&cluster, "live");
    assert_eq!(events.next_event().unwrap().unwrap()["id"], "live");
    assert!(healthy.ask("", "GET /metrics", &[], None).unwrap().text.contains("\nraftbank_fault_tolerance 0"));
}

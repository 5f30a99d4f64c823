//! The Cluster page's logs and controls, and the pages of the chain.

use std::net::TcpStream;

use raftbank_tests::ctl::{DevUp, eventually};
use serde_json::Value;

use super::{Market, Page, between};

/// The web UI of a development cluster.
struct Browser {
    address: String,
    token: String,
}

impl Browser {
    fn of(up: &DevUp) -> Self {
        let cluster: Value = serde_json::from_slice(&std::fs::read(up.dir.join("cluster.json")).unwrap()).unwrap();
        let [url, token] = ["url", "token"].map(|field| cluster["http"][field].as_str().unwrap().to_owned());
        Self { address: url.replace("http://", ""), token }
    }

    fn send(&self, what: &str, form: &str) -> Page {
        Page::fetch(TcpStream::connect(&self.address).unwrap(), &self.token, what, form)
    }

    fn page(&self) -> Page {
        self.send("GET /", "")
    }

    /// Returns the status of the response.
    fn press(&self, form: &str) -> u16 {
        let guard = between(&self.page().html, "name=\"guard\" value=\"", "\"").to_owned();
        self.send("POST /links", &format!("guard={guard}&{form}")).status
    }
}

#[test]
fn an_isolated_leaders_record_stays_uncommitted_and_is_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let up = DevUp::start(&dir.path().join("bank"), &["--accounts", "alice:9,bob:0"]).unwrap();
    let browser = Browser::of(&up);
    let mut isolated = String::new();
    // On a busy machine, the leader can step down before the write arrives.
    eventually("a leader is isolated with a write", || {
        assert_eq!(browser.press("what=heal"), 303);
        let Some(leader) = browser.page().html.split_once("id=\"write-").map(|(_, rest)| rest[..2].to_owned()) else {
            return false;
        };
        let others = ["n1", "n2", "n3"].into_iter().filter(|name| *name != leader).collect::<Vec<_>>().join(",");
        isolated = leader;
        browser.press(&format!("what=write&one={isolated}&other={others}")) == 303
    });
    let other = if isolated == "n1" { "n2" } else { "n1" };
    up.ctl(other).json(&["transfer", "alice", "bob", "1"]).unwrap();
    eventually("the others move on", || {
        let logs = between(&browser.page().html, "id=\"logs\"", "</section>").to_owned();
        logs.matches("<em>uncommitted").count() == 1 && logs.matches(">block 1</a>").count() == 2
    });
    browser.page().has(&["Engine: raft", " won; votes seen: "]).lacks(&["replaced term"]);
    assert_eq!(browser.press("what=heal"), 303);
    eventually("the record is replaced", || browser.page().text().contains("replaced term"));
    up.ctl(other).fails(3, &["get", "isolated-write"]).unwrap();

    // After a restart, a node has its committed records only on disk.
    assert_eq!(browser.press(&format!("what=kill&one={isolated}")), 303);
    assert!(browser.page().html.contains(&format!("id=\"start-{isolated}\"")), "the next page shows the change");
    assert_eq!(browser.press(&format!("what=kill&one={isolated}")), 303, "a second click is no error");
    eventually("the others miss it", || browser.page().text().contains("old: via"));
    browser.page().has(&["unreachable", "old: via", &format!("Not shown: {isolated}.")]);
    assert_eq!(browser.press(&format!("what=start&one={isolated}")), 303);
    eventually("its log is shown again", || browser.page().html.matches(">block 1</a>").count() == 3);
    for name in ["http", "relay", "n1%0Akill+n2"] {
        assert_eq!(browser.press(&format!("what=kill&one={name}")), 400);
    }
}

#[tokio::test]
async fn only_unrestricted_tokens_see_the_log_and_the_chain() {
    let market = Market::start().await;
    market.get("/").has(&["Logs", "Elections", "block 6", "before this page was opened"]).lacks(&["Kill"]);
    let list = market.get("/blocks");
    list.has(&["ends with block 6"]);
    assert!(list.html.find("height=6").unwrap() < list.html.find("height=0").unwrap());
    assert_eq!(market.get("/blocks?to=2").link("Newer").unwrap(), "/blocks?to=52");
    let [block, next] = ["5", "6"].map(|height| market.cluster.ctl(0).json(&["block", height]).unwrap());
    let [hash, next_hash] = [&block, &next].map(|block| block["hash"].as_str().unwrap());
    let nonce = format!("Nonce {}", block["nonce"].to_string().trim_matches('"'));
    market.get("/block?height=5").has(&[&nonce, "leading zero bit", &format!("Next block {next_hash}")]);
    market.get("/block?height=6").has(&[&format!("Previous block {hash}"), "Next block None yet"]);

    let narrow = market.token("narrow", "--role spend,operate --account buyer --ids narrow:");
    let page = market.get_as(&narrow, "/");
    page.lacks(&["Logs", "Elections", "Head"]);
    assert!(!page.html.contains(&next_hash[..6]), "{}", page.html);
    for path in ["/blocks", "/block?height=5"] {
        assert_eq!(market.get_as(&narrow, path).status, 403);
    }
    let guard = between(&market.get("/").html, "name=\"guard\" value=\"", "\"").to_owned();
    assert_eq!(market.send(&market.admin, "POST /links", &format!("guard={guard}&what=kill&one=n1")).status, 403);

    let id = market.cluster.ctl(0).json(&["status"]).unwrap()["cluster"].as_str().unwrap().to_owned();
    let ready = market.send("", &format!("GET /readyz?cluster={id}"), "");
    assert_eq!(ready.status, 200, "{ready:?}");
    assert!(ready.html.contains(&id), "{ready:?}");
    for (other, status) in [("", 400), (&"0".repeat(64), 503)] {
        let refused = market.send("", &format!("GET /readyz?cluster={other}"), "");
        assert_eq!(refused.status, status, "{refused:?}");
        assert!(!refused.html.contains(&id), "{refused:?}");
    }
}

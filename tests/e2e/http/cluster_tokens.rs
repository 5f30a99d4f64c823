//! A cluster token holds, and ends, at every gateway. Each gateway here has one node and files of its own.

use std::fs;

use raftbank_tests::cluster::{Cluster, Plan, network};
use raftbank_tests::gateway::Gateway;
use raftbank_tests::wait::eventually;
use serde_json::json;

use super::transfer;

pub async fn start(plan: Plan, cluster_tokens: bool) -> (Cluster, Vec<Gateway>) {
    let cluster = Cluster::start(plan).await.unwrap();
    let mut gateways = Vec::new();
    for node in cluster.members() {
        gateways.push(Gateway::start_beside(&cluster, node, cluster_tokens).await.unwrap());
    }
    (cluster, gateways)
}

/// Runs `raftbank-httpd token`, and returns its exit code and standard error.
pub fn run(gateway: &Gateway, arguments: &str) -> (i32, String) {
    let output = gateway.try_token(&arguments.split(' ').collect::<Vec<_>>()).unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
}

pub fn token(gateway: &Gateway, arguments: &str) -> String {
    gateway.token(&arguments.split(' ').collect::<Vec<_>>()).unwrap()
}

/// The status of a request that needs no quorum.
pub fn status(gateway: &Gateway, secret: &str) -> u16 {
    gateway.ask(secret, "GET /v1/status", &[], None).unwrap().status
}

fn pay(gateway: &Gateway, secret: &str, id: &str) -> u16 {
    gateway.write(secret, "/v1/transfers", id, &transfer("a0", "a1", "1")).unwrap().status
}

pub fn ends_everywhere(gateways: &[Gateway], secret: &str) {
    eventually("every gateway refuses the secret", || gateways.iter().all(|gateway| status(gateway, secret) == 401));
}

#[tokio::test]
async fn one_command_on_any_member_adds_rotates_and_revokes() {
    let (cluster, gateways) = start(Plan::stable(3), true).await;
    let first = token(&gateways[0], "add shop --role pay --account a0 --ids shop:");
    for (at, gateway) in gateways.iter().enumerate().rev() {
        assert_eq!(pay(gateway, &first, &format!("shop:{at}")), 201, "at once");
        assert_eq!(gateway.ask(&first, "GET /v1/accounts/a1", &[], None).unwrap().status, 403);
        assert_eq!(status(gateway, &format!("{first}x")), 401);
    }
    for (arguments, why) in [("add shop --role read", "already exists"), ("add b --role pay --ids shop:b:", "overlaps")]
    {
        let (exit_code, said) = run(&gateways[1], arguments);
        assert_eq!(exit_code, 2, "{said}");
        assert!(said.contains(why), "{said}");
    }

    let second = token(&gateways[1], "renew shop");
    assert!(run(&gateways[0], "list").1.contains("--end-old: shop"));
    token(&gateways[2], "renew shop --end-old");
    let third = token(&gateways[2], "renew shop");
    ends_everywhere(&gateways, &first);
    assert!(gateways.iter().all(|gateway| [&second, &third].map(|secret| status(gateway, secret)) == [200; 2]));
    token(&gateways[0], "renew shop --end-old");
    ends_everywhere(&gateways, &second);
    assert!(run(&gateways[0], "renew shop --end-old").1.contains("nothing was revoked"));
    assert_eq!(token(&gateways[1], "list").lines().filter(|line| line.starts_with("shop ")).count(), 1);

    let mut stream = gateways[2].listen(&third, 0, None).unwrap();
    let cookie = format!("raftbank={third}");
    let page = || gateways[2].ask("", "GET /accounts", &[("cookie", &cookie)], None).unwrap();
    assert!(!page().headers.get("location").is_some_and(|to| to.starts_with("/login")));
    token(&gateways[1], "revoke shop");
    assert_eq!(status(&gateways[1], &third), 401, "at once on the same machine");
    assert!(gateways.iter().all(|gateway| pay(gateway, &third, "shop:late") == 401), "no write anywhere");
    while stream.next_event().unwrap().is_some() {}
    assert!(page().headers["location"].starts_with("/login"));
    let (exit_code, said) = run(&gateways[0], "revoke shop");
    assert_eq!(exit_code, 2, "{said}");
    assert!(said.contains("revoked already"), "{said}");

    let other = token(&gateways[0], "add other --role pay");
    assert_eq!(pay(&gateways[2], &other, "shop:next"), 403, "its ids stay reserved");
    let chain = gateways[0].ask(&other, "GET /v1/blocks?limit=100", &[], None).unwrap().text;
    let export = cluster.ctl(0).text(&["export"]).unwrap();
    assert!([&first, &second, &third].iter().all(|secret| !export.contains(*secret) && !chain.contains(*secret)));
    let put = ["put", "raftbank/level", "6"];
    assert_eq!(cluster.ctl(0).fails(3, &put).unwrap(), "reserved_key", "other keys stay reserved");
}

#[tokio::test]
async fn narrow_token_learns_nothing_of_other_tokens() {
    let (_cluster, gateways) = start(Plan::new(1), true).await;
    let gateway = &gateways[0];
    let auditor = token(gateway, "add zanzibar --role audit");
    let get = |secret: &str, path: &str| gateway.ask(secret, &format!("GET {path}"), &[], None).unwrap();
    let block = get(&auditor, "/v1/blocks/1").json;
    let id = block["requests"][0]["id"].as_str().unwrap_or_else(|| panic!("{block}"));
    assert_eq!(block["requests"][0]["verb"], "put");
    for role in ["read", "spend"] {
        let narrow = token(gateway, &format!("add customer:{role} --role {role} --account a0 --ids {role}:"));
        for path in ["/v1/blocks/1", &format!("/v1/requests/{id}"), &format!("/v1/requests/{id}/receipt")] {
            assert_eq!(get(&narrow, path).status, 403, "{path}");
        }
        assert!(!get(&narrow, "/v1/search").text.contains(id));
        assert_eq!(pay(gateway, &token(gateway, &format!("add {role}er --role pay")), role), 201);
        let mut events = gateway.listen(&narrow, 1, None).unwrap();
        assert_eq!(events.next_event().unwrap().unwrap()["id"], "read");
    }
}

#[tokio::test]
async fn gateway_that_was_cut_off_serves_nothing_when_the_partition_heals() {
    let (mut cluster, mut gateways) = start(Plan::new(3), true).await;
    let secret = token(&gateways[0], "add eve --role pay");
    assert_eq!(pay(&gateways[2], &secret, "before"), 201);
    network::partition(&cluster, &[&[0, 1], &[2]]).await.unwrap();
    cluster.leader_among(&[0, 1]).await.unwrap();
    let (exit_code, said) = run(&gateways[0], "revoke eve");
    assert_eq!(exit_code, 0, "{said}");
    assert!(said.contains("not reached: n3."), "{said}");
    gateways[2].restart().await.unwrap();
    assert_eq!(status(&gateways[2], &secret), 200, "it cannot know yet");

    let cut_off = &gateways[2];
    let secret = secret.as_str();
    let statuses = std::thread::scope(|scope| {
        let batch = json!({ "transfers": [{ "id": "row", "from": "a0", "to": "a1", "amount": "1" }] });
        let requests = [
            scope.spawn(move || pay(cut_off, secret, "during")),
            scope.spawn(move || cut_off.ask(secret, "POST /v1/transfers/batch", &[], Some(&batch)).unwrap().status),
            scope.spawn(move || cut_off.ask(secret, "GET /v1/accounts/a0", &[], None).unwrap().status),
        ];
        eventually("the requests wait at the node", || {
            cluster.ctl(2).json(&["status"]).unwrap()["pending"].as_u64() >= Some(3)
                || requests.iter().any(|request| request.is_finished())
        });
        cluster.ctl(0).text(&["partition", "heal"]).unwrap();
        requests.map(|request| request.join().unwrap())
    });
    // On a slow machine they time out first.
    assert!(statuses.iter().all(|status| [401, 503, 504].contains(status)), "{statuses:?}");
    cluster.converged().await.unwrap();
    let export = cluster.ctl(2).text(&["export"]).unwrap();
    assert!(!export.contains("\"during\""));
    assert!(!export.contains("\"row\""));
    ends_everywhere(&gateways, secret);
}

#[tokio::test]
async fn without_a_quorum_a_revocation_is_local_and_says_so() {
    let (mut cluster, mut gateways) = start(Plan::new(2), true).await;
    let [eve, kim] = ["eve", "kim"].map(|name| token(&gateways[0], &format!("add {name} --role pay")));
    eventually("the gateway has stored both", || {
        fs::read_to_string(gateways[0].tokens.with_extension("cluster")).is_ok_and(|copy| copy.contains("kim"))
    });
    cluster.kill_node(0).unwrap();
    let (exit_code, said) = run(&gateways[0], "revoke eve");
    assert_eq!(exit_code, 4, "{said}");
    assert!(said.contains("Revoked token eve only locally"), "{said}");
    assert_eq!(run(&gateways[0], "list").0, 4, "the list could be outdated");
    assert!(token(&gateways[0], "list --local").contains("(revoked only here)"));
    assert_eq!(run(&gateways[0], "add new --role read").0, 4);
    let local = token(&gateways[0], "add new --role read --local");

    gateways[0].restart().await.unwrap();
    let scrape = |secret: &str| gateways[0].ask(secret, "GET /metrics", &[("via", "proxy")], None).unwrap().status;
    assert_eq!([&eve, &kim, &local].map(|secret| scrape(secret)), [401, 200, 200]);
    assert_eq!(scrape("raftbank_unknown"), 503, "it may be a new token");
    assert_eq!(status(&gateways[1], &eve), 200);

    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    assert_eq!(status(&gateways[0], &eve), 401);
    token(&gateways[0], "revoke eve");
    ends_everywhere(&gateways, &eve);
}

#[tokio::test]
async fn file_tokens_reach_no_further_until_they_are_imported() {
    let (cluster, mut gateways) = start(Plan { level: 4, ..Plan::stable(3) }, false).await;
    let old = token(&gateways[0], "add eve --role pay --ids eve:");
    let eve = token(&gateways[0], "renew eve");
    let kim = token(&gateways[0], "add customer:kim --role spend --account a0 --payee a1 --up-to 5 --ids k:");
    token(&gateways[0], "add gone --role pay --ids gone:");
    let (exit_code, said) = run(&gateways[0], "revoke gone");
    assert_eq!(exit_code, 3, "{said}");
    assert!(said.contains("only locally"), "{said}");
    let copy = fs::read(&gateways[0].tokens).unwrap();
    fs::write(&gateways[1].tokens, &copy).unwrap();
    let (exit_code, said) = run(&gateways[0], "import");
    assert_eq!(exit_code, 3, "{said}");
    assert!(said.contains("upgrade finalize"), "{said}");
    cluster.ctl(0).text(&["upgrade", "finalize"]).unwrap();
    assert_eq!(gateways.iter().map(|gateway| status(gateway, &eve)).collect::<Vec<_>>(), [200, 200, 401]);

    let listed = token(&gateways[0], "list");
    let (exit_code, said) = run(&gateways[0], "import");
    assert_eq!(exit_code, 0, "{said}");
    assert!(said.contains("Stop copying"), "{said}");
    assert!(!fs::read_to_string(&gateways[0].tokens).unwrap().contains("[[token]]"));
    assert!(listed.lines().all(|line| token(&gateways[0], "list").contains(line)), "{listed}");
    assert_eq!([&old, &eve, &kim].map(|secret| status(&gateways[0], secret)), [200; 3]);
    assert_eq!(status(&gateways[2], &eve), 401, "it has not opted in");
    token(&gateways[2], "import");
    assert_eq!(pay(&gateways[2], &kim, "k:1"), 201);
    let free = token(&gateways[2], "add free --role pay");
    assert_eq!(["gone:1", "eve:1", "1"].map(|id| pay(&gateways[2], &free, id)), [403, 403, 201]);

    // The second gateway still uses only its copy of the file.
    token(&gateways[1], "revoke eve");
    for gateway in &mut gateways {
        fs::write(&gateway.tokens, &copy).unwrap();
        gateway.restart().await.unwrap();
    }
    ends_everywhere(&gateways, &old);
    ends_everywhere(&gateways, &eve);
    assert_eq!(run(&gateways[2], "renew eve").0, 2);
    let (exit_code, said) = run(&gateways[0], "import");
    assert_eq!(exit_code, 0, "{said}");
    assert!(said.contains("because they are revoked: eve."), "{said}");

    token(&gateways[1], "revoke customer:kim --local");
    assert_eq!(run(&gateways[1], "add customer:kim --role read").0, 2, "the cluster has that name");
    // As a machine could write it that has never heard of the cluster's tokens.
    let elsewhere = Gateway::start_at(&cluster, &[cluster.socket(1)]).await.unwrap();
    let mut add = elsewhere.token_command(&["add", "customer:kim", "--role", "read", "--local"]).unwrap();
    add.env("RAFTBANK_HTTPD_BANK__NODES", cluster.file("none.sock"));
    let added = add.env("RAFTBANK_HTTPD_HTTP__TOKENS", cluster.file("rival.toml")).output().unwrap();
    let rival = String::from_utf8(added.stdout).unwrap().trim().to_owned();
    fs::copy(cluster.file("rival.toml"), &gateways[1].tokens).unwrap();
    let (exit_code, said) = run(&gateways[1], "import");
    assert_eq!(exit_code, 2, "{said}");
    assert!(said.contains("another token with its name"), "{said}");
    assert_eq!([status(&gateways[1], &rival), status(&gateways[0], &rival)], [200, 401]);
}

#[tokio::test]
async fn revoking_a_file_token_reaches_the_gateways_that_have_a_copy() {
    let (_cluster, gateways) = start(Plan::stable(2), false).await;
    let secrets = ["eve", "typo", "earlier", "shop"].map(|name| token(&gateways[0], &format!("add {name} --role pay")));
    let new = token(&gateways[0], "renew shop");
    fs::copy(&gateways[0].tokens, &gateways[1].tokens).unwrap();
    assert!(secrets.iter().all(|secret| status(&gateways[1], secret) == 200));
    let text = fs::read_to_string(&gateways[0].tokens).unwrap();
    fs::write(&gateways[0].tokens, text.replace("name = \"typo\"", "name = \"typo\"\nrole = 1")).unwrap();
    token(&gateways[0], "revoke earlier --local");

    for command in ["revoke eve", "revoke typo", "revoke earlier", "renew shop --end-old"] {
        token(&gateways[0], command);
    }
    for secret in &secrets {
        assert_eq!(pay(&gateways[1], secret, "late"), 401);
        ends_everywhere(&gateways, secret);
    }
    assert!(run(&gateways[0], "import").1.contains("with their secrets: 1: shop."));
    assert_eq!(status(&gateways[0], &new), 200);
}

#[tokio::test]
async fn below_level_5_a_token_goes_into_the_file() {
    let (_cluster, gateways) = start(Plan { level: 4, ..Plan::new(1) }, true).await;
    let secret = token(&gateways[0], "add shop --role pay");
    assert_eq!(status(&gateways[0], &secret), 200);
    assert!(token(&gateways[0], "list").contains("shop"));
    token(&gateways[0], "revoke shop");
    assert_eq!(status(&gateways[0], &secret), 401);
    assert_eq!(run(&gateways[0], "revoke nobody").0, 2);
}

#[tokio::test]
async fn importing_an_older_copy_does_not_revive_what_a_file_has_revoked() {
    let (_cluster, gateways) = start(Plan::stable(3), false).await;
    let secrets = ["early", "late", "undone"].map(|name| token(&gateways[0], &format!("add {name} --role pay")));
    let [early, late, undone] = &secrets;
    let copy = |from: usize, to: usize| fs::copy(&gateways[from].tokens, &gateways[to].tokens).unwrap();
    copy(0, 1);
    copy(0, 2);
    token(&gateways[0], "revoke undone --local");
    copy(1, 0);
    assert_eq!(status(&gateways[0], undone), 200, "as in every release");
    token(&gateways[0], "revoke early --local");
    token(&gateways[2], "revoke late --local");

    token(&gateways[0], "import");
    token(&gateways[1], "import");
    ends_everywhere(&gateways, early);
    assert_eq!(status(&gateways[2], late), 401);
    assert!(run(&gateways[2], "import").1.contains("as they were in this file: late"));
    ends_everywhere(&gateways, late);
    assert!(gateways.iter().all(|gateway| status(gateway, undone) == 200));
}

#[tokio::test]
async fn rival_commands_leave_at_most_one_token_of_a_name() {
    let (_cluster, gateways) = start(Plan::stable(2), true).await;
    for round in 0..3 {
        let name = format!("shop{round}");
        let add = |gateway: &Gateway| gateway.try_token(&["add", &name, "--role", "read"]).unwrap();
        let outputs = std::thread::scope(|scope| {
            [0, 1, 0, 1]
                .map(|at| (&gateways[at], &add))
                .map(|(at, add)| scope.spawn(move || add(at)))
                .map(|it| it.join().unwrap())
        });
        let created: Vec<_> = outputs.iter().filter(|output| output.status.success()).collect();
        assert!(created.len() <= 1, "{outputs:?}");
        assert!(outputs.iter().all(|it| it.status.success() || it.stdout.is_empty()), "{outputs:?}");
        assert_eq!(token(&gateways[0], "list").matches(&name).count(), created.len());
    }
}

#[tokio::test]
async fn restore_lists_the_tokens_that_become_valid() {
    let (cluster, gateways) = start(Plan::new(1), true).await;
    for name in ["kept", "before", "after"] {
        token(&gateways[0], &format!("add {name} --role pay,cash"));
    }
    token(&gateways[0], "revoke before");
    let ctl = cluster.ctl(0);
    let cut = ctl.json(&["status"]).unwrap()["height"].to_string();
    token(&gateways[0], "revoke after");
    let backup = cluster.file("backup").display().to_string();
    ctl.text(&["backup", &backup]).unwrap();
    let restore = ["restore", &backup, "--dry-run", "--to", &cut];
    let row = |name, later| json!({ "name": name, "roles": ["pay", "cash"], "expires": null, "revoked_later": later });
    assert_eq!(ctl.json(&restore).unwrap()["tokens"], json!([row("after", true), row("kept", false)]));
    assert!(ctl.text(&restore).unwrap().contains("  after  pay,cash  (a dropped block revokes its secret)\n  kept"));
    assert_eq!(ctl.json(&restore[..3]).unwrap()["tokens"], json!([row("kept", false)]));
}

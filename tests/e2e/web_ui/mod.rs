//! The web UI as a console for support and accounting, checked in the HTML that the gateway serves.

mod cards;
mod cluster;
mod downloads;
mod errors;
mod figures;
mod forms;
mod payments;
mod proofs;
mod reviews;
mod several_payers;
mod support;
mod wallets;

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::UNIX_EPOCH;

use raftbank_client::ledger::Day;
use raftbank_client::when;
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::gateway::Gateway;
use raftbank_tests::wait::avoid_midnight;
use serde_json::{Value, json};

/// A marketplace in EUR: `buyer` has 5,000.00, and order 17 is captured with a fee.
struct Market {
    cluster: Cluster,
    gateway: Gateway,
    admin: String,
}

#[derive(Debug)]
struct Page {
    status: u16,
    location: String,
    head: String,
    html: String,
}

impl Market {
    async fn start() -> Self {
        avoid_midnight();
        let cluster = Cluster::start(Plan { assets: &["EUR"], ..Plan::new(1) }).await.unwrap();
        let gateway = Gateway::start(&cluster).await.unwrap();
        let admin = gateway.token(&["add", "admin", "--role", "pay,cash,operate"]).unwrap();
        let market = Self { cluster, gateway, admin };
        for account in ["buyer", "seller", "fees"] {
            market.write(
                "accounts",
                account,
                json!({ "account": account, "metadata": { "crm": format!("C-{account}") } }),
            );
        }
        market.write("credits", "top-up", json!({ "account": "buyer", "amount": "5000", "date": "2020-01-10" }));
        market.hold("order-17", "1200", false);
        let steps = json!([
            { "op": "post", "hold": "order-17" },
            { "op": "transfer", "from": "seller", "to": "fees", "amount": "120", "memo": "Commission" },
        ]);
        market.write("transactions", "capture-17", json!({ "steps": steps, "metadata": { "order": "SO-17" } }));
        market
    }

    #[track_caller]
    fn write(&self, route: &str, id: &str, body: Value) {
        let reply = self.gateway.write(&self.admin, &format!("/v1/{route}"), id, &body).unwrap();
        let is_expected = if id.starts_with("declined") { reply.status == 422 } else { reply.status < 300 };
        assert!(is_expected, "{}", reply.text);
    }

    fn hold(&self, id: &str, amount: &str, four_eyes: bool) {
        let mut hold = json!({ "from": "buyer", "to": "seller", "amount": amount, "expires_in_s": 3_600 });
        hold["memo"] = json!(format!("Walnut desk {id}"));
        hold["four_eyes"] = json!(four_eyes);
        self.write("holds", id, hold);
    }

    #[track_caller]
    fn steps(&self, id: &str, steps: Value) {
        self.write("transactions", id, json!({ "steps": steps }));
    }

    fn token(&self, name: &str, rights: &str) -> String {
        self.gateway.token(&["add", name].into_iter().chain(rights.split(' ')).collect::<Vec<_>>()).unwrap()
    }

    fn send(&self, token: &str, what: &str, form: &str) -> Page {
        Page::fetch(self.gateway.connect().unwrap(), token, what, form)
    }

    fn get_as(&self, token: &str, path: &str) -> Page {
        let page = self.send(token, &format!("GET {path}"), "");
        if page.status == 303 { self.get_as(token, &page.location) } else { page }
    }

    fn get(&self, path: &str) -> Page {
        self.get_as(&self.admin, path)
    }

    /// Posts the hidden fields of the first form on a page that goes to `action`. Their values must need no escaping.
    #[track_caller]
    fn confirm(&self, token: &str, page: &Page, action: &str, more: &str) -> Page {
        let form = between(&page.html, &format!("method=\"post\" action=\"{action}\""), "</form>");
        let inputs = form.split("<input type=\"hidden\"").skip(1);
        let fields =
            inputs.map(|input| format!("{}={}&", between(input, "name=\"", "\""), between(input, "value=\"", "\"")));
        let page = self.send(token, &format!("POST {action}"), &(fields.collect::<String>() + more));
        if page.status == 303 { self.get_as(token, &page.location) } else { page }
    }

    fn balance(&self, account: &str) -> Value {
        self.gateway.ask(&self.admin, &format!("GET /v1/accounts/{account}"), &[], None).unwrap().json["balance"]
            .clone()
    }
}

impl Page {
    fn fetch(mut stream: TcpStream, token: &str, what: &str, form: &str) -> Self {
        let head = format!("{what} HTTP/1.0\r\ncookie: raftbank={token}\r\ncontent-length: {}", form.len());
        write!(stream, "{head}\r\n\r\n{form}").unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        let (head, html) = response.split_once("\r\n\r\n").unwrap();
        let location = head.lines().find_map(|line| line.strip_prefix("location: ")).unwrap_or_default().to_owned();
        Self { status: head[9..12].parse().unwrap(), location, head: head.to_owned(), html: html.to_owned() }
    }

    /// The text of its `main` element.
    fn text(&self) -> String {
        let parts = between(&self.html, "<main>", "</main>").split('<');
        let words = parts.flat_map(|part| part.split_once('>').map_or(part, |(_, text)| text).split_whitespace());
        words.collect::<Vec<_>>().join(" ")
    }

    #[track_caller]
    fn has(&self, texts: &[&str]) -> &Self {
        let text = self.text();
        for wanted in texts {
            assert!(text.contains(wanted), "no {wanted:?} in: {text}");
        }
        self
    }

    #[track_caller]
    fn lacks(&self, texts: &[&str]) -> &Self {
        let text = self.text();
        for unwanted in texts {
            assert!(!text.contains(unwanted), "{unwanted:?} in: {text}");
        }
        self
    }

    #[track_caller]
    fn state(&self) -> &str {
        between(between(&self.html, "id=\"state\"", "/p>"), ">", "<")
    }

    /// The target of the link with this text.
    fn link(&self, text: &str) -> Option<String> {
        let (before, _) = self.html.split_once(&format!("\">{text}</a>"))?;
        Some(before.rsplit_once("href=\"")?.1.split('#').next()?.replace("&amp;", "&"))
    }
}

#[track_caller]
fn between<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    let Some((_, rest)) = text.split_once(start) else { panic!("no {start} in {text}") };
    rest.split_once(end).unwrap().0
}

#[tokio::test]
async fn payment_page_shows_its_state_and_refunds_per_step() {
    let market = Market::start().await;
    let state = |id: &str| market.get(&format!("/request?id={id}")).state().to_owned();
    market.hold("open", "1", false);
    market.hold("large", "2", true);
    market.hold("gone", "3", false);
    market.write("holds/gone/void", "void", json!({}));
    market.write("transfers", "declined", json!({ "from": "fees", "to": "buyer", "amount": "999" }));
    let ids = ["open", "large", "gone", "declined", "order-17", "capture-17", "top-up"];
    assert_eq!(
        ids.map(state),
        ["Pending", "Awaiting approval", "Voided", "Declined", "Captured", "Captured", "Completed"]
    );
    let capture = market.get("/request?id=capture-17");
    capture.has(&["buyer → seller Walnut desk order-17 1,200.00 EUR", "seller → fees Commission 120.00 EUR", "SO-17"]);

    let form = "/refund/review?id=r1&payment=capture-17&scope=steps&step-0=400&step-1=40";
    market.get(&format!("{form}&date=2021-01-01")).has(&["before that of the payment"]).lacks(&["Confirm refund"]);
    let review = market.get(form);
    review.has(&["40.00 EUR fees → seller", "400.00 EUR seller → buyer", "buyer 4,200.00 EUR"]);
    assert_eq!(market.balance("buyer"), "3800.00", "a review moves nothing");
    for _ in 0..2 {
        market.confirm(&market.admin, &review, "/refund", "").has(&["Refund r1", "Refund of capture-17"]);
    }
    assert_eq!(market.balance("buyer"), "4200.00");
    market.get("/refund?id=r1&payment=capture-17").has(&["already been submitted as r1"]);
    let capture = market.get("/request?id=capture-17");
    capture.has(&["400.00 EUR refunded", "40.00 EUR refunded", "Timeline Held order-17", "Refund r1"]);
    assert_eq!(["capture-17", "order-17"].map(state), ["Partly refunded"; 2]);
    market.get("/account?name=fees").has(&["seller 40.00 refunded"]);

    let refused = market.get("/refund/review?id=r2&payment=capture-17&scope=steps&step-0=801&step-1=1");
    assert_eq!(refused.has(&["Up to 800.00 EUR of 1,200.00 EUR The refund exceeds"]).status, 422);
    market.get("/refund/review?id=r2&payment=capture-17&scope=steps").has(&["Enter an amount"]);
    market.confirm(&market.admin, &market.get("/refund/review?id=r2&payment=capture-17&scope=all"), "/refund", "");
    assert_eq!((market.balance("buyer"), state("capture-17")), (json!("5000.00"), "Refunded".to_owned()));
    assert_eq!(market.get("/request?id=capture-17").link("Refund"), None);
}

#[tokio::test]
async fn amounts_are_neither_misread_nor_shown_as_the_largest_integer() {
    let market = Market::start().await;
    for path in [
        "/pay/review?id=p&from=buyer&to=seller&amount=3.000",
        "/pay/review?id=p&from=buyer&to=seller&amount=+3.000&how=hold&days=1",
        "/refund/review?id=p&payment=top-up&amount=3.000",
        "/refund/review?id=p&payment=capture-17&scope=steps&step-1=3.000",
    ] {
        market.get(path).has(&["write 3.00 or 3000"]).lacks(&["Confirm"]);
    }
    market.write("accounts", "house", json!({ "account": "house", "overdraft": "unlimited" }));
    market.get("/account?name=house").has(&["Available unlimited"]);
    market.get("/pay/review?id=p&from=house&to=seller&amount=1.9900").has(&["1.99 EUR", "unlimited available"]);
    market.get("/payments?before=20261031").has(&["write 2026-10-31"]);
}

#[tokio::test]
async fn search_finds_anything_in_any_case_and_pages_without_gaps() {
    let market = Market::start().await;
    for (q, found) in [
        ("CAPTURE-17", "Id capture-17"),
        ("SELLER", "Accounts Account Balance seller 1,080.00 EUR"),
        ("so-17", "Metadata “ so-17 ”"),
        ("c-BUYER", "Open account buyer"),
        ("DESK+walnut", "1,200.00 EUR Captured Capture buyer seller"),
        ("5,000.00", "Deposit"),
        ("nothing+%3Cb%3E", "No request matches “ nothing &lt;b&gt; ”"),
    ] {
        market.get(&format!("/search?q={q}")).has(&[found, "back to the start of the ledger"]);
    }
    let row = |at| json!({ "id": format!("t{at}"), "from": "buyer", "to": "fees", "amount": "1", "memo": format!("Tip {at}.") });
    market.write("transfers/batch", "batch", json!({ "transfers": (0..60).map(row).collect::<Vec<_>>() }));
    for (first, next, pages) in [("/search?q=tip", "Search further back", 3), ("/account?name=fees", "Older", 2)] {
        let all: Vec<_> =
            std::iter::successors(Some(market.get(first)), |page| Some(market.get(&page.link(next)?))).collect();
        let text: String = all.iter().map(Page::text).collect();
        assert_eq!(all.len(), pages, "{first}");
        assert!((0..60).all(|at| text.matches(&format!("Tip {at}.")).count() == 1), "{text}");
    }
}

#[tokio::test]
async fn an_account_shows_declined_and_future_payments_and_can_be_frozen() {
    let market = Market::start().await;
    let (year, month, _) = when::today().parts();
    let ahead = Day::new(year + (month + 2) / 12, (month + 2) % 12 + 1, 1).unwrap().to_string();
    market.write("transfers", "rent", json!({ "from": "seller", "to": "fees", "amount": "30", "date": ahead }));
    let page = market.confirm(&market.admin, &market.get("/account?name=seller"), "/freeze", "frozen=true");
    page.has(&["This account is frozen", "C-seller", "includes -30.00 EUR", &ahead]).lacks(&["New transfer"]);
    market.write("transfers", "declined", json!({ "from": "seller", "to": "buyer", "amount": "1001" }));
    let page = market.get("/account?name=seller&from=2020-01-01");
    page.has(&[
        "Declined the payer's account is frozen declined 1,001.00",
        "Closing balance 1,080.00 EUR",
        "Hold, captured",
    ]);
    market.get("/pay/review?id=p&from=seller&to=buyer&amount=1").has(&["frozen"]).lacks(&["Confirm"]);
    market.confirm(&market.admin, &page, "/freeze", "frozen=false").has(&["Unfrozen", "New transfer"]);

    // A download has the ledger's zone, which is UTC here, and bankctl has the machine's.
    let line = "-o csv --excel statement seller --from 2020-01-01";
    let mut command = market.cluster.ctl(0).command(&line.split(' ').collect::<Vec<_>>()).unwrap();
    let output = command.env("TZ", "UTC").output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let cli = String::from_utf8(output.stdout).unwrap();
    assert_eq!(market.get(&page.link("Download CSV").unwrap()).html.trim_end(), cli.trim_end());
    for range in ["from=2020-02-01&to=2020-01-01", "from=yesterday", "month=2020-13"] {
        assert_eq!(market.get(&format!("/account?name=seller&{range}")).status, 400, "{range}");
    }
}

#[tokio::test]
async fn future_payments_are_listed_when_tomorrow_has_begun_at_the_gateway() {
    let mut market = Market::start().await;
    // A whole day east of UTC, so that the hour of the test does not matter.
    market.gateway.restart_with(&[("TZ", "EAST-24")]).await.unwrap();
    let now_ms = UNIX_EPOCH.elapsed().unwrap().as_secs() * 1_000;
    let pay = |id: &str, amount: &str, days: u64| {
        let date = Day::of(now_ms + days * 86_400_000).to_string();
        market.write("transfers", id, json!({ "from": "seller", "to": "fees", "amount": amount, "date": date }));
    };
    let until_today = format!("/account?name=seller&from=2020-01-01&to={}", when::today());
    pay("rent", "30", 40);
    market.get(&until_today).has(&["includes -30.00 EUR", "rent -30.00 1,050.00"]);
    pay("lunch", "7", 1);
    market.get(&until_today).has(&["includes -37.00 EUR", "rent -30.00 1,043.00", "lunch -7.00 1,073.00"]);
}

#[tokio::test]
async fn a_month_is_reported_closed_and_reopened() {
    let market = Market::start().await;
    market.get("/month-end?at=2020-01-31").has(&[
        "buyer 5,000.00 5,000.00",
        "accounts 4,005,000.00 -4,005,000.00 0.00",
        "No period is closed",
    ]);
    for (account, amount) in [("shop:a:cash", "7"), ("shop:a:tips", "2"), ("shop:b", "1")] {
        market.write("accounts", account, json!({ "account": account }));
        market.write("credits", &format!("for-{account}"), json!({ "account": account, "amount": amount }));
    }
    let all = market.get(&format!("/month-end?at={}", when::today()));
    let shops = market.get(&all.has(&["shop:* 3 accounts 10.00 10.00 shop:a:cash 7.00"]).link("shop:*").unwrap());
    shops.has(&["shop:a:* 2 accounts 9.00 9.00", "shop:b 1.00 1.00 Total EUR 3 accounts 10.00"]).lacks(&["buyer"]);
    assert!(market.get("/trial-balance.csv?at=2020-01-31").html.contains("buyer,5000.00,EUR"));
    let journal = market.get("/export?format=hledger&from=2020-01-01&to=2020-01-31").html;
    assert!(journal.contains("top-up"), "{journal}");
    assert!(!journal.contains("capture-17"), "{journal}");

    let csv = market.get("/export?format=csv&from=2020-01-01&to=2020-01-31");
    assert!(csv.head.contains("journal-2020-01-01-to-2020-01-31.csv"), "{csv:?}");
    assert!(csv.html.starts_with("\u{feff}date,"), "{csv:?}");

    let late = "/pay/review?id=late&from=buyer&to=seller&amount=1,000.00&date=2020-01-20";
    let review = market.get(late);
    review.has(&["back-dated", "buyer 2,800.00 EUR"]);
    let change =
        |query: &str| market.confirm(&market.admin, &market.get(&format!("/period/review?{query}")), "/period", "");
    change("how=close&day=2020-01-31").has(&["Closed through 2020-01-31"]);
    market.confirm(&market.admin, &review, "/pay", "").has(&["closed period"]);
    market.get("/period/review?how=close&day=9999-01-01").has(&["Close through Only past days"]);
    change("how=reopen&day=2020-01-15").has(&["Closed through 2020-01-14"]);
    market.confirm(&market.admin, &market.get(late), "/pay", "").has(&["Completed", "Value date 2020-01-20"]);
}

#[tokio::test]
async fn each_role_lands_on_its_work_and_sees_only_its_buttons_and_accounts() {
    let market = Market::start().await;
    market.hold("large", "2000", true);
    let buttons = [
        ("/request?id=capture-17", ">Refund</a>"),
        ("/account?name=seller", ">Freeze</button>"),
        ("/approvals", ">Approve</button>"),
        ("/month-end", ">Close…</button>"),
        ("/holds", ">Transfer</a>"),
    ];
    for (name, rights, home, offered) in [
        ("reader", "--role read", "/payments", [false; 5]),
        ("auditor", "--role audit", "/month-end", [false; 5]),
        ("support", "--role pay", "/payments", [true, false, false, false, true]),
        ("operator", "--role operate", "/", [false, true, false, true, false]),
        ("approver", "--role approve", "/approvals", [false, false, true, false, false]),
        ("customer", "--role pay --account buyer", "/accounts", [false, false, false, false, true]),
    ] {
        let token = market.token(name, rights);
        assert_eq!(market.send("", "POST /login", &format!("token={token}")).location, home, "{name}");
        assert_eq!(buttons.map(|(path, button)| market.get_as(&token, path).html.contains(button)), offered, "{name}");
    }

    let buyer = market.token("buyer", "--role read --account buyer");
    for path in ["/request?id=capture-17", "/request?id=order-17", "/search?q=so-17", "/search?q=e", "/accounts"] {
        market.get_as(&buyer, path).has(&["buyer"]).lacks(&["fees", "Commission", "120.00"]);
    }
    for path in ["/account?name=seller", "/statement.csv?name=seller", "/trial-balance.csv", "/export?format=csv"] {
        assert_eq!(market.get_as(&buyer, path).status, 403, "{path}");
    }

    let approver = market.token("second", "--role approve");
    let queue = market.get_as(&approver, "/approvals");
    queue.has(&["2,000.00 EUR buyer → seller Walnut desk large Requested by admin"]);
    let review = market.get_as(&approver, "/capture/review?hold=large");
    assert_eq!(market.confirm(&approver, &review, "/capture", "").state(), "Captured");
    market.get_as(&approver, "/approvals").has(&["Nothing awaits approval"]);
}

#[tokio::test]
async fn forms_work_at_level_1() {
    let cluster = Cluster::start(Plan { level: 1, ..Plan::new(1) }).await.unwrap();
    let gateway = Gateway::start(&cluster).await.unwrap();
    let admin = gateway.token(&["add", "admin", "--role", "pay,operate"]).unwrap();
    let market = Market { cluster, gateway, admin };
    let guard = between(&market.get("/accounts").html, "name=\"guard\" value=\"", "\"").to_owned();
    for (what, form) in [("POST /pay", "id=p&from=a0&to=a1&amount=9"), ("POST /refund", "id=r&payment=p&amount=4")] {
        assert_eq!(market.send(&market.admin, what, &format!("guard={guard}&{form}")).status, 303, "{what}");
    }
    market.get("/refund?payment=p").has(&["Up to 5 of 9"]);
    market.confirm(&market.admin, &market.get("/refund/review?id=more&payment=p"), "/refund", "");
    assert_eq!(market.get("/request?id=p").state(), "Refunded");
    market.get("/search?q=A1").has(&["a1 1,000,000", "9 Refunded Transfer a0 a1"]);
    market.get("/month-end").has(&["No period is closed", "Trial balance"]);
    market.confirm(&market.admin, &market.get("/account?name=a0"), "/freeze", "frozen=true").has(&["upgrade"]);
}

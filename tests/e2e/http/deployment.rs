//! The gateway and the node as operators deploy them: behind nginx, with copied token files, renewed certificates and users
//! from a directory service.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime};

use raftbank_tests::binaries::program;
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::eventually;
use raftbank_tests::gateway::Gateway;
use raftbank_tests::process::{Process, free_address, preload};
use serde_json::json;

use super::streaming::long_ledger;

const NGINX: &str = "/usr/sbin/nginx";

fn are_installed(programs: &[&str]) -> bool {
    let missing = programs.iter().find(|name| Command::new(name).arg("-h").output().is_err());
    missing.inspect(|name| raftbank_os::skipped(format!("{name} is not installed"))).is_none()
}

fn openssl(dir: &Path, arguments: &str) -> String {
    let output = Command::new("openssl").args(arguments.split(' ')).current_dir(dir).output().unwrap();
    assert!(output.status.success(), "openssl {arguments}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Writes `NAME.key` and a self-signed `NAME.pem`. With 0 days it has expired.
fn certificate(dir: &Path, name: &str, curve: &str, days: u32) {
    fs::write(dir.join("extensions"), "subjectAltName=IP:127.0.0.1").unwrap();
    openssl(dir, &format!("genpkey -algorithm EC -pkeyopt ec_paramgen_curve:{curve} -out {name}.key"));
    openssl(dir, &format!("req -new -subj /CN=test -key {name}.key -out {name}.csr"));
    openssl(
        dir,
        &format!("x509 -req -in {name}.csr -signkey {name}.key -days {days} -extfile extensions -out {name}.pem"),
    );
}

fn curl(url: &str, arguments: &[&str]) -> Command {
    let mut command = Command::new("curl");
    command.args([
        "--silent",
        "--include",
        "--insecure",
        "--no-buffer",
        "--http1.1",
        "--noproxy",
        "*",
        "--max-time",
        "30",
    ]);
    command.args(arguments).arg(url);
    command
}

/// The response with its headers.
fn fetch(url: &str, arguments: &[&str]) -> String {
    String::from_utf8(curl(url, arguments).output().unwrap().stdout).unwrap()
}

/// Starts nginx with these directives in its `http` block.
fn nginx(dir: &Path, directives: &str) -> Process {
    let mut config = "daemon off; master_process off; pid nginx.pid; events {}\nhttp { access_log off;\n".to_owned();
    config.extend(["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|kind| format!("{kind}_temp_path temp;\n")));
    fs::write(dir.join("nginx.conf"), config + directives + "}").unwrap();
    Process::spawn(Command::new(NGINX).arg("-p").arg(dir).args(["-c", "nginx.conf"])).unwrap()
}

async fn start() -> (Cluster, Gateway) {
    let cluster = Cluster::start(Plan::new(1)).await.unwrap();
    let gateway = Gateway::start(&cluster).await.unwrap();
    (cluster, gateway)
}

#[tokio::test]
async fn behind_nginx_metrics_are_closed_cookies_secure_and_events_unbuffered() {
    if !are_installed(&[NGINX, "curl", "openssl"]) {
        return;
    }
    let (cluster, gateway) = start().await;
    let token = gateway.token(&["add", "shop", "--role", "pay"]).unwrap();
    let scraper = gateway.token(&["add", "scraper", "--role", "metrics"]).unwrap();
    let dir = cluster.file("");
    certificate(&dir, "nginx", "P-256", 1);
    let forwarding = "proxy_http_version 1.1; include /etc/nginx/proxy_params;";
    let sites = [("https", ""), ("https", forwarding), ("http", forwarding)];
    let sites = sites.map(|(scheme, directives)| (scheme, directives, free_address().unwrap()));
    let servers = sites.map(|(scheme, directives, address)| {
        let ssl = if scheme == "https" { "ssl" } else { "" };
        let upstream = gateway.address;
        format!("server {{ listen {address} {ssl}; location / {{ proxy_pass http://{upstream}; {directives} }} }}\n")
    });
    let _nginx =
        nginx(&dir, &format!("ssl_certificate nginx.pem; ssl_certificate_key nginx.key;\n{}", servers.concat()));

    let bearer = |token: &str| format!("Authorization: Bearer {token}");
    for (number, (scheme, directives, address)) in sites.into_iter().enumerate() {
        eventually("nginx listens", || TcpStream::connect(address).is_ok());
        let url = |path: &str| format!("{scheme}://{address}{path}");
        assert!(fetch(&url("/metrics"), &[]).starts_with("HTTP/1.1 401"), "{scheme} {directives}");
        assert!(fetch(&url("/metrics"), &["-H", &bearer(&scraper)]).contains("raftbank_node_up"));

        let login = fetch(&url("/login"), &["--data", &format!("token={token}")]);
        assert!(login.contains("HttpOnly"), "{login}");
        assert_eq!(login.contains("; Secure"), scheme == "https", "{login}");

        // Far less than a buffer of nginx, and the stream stays open.
        let id = format!("through-{number}");
        let payment = json!({ "from": "a0", "to": "a1", "amount": "1" });
        let height = gateway.write(&token, "/v1/transfers", &id, &payment).unwrap().json["height"].clone();
        let mut listen = curl(&url(&format!("/v1/events?from={height}")), &["-H", &bearer(&token)]);
        let mut listener = Process::spawn(listen.stdout(Stdio::piped())).unwrap();
        let mut lines = BufReader::new(listener.stdout.take().unwrap()).lines();
        assert!(lines.any(|line| line.unwrap().contains(&id)), "{scheme} {directives}: no event");
    }
    assert_eq!(gateway.ask("", "GET /metrics", &[], None).unwrap().status, 200, "a local client needs no token");
}

#[tokio::test]
#[ignore = "slow"]
async fn through_two_default_nginx_hops_an_export_is_whole_or_curl_fails() {
    if !are_installed(&[NGINX, "curl"]) {
        return;
    }
    let mut api = long_ledger().await;
    let [outer, inner] = [(); 2].map(|()| free_address().unwrap());
    let hops = [(outer, inner), (inner, api.gateway.address)];
    let servers =
        hops.map(|(from, to)| format!("server {{ listen {from}; location / {{ proxy_pass http://{to}; }} }}"));
    let _nginx = nginx(&api.cluster.file(""), &servers.concat());
    eventually("nginx listens", || TcpStream::connect(outer).is_ok());
    let bearer = format!("Authorization: Bearer {}", api.token);
    let url = format!("http://{outer}/v1/export?format=csv");
    let export = || curl(&url, &["--fail", "--no-include", "-H", &bearer]);
    let whole = export().output().unwrap();
    assert!(whole.status.success(), "{}", whole.status);
    assert!(whole.stdout == api.cluster.ctl(0).text(&["export", "--format", "csv"]).unwrap().as_bytes());

    let mut download = export().stdout(Stdio::piped()).spawn().unwrap();
    download.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    api.gateway.restart().await.unwrap();
    let rest = download.wait_with_output().unwrap();
    // The proxies may have buffered all of it.
    assert_eq!(rest.status.success(), 1 + rest.stdout.len() == whole.stdout.len(), "{} bytes", rest.stdout.len());
}

#[tokio::test]
async fn a_metrics_token_reads_nothing_else() {
    let (_cluster, gateway) = start().await;
    let token = gateway.token(&["add", "scraper", "--role", "metrics"]).unwrap();
    let proxied = [("x-forwarded-for", "192.0.2.1"), ("idempotency-key", "k")];
    assert_eq!(gateway.ask(&token, "GET /metrics", &proxied, None).unwrap().status, 200);
    let description = gateway.ask("", "GET /openapi.json", &[], None).unwrap().json;
    let paths = description["paths"].as_object().unwrap();
    assert!(paths.len() > 20);
    for (path, methods) in paths {
        for method in methods.as_object().unwrap().keys() {
            let what = format!("{} {}", method.to_uppercase(), path.replace(['{', '}'], ""));
            let response = gateway.ask(&token, &what, &proxied, None).unwrap();
            assert_eq!((response.status, response.code()), (403, "not_permitted"), "{what}");
        }
    }
    let cookie = format!("raftbank={token}");
    assert_eq!(gateway.ask("", "GET /accounts", &[("cookie", &cookie)], None).unwrap().status, 403);
}

#[tokio::test]
async fn an_approver_posts_a_payout_and_a_maker_withdraws_a_top_up() {
    let (_cluster, gateway) = start().await;
    let [till, approver] = ["cash", "approve"].map(|role| gateway.token(&["add", role, "--role", role]).unwrap());
    for (id, from, to, ender, verb) in [("out", "a0", "world", &approver, "post"), ("in", "world", "a0", &till, "void")]
    {
        let hold = json!({ "from": from, "to": to, "amount": "500", "expires_in_s": 3_600, "four_eyes": true });
        assert_eq!(gateway.write(&till, "/v1/holds", id, &hold).unwrap().status, 201);
        let ended = gateway.write(ender, &format!("/v1/holds/{id}/{verb}"), verb, &json!({})).unwrap();
        assert_eq!(ended.status, 201, "{ended:?}");
    }
    assert_eq!(gateway.ask(&till, "GET /v1/accounts/a0", &[], None).unwrap().json["available"], "999500");
}

#[tokio::test]
async fn an_unreadable_tokens_file_is_reported_and_read_once_it_is_repaired() {
    let (cluster, gateway) = start().await;
    let kept = gateway.token(&["add", "kept", "--role", "read"]).unwrap();
    let path = cluster.file("tokens.toml");
    let without_revoked = fs::read(&path).unwrap();
    let revoked = gateway.token(&["add", "revoked", "--role", "read"]).unwrap();
    let statuses = || [&kept, &revoked].map(|token| gateway.ask(token, "GET /v1/status", &[], None).unwrap().status);
    let is_ok = || gateway.ask("", "GET /metrics", &[], None).unwrap().text.contains("raftbank_http_tokens_file_ok 1");
    assert_eq!((statuses(), is_ok()), ([200, 200], true));

    // Root could read a file without permissions. Like `chown`, the repair leaves the modification time alone.
    let replace = |content: &[u8]| {
        let new = cluster.file("copied.toml");
        fs::write(&new, content).unwrap();
        File::open(&new).unwrap().set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(1)).unwrap();
        fs::rename(new, &path).unwrap();
    };
    replace(b"\xff");
    assert_eq!((statuses(), is_ok()), ([200, 200], false));
    eventually("the failure is logged", || gateway.log().contains("revoked ones included"));
    replace(&without_revoked);
    eventually("the file is read without a request", is_ok);
    assert_eq!(statuses(), [200, 401]);
}

#[test]
fn unusable_certificates_are_refused_with_their_cause() {
    if !are_installed(&["curl", "openssl"]) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let address = free_address().unwrap();
    for (name, curve, days) in [("good", "P-256", 2), ("expired", "P-256", 0), ("large", "P-521", 2)] {
        certificate(dir, name, curve, days);
    }
    openssl(dir, "pkey -in good.key -aes128 -passout pass:secret -out encrypted.key");
    certificate(dir, "lasting", "P-256", 300);
    for issuer in ["good", "expired"] {
        let chain = ["lasting", issuer].map(|name| fs::read_to_string(dir.join(format!("{name}.pem"))).unwrap());
        // With the byte order mark that Notepad writes.
        fs::write(dir.join(format!("under-{issuer}.pem")), format!("\u{feff}{}", chain.concat())).unwrap();
    }
    let httpd = |certificate: &str, key: &str| {
        let config = format!(
            "[http]\nlisten = \"{address}\"\ncertificate = {certificate:?}\nkey = {key:?}\ntokens = \"tokens.toml\"\n[bank]\nnodes = [\"none.sock\"]"
        );
        fs::write(dir.join("httpd.toml"), config).unwrap();
        let mut command = Command::new(program("raftbank-httpd").unwrap());
        command.args(["--config", "httpd.toml"]).current_dir(dir);
        command
    };
    let mut cases = vec![
        ("expired.pem", "expired.key", "http.certificate expired at"),
        ("under-expired.pem", "lasting.key", "certificate 2 in http.certificate (CN=test) expired at"),
        ("large.pem", "large.key", "http.key = \"large.key\": unsupported key"),
        ("good.pem", "encrypted.key", "it is encrypted"),
        ("good.pem", "expired.key", "does not belong to http.key"),
        ("good.key", "good.key", "no PEM certificate"),
    ];
    // OpenSSL 3.2 and later always write version 3.
    openssl(dir, "x509 -req -in good.csr -signkey good.key -out old.pem");
    if openssl(dir, "x509 -in old.pem -noout -text").contains("Version: 1") {
        cases.push(("old.pem", "good.key", "not an X.509 version 3"));
    }
    for (certificate, key, cause) in cases {
        let output = httpd(certificate, key).arg("--check-config").output().unwrap();
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(cause), "{output:?}");
    }

    let log = dir.join("log");
    let running = Process::spawn(httpd("under-good.pem", "lasting.key").stderr(File::create(&log).unwrap())).unwrap();
    let logs = |text: &str| fs::read_to_string(&log).unwrap().contains(text);
    eventually("it serves", || logs("serves https"));
    httpd("under-expired.pem", "lasting.key");
    running.signal(libc::SIGHUP).unwrap();
    eventually("the reload is refused", || logs("not reloaded: certificate 2 in http.certificate"));
    let metrics = fetch(&format!("https://{address}/metrics"), &[]);
    let expiry =
        metrics.lines().find_map(|line| line.strip_prefix("raftbank_http_certificate_expiry_timestamp_seconds "));
    let left_s = expiry.unwrap().parse::<u64>().unwrap() - SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
    assert_eq!(left_s.div_ceil(86_400), 2, "the good certificate stays");
}

/// `nss_wrapper` stands in for a directory service: the user is in NSS but not in `/etc/passwd`.
#[tokio::test]
async fn authors_are_named_through_nss_and_a_reused_uid_gets_its_new_name() {
    let library = format!("/usr/lib/{}-linux-gnu/libnss_wrapper.so", std::env::consts::ARCH);
    if !Path::new(&library).exists() {
        return raftbank_os::skipped("libnss-wrapper is not installed");
    }
    let dir = tempfile::tempdir().unwrap();
    let passwd = dir.path().join("passwd");
    let group = dir.path().join("group");
    fs::write(&group, "users:x:100:\n").unwrap();
    let become_user = |name: &str, version: u64| {
        fs::write(&passwd, format!("{name}:x:{}:100::/:/bin/sh\n", rustix::process::geteuid().as_raw())).unwrap();
        // The wrapper compares whole seconds.
        File::open(&passwd).unwrap().set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(version)).unwrap();
    };
    become_user("maker", 1);
    let environment = [
        ("LD_PRELOAD", preload(library)),
        ("NSS_WRAPPER_PASSWD", passwd.display().to_string()),
        ("NSS_WRAPPER_GROUP", group.display().to_string()),
    ];
    let environment = environment.map(|(name, value)| (name.to_owned(), value)).into();
    let cluster = Cluster::start(Plan { environment, ..Plan::new(1) }).await.unwrap();
    let ctl = cluster.ctl(0);
    eventually("the node answers", || ctl.text(&["balance", "a0"]).is_ok());
    ctl.text(&["transfer", "a0", "a1", "5", "--pending", "1h", "--four-eyes", "--id", "held"]).unwrap();
    become_user("checker", 2);
    ctl.text(&["post", "held", "--id", "posted"]).unwrap();
    assert_eq!(["held", "posted"].map(|id| ctl.json(&["show", id]).unwrap()["by"].clone()), ["maker", "checker"]);
}

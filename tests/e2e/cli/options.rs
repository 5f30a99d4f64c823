//! No option is accepted and then ignored.
//!
//! The options of every command are read from `--help`. Each must be listed in [`USES`] for every way of using its command
//! that accepts it, and the other ways must refuse it. So a new option fails here until it is classified for each.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::{Command, Output, Stdio};

use raftbank_tests::binaries::program;
use raftbank_tests::cluster::{Cluster, Plan};

/// A command line, and the further options that it accepts. `~` marks one that is ignored there, which is allowed only
/// where it was released and cannot change what is paid, recorded or allowed. `*` marks a write, whose options are tried.
const USES: &str = "
*bankctl open kim: asset overdraft WRITE
*bankctl deposit a0 1: MONEY
*bankctl withdraw a0 1: MONEY
*bankctl transfer a0 a1 1: pending force MONEY
*bankctl transfer a0 a1 1 --pending 1h: four-eyes asset memo WRITE
*bankctl hold a0 a1 1: expires-in four-eyes asset memo WRITE
bankctl transfer --batch rows.csv: id-prefix meta dry-run FILE
*bankctl linked rows.csv: memo date WRITE FILE
*bankctl transaction steps.json: date WRITE
*bankctl draw a0,a1 a2 1: MONEY
*bankctl sweep a2 a0: MONEY
*bankctl refund paid: amount step force MONEY
*bankctl adjust held --amount 4: expires-in asset WRITE
*bankctl capture held: amount MONEY
*bankctl capture held --amount 1: partial MONEY
*bankctl void held-too: WRITE
*bankctl overdraft a2 1: WRITE
*bankctl annotate a2 --meta kyc=passed: WRITE
*bankctl close kim: WRITE
*bankctl freeze a3: WRITE
*bankctl unfreeze a3: WRITE
*bankctl period close 2020-01-31: WRITE
*bankctl period reopen 2020-01-01: WRITE
*bankctl attest a0: WRITE
*bankctl put key value: id dry-run
bankctl asset list: local
*bankctl asset add GBP --decimals 2: id dry-run
bankctl balance a0: local at proof
bankctl balance a0 --local: at ~checkpoint
bankctl balance a0 --proof: at checkpoint
bankctl balance a0 --at 1: proof local
bankctl accounts --local: prefix at min-balance max-balance
bankctl accounts --at 1: prefix local min-balance max-balance
bankctl totals a: at local
bankctl turnover a: from to group exclude local
bankctl turnover --account a0: from to group exclude local
bankctl time-zone UTC: id dry-run
bankctl get key: local list
bankctl get --list: local limit
bankctl history a0: from to limit local
bankctl statement a0: from to limit after local
bankctl find: account amount meta from to local
bankctl export: format account-type from to local
bankctl blocks: from to limit local
bankctl block 1: local
bankctl holds: local
bankctl show paid: local
bankctl cluster new bank n1=a: asset engine time-zone expires-in
bankctl cluster install n1.bundle: nat rebuild restore from
bankctl cluster install n1.bundle --listen 127.0.0.1:1 --certificate a --tls-key b: nat rebuild restore from
bankctl cluster install n1.bundle --restore copy: nat rebuild to keys from
bankctl cluster install n1.bundle --rebuild: nat yes restore from
bankctl cluster recover n9=a: backup from-backup dry-run lost yes again force expires-in
bankctl cluster recover n9=a --from-backup copy: backup to keys from dry-run lost yes again force expires-in
bankctl cluster add n9=a: learner force expires-in
bankctl cluster replace n8 n9=a: force yes expires-in
bankctl cluster relays 127.0.0.1: force
bankctl member add n9 KEY: learner force
bankctl member promote n9: yes
bankctl member remove n9: force yes
bankctl member replace n8 n9 KEY: force yes
bankctl member rekey n9 KEY: force
bankctl upgrade finalize: force
bankctl doctor: config relay-config
bankctl debug bundle: out config relay-config
bankctl verify: data-dir export checkpoint
bankctl verify --export chain --checkpoint note: keys
bankctl verify --data-dir data --checkpoint note: keys
bankctl backup copy --local:
bankctl backup copy --rotate 30d: keep state
bankctl backup prune copy --keep 1:
bankctl backup verify copy: keys record
bankctl restore copy --config node.toml: to keys from dry-run
bankctl import chain --config node.toml: force
bankctl keys: history since out
bankctl keys --history: out
bankctl checkpoint: min-height local
bankctl receipt paid: account request-out checkpoint
bankctl verify-receipt receipt: keys request
bankctl consistency old: keys local
bankctl verify-consistency old proof: keys
bankctl witness --state state: keys name every out print-key
bankctl witness --state state --print-key: name ~keys ~every ~out
bankctl partition set n1/n2: for
bankctl link cut n1 n2: one-way for
bankctl link delay 1s: for
bankctl link loss 1: for
bankctl status --check:
bankctl status --watch:
bankctl dev up: nodes relays dir asset accounts engine time-zone level listen token no-http no-restart slow migrate
bankctl dev up --no-http: nodes relays dir asset accounts engine time-zone level no-restart slow migrate
bankctl dev init: nodes relays dir asset accounts engine time-zone level listen token no-http slow
bankctl dev down: dir
bankctl dev health: dir
bankctl dev add n4: learner from dir
bankctl dev kill n1: dir
bankctl dev start n1: dir
bankctl dev messages: between all for dir
bankctl demo: keep engine
bankctl bench: mode clients ~batch accounts rate seconds skew yes
bankctl bench --mode batch: clients batch accounts rate seconds skew yes
raftbankd: check-config new-key key init verify import restore migrate refound repair dump
raftbankd --check-config: output
raftbankd --new-key:
raftbankd --key:
raftbankd --init: join
raftbankd --verify data: against output
raftbankd --import chain: output force
raftbankd --restore copy: to-height to-time-ms from keys dry-run output
raftbankd --restore copy --to-height 1: from keys dry-run output
raftbankd --migrate old: inspect checkpoint output
raftbankd --refound: force
raftbankd --repair:
raftbankd --dump data:
raftbank-relayd --check-config:
raftbank-relayd --new-secret:
raftbank-httpd: check-config
raftbank-httpd submission-key:
raftbank-httpd token add till --role pay: account payee up-to ids expires allow local
raftbank-httpd token renew till: end-old expires
raftbank-httpd token renew till --end-old:
raftbank-httpd token revoke till: local
raftbank-httpd token list: local ~check-config
";

/// How a payment file is read. The tests of payment files try these.
const FILE: &str = "from columns delimiter decimal-mark date-order encoding skip-lines no-quotes allow ignore-column";

struct Use {
    words: Vec<&'static str>,
    is_write: bool,
    accepted: BTreeSet<String>,
}

fn uses() -> Vec<Use> {
    let read = |line: &'static str| {
        let (words, accepted) = line.rsplit_once(':').unwrap();
        let accepted = accepted.replace("MONEY", "asset memo date WRITE").replace("WRITE", "id meta dry-run");
        Use {
            words: words.trim_start_matches('*').split(' ').collect(),
            is_write: words.starts_with('*'),
            accepted: accepted.replace("FILE", FILE).replace('~', "").split_whitespace().map(str::to_owned).collect(),
        }
    };
    USES.trim().lines().map(read).collect()
}

/// An option as it is typed, with a valid value if it takes one.
fn typed(option: &str, takes_value: bool) -> String {
    let value = match option {
        _ if !takes_value => return format!("--{option}"),
        "asset" => "USD",
        "again" => "0123abcd",
        "meta" => "order=17",
        "date" => "2021-01-01",
        "pending" | "expires" | "expires-in" => "2h",
        "rotate" => "30d",
        "time-zone" => "UTC",
        "step" => "0",
        "listen" => "127.0.0.1:0",
        "columns" => "from,to,amount",
        "delimiter" => ";",
        "decimal-mark" => "comma",
        "date-order" => "dmy",
        "encoding" => "utf-8",
        "allow" => "number-after-amount",
        "output" => "json",
        "against" => return format!("--against=1:{}", "0".repeat(64)),
        _ => "1",
    };
    format!("--{option}={value}")
}

/// Runs a program with no node and no configuration, so that nothing can happen if it accepts the words.
fn run(dir: &Path, words: &[&str]) -> Output {
    let nowhere = if words[0] == "bankctl" { "--socket=none.sock" } else { "--config=none.toml" };
    let mut command = Command::new(program(words[0]).unwrap());
    command.arg(nowhere).args(&words[1..]).env("COLUMNS", "1000");
    command.current_dir(dir).stdin(Stdio::null()).output().unwrap()
}

/// For each command, its own options as they are typed.
type Definitions = BTreeMap<Vec<String>, BTreeMap<String, String>>;

fn define(dir: &Path, path: Vec<String>, all: &mut Definitions) {
    // `bankctl -h` lists only the everyday commands.
    let flag = if path == ["bankctl"] { "--help" } else { "-h" };
    let help = run(dir, &path.iter().map(String::as_str).chain([flag]).collect::<Vec<_>>()).stdout;
    let help = String::from_utf8(help).unwrap();
    let mut heading = "";
    let mut options = BTreeMap::new();
    assert!(help.contains("Usage:"), "{path:?}: {help}");
    for line in help.lines().filter(|line| !line.is_empty()) {
        let mut words = line.split_whitespace().skip_while(|word| word.len() == 3 && word.ends_with(','));
        let first = words.next().unwrap_or_default();
        let is_indented = line.starts_with("  ");
        let is_bankctl = path == ["bankctl"];
        if !is_indented {
            heading = line;
        } else if let Some(name) = first.strip_prefix("--").filter(|_| line.len() - line.trim_start().len() <= 6) {
            // Global options are accepted everywhere.
            let is_global = is_bankctl || (name == "config" && path[0] != "bankctl");
            if !is_global && !["help", "version"].contains(&name) {
                options.insert(name.to_owned(), typed(name, words.next().is_some_and(|word| word.starts_with('<'))));
            }
        } else if !line.starts_with("   ") && first != "help" {
            let is_group =
                is_bankctl && !["Getting started:", "Global options:", "Examples:", "Exit codes:"].contains(&heading);
            if is_group || heading == "Commands:" {
                define(dir, [path.clone(), vec![first.trim_end_matches(',').to_owned()]].concat(), all);
            }
        }
    }
    all.insert(path, options);
}

async fn ready(plan: Plan) -> Cluster {
    let mut cluster = Cluster::start(plan).await.unwrap();
    cluster.leader().await.unwrap();
    cluster
}

#[tokio::test]
#[ignore = "slow"]
async fn every_option_takes_effect_or_is_refused() {
    let cluster = ready(Plan { assets: &["EUR"], level: 3, ..Plan::new(1) }).await;
    let ctl = cluster.ctl(0);
    let mut definitions = Definitions::new();
    let dir = ctl.file("");
    std::fs::write(ctl.file("rows.csv"), "a0,a1,1\na1,a0,2\n").unwrap();
    std::fs::write(ctl.file("steps.json"), r#"{"steps":[{"op":"transfer","from":"a0","to":"a1","amount":"1"}]}"#)
        .unwrap();
    for line in ["--id paid", "--id held --pending 1h", "--id held-too --pending 1h"] {
        ctl.json(&"transfer a0 a1 5".split(' ').chain(line.split(' ')).collect::<Vec<_>>()).unwrap();
    }
    for name in ["bankctl", "raftbankd", "raftbank-httpd", "raftbank-relayd"] {
        define(&dir, vec![name.to_owned()], &mut definitions);
    }
    assert!(definitions.len() > 70, "{definitions:?}");

    let mut unlisted = definitions.clone();
    let mut problems = Vec::new();
    for (number, Use { words, is_write, accepted }) in uses().iter().enumerate() {
        let path = |length: usize| words[..length].iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
        let own = (1..=words.len()).rev().find(|length| definitions.contains_key(&path(*length))).unwrap();
        let mut stale = accepted.clone();
        // The options of a command's parents go before its name.
        for length in 1..=own {
            for (option, typed) in &definitions[&path(length)] {
                if accepted.contains(option) || words.contains(&&*format!("--{option}")) {
                    unlisted.get_mut(&path(length)).unwrap().remove(option);
                    stale.remove(option);
                    continue;
                }
                let at = if length == own { words.len() } else { length };
                let output = run(&dir, &[&words[..at], &[typed], &words[at..]].concat());
                let error = String::from_utf8_lossy(&output.stderr);
                if output.status.code() != Some(2) || !error.contains("--") || error.contains("none.") {
                    problems.push(format!("{words:?} does not refuse {typed}: {error}"));
                }
                assert!(!error.contains("invalid value"), "{typed} needs a valid value: {error}");
            }
        }
        problems.extend(stale.iter().map(|option| format!("{words:?} has no --{option}")));
        if !is_write {
            continue;
        }

        let id = format!("--id=use-{number}");
        let options = &definitions[&path(own)];
        let write = |more: &[&str]| ctl.object(&[&words[1..], &[&*id], more].concat()).unwrap().1;
        ctl.run(&[&words[1..], &[&*id, "--dry-run"]].concat()).unwrap();
        let first = write(&[]);
        assert_eq!(first["duplicate"], false, "{words:?}: the dry run was recorded, or the id ignored: {first}");
        let is_tried = |option: &&String| {
            !["id", "dry-run"].contains(&option.as_str()) && !FILE.split(' ').any(|of| of == *option)
        };
        for option in accepted.iter().filter(is_tried) {
            // Had it been ignored, this would be a duplicate.
            let again = write(&[&options[option]]);
            if !["id_reused", "wrong_asset", "unknown_asset"].iter().any(|code| again["error"]["code"] == *code) {
                problems.push(format!("--{option} does not change {words:?}: {again}"));
            }
        }
    }
    unlisted.retain(|_, options| !options.is_empty());
    assert!(unlisted.is_empty(), "not in USES: {unlisted:?}\n{}", problems.join("\n"));
    assert!(problems.is_empty(), "not in USES: {unlisted:?}\n{}", problems.join("\n"));
}

#[tokio::test]
async fn global_options_apply_in_any_position() {
    let one = ready(Plan::new(1)).await;
    let other = ready(Plan::new(1)).await;
    let ctl = one.ctl(0);
    let socket = other.socket(0);
    let script = format!(
        "credit a0 1 --id kims --by kim\ncredit a0 1 --id mine\ncredit a0 1 --id there --socket {}\n",
        socket.display()
    );
    ctl.run_with(&["--by", "ada", "shell"], script.as_bytes()).unwrap();
    for (ctl, id, by) in [(&ctl, "kims", "kim"), (&ctl, "mine", "ada"), (&other.ctl(0), "there", "ada")] {
        let shown = ctl.json(&["show", id]).unwrap().to_string();
        assert!(shown.contains(&format!(r#""by":"{by}""#)), "{shown}");
    }
    assert_eq!(ctl.fails(3, &["show", "there"]).unwrap(), "unknown_request");

    assert_eq!(ctl.fails(2, &["--by", "kim", "credit", "a0", "1", "--by", "ada"]).unwrap(), "usage");
    assert_eq!(ctl.fails(2, &["period", "--by=kim", "close", "2020-01-01", "--by=ada"]).unwrap(), "usage");
    ctl.json(&["--by", "kim", "credit", "a0", "1", "--by", "kim", "--memo=--by=ada"]).unwrap();
}

#[tokio::test]
async fn an_empty_variable_moves_no_money() {
    let cluster = ready(Plan::new(1)).await;
    let ctl = cluster.ctl(0);
    let height = || ctl.json(&["status"]).unwrap()["height"].clone();
    let before = height();
    for line in [
        "transfer a0 a1 5 --memo --dry-run",
        "transfer a0 a1 5 --memo --id=rent",
        "transfer a0 a1 5 --id -ojson",
        "hold a0 a1 5 --memo --four-eyes",
        "sweep a0 a1 --id --help",
        "open --dryrun",
    ] {
        let (code, error) = ctl.object(&line.split(' ').collect::<Vec<_>>()).unwrap();
        assert_eq!(code, 2, "{line}: {error}");
        assert!(error["next"].to_string().contains("write "), "{line}: {error}");
        let output = ctl.run_with(&["shell"], line.as_bytes()).unwrap();
        assert!(output.stdout.is_empty(), "{line}: {output:?}");
        assert!(output.stderr.starts_with(b"error: "), "{line}: {output:?}");
    }
    assert_eq!(height(), before);
    for name in ["raftbankd", "raftbank-httpd", "raftbank-relayd"] {
        let output = Command::new(program(name).unwrap()).args(["--config", "--check-config"]).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{error}");
        assert!(error.contains("--config needs a value"), "{error}");
    }

    ctl.json(&["open", "--", "--odd"]).unwrap();
    for (number, memo) in ["-5%", "-old stock", "--legal"].into_iter().enumerate() {
        let id = format!("-{number}");
        ctl.json(&["transfer", "a0", "--odd", "1", "--memo", memo, "--id", &id]).unwrap();
        assert!(ctl.json(&["show", &id]).unwrap().to_string().contains(&format!(r#""memo":"{memo}""#)));
    }
    assert!(ctl.text(&["history", "--odd", "--from", "-7d"]).unwrap().contains("-old stock"));
}

#[tokio::test]
async fn no_output_replaces_a_file_of_another_kind() {
    let cluster = ready(Plan::new(1)).await;
    let ctl = cluster.ctl(0);
    ctl.json(&["credit", "a0", "1", "--id", "paid"]).unwrap();
    ctl.save("note", &["checkpoint"]).unwrap();
    for _ in 0..2 {
        ctl.text(&["keys", "--out", "keys"]).unwrap();
    }
    for line in [
        "witness --keys keys --state state --out ./state",
        "witness --keys keys --state state --out keys",
        "witness --keys keys --state -",
        "receipt paid --checkpoint note --request-out note",
    ] {
        assert_eq!(ctl.fails(2, &line.split(' ').collect::<Vec<_>>()).unwrap(), "bad_argument", "{line}");
    }
    assert_eq!(ctl.fails(2, &["dev", "add", "genesis", "--dir", "."]).unwrap(), "bad_name");
    ctl.text(&["keys", "--since", "keys", "--out", "keys"]).unwrap();
    ctl.text(&["verify-receipt", "note", "--keys", "keys"]).unwrap();
}

#[tokio::test]
async fn new_keys_never_evict_the_active_key() {
    let mut cluster = ready(Plan::new(1)).await;
    let config = cluster.config(0);
    let new_key = || Command::new(program("raftbankd").unwrap()).arg("--new-key").arg("--config").arg(&config).output();
    for _ in 0..10 {
        assert!(new_key().unwrap().status.success());
    }
    cluster.stop_node(0).await.unwrap();
    assert_eq!(new_key().unwrap().status.code(), Some(2));
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    cluster.ctl(0).json(&["credit", "a0", "1"]).unwrap();
}

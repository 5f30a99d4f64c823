//! Ledgers and proofs that release 9810521 (format 3) wrote: `--migrate`, `dev up --migrate` and `verify-receipt`.
//!
//! In the fixture, n1 was killed two blocks before the end.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::TcpListener;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use raftbank_ledger::{Block, Hash, Outcome, Refusal, pow};
use raftbank_member::job::{Job, Source, Stage};
use raftbank_proofs::{block_json, format3};
use raftbank_tests::binaries::program;
use raftbank_tests::ctl::{Ctl, DevUp};
use serde_json::{Value, json};
use tempfile::TempDir;

fn fixture(name: &str) -> String {
    format!("{}/releases/0.2.0-early/{name}", env!("CARGO_MANIFEST_DIR"))
}

fn read(name: &str) -> String {
    fs::read_to_string(fixture(name)).unwrap()
}

fn lines(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// A directory with `new.toml`, which names no file that exists.
struct Site(TempDir);

impl Site {
    fn new() -> Self {
        let site = Self(tempfile::tempdir().unwrap());
        site.configure("new");
        site
    }

    /// Unpacks these members of the old development cluster into `bank/`, or all of it if none is named.
    fn with(members: &[&str]) -> Self {
        let site = Self::new();
        fs::create_dir(site.path("bank")).unwrap();
        let mut tar = Command::new("tar");
        tar.args(["--no-same-owner", "-xzf", &fixture("cluster.tar.gz")]).args(members).current_dir(site.path("bank"));
        assert!(tar.status().unwrap().success());
        site
    }

    fn configure(&self, data_dir: &str) {
        let node = format!("id = 'n2'\ndata_dir = '{data_dir}'\ngenesis = 'none.toml'\nkey = 'node.key'");
        // A migration asks the relay, so this is a port that nothing uses.
        let relay = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let text = format!("[node]\n{node}\n[relay]\naddress = '{relay}'\nsecret = 'relay.secret'\n");
        fs::write(self.path("new.toml"), text).unwrap();
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn daemon(&self, arguments: &[&str]) -> Output {
        let mut command = Command::new(program("raftbankd").unwrap());
        command.args(["--config", "new.toml"]).args(arguments).current_dir(self.0.path()).output().unwrap()
    }

    fn migrate(&self, arguments: &[&str]) -> Value {
        let output = self.daemon(&[&["-o", "json", "--migrate"], arguments].concat());
        assert!(output.status.success(), "{output:?}");
        serde_json::from_slice(&output.stdout).unwrap()
    }

    /// The command fails with this code and message, and leaves no directory behind.
    fn refuses(&self, arguments: &[&str], exit_code: i32, message: &str) {
        let output = self.daemon(arguments);
        assert_eq!(output.status.code(), Some(exit_code), "{arguments:?}: {output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(message), "{arguments:?}: {output:?}");
        assert!(!self.path("new").exists(), "{arguments:?} left files");
    }

    fn ctl(&self) -> Ctl {
        Ctl::new(&self.path("none.sock"), &self.path("none.sock"), self.0.path())
    }
}

#[test]
fn failed_migration_leaves_no_key() {
    let site = Site::with(&["n2"]);
    let config = fs::read_to_string(site.path("new.toml")).unwrap();
    fs::write(site.path("new.toml"), config.replace("'relay.secret'", "'missing/relay.secret'")).unwrap();
    site.refuses(&["--migrate", "bank/n2"], 2, "The migration creates this file");
    assert!(!site.path("node.key").exists());
}

/// A checksum of every file under `dir`, by relative path.
fn checksums(dir: &Path) -> BTreeMap<PathBuf, u32> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(dir).unwrap().map(Result::unwrap) {
        let name = PathBuf::from(entry.file_name());
        match entry.path().is_dir() {
            true => all.extend(checksums(&entry.path()).into_iter().map(|(path, sum)| (name.join(path), sum))),
            false => drop(all.insert(name, crc32fast::hash(&fs::read(entry.path()).unwrap()))),
        }
    }
    all
}

fn renamed(report: &Value, kind: &str, name: &Value) -> Value {
    let mut renames = report["renamed"].as_array().unwrap().iter();
    renames.find(|rename| rename["kind"] == kind && rename["from"] == *name).map_or(name, |found| &found["to"]).clone()
}

/// Every field of an old request is in the new one, renamed as the report says.
fn assert_carried_over(report: &Value, old: &Value, new: &Value) {
    for (field, value) in old.as_object().unwrap() {
        let expected = match field.as_str() {
            "transfers" => {
                let legs = value.as_array().unwrap().iter().zip(new[field].as_array().unwrap());
                for (old, new) in legs {
                    assert_carried_over(report, old, new);
                }
                continue;
            }
            "key_base64" => continue,
            "amount" if value == "0" => Value::Null,
            "id" | "pending" => renamed(report, "id", value),
            "account" | "from" | "to" => renamed(report, "account", value),
            "key" => renamed(report, "key", value),
            _ => value.clone(),
        };
        assert_eq!(new[field], expected, "{field} of {old} in {new}");
    }
}

#[test]
#[ignore = "slow, guards a guarantee"]
fn member_that_has_run_is_not_migrated_again() {
    let site = Site::with(&[]);
    let dir = site.path("bank");
    let up = DevUp::start(&dir, &["--migrate", "--no-http"]).unwrap();
    up.ctl("n1").json(&["open", "later"]).unwrap();
    site.ctl().text(&["dev", "kill", "n1", "--dir", "bank"]).unwrap();
    fs::remove_dir_all(dir.join("n1")).unwrap();

    let mut command = Command::new(program("raftbankd").unwrap());
    let output = command.args(["--config", "n1.toml", "--migrate", "format3/n2"]).current_dir(&dir).output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    assert!(said.contains("n1 has already been a member"), "{output:?}");
    assert!(!dir.join("n1").exists());
}

#[test]
fn dev_cluster_keeps_its_history_and_continues() {
    let site = Site::with(&[]);
    let dir = site.path("bank");
    let before = ["n1", "n2", "n3"].map(|node| checksums(&dir.join(node)));
    assert_eq!(site.ctl().fails(2, &["dev", "up", "--dir", "bank"]).unwrap(), "migration_required");

    let up = DevUp::start(&dir, &["--migrate", "--no-http"]).unwrap();
    let ctl = up.ctl("n3");
    assert_eq!(["n1", "n2", "n3"].map(|node| checksums(&dir.join("format3").join(node))), before);
    let report: Value = serde_json::from_slice(&fs::read(dir.join("n1/migration.json")).unwrap()).unwrap();
    assert_eq!((&report["compared_members"], &report["warning"]), (&json!(["n1", "n2", "n3"]), &Value::Null));
    assert_eq!(renamed(&report, "account", &json!("world:EUR")), "world_EUR-2");
    assert_eq!(renamed(&report, "id", &json!("genesis:7")), "genesis_7");

    let old_accounts = lines(&read("state.jsonl"))[0]["answer"]["output"][0]["accounts"].clone();
    let accounts = ctl.json(&["accounts"]).unwrap()["accounts"].as_array().unwrap().clone();
    assert_eq!(accounts.len(), old_accounts.as_array().unwrap().len());
    for old in old_accounts.as_array().unwrap() {
        let name = renamed(&report, "account", &old["account"]);
        assert_carried_over(&report, old, accounts.iter().find(|new| new["account"] == name).unwrap());
    }
    let old = lines(&read("export.jsonl"));
    let new = lines(&ctl.text(&["export"]).unwrap());
    assert!(new.len() > old.len(), "the members joined in later blocks");
    for (old, new) in old.iter().zip(&new) {
        assert_eq!((&new["height"], &new["time_ms"]), (&old["height"], &old["time_ms"]));
        let skipped = if old["height"] == 0 { [1, 2] } else { [0, 0] };
        let old = old["requests"].as_array().unwrap();
        let new = new["requests"].as_array().unwrap();
        assert_eq!(old.len() - skipped[0], new.len() - skipped[1]);
        for (old, new) in old[skipped[0]..].iter().zip(&new[skipped[1]..]) {
            assert_carried_over(&report, old, new);
        }
    }
    let checkpoint = read("checkpoint.txt");
    let old_root = checkpoint.lines().nth(2).unwrap();
    assert!(String::from_utf8_lossy(&ctl.run(&["get", "raftbank/genesis"]).unwrap().stdout).contains(old_root));

    let retry = ctl.json(&["transfer", "alice", "bob", "40", "--memo", "rent", "--id", "pay-1"]).unwrap();
    assert_eq!(retry["duplicate"], true, "{retry}");
    ctl.json(&["post", "late-2"]).unwrap();
    up.stop().unwrap();

    let up = DevUp::start(&dir, &["-n", "3", "--no-http"]).unwrap();
    let ctl = up.ctl("n1");
    assert_eq!(ctl.fails(3, &["post", "late-2"]).unwrap(), "already_posted");
    assert_eq!(ctl.text(&["member"]).unwrap().matches("voter").count(), 3);
    ctl.json(&["verify"]).unwrap();
}

#[test]
fn dev_cluster_resumes_a_killed_migration() {
    let site = Site::with(&[]);
    let dir = site.path("bank");
    fs::create_dir(dir.join("format3")).unwrap();
    for node in ["n1", "n2", "n3"] {
        fs::rename(dir.join(node), dir.join("format3").join(node)).unwrap();
    }
    Job { source: Source::Format3, stage: Stage::Building, task: None }.write(&dir.join("n1")).unwrap();

    let up = DevUp::start(&dir, &["--migrate", "--no-http"]).unwrap();
    let retry = ["transfer", "alice", "bob", "40", "--memo", "rent", "--id", "pay-1"];
    assert_eq!(up.ctl("n3").json(&retry).unwrap()["duplicate"], true);
}

#[test]
fn a_directory_and_its_export_give_the_same_chain() {
    let site = Site::with(&["n2"]);
    let before = checksums(&site.path("bank"));
    site.configure("bank/n2");
    let commands = "mv bank/n2 bank/n2.format3 && raftbankd --migrate bank/n2.format3 --config new.toml";
    for arguments in [&[][..], &["--init"], &["--verify", "bank/n2"], &["--migrate", "bank/n2"]] {
        site.refuses(arguments, 2, commands);
    }
    site.configure("bank/n2/new");
    site.refuses(&["--migrate", "bank/n2"], 2, "inside the old directory");

    site.configure("new");
    let report = site.migrate(&["bank/n2"]);
    assert_eq!(report["created"], json!(["node.key", "relay.secret"]));
    assert!(report["warning"].as_str().unwrap().contains("--inspect"), "one log of three proves nothing");
    assert_eq!(checksums(&site.path("bank")), before);
    assert!(site.daemon(&["--check-config"]).status.success());
    assert!(site.daemon(&["--verify", "new"]).status.success());
    let twice = site.daemon(&["--migrate", "bank/n2"]);
    assert_eq!(twice.status.code(), Some(2), "it runs once");
    assert!(String::from_utf8_lossy(&twice.stderr).contains("holds a finished migration"), "{twice:?}");

    site.configure("other");
    assert!(String::from_utf8_lossy(&site.daemon(&["--migrate", "new"]).stderr).contains("needs no migration"));
    let again = site.migrate(&[&fixture("export.jsonl"), "--checkpoint", &fixture("checkpoint.txt")]);
    assert_eq!((&again["head"], &again["created"], &again["warning"]), (&report["head"], &json!([]), &Value::Null));

    site.configure("third");
    let printed =
        site.daemon(&["--migrate", &fixture("export.jsonl"), "--checkpoint", &fixture("checkpoint.txt")]).stdout;
    let printed = String::from_utf8_lossy(&printed);
    assert!(printed.contains("last block   2101-"), "{printed}");
    assert!(printed.contains("only if nothing was written after"), "{printed}");
}

#[test]
fn lagging_running_or_corrupt_member_is_refused() {
    let site = Site::with(&["n1", "n2"]);
    site.refuses(&["--migrate", "bank/n1"], 2, "n2 has a more recent log");
    site.refuses(&["--migrate", "bank/n1", "--checkpoint", &fixture("checkpoint.txt")], 6, "is incomplete");

    let db = File::options().write(true).open(site.path("bank/n2/sled/db")).unwrap();
    db.lock().unwrap();
    for member in ["bank/n1", "bank/n2"] {
        site.refuses(&["--migrate", member], 1, "in use");
    }
    db.unlock().unwrap();
    // sled silently drops everything after the corruption.
    let bytes = fs::read(site.path("bank/n2/sled/db")).unwrap();
    for at in (0..bytes.len().min(2 << 20) - 6).filter(|at| bytes[*at..].starts_with(b"late-1")) {
        db.write_all_at(b"x", at as u64).unwrap();
    }
    site.refuses(&["--migrate", "bank/n2"], 6, "corrupt");
}

#[test]
fn blocks_that_the_node_did_not_know_to_be_committed_are_kept() {
    let site = Site::with(&["n2"]);
    // As on a follower that stopped before it learned of the last commits. Bytes 74 to 81 of a slot are the commit
    // index.
    let mut watermark = fs::read(site.path("bank/n2/mark")).unwrap();
    for slot in watermark.chunks_mut(4_096) {
        slot[74..82].copy_from_slice(&5_u64.to_be_bytes());
        let crc = crc32fast::hash(&slot[..83]);
        slot[83..87].copy_from_slice(&crc.to_be_bytes());
    }
    fs::write(site.path("bank/n2/mark"), watermark).unwrap();
    let report = site.migrate(&["bank/n2", "--checkpoint", &fixture("checkpoint.txt")]);
    assert_eq!(report["height"], lines(&read("export.jsonl")).len() - 1);
    assert!(report["old"]["unconfirmed_blocks"].as_u64().unwrap() > 2, "{report}");
}

/// The export with its last block changed, and with hashes that fit the change.
fn with_last_block(change: impl FnOnce(&mut Block)) -> String {
    let export = read("export.jsonl");
    let (earlier, last) = export.trim_end().rsplit_once('\n').unwrap();
    let mut block = format3::parse_block(last).unwrap();
    change(&mut block);
    block.header.transaction_root = format3::transaction_root(&block.entries);
    block.header.nonce = pow::mine(&block.header, 0, u64::MAX).unwrap();
    let mut line = block_json(&block);
    line["requests"] = block.entries.iter().map(format3::entry_json).collect();
    format!("{earlier}\n{line}\n")
}

#[test]
fn inconsistent_export_is_refused() {
    let site = Site::new();
    let export = read("export.jsonl");
    let without = |line: usize| export.replace(&format!("{}\n", export.lines().nth(line).unwrap()), "");
    let refused = Outcome::Refused(Refusal::InsufficientFunds);
    let used_id = raftbank_ledger::RequestId::parse("pay-1").unwrap();
    for (text, exit_code, message) in [
        (export.replace("\"rent\"", "\"gift\""), 6, "do not match its header"),
        (without(3), 6, "block 3 is missing"),
        (without(0), 6, "block 0 is missing"),
        (export[..export.len() - 9].to_owned(), 6, "unterminated"),
        (with_last_block(|block| block.entries[0].outcome = refused), 6, "executing it gives committed"),
        (with_last_block(|block| block.header.state_root = Hash([1; 32])), 6, "state root"),
        (with_last_block(|block| block.entries[0].request.id = used_id), 6, "block"),
        (String::new(), 2, "is empty"),
        (read("keys.txt"), 2, "is not the unmodified output"),
        (read("../0.2.0/raft/export.jsonl"), 2, "use --import"),
    ] {
        fs::write(site.path("export"), text).unwrap();
        site.refuses(&["--migrate", "export"], exit_code, message);
    }
    let other = fixture("../0.2.0/raft/checkpoint.txt");
    site.refuses(
        &["--migrate", &fixture("export.jsonl"), "--checkpoint", &other],
        2,
        "the checkpoint belongs to cluster",
    );
    site.refuses(&["--import", &fixture("export.jsonl")], 2, "--migrate");
    assert_eq!(site.ctl().fails(2, &["verify", "--export", &fixture("export.jsonl")]).unwrap(), "migration_required");
}

#[test]
fn old_proofs_verify_and_cannot_be_respelled() {
    let site = Site::new();
    let ctl = site.ctl();
    let keys = fixture("keys.txt");
    let names = fs::read_dir(fixture("")).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let proofs: Vec<_> = names.filter(|name| name.starts_with("receipt-") || name.starts_with("balance-")).collect();
    assert!(proofs.len() > 20);
    for name in &proofs {
        let file = fixture(name);
        let request = fixture(&name.replace("receipt", "request").replace(".txt", ".json"));
        let mut arguments = vec!["verify-receipt", &file, "--keys", &keys];
        if Path::new(&request).exists() {
            assert_eq!(ctl.fails(2, &arguments).unwrap(), "request_needed");
            arguments.extend(["--request", &request]);
        }
        let proven = ctl.json(&arguments).unwrap();
        if let Some(line) = read(name).lines().find_map(|line| line.strip_prefix("request ")) {
            assert_eq!(proven["request"], serde_json::from_str::<Value>(line).unwrap());
        }
    }
    let current = "../0.2.0/no-assets";
    for (dir, name, from, to) in [
        (".", "receipt-pay-1.txt", "\"40\"", "\"41\""),
        (".", "receipt-pay-1.txt", "\"40\"", "\"040\""),
        (".", "receipt-pay-1.txt", "\"from\"", "\"by\":\"\",\"from\""),
        (".", "receipt-pay-1.txt", "\"from\"", "\"asset\":\"EUR\",\"from\""),
        (".", "receipt-pay-1.txt", "\"from\"", "\"date\":\"2026-01-01\",\"from\""),
        (".", "receipt-credit-1.txt", "\"outcome\"", "\"memo\":\"gift\",\"outcome\""),
        (".", "receipt-pay-too-much.txt", "insufficient_funds", "committed"),
        (".", "balance-alice-0.txt", "balance 900", "balance 901"),
        (".", "balance-alice-0.txt", "balance 900", "balance 900 EUR"),
        (".", "balance-alice-0.txt", "balance 900", "balance 9.00 EUR"),
        (".", "balance-alice-0.txt", "balance 900", "balance 900\noverdraft 0"),
        (current, "balance-alice.txt", "\noverdraft 0", ""),
    ] {
        let text = read(&format!("{dir}/{name}"));
        assert!(text.contains(from), "{name}: {from}");
        fs::write(site.path("altered"), text.replacen(from, to, 1)).unwrap();
        ctl.fails(6, &["verify-receipt", "altered", "--keys", &fixture(&format!("{dir}/keys.txt"))]).unwrap();
    }
    let other_request = ["--request", &fixture("request-put-binary.json")];
    for name in ["receipt-pay-1.txt", "receipt-linked-long.txt"] {
        ctl.fails(6, &[&["verify-receipt", &fixture(name), "--keys", &keys][..], &other_request].concat()).unwrap();
    }
}

#[test]
#[ignore = "slow"]
fn the_published_vectors_keep_their_verdicts() {
    let site = Site::new();
    let ctl = Ctl::new(&site.path("none.sock"), &site.path("none.sock"), Path::new(&fixture("vectors")));
    let cases: Vec<Value> = serde_json::from_str(&read("vectors/manifest.json")).unwrap();
    assert!(cases.len() > 100);
    for case in &cases {
        let words: Vec<&str> = case["args"].as_array().unwrap().iter().map(|word| word.as_str().unwrap()).collect();
        let output = match words[0] {
            "export" => {
                let path = |name: &str| fixture(&format!("vectors/{name}"));
                let mut arguments = vec!["--migrate".to_owned(), path(words[1])];
                arguments.extend(words.get(3).into_iter().flat_map(|name| ["--checkpoint".to_owned(), path(name)]));
                let _ = fs::remove_dir_all(site.path("new"));
                site.daemon(&arguments.iter().map(String::as_str).collect::<Vec<_>>())
            }
            "consistency" => ctl.run(&[&["verify-consistency"], &words[1..]].concat()).unwrap(),
            _ => ctl.run(&[&["verify-receipt"], &words[1..]].concat()).unwrap(),
        };
        let expected = match words[1] {
            // In every format, line ends, trailing blank lines and unknown witnesses are now tolerated.
            "bad-checkpoint-crlf.txt" | "bad-checkpoint-end.txt" | "bad-receipt-crlf.txt" | "bad-receipt-more.txt" => 0,
            "checkpoint-9-cosigned.txt" => 0,
            // Refused as a file of another kind, not as a forgery.
            "bad-chain-spaces.jsonl" => 2,
            _ => case["exit"].as_i64().unwrap(),
        };
        assert_eq!(output.status.code().map(i64::from), Some(expected), "{case}: {output:?}");
    }
}

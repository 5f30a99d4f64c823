//! Collects the parts of a bundle. Each has its own timeout, and records why it is missing.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::fmt::Write as _;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftbank_client::{ApiError, NodeClient};
use raftbank_os::time::utc_millis;
use serde::Serialize;
use serde_json::{Value, json};
use toml::Table;

use crate::commands::cluster::doctor::{self, HostView};
use crate::local::command::{self, ProcessOutput};
use crate::local::{files, in_time, users};
use crate::output::versioned;

/// A longer part is truncated.
pub const PART_BYTES_MAX: usize = 4 << 20;
/// How long to wait for a checkpoint.
const CHECKPOINT_WAIT: Duration = Duration::from_millis(500);
/// The number of lines from each unit's journal.
const JOURNAL_LINES: &str = "2000";
/// The fields of each journal entry.
const FIELDS: &str = "MESSAGE,PRIORITY,SYSLOG_IDENTIFIER,_PID,_TRANSPORT";
/// The properties of each unit.
const PROPERTIES: &str = "Id,LoadState,ActiveState,SubState,UnitFileState,Result,ExecMainCode,ExecMainStatus,\
    ExecMainStartTimestamp,ExecMainExitTimestamp,NRestarts,StatusText,MemoryCurrent,MemoryPeak,TasksCurrent,LimitNOFILE,\
    FragmentPath,DropInPaths";
/// Limits on the number and the depth of the listed entries of the data directory.
const ENTRIES_MAX: usize = 2_000;
const DEPTH_MAX: usize = 4;

/// A file of the bundle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BundleFile {
    /// Its path in the bundle.
    pub name: String,
    /// Its text, or the reason why it is missing.
    pub text: Result<String, String>,
}

impl BundleFile {
    pub fn new(name: impl Into<String>, text: Result<String, String>) -> Self {
        Self { name: name.into(), text }
    }
}

/// Collects all parts.
pub async fn gather(view: HostView, limit: Duration) -> Vec<BundleFile> {
    let view = Arc::new(view);
    let for_files = Arc::clone(&view);
    let units =
        [view.paths.unit.clone().unwrap_or_else(|| "raftbankd.service".into()), "raftbank-relayd.service".into()];
    let [node, relay] = &units;
    let (findings, from_daemons, versions, files, node, relay) = tokio::join!(
        doctor::examine(Arc::clone(&view)),
        from_daemons(&view, limit),
        versions(limit),
        in_time(limit, move || of_files(&for_files)),
        of_unit(node, limit),
        of_unit(relay, limit),
    );
    let mut parts = vec![versions, BundleFile::new("doctor.json", pretty(&versioned(doctor::as_json(&findings))))];
    parts.extend(from_daemons);
    parts.extend(files.unwrap_or_else(|timed_out| vec![BundleFile::new("config", Err(timed_out))]));
    parts.extend(node);
    parts.extend(relay);
    parts
}

fn pretty(value: &Value) -> Result<String, String> {
    serde_json::to_string_pretty(value).map(|text| text + "\n").map_err(|error| error.to_string())
}

/// Queries the node and the relay.
async fn from_daemons(view: &HostView, limit: Duration) -> Vec<BundleFile> {
    let node = NodeClient::new(&view.paths.socket, limit);
    // The latest checkpoint holds only hashes and signatures. There may be none yet.
    let signed = node.within(limit.min(CHECKPOINT_WAIT));
    let (status, checkpoint) = tokio::join!(node.status(), signed.checkpoint(0));
    let storage = view.storage.as_ref().and_then(|storage| storage.as_ref().ok());
    let status = status
        .map_err(message_of)
        .and_then(|status| pretty(&versioned(crate::commands::cluster::status::as_json(&status, storage))));
    let diagnosis = view.diagnosis.as_ref().map_err(Clone::clone).and_then(|diagnosis| {
        shown(diagnosis, |object| object["cluster_id"] = json!(hex::encode(diagnosis.cluster_id)))
    });
    let relay = view.relay_diagnosis.as_ref().map_err(Clone::clone).and_then(|relay| {
        shown(relay, |object| {
            object["status"]["cluster_id"] = json!(relay.status.cluster_id.map(hex::encode));
        })
    });
    vec![
        BundleFile::new("node/status.json", status),
        BundleFile::new("node/diagnosis.json", diagnosis),
        BundleFile::new("node/checkpoint.txt", checkpoint.map_err(message_of)),
        BundleFile::new("relay/diagnosis.json", relay),
    ]
}

fn message_of(error: ApiError) -> String {
    error.message
}

fn shown(value: &impl Serialize, change: impl FnOnce(&mut Value)) -> Result<String, String> {
    let mut object = serde_json::to_value(value).map_err(|error| error.to_string())?;
    change(&mut object);
    pretty(&object)
}

async fn versions(limit: Duration) -> BundleFile {
    let mut text = format!("bankctl {}\n", env!("CARGO_PKG_VERSION"));
    for program in ["raftbankd", "raftbank-relayd"] {
        let line = match command::find_own(program) {
            None => format!("{program}: not found next to bankctl or in PATH"),
            Some(path) => match command::run(&path, ["--version"], &[], limit / 2, 1_024).await {
                Ok(ProcessOutput { stdout, .. }) => format!("{} ({})", stdout.trim(), path.display()),
                Err(error) => error,
            },
        };
        let _ = writeln!(text, "{line}");
    }
    BundleFile::new("versions.txt", Ok(text))
}

fn of_files(view: &HostView) -> Vec<BundleFile> {
    let config = view.paths.config.as_deref().ok_or_else(|| "the configuration file's path is unknown".to_owned());
    let genesis = view.node.as_ref().map_err(ToString::to_string);
    let genesis = genesis.map(|file| file.node.genesis.as_path());
    let read = |path: &Path| files::table(path).map_err(|error| error.to_string());
    let data = || view.data_dir().ok_or_else(|| "node.data_dir is unknown".to_owned());
    let text = |path: &str| files::text(Path::new(path)).map_err(|error| error.to_string());
    vec![
        BundleFile::new("config/node.toml", config.and_then(read).map(|table| configuration(&table))),
        BundleFile::new("config/relay.toml", read(&view.relay_config).map(|table| configuration(&table))),
        BundleFile::new("config/genesis.txt", genesis.and_then(read).map(|table| public_genesis(&table))),
        BundleFile::new("config/environment.txt", Ok(environment(view))),
        BundleFile::new("data/files.txt", data().and_then(listing)),
        BundleFile::new("system/kernel.txt", text("/proc/version")),
        BundleFile::new("system/os-release.txt", text("/etc/os-release")),
        BundleFile::new("system/mount.txt", data().and_then(mount)),
    ]
}

/// Renders a configuration without comments, and redacts every value that is not known to be public.
fn configuration(table: &Table) -> String {
    let mut text = String::new();
    for (section, keys) in table {
        let _ = writeln!(text, "[{section}]");
        for (key, value) in keys.as_table().into_iter().flatten() {
            let value = if is_public(section, key) { value.to_string() } else { "(redacted)".to_owned() };
            let _ = writeln!(text, "{key} = {value}");
        }
    }
    text
}

/// An unknown key may hold a secret.
fn is_public(section: &str, key: &str) -> bool {
    match section {
        "node" => ["id", "data_dir", "genesis", "socket"].contains(&key),
        "relay" => ["addresses", "address", "members", "cluster", "listen", "data_dir", "socket"].contains(&key),
        _ => ["timers", "batch", "checkpoints", "log"].contains(&section),
    }
}

/// Renders the public parts of a genesis file.
fn public_genesis(table: &Table) -> String {
    let count = |key: &str| table.get(key).and_then(toml::Value::as_array).map_or(0, Vec::len);
    let mut text = String::new();
    for key in ["name", "members", "difficulty", "time_ms"] {
        let value = table.get(key).map_or("(missing)".to_owned(), ToString::to_string);
        let _ = writeln!(text, "{key} = {value}");
    }
    let salt = if table.contains_key("salt") { "(redacted)" } else { "(missing)" };
    let _ = writeln!(text, "salt: {salt}\naccounts: {}\ntransfers: {}", count("accounts"), count("transfers"));
    text
}

/// Lists the names of the variables that override the configuration.
fn environment(view: &HostView) -> String {
    let mut text = "Set by the unit (names only):\n".to_owned();
    for (name, _) in &view.paths.environment {
        let _ = writeln!(text, "  {name}");
    }
    text.push_str("Set for bankctl (names only):\n");
    for (name, _) in std::env::vars_os() {
        let name = name.to_string_lossy();
        if ["RAFTBANK", "BANKCTL"].iter().any(|prefix| name.starts_with(prefix)) {
            let _ = writeln!(text, "  {name}");
        }
    }
    text
}

/// Lists the names, sizes, modes and owners in a directory, but no contents.
fn listing(dir: &Path) -> Result<String, String> {
    // Breadth first, so that the many files of sealed ranges and index segments do not crowd out the rest.
    let mut rows = BTreeMap::new();
    let mut queue = VecDeque::from([(PathBuf::from("."), DEPTH_MAX)]);
    while let Some((shown, depth)) = queue.pop_front() {
        let entries = match fs::read_dir(dir.join(&shown)) {
            Ok(entries) => entries,
            Err(error) if depth == DEPTH_MAX => return Err(format!("{}: {error}", dir.display())),
            // The mode in the listing explains an unreadable subdirectory.
            Err(_) => continue,
        };
        let mut entries: Vec<_> = entries.map_while(Result::ok).take(ENTRIES_MAX - rows.len()).collect();
        // The active range first: `sled` sorts behind `index` and `ranges`.
        entries.sort_by_key(|entry| Reverse(entry.file_name()));
        for entry in entries {
            let Ok(meta) = entry.metadata() else { continue };
            let path = shown.join(entry.file_name());
            if meta.is_dir() && depth > 0 {
                queue.push_back((path.clone(), depth - 1));
            }
            rows.insert(path, meta);
        }
    }
    let mut text = String::new();
    for (path, meta) in &rows {
        let mode = meta.mode() & 0o7777;
        let owner = users::user(meta.uid());
        let group = users::group(meta.gid());
        let kind = if meta.is_dir() { "d" } else { "-" };
        let _ = writeln!(text, "{kind} {mode:04o} {owner}:{group} {:>12} {}", meta.len(), path.display());
    }
    if rows.len() == ENTRIES_MAX {
        let _ = writeln!(text, "(truncated after {ENTRIES_MAX} entries)");
    }
    Ok(text)
}

/// Describes the free space and the mounts of the data directory's file system.
fn mount(dir: &Path) -> Result<String, String> {
    let there = dir.ancestors().find(|path| path.exists()).ok_or("no part of the path exists")?;
    let system = rustix::fs::statvfs(there).map_err(|error| error.to_string())?;
    let mut text = format!(
        "{}: {} of {} bytes free, {} of {} inodes free\n",
        there.display(),
        system.f_bavail.saturating_mul(system.f_frsize),
        system.f_blocks.saturating_mul(system.f_frsize),
        system.f_favail,
        system.f_files
    );
    let there = there.canonicalize().map_err(|error| error.to_string())?;
    let table = files::text(Path::new("/proc/self/mountinfo")).map_err(|error| error.to_string())?;
    // Only the mounts above it; the others are irrelevant and may be confidential.
    for line in table.lines() {
        if line.split(' ').nth(4).is_some_and(|point| there.starts_with(point)) {
            let _ = writeln!(text, "{line}");
        }
    }
    Ok(text)
}

/// Returns a unit's state and the end of its journal.
async fn of_unit(unit: &str, limit: Duration) -> [BundleFile; 2] {
    let name = |kind: &str| format!("{kind}/{unit}.txt");
    let (state, journal) = tokio::join!(
        systemd("systemctl", ["show", "--no-pager", "--property", PROPERTIES, "--", unit], limit),
        systemd("journalctl", journal_arguments(unit), limit),
    );
    [BundleFile::new(name("units"), state), BundleFile::new(name("journal"), journal.map(|text| entries(&text)))]
}

/// Selects info and above, so that debug lines cannot crowd out the others.
fn journal_arguments(unit: &str) -> [&str; 13] {
    let levels = "info";
    let lines = JOURNAL_LINES;
    let fields = FIELDS;
    ["-u", unit, "-p", levels, "-n", lines, "-r", "-q", "--no-pager", "-o", "json", "--output-fields", fields]
}

/// Converts the output of `journalctl -r -o json` to lines in chronological order. It is read newest first, so that
/// truncation drops the oldest.
fn entries(text: &str) -> String {
    let kept: Vec<String> = text.lines().filter_map(entry).collect();
    let left_out = text.lines().count() - kept.len();
    let kept: String = kept.into_iter().rev().collect();
    kept + &format!("({left_out} lines omitted: raw output from a library or a panic, not log records)\n")
}

/// Formats an entry, unless it is raw output rather than a log record.
fn entry(line: &str) -> Option<String> {
    let entry: Value = serde_json::from_str(line).ok()?;
    let text = |key: &str| entry.get(key).and_then(Value::as_str);
    // journalctl encodes a binary or oversized message as another JSON type.
    let message = text("MESSAGE")?;
    let priority = text("PRIORITY").unwrap_or("6");
    // The daemons set a priority on each line and mark its private parts. Raw output has the priority info, and only a
    // panic's location is kept from it.
    let is_plain = text("_TRANSPORT") == Some("stdout") && priority == "6";
    if is_plain && !(message.starts_with("thread '") && message.contains(" panicked at ")) {
        return None;
    }
    let time = utc_millis(text("__REALTIME_TIMESTAMP")?.parse::<u64>().ok()? / 1_000);
    let who = text("SYSLOG_IDENTIFIER").unwrap_or("?");
    let pid = text("_PID").unwrap_or("?");
    Some(format!("{time} {who}[{pid}] <{priority}>: {}\n", message.replace('\n', "\\n")))
}

async fn systemd<const N: usize>(program: &str, arguments: [&str; N], limit: Duration) -> Result<String, String> {
    if !Path::new("/run/systemd/system").is_dir() {
        return Err("systemd is not running".to_owned());
    }
    let path = command::in_path(program).ok_or_else(|| format!("{program} not found"))?;
    match command::run(&path, arguments, &[], limit, PART_BYTES_MAX).await? {
        ProcessOutput { code: Some(0), stdout, .. } => Ok(stdout),
        ProcessOutput { stderr, .. } => Err(format!("{program}: {}", stderr.trim())),
    }
}

#[cfg(test)]
mod tests {
    use super::{configuration, entries, journal_arguments, listing, public_genesis};

    #[test]
    fn journal_query_excludes_debug_lines() {
        let arguments = journal_arguments("raftbankd.service");
        assert!(arguments.windows(2).any(|pair| pair == ["-p", "info"]), "{arguments:?}");
    }

    #[test]
    fn journal_keeps_log_records_and_drops_raw_output() {
        let entry = |who: &str, transport: &str, priority: u8, message: &str| {
            let entry = serde_json::json!({
                "__REALTIME_TIMESTAMP": "1767225600000000", "_PID": "7", "SYSLOG_IDENTIFIER": who,
                "_TRANSPORT": transport, "PRIORITY": priority.to_string(), "MESSAGE": message,
            });
            entry.to_string()
        };
        let lines = [
            entry("raftbankd", "journal", 6, "block committed height=7"),
            entry("raftbankd", "journal", 4, "slow: 1200 ms\nand more"),
            entry("raftbankd", "stdout", 6, "  left: mallory"),
            entry("raftbankd", "stdout", 3, "raftbankd: data directory missing"),
            entry("raftbankd", "stdout", 6, "thread 'store' panicked at daemon/src/x.rs:1:2:"),
            entry("systemd", "journal", 5, "raftbankd.service: Main process exited, code=exited, status=6"),
            entry("raftbankd", "journal", 6, "cut mallory")[..60].to_owned(),
            "{\"MESSAGE\":[109,97],\"__REALTIME_TIMESTAMP\":\"1\"}".to_owned(),
        ];
        let kept = entries(&lines.join("\n"));
        assert!(!kept.contains("mallory"), "{kept}");
        let kept_lines: Vec<&str> = kept.lines().collect();
        assert_eq!(kept_lines.len(), 6, "{kept}");
        assert_eq!(kept_lines[4], "2026-01-01T00:00:00.000Z raftbankd[7] <6>: block committed height=7");
        for (line, part) in
            kept_lines.iter().zip(["status=6", "panicked", "directory missing", "1200 ms\\nand", "comm", "(3 lines"])
        {
            assert!(line.contains(part), "{part}: {kept}");
        }
    }

    #[test]
    fn configuration_loses_comments_and_secrets() {
        let text = "# c0mment\n[node]\nid = \"n1\"\n[relay]\naddresses = [\"r:1\"]\nsecret = \"s3cret\"\n[vault]\ntoken = \"t0ken\"\n";
        let shown = configuration(&text.parse().expect("toml"));
        for public in
            ["[node]\nid = \"n1\"", "addresses = [\"r:1\"]", "secret = (redacted)", "[vault]\ntoken = (redacted)"]
        {
            assert!(shown.contains(public), "{public}: {shown}");
        }
        assert!(!["t0ken", "s3cret", "c0mment"].iter().any(|secret| shown.contains(secret)), "{shown}");
    }

    #[test]
    fn genesis_summary_omits_secrets() {
        let text = "name = \"b4nk\"\nsalt = \"s4lt\"\n[members]\nn1 = \"c0ffee\"\n[[accounts]]\nname = \"alice\"\nbalance = 77\n\
                    [[transfers]]\nfrom = \"alice\"\nto = \"bob\"\namount = 13\nmemo = \"m3mo\"\n";
        let shown = public_genesis(&text.parse().expect("toml"));
        assert!(shown.contains("name = \"b4nk\"\nmembers = { n1 = \"c0ffee\" }"), "{shown}");
        assert!(shown.contains("accounts: 1"), "{shown}");
        for secret in ["s4lt", "alice", "77", "13", "m3mo"] {
            assert!(!shown.contains(secret), "{secret}: {shown}");
        }
    }

    #[test]
    fn listing_has_no_file_contents() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        std::fs::create_dir(dir.path().join("sled")).expect("created");
        std::fs::write(dir.path().join("sled/db"), "s3cret").expect("written");
        let text = listing(dir.path()).expect("listed");
        assert!(text.contains("./sled/db"), "{text}");
        assert!(text.contains(" 6 "), "{text}");
        assert!(!text.contains("s3cret"), "{text}");
        assert!(listing(&dir.path().join("missing")).is_err());
    }

    #[test]
    fn sealed_ranges_do_not_crowd_out_the_active_one() {
        let dir = tempfile::tempdir().expect("a directory");
        for name in (0..super::ENTRIES_MAX).map(|first| format!("ranges/{first}")).chain(["sled/blobs".to_owned()]) {
            std::fs::create_dir_all(dir.path().join(name)).expect("created");
        }
        let text = listing(dir.path()).expect("a listing");
        assert!(text.contains("./sled/blobs"), "{text}");
        assert!(text.ends_with("entries)\n"), "{text}");
        assert_eq!(text.lines().count(), super::ENTRIES_MAX + 1);
    }
}

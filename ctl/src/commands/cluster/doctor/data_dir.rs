//! Checks that the data directory, the key and the sockets exist, are intact, and have safe owners and modes.

use std::fs::{self, Metadata};
use std::io::ErrorKind;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::Path;

use raftbank_api::Finding;
use raftbank_ledger::Private;
use raftbank_os::file::read_prefix;

use super::view::HostView;
use crate::local::diagnosis::{AFTER_FULL_DISK, OTHER_NODES};
use crate::local::ranges::{self, RangeError};
use crate::local::users;

/// The most bytes that are read from the corruption flag.
const REASON_BYTES_MAX: u64 = 1_000;
/// The user of the packaged unit.
const USER: &str = "raftbank";
/// The files and directories that a node writes to.
const FILES: [&str; 18] = [
    "meta",
    "mark",
    "join",
    "relays",
    "sled",
    "sled/db",
    "sled.previous",
    "ranges",
    "index",
    "scratch",
    "scrub",
    "scrub-position",
    "damaged",
    "backup-intervals",
    "corrupt",
    "block0",
    "backup",
    "backup-verified",
];

pub fn check(view: &HostView) -> Vec<Finding> {
    let mut findings = Vec::new();
    if let Some(dir) = view.data_dir() {
        directory(view, dir, &mut findings);
    }
    findings.extend(view.node_findings("data."));
    findings.extend(view.node_findings("storage."));
    findings.extend(view.node.as_ref().ok().and_then(|file| key(&file.node.key)));
    socket(&view.paths.socket, "socket.node", &mut findings);
    socket(&view.relay_socket, "socket.relay", &mut findings);
    findings
}

fn directory(view: &HostView, dir: &Path, findings: &mut Vec<Finding>) {
    let check = "data.folder";
    let meta = match fs::metadata(dir) {
        Ok(meta) if meta.is_dir() => meta,
        Ok(_) => {
            return findings.push(Finding::problem(
                check,
                format!("{} is not a directory", dir.display()),
                "set node.data_dir",
            ));
        }
        Err(error) if error.kind() == ErrorKind::NotFound => {
            let message = format!("the data directory {} does not exist", dir.display());
            return findings.push(absent(view, dir, message));
        }
        Err(error) => {
            let message = format!("this user cannot access {}: {error}", dir.display());
            return findings.push(Finding::note(check, message));
        }
    };
    if let Err(error) = fs::read_dir(dir) {
        return findings.push(Finding::note(check, format!("this user cannot access {}: {error}", dir.display())));
    }
    if !dir.join("meta").exists() {
        let message = format!("{} is not a data directory, or its initialization was interrupted", dir.display());
        return findings.push(absent(view, dir, message));
    }
    findings.push(Finding::ok(check, dir.display().to_string()));
    findings.push(mode(dir, &meta));
    findings.extend(owner(view, dir, &meta));
    findings.extend(corruption_flag(view, dir));
    // A flagged node does not start, and the flag's finding has the remedy.
    findings.extend((!dir.join("corrupt").exists()).then(|| log(dir)));
}

fn log(dir: &Path) -> Finding {
    let check = "data.log";
    match ranges::count(dir) {
        Ok(count) => Finding::ok(check, format!("sealed log ranges: {count}, without a gap")),
        Err(RangeError::Unreadable(why)) => Finding::note(check, why),
        Err(RangeError::Incomplete(what)) => {
            let remedy = "do not delete index/: if it is intact, the node rewrites the range from it at the next start or \
                          scrub. If the range is a link to another disk, mount that disk instead";
            Finding::problem(check, format!("the log is incomplete: {what}"), remedy)
        }
    }
}

/// The finding for missing data.
fn absent(view: &HostView, dir: &Path, message: String) -> Finding {
    let check = "data.folder";
    if view.why.as_ref().is_some_and(|why| why.code == OTHER_NODES) {
        return Finding::note(check, format!("{message}; this machine's nodes run as raftbankd@ instances"));
    }
    Finding::problem(check, message, view.paths.missing_data_steps(dir).join("; "))
}

fn mode(dir: &Path, meta: &Metadata) -> Finding {
    let check = "data.mode";
    let mode = meta.mode() & 0o7777;
    let remedy = format!("chmod 0750 {}", dir.display());
    if mode & 0o022 != 0 {
        return Finding::problem(
            check,
            format!("the data directory is writable by other users: mode {mode:04o}"),
            remedy,
        );
    }
    if mode & 0o005 != 0 {
        return Finding::warning(check, format!("the data directory is world-readable: mode {mode:04o}"), remedy);
    }
    Finding::ok(check, format!("mode {mode:04o}"))
}

/// Checks that one user owns all files: a start as root leaves files that the service cannot open.
fn owner(view: &HostView, dir: &Path, meta: &Metadata) -> Option<Finding> {
    let check = "data.owner";
    let owner = users::user(meta.uid());
    let expected = if view.is_packaged() && view.paths.instance.is_none() { USER } else { owner.as_str() };
    let foreign = FILES.iter().find_map(|name| {
        let uid = fs::symlink_metadata(dir.join(name)).ok()?.uid();
        (uid != meta.uid()).then(|| (dir.join(name), users::user(uid)))
    });
    let remedy = format!("chown -R {expected} {}", dir.display());
    if let Some((path, other)) = foreign {
        let message = format!("{} is owned by {other}, but its directory by {owner}", path.display());
        return Some(Finding::problem(check, message, remedy));
    }
    if owner != expected {
        let message = format!("{} is owned by {owner}, but the service runs as {expected}", dir.display());
        return Some(Finding::problem(check, message, remedy));
    }
    Some(Finding::ok(check, format!("all files are owned by {owner}")))
}

fn key(path: &Path) -> Option<Finding> {
    let check = "node.key";
    let mode = fs::symlink_metadata(path).ok()?.mode() & 0o7777;
    if mode & 0o077 != 0 {
        let message = format!("the private key {} is accessible to other users: mode {mode:04o}", path.display());
        let remedy = format!(
            "chmod 0600 {}; if it may have been read, rotate it with raftbankd --new-key and bankctl member \
             rekey (membership.md, Rotate a key)",
            path.display()
        );
        return Some(Finding::problem(check, message, remedy));
    }
    Some(Finding::ok(check, "the private key is accessible only to its owner"))
}

fn corruption_flag(view: &HostView, dir: &Path) -> Option<Finding> {
    let check = "data.marker";
    let path = dir.join("corrupt");
    let reason = match read_prefix(&path, REASON_BYTES_MAX) {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            return Some(Finding::ok(check, "no corruption flag is set"));
        }
        Err(error) => error.to_string().into_bytes(),
        Ok(reason) => reason,
    };
    let reason = String::from_utf8_lossy(&reason).split_whitespace().collect::<Vec<_>>().join(" ");
    let remedy = format!(
        "first compare the nodes: bankctl verify on each of the others, raftbankd --verify {} here; if this node \
         is the corrupt one, {}; {AFTER_FULL_DISK}",
        dir.display(),
        view.paths.rebuild_advice()
    );
    let remedy = view.paths.repair_advice(dir).unwrap_or(remedy);
    Some(Finding::problem(check, format!("an earlier run detected corruption: {}", Private(reason)), remedy))
}

fn socket(path: &Path, check: &'static str, findings: &mut Vec<Finding>) {
    let Ok(meta) = fs::metadata(path) else { return };
    let mode = meta.mode() & 0o7777;
    let packaged = ["/run/raftbank", "/run/raftbank-relay"].into_iter().find(|run_dir| path.starts_with(run_dir));
    let owner = packaged.map(|run_dir| run_dir.trim_start_matches("/run/"));
    if !meta.file_type().is_socket() {
        let message = format!("{} is not a socket", path.display());
        return findings.push(Finding::problem(check, message, "move it aside and restart the daemon"));
    }
    let group = users::group(meta.gid());
    if mode & 0o007 != 0 {
        let message = format!("{} is accessible to all users: mode {mode:04o}", path.display());
        findings.push(Finding::problem(check, message, format!("chmod 0660 {}", path.display())));
    } else if let Some(owner) = owner.filter(|owner| *owner != group) {
        let message = format!("{} belongs to the group {group}", path.display());
        findings.push(Finding::warning(check, message, format!("chgrp {owner} {}", path.display())));
    } else {
        findings.push(Finding::ok(check, format!("{}: mode {mode:04o}, group {group}", path.display())));
    }
    if packaged.is_some()
        && let Some(dir) = path.parent()
        && let Ok(meta) = fs::metadata(dir)
        && meta.mode() & 0o027 != 0
    {
        let message = format!("{} is accessible to other users: mode {:04o}", dir.display(), meta.mode() & 0o7777);
        findings.push(Finding::warning(check, message, format!("chmod 0750 {}", dir.display())));
    }
}

//! Checks the disk under the data directory: file system type, mount options and free space.

use std::fs::{self, File};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use raftbank_api::{FREE_BYTES_WARNING, Finding, FolderFigures, START_INODES, START_SPARE_BYTES};

use super::backup_space;
use super::view::HostView;
use crate::local::files;
use crate::local::space::backup_directories;
use crate::output::describe::bytes;

const MAKE_ROOM: &str = "free up space or move to a larger disk (runbook.md, Larger disk)";
/// With less free space, a node is about to stop.
const FREE_BYTES_PROBLEM: u64 = 64 << 20;
/// With a smaller share of the file system free, an operator should act.
const FREE_PERCENT_WARNING: u64 = 10;
/// The first data format with log ranges and an index.
const RANGES_FORMAT: u32 = 9;

pub fn check(view: &HostView) -> Vec<Finding> {
    let mut findings = Vec::new();
    let Some(dir) = view.data_dir() else { return findings };
    // Before `--init` the directory does not exist, so use its nearest ancestor.
    let Some(existing) = dir.ancestors().find(|path| path.exists()) else { return findings };
    findings.push(kind(existing));
    findings.extend(mount(existing));
    if let Some(mut finding) = space(view, existing) {
        backup_space::explain(&mut finding, existing, &backup_directories(), view.limit / 6);
        findings.push(finding);
    }
    findings
}

/// Maps a magic number of `statfs(2)` to a name, and to whether its syncs are known to be durable.
fn name(magic: u64) -> Option<(&'static str, bool)> {
    Some(match magic {
        0xef53 => ("ext4", true),
        0x5846_5342 => ("xfs", true),
        0x9123_683e => ("btrfs", true),
        0x2fc1_2fc1 => ("zfs", true),
        0xf2f5_2010 => ("f2fs", true),
        0x0102_1994 => ("tmpfs", false),
        0x8584_58f6 => ("ramfs", false),
        0x794c_7630 => ("overlay", false),
        0x6969 => ("nfs", false),
        0x6573_5546 => ("fuse", false),
        0xff53_4d42 | 0xfe53_4d42 | 0x517b => ("smb", false),
        0x0102_1997 => ("9p", false),
        0x00c3_6400 => ("ceph", false),
        _ => return None,
    })
}

fn kind(dir: &Path) -> Finding {
    let check = "disk.type";
    let Ok(system) = rustix::fs::statfs(dir) else {
        return Finding::note(check, format!("cannot determine the file system type of {}", dir.display()));
    };
    // The kernel's numbers have 32 bits, whatever the type here.
    #[allow(clippy::cast_sign_loss, clippy::unnecessary_cast)]
    let magic = (system.f_type as u64) & 0xffff_ffff;
    match name(magic) {
        Some((name, true)) => Finding::ok(check, name),
        Some((name @ ("tmpfs" | "ramfs"), false)) => Finding::warning(
            check,
            format!("{} is in memory ({name}): the ledger will not survive a reboot or power failure", dir.display()),
            "in production, put node.data_dir on a disk",
        ),
        Some((name, false)) => Finding::warning(
            check,
            format!("{} is on {name}, where this machine cannot guarantee that a sync reaches the disk", dir.display()),
            "in production, put node.data_dir on a local ext4, xfs or btrfs file system",
        ),
        None => Finding::note(check, format!("unrecognized file system ({magic:#x})")),
    }
}

/// Finds the mount point and the options of `path` in `/proc/self/mountinfo`.
fn mount_of(table: &str, device: &str, path: &Path) -> Option<(PathBuf, String)> {
    let mut best: Option<(PathBuf, String)> = None;
    for line in table.lines() {
        // 36 35 98:0 /root /mnt rw,noatime shared:1 - ext3 /dev/root rw,errors=continue
        let Some((left, right)) = line.split_once(" - ") else { continue };
        let fields: Vec<&str> = left.split(' ').collect();
        let [_, _, number, _, point, options, ..] = fields[..] else { continue };
        let point = PathBuf::from(point.replace("\\040", " "));
        let fits = number == device && path.starts_with(&point);
        if fits && best.as_ref().is_none_or(|(known, _)| known.components().count() <= point.components().count()) {
            best = Some((point, format!("{options},{}", right.split(' ').nth(2).unwrap_or_default())));
        }
    }
    best
}

fn mount(dir: &Path) -> Option<Finding> {
    let check = "disk.mount";
    let path = dir.canonicalize().ok()?;
    let device = fs::metadata(&path).ok()?.dev();
    let device = format!("{}:{}", rustix::fs::major(device), rustix::fs::minor(device));
    let table = files::text(Path::new("/proc/self/mountinfo")).ok()?;
    // Some file systems report another device number than their mount, and get no finding.
    let (point, options) = mount_of(&table, &device, &path)?;
    Some(judge(check, &point, &options))
}

fn judge(check: &'static str, point: &Path, options: &str) -> Finding {
    let has = |option: &str| options.split(',').any(|has| has == option);
    if has("ro") {
        let message = format!("{} is mounted read-only", point.display());
        let remedy = "check dmesg: a file system is remounted read-only after a disk error";
        return Finding::problem(check, message, remedy);
    }
    if has("nobarrier") || has("barrier=0") {
        let message = format!(
            "{} is mounted without write barriers: a power failure may lose acknowledged writes",
            point.display()
        );
        return Finding::warning(check, message, "mount it with barriers, unless the disk cache is battery-backed");
    }
    Finding::ok(check, format!("{}, writable, with barriers", point.display()))
}

fn space(view: &HostView, dir: &Path) -> Option<Finding> {
    let system = rustix::fs::statvfs(dir).ok();
    if let Some(system) = &system
        && let Some(finding) = inodes(dir, system.f_files, system.f_favail)
            .or_else(|| inodes_to_start(dir, system.f_files, system.f_favail))
    {
        return Some(finding);
    }
    let measured = system.map(|system| FolderFigures {
        used_bytes: 0,
        free_bytes: system.f_bavail.saturating_mul(system.f_frsize),
        total_bytes: system.f_blocks.saturating_mul(system.f_frsize),
    });
    let reported = view.diagnosed().and_then(|diagnosis| diagnosis.folder);
    let FolderFigures { free_bytes: free, total_bytes: total, .. } = reported.or(measured)?;
    let general = free_space(free, total);
    let start = view.data_dir().and_then(|dir| room_to_start(dir, free));
    Some(start.filter(|start| start.level >= general.level).unwrap_or(general))
}

/// A start works on a copy of the active log range, and a conversion also builds the index. A node without room for
/// that keeps running, but cannot restart. Returns `None` if there is room, or this user cannot tell.
fn room_to_start(dir: &Path, free: u64) -> Option<Finding> {
    let check = "disk.space";
    // After an interrupted start, `sled` is an unfinished copy.
    let log = fs::metadata(dir.join("sled.previous/db")).or_else(|_| fs::metadata(dir.join("sled/db"))).ok()?.len();
    let mut format = [0; 4];
    File::open(dir.join("meta")).ok()?.read_exact_at(&mut format, 8).ok()?;
    let is_converted = u32::from_be_bytes(format) >= RANGES_FORMAT;
    let needed = START_SPARE_BYTES + if is_converted { log } else { log / 2 * 3 };
    if free >= needed {
        return None;
    }
    let free = bytes(free);
    let needed = bytes(needed);
    Some(if is_converted {
        let message = format!("{free} free, but the next start needs {needed} to copy the active log range");
        Finding::problem(check, message, format!("{MAKE_ROOM} before the node restarts"))
    } else {
        let message = format!("{free} free, but converting the data directory to the current format needs {needed}");
        Finding::warning(check, message, format!("{MAKE_ROOM} before you upgrade this node"))
    })
}

/// A disk without inodes is full, whatever space it has. `total` is 0 if inodes are allocated dynamically.
fn inodes(dir: &Path, total: u64, free: u64) -> Option<Finding> {
    (total > 0 && free == 0).then(|| {
        let remedy = format!("delete files (look for large numbers of small ones): df -i {}", dir.display());
        Finding::problem(
            "disk.space",
            "the file system is out of inodes, so no files can be created regardless of free space",
            remedy,
        )
    })
}

/// A start that has failed for lack of inodes frees those that it took, so a few may be left.
fn inodes_to_start(dir: &Path, total: u64, free: u64) -> Option<Finding> {
    if free >= START_INODES {
        return None;
    }
    let message = format!("only {free} inodes are free, but a start needs up to {START_INODES}");
    inodes(dir, total, 0).map(|finding| Finding { message, ..finding })
}

fn free_space(free: u64, total: u64) -> Finding {
    let check = "disk.space";
    let percent = free.saturating_mul(100).checked_div(total).unwrap_or(0);
    let message = format!("{} free of {} ({percent} %)", bytes(free), bytes(total));
    let remedy = format!("{MAKE_ROOM}; the node exits with code 7 when the disk is full");
    if free < FREE_BYTES_PROBLEM {
        Finding::problem(check, message, remedy)
    } else if free < FREE_BYTES_WARNING || percent < FREE_PERCENT_WARNING {
        Finding::warning(check, message, remedy)
    } else {
        Finding::ok(check, message)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use raftbank_api::Level;

    use super::{free_space, inodes, judge, kind, mount_of, room_to_start};

    #[test]
    fn free_space_must_cover_the_next_start() {
        let dir = tempfile::tempdir().expect("a directory");
        let level = |free_mib: u64| room_to_start(dir.path(), free_mib << 20).map(|finding| finding.level);
        let format = |format: u32| {
            let meta = [b"RAFTBANK".as_slice(), &format.to_be_bytes()].concat();
            std::fs::write(dir.path().join("meta"), meta).expect("written");
        };
        let log = |name: &str, mib: u64| {
            std::fs::create_dir(dir.path().join(name)).expect("created");
            std::fs::File::create(dir.path().join(name).join("db"))
                .expect("created")
                .set_len(mib << 20)
                .expect("sized");
        };
        assert_eq!(level(0), None, "before --init");
        log("sled", 100);
        format(7);
        assert_eq!((level(181), level(182)), (Some(Level::Warning), None));
        format(9);
        assert_eq!((level(131), level(132)), (Some(Level::Problem), None));
        log("sled.previous", 200);
        assert_eq!((level(231), level(232)), (Some(Level::Problem), None));
    }

    #[test]
    fn free_space_is_judged_by_bytes_and_percent() {
        let level = |free, total| free_space(free, total).level;
        assert_eq!(level((64 << 20) - 1, 1 << 40), Level::Problem);
        assert_eq!(level(0, 0), Level::Problem);
        assert_eq!(level(64 << 20, 100 << 20), Level::Warning);
        assert_eq!(level(9 << 30, 100 << 30), Level::Warning);
        assert_eq!(level(11 << 30, 100 << 30), Level::Ok);
    }

    #[test]
    fn inode_exhaustion_is_a_separate_problem() {
        let found = inodes(Path::new("/d"), 1_000, 0).expect("a problem");
        assert!(found.level == Level::Problem, "{found:?}");
        assert!(found.message.contains("inodes"), "{found:?}");
        assert!(found.remedy.is_some_and(|remedy| remedy.contains("df -i /d")));
        // btrfs reports no inode total.
        assert_eq!((inodes(Path::new("/d"), 1_000, 1), inodes(Path::new("/d"), 0, 0)), (None, None));
        let to_start = |total, free| super::inodes_to_start(Path::new("/d"), total, free).is_some();
        assert_eq!([to_start(1_000, 31), to_start(1_000, 32), to_start(0, 0)], [true, false, false]);
    }

    #[test]
    fn picks_the_deepest_mount_of_the_device() {
        let table = "an odd line\n1 0 8:1 / / rw - ext4 /dev/sda1 rw\n\
                     2 1 8:2 / /var rw,noatime shared:1 - ext4 /dev/sda2 rw,nobarrier\n\
                     3 2 8:2 / /var/lib\\040x ro - xfs /dev/sda2 rw\n";
        let (point, options) = mount_of(table, "8:2", Path::new("/var/lib/y")).expect("found");
        assert_eq!((point.as_path(), options.as_str()), (Path::new("/var"), "rw,noatime,rw,nobarrier"));
        assert_eq!(judge("c", &point, &options).level, Level::Warning);
        let (point, options) = mount_of(table, "8:2", Path::new("/var/lib x/y")).expect("found");
        assert_eq!(judge("c", &point, &options).level, Level::Problem);
        assert_eq!(judge("c", &point, "rw,errors=remount-ro").level, Level::Ok);
        assert_eq!(mount_of(table, "8:9", Path::new("/var")), None);
    }

    #[test]
    fn tmpfs_is_a_warning() {
        if Path::new("/dev/shm").is_dir() {
            assert_eq!(kind(Path::new("/dev/shm")).level, Level::Warning);
        }
    }
}

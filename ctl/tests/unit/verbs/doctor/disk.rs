use std::path::Path;

use bankctl::internals::verbs::doctor::disk::{free_space, inodes, judge, kind, mount_of, room_to_start};
use raftbank_api::Level;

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
        std::fs::File::create(dir.path().join(name).join("db")).expect("created").set_len(mib << 20).expect("sized");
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
    assert!(found.level == Level::Problem && found.message.contains("inodes"), "{found:?}");
    assert!(found.remedy.is_some_and(|remedy| remedy.contains("df -i /d")));
    // btrfs reports no inode total.
    assert_eq!((inodes(Path::new("/d"), 1_000, 1), inodes(Path::new("/d"), 0, 0)), (None, None));
    let to_start =
        |total, free| bankctl::internals::verbs::doctor::disk::inodes_to_start(Path::new("/d"), total, free).is_some();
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

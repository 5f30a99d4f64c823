//! Lets a test see, and fail, the file operations of every thread under one directory.
//!
//! This test binary defines the libc functions that the standard library calls, and forwards them to the real ones. Syncs
//! are reported but never performed: no test can observe a real one, and [`crate::disk`] models their effect.
#![allow(unsafe_code)]

use rustix::io::Errno;
use std::{
    cell::Cell,
    ffi::{CStr, OsStr, c_char, c_void},
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, OnceLock, RwLock},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Op {
    Read,
    Write,
    Create,
    /// Of a file that exists.
    Open,
    Sync,
    /// Reported with the new name.
    Rename,
    Remove,
}

type Hook = Arc<Mutex<dyn FnMut(Op, &Path) -> Result<(), Errno> + Send>>;

static WATCHED: RwLock<Vec<(PathBuf, Hook)>> = RwLock::new(Vec::new());

thread_local! {
    /// A hook's own operations are not reported.
    static IS_IN_HOOK: Cell<bool> = const { Cell::new(false) };
}

/// The directory is watched until this is dropped.
pub struct Watch(PathBuf);

/// Calls `hook` before each operation under `dir`, with the relative path. Operations under `dir` are serialized.
pub fn watch(dir: &Path, hook: impl FnMut(Op, &Path) -> Result<(), Errno> + Send + 'static) -> Watch {
    assert_eq!(dir, dir.canonicalize().unwrap(), "descriptors are resolved to canonical paths");
    WATCHED.write().unwrap().push((dir.to_owned(), Arc::new(Mutex::new(hook))));
    Watch(dir.to_owned())
}

impl Drop for Watch {
    fn drop(&mut self) {
        WATCHED.write().unwrap().retain(|(dir, _)| *dir != self.0);
    }
}

unsafe extern "C" {
    fn __errno_location() -> *mut i32;
    fn dlsym(handle: *mut c_void, name: *const c_char) -> *mut c_void;
}

const RTLD_NEXT: *mut c_void = -1_isize as *mut c_void;
const O_CREAT: i32 = 0o100;

fn of_file(file: i32) -> Option<PathBuf> {
    std::fs::read_link(format!("/proc/self/fd/{file}")).ok()
}

fn of_name(name: *const c_char) -> Option<PathBuf> {
    // SAFETY: every caller passes on a path argument of libc.
    Some(OsStr::from_bytes(unsafe { CStr::from_ptr(name) }.to_bytes()).into())
}

/// Runs `real` unless a hook fails the operation.
fn intercept(op: Op, path: impl FnOnce() -> Option<PathBuf>, real: impl FnOnce() -> isize) -> isize {
    let real = || if op == Op::Sync { 0 } else { real() };
    if IS_IN_HOOK.get() || WATCHED.read().unwrap().is_empty() {
        return real();
    }
    let found = path().and_then(|path| {
        let watched = WATCHED.read().unwrap();
        watched.iter().find_map(|(dir, hook)| Some((path.strip_prefix(dir).ok()?.to_owned(), Arc::clone(hook))))
    });
    let Some((path, hook)) = found else { return real() };
    let mut hook = hook.lock().unwrap();
    IS_IN_HOOK.set(true);
    let verdict = hook(op, &path);
    IS_IN_HOOK.set(false);
    let result = verdict.map(|()| real());
    // SAFETY: this thread's own errno, which unlocking may overwrite.
    let errno = result.map_or_else(Errno::raw_os_error, |_| unsafe { *__errno_location() });
    drop(hook);
    // SAFETY: as above.
    unsafe { *__errno_location() = errno };
    result.unwrap_or(-1)
}

/// For `pwrite64`, which [`crate::late_failures`] defines.
pub fn intercept_write(file: i32, real: impl FnOnce() -> isize) -> isize {
    intercept(Op::Write, || of_file(file), real)
}

/// sled starts writeback with this. It guarantees no durability, so it is not reported as a sync.
#[unsafe(no_mangle)]
pub extern "C" fn sync_file_range(_file: i32, _offset: i64, _count: i64, _flags: u32) -> i32 {
    0
}

macro_rules! interpose {
    ($(($op:expr) $name:ident($($argument:ident: $type:ty),*) -> $result:ty, $path:expr;)*) => {$(
        /// # Safety
        /// As libc's function of this name.
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn $name($($argument: $type),*) -> $result {
            type Real = unsafe extern "C" fn($($type),*) -> $result;
            static REAL: OnceLock<Real> = OnceLock::new();
            let name = concat!(stringify!($name), "\0").as_ptr().cast();
            // SAFETY: libc's function has this signature.
            let real = REAL.get_or_init(|| unsafe { std::mem::transmute::<*mut c_void, Real>(dlsym(RTLD_NEXT, name)) });
            // SAFETY: the caller's arguments, unchanged.
            intercept($op, || $path, || unsafe { real($($argument),*) } as isize) as $result
        }
    )*};
}

interpose! {
    (Op::Read) read(file: i32, bytes: *mut u8, count: usize) -> isize, of_file(file);
    (Op::Read) pread64(file: i32, bytes: *mut u8, count: usize, offset: i64) -> isize, of_file(file);
    (Op::Write) write(file: i32, bytes: *const u8, count: usize) -> isize, of_file(file);
    (Op::Write) ftruncate64(file: i32, length: i64) -> i32, of_file(file);
    (Op::Write) copy_file_range(from: i32, at: *mut i64, to: i32, to_at: *mut i64, count: usize, flags: u32) -> isize, of_file(to);
    (if flags & O_CREAT == 0 { Op::Open } else { Op::Create }) open64(name: *const c_char, flags: i32, mode: u32) -> i32, of_name(name);
    (Op::Create) mkdir(name: *const c_char, mode: u32) -> i32, of_name(name);
    (Op::Create) linkat(at: i32, from: *const c_char, to_at: i32, to: *const c_char, flags: i32) -> i32, of_name(to);
    (Op::Sync) fsync(file: i32) -> i32, of_file(file);
    (Op::Sync) fdatasync(file: i32) -> i32, of_file(file);
    (Op::Rename) rename(from: *const c_char, to: *const c_char) -> i32, of_name(to);
    (Op::Remove) unlink(name: *const c_char) -> i32, of_name(name);
    (Op::Remove) unlinkat(dir: i32, name: *const c_char, flags: i32) -> i32, Some(of_file(dir).unwrap_or_default().join(of_name(name)?));
}

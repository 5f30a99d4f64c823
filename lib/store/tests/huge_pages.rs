//! The allocator of these tests. sled fills two buffers of 16 MiB whenever it is opened, and with ordinary pages the
//! page faults take half of the tests' time.
#![allow(unsafe_code)]

use std::alloc::{GlobalAlloc, Layout, System};
use std::ptr::null_mut;

/// Smaller allocations go to the system's allocator.
const MAPPED_BYTES_MIN: usize = 4 << 20;
/// The alignment that `mmap` guarantees.
const PAGE_BYTES: usize = 4096;

#[global_allocator]
static ALLOCATOR: HugePages = HugePages;

struct HugePages;

fn is_mapped(layout: Layout) -> bool {
    layout.size() >= MAPPED_BYTES_MIN && layout.align() <= PAGE_BYTES
}

/// Returns zeroed memory, or null.
fn map(bytes: usize) -> *mut u8 {
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS;
    // SAFETY: a new anonymous mapping overlaps no other memory.
    let start = unsafe { libc::mmap(null_mut(), bytes, libc::PROT_READ | libc::PROT_WRITE, flags, -1, 0) };
    if start == libc::MAP_FAILED {
        return null_mut();
    }
    // SAFETY: the advice does not change the contents. A kernel without huge pages rejects it, which only costs time.
    unsafe { libc::madvise(start, bytes, libc::MADV_HUGEPAGE) };
    start.cast()
}

// SAFETY: the layout alone selects the source of a block, so each block returns to the source that it came from.
unsafe impl GlobalAlloc for HugePages {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if is_mapped(layout) { map(layout.size()) } else { unsafe { System.alloc(layout) } }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        if is_mapped(layout) { map(layout.size()) } else { unsafe { System.alloc_zeroed(layout) } }
    }

    unsafe fn dealloc(&self, start: *mut u8, layout: Layout) {
        if is_mapped(layout) {
            unsafe { libc::munmap(start.cast(), layout.size()) };
        } else {
            unsafe { System.dealloc(start, layout) }
        }
    }
}

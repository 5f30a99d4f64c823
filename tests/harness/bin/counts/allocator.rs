//! The system allocator, with counters.
#![allow(
    unsafe_code,
    reason = "an allocator can only be replaced by implementing an unsafe trait; each call is passed on as it is"
)]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

thread_local! {
    /// This thread's calls and bytes. A constant without a destructor, so it is usable during thread teardown.
    static ALLOCATED: Cell<(u64, u64)> = const { Cell::new((0, 0)) };
}

/// Counts allocations, and ignores frees.
struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

/// This thread's allocations and bytes so far. A reallocation counts as one allocation of its growth.
pub fn so_far() -> (u64, u64) {
    ALLOCATED.get()
}

fn count(bytes: usize) {
    let (calls, all) = ALLOCATED.get();
    ALLOCATED.set((calls + 1, all.wrapping_add(bytes as u64)));
}

// SAFETY: every call is forwarded unchanged to the system allocator.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size());
        // SAFETY: the caller upholds the same contract.
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count(layout.size());
        // SAFETY: as in `alloc`.
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(size.saturating_sub(layout.size()));
        // SAFETY: as in `alloc`.
        unsafe { System.realloc(pointer, layout, size) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: as in `alloc`.
        unsafe { System.dealloc(pointer, layout) }
    }
}

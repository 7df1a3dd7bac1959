// SPDX-License-Identifier: Apache-2.0
//! The hash function of the engine that the crate compiles. `engine/xxhash.h` declares these calls.
//! As in C, `data` has `size` bytes, and a state is reset before its first use.

use std::mem::needs_drop;

use xxhash_rust::xxh3::{Xxh3Default, xxh3_64};

use crate::ffi;

// The engine reserves this memory for a state, and frees it without a call.
const _: () = assert!(size_of::<Xxh3Default>() <= 640 && align_of::<Xxh3Default>() <= 64);
const _: () = assert!(!needs_drop::<Xxh3Default>());

#[unsafe(no_mangle)]
unsafe extern "C" fn firn_xxh3(data: *const u8, size: usize) -> u64 {
    // SAFETY: Guaranteed by the caller.
    xxh3_64(unsafe { ffi::bytes(data, size) })
}

#[unsafe(no_mangle)]
unsafe extern "C" fn firn_xxh3_reset(state: *mut Xxh3Default) {
    // SAFETY: The state's memory is large enough, and aligned.
    unsafe { state.write(Xxh3Default::new()) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn firn_xxh3_update(state: *mut Xxh3Default, data: *const u8, size: usize) {
    // SAFETY: Guaranteed by the caller.
    unsafe { (*state).update(ffi::bytes(data, size)) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn firn_xxh3_digest(state: *const Xxh3Default) -> u64 {
    // SAFETY: Guaranteed by the caller.
    unsafe { (*state).digest() }
}

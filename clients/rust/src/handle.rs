// SPDX-License-Identifier: Apache-2.0
//! Ownership of the library's objects, and which of them may cross threads.

use std::fmt;
use std::marker::PhantomData;
use std::mem::ManuallyDrop;
use std::ptr::NonNull;
use std::sync::Arc;

use crate::callbacks::{self, Callbacks};
use crate::ffi::{self, Object};

/// Owns an object, which is freed before `'a` ends. No memory safety depends on that: the library
/// counts references, so a forgotten handle only leaks, and may keep the directory locked.
pub(crate) struct Handle<'a, T: Object> {
    raw: NonNull<T>,
    callbacks: Option<Arc<Callbacks>>,
    owner: PhantomData<&'a ()>,
}

impl<T: Object> Handle<'_, T> {
    /// # Safety
    ///
    /// `raw` is a new object that nothing else frees.
    #[inline]
    pub unsafe fn new(raw: *mut T) -> Self {
        let raw = NonNull::new(raw).expect("libfirn returned null");
        Self { raw, callbacks: None, owner: PhantomData }
    }

    /// Ends the borrow of the owner.
    #[inline]
    pub fn into_owned(self) -> Handle<'static, T> {
        let mut old = ManuallyDrop::new(self);
        Handle { raw: old.raw, callbacks: old.callbacks.take(), owner: PhantomData }
    }

    /// Keeps the callbacks alive until the object is freed.
    pub fn keeping(mut self, callbacks: Option<Arc<Callbacks>>) -> Self {
        self.callbacks = callbacks;
        self
    }

    pub fn callbacks(&self) -> Option<&Arc<Callbacks>> {
        self.callbacks.as_ref()
    }

    /// Returns the live object. Panics in a callback, which keeps callbacks out of the library.
    #[inline]
    pub fn raw(&self) -> *mut T {
        callbacks::assert_outside();
        self.raw.as_ptr()
    }
}

impl<T: Object> Drop for Handle<'_, T> {
    #[inline]
    fn drop(&mut self) {
        struct Orphan<T>(*mut T, ManuallyDrop<Option<Arc<Callbacks>>>);
        // SAFETY: Any thread may free an object that is no longer used. The iterator of a
        // transaction shares nothing with it but atomically counted references.
        unsafe impl<T> Send for Orphan<T> {}

        let orphan = Orphan(self.raw.as_ptr(), ManuallyDrop::new(self.callbacks.take()));
        callbacks::run_outside(move || {
            let orphan = orphan;
            // SAFETY: The handle owned the object, and is gone.
            unsafe { T::FREE(orphan.0) };
            drop(ManuallyDrop::into_inner(orphan.1));
        });
    }
}

impl<T: Object> fmt::Debug for Handle<'_, T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.raw.fmt(formatter)
    }
}

// SAFETY: No object is tied to a thread. The iterator of a transaction may move while another thread
// uses the transaction. They share only the read set, which has a mutex (src/db/read/read_set.h),
// and the memtable of the transaction's writes, which allows readers beside one writer
// (src/memtable/memtable.h).
unsafe impl<T: Object> Send for Handle<'_, T> {}

// SAFETY: The functions that take a const batch only read it, and the others need `&mut Batch`.
unsafe impl Sync for Handle<'_, ffi::firn_batch> {}
// SAFETY: All functions of a database are thread-safe, except for freeing it.
unsafe impl Sync for Handle<'_, ffi::firn_database> {}
// SAFETY: Resources are thread-safe.
unsafe impl Sync for Handle<'_, ffi::firn_resources> {}
// SAFETY: A store is thread-safe (firn/object_store.h).
unsafe impl Sync for Handle<'_, ffi::firn_store> {}
// SAFETY: A snapshot is immutable.
unsafe impl Sync for Handle<'_, ffi::firn_snapshot> {}
// SAFETY: Write options are set only before they are shared.
unsafe impl Sync for Handle<'_, ffi::firn_write_options> {}

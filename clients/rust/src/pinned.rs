// SPDX-License-Identifier: Apache-2.0
use std::fmt;
use std::ops::Deref;

use crate::ffi;
use crate::handle::Handle;

/// A value that is read without a copy, and dereferences to its bytes. It keeps a block or a
/// memtable in memory, so drop it promptly.
pub struct Pinned<'a> {
    bytes: *const [u8],
    _handle: Handle<'a, ffi::firn_value>,
}

// SAFETY: The bytes are immutable and belong to the handle, which is Send.
unsafe impl Send for Pinned<'_> {}
// SAFETY: The bytes are immutable.
unsafe impl Sync for Pinned<'_> {}

impl Pinned<'_> {
    /// Returns it without the borrow or a copy, so that a task or a struct can [own](crate#ownership) it.
    pub fn into_owned(self) -> Pinned<'static> {
        Pinned { bytes: self.bytes, _handle: self._handle.into_owned() }
    }

    /// # Safety
    ///
    /// `raw` is null, or a new value that nothing else frees.
    #[inline]
    pub(crate) unsafe fn new(raw: *mut ffi::firn_value) -> Option<Self> {
        // SAFETY: Guaranteed by the caller.
        (!raw.is_null()).then(|| unsafe {
            let bytes = ffi::bytes(ffi::firn_value_data(raw), ffi::firn_value_size(raw));
            Self { bytes, _handle: Handle::new(raw) }
        })
    }
}

impl Deref for Pinned<'_> {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        // SAFETY: The bytes stay unchanged until the handle is dropped.
        unsafe { &*self.bytes }
    }
}

impl AsRef<[u8]> for Pinned<'_> {
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl fmt::Debug for Pinned<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "b\"{}\"", self.escape_ascii())
    }
}

/// Copies and frees a value.
///
/// # Safety
///
/// `raw` is null, or a new value that nothing else frees.
#[inline]
pub(crate) unsafe fn take_value(raw: *mut ffi::firn_value) -> Option<Vec<u8>> {
    // SAFETY: Guaranteed by the caller.
    unsafe { Pinned::new(raw) }.map(|value| value.to_vec())
}

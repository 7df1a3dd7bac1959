// SPDX-License-Identifier: Apache-2.0
use std::path::Path;
use std::{fmt, ptr};

use crate::database::c_path;
use crate::error::{Error, Result, check};
use crate::pinned::take_value;
use crate::{Archive, callbacks, ffi};

/// The 32 random bytes that open an [encrypted](Archive::encrypted) archive.
#[derive(Clone)]
pub struct ArchiveKey([u8; 32]);

impl ArchiveKey {
    /// Reads a key in hexadecimal, in Base64 or as raw bytes. `openssl rand -hex 32` creates one.
    pub fn read(path: impl AsRef<Path>) -> Result<Self> {
        callbacks::assert_outside();
        let (path, mut key) = (c_path(path)?, ptr::null_mut());
        // SAFETY: The path is a C string, and the value is new.
        let key = unsafe {
            check(ffi::firn_read_archive_key(path.as_ptr(), &mut key))?;
            take_value(key).unwrap_or_default()
        };
        key.try_into().map(Self).map_err(|_| Error::invalid_argument("a key has 32 bytes"))
    }
}

impl From<[u8; 32]> for ArchiveKey {
    fn from(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }
}

impl fmt::Debug for ArchiveKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("ArchiveKey(..)")
    }
}

/// Whether the old key still opens the archive after [`Archive::rotate_key`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OldKey {
    /// Only the new key opens it.
    Revoke,
    /// Both open it, such as until all readers have the new one.
    Keep,
}

/// These need the feature `s3`.
impl Archive {
    /// Returns the archive whose objects are encrypted in this one's store. Its calls fail with
    /// [`InvalidArgument`](crate::ErrorKind::InvalidArgument) if it has another key, or is not
    /// encrypted.
    pub fn encrypted(&self, key: &ArchiveKey) -> Result<Self> {
        let (store, key) = (self.raw(), &key.0);
        // SAFETY: The store is live, the key is a slice, and on success the result is new.
        unsafe {
            Self::open_by(|new| ffi::firn_open_encrypted_store(store, key.as_ptr(), key.len(), new))
        }
    }

    /// Lets `new` open the archive, and uploads no data. Call it on the same handle as
    /// [`encrypted`](Self::encrypted), not on its result. It is safe beside a writer.
    pub fn rotate_key(&self, old: &ArchiveKey, new: &ArchiveKey, old_key: OldKey) -> Result<()> {
        let (store, old, new, keep) =
            (self.raw(), &old.0, &new.0, (old_key == OldKey::Keep).into());
        // SAFETY: The store is live, and both keys are slices.
        unsafe {
            check(ffi::firn_rotate_archive_key(
                store,
                old.as_ptr(),
                old.len(),
                new.as_ptr(),
                new.len(),
                keep,
            ))
        }
    }
}

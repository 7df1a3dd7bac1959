// SPDX-License-Identifier: Apache-2.0
use std::ptr;
use std::time::SystemTime;

use crate::error::{Error, ErrorKind, Result, check};
use crate::handle::Handle;
use crate::{Keyspace, ffi, time};

/// Writes ascending keys directly into tables, without the log, the memtable or a compaction.
/// [`finish`](Self::finish) makes them visible atomically. Dropping the load discards them.
///
/// `finish` takes the slower, normal write path if changes are retained, or if a snapshot or
/// transaction that is newer than the load is still open.
///
/// ```
/// # let db = firn::Database::in_memory()?;
/// let mut load = db.bulk_load()?;
/// for number in 0..1000_u32 {
///     load.put(number.to_be_bytes(), "value")?;
/// }
/// load.finish()?;
/// assert_eq!(db.count(..)?, 1000);
/// # Ok::<(), firn::Error>(())
/// ```
#[derive(Debug)]
#[must_use = "a bulk load writes nothing until it is finished"]
pub struct BulkLoad<'a> {
    handle: Handle<'a, ffi::firn_bulk_load>,
    keyspace: &'a Keyspace,
    failure: Option<Error>, // After a failed write of a table, keys are missing.
}

impl<'a> BulkLoad<'a> {
    pub(crate) fn new(keyspace: &'a Keyspace) -> Result<Self> {
        let mut load = ptr::null_mut();
        // SAFETY: The database is live, and on success the load is new.
        unsafe {
            check(ffi::firn_begin_bulk_load(keyspace.raw(), &mut load))?;
            Ok(Self { handle: Handle::new(load), keyspace, failure: None })
        }
    }

    /// Adds a key, which must be greater than the previous one. A time to live from the
    /// keyspace's handle starts at this call. After any error other than
    /// [`InvalidArgument`](ErrorKind::InvalidArgument), all later calls return that error.
    pub fn put(&mut self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> Result<()> {
        let (key, value) = (key.as_ref(), value.as_ref());
        let expire_after = self.keyspace.settings().expire_after;
        // SAFETY: The load is live and borrowed exclusively, and both strings are slices.
        self.call(|raw| unsafe {
            let (data, size) = (value.as_ptr(), value.len());
            let (key, key_size) = (key.as_ptr(), key.len());
            check(match expire_after {
                Some(after) => {
                    ffi::firn_bulk_load_put_with_expiry(raw, key, key_size, data, size, after)
                }
                None => ffi::firn_bulk_load_put(raw, key, key_size, data, size),
            })
        })
    }

    /// Like [`put`](Self::put), for a value that becomes invisible at `expires`.
    pub fn put_until(
        &mut self,
        key: impl AsRef<[u8]>,
        value: impl AsRef<[u8]>,
        expires: SystemTime,
    ) -> Result<()> {
        let (key, value, expires) = (key.as_ref(), value.as_ref(), time::to_expiry(expires));
        // SAFETY: The load is live and borrowed exclusively, and both strings are slices.
        self.call(|raw| unsafe {
            let (data, size) = (value.as_ptr(), value.len());
            check(ffi::firn_bulk_load_put_until(raw, key.as_ptr(), key.len(), data, size, expires))
        })
    }

    /// Commits the load, which replaces existing values. With a WAL, they are synced before they
    /// become visible, whatever the durability is.
    pub fn finish(mut self) -> Result<()> {
        // SAFETY: The load is live, and this is its last call.
        self.call(|raw| unsafe { check(ffi::firn_bulk_load_finish(raw)) })
    }

    fn call(&mut self, call: impl FnOnce(*mut ffi::firn_bulk_load) -> Result<()>) -> Result<()> {
        self.failure.clone().map_or(Ok(()), Err)?;
        let result = call(self.handle.raw());
        self.failure = result.clone().err().filter(|e| e.kind() != ErrorKind::InvalidArgument);
        result
    }
}

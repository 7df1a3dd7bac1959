// SPDX-License-Identifier: Apache-2.0
use std::marker::PhantomData;
use std::sync::Arc;

use crate::error::check;
use crate::handle::Handle;
use crate::{Cursor, Iter, KeyRange, Keyspace, Pinned, Result, ffi};

/// The state of a database at one moment. While it exists, compactions keep the old versions that
/// it sees. It is cheap to clone.
///
/// ```
/// # let db = firn::Database::in_memory()?;
/// let stock = db.keyspace("stock")?;
/// db.put("price", "10")?;
/// let snapshot = db.snapshot();
/// db.put("price", "12")?;
/// stock.put("skis", "3")?;
/// assert_eq!(snapshot.get("price")?.unwrap(), b"10");
/// assert_eq!(snapshot.in_keyspace(&stock).get("skis")?, None);
/// # Ok::<(), firn::Error>(())
/// ```
#[derive(Clone, Debug)]
#[must_use]
pub struct Snapshot<'a> {
    handle: Arc<Handle<'static, ffi::firn_snapshot>>,
    keyspace: Keyspace,
    lifetime: PhantomData<&'a Keyspace>,
}

impl<'a> Snapshot<'a> {
    pub(crate) fn new(keyspace: Keyspace) -> Self {
        // SAFETY: The database is live, and the snapshot is new.
        let handle = unsafe { Handle::new(ffi::firn_take_snapshot(keyspace.raw())) };
        Self { handle: Arc::new(handle), keyspace, lifetime: PhantomData }
    }

    /// Returns it without the borrow, so that a task or a struct can [own](crate#ownership) it.
    pub fn into_owned(self) -> Snapshot<'static> {
        Snapshot { handle: self.handle, keyspace: self.keyspace, lifetime: PhantomData }
    }

    /// Returns the same moment in another keyspace. If that belongs to another database, reads fail
    /// with [`InvalidArgument`](crate::ErrorKind::InvalidArgument).
    pub fn in_keyspace(&self, keyspace: &Keyspace) -> Self {
        Self { handle: self.handle.clone(), keyspace: keyspace.clone(), lifetime: PhantomData }
    }

    /// Fails if a cluster did not open the snapshot. Its reads then fail too.
    pub fn status(&self) -> Result<()> {
        // SAFETY: The snapshot is live, and the error is new.
        unsafe { check(ffi::firn_snapshot_status(self.handle.raw())) }
    }

    /// Returns the number of the last write that it sees, or 0 if its [status](Self::status) is an
    /// error.
    pub fn sequence(&self) -> u64 {
        // SAFETY: The snapshot is live.
        unsafe { ffi::firn_snapshot_sequence(self.handle.raw()) }
    }

    /// See [`Keyspace::get`].
    pub fn get(&self, key: impl AsRef<[u8]>) -> Result<Option<Vec<u8>>> {
        Ok(self.get_pinned(key)?.map(|value| value.to_vec()))
    }

    /// See [`Keyspace::get_pinned`].
    pub fn get_pinned(&self, key: impl AsRef<[u8]>) -> Result<Option<Pinned<'a>>> {
        self.keyspace.get_at(Some(&self.handle), key.as_ref())
    }

    /// See [`Keyspace::multi_get`].
    pub fn multi_get(
        &self,
        keys: impl IntoIterator<Item: AsRef<[u8]>>,
    ) -> Result<Vec<Option<Vec<u8>>>> {
        self.keyspace.multi_get_at(Some(&self.handle), keys)
    }

    /// See [`Keyspace::contains_key`].
    pub fn contains_key(&self, key: impl AsRef<[u8]>) -> Result<bool> {
        self.keyspace.contains_key_at(Some(&self.handle), key.as_ref())
    }

    /// See [`Keyspace::count`].
    pub fn count(&self, range: impl KeyRange) -> Result<u64> {
        self.keyspace.count_at(Some(&self.handle), range)
    }

    /// See [`Keyspace::range`]. The iterator may outlive the snapshot.
    pub fn range(&self, range: impl KeyRange) -> Iter<'a> {
        Iter::new(self.cursor(range))
    }

    /// See [`Keyspace::cursor`]. The cursor may outlive the snapshot.
    pub fn cursor(&self, range: impl KeyRange) -> Cursor<'a> {
        self.keyspace.cursor_at(Some(&self.handle), range)
    }
}

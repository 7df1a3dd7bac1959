// SPDX-License-Identifier: Apache-2.0
use std::ops::Deref;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::{mem, ptr};

use crate::error::{Result, check};
use crate::handle::Handle;
use crate::pinned::take_value;
use crate::range::with_bounds;
use crate::write_settings::{CommitSettings, WriteKind};
use crate::{Cursor, Iter, KeyRange, Keyspace, ffi};

/// An optimistic, serializable transaction. It sees the database as of its start, plus its own
/// writes, and takes no locks. It commits if nothing that it read has changed, including absent
/// keys and scanned ranges. Dropping it discards its writes.
///
/// It holds a snapshot, so keep it short. [`Keyspace::transact`] commits and retries for you.
///
/// ```
/// # let db = firn::Database::in_memory()?;
/// let transaction = db.begin();
/// assert_eq!(transaction.get("seat:7")?, None);
/// transaction.put("seat:7", "Alice");
/// db.put("seat:7", "Bob")?;
/// assert_eq!(transaction.commit().unwrap_err().kind(), firn::ErrorKind::Conflict);
/// # Ok::<(), firn::Error>(())
/// ```
#[derive(Debug)]
#[must_use = "a transaction writes nothing until it is committed"]
pub struct Transaction<'a> {
    view: TransactionView<'a>,
    handle: Handle<'a, ffi::firn_transaction>,
}

// SAFETY: A transaction is not tied to a thread. All views and cursors that share its state borrow
// it, and are not Send.
unsafe impl Send for Transaction<'_> {}

impl<'a> Transaction<'a> {
    pub(crate) fn new(home: &'a Keyspace) -> Self {
        // SAFETY: The database is live, and the transaction is new.
        unsafe { Self::from_raw(home, ffi::firn_begin(home.raw())) }
    }

    /// # Safety
    ///
    /// `raw` is a transaction that began on `home`. Nothing else uses it while the result lives, or
    /// frees it if the result is dropped.
    pub(crate) unsafe fn from_raw(home: &'a Keyspace, raw: *mut ffi::firn_transaction) -> Self {
        // SAFETY: Guaranteed by the caller.
        let handle = unsafe { Handle::new(raw) };
        let commit = MaybeOwned::Owned(Mutex::new(CommitSettings::new(home.settings())));
        Self { view: TransactionView { raw: handle.raw(), home, keyspace: home, commit }, handle }
    }

    /// Ends the use of a transaction that the library has lent, without freeing it.
    pub(crate) fn release(self) {
        mem::forget(self.handle);
    }

    pub(crate) fn commit_settings(&self) -> CommitSettings {
        *self.view.lock()
    }

    /// Reads and writes another keyspace in this transaction. If that belongs to another database,
    /// the transaction fails with [`InvalidArgument`](crate::ErrorKind::InvalidArgument).
    ///
    /// The writes have the [options](Keyspace::with) of that handle. All handles that write values
    /// in one transaction must have the same `expire_after`, or the commit fails likewise.
    /// [`KeyspaceOptions::expire_after`](crate::KeyspaceOptions::expire_after) has no such limit.
    pub fn in_keyspace<'b>(&'b self, keyspace: &'b Keyspace) -> TransactionView<'b> {
        TransactionView { keyspace, commit: MaybeOwned::Borrowed(&self.view.commit), ..self.view }
    }

    /// Applies the writes atomically, with the strongest durability of the handle that began the
    /// transaction and those that wrote in it. After a
    /// [`Conflict`](crate::ErrorKind::Conflict), nothing is written.
    pub fn commit(self) -> Result<()> {
        let writer = self.view.home.with_settings(self.view.lock().get()?);
        // SAFETY: The handles are live, and this is the transaction's last call.
        unsafe { check(ffi::firn_transaction_commit(self.handle.raw(), writer.options())) }
    }
}

impl<'a> Deref for Transaction<'a> {
    type Target = TransactionView<'a>;

    fn deref(&self) -> &TransactionView<'a> {
        &self.view
    }
}

/// The reads and writes of a [`Transaction`] in one keyspace. An invalid write fails the commit.
#[derive(Debug)]
pub struct TransactionView<'a> {
    // A view is part of its transaction or borrows it. The pointer makes it neither Send nor Sync.
    raw: *mut ffi::firn_transaction,
    home: &'a Keyspace, // Selected between calls.
    keyspace: &'a Keyspace,
    commit: MaybeOwned<'a, Mutex<CommitSettings>>,
}

/// Owned by the view inside a transaction, and borrowed by the others.
#[derive(Debug)]
enum MaybeOwned<'a, T> {
    Owned(T),
    Borrowed(&'a T),
}

impl<T> Deref for MaybeOwned<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        match self {
            Self::Owned(value) => value,
            Self::Borrowed(value) => value,
        }
    }
}

type WriteBytes =
    unsafe extern "C" fn(*mut ffi::firn_transaction, *const u8, usize, *const u8, usize);

impl TransactionView<'_> {
    /// See [`Keyspace::get`].
    pub fn get(&self, key: impl AsRef<[u8]>) -> Result<Option<Vec<u8>>> {
        let (key, mut value) = (key.as_ref(), ptr::null_mut());
        // SAFETY: See `select`. The key is a slice, and the value is new or null.
        self.select(|raw| unsafe {
            check(ffi::firn_transaction_get(raw, key.as_ptr(), key.len(), &mut value))?;
            Ok(take_value(value))
        })
    }

    /// See [`Keyspace::contains_key`].
    pub fn contains_key(&self, key: impl AsRef<[u8]>) -> Result<bool> {
        let (key, mut found) = (key.as_ref(), 0);
        // SAFETY: See `select`. The key is a slice, and the result is live.
        self.select(|raw| unsafe {
            check(ffi::firn_transaction_contains(raw, key.as_ptr(), key.len(), &mut found))
        })?;
        Ok(found != 0)
    }

    /// See [`Keyspace::count`].
    pub fn count(&self, range: impl KeyRange) -> Result<u64> {
        let mut count = 0;
        with_bounds(range, |lower, lower_size, upper, upper_size| {
            // SAFETY: See `select`. The bounds and the result are live.
            self.select(|raw| unsafe {
                check(ffi::firn_transaction_count(
                    raw, lower, lower_size, upper, upper_size, &mut count,
                ))
            })
        })?;
        Ok(count)
    }

    /// See [`Keyspace::range`]. The iterator sees the writes before its creation, and conflicts only
    /// with writes to the part of the range that it has visited.
    pub fn range(&self, range: impl KeyRange) -> Iter<'_, Self> {
        Iter::new(self.cursor(range))
    }

    /// Like [`range`](Self::range), without copies.
    pub fn cursor(&self, range: impl KeyRange) -> Cursor<'_, Self> {
        with_bounds(range, |lower, lower_size, upper, upper_size| {
            // SAFETY: See `select`. The new iterator copies the bounds, and borrows this view.
            self.select(|raw| unsafe {
                Cursor::new(ffi::firn_transaction_iterator(
                    raw, lower, lower_size, upper, upper_size,
                ))
            })
        })
    }

    /// See [`Keyspace::put`].
    pub fn put(&self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) {
        self.write_bytes(ffi::firn_transaction_put, key.as_ref(), value.as_ref());
    }

    /// See [`Keyspace::delete`].
    pub fn delete(&self, key: impl AsRef<[u8]>) {
        let key = key.as_ref();
        // SAFETY: See `select`. The key is a slice.
        self.write(WriteKind::Delete, |raw| unsafe {
            ffi::firn_transaction_delete(raw, key.as_ptr(), key.len())
        });
    }

    /// See [`Keyspace::delete_range`].
    pub fn delete_range(&self, range: impl KeyRange) {
        with_bounds(range, |lower, lower_size, upper, upper_size| {
            // SAFETY: See `select`. The bounds are live.
            self.write(WriteKind::Delete, |raw| unsafe {
                ffi::firn_transaction_delete_range(raw, lower, lower_size, upper, upper_size);
            });
        });
    }

    /// See [`Keyspace::merge`].
    pub fn merge(&self, key: impl AsRef<[u8]>, operand: impl AsRef<[u8]>) {
        self.write_bytes(ffi::firn_transaction_merge, key.as_ref(), operand.as_ref());
    }

    /// See [`Keyspace::add`].
    pub fn add(&self, key: impl AsRef<[u8]>, number: i64) {
        let key = key.as_ref();
        // SAFETY: See `select`. The key is a slice.
        self.write(WriteKind::Value, |raw| unsafe {
            ffi::firn_transaction_add(raw, key.as_ptr(), key.len(), number);
        });
    }

    /// See [`Keyspace::append`].
    pub fn append(&self, key: impl AsRef<[u8]>, bytes: impl AsRef<[u8]>) {
        self.write_bytes(ffi::firn_transaction_append, key.as_ref(), bytes.as_ref());
    }

    fn write_bytes(&self, write: WriteBytes, key: &[u8], bytes: &[u8]) {
        // SAFETY: See `select`. Both strings are slices.
        self.write(WriteKind::Value, |raw| unsafe {
            write(raw, key.as_ptr(), key.len(), bytes.as_ptr(), bytes.len());
        });
    }

    fn write(&self, kind: WriteKind, call: impl FnOnce(*mut ffi::firn_transaction)) {
        self.select(call);
        self.lock().note(kind, self.keyspace.settings());
    }

    fn lock(&self) -> MutexGuard<'_, CommitSettings> {
        self.commit.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Passes the transaction to `call`, with this view's keyspace selected. The transaction is live
    /// and in no other call: only this thread has it, and `raw` panics in a callback.
    fn select<T>(&self, call: impl FnOnce(*mut ffi::firn_transaction) -> T) -> T {
        let (home, keyspace) = (self.home.raw(), self.keyspace.raw());
        if keyspace == home {
            return call(self.raw);
        }
        // SAFETY: As above, and both keyspaces are live.
        unsafe {
            ffi::firn_transaction_for(self.raw, keyspace);
            let result = call(self.raw);
            ffi::firn_transaction_for(self.raw, home);
            result
        }
    }
}

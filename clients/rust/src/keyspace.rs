// SPDX-License-Identifier: Apache-2.0
use std::borrow::Cow;
use std::ptr;
use std::sync::Arc;

use crate::error::{Error, Result, check};
use crate::handle::Handle;
use crate::pinned::take_value;
use crate::range::with_bounds;
use crate::transact::transact;
use crate::write_settings::WriteSettings;
use crate::{
    Batch, ChangeOptions, Changes, Cursor, Estimate, Iter, KeyRange, Pinned, Snapshot, Transaction,
    WriteOptions, ffi,
};

/// An isolated set of keys, like a column family. A [`Database`](crate::Database) dereferences to
/// its default keyspace, and can have thousands more. Batches, snapshots and transactions span them.
///
/// The handle is cheap to clone, and does not keep the database open. Calls fail with
/// [`Closed`](crate::ErrorKind::Closed) once the database is closed, and with
/// [`NotFound`](crate::ErrorKind::NotFound) once the keyspace is dropped.
///
/// ```
/// # let db = firn::Database::in_memory()?;
/// let users = db.keyspace("users")?;
/// users.put("1", "Alice")?;
/// assert_eq!(users.get("1")?.unwrap(), b"Alice");
/// assert_eq!(db.get("1")?, None);
/// # Ok::<(), firn::Error>(())
/// ```
#[derive(Clone, Debug)]
pub struct Keyspace {
    pub(crate) handle: Arc<Handle<'static, ffi::firn_database>>,
    write_options: Option<Arc<(WriteSettings, Handle<'static, ffi::firn_write_options>)>>,
}

/// The snapshot to read at, or `None` for the latest state.
pub(crate) type At<'a> = Option<&'a Handle<'a, ffi::firn_snapshot>>;

type WriteBytes = unsafe extern "C" fn(
    *mut ffi::firn_database,
    *const u8,
    usize,
    *const u8,
    usize,
    *const ffi::firn_write_options,
) -> *mut ffi::firn_error;

impl Keyspace {
    /// Returns a copy of the value, or `None` if the key has none.
    pub fn get(&self, key: impl AsRef<[u8]>) -> Result<Option<Vec<u8>>> {
        Ok(self.get_pinned(key)?.map(|value| value.to_vec()))
    }

    /// Like [`get`](Self::get), without the copy.
    pub fn get_pinned(&self, key: impl AsRef<[u8]>) -> Result<Option<Pinned<'_>>> {
        self.get_at(None, key.as_ref())
    }

    /// Reads all keys from one state, and returns the values in the same order. Disk reads overlap,
    /// so keys that are not cached take a fraction of the time of separate reads.
    ///
    /// ```
    /// # let db = firn::Database::in_memory()?;
    /// db.put("b", "2")?;
    /// assert_eq!(db.multi_get(["a", "b"])?, [None, Some(b"2".to_vec())]);
    /// # Ok::<(), firn::Error>(())
    /// ```
    pub fn multi_get(
        &self,
        keys: impl IntoIterator<Item: AsRef<[u8]>>,
    ) -> Result<Vec<Option<Vec<u8>>>> {
        self.multi_get_at(None, keys)
    }

    /// Returns whether the key has a value, without reading that.
    pub fn contains_key(&self, key: impl AsRef<[u8]>) -> Result<bool> {
        self.contains_key_at(None, key.as_ref())
    }

    /// Counts the keys in a range with a scan that reads no values.
    /// [`estimate`](Self::estimate) is faster.
    pub fn count(&self, range: impl KeyRange) -> Result<u64> {
        self.count_at(None, range)
    }

    /// Iterates over the keys and values in a range, or with [`Iter::keys`] only over its keys.
    ///
    /// On a cluster, `range` and [`cursor`](Self::cursor) fix their state by reading the first page
    /// of the range. Starting anywhere else, as `rev` and `last` do, takes a second round trip. In
    /// a snapshot or a transaction, they read nothing before their first move.
    pub fn range(&self, range: impl KeyRange) -> Iter<'_> {
        Iter::new(self.cursor(range))
    }

    /// Returns a cursor over a range, which can seek and copies nothing.
    pub fn cursor(&self, range: impl KeyRange) -> Cursor<'_> {
        self.cursor_at(None, range)
    }

    /// Takes a snapshot of the whole database, which reads from this keyspace.
    pub fn snapshot(&self) -> Snapshot<'_> {
        Snapshot::new(self.clone())
    }

    /// Streams the writes to this keyspace or to a prefix of it, and may wait for new ones. Without
    /// a prefix, the default keyspace streams all keyspaces, like
    /// [`Database::changes_since`](crate::Database::changes_since).
    ///
    /// ```
    /// use firn::{ChangeOptions, Database, Options};
    /// use std::time::Duration;
    ///
    /// let options = Options::new().in_memory(true).change_retention(Duration::from_hours(1));
    /// let db = Database::open_with("shop", &options)?;
    /// let orders = db.keyspace("orders")?;
    /// let european = ChangeOptions::new().prefix("eu/").wait(Duration::from_mins(1));
    /// let mut changes = orders.changes_since_with(0, &european)?;
    /// orders.put("us/1", "skis")?;
    /// orders.put("eu/1", "boots")?;
    /// assert_eq!(changes.next().unwrap()?.key, b"eu/1");
    /// let resume_at = changes.sequence();
    /// # Ok::<(), firn::Error>(())
    /// ```
    pub fn changes_since_with(
        &self,
        sequence: u64,
        options: &ChangeOptions,
    ) -> Result<Changes<'_>> {
        Changes::with_options(self, sequence, options)
    }

    /// Returns a handle whose writes use these options. They also apply where a
    /// [batch](Batch::in_keyspace), a [transaction](Transaction::in_keyspace) or a bulk load names
    /// the handle. A batch or a transaction gets the strongest durability of its handles, and a
    /// handle that sets none has the database's default.
    ///
    /// They replace this handle's options, but [`Disk`](crate::Durability::Disk) stays unless they
    /// set a durability. To keep the others too, use [`and_with`](Self::and_with).
    ///
    /// ```
    /// use firn::{Durability, WriteOptions};
    /// use std::time::Duration;
    ///
    /// # let db = firn::Database::in_memory()?;
    /// let holds = db.with(WriteOptions::new().expire_after(Duration::from_mins(15)));
    /// holds.put("seat:7", "Alice")?; // Is synced, and expires.
    /// let cache = holds.and_with(WriteOptions::new().durability(Durability::Process));
    /// cache.put("page:1", "<html>")?; // Expires too, and does not wait for the disk.
    /// # Ok::<(), firn::Error>(())
    /// ```
    #[must_use]
    pub fn with(&self, options: WriteOptions) -> Keyspace {
        let durability = self.settings().durability.filter(|_| self.settings().requires_sync());
        let kept = WriteSettings { durability, ..WriteSettings::default() };
        self.with_settings(options.to_settings().or(kept)).into_owned()
    }

    /// Like [`with`](Self::with), and keeps each option of this handle that these do not set.
    #[must_use]
    pub fn and_with(&self, options: WriteOptions) -> Keyspace {
        self.with_settings(options.to_settings().or(self.settings())).into_owned()
    }

    /// Sets the value of a key. Like every write, it waits for the disk [by
    /// default](crate::Options::durability), and may stall while compactions are behind. Write many
    /// keys with a [`Batch`], which waits once.
    pub fn put(&self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> Result<()> {
        self.write_bytes(ffi::firn_put, key.as_ref(), value.as_ref())
    }

    /// Deletes a key, whether or not it exists.
    pub fn delete(&self, key: impl AsRef<[u8]>) -> Result<()> {
        let key = key.as_ref();
        // SAFETY: The handles are live, and the key is a slice.
        unsafe { check(ffi::firn_delete(self.raw(), key.as_ptr(), key.len(), self.options())) }
    }

    /// Deletes all keys in a range with one write, regardless of their number.
    pub fn delete_range(&self, range: impl KeyRange) -> Result<()> {
        // SAFETY: The handles and the bounds are live.
        with_bounds(range, |lower, lower_size, upper, upper_size| unsafe {
            let (raw, options) = (self.raw(), self.options());
            check(ffi::firn_delete_range(raw, lower, lower_size, upper, upper_size, options))
        })
    }

    /// Writes an operand for the [merge operator](crate::Options::merge_operator), without reading
    /// the value.
    pub fn merge(&self, key: impl AsRef<[u8]>, operand: impl AsRef<[u8]>) -> Result<()> {
        self.write_bytes(ffi::firn_merge, key.as_ref(), operand.as_ref())
    }

    /// Adds to an `i64` that is stored as decimal text. A missing value counts as 0. If the value
    /// is anything else, or if the sum would overflow, the call changes nothing and fails with
    /// [`InvalidArgument`](crate::ErrorKind::InvalidArgument). So does a batch or a transaction
    /// with such an add. Concurrent adds never conflict.
    ///
    /// ```
    /// # let db = firn::Database::in_memory()?;
    /// db.add("visits", 40)?;
    /// db.add("visits", 2)?;
    /// assert_eq!(db.get("visits")?.unwrap(), b"42");
    /// # Ok::<(), firn::Error>(())
    /// ```
    pub fn add(&self, key: impl AsRef<[u8]>, number: i64) -> Result<()> {
        let key = key.as_ref();
        // SAFETY: The handles are live, and the key is a slice.
        unsafe { check(ffi::firn_add(self.raw(), key.as_ptr(), key.len(), number, self.options())) }
    }

    /// Adds like [`add`](Self::add), and returns the sum. No other write to the key comes in
    /// between. A cluster fails with [`Unsupported`](crate::ErrorKind::Unsupported) while it has a
    /// member of release 0.6.0.
    ///
    /// ```
    /// # let db = firn::Database::in_memory()?;
    /// assert_eq!(db.increment("orders", 1)?, 1);
    /// assert_eq!(db.increment("orders", 10)?, 11);
    /// # Ok::<(), firn::Error>(())
    /// ```
    pub fn increment(&self, key: impl AsRef<[u8]>, number: i64) -> Result<i64> {
        let (key, raw, options, mut sum) = (key.as_ref(), self.raw(), self.options(), 0);
        // SAFETY: The handles and the result are live, and the key is a slice.
        unsafe {
            check(ffi::firn_increment(raw, key.as_ptr(), key.len(), number, options, &mut sum))
        }?;
        Ok(sum)
    }

    /// Adds bytes to the end of a value, without reading it.
    pub fn append(&self, key: impl AsRef<[u8]>, bytes: impl AsRef<[u8]>) -> Result<()> {
        self.write_bytes(ffi::firn_append, key.as_ref(), bytes.as_ref())
    }

    /// Applies a batch atomically. Its operations go to this keyspace unless they name another.
    pub fn write(&self, batch: &Batch<'_>) -> Result<()> {
        let writer = self.with_settings(batch.commit_settings(self.settings()));
        // SAFETY: The handles are live, and the batch cannot change while it is borrowed.
        unsafe { check(ffi::firn_write(self.raw(), batch.raw(), writer.options())) }
    }

    /// Begins a transaction. To retry it on conflict, use [`transact`](Self::transact).
    pub fn begin(&self) -> Transaction<'_> {
        Transaction::new(self)
    }

    /// Runs `body` in a transaction and commits it. On a conflict it runs `body` again, so avoid
    /// side effects in it. If `body` returns an error or panics, nothing is written.
    ///
    /// After a few conflicts, others' writes to what `body` has read wait, so that it commits.
    /// It fails with [`Conflict`](crate::ErrorKind::Conflict) only if `body` keeps changing what
    /// it reads outside the transaction.
    ///
    /// If a cluster loses the transaction's snapshot, `body` also runs again, whichever error it has
    /// returned. It never runs again after a panic or an
    /// [`UnknownOutcome`](crate::ErrorKind::UnknownOutcome).
    ///
    /// A mirror is the exception, because the first run may read stale data. Then `body` runs again,
    /// whether it has returned or panicked. If the cluster cannot tell, that error is the result.
    ///
    /// Each write has the [options](Self::with) of the handle that names its keyspace, as in
    /// [`Transaction::commit`].
    ///
    /// ```
    /// # let db = firn::Database::in_memory()?;
    /// let is_booked = db.transact(|transaction| {
    ///     let is_free = transaction.get("seat:7")?.is_none();
    ///     if is_free {
    ///         transaction.put("seat:7", "Alice");
    ///     }
    ///     Ok(is_free)
    /// })?;
    /// assert!(is_booked);
    /// # Ok::<(), firn::Error>(())
    /// ```
    pub fn transact<T>(&self, body: impl FnMut(&Transaction<'_>) -> Result<T>) -> Result<T> {
        self.try_transact(body)
    }

    /// Like [`transact`](Self::transact), with the caller's own error type.
    pub fn try_transact<T, E: From<Error>>(
        &self,
        body: impl FnMut(&Transaction<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        transact(self, body)
    }

    /// Estimates the size of a range without reading its data.
    pub fn estimate(&self, range: impl KeyRange) -> Result<Estimate> {
        let mut estimate = Estimate::default();
        let (bytes, entries) = (&mut estimate.bytes, &mut estimate.entries);
        // SAFETY: The handle, the bounds and both results are live.
        with_bounds(range, |lower, lower_size, upper, upper_size| unsafe {
            let raw = self.raw();
            check(ffi::firn_estimate(raw, lower, lower_size, upper, upper_size, bytes, entries))
        })?;
        Ok(estimate)
    }

    /// Flushes, and compacts all tables that overlap a range. Then rewrites each of their blob
    /// files that has a dead value or an old codec. It may block for minutes.
    pub fn compact_range(&self, range: impl KeyRange) -> Result<()> {
        // SAFETY: The handle and the bounds are live.
        with_bounds(range, |lower, lower_size, upper, upper_size| unsafe {
            check(ffi::firn_compact_range(self.raw(), lower, lower_size, upper, upper_size))
        })
    }

    /// Returns whether the database is a [cluster](crate#clusters).
    pub fn is_remote(&self) -> bool {
        // SAFETY: The database is live.
        unsafe { ffi::firn_is_remote(self.raw()) != 0 }
    }

    pub(crate) fn new(handle: Handle<'static, ffi::firn_database>) -> Self {
        Self { handle: Arc::new(handle), write_options: None }
    }

    #[inline]
    pub(crate) fn raw(&self) -> *mut ffi::firn_database {
        self.handle.raw()
    }

    #[inline]
    pub(crate) fn is_same_database(&self, other: &Self) -> bool {
        // Each open has its own callbacks, even if there are none, and its keyspaces share them.
        self.handle.callbacks().map(Arc::as_ptr) == other.handle.callbacks().map(Arc::as_ptr)
    }

    #[inline]
    pub(crate) fn options(&self) -> *const ffi::firn_write_options {
        self.write_options.as_ref().map_or(ptr::null(), |options| options.1.raw())
    }

    #[inline]
    pub(crate) fn settings(&self) -> WriteSettings {
        self.write_options.as_ref().map_or_else(WriteSettings::default, |options| options.0)
    }

    #[inline]
    pub(crate) fn with_settings(&self, settings: WriteSettings) -> Cow<'_, Self> {
        if settings == self.settings() {
            return Cow::Borrowed(self);
        }
        let write_options = Some(Arc::new((settings, settings.to_handle())));
        Cow::Owned(Self { handle: self.handle.clone(), write_options })
    }

    #[inline]
    pub(crate) fn get_at(&self, at: At<'_>, key: &[u8]) -> Result<Option<Pinned<'static>>> {
        let mut value = ptr::null_mut();
        // SAFETY: The handles are live, the key is a slice, and the value is new or null. The
        // library refuses a snapshot of another database.
        unsafe {
            check(ffi::firn_get(self.raw(), key.as_ptr(), key.len(), raw_at(at), &mut value))?;
            Ok(Pinned::new(value))
        }
    }

    pub(crate) fn contains_key_at(&self, at: At<'_>, key: &[u8]) -> Result<bool> {
        let (raw, mut found) = (self.raw(), 0);
        // SAFETY: The handles and the result are live, and the key is a slice.
        unsafe { check(ffi::firn_contains(raw, key.as_ptr(), key.len(), raw_at(at), &mut found)) }?;
        Ok(found != 0)
    }

    pub(crate) fn count_at(&self, at: At<'_>, range: impl KeyRange) -> Result<u64> {
        let mut count = 0;
        // SAFETY: The handles, the bounds and the result are live.
        with_bounds(range, |lower, lower_size, upper, upper_size| unsafe {
            let (raw, at) = (self.raw(), raw_at(at));
            check(ffi::firn_count(raw, lower, lower_size, upper, upper_size, at, &mut count))
        })?;
        Ok(count)
    }

    pub(crate) fn multi_get_at(
        &self,
        at: At<'_>,
        keys: impl IntoIterator<Item: AsRef<[u8]>>,
    ) -> Result<Vec<Option<Vec<u8>>>> {
        // SAFETY: The handles are live, and the function fills in the values.
        unsafe {
            multi_get_by(keys, |count, keys, sizes, values| {
                ffi::firn_multi_get(self.raw(), count, keys, sizes, raw_at(at), values)
            })
        }
    }

    pub(crate) fn cursor_at(&self, at: At<'_>, range: impl KeyRange) -> Cursor<'static> {
        // SAFETY: The handles are live. The new iterator copies the bounds and shares the snapshot.
        // It may outlive the database (firn/database.h), and keeps the callbacks that it may call.
        with_bounds(range, |lower, lower_size, upper, upper_size| unsafe {
            let (raw, at) = (self.raw(), raw_at(at));
            let iterator = ffi::firn_iterator_new(raw, lower, lower_size, upper, upper_size, at);
            Cursor::new(Handle::new(iterator).keeping(self.handle.callbacks().cloned()))
        })
    }

    #[inline]
    fn write_bytes(&self, write: WriteBytes, key: &[u8], bytes: &[u8]) -> Result<()> {
        let (raw, options) = (self.raw(), self.options());
        // SAFETY: The handles are live, and both strings are slices.
        unsafe { check(write(raw, key.as_ptr(), key.len(), bytes.as_ptr(), bytes.len(), options)) }
    }
}

/// Calls `read` with the number of keys, and with arrays of their bytes, sizes and values.
///
/// # Safety
///
/// `read` returns a new error, or stores a new value or null for each key.
pub(crate) unsafe fn multi_get_by(
    keys: impl IntoIterator<Item: AsRef<[u8]>>,
    read: impl FnOnce(
        usize,
        *const *const u8,
        *const usize,
        *mut *mut ffi::firn_value,
    ) -> *mut ffi::firn_error,
) -> Result<Vec<Option<Vec<u8>>>> {
    let keys = Vec::from_iter(keys);
    let (data, sizes): (Vec<_>, Vec<_>) =
        keys.iter().map(AsRef::as_ref).map(|key| (key.as_ptr(), key.len())).unzip();
    let mut values = vec![ptr::null_mut(); keys.len()];
    // SAFETY: Guaranteed by the caller.
    unsafe {
        check(read(keys.len(), data.as_ptr(), sizes.as_ptr(), values.as_mut_ptr()))?;
        Ok(values.into_iter().map(|value| take_value(value)).collect())
    }
}

#[inline]
fn raw_at(at: At<'_>) -> *const ffi::firn_snapshot {
    at.map_or(ptr::null(), |snapshot| snapshot.raw())
}

/// Other languages can give a keyspace a name that no `String` holds.
pub(crate) fn name_of(bytes: &[u8]) -> Result<String> {
    str::from_utf8(bytes).map(String::from).map_err(|_| {
        Error::unsupported(format_args!(
            "the name of the keyspace \"{}\" is not UTF-8: move its keys to another keyspace",
            bytes.escape_ascii()
        ))
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn no_byte_of_a_name_is_replaced() {
        assert_eq!(super::name_of("größe".as_bytes()).unwrap(), "größe");
        assert!(super::name_of(b"gr\xf6\xdfe").unwrap_err().to_string().contains(r"gr\xf6\xdfe"));
    }
}

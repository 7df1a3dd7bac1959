// SPDX-License-Identifier: Apache-2.0
use std::ops::Deref;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::{mem, ptr};

use crate::error::{Result, check};
use crate::handle::Handle;
use crate::keyspace::multi_get_by;
use crate::pinned::take_value;
use crate::range::with_bounds;
use crate::write_settings::WriteSettings;
use crate::{Cursor, Iter, KeyRange, Keyspace, callbacks, ffi};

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
///
/// Threads can share it, and their calls take turns. A task can therefore hold
/// it, a reference to it or its iterator across an `await`:
///
/// ```
/// # async fn run(_job: &[u8]) {}
/// fn drain(jobs: firn::Keyspace) -> impl Future<Output = firn::Result<()>> + Send {
///     async move {
///         let transaction = jobs.begin();
///         for entry in transaction.range(..) {
///             let (key, job) = entry?;
///             run(&job).await;
///             transaction.delete(key);
///         }
///         transaction.commit()
///     }
/// }
/// ```
#[derive(Debug)]
#[must_use = "a transaction writes nothing until it is committed"]
pub struct Transaction<'a>(TransactionView<'a>);

/// What the views of a transaction share. The library's transaction is not thread-safe, so this is
/// kept in a mutex.
#[derive(Debug)]
struct State {
    handle: Handle<'static, ffi::firn_transaction>,
    home: Keyspace, // Selected between calls. It keeps the merge operators alive.
    settings: WriteSettings, // What the library gives the next write.
}

impl Transaction<'_> {
    pub(crate) fn new(home: &Keyspace) -> Self {
        // SAFETY: The database is live, and the transaction is new.
        unsafe { Self::from_raw(home, ffi::firn_begin(home.raw())) }
    }

    /// # Safety
    ///
    /// `raw` is a transaction that began on `home`. Nothing else uses it while the result lives, or
    /// frees it unless the result is [released](Self::release).
    pub(crate) unsafe fn from_raw(home: &Keyspace, raw: *mut ffi::firn_transaction) -> Self {
        // SAFETY: Guaranteed by the caller.
        let handle = unsafe { Handle::new(raw) };
        Self::from_state(State { handle, home: home.clone(), settings: home.settings() })
    }

    fn from_state(state: State) -> Self {
        let keyspace = MaybeOwned::Owned(state.home.clone());
        Self(TransactionView { state: MaybeOwned::Owned(Mutex::new(state)), keyspace })
    }

    /// Returns it without the borrow, so that a task or a struct can [own](crate#ownership) it.
    pub fn into_owned(self) -> Transaction<'static> {
        Transaction::from_state(self.into_state())
    }

    /// Ends the use of a transaction that the library has lent, without freeing it.
    pub(crate) fn release(self) {
        mem::forget(self.into_state().handle);
    }

    fn into_state(self) -> State {
        let MaybeOwned::Owned(state) = self.0.state else {
            unreachable!("a transaction owns its state")
        };
        state.into_inner().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads and writes another keyspace in this transaction. If that belongs to another database,
    /// the transaction fails with [`InvalidArgument`](crate::ErrorKind::InvalidArgument).
    ///
    /// The writes have the [options](Keyspace::with) of that handle.
    pub fn in_keyspace<'b>(&'b self, keyspace: &'b Keyspace) -> TransactionView<'b> {
        let (state, keyspace) =
            (MaybeOwned::Borrowed(&*self.state), MaybeOwned::Borrowed(keyspace));
        TransactionView { state, keyspace }
    }

    /// Applies the writes atomically, with the strongest durability of the handle that began the
    /// transaction and those that wrote in it. The time to live of each value starts now. After a
    /// [`Conflict`](crate::ErrorKind::Conflict), nothing is written.
    pub fn commit(self) -> Result<()> {
        let State { handle, home, .. } = self.into_state();
        // SAFETY: The handles are live, and this is the transaction's last call.
        unsafe { check(ffi::firn_transaction_commit(handle.raw(), home.options())) }
    }
}

impl<'a> Deref for Transaction<'a> {
    type Target = TransactionView<'a>;

    fn deref(&self) -> &TransactionView<'a> {
        &self.0
    }
}

/// The reads and writes of a [`Transaction`] in one keyspace. An invalid write fails the commit.
#[derive(Debug)]
pub struct TransactionView<'a> {
    state: MaybeOwned<'a, Mutex<State>>,
    keyspace: MaybeOwned<'a, Keyspace>,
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

    /// See [`Keyspace::multi_get`]. On a cluster, the keys share a round trip.
    pub fn multi_get(
        &self,
        keys: impl IntoIterator<Item: AsRef<[u8]>>,
    ) -> Result<Vec<Option<Vec<u8>>>> {
        // SAFETY: See `select`. The function fills in the values.
        unsafe {
            multi_get_by(keys, |count, keys, sizes, values| {
                self.select(|raw| ffi::firn_transaction_multi_get(raw, count, keys, sizes, values))
            })
        }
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
                Cursor::new(Handle::new(ffi::firn_transaction_iterator(
                    raw, lower, lower_size, upper, upper_size,
                )))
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
        self.write(|raw| unsafe { ffi::firn_transaction_delete(raw, key.as_ptr(), key.len()) });
    }

    /// See [`Keyspace::delete_range`].
    pub fn delete_range(&self, range: impl KeyRange) {
        with_bounds(range, |lower, lower_size, upper, upper_size| {
            // SAFETY: See `select`. The bounds are live.
            self.write(|raw| unsafe {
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
        self.write(|raw| unsafe {
            ffi::firn_transaction_add(raw, key.as_ptr(), key.len(), number);
        });
    }

    /// See [`Keyspace::append`].
    pub fn append(&self, key: impl AsRef<[u8]>, bytes: impl AsRef<[u8]>) {
        self.write_bytes(ffi::firn_transaction_append, key.as_ref(), bytes.as_ref());
    }

    fn write_bytes(&self, write: WriteBytes, key: &[u8], bytes: &[u8]) {
        // SAFETY: See `select`. Both strings are slices.
        self.write(|raw| unsafe {
            write(raw, key.as_ptr(), key.len(), bytes.as_ptr(), bytes.len());
        });
    }

    fn write(&self, call: impl FnOnce(*mut ffi::firn_transaction)) {
        let mut state = self.lock();
        if state.settings != self.keyspace.settings() {
            state.settings = self.keyspace.settings();
            // SAFETY: See `select`. The options are live or null, and the library copies them.
            unsafe {
                ffi::firn_transaction_set_write_options(state.handle.raw(), self.keyspace.options())
            };
        }
        state.select(&self.keyspace, call);
    }

    /// Passes the transaction to `call`, with this view's keyspace selected. The transaction is live
    /// and in no other call, because this thread holds the mutex.
    fn select<T>(&self, call: impl FnOnce(*mut ffi::firn_transaction) -> T) -> T {
        self.lock().select(&self.keyspace, call)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        callbacks::assert_outside(); // A merge operator runs while its read holds the mutex.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn select<T>(
        &mut self,
        keyspace: &Keyspace,
        call: impl FnOnce(*mut ffi::firn_transaction) -> T,
    ) -> T {
        let (raw, home, keyspace) = (self.handle.raw(), self.home.raw(), keyspace.raw());
        if keyspace == home {
            return call(raw);
        }
        // SAFETY: The transaction is borrowed exclusively, and it and both keyspaces are live.
        unsafe {
            ffi::firn_transaction_for(raw, keyspace);
            let result = call(raw);
            ffi::firn_transaction_for(raw, home);
            result
        }
    }
}

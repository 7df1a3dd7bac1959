// SPDX-License-Identifier: Apache-2.0
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut};
use std::ptr;
use std::time::SystemTime;

use crate::handle::Handle;
use crate::range::with_bounds;
use crate::write_settings::WriteSettings;
use crate::{KeyRange, Keyspace, ffi, time};

/// Writes that [`Keyspace::write`] applies atomically, even across a crash. Later operations on a
/// key override earlier ones. Sizes are checked when the batch is written, which allows 128 MiB.
/// A batch [borrows nothing](crate#ownership).
///
/// ```
/// # let db = firn::Database::in_memory()?;
/// let by_name = db.keyspace("by name")?;
/// let mut batch = firn::Batch::new();
/// batch.in_keyspace(&by_name).put("Alice", "user:1");
/// batch.put("user:1", "Alice").add("users", 1);
/// db.write(&batch)?;
/// assert_eq!(db.get("users")?.unwrap(), b"1");
/// # Ok::<(), firn::Error>(())
/// ```
#[derive(Debug)]
#[must_use]
pub struct Batch<'a> {
    handle: Handle<'static, ffi::firn_batch>,
    target: Option<Keyspace>, // Of the next operation; None is the keyspace that writes.
    selected: Option<Keyspace>, // The target that the library knows of.
    // One keyspace of each database that was named. A shared library up to 0.4.0 tells databases
    // apart by their addresses, which must not be reused.
    databases: Vec<Keyspace>,
    named: Option<WriteSettings>, // Combined from the targets of all operations.
    // Not in the handle, whose destructor would make `'a` last until the batch is dropped.
    lifetime: PhantomData<&'a Keyspace>,
}

type AddBytes = unsafe extern "C" fn(*mut ffi::firn_batch, *const u8, usize, *const u8, usize);
type AddExpiring =
    unsafe extern "C" fn(*mut ffi::firn_batch, *const u8, usize, *const u8, usize, u64);

impl<'a> Batch<'a> {
    /// Returns an empty batch.
    pub fn new() -> Self {
        // SAFETY: The batch is new.
        let handle = unsafe { Handle::new(ffi::firn_batch_new()) };
        Self {
            handle,
            target: None,
            selected: None,
            databases: Vec::new(),
            named: None,
            lifetime: PhantomData,
        }
    }

    /// Directs the operations on the result to `keyspace`, instead of the one that writes the batch.
    ///
    /// They have the [options](Keyspace::with) of that handle. The batch is written with the
    /// strongest durability of these handles and the one that writes it. A time to live starts
    /// when the batch is written.
    pub fn in_keyspace(&mut self, keyspace: &Keyspace) -> BatchInKeyspace<'_, 'a> {
        let previous = self.target.replace(keyspace.clone());
        BatchInKeyspace { batch: self, previous }
    }

    /// See [`Keyspace::put`].
    pub fn put(&mut self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> &mut Self {
        let (plain, expiring) = (ffi::firn_batch_put, ffi::firn_batch_put_with_expiry);
        self.add_expiring(plain, expiring, key.as_ref(), value.as_ref())
    }

    /// Puts a value that becomes invisible at `expires`.
    pub fn put_until(
        &mut self,
        key: impl AsRef<[u8]>,
        value: impl AsRef<[u8]>,
        expires: SystemTime,
    ) -> &mut Self {
        let (key, value) = (key.as_ref(), value.as_ref());
        // SAFETY: The batch is live and borrowed exclusively, and both strings are slices.
        unsafe {
            ffi::firn_batch_put_until(
                self.targeted(),
                key.as_ptr(),
                key.len(),
                value.as_ptr(),
                value.len(),
                time::to_expiry(expires),
            );
        }
        self
    }

    /// See [`Keyspace::delete`].
    pub fn delete(&mut self, key: impl AsRef<[u8]>) -> &mut Self {
        let key = key.as_ref();
        // SAFETY: The batch is live and borrowed exclusively, and the key is a slice.
        unsafe { ffi::firn_batch_delete(self.targeted(), key.as_ptr(), key.len()) };
        self
    }

    /// See [`Keyspace::delete_range`]. It does not affect later operations of the batch.
    pub fn delete_range(&mut self, range: impl KeyRange) -> &mut Self {
        // SAFETY: The batch is live and borrowed exclusively, and the bounds are live.
        with_bounds(range, |lower, lower_size, upper, upper_size| unsafe {
            ffi::firn_batch_delete_range(self.targeted(), lower, lower_size, upper, upper_size);
        });
        self
    }

    /// See [`Keyspace::merge`].
    pub fn merge(&mut self, key: impl AsRef<[u8]>, operand: impl AsRef<[u8]>) -> &mut Self {
        let (plain, expiring) = (ffi::firn_batch_merge, ffi::firn_batch_merge_with_expiry);
        self.add_expiring(plain, expiring, key.as_ref(), operand.as_ref())
    }

    /// See [`Keyspace::add`].
    pub fn add(&mut self, key: impl AsRef<[u8]>, number: i64) -> &mut Self {
        let (key, raw) = (key.as_ref(), self.targeted());
        // SAFETY: The batch is live and borrowed exclusively, and the key is a slice.
        unsafe {
            match self.target_settings().expire_after {
                Some(after) => {
                    ffi::firn_batch_add_with_expiry(raw, key.as_ptr(), key.len(), number, after)
                }
                None => ffi::firn_batch_add(raw, key.as_ptr(), key.len(), number),
            }
        }
        self
    }

    /// See [`Keyspace::append`].
    pub fn append(&mut self, key: impl AsRef<[u8]>, bytes: impl AsRef<[u8]>) -> &mut Self {
        let (plain, expiring) = (ffi::firn_batch_append, ffi::firn_batch_append_with_expiry);
        self.add_expiring(plain, expiring, key.as_ref(), bytes.as_ref())
    }

    /// Returns the number of operations.
    pub fn len(&self) -> usize {
        // SAFETY: The batch is live.
        unsafe { ffi::firn_batch_count(self.raw()) }
    }

    /// Returns whether the batch has no operation.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Removes all operations, and keeps the memory for new ones.
    pub fn clear(&mut self) {
        // SAFETY: The batch is live and borrowed exclusively.
        unsafe { ffi::firn_batch_clear(self.raw()) };
        (self.selected, self.named) = (None, None);
        self.databases.clear();
    }

    #[inline]
    pub(crate) fn raw(&self) -> *mut ffi::firn_batch {
        self.handle.raw()
    }

    /// Returns the settings with which a handle that has `own` writes the batch.
    #[inline]
    pub(crate) fn commit_settings(&self, own: WriteSettings) -> WriteSettings {
        self.named.map_or(own, |named| own.strengthened_by(named))
    }

    #[inline]
    fn target_settings(&self) -> WriteSettings {
        self.target.as_ref().map_or_else(WriteSettings::default, |target| target.settings())
    }

    #[inline]
    fn add_expiring(
        &mut self,
        plain: AddBytes,
        expiring: AddExpiring,
        key: &[u8],
        bytes: &[u8],
    ) -> &mut Self {
        let (raw, data, size) = (self.targeted(), bytes.as_ptr(), bytes.len());
        // SAFETY: The batch is live and borrowed exclusively, and both strings are slices.
        unsafe {
            match self.target_settings().expire_after {
                Some(after) => expiring(raw, key.as_ptr(), key.len(), data, size, after),
                None => plain(raw, key.as_ptr(), key.len(), data, size),
            }
        }
        self
    }

    /// Returns the batch, ready for the next operation.
    #[inline]
    fn targeted(&mut self) -> *mut ffi::firn_batch {
        if let Some(target) = &self.target {
            let settings = target.settings();
            self.named = Some(self.named.map_or(settings, |named| named.strengthened_by(settings)));
            if !self.databases.iter().any(|known| known.is_same_database(target)) {
                self.databases.push(target.clone());
            }
        }
        let raw = |keyspace: &Option<_>| keyspace.as_ref().map_or(ptr::null_mut(), Keyspace::raw);
        if raw(&self.target) != raw(&self.selected) {
            // SAFETY: The batch is live and borrowed exclusively, and the keyspace is live or null.
            unsafe { ffi::firn_batch_for(self.raw(), raw(&self.target)) };
            self.selected = self.target.clone();
        }
        self.raw()
    }
}

impl Default for Batch<'_> {
    fn default() -> Self {
        Self::new()
    }
}

/// A [`Batch`] whose operations go to one keyspace, until this is dropped.
#[derive(Debug)]
#[must_use]
pub struct BatchInKeyspace<'batch, 'a> {
    batch: &'batch mut Batch<'a>,
    previous: Option<Keyspace>,
}

impl<'a> Deref for BatchInKeyspace<'_, 'a> {
    type Target = Batch<'a>;

    fn deref(&self) -> &Batch<'a> {
        self.batch
    }
}

impl DerefMut for BatchInKeyspace<'_, '_> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.batch
    }
}

impl Drop for BatchInKeyspace<'_, '_> {
    fn drop(&mut self) {
        self.batch.target = self.previous.take();
    }
}

// SPDX-License-Identifier: Apache-2.0
use std::mem::MaybeUninit;
use std::time::SystemTime;
use std::{iter, ptr};

use crate::error::{Error, Result, check};
use crate::handle::Handle;
use crate::{Keyspace, ffi, time};

/// The writes to all keyspaces after a sequence, in order. It needs
/// [`change_retention`](crate::Options::change_retention).
///
/// The iterator returns `None` when it has caught up, and continues after the next write. It repeats
/// an error for as long as the cause lasts. [`NotFound`](crate::ErrorKind::NotFound) means that
/// changes are lost: copy all keys again from a snapshot.
///
/// ```
/// use firn::{Database, Operation, Options};
/// use std::time::Duration;
///
/// let options = Options::new().in_memory(true).change_retention(Duration::from_secs(3600));
/// let db = Database::open_with("feed", &options)?;
/// let start = db.snapshot();
/// start.status()?;
/// let mut changes = db.changes_since(start.sequence())?;
/// db.delete("user:1")?;
/// assert_eq!(changes.next().unwrap()?.operation, Operation::Delete);
/// assert!(changes.next().is_none());
/// # Ok::<(), firn::Error>(())
/// ```
#[derive(Debug)]
#[must_use = "iterators are lazy"]
pub struct Changes<'a>(Handle<'a, ffi::firn_change_stream>);

/// One operation that the database has applied.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Change {
    /// The point from which to resume. It increases with each operation, possibly with gaps.
    pub sequence: u64,
    /// The name of the keyspace, or `""` for the database itself.
    pub keyspace: String,
    /// The key, or the inclusive lower bound of a range delete.
    pub key: Vec<u8>,
    /// What was written.
    pub operation: Operation,
    /// Whether it is the last operation of an atomic write, such as a batch or a transaction.
    pub ends_batch: bool,
    /// When the key expires. A merge, add or append sets this only if the key is missing, and
    /// otherwise keeps the key's expiry.
    pub expires: Option<SystemTime>,
    /// When a merge, add or append was written. A key that expires at or before that time counts as
    /// missing.
    pub write_time: Option<SystemTime>,
}

/// What a [`Change`] did.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Operation {
    /// Set the value.
    Put {
        /// The new value.
        value: Vec<u8>,
        /// When it becomes invisible.
        expires: Option<SystemTime>,
    },
    /// Deleted the key.
    Delete,
    /// Deleted a range, or dropped the keyspace.
    DeleteRange {
        /// The exclusive upper bound, if there is one.
        upper: Option<Vec<u8>>,
    },
    /// Wrote this operand for the merge operator.
    Merge(Vec<u8>),
    /// Added this number.
    Add(i64),
    /// Appended these bytes.
    Append(Vec<u8>),
}

impl<'a> Changes<'a> {
    pub(crate) fn new(database: &'a Keyspace, sequence: u64) -> Result<Self> {
        let mut stream = ptr::null_mut();
        // SAFETY: The database is live, and on success the stream is new.
        unsafe {
            check(ffi::firn_changes_since(database.raw(), sequence, &mut stream))?;
            Ok(Self(Handle::new(stream)))
        }
    }

    fn through_first_error(mut self) -> impl Iterator<Item = Result<Change>> + 'a {
        iter::successors(self.next(), move |item| item.as_ref().ok().and_then(|_| self.next()))
    }

    fn read(&mut self) -> Result<Option<Change>> {
        let (mut entry, mut has_entry) = (MaybeUninit::uninit(), 0);
        // SAFETY: The stream is live and borrowed exclusively. The call fills in the entry, whose
        // strings are valid until the next call.
        unsafe {
            check(ffi::firn_change_stream_next(self.0.raw(), entry.as_mut_ptr(), &mut has_entry))?;
            let ends_batch = ffi::firn_change_stream_ends_batch(self.0.raw()) != 0;
            let write_time = time::from_expiry(ffi::firn_change_stream_write_time(self.0.raw()));
            (has_entry != 0).then(|| copy(&entry.assume_init(), ends_batch, write_time)).transpose()
        }
    }
}

impl Iterator for Changes<'_> {
    type Item = Result<Change>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().transpose()
    }

    /// Returns an error instead of skipping it.
    fn nth(&mut self, n: usize) -> Option<Self::Item> {
        self.enumerate().find(|(index, item)| *index == n || item.is_err()).map(|(_, item)| item)
    }

    /// Returns the first error, if there is one.
    fn last(self) -> Option<Self::Item> {
        self.through_first_error().last()
    }

    /// Stops at an error, which counts as an item.
    fn count(self) -> usize {
        self.through_first_error().count()
    }
}

/// # Safety
///
/// The entry's strings are valid.
unsafe fn copy(
    entry: &ffi::firn_entry,
    ends_batch: bool,
    write_time: Option<SystemTime>,
) -> Result<Change> {
    // SAFETY: Guaranteed by the caller.
    let (keyspace, key, value) = unsafe {
        (
            String::from_utf8_lossy(ffi::bytes(entry.keyspace, entry.keyspace_size)).into_owned(),
            ffi::bytes(entry.key, entry.key_size).to_vec(),
            ffi::bytes(entry.value, entry.value_size).to_vec(),
        )
    };
    let expires = time::from_expiry(entry.expires);
    let operation = match entry.kind {
        ffi::FIRN_ENTRY_PUT => Operation::Put { value, expires },
        ffi::FIRN_ENTRY_DELETE => Operation::Delete,
        ffi::FIRN_ENTRY_DELETE_RANGE => {
            Operation::DeleteRange { upper: (!entry.value.is_null()).then_some(value) }
        }
        ffi::FIRN_ENTRY_MERGE => Operation::Merge(value),
        ffi::FIRN_ENTRY_ADD => Operation::Add(String::from_utf8_lossy(&value).parse().unwrap_or(0)),
        ffi::FIRN_ENTRY_APPEND => Operation::Append(value),
        kind => {
            return Err(Error::unsupported(format_args!(
                "change {} is of kind {kind}: upgrade the firn crate",
                entry.sequence
            )));
        }
    };
    let sequence = entry.sequence;
    Ok(Change { sequence, keyspace, key, operation, ends_batch, expires, write_time })
}

// SPDX-License-Identifier: Apache-2.0
use std::mem::MaybeUninit;
use std::time::{Duration, SystemTime};
use std::{iter, ptr};

use crate::error::{Error, Result, check};
use crate::handle::Handle;
use crate::iter::count_or_panic;
use crate::keyspace::name_of;
use crate::{ChangesCloser, Keyspace, ffi, time};

/// The writes after a sequence, in order. It needs
/// [`change_retention`](crate::Options::change_retention).
///
/// The iterator returns `None` when it has caught up and its [`wait`](ChangeOptions::wait) has
/// passed, and continues after the next write. It repeats an error for as long as the cause lasts.
/// [`NotFound`](crate::ErrorKind::NotFound) means that changes are lost: copy all keys again from a
/// snapshot. A stream of one keyspace also returns it after the range delete that drops the keyspace.
///
/// ```
/// use firn::{Database, Operation, Options};
/// use std::time::Duration;
///
/// let options = Options::new().in_memory(true).change_retention(Duration::from_hours(1));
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
pub struct Changes<'a> {
    handle: Handle<'a, ffi::firn_change_stream>,
    closer: ChangesCloser,
}

/// Chooses the changes of a stream, and how long it waits for one: see
/// [`Keyspace::changes_since_with`].
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct ChangeOptions {
    prefix: Option<Vec<u8>>,
    wait: Duration,
}

impl ChangeOptions {
    /// Returns the defaults: no prefix and no wait.
    pub fn new() -> Self {
        Self::default()
    }

    /// Limits the stream to the keys with this prefix, in the handle's own keyspace. A deleted range
    /// is cut to the prefix. On a cluster, the user needs read access only to these keys.
    pub fn prefix(mut self, prefix: impl AsRef<[u8]>) -> Self {
        self.prefix = Some(prefix.as_ref().to_vec());
        self
    }

    /// How long each call of `next` blocks for a change. [`Duration::MAX`] waits without a limit.
    /// Closing the database or [the stream](Changes::closer) ends the wait with
    /// [`Closed`](crate::ErrorKind::Closed).
    ///
    /// On a cluster, a stream waits longer while it connects to a member. If it finds none, it
    /// returns [`Unavailable`](crate::ErrorKind::Unavailable), and the next call tries again.
    pub fn wait(mut self, wait: Duration) -> Self {
        self.wait = wait;
        self
    }
}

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
            Ok(Self::owning(stream))
        }
    }

    pub(crate) fn with_options(
        keyspace: &'a Keyspace,
        sequence: u64,
        options: &ChangeOptions,
    ) -> Result<Self> {
        let (prefix, prefix_size) =
            options.prefix.as_ref().map_or((ptr::null(), 0), |bytes| (bytes.as_ptr(), bytes.len()));
        let mut stream = ptr::null_mut();
        // SAFETY: The keyspace is live, the prefix is null or a slice, and on success the stream is
        // new.
        unsafe {
            check(ffi::firn_changes_since_with_options(
                keyspace.raw(),
                sequence,
                prefix,
                prefix_size,
                time::milliseconds(options.wait),
                &mut stream,
            ))?;
            Ok(Self::owning(stream))
        }
    }

    /// Returns the resume point: the sequence up to which the iterator has returned all changes. It
    /// also advances with writes to other keys. Store it after a `None` too, or else a quiet stream
    /// cannot resume once its last change is older than the retention.
    pub fn sequence(&self) -> u64 {
        // SAFETY: The stream is live, and no other thread has a reference to `self`.
        unsafe { ffi::firn_change_stream_sequence(self.handle.raw()) }
    }

    /// Returns a handle with which another thread can end a wait.
    pub fn closer(&self) -> ChangesCloser {
        self.closer.clone()
    }

    /// # Safety
    ///
    /// `stream` is a new stream that nothing else frees.
    unsafe fn owning(stream: *mut ffi::firn_change_stream) -> Self {
        // SAFETY: `drop` detaches the closer before the handle frees the stream.
        unsafe { Self { handle: Handle::new(stream), closer: ChangesCloser::new(stream) } }
    }

    fn through_first_error(mut self) -> impl Iterator<Item = Result<Change>> + 'a {
        iter::successors(self.next(), move |item| item.as_ref().ok().and_then(|_| self.next()))
    }

    fn read(&mut self) -> Result<Option<Change>> {
        let (stream, mut entry, mut has_entry) = (self.handle.raw(), MaybeUninit::uninit(), 0);
        // SAFETY: The stream is live and borrowed exclusively. The call fills in the entry, whose
        // strings are valid until the next call.
        unsafe {
            check(ffi::firn_change_stream_next(stream, entry.as_mut_ptr(), &mut has_entry))?;
            let ends_batch = ffi::firn_change_stream_ends_batch(stream) != 0;
            let write_time = time::from_expiry(ffi::firn_change_stream_write_time(stream));
            (has_entry != 0).then(|| copy(&entry.assume_init(), ends_batch, write_time)).transpose()
        }
    }
}

impl Drop for Changes<'_> {
    fn drop(&mut self) {
        self.closer.detach();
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

    /// Panics if a read fails.
    fn count(self) -> usize {
        count_or_panic(self)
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
            name_of(ffi::bytes(entry.keyspace, entry.keyspace_size))?,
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

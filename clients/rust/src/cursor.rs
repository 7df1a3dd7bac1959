// SPDX-License-Identifier: Apache-2.0
use std::fmt;
use std::marker::PhantomData;
use std::time::SystemTime;

use crate::error::{Result, check};
use crate::handle::Handle;
use crate::{Keyspace, ffi, time};

/// A key and its value, borrowed from a [`Cursor`] until it moves.
pub type Entry<'a> = (&'a [u8], &'a [u8]);

/// Moves through a range in both directions, without copying. It sees the state at its creation.
///
/// Each move returns the entry that it lands on, or `None` at either end of the range. After that,
/// and after an error, only a seek moves it again.
///
/// A cursor keeps the memtables of its state in memory. A long export should therefore hold a
/// [`Snapshot`](crate::Snapshot), and create a new cursor from time to time.
///
/// `Source` is what it borrows. Unless that is a transaction, [`into_owned`](Self::into_owned) ends
/// the borrow.
///
/// ```
/// # let db = firn::Database::in_memory()?;
/// db.put("a", "one")?;
/// db.put("c", "three")?;
/// let mut cursor = db.cursor(..);
/// let mut bytes = 0;
/// while let Some((_key, value)) = cursor.move_next()? {
///     bytes += value.len();
/// }
/// assert_eq!(bytes, 8);
/// assert_eq!(cursor.seek("b")?, Some((&b"c"[..], &b"three"[..])));
/// # Ok::<(), firn::Error>(())
/// ```
#[must_use]
pub struct Cursor<'a, Source = Keyspace> {
    handle: Handle<'a, ffi::firn_iterator>,
    position: Position,
    source: PhantomData<&'a Source>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Position {
    New,
    OnEntry,
    Stopped,
}

type Move = unsafe extern "C" fn(*mut ffi::firn_iterator);

impl Cursor<'_> {
    /// Returns it without the borrow, so that a task or a struct can [own](crate#ownership) it.
    pub fn into_owned(self) -> Cursor<'static> {
        Cursor { handle: self.handle.into_owned(), position: self.position, source: PhantomData }
    }
}

impl<'a, Source> Cursor<'a, Source> {
    /// # Safety
    ///
    /// The iterator has not moved yet. Its merge operators stay alive: the handle keeps them, or a
    /// transaction that is borrowed for `'a`.
    pub(crate) unsafe fn new(handle: Handle<'a, ffi::firn_iterator>) -> Self {
        Self { handle, position: Position::New, source: PhantomData }
    }

    /// Makes all values empty from now on, so that moves read no large value and call no merge
    /// operator.
    pub fn skip_values(&mut self) {
        // SAFETY: The iterator is live, and no entry is borrowed.
        unsafe { ffi::firn_iterator_skip_values(self.handle.raw()) };
    }

    /// Moves to the next entry. A new cursor moves to the first.
    #[inline]
    pub fn move_next(&mut self) -> Result<Option<Entry<'_>>> {
        self.step(ffi::firn_iterator_seek_to_first, ffi::firn_iterator_next)
    }

    /// Moves to the previous entry. A new cursor moves to the last.
    #[inline]
    pub fn move_prev(&mut self) -> Result<Option<Entry<'_>>> {
        self.step(ffi::firn_iterator_seek_to_last, ffi::firn_iterator_prev)
    }

    /// Moves to the first entry of the range.
    pub fn seek_to_first(&mut self) -> Result<Option<Entry<'_>>> {
        self.position = Position::New;
        self.move_next()
    }

    /// Moves to the last entry of the range.
    pub fn seek_to_last(&mut self) -> Result<Option<Entry<'_>>> {
        self.position = Position::New;
        self.move_prev()
    }

    /// Moves to the first entry of the range at or after `key`.
    pub fn seek(&mut self, key: impl AsRef<[u8]>) -> Result<Option<Entry<'_>>> {
        let key = key.as_ref();
        // SAFETY: The iterator is live, no entry is borrowed, and the key is a slice.
        unsafe { ffi::firn_iterator_seek(self.handle.raw(), key.as_ptr(), key.len()) };
        self.land()
    }

    /// Moves to the last entry of the range at or before `key`.
    pub fn seek_for_prev(&mut self, key: impl AsRef<[u8]>) -> Result<Option<Entry<'_>>> {
        let key = key.as_ref();
        // SAFETY: The iterator is live, no entry is borrowed, and the key is a slice.
        unsafe { ffi::firn_iterator_seek_for_prev(self.handle.raw(), key.as_ptr(), key.len()) };
        self.land()
    }

    /// Returns the entry that the cursor is on.
    #[inline]
    pub fn current(&self) -> Option<Entry<'_>> {
        // SAFETY: The iterator is valid. Its bytes last until a move, which needs `&mut self`.
        (self.position == Position::OnEntry).then(|| unsafe {
            let (raw, mut key_size, mut value_size) = (self.handle.raw(), 0, 0);
            let key = ffi::firn_iterator_key(raw, &mut key_size);
            let value = ffi::firn_iterator_value(raw, &mut value_size);
            (ffi::bytes(key, key_size), ffi::bytes(value, value_size))
        })
    }

    /// Returns when the current entry expires, or `None` if it never does or there is none.
    pub fn expires(&self) -> Option<SystemTime> {
        self.current()?;
        // SAFETY: The iterator is valid.
        time::from_expiry(unsafe { ffi::firn_iterator_expires(self.handle.raw()) })
    }

    #[inline]
    fn step(&mut self, start: Move, advance: Move) -> Result<Option<Entry<'_>>> {
        let step = match self.position {
            Position::New => start,
            Position::OnEntry => advance,
            Position::Stopped => return Ok(None),
        };
        // SAFETY: The iterator is live, no entry is borrowed, and only a valid iterator advances.
        unsafe { step(self.handle.raw()) };
        self.land()
    }

    #[inline]
    fn land(&mut self) -> Result<Option<Entry<'_>>> {
        // SAFETY: The iterator is live.
        if unsafe { ffi::firn_iterator_valid(self.handle.raw()) } != 0 {
            self.position = Position::OnEntry;
            return Ok(self.current());
        }
        self.position = Position::Stopped;
        // SAFETY: The iterator is live, and the error is new.
        unsafe { check(ffi::firn_iterator_status(self.handle.raw())) }.map(|()| None)
    }
}

impl<Source> fmt::Debug for Cursor<'_, Source> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Cursor").field("position", &self.position).finish_non_exhaustive()
    }
}

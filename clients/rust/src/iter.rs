// SPDX-License-Identifier: Apache-2.0
use std::iter::FusedIterator;
use std::mem;

use crate::{Cursor, Error, Keyspace, Result};

/// Iterates over copies of the keys and values in a range, from either end. It sees the state at
/// its creation, and ends after an error. To avoid the copies, use a [`Cursor`].
///
/// `last` reads one entry. `nth`, `nth_back`, `skip` and `step_by` never skip an error, but may
/// return it twice. `count` panics at an error. For other adapters an error is an item, so
/// `flatten` drops it.
///
/// ```
/// # let db = firn::Database::in_memory()?;
/// db.put("day:1", "rain")?;
/// db.put("day:2", "snow")?;
/// let all: Vec<_> = db.range(..).collect::<Result<_, _>>()?;
/// assert_eq!(all.len(), 2);
/// let (key, _) = db.range(firn::Prefix("day:")).next_back().unwrap()?;
/// assert_eq!(key, b"day:2");
/// # Ok::<(), firn::Error>(())
/// ```
#[derive(Debug)]
#[must_use = "iterators are lazy"]
pub struct Iter<'a, Source = Keyspace> {
    // One cursor serves both ends, so that they see the same state. None after the end.
    cursor: Option<Cursor<'a, Source>>,
    is_at_front: bool,
    // The last key that was returned from the end where the cursor is not.
    other_end: Option<Vec<u8>>,
    // An error from `nth` is also the next item, because `Skip` may discard what `nth` returns.
    repeated_error: Option<Error>,
}

type Pair = (Vec<u8>, Vec<u8>);

/// For [`Iterator::count`], which cannot return an error.
pub(crate) fn count_or_panic<T>(items: impl Iterator<Item = Result<T>>) -> usize {
    items.fold(0, |count, item| match item {
        Ok(_) => count + 1,
        Err(error) => panic!("cannot count the items of a Firn iterator: {error}"),
    })
}

impl Iter<'_> {
    /// Returns it without the borrow, so that a task or a struct can [own](crate#ownership) it.
    pub fn into_owned(self) -> Iter<'static> {
        let Self { cursor, is_at_front, other_end, repeated_error } = self;
        Iter { cursor: cursor.map(Cursor::into_owned), is_at_front, other_end, repeated_error }
    }
}

impl<'a, Source> Iter<'a, Source> {
    pub(crate) fn new(cursor: Cursor<'a, Source>) -> Self {
        Self { cursor: Some(cursor), is_at_front: true, other_end: None, repeated_error: None }
    }

    /// Iterates over the remaining keys, without reading their values.
    pub fn keys(mut self) -> Keys<'a, Source> {
        if let Some(cursor) = &mut self.cursor {
            cursor.skip_values();
        }
        Keys(self)
    }

    #[inline]
    fn take_from(&mut self, front: bool) -> Option<Result<Pair>> {
        let item = self.step(front).transpose();
        if !matches!(item, Some(Ok(_))) {
            self.cursor = None;
        }
        item
    }

    fn nth_from(&mut self, front: bool, n: usize) -> Option<Result<Pair>> {
        if let Some(error) = self.repeated_error.take() {
            return Some(Err(error));
        }
        let mut item = self.take_from(front)?;
        for _ in 0..n {
            if item.is_err() {
                break;
            }
            item = self.take_from(front)?;
        }
        Some(item.inspect_err(|error| self.repeated_error = Some(error.clone())))
    }

    #[inline]
    fn step(&mut self, front: bool) -> Result<Option<Pair>> {
        let Some(cursor) = &mut self.cursor else {
            return self.repeated_error.take().map_or(Ok(None), Err);
        };
        let mut starts = false;
        if mem::replace(&mut self.is_at_front, front) != front {
            let here = cursor.current().map(|(key, _)| key.to_vec());
            match mem::replace(&mut self.other_end, here) {
                Some(resume) => _ = cursor.seek(resume)?,
                None => starts = true,
            }
        }
        let entry = match (front, starts) {
            (true, true) => cursor.seek_to_first(),
            (true, false) => cursor.move_next(),
            (false, true) => cursor.seek_to_last(),
            (false, false) => cursor.move_prev(),
        }?;
        let is_new = |key: &[u8]| {
            self.other_end.as_deref().is_none_or(|end| if front { key < end } else { key > end })
        };
        Ok(entry.filter(|(key, _)| is_new(key)).map(|(key, value)| (key.to_vec(), value.to_vec())))
    }
}

impl<Source> Iterator for Iter<'_, Source> {
    type Item = Result<(Vec<u8>, Vec<u8>)>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.take_from(true)
    }

    fn nth(&mut self, n: usize) -> Option<Self::Item> {
        self.nth_from(true, n)
    }

    fn last(mut self) -> Option<Self::Item> {
        self.next_back()
    }

    /// Reads no values. Panics if a read fails, whereas [`Keyspace::count`] returns the error.
    fn count(self) -> usize {
        self.keys().count()
    }
}

impl<Source> DoubleEndedIterator for Iter<'_, Source> {
    #[inline]
    fn next_back(&mut self) -> Option<Self::Item> {
        self.take_from(false)
    }

    fn nth_back(&mut self, n: usize) -> Option<Self::Item> {
        self.nth_from(false, n)
    }
}

impl<Source> FusedIterator for Iter<'_, Source> {}

/// An [`Iter`] that returns only keys. It reads no large value and calls no merge operator.
///
/// ```
/// # let db = firn::Database::in_memory()?;
/// db.put("film:1", vec![0; 1 << 20])?;
/// let names: Vec<_> = db.range(firn::Prefix("film:")).keys().collect::<Result<_, _>>()?;
/// assert_eq!(names, [b"film:1"]);
/// # Ok::<(), firn::Error>(())
/// ```
#[derive(Debug)]
#[must_use = "iterators are lazy"]
pub struct Keys<'a, Source = Keyspace>(Iter<'a, Source>);

impl Keys<'_> {
    /// Returns it without the borrow, so that a task or a struct can [own](crate#ownership) it.
    pub fn into_owned(self) -> Keys<'static> {
        Keys(self.0.into_owned())
    }
}

impl<Source> Iterator for Keys<'_, Source> {
    type Item = Result<Vec<u8>>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        Some(self.0.next()?.map(|(key, _)| key))
    }

    fn nth(&mut self, n: usize) -> Option<Self::Item> {
        Some(self.0.nth(n)?.map(|(key, _)| key))
    }

    /// Panics if a read fails, whereas [`Keyspace::count`] returns the error.
    fn count(self) -> usize {
        count_or_panic(self)
    }

    fn last(mut self) -> Option<Self::Item> {
        self.next_back()
    }
}

impl<Source> DoubleEndedIterator for Keys<'_, Source> {
    #[inline]
    fn next_back(&mut self) -> Option<Self::Item> {
        Some(self.0.next_back()?.map(|(key, _)| key))
    }

    fn nth_back(&mut self, n: usize) -> Option<Self::Item> {
        Some(self.0.nth_back(n)?.map(|(key, _)| key))
    }
}

impl<Source> FusedIterator for Keys<'_, Source> {}

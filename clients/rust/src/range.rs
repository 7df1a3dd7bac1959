// SPDX-License-Identifier: Apache-2.0
use std::borrow::Cow;
use std::ops::{self, Bound, RangeBounds};
use std::ptr;

/// A range of keys: a [`Prefix`], or one of the standard [`RangeBounds`] over anything that is
/// `AsRef<[u8]>`. Unlike a parameter of type `impl RangeBounds<K>`, it needs no type annotation for
/// `..` or for a range of references. A pair of a prefix and a range has the keys that are in both,
/// which suits paging.
///
/// A range that ends before it starts is empty for reads, and an invalid argument for deletes.
///
/// ```
/// use std::ops::Bound::{Excluded, Unbounded};
///
/// # let db = firn::Database::in_memory()?;
/// for key in ["a", "ab", "b"] {
///     db.put(key, "")?;
/// }
/// assert_eq!(db.count(..)?, 3);
/// assert_eq!(db.count("a".."b")?, 2);
/// assert_eq!(db.count(b"a"..=b"b")?, 3);
/// assert_eq!(db.count((Excluded("a"), Unbounded))?, 2);
/// assert_eq!(db.count(firn::Prefix("a"))?, 2);
/// assert_eq!(db.count((firn::Prefix("a"), "ab"..))?, 1);
/// assert_eq!(db.count((firn::Prefix("a"), .."ab"))?, 1);
/// assert_eq!(db.count((firn::Prefix("a"), "".."c"))?, 2);
/// # Ok::<(), firn::Error>(())
/// ```
pub trait KeyRange {
    /// Returns the inclusive lower bound, and the exclusive upper bound if there is one.
    fn half_open(&self) -> (Cow<'_, [u8]>, Option<Cow<'_, [u8]>>);
}

/// All keys that start with these bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Prefix<K>(pub K);

impl<K: AsRef<[u8]>> KeyRange for Prefix<K> {
    fn half_open(&self) -> (Cow<'_, [u8]>, Option<Cow<'_, [u8]>>) {
        let prefix = self.0.as_ref();
        let last = prefix.iter().rposition(|&byte| byte != u8::MAX);
        (prefix.into(), last.map(|last| [&prefix[..last], &[prefix[last] + 1]].concat().into()))
    }
}

impl<K: AsRef<[u8]>, R: KeyRange> KeyRange for (Prefix<K>, R) {
    fn half_open(&self) -> (Cow<'_, [u8]>, Option<Cow<'_, [u8]>>) {
        let ((first, end), (lower, upper)) = (self.0.half_open(), self.1.half_open());
        (first.max(lower), end.into_iter().chain(upper).min())
    }
}

impl KeyRange for ops::RangeFull {
    fn half_open(&self) -> (Cow<'_, [u8]>, Option<Cow<'_, [u8]>>) {
        (Cow::default(), None)
    }
}

fn successor(key: &[u8]) -> Cow<'_, [u8]> {
    [key, &[0]].concat().into()
}

macro_rules! key_ranges {
    ($($range:ty),*) => {$(
        impl<K: AsRef<[u8]>> KeyRange for $range {
            fn half_open(&self) -> (Cow<'_, [u8]>, Option<Cow<'_, [u8]>>) {
                let lower = match RangeBounds::<K>::start_bound(self) {
                    Bound::Included(key) => key.as_ref().into(),
                    Bound::Excluded(key) => successor(key.as_ref()),
                    Bound::Unbounded => Cow::default(),
                };
                let upper = match RangeBounds::<K>::end_bound(self) {
                    Bound::Included(key) => Some(successor(key.as_ref())),
                    Bound::Excluded(key) => Some(key.as_ref().into()),
                    Bound::Unbounded => None,
                };
                (lower, upper)
            }
        }
    )*};
}

key_ranges!(
    ops::Range<K>,
    ops::RangeInclusive<K>,
    ops::RangeFrom<K>,
    ops::RangeTo<K>,
    ops::RangeToInclusive<K>,
    (Bound<K>, Bound<K>)
);

/// Calls `call` with the bounds as the C API takes them. They are valid until it returns.
pub(crate) fn with_bounds<T>(
    range: impl KeyRange,
    call: impl FnOnce(*const u8, usize, *const u8, usize) -> T,
) -> T {
    let (lower, upper) = range.half_open();
    let (upper, upper_size) = upper.as_ref().map_or((ptr::null(), 0), |up| (up.as_ptr(), up.len()));
    call(lower.as_ptr(), lower.len(), upper, upper_size)
}

// SPDX-License-Identifier: Apache-2.0
//! The methods of iterators that pass over entries: what they read, and that they hide no error.

use std::panic::{AssertUnwindSafe, catch_unwind};

use firn::{Compression, Database, ErrorKind, Iter, Options, Result};

use crate::{MINUTE, failure, in_memory};

type Pair = (Vec<u8>, Vec<u8>);

/// Returns the number of the entry that `pick` takes from twenty, and how many values it has read.
fn picked(pick: impl FnOnce(Iter) -> Option<Result<Pair>>) -> Result<(u8, u64)> {
    const SIZE: usize = 100_000;
    let db = in_memory(Options::new().compression(Compression::None));
    (0..20).try_for_each(|number| db.put([number], [number; SIZE]))?;
    db.flush()?;
    let before = db.statistics().table_bytes_read;
    let (key, value) = pick(db.range(..)).unwrap()?;
    assert!(value == [key[0]; SIZE]);
    Ok((key[0], (db.statistics().table_bytes_read - before) / SIZE as u64))
}

#[test]
fn only_the_returned_value_is_read() -> Result<()> {
    assert_eq!(picked(|entries| Iter::last(entries))?, (19, 1));
    Ok(())
}

fn assert_no_error_is_skipped<T, I: DoubleEndedIterator<Item = Result<T>>>(
    failing: impl Fn() -> I,
) {
    for item in [failing().nth(3), failing().nth_back(3), I::last(failing())] {
        assert_eq!(failure(item.unwrap()), ErrorKind::Closed);
    }
    assert!(catch_unwind(AssertUnwindSafe(|| failing().count())).is_err());
    for n in 1..4 {
        assert!(failing().skip(n).collect::<Result<Vec<_>>>().is_err());
        assert!(failing().rev().skip(n).take(5).collect::<Result<Vec<_>>>().is_err());
        assert!((1..=2).contains(&failing().skip(n).step_by(n).take(5).count()));
    }
}

#[test]
fn no_error_is_skipped() -> Result<()> {
    let closed = Database::in_memory()?.keyspace("closed")?;
    assert_no_error_is_skipped(|| closed.range(..));
    assert_no_error_is_skipped(|| closed.range(..).keys());
    Ok(())
}

#[test]
#[should_panic(expected = "cannot count")]
fn lost_changes_are_not_counted() {
    let db = in_memory(Options::new().change_retention(MINUTE));
    _ = db.changes_since(u64::MAX).unwrap().count();
}

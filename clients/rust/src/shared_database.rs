// SPDX-License-Identifier: Apache-2.0
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use crate::database::close;
use crate::{Database, Result, callbacks};

/// A [`Database`] that is cheap to clone, such as for the state of a service. Dropping the last
/// clone closes it and ignores errors.
///
/// ```
/// let db = firn::Database::in_memory()?.into_shared();
/// let clone = db.clone();
/// drop(db);
/// std::thread::spawn(move || clone.put("job", "done")).join().unwrap()?;
/// # Ok::<(), firn::Error>(())
/// ```
#[derive(Clone, Debug)]
pub struct SharedDatabase(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    database: Database,
    // The library's second close succeeds at once, even if the first is still running or has failed.
    closed: OnceLock<Result<()>>,
}

impl SharedDatabase {
    pub(crate) fn new(database: Database) -> Self {
        Self(Arc::new(Shared { database, closed: OnceLock::new() }))
    }

    /// Like [`Database::close`], for all clones. Their calls then fail with
    /// [`Closed`](crate::ErrorKind::Closed). Closing another clone waits for the first close, and
    /// returns its result.
    pub fn close(self) -> Result<()> {
        callbacks::assert_outside(); // The first close waits for callbacks.
        self.0.closed.get_or_init(|| close(&self)).clone()
    }
}

impl Deref for SharedDatabase {
    type Target = Database;

    #[inline]
    fn deref(&self) -> &Database {
        &self.0.database
    }
}

// SPDX-License-Identifier: Apache-2.0
use std::ops::Deref;
use std::path::Path;
use std::ptr;
use std::time::Duration;

use crate::database::c_path;
use crate::error::{Error, Result, check};
use crate::options::Purpose;
use crate::{Archive, Database, Options, ffi, time};

/// Follows a database that another process or handle is writing, a few milliseconds behind. It takes
/// no lock and changes no file. It sees whole batches, and never goes back.
///
/// It dereferences to a [`Database`] whose writes, checkpoints and backups fail with
/// [`ReadOnly`](crate::ErrorKind::ReadOnly). Threads can own it together in an
/// [`Arc`](std::sync::Arc).
///
/// ```
/// use std::time::Duration;
///
/// # let folder = tempfile::tempdir()?;
/// # let path = folder.path().join("shop.db");
/// let writer = firn::Database::open(&path)?;
/// let reader = firn::Reader::open(&path)?;
/// writer.put("price", "12")?;
/// reader.catch_up(Duration::from_secs(30))?;
/// assert_eq!(reader.get("price")?.unwrap(), b"12");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct Reader(Database);

/// How far a [`Reader`] has followed the writer.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReaderStatus {
    /// The last write that reads see.
    pub sequence: u64,
    /// Reads see every write that was acknowledged at least this long ago.
    pub lag: Duration,
    /// Why the last attempt to follow failed. If the attempts keep failing, reads fail too.
    pub error: Option<Error>,
}

impl Reader {
    /// Opens an existing database with the default options, and blocks until it has caught up.
    pub fn open(path: impl AsRef<Path>) -> Result<Self> {
        Self::open_with(path, &Options::new())
    }

    /// Like [`open`](Self::open). A reader holds unflushed writes in memory, so give it the writer's
    /// memory options. It also needs the writer's merge operators.
    pub fn open_with(path: impl AsRef<Path>, options: &Options) -> Result<Self> {
        let path = c_path(path)?;
        // SAFETY: The path is a C string, and the function opens a database with these options.
        unsafe {
            Database::open_by(options, Purpose::Other, |options, raw| {
                ffi::firn_open_reader(path.as_ptr(), options, raw)
            })
            .map(Self)
        }
    }

    /// Follows a database through its archive, on any machine. It downloads the log, and of the
    /// tables only the blocks that it reads. [`catch_up`](Self::catch_up) and the lag refer to the
    /// archive, so the writer's [own lag](crate::ArchiveStatus::lag) comes on top.
    pub fn open_archive(archive: &Archive, options: &Options) -> Result<Self> {
        // SAFETY: The store is live, and the function opens a database with these options. Without
        // a directory, it takes the option `cache_directory`.
        unsafe {
            Database::open_by(options, Purpose::ArchiveReader, |options, raw| {
                ffi::firn_open_archive_reader(archive.raw(), ptr::null(), options, raw)
            })
            .map(Self)
        }
    }

    /// Blocks until reads see every write that was acknowledged before this call. Fails with
    /// [`Busy`](crate::ErrorKind::Busy) after the timeout, and with
    /// [`NotFound`](crate::ErrorKind::NotFound) if the database was deleted or replaced.
    pub fn catch_up(&self, timeout: Duration) -> Result<()> {
        // SAFETY: The reader is live.
        unsafe { check(ffi::firn_catch_up(self.raw(), time::milliseconds(timeout))) }
    }

    /// Returns the position and the lag, without waiting for the disk.
    pub fn status(&self) -> ReaderStatus {
        let (mut sequence, mut lag) = (0, 0);
        // SAFETY: The reader and both results are live.
        let following =
            unsafe { check(ffi::firn_get_reader_status(self.raw(), &mut sequence, &mut lag)) };
        ReaderStatus { sequence, lag: Duration::from_micros(lag), error: following.err() }
    }
}

impl Deref for Reader {
    type Target = Database;

    fn deref(&self) -> &Database {
        &self.0
    }
}

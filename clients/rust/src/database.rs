// SPDX-License-Identifier: Apache-2.0
use std::ffi::{CString, OsString};
use std::ops::Deref;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};
use std::ptr;
use std::time::Duration;

use crate::error::{Error, Result, c_string, check};
use crate::handle::Handle;
use crate::keyspace::name_of;
use crate::options::Purpose;
use crate::pinned::take_value;
use crate::{
    ArchiveStatus, BulkLoad, Changes, Keyspace, KeyspaceOptions, MirrorStatus, MutableOption,
    Options, ScrubStatus, SharedDatabase, Statistics, callbacks, ffi, time,
};

/// An open database. It dereferences to its default [`Keyspace`], which has the reads and writes.
///
/// Dropping it closes it and ignores errors. A directory can be open for writing only once; others
/// can open a [`Reader`](crate::Reader).
///
/// Threads share it by reference, or own it together through [`into_shared`](Self::into_shared).
/// `db.clone()` only clones the default keyspace, which does not keep the database open.
#[derive(Debug)]
pub struct Database(Keyspace);

impl Database {
    /// Opens or creates the database in a directory. After a crash, it first replays the log.
    /// With the feature `client`, the path may be the URL of a [cluster](crate#clusters).
    pub fn open(path: impl AsRef<Path>) -> Result<Self> {
        Self::open_with(path, &Options::new())
    }

    /// Like [`open`](Self::open), with options.
    pub fn open_with(path: impl AsRef<Path>, options: &Options) -> Result<Self> {
        let path = c_path(path)?;
        // SAFETY: The path is a C string, and the function opens a database with these options.
        unsafe {
            Self::open_by(options, Purpose::Other, |options, raw| {
                ffi::firn_open(path.as_ptr(), options, raw)
            })
        }
    }

    /// Creates a database that has no files, for caches and tests.
    pub fn in_memory() -> Result<Self> {
        Self::open_with("in-memory", &Options::new().in_memory(true))
    }

    /// Syncs the log, stops background work, and reports what dropping the database would ignore.
    pub fn close(self) -> Result<()> {
        close(&self)
    }

    /// Returns a handle whose clones all keep the database open.
    pub fn into_shared(self) -> SharedDatabase {
        SharedDatabase::new(self)
    }

    /// Deletes a database that is not open, and its directory if that is then empty.
    pub fn destroy(path: impl AsRef<Path>) -> Result<()> {
        callbacks::assert_outside();
        // SAFETY: The path is a C string.
        unsafe { check(ffi::firn_destroy(c_path(path)?.as_ptr())) }
    }

    /// Opens a keyspace, and creates it if needed.
    pub fn keyspace(&self, name: &str) -> Result<Keyspace> {
        self.open_keyspace(name, None)
    }

    /// Like [`keyspace`](Self::keyspace), and stores the options with it.
    pub fn keyspace_with(&self, name: &str, options: &KeyspaceOptions) -> Result<Keyspace> {
        self.open_keyspace(name, Some(options.to_handle()?))
    }

    /// Returns the sorted names of all keyspaces besides the default one. It fails if a name has
    /// a zero byte or is not UTF-8.
    pub fn keyspaces(&self) -> Result<Vec<String>> {
        let mut names = ptr::null_mut();
        // SAFETY: The database is live, and the value is new.
        let names = unsafe {
            check(ffi::firn_keyspaces(self.raw(), &mut names))?;
            take_value(names).unwrap_or_default()
        };
        names.split(|&byte| byte == 0).filter(|name| !name.is_empty()).map(name_of).collect()
    }

    /// Deletes a keyspace and its contents.
    pub fn drop_keyspace(&self, name: &str) -> Result<()> {
        // SAFETY: The database is live, and the name is a slice.
        unsafe { check(ffi::firn_drop_keyspace(self.raw(), name.as_ptr(), name.len())) }
    }

    /// Starts a bulk load into the default keyspace.
    pub fn bulk_load(&self) -> Result<BulkLoad<'_>> {
        BulkLoad::new(self)
    }

    /// Starts a bulk load into a keyspace of this database.
    /// Values expire after the handle's [`expire_after`](crate::WriteOptions::expire_after).
    pub fn bulk_load_into<'a>(&'a self, keyspace: &'a Keyspace) -> Result<BulkLoad<'a>> {
        if !self.is_same_database(keyspace) {
            return Err(Error::invalid_argument("the keyspace belongs to a different database"));
        }
        BulkLoad::new(keyspace)
    }

    /// Streams the writes after the sequence of a snapshot, or of the last change seen.
    /// [`changes_since_with`](Keyspace::changes_since_with) can filter them, and wait for new ones.
    pub fn changes_since(&self, sequence: u64) -> Result<Changes<'_>> {
        Changes::new(self, sequence)
    }

    /// Makes every acknowledged write survive power loss.
    pub fn sync(&self) -> Result<()> {
        // SAFETY: The database is live.
        unsafe { check(ffi::firn_sync(self.raw())) }
    }

    /// Writes the memtable to a table, and blocks until that is done.
    pub fn flush(&self) -> Result<()> {
        // SAFETY: The database is live.
        unsafe { check(ffi::firn_flush(self.raw())) }
    }

    /// Changes an option while the database is open.
    pub fn set_option(&self, option: MutableOption) -> Result<()> {
        let (name, value) = option.name_and_value();
        // SAFETY: The database is live, and the name is a C string.
        unsafe { check(ffi::firn_set_option(self.raw(), name.as_ptr(), value)) }
    }

    /// Creates a cheap, consistent copy that hard-links the tables and can be opened on its own. The
    /// path must be new, and on the same file system.
    pub fn checkpoint(&self, path: impl AsRef<Path>) -> Result<()> {
        let path = c_path(path)?;
        // SAFETY: The database is live, and the path is a C string.
        unsafe { check(ffi::firn_checkpoint(self.raw(), path.as_ptr())) }
    }

    /// Creates a backup in a new numbered directory under `folder`, and returns its path. The folder
    /// may be on another file system. A backup shares unchanged files with the previous one, but can
    /// be opened, restored and destroyed independently.
    ///
    /// ```
    /// use firn::Database;
    ///
    /// # let folder = tempfile::tempdir()?;
    /// # let folder = folder.path();
    /// let db = Database::open(folder.join("app.db"))?;
    /// db.put("user:1", "Alice")?;
    /// let backup = db.backup(folder.join("backups"))?;
    /// Database::restore(backup, folder.join("restored.db"))?;
    /// assert!(Database::open(folder.join("restored.db"))?.get("user:1")?.is_some());
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn backup(&self, folder: impl AsRef<Path>) -> Result<PathBuf> {
        let (folder, mut path) = (c_path(folder)?, ptr::null_mut());
        // SAFETY: The database is live, the folder is a C string, and the value is new.
        unsafe {
            check(ffi::firn_backup(self.raw(), folder.as_ptr(), &mut path))?;
            Ok(OsString::from_vec(take_value(path).unwrap_or_default()).into())
        }
    }

    /// Restores a [backup](Self::backup) into a new directory.
    pub fn restore(backup: impl AsRef<Path>, path: impl AsRef<Path>) -> Result<()> {
        callbacks::assert_outside();
        // SAFETY: Both paths are C strings.
        unsafe { check(ffi::firn_restore(c_path(backup)?.as_ptr(), c_path(path)?.as_ptr())) }
    }

    /// Blocks until a restore from the [archive](Options::archive) has every acknowledged write.
    /// Fails with [`Unavailable`](crate::ErrorKind::Unavailable) and the cause after the timeout.
    pub fn sync_archive(&self, timeout: Duration) -> Result<()> {
        // SAFETY: The database is live.
        unsafe { check(ffi::firn_sync_archive(self.raw(), time::milliseconds(timeout))) }
    }

    /// Returns the lag and the counters of the [archive](Options::archive). Fails with
    /// [`InvalidArgument`](crate::ErrorKind::InvalidArgument) if there is none.
    pub fn archive_status(&self) -> Result<ArchiveStatus> {
        let mut text = ptr::null_mut();
        // SAFETY: The database is live, and the value is new.
        let text = unsafe {
            check(ffi::firn_get_archive_status(self.raw(), &mut text))?;
            take_value(text).unwrap_or_default()
        };
        Ok(ArchiveStatus::parse(&String::from_utf8_lossy(&text)))
    }

    /// Checks the checksum of every block of every table, and returns the bytes read.
    pub fn verify(&self) -> Result<u64> {
        let mut bytes = 0;
        // SAFETY: The database and the result are live.
        unsafe { check(ffi::firn_verify(self.raw(), &mut bytes)) }.map(|()| bytes)
    }

    /// Starts or changes the background scrub, which rereads all files to find damage before a read
    /// does. It waits for `pause` between passes. A rate of 0 stops it.
    pub fn set_scrub(&self, bytes_per_second: u64, pause: Duration) -> Result<()> {
        let pause = time::milliseconds(pause);
        // SAFETY: The database is live.
        unsafe { check(ffi::firn_set_scrub(self.raw(), bytes_per_second, pause)) }
    }

    /// Returns the scrub's progress, and any known damage. On a cluster, it is empty.
    pub fn scrub_status(&self) -> ScrubStatus {
        if self.is_remote() {
            return ScrubStatus::default(); // The library's refusal is no damage.
        }
        let (mut passes, mut bytes_read) = (0, 0);
        // SAFETY: The database and both results are live.
        let damage =
            unsafe { check(ffi::firn_get_scrub_status(self.raw(), &mut passes, &mut bytes_read)) };
        ScrubStatus { passes, bytes_read, damage: damage.err() }
    }

    /// Returns the state of the mirror that a URL such as `firn://db1/prices?mirror=1s` asks for, or
    /// `None` without a mirror. It never waits for the cluster.
    pub fn mirror_status(&self) -> Option<MirrorStatus> {
        MirrorStatus::of(self)
    }

    /// Returns the engine's counters. On a cluster, they are 0.
    pub fn statistics(&self) -> Statistics {
        Statistics::parse(&self.statistics_text())
    }

    /// Returns the largest [`applied_index`](crate::WriteOptions::applied_index) that has been
    /// flushed, or 0. On a cluster, it is always 0.
    pub fn applied_index(&self) -> u64 {
        // SAFETY: The database is live.
        unsafe { ffi::firn_applied_index(self.raw()) }
    }

    pub(crate) fn statistics_text(&self) -> String {
        // SAFETY: The database is live, and the value is new.
        let text = unsafe { take_value(ffi::firn_statistics(self.raw())) };
        String::from_utf8_lossy_owned(text.unwrap_or_default())
    }

    /// # Safety
    ///
    /// `open` returns a new error, or stores a new database that has the options it receives.
    pub(crate) unsafe fn open_by(
        options: &Options,
        purpose: Purpose,
        open: impl FnOnce(
            *const ffi::firn_options,
            *mut *mut ffi::firn_database,
        ) -> *mut ffi::firn_error,
    ) -> Result<Self> {
        #[cfg(feature = "client")]
        // SAFETY: The function is thread-safe, and may be repeated.
        unsafe {
            ffi::firn_client_enable()
        };
        let (options, mut raw) = (options.to_handle(purpose)?, ptr::null_mut());
        // SAFETY: The options are live. On success the database is new, and it keeps the callbacks
        // that it may call.
        unsafe {
            check(open(options.raw(), &mut raw))?;
            Ok(Self(Keyspace::new(Handle::new(raw).keeping(options.callbacks().cloned()))))
        }
    }

    fn open_keyspace(
        &self,
        name: &str,
        options: Option<Handle<'_, ffi::firn_options>>,
    ) -> Result<Keyspace> {
        c_string("keyspace", name.as_bytes())?; // The C API returns names as C strings.
        let options = options.as_ref().map_or(ptr::null_mut(), Handle::raw);
        let mut raw = ptr::null_mut();
        // SAFETY: The handles are live, and the name is a slice. On success the keyspace is new, and
        // it keeps the callbacks that it may call.
        unsafe {
            check(ffi::firn_keyspace(self.raw(), name.as_ptr(), name.len(), options, &mut raw))?;
            Ok(Keyspace::new(Handle::new(raw).keeping(self.handle.callbacks().cloned())))
        }
    }
}

impl Deref for Database {
    type Target = Keyspace;

    #[inline]
    fn deref(&self) -> &Keyspace {
        &self.0
    }
}

impl Drop for Database {
    // Clones of the default keyspace may keep the handle alive, so freeing it would be too late.
    fn drop(&mut self) {
        let database = self.0.clone();
        callbacks::run_outside(move || drop(close(&database)));
    }
}

pub(crate) fn close(database: &Keyspace) -> Result<()> {
    // SAFETY: The database is live. Closing may be repeated, and may race with other calls.
    unsafe { check(ffi::firn_close(database.raw())) }
}

pub(crate) fn c_path(path: impl AsRef<Path>) -> Result<CString> {
    c_string("path", path.as_ref().as_os_str().as_bytes())
}

// SPDX-License-Identifier: Apache-2.0
use std::ffi::c_void;
use std::path::Path;
use std::ptr;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use crate::database::c_path;
use crate::error::{Error, Result, check};
use crate::handle::Handle;
use crate::options::Purpose;
use crate::status_lines::StatusLines;
use crate::{Database, Options, callbacks, ffi, time};

/// A continuous backup of one database in a directory or a bucket. It is about a second behind,
/// can be restored to any moment within its retention, and can hold the tables that exceed a
/// [local limit](Options::local_bytes_max). A database writes it through [`Options::archive`].
///
/// The methods here need no open database, and change nothing in the archive. They fail with
/// [`Unavailable`](crate::ErrorKind::Unavailable) if the store does not answer, with
/// [`NotFound`](crate::ErrorKind::NotFound) if it has no archive or not that moment, and with
/// [`Corruption`](crate::ErrorKind::Corruption) if an object is damaged or missing.
///
/// ```
/// use firn::{Archive, Database, Moment, Options};
///
/// # let folder = tempfile::tempdir()?;
/// # let folder = folder.path();
/// let archive = Archive::in_directory(folder.join("archive"))?;
/// let db = Database::open_with(folder.join("app.db"), &Options::new().archive(&archive))?;
/// db.put("user:1", "Alice")?;
/// let before = db.snapshot().sequence();
/// db.delete_range(..)?;
/// db.close()?;
///
/// archive.restore(folder.join("restored.db"), Moment::Sequence(before))?;
/// assert!(Database::open(folder.join("restored.db"))?.contains_key("user:1")?);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct Archive(Arc<Handle<'static, ffi::firn_store>>);

/// Selects a state of an [`Archive`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Moment {
    /// The newest state.
    Latest,
    /// All batches up to this time by the writer's clock, including the rest of its millisecond.
    /// To exclude a write that follows at once, use a sequence.
    Time(SystemTime),
    /// All batches up to this [sequence](crate::Snapshot::sequence).
    Sequence(u64),
}

/// A state of an archived database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ArchivePoint {
    /// By the writer's clock.
    pub time: SystemTime,
    /// The last write that the state has.
    pub sequence: u64,
}

/// A period in which every moment can be restored.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ArchiveSpan {
    /// The oldest state.
    pub first: ArchivePoint,
    /// The newest state.
    pub last: ArchivePoint,
    /// Why it does not continue the previous span, such as "bulk load".
    pub cause: String,
}

/// What [`Archive::verify`] has checked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ArchiveReport {
    /// The number of objects.
    pub objects: u64,
    /// Their total size.
    pub bytes: u64,
}

impl Archive {
    /// Names an archive by a URL such as `s3://bucket/prefix?region=eu-west-1`, or by the path of a
    /// directory. Credentials come from the variables and files of the AWS command line. It makes no
    /// request, so a missing bucket shows at the first call.
    ///
    /// Without the feature `s3`, a URL fails with [`Unsupported`](crate::ErrorKind::Unsupported).
    pub fn open(location: &str) -> Result<Self> {
        if !is_url(location) {
            return Self::in_directory(location);
        }
        #[cfg(feature = "s3")]
        {
            let url = crate::error::c_string("URL", location.as_bytes())?;
            // SAFETY: The URL is a C string, and on success the store is new.
            unsafe { Self::open_by(|store| ffi::firn_open_store(url.as_ptr(), store)) }
        }
        #[cfg(not(feature = "s3"))]
        Err(Error::unsupported(
            "this build cannot open the URL of an archive: add features = [\"s3\"] to firn in \
             Cargo.toml, or name a directory",
        ))
    }

    /// Names an archive in a directory, which the first upload creates. It may be on a network file
    /// system.
    pub fn in_directory(path: impl AsRef<Path>) -> Result<Self> {
        if is_url(&path.as_ref().to_string_lossy()) {
            return Err(Error::invalid_argument(
                "the directory of an archive is a URL: call Archive::open, with the feature s3",
            ));
        }
        let path = c_path(path)?;
        // SAFETY: The path is a C string, and on success the store is new.
        unsafe { Self::open_by(|store| ffi::firn_open_directory_store(path.as_ptr(), store)) }
    }

    /// Returns what can be restored, oldest first.
    pub fn spans(&self) -> Result<Vec<ArchiveSpan>> {
        let mut spans = Vec::<ArchiveSpan>::new();
        // SAFETY: The store is live, and the context has the type that `push_span` expects.
        unsafe { check(ffi::firn_list_archive(self.raw(), push_span, (&raw mut spans).cast())) }?;
        Ok(spans)
    }

    /// Reads every object that any restore needs, and checks every checksum. The error has a line
    /// for each damaged object.
    pub fn verify(&self) -> Result<ArchiveReport> {
        let mut report = ArchiveReport::default();
        let (objects, bytes) = (&mut report.objects, &mut report.bytes);
        // SAFETY: The store and both results are live.
        unsafe { check(ffi::firn_verify_archive(self.raw(), objects, bytes)) }.map(|()| report)
    }

    /// Creates a database in a new or empty directory, and returns the state that it has. The
    /// database does not depend on the archive. An interrupted restore may be repeated.
    pub fn restore(&self, path: impl AsRef<Path>, moment: Moment) -> Result<ArchivePoint> {
        self.restore_with(path, moment, &Options::new())
    }

    /// Like [`restore`](Self::restore), with only the threads that the options allow.
    pub fn restore_with(
        &self,
        path: impl AsRef<Path>,
        moment: Moment,
        options: &Options,
    ) -> Result<ArchivePoint> {
        let (store, path, options) =
            (self.raw(), c_path(path)?, options.to_handle(Purpose::Other)?);
        let mut restored = ffi::firn_archive_point { time: 0, sequence: 0 };
        // SAFETY: The handles, the moment and the result are live, and the path is a C string.
        moment.with_pointers(|time, sequence| unsafe {
            let (path, options) = (path.as_ptr(), options.raw());
            let restore = ffi::firn_restore_archive_with_options;
            check(restore(store, path, time, sequence, options, &mut restored))
        })?;
        Ok(ArchivePoint::new(&restored))
    }

    /// Opens a past state read-only, and downloads only the blocks that it reads. `scratch` must be
    /// a new or empty directory. It holds a cache and the replayed log; delete it after use.
    pub fn open_at(
        &self,
        scratch: impl AsRef<Path>,
        moment: Moment,
        options: &Options,
    ) -> Result<Database> {
        let (store, scratch) = (self.raw(), c_path(scratch)?);
        // SAFETY: The store and the moment are live, and the path is a C string. The function opens
        // a database with these options.
        moment.with_pointers(|time, sequence| unsafe {
            Database::open_by(options, Purpose::Other, |options, database| {
                let scratch = scratch.as_ptr();
                ffi::firn_open_archive_at(store, scratch, time, sequence, options, database)
            })
        })
    }

    pub(crate) fn raw(&self) -> *mut ffi::firn_store {
        self.0.raw()
    }

    /// # Safety
    ///
    /// `open` returns a new error, or stores a new store and returns null.
    pub(crate) unsafe fn open_by(
        open: impl FnOnce(*mut *mut ffi::firn_store) -> *mut ffi::firn_error,
    ) -> Result<Self> {
        callbacks::assert_outside();
        let mut store = ptr::null_mut();
        // SAFETY: Guaranteed by the caller.
        unsafe {
            check(open(&mut store))?;
            Ok(Self(Arc::new(Handle::new(store))))
        }
    }
}

impl Moment {
    /// Calls `call` with the time and the sequence as the C API takes them.
    fn with_pointers<T>(self, call: impl FnOnce(*const u64, *const u64) -> T) -> T {
        match self {
            Self::Latest => call(ptr::null(), ptr::null()),
            Self::Time(time) => call(&time::to_unix(time), ptr::null()),
            Self::Sequence(sequence) => call(ptr::null(), &sequence),
        }
    }
}

impl ArchivePoint {
    fn new(point: &ffi::firn_archive_point) -> Self {
        Self { time: time::from_unix(point.time), sequence: point.sequence }
    }
}

fn is_url(location: &str) -> bool {
    location.split_once("://").is_some_and(|(scheme, _)| !scheme.contains('/'))
}

unsafe extern "C" fn push_span(context: *mut c_void, span: *const ffi::firn_archive_span) {
    // SAFETY: The context is the vector of the running `spans`, and the span is valid in this call.
    let (spans, span, cause) =
        unsafe { (&mut *context.cast::<Vec<ArchiveSpan>>(), &*span, ffi::text((*span).cause)) };
    let (first, last) = (ArchivePoint::new(&span.first), ArchivePoint::new(&span.last));
    spans.push(ArchiveSpan { first, last, cause: cause.into_owned() });
}

/// How far a database has [archived](Database::archive_status) its writes. The counters start at
/// zero when it is opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ArchiveStatus {
    /// The age of the oldest write that a restore would miss, or zero if there is none.
    pub lag: Duration,
    /// A restore has all writes up to this one.
    pub archived_sequence: u64,
    /// The most urgent failure. It is retried unless archiving has stopped.
    pub error: Option<String>,
    /// Whether another writer has taken the archive over, which stops this one permanently.
    pub is_stopped: bool,
    /// Gaps in the history.
    pub gaps: u64,
    /// Compressed size of the writes that await their upload.
    pub backlog_bytes: u64,
    /// What [`Options::local_bytes_max`] limits.
    pub local_bytes: u64,
    /// Size of the tables that are only in the store.
    pub cold_bytes: u64,
    /// Gets sent to the store.
    pub read_requests: u64,
    /// Puts, lists and deletes sent to the store.
    pub write_requests: u64,
    /// Bytes read from the store.
    pub bytes_downloaded: u64,
    /// Bytes written to the store.
    pub bytes_uploaded: u64,
}

impl ArchiveStatus {
    pub(crate) fn parse(text: &str) -> Self {
        let lines = StatusLines::new(text);
        let number = |name: &str| lines.number(name);
        Self {
            lag: Duration::from_millis(number("lag_ms")),
            archived_sequence: number("archived_sequence"),
            error: lines.error(),
            is_stopped: number("is_stopped") != 0,
            gaps: number("gaps"),
            backlog_bytes: number("backlog_bytes"),
            local_bytes: number("local_bytes"),
            cold_bytes: number("cold_bytes"),
            read_requests: number("read_requests"),
            write_requests: number("write_requests"),
            bytes_downloaded: number("bytes_downloaded"),
            bytes_uploaded: number("bytes_uploaded"),
        }
    }
}

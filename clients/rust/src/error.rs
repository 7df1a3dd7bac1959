// SPDX-License-Identifier: Apache-2.0
use std::ffi::{CString, c_int};
use std::{fmt, io};

use crate::ffi;

/// The result of a call that can fail. A missing key is `Ok(None)`, not an error.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// What failed, where and why. Match on its [kind](Error::kind), not on the message.
///
/// ```
/// use firn::{Database, ErrorKind, Options};
///
/// let existing = Options::new().create_if_missing(false);
/// let error = Database::open_with("no/such.db", &existing).unwrap_err();
/// assert_eq!(error.kind(), ErrorKind::NotFound);
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    kind: ErrorKind,
    message: String,
    write_id: Option<Box<str>>,
}

/// The cause of an [`Error`], which implies what to do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ErrorKind {
    /// The request can never succeed as it stands.
    InvalidArgument,
    /// The database or keyspace does not exist, or the changes are no longer retained.
    NotFound,
    /// The database or file to be created already exists.
    AlreadyExists,
    /// Another handle or process has the database open, or a reader has not caught up.
    Busy,
    /// A file is damaged. Other data stays readable.
    Corruption,
    /// A system call failed. After a failed write or sync, reopen the database.
    Io,
    /// Disk space or descriptors ran out. Free some and retry; there is no need to reopen.
    NoSpace,
    /// The database was opened read-only, or became so after a failure.
    ReadOnly,
    /// A file needs another version, the key's merge operator is missing or has failed, or a
    /// cluster does not offer the call.
    Unsupported,
    /// The database was closed.
    Closed,
    /// Another writer changed data that the transaction read. Retry the transaction.
    Conflict,
    /// The cluster or the archive's object store is failing. Retry later.
    Unavailable,
    /// A cluster may or may not apply the write. Before you repeat it,
    /// [settle](crate::Keyspace::settle) it, or read through the same database. A read through another
    /// can miss a write that is applied afterwards.
    UnknownOutcome,
    /// The member of a cluster that held the snapshot has failed or dropped it. Start again.
    SnapshotLost,
}

impl Error {
    /// Returns the cause.
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// Returns the ID of the write whose outcome is unknown, for [`settle`](crate::Keyspace::settle).
    pub fn write_id(&self) -> Option<&str> {
        self.write_id.as_deref()
    }

    pub(crate) fn invalid_argument(context: impl fmt::Display) -> Self {
        let message = format!("invalid argument: {context}");
        Self { kind: ErrorKind::InvalidArgument, message, write_id: None }
    }

    pub(crate) fn unsupported(context: impl fmt::Display) -> Self {
        let message = format!("unsupported: {context}");
        Self { kind: ErrorKind::Unsupported, message, write_id: None }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}

impl std::error::Error for Error {}

impl From<Error> for io::Error {
    fn from(error: Error) -> Self {
        let kind = match error.kind {
            ErrorKind::InvalidArgument => io::ErrorKind::InvalidInput,
            ErrorKind::NotFound => io::ErrorKind::NotFound,
            ErrorKind::AlreadyExists => io::ErrorKind::AlreadyExists,
            ErrorKind::Busy => io::ErrorKind::ResourceBusy,
            ErrorKind::Corruption => io::ErrorKind::InvalidData,
            ErrorKind::NoSpace => io::ErrorKind::StorageFull,
            ErrorKind::Unsupported => io::ErrorKind::Unsupported,
            _ => io::ErrorKind::Other,
        };
        Self::new(kind, error)
    }
}

fn kind_of(code: c_int) -> ErrorKind {
    match code {
        ffi::FIRN_INVALID_ARGUMENT => ErrorKind::InvalidArgument,
        ffi::FIRN_NOT_FOUND => ErrorKind::NotFound,
        ffi::FIRN_ALREADY_EXISTS => ErrorKind::AlreadyExists,
        ffi::FIRN_BUSY => ErrorKind::Busy,
        ffi::FIRN_CORRUPTION => ErrorKind::Corruption,
        ffi::FIRN_IO => ErrorKind::Io,
        ffi::FIRN_NO_SPACE => ErrorKind::NoSpace,
        ffi::FIRN_READ_ONLY => ErrorKind::ReadOnly,
        ffi::FIRN_UNSUPPORTED => ErrorKind::Unsupported,
        ffi::FIRN_CLOSED => ErrorKind::Closed,
        ffi::FIRN_CONFLICT => ErrorKind::Conflict,
        ffi::FIRN_UNAVAILABLE => ErrorKind::Unavailable,
        ffi::FIRN_UNKNOWN_OUTCOME => ErrorKind::UnknownOutcome,
        ffi::FIRN_SNAPSHOT_LOST => ErrorKind::SnapshotLost,
        _ => ErrorKind::Unsupported, // From a later library.
    }
}

/// # Safety
///
/// `error` is null, or a new error that nothing else frees.
#[inline]
pub(crate) unsafe fn check(error: *mut ffi::firn_error) -> Result<()> {
    if error.is_null() {
        return Ok(());
    }
    // SAFETY: The error is live, and its texts are copied before it is freed.
    unsafe {
        let kind = kind_of(ffi::firn_error_code(error));
        let message = ffi::text(ffi::firn_error_text(error)).into_owned();
        let write_id = ffi::firn_error_write_id(error);
        let write_id = (!write_id.is_null()).then(|| ffi::text(write_id).into());
        ffi::firn_error_free(error);
        Err(Error { kind, message, write_id })
    }
}

/// Converts a path or name, which the error calls `what`.
pub(crate) fn c_string(what: &str, bytes: &[u8]) -> Result<CString> {
    CString::new(bytes).map_err(|_| {
        let mut shown = bytes.escape_ascii().to_string();
        if let Some(scheme_end) = shown.find("://") {
            shown.replace_range(scheme_end.., "://..."); // A URL may hold a secret.
        }
        Error::invalid_argument(format_args!("{what} \"{shown}\" has a zero byte"))
    })
}

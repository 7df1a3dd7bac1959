// SPDX-License-Identifier: Apache-2.0
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::{callbacks, ffi};

/// Ends the wait of a stream from another thread. [`Changes::closer`](crate::Changes::closer)
/// returns it. It keeps neither the stream nor the database alive, and dropping it does nothing.
///
/// ```
/// use firn::{ChangeOptions, Database, ErrorKind, Options};
/// use std::time::Duration;
///
/// let options = Options::new().in_memory(true).change_retention(Duration::from_hours(1));
/// let db = Database::open_with("feed", &options)?;
/// let mut changes = db.changes_since_with(0, &ChangeOptions::new().wait(Duration::MAX))?;
/// let closer = changes.closer();
/// std::thread::spawn(move || closer.close());
/// assert_eq!(changes.next().unwrap().unwrap_err().kind(), ErrorKind::Closed);
/// # Ok::<(), firn::Error>(())
/// ```
#[derive(Clone, Debug)]
pub struct ChangesCloser(Arc<Mutex<Option<Stream>>>);

#[derive(Debug)]
struct Stream(*const ffi::firn_change_stream);

// SAFETY: The pointer is used only to close the stream, which any thread may do.
unsafe impl Send for Stream {}

impl ChangesCloser {
    /// # Safety
    ///
    /// The stream stays live until `detach` has returned.
    pub(crate) unsafe fn new(stream: *const ffi::firn_change_stream) -> Self {
        Self(Arc::new(Mutex::new(Some(Stream(stream)))))
    }

    /// Makes the stream's current and later calls of `next` fail with
    /// [`Closed`](crate::ErrorKind::Closed), and does not wait for them. Does nothing if the stream
    /// has been dropped.
    pub fn close(&self) {
        callbacks::assert_outside();
        if let Some(stream) = &*self.lock() {
            // SAFETY: The lock delays `detach`, so the stream is live. Closing may race with any
            // other call.
            unsafe { ffi::firn_change_stream_close(stream.0) };
        }
    }

    /// Once this returns, no clone uses the stream.
    pub(crate) fn detach(&self) {
        *self.lock() = None;
    }

    fn lock(&self) -> MutexGuard<'_, Option<Stream>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

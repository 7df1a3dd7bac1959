// SPDX-License-Identifier: Apache-2.0
use crate::error::{Error, Result, c_string, check};
use crate::{Keyspace, ffi};

/// What became of a write that failed with [`UnknownOutcome`](crate::ErrorKind::UnknownOutcome).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum WriteOutcome {
    /// The cluster has applied it.
    Applied,
    /// It has not been applied, and never will be. It is safe to repeat.
    NeverApplied,
    /// It can no longer be applied, but it may have been. Read to find out.
    Forgotten,
}

impl Keyspace {
    /// Decides the write with this [ID](Error::write_id): if it has not been applied yet, it never
    /// will be. Any handle or process of the same user may ask, repeatedly. Fails with
    /// [`UnknownOutcome`](crate::ErrorKind::UnknownOutcome) again if the cluster cannot decide yet.
    ///
    /// ```
    /// use firn::{Database, WriteOutcome};
    ///
    /// fn count_once(db: &Database) -> firn::Result<()> {
    ///     let Err(error) = db.add("visits", 1) else { return Ok(()) };
    ///     match error.write_id().map(|id| db.settle(id)).transpose()? {
    ///         Some(WriteOutcome::Applied) => Ok(()),
    ///         Some(WriteOutcome::NeverApplied) => count_once(db),
    ///         _ => Err(error),
    ///     }
    /// }
    /// # count_once(&Database::in_memory()?)?;
    /// # Ok::<(), firn::Error>(())
    /// ```
    pub fn settle(&self, write_id: &str) -> Result<WriteOutcome> {
        let (write_id, mut outcome) = (c_string("write ID", write_id.as_bytes())?, 0);
        // SAFETY: The handle and the result are live, and the ID is a C string.
        unsafe { check(ffi::firn_settle(self.raw(), write_id.as_ptr(), &mut outcome))? };
        match outcome {
            ffi::FIRN_WRITE_APPLIED => Ok(WriteOutcome::Applied),
            ffi::FIRN_WRITE_NEVER_APPLIED => Ok(WriteOutcome::NeverApplied),
            ffi::FIRN_WRITE_FORGOTTEN => Ok(WriteOutcome::Forgotten),
            _ => Err(Error::unsupported(format_args!("outcome {outcome}: upgrade the firn crate"))),
        }
    }
}

// SPDX-License-Identifier: Apache-2.0
//! The write options of a handle, and how those of several handles combine in one commit.

use std::time::{Duration, SystemTime};
use std::{cmp, mem};

use crate::error::{Error, Result, check};
use crate::handle::Handle;
use crate::{Durability, ffi, time};

/// [`WriteOptions`](crate::WriteOptions) as the integers of the C API.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct WriteSettings {
    pub durability: Option<u64>,
    pub expire_after: Option<u64>,
    pub applied_index: Option<u64>,
}

impl WriteSettings {
    /// Takes the options that are not set from `earlier`.
    pub fn or(self, earlier: Self) -> Self {
        Self {
            durability: self.durability.or(earlier.durability),
            expire_after: self.expire_after.or(earlier.expire_after),
            applied_index: self.applied_index.or(earlier.applied_index),
        }
    }

    /// Returns the settings of a commit that also has a write with `other`. Expiry belongs to each
    /// write, so it is not combined.
    pub fn strengthened_by(self, other: Self) -> Self {
        // The database's default may be either durability, so it ranks between them.
        let strength = |durability: &Option<u64>| match *durability {
            Some(durability) if durability == Durability::Process as u64 => 0,
            None => 1,
            Some(_) => 2,
        };
        Self {
            durability: cmp::max_by_key(self.durability, other.durability, strength),
            expire_after: self.expire_after,
            applied_index: self.applied_index.max(other.applied_index),
        }
    }

    pub fn requires_sync(self) -> bool {
        self.durability == Some(Durability::Disk as u64)
    }

    /// Returns when a value that is put now expires.
    #[inline]
    pub fn expires(self) -> Option<SystemTime> {
        self.expire_after.map(|after| time::from_now(Duration::from_millis(after)))
    }

    pub fn to_handle(self) -> Handle<'static, ffi::firn_write_options> {
        // SAFETY: The options are new, and nothing else frees them.
        let options = unsafe { Handle::new(ffi::firn_write_options_new()) };
        for (name, value) in [
            (c"durability", self.durability),
            (c"expire_after", self.expire_after),
            (c"applied_index", self.applied_index),
        ] {
            let Some(value) = value else { continue };
            // SAFETY: The options are live and not shared, and the name is a C string.
            unsafe { check(ffi::firn_write_options_set(options.raw(), name.as_ptr(), value)) }
                .expect("the setters' types allow only values that the library accepts");
        }
        options
    }
}

/// Collects the settings for the commit of a transaction. The library has one time to live for all
/// of its values, so handles that disagree on it are refused.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CommitSettings {
    settings: WriteSettings,
    has_value: bool,
    has_mixed_expiry: bool,
}

impl CommitSettings {
    pub fn new(home: WriteSettings) -> Self {
        Self { settings: home, has_value: false, has_mixed_expiry: false }
    }

    pub fn note(&mut self, write: WriteKind, handle: WriteSettings) {
        self.settings = self.settings.strengthened_by(handle);
        if write == WriteKind::Value {
            let earlier = mem::replace(&mut self.settings.expire_after, handle.expire_after);
            self.has_mixed_expiry |= self.has_value && earlier != handle.expire_after;
            self.has_value = true;
        }
    }

    pub fn get(self) -> Result<WriteSettings> {
        if self.has_mixed_expiry { Err(mixed_expiry()) } else { Ok(self.settings) }
    }

    /// Returns whether a commit with the settings `fixed` needs a sync after it. Fails unless it
    /// gives each value the expiry of its handle.
    pub fn needs_sync_after(self, fixed: WriteSettings) -> Result<bool> {
        let wanted = self.get()?;
        if wanted.expire_after != fixed.expire_after {
            return Err(mixed_expiry());
        }
        Ok(wanted.requires_sync() && !fixed.requires_sync())
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum WriteKind {
    /// A put or an operand, to which expiry applies.
    Value,
    Delete,
}

fn mixed_expiry() -> Error {
    Error::invalid_argument(
        "the handles of the transaction differ in expire_after: set KeyspaceOptions::expire_after \
         instead, which applies to each keyspace separately",
    )
}

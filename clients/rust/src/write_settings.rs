// SPDX-License-Identifier: Apache-2.0
//! The write options of a handle, and how those of several handles combine in one batch.

use std::cmp;

use crate::error::check;
use crate::handle::Handle;
use crate::{Durability, ffi};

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

    /// Returns the settings of a batch that also has a write with `other`. Expiry belongs to each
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

// SPDX-License-Identifier: Apache-2.0
//! The value of an option, in the forms that the C API takes.

use std::fmt;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::time::Duration;

use crate::time;

/// A value for [`Options::set`](crate::Options::set): a boolean, a number, a [`Duration`], a
/// string, bytes, a path, or one of this crate's enumerations.
#[derive(Clone)]
pub struct OptionValue(pub(crate) Value);

#[derive(Clone)]
pub(crate) enum Value {
    Integer(u64),
    Real(f64),
    Bytes(Vec<u8>),
}

impl fmt::Debug for OptionValue {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Value::Integer(number) => number.fmt(formatter),
            Value::Real(number) => number.fmt(formatter),
            // They may be a secret.
            Value::Bytes(bytes) => write!(formatter, "<{} bytes>", bytes.len()),
        }
    }
}

macro_rules! integers {
    ($($type:ty),*) => {$(
        impl From<$type> for OptionValue {
            fn from(value: $type) -> Self {
                Self(Value::Integer(value as u64))
            }
        }
    )*};
}
pub(crate) use integers;

integers!(bool, u32, u64, usize);

macro_rules! strings {
    ($($type:ty),*) => {$(
        impl From<$type> for OptionValue {
            fn from(value: $type) -> Self {
                Self(Value::Bytes(value.into()))
            }
        }
    )*};
}

strings!(&str, String, &[u8], Vec<u8>);

impl From<&Path> for OptionValue {
    fn from(value: &Path) -> Self {
        value.as_os_str().as_bytes().into()
    }
}

impl From<f64> for OptionValue {
    fn from(value: f64) -> Self {
        Self(Value::Real(value))
    }
}

impl From<i64> for OptionValue {
    fn from(value: i64) -> Self {
        Self(u64::try_from(value).map_or(Value::Real(value as f64), Value::Integer))
    }
}

impl From<i32> for OptionValue {
    fn from(value: i32) -> Self {
        i64::from(value).into()
    }
}

impl From<Duration> for OptionValue {
    fn from(value: Duration) -> Self {
        time::milliseconds(value).into()
    }
}

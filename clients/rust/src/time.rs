// SPDX-License-Identifier: Apache-2.0
//! Conversions to and from the milliseconds of the C API.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Rounds up, because 0 disables a feature. Saturates at the library's limit, which as a lifetime
/// makes a value permanent.
pub(crate) fn milliseconds(duration: Duration) -> u64 {
    duration.as_nanos().div_ceil(1_000_000).min(i64::MAX as u128) as u64
}

/// Never returns 0, which means no expiry.
pub(crate) fn to_expiry(time: SystemTime) -> u64 {
    milliseconds(time.duration_since(UNIX_EPOCH).unwrap_or_default()).max(1)
}

pub(crate) fn from_expiry(expiry: u64) -> Option<SystemTime> {
    (expiry > 0).then(|| from_unix(expiry))
}

/// Returns the millisecond that contains `time`. Rounding up would select later writes.
pub(crate) fn to_unix(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis().min(i64::MAX as u128) as u64
}

pub(crate) fn from_unix(milliseconds: u64) -> SystemTime {
    UNIX_EPOCH + Duration::from_millis(milliseconds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_rounds_down_and_saturates() {
        assert_eq!(to_unix(UNIX_EPOCH + Duration::from_micros(1999)), 1);
        assert_eq!(to_unix(UNIX_EPOCH + Duration::from_secs(i64::MAX as u64)), i64::MAX as u64);
    }
}

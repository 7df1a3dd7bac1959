// SPDX-License-Identifier: Apache-2.0
use std::time::Duration;

use crate::pinned::take_value;
use crate::status_lines::StatusLines;
use crate::{Keyspace, ffi};

/// What [`Database::mirror_status`](crate::Database::mirror_status) returns.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MirrorStatus {
    /// Reads run in this process only while it is [`Current`](MirrorState::Current).
    pub state: MirrorState,
    /// The last write that the copy has.
    pub sequence: u64,
    /// The copy has every write that was acknowledged at least this long ago.
    pub lag: Duration,
    /// Memory that the copy uses now.
    pub memory_bytes: u64,
    /// Gets, multi-gets, counts and pages of scans that ran in this process.
    pub local_reads: u64,
    /// Those that went to the cluster, including the reads outside the mirror.
    pub remote_reads: u64,
    /// How often the mirror has copied all keys.
    pub copies: u64,
    /// The last failure, unless the mirror is current.
    pub error: Option<String>,
}

/// The state in a [`MirrorStatus`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum MirrorState {
    /// It copies the keys.
    Copying,
    /// It is within its lag.
    Current,
    /// It has a copy, which the cluster has not confirmed within the lag.
    Behind,
    /// It has no copy, and tries again by itself.
    Stopped,
}

impl MirrorStatus {
    pub(crate) fn of(keyspace: &Keyspace) -> Option<Self> {
        // SAFETY: The handle is live, and the value is null or new.
        let text = unsafe { take_value(ffi::firn_get_mirror_status(keyspace.raw())) }?;
        let text = String::from_utf8_lossy(&text);
        let lines = StatusLines::new(&text);
        Some(Self {
            state: match lines.field("state") {
                Some("copying") => MirrorState::Copying,
                Some("current") => MirrorState::Current,
                Some("behind") => MirrorState::Behind,
                _ => MirrorState::Stopped,
            },
            sequence: lines.number("sequence"),
            lag: Duration::from_micros(lines.number("lag_us")),
            memory_bytes: lines.number("memory_bytes"),
            local_reads: lines.number("local_reads"),
            remote_reads: lines.number("remote_reads"),
            copies: lines.number("copies"),
            error: lines.error(),
        })
    }
}

// SPDX-License-Identifier: Apache-2.0
use crate::Error;

/// The approximate size of a range. Overwritten and deleted entries count until a compaction drops
/// them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Estimate {
    /// Bytes in tables and memtables.
    pub bytes: u64,
    /// Entries, including old versions and tombstones.
    pub entries: u64,
}

/// The progress of the [background scrub](crate::Database::set_scrub).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ScrubStatus {
    /// Completed passes.
    pub passes: u64,
    /// Bytes read.
    pub bytes_read: u64,
    /// The first known damage, found by the scrub or by any read. It names the file.
    pub damage: Option<Error>,
}

macro_rules! statistics {
    ($($(#[$doc:meta])* $name:ident: $type:ty,)*) => {
        /// The engine's counters, which start at zero when the database is opened.
        ///
        /// ```
        /// # let db = firn::Database::in_memory()?;
        /// db.put("key", "value")?;
        /// assert_eq!(db.statistics().user_bytes, 8);
        /// # Ok::<(), firn::Error>(())
        /// ```
        #[derive(Clone, Debug, Default, PartialEq)]
        #[non_exhaustive]
        pub struct Statistics {
            $($(#[$doc])* pub $name: $type,)*
        }

        impl Statistics {
            /// Reads "name: value" lines, and ignores the counters of later libraries.
            pub(crate) fn parse(text: &str) -> Self {
                let mut statistics = Self::default();
                for (name, value) in text.lines().filter_map(|line| line.split_once(": ")) {
                    let value = value.replace(',', "."); // The C locale chooses the decimal mark.
                    match name {
                        $(stringify!($name) => statistics.$name = value.parse().unwrap_or_default(),)*
                        _ => {}
                    }
                }
                statistics
            }

            #[cfg(test)]
            const NAMES: &[&str] = &[$(stringify!($name)),*];
        }
    };
}

statistics! {
    /// Batches and single operations acknowledged.
    writes: u64,
    /// Key and value bytes in those writes.
    user_bytes: u64,
    /// Bytes appended to the log.
    wal_bytes: u64,
    /// Syncs of the log.
    wal_syncs: u64,
    /// Memory that memtables use now, including those that iterators and pinned values keep.
    memtable_bytes: u64,
    /// Writes that were throttled or stalled.
    write_delays: u64,
    /// Nanoseconds that writes waited for flushes.
    delay_memtables_ns: u64,
    /// Nanoseconds that writes waited for compactions of level 0.
    delay_level0_ns: u64,
    /// Nanoseconds that writes waited for compactions of deeper levels.
    delay_debt_ns: u64,
    /// Completed flushes.
    flushes: u64,
    /// Bytes that flushes wrote.
    flush_bytes_written: u64,
    /// Completed compactions.
    compactions: u64,
    /// Compactions that are running or due.
    compactions_pending: u64,
    /// Bytes that compactions read.
    compaction_bytes_read: u64,
    /// Bytes that compactions wrote.
    compaction_bytes_written: u64,
    /// Entries that compactions dropped.
    compaction_entries_dropped: u64,
    /// Point reads.
    gets: u64,
    /// Point reads that found a value.
    gets_found: u64,
    /// Point reads that a memtable answered.
    memtable_hits: u64,
    /// Lookups in Bloom filters.
    filter_checks: u64,
    /// Lookups that ruled out a table.
    filter_useful: u64,
    /// Lookups that matched although the key was absent.
    filter_false_positives: u64,
    /// Data blocks that point reads searched.
    blocks_consulted: u64,
    /// Blocks found in the cache.
    cache_hits: u64,
    /// Blocks not found in the cache.
    cache_misses: u64,
    /// Memory that the cache uses now.
    cache_bytes: u64,
    /// Bytes read from tables.
    table_bytes_read: u64,
    /// Tables that are known to be damaged.
    damaged_tables: u64,
    /// Obsolete tables that could not be deleted yet.
    tables_to_delete: u64,
    /// Bytes written to tables per byte of user data.
    write_amplification: f64,
    /// Data blocks searched per point read.
    read_amplification: f64,
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_counter_of_the_library_has_a_field() {
        let text = crate::Database::in_memory().unwrap().statistics_text();
        let names = Vec::from_iter(text.lines().filter_map(|line| line.split(": ").next()));
        assert_eq!(names, super::Statistics::NAMES);
    }
}

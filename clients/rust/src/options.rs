// SPDX-License-Identifier: Apache-2.0
//! Typed options. The C API sets them by name, and checks their ranges when a database opens.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use crate::callbacks::{self, Callbacks, Event, FilterVerdict, MergeOperator, MergeResult};
use crate::error::{Error, Result, c_string, check};
use crate::handle::Handle;
use crate::option_value::{OptionValue, Value, integers};
use crate::write_settings::WriteSettings;
use crate::{Archive, ffi};

/// The failures that an acknowledged write survives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// Crashes of the process. Power loss may lose the last [`Options::sync_interval`].
    Process = 0,
    /// Power loss too. This is the default. Also makes all earlier writes durable.
    Disk = 1,
}

/// The codec for data blocks and large values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Compression {
    /// Fastest if everything is cached and values do not compress.
    None = 0,
    /// Nearly free to read; a third to a half smaller on text.
    Lz4 = 1,
    /// Smallest, with trained dictionaries. Reads that miss the cache are several times slower.
    Zstd = 2,
    /// Learns the phrases that values share. Nearly as small as `Zstd`, and the cache holds several
    /// times as much. New data starts as `Lz4`, and is converted in the background.
    Dense = 3,
}

/// How the write-ahead log (WAL) is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum WalAppend {
    /// `Mapped` on ext4 and tmpfs, and `Write` elsewhere.
    Auto = 0,
    /// One system call for each group of writes. Safe on every file system.
    Write = 1,
    /// Memory-mapped. On XFS, a full disk can kill the process if the log was copied with `cp`.
    Mapped = 2,
}

integers!(Durability, WalAppend);

impl From<Compression> for OptionValue {
    fn from(value: Compression) -> Self {
        match value {
            Compression::Dense => "dense".into(), // The C API has no number for it.
            _ => (value as u64).into(),
        }
    }
}

/// The options that have been set, by their names in the C API.
#[derive(Clone, Debug, Default)]
struct Values(BTreeMap<Cow<'static, str>, OptionValue>);

impl Values {
    fn to_options(&self) -> Result<Handle<'static, ffi::firn_options>> {
        // SAFETY: The options are new, and nothing else frees them.
        let options = unsafe { Handle::new(ffi::firn_options_new()) };
        for (name, value) in &self.0 {
            let name = c_string("an option's name", name.as_bytes())?;
            let (raw, name) = (options.raw(), name.as_ptr());
            // SAFETY: The options are live and not shared, the name is a C string, and the library
            // copies the bytes.
            unsafe {
                check(match &value.0 {
                    Value::Integer(number) => ffi::firn_options_set(raw, name, *number),
                    Value::Real(number) => ffi::firn_options_set_double(raw, name, *number),
                    Value::Bytes(bytes) => {
                        ffi::firn_options_set_string(raw, name, bytes.as_ptr(), bytes.len())
                    }
                })
            }?;
        }
        Ok(options)
    }
}

macro_rules! setters {
    ($($(#[$doc:meta])* $name:ident: $type:ty,)*) => {
        /// Returns the defaults.
        pub fn new() -> Self {
            Self::default()
        }

        $(
            $(#[$doc])*
            pub fn $name(mut self, value: $type) -> Self {
                self.values.0.insert(stringify!($name).into(), value.into());
                self
            }
        )*

        #[cfg(test)]
        const NAMES: &[&str] = &[$(stringify!($name)),*];
    };
}

/// Options of a database or a reader. Opening fails with an error that names any invalid one, or
/// one that needs an [archive](Self::archive) and has none.
///
/// ```
/// use firn::{Compression, Database, Options};
///
/// # let folder = tempfile::tempdir()?;
/// # let path = folder.path().join("app.db");
/// let options = Options::new().memory_budget_bytes(1 << 30).compression(Compression::Zstd);
/// let db = Database::open_with(path, &options)?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct Options {
    values: Values,
    resources: Option<Resources>,
    archive: Option<Archive>,
    callbacks: Callbacks,
}

impl Options {
    setters! {
        /// Creates the database if it does not exist. On by default.
        create_if_missing: bool,
        /// Fails if the database already exists.
        error_if_exists: bool,
        /// Keeps the whole database in memory. The path then serves only as a name.
        in_memory: bool,
        /// Opens a copy or a checkpoint without changing any file. To read beside a writer, use a
        /// [`Reader`](crate::Reader).
        read_only: bool,
        /// Total memory for memtables and the cache: 256 MiB by default, and at least four
        /// memtables. Raise this first when reads miss the cache.
        memory_budget_bytes: usize,
        /// Size at which a memtable is flushed: 64 MiB by default.
        memtable_bytes: usize,
        /// Default durability of writes: [`Durability::Disk`] unless set. A lone write then waits
        /// for the disk, and a batch or concurrent writes share that wait.
        durability: Durability,
        /// Maximum delay before a [`Durability::Process`] write is synced in the background: 100 ms
        /// by default. Zero leaves syncing to the operating system.
        sync_interval: Duration,
        /// Keeps a write-ahead log. Turn off only if another log can replay unflushed writes.
        wal: bool,
        /// How the write-ahead log is written.
        wal_append: WalAppend,
        /// Codec for data blocks and large values: [`Compression::Dense`] by default.
        compression: Compression,
        /// Uncompressed size of a data block: 8 KiB by default. A value larger than half a block is
        /// stored in a blob file. Dense and Zstd tables keep values of up to two blocks.
        block_bytes: usize,
        /// Bloom filter bits per key: 10 by default, and 0 for no filter.
        bloom_bits_per_key: u32,
        /// Target size of the tables that compactions write: 64 MiB by default.
        table_bytes: usize,
        /// Number of level 0 tables that triggers a compaction: 12 by default.
        level0_tables_max: u32,
        /// The most threads that compact and compress at once. The default, 0, means one per CPU.
        background_threads: u32,
        /// Size of level 0 that triggers a compaction. The default, 0, follows the memtable's size.
        level0_bytes_max: u64,
        /// Size above which level 1 is compacted. The default, 0, follows the data.
        level1_bytes_max: u64,
        /// Largest size ratio between adjacent deeper levels: 10 by default.
        level_ratio: u32,
        /// Runs compactions in the background. On by default.
        auto_compaction: bool,
        /// Compacts before a level is full if that frees space or speeds up reads. On by default.
        compact_when_idle: bool,
        /// Rate limit for the writes of compactions. The default, 0, means unlimited.
        background_bytes_per_second: u64,
        /// How long to retain writes for [`changes_since`](crate::Database::changes_since). By
        /// default none are retained.
        change_retention: Duration,
        /// How often a [`Reader`](crate::Reader) looks for new writes: by default every 2 ms, or
        /// every second in an archive. At zero, only `catch_up` advances it.
        poll_interval: Duration,
        /// Where the [reader of an archive](crate::Reader::open_archive) keeps what it downloads.
        /// By default it keeps that in memory. Other ways to open refuse this and `cache_bytes`.
        cache_directory: &Path,
        /// Size of that cache: 64 MiB by default, and at least 1 MiB.
        cache_bytes: u64,
        /// Makes the directory's state the archive's newest, even if the archive has later writes.
        archive_take_over: bool,
        /// How far back a restore can go: 7 days by default. Older objects are deleted.
        archive_retention: Duration,
        /// Maximum delay before the upload of a write starts: a second by default. Each interval
        /// with writes costs one request.
        archive_interval: Duration,
        /// Limit on the size of the directory, at least 1 MiB. Tables beyond it are read from the
        /// [archive](Self::archive), through a cache. The default, 0, keeps all of them local.
        local_bytes_max: u64,
        /// Disk space for writes that the archive's store has not yet accepted: 1 GiB by default.
        /// Beyond it, the history gets a gap.
        archive_backlog_bytes_max: u64,
        /// How long closing or dropping the database waits for the last uploads: 30 s by default.
        /// The next open uploads the rest.
        archive_close_timeout: Duration,
    }

    /// Sets any option by its name in the manual, such as one from a configuration file. Opening
    /// fails if the name is unknown, or if the option cannot hold the value.
    ///
    /// ```
    /// let options = firn::Options::new().set("in_memory", true).set("compression", "zstd");
    /// firn::Database::open_with("cache", &options)?;
    /// # Ok::<(), firn::Error>(())
    /// ```
    pub fn set(mut self, name: &str, value: impl Into<OptionValue>) -> Self {
        self.values.0.insert(name.to_owned().into(), value.into());
        self
    }

    /// Archives the database continuously. Each database needs an archive of its own. If the
    /// directory has no database and the archive has one, opening restores its newest state, or
    /// with a [local limit](Self::local_bytes_max) serves it without downloading it.
    pub fn archive(mut self, archive: &Archive) -> Self {
        self.archive = Some(archive.clone());
        self
    }

    /// Shares memory and threads with other databases.
    pub fn resources(mut self, resources: &Resources) -> Self {
        self.resources = Some(resources.clone());
        self
    }

    /// Sets the function that applies the operands of [`merge`](crate::Keyspace::merge) in one
    /// keyspace; `""` is the database itself. Pass it at every open, also to readers.
    ///
    /// It receives the key, the value if there is one, and an operand. It is a
    /// [callback](crate#callbacks) that may run more than once per operand, so it must be pure.
    ///
    /// If it returns an error or panics, reads of that key fail with
    /// [`Unsupported`](crate::ErrorKind::Unsupported) and compactions keep the operands. Overwrite
    /// the key, or reopen the database with a corrected function.
    ///
    /// ```
    /// use firn::{Database, Options};
    ///
    /// let options = Options::new().in_memory(true).merge_operator("", |_key, value, operand| {
    ///     let total = value.map_or(Ok([0; 8]), TryInto::try_into)?;
    ///     let sum = f64::from_le_bytes(total) + std::str::from_utf8(operand)?.parse::<f64>()?;
    ///     Ok(sum.to_le_bytes().to_vec())
    /// });
    /// let db = Database::open_with("sums", &options)?;
    /// db.merge("rain", "1.5")?;
    /// db.merge("rain", "2")?;
    /// assert_eq!(db.get("rain")?.unwrap(), 3.5_f64.to_le_bytes());
    /// # Ok::<(), firn::Error>(())
    /// ```
    pub fn merge_operator<F>(mut self, keyspace: &str, merge: F) -> Self
    where
        F: Fn(&[u8], Option<&[u8]>, &[u8]) -> MergeResult + Send + Sync + 'static,
    {
        let operator = MergeOperator { merge: Arc::new(merge), is_associative: false };
        self.callbacks.merge_operators.insert(keyspace.into(), operator);
        self
    }

    /// Like [`merge_operator`](Self::merge_operator), for operands that have the format of values
    /// and can be merged with each other first: sums, maxima, unions. The function then also
    /// receives an older operand in place of the value, which saves copying a growing value.
    pub fn associative_merge_operator<F>(mut self, keyspace: &str, merge: F) -> Self
    where
        F: Fn(&[u8], Option<&[u8]>, &[u8]) -> MergeResult + Send + Sync + 'static,
    {
        let operator = MergeOperator { merge: Arc::new(merge), is_associative: true };
        self.callbacks.merge_operators.insert(keyspace.into(), operator);
        self
    }

    /// Sets the [merge operator](Self::merge_operator) of all keyspaces that have none.
    pub fn fallback_merge_operator<F>(mut self, merge: F) -> Self
    where
        F: Fn(&[u8], Option<&[u8]>, &[u8]) -> MergeResult + Send + Sync + 'static,
    {
        self.callbacks.fallback_merge = Some(Arc::new(merge));
        self
    }

    /// Sets a [callback](crate#callbacks) that drops or replaces entries during compactions. It
    /// receives the keyspace (`""` for the database itself), the key and the value.
    pub fn compaction_filter<F>(mut self, filter: F) -> Self
    where
        F: Fn(&str, &[u8], &[u8]) -> FilterVerdict + Send + Sync + 'static,
    {
        self.callbacks.filter = Some(Arc::new(filter));
        self
    }

    /// Sets a [callback](crate#callbacks) for flushes, compactions, write stalls and failures.
    pub fn event_listener(mut self, listener: impl Fn(Event<'_>) + Send + Sync + 'static) -> Self {
        self.callbacks.listener = Some(Arc::new(listener));
        self
    }

    /// Refuses the options that the library would ignore. The crate of 0.3.0 accepts
    /// `poll_interval` everywhere.
    fn check_effect(&self, purpose: Purpose) -> Result<()> {
        for name in self.values.0.keys() {
            let advice = match &**name {
                "cache_directory" | "cache_bytes" if purpose != Purpose::ArchiveReader => {
                    "except in Reader::open_archive: remove it"
                }
                name if self.archive.is_none() && needs_archive(name) => {
                    "without an archive: call Options::archive, or remove it"
                }
                _ => continue,
            };
            let message = format!("the option \"{name}\" has no effect {advice}");
            return Err(Error::invalid_argument(message));
        }
        Ok(())
    }

    /// Every handle of a database that is opened with the result must keep its callbacks.
    pub(crate) fn to_handle(&self, purpose: Purpose) -> Result<Handle<'static, ffi::firn_options>> {
        let callbacks = Arc::new(self.callbacks.clone());
        let options = self.values.to_options()?.keeping(Some(callbacks.clone()));
        self.check_effect(purpose)?;
        // SAFETY: The options are live and not shared. They keep the callbacks, which are
        // immutable from here on. The library takes its own references to the resources and the
        // store.
        unsafe {
            callbacks.install(options.raw())?;
            if let Some(resources) = &self.resources {
                ffi::firn_options_set_resources(options.raw(), resources.0.raw());
            }
            if let Some(archive) = &self.archive {
                ffi::firn_options_set_archive(options.raw(), archive.raw());
            }
        }
        Ok(options)
    }
}

/// What [`Options`] are used for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    ArchiveReader,
    Other,
}

fn needs_archive(name: &str) -> bool {
    name.starts_with("archive_") || name == "local_bytes_max"
}

/// Options that are stored with a keyspace. Opening it with other values updates them.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct KeyspaceOptions {
    values: Values,
}

impl KeyspaceOptions {
    setters! {
        /// Overrides [`Options::compression`].
        compression: Compression,
        /// Default time to live of the values that are written from now on. Zero disables expiry.
        expire_after: Duration,
    }

    pub(crate) fn to_handle(&self) -> Result<Handle<'static, ffi::firn_options>> {
        self.values.to_options()
    }
}

/// Options for the writes through one handle: see [`Keyspace::with`](crate::Keyspace::with).
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct WriteOptions {
    values: Values,
}

impl WriteOptions {
    setters! {
        /// Overrides [`Options::durability`].
        durability: Durability,
        /// Time to live of the value. [`Duration::MAX`] makes the value permanent, even in a
        /// keyspace that has a time to live. `add`, `increment`, `append` and `merge` apply it
        /// only when they create the value. [`write`](crate::Keyspace::write) fails on a handle
        /// that has it: name the handle with [`in_keyspace`](crate::Batch::in_keyspace).
        expire_after: Duration,
        /// Index of the write in the external log that replaces the [WAL](Options::wal). It must
        /// not decrease.
        applied_index: u64,
    }

    pub(crate) fn to_settings(&self) -> WriteSettings {
        let get = |name| match self.values.0.get(name)?.0 {
            Value::Integer(number) => Some(number),
            _ => unreachable!("write options are integers"),
        };
        WriteSettings {
            durability: get("durability"),
            expire_after: get("expire_after"),
            applied_index: get("applied_index"),
        }
    }
}

/// An option that [`Database::set_option`](crate::Database::set_option) changes at run time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum MutableOption {
    /// See [`Options::memory_budget_bytes`].
    MemoryBudgetBytes(usize),
    /// See [`Options::memtable_bytes`].
    MemtableBytes(usize),
    /// See [`Options::durability`].
    Durability(Durability),
    /// See [`Options::auto_compaction`].
    AutoCompaction(bool),
    /// See [`Options::compact_when_idle`].
    CompactWhenIdle(bool),
    /// See [`Options::background_bytes_per_second`].
    BackgroundBytesPerSecond(u64),
}

impl MutableOption {
    pub(crate) fn name_and_value(self) -> (&'static std::ffi::CStr, u64) {
        match self {
            Self::MemoryBudgetBytes(value) => (c"memory_budget_bytes", value as u64),
            Self::MemtableBytes(value) => (c"memtable_bytes", value as u64),
            Self::Durability(value) => (c"durability", value as u64),
            Self::AutoCompaction(value) => (c"auto_compaction", value as u64),
            Self::CompactWhenIdle(value) => (c"compact_when_idle", value as u64),
            Self::BackgroundBytesPerSecond(value) => (c"background_bytes_per_second", value),
        }
    }
}

/// Memory and threads that several databases [share](Options::resources).
#[derive(Clone, Debug)]
pub struct Resources(Arc<Handle<'static, ffi::firn_resources>>);

impl Resources {
    /// Both limits replace the options of the same name, and cover all the databases together.
    pub fn new(memory_budget_bytes: usize, background_threads: u32) -> Self {
        callbacks::assert_outside();
        // SAFETY: The function accepts any numbers, and returns a new object.
        Self(Arc::new(unsafe {
            Handle::new(ffi::firn_resources_new_with_threads(
                memory_budget_bytes,
                background_threads,
            ))
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the fields of a struct in one of the library's headers.
    fn fields(header: &str, name: &str) -> Vec<String> {
        let (_, rest) = header.split_once(&format!("\nstruct {name} {{\n")).unwrap();
        let lines = rest.lines().take_while(|&line| line != "};");
        let fields = lines.filter(|line| line.ends_with(';') && !line.contains("//"));
        fields.map(|line| line.split([' ', '{']).nth(3).unwrap().into()).collect()
    }

    #[test]
    fn every_option_of_the_library_has_a_setter() {
        let header = include_str!("../engine/include/firn/options.h");
        let mut expected = fields(header, "Options");
        expected.retain(|name| !["keep_changes_for", "resources", "callbacks"].contains(&&**name));
        expected.push("change_retention".into());
        let extended =
            fields(include_str!("../engine/src/db/tree/extended_options.h"), "ExtendedOptions");
        expected.extend(extended);
        let archive = fields(include_str!("../engine/include/firn/archive.h"), "ArchiveOptions");
        expected.extend(
            archive.into_iter().filter(|name| name != "store").map(|name| {
                if name == "local_bytes_max" { name } else { format!("archive_{name}") }
            }),
        );
        assert_eq!(Options::NAMES, expected);
        assert_eq!(KeyspaceOptions::NAMES, fields(header, "KeyspaceOptions"));
        assert_eq!(WriteOptions::NAMES, fields(header, "WriteOptions"));
    }
}

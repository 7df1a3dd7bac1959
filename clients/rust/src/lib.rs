// SPDX-License-Identifier: Apache-2.0
//! Firn is an embedded, ordered key-value store for Linux. Its engine is an LSM tree.
//!
//! ```
//! use firn::{Database, Prefix};
//!
//! # let folder = tempfile::tempdir()?;
//! # let path = folder.path().join("app.db");
//! let db = Database::open(path)?;
//! db.put("user:1", "Alice")?;
//! assert_eq!(db.get("user:1")?, Some(b"Alice".to_vec()));
//! for entry in db.range(Prefix("user:")) {
//!     let (key, value) = entry?;
//!     println!("{} is {}", key.escape_ascii(), value.escape_ascii());
//! }
//! db.close()?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! Start at [`Database`]. Reads and writes are methods of [`Keyspace`], to which it dereferences.
//! Keys (up to 64 KiB) and values (up to 64 MiB) are arbitrary bytes, and keys sort bytewise.
//! Calls may block on the disk, so asynchronous programs run them on a thread for blocking work.
//!
//! # Clusters
//!
//! With the feature `client`, [`Database::open`] and [`Reader::open`] also take a URL such as
//! `firn://db1,db2,db3`, or `firn://db1,db2,db3/search` for the keyspace `search`.
//! Calls then block on the network, including those that create a snapshot,
//! an iterator or a transaction. These three report a failure at their first read. A write can fail
//! with [`UnknownOutcome`](ErrorKind::UnknownOutcome), and a read with
//! [`SnapshotLost`](ErrorKind::SnapshotLost). `docs/library/cluster.md` explains these
//! errors, and the comments of the C++ header `firn/database.h` say what differs for each call.
//!
//! # Build
//!
//! The build script compiles the engine, and reads these environment variables:
//!
//! | variable | effect |
//! |---|---|
//! | `FIRN_LIB_DIR` | Compiles no engine, and links the installed `libfirn.so` from this absolute path. The features `client` and `s3` also link `libfirn_client.so` and `libfirn_s3.so`. The loader must find them too, for example through `LD_LIBRARY_PATH`. |
//! | `FIRN_STATIC=1` | Links the static libraries from `FIRN_LIB_DIR` instead. |
//! | `CXX`, `CXXFLAGS` | Choose the compiler and add flags. Only GCC optimises the engine as a whole. |
//! | `CXXSTDLIB` | Names the C++ runtime: by default `stdc++`, or `c++` on macOS. A static program, as with musl, links it statically. |
//!
//! # Ownership
//!
//! Iterators, cursors, snapshots, pinned values and transactions borrow their keyspace. Their method
//! `into_owned` ends the borrow, and copies nothing. A function can then return them, and a task can
//! own them. A batch borrows nothing, and [`Database::into_shared`] gives a database several owners.
//! The views and iterators of a transaction, bulk loads and streams of changes always borrow.
//!
//! ```
//! use firn::{Database, Iter, Result};
//!
//! fn rows(db: &Database, table: &str) -> Result<Iter<'static>> {
//!     Ok(db.keyspace(table)?.range(..).into_owned())
//! }
//!
//! let db = Database::in_memory()?;
//! db.keyspace("users")?.put("1", "Alice")?;
//! let mut users = rows(&db, "users")?;
//! let (id, _) = std::thread::spawn(move || users.next()).join().unwrap().unwrap()?;
//! assert_eq!(id, b"1");
//! # Ok::<(), firn::Error>(())
//! ```
//!
//! Only a [`Database`], a [`SharedDatabase`] or a [`Reader`] keeps the database open. Once it closes,
//! existing iterators and pinned values stay readable, and other calls fail with
//! [`Closed`](ErrorKind::Closed). The directory stays locked until the last iterator, snapshot,
//! transaction and bulk load are dropped.
//!
//! # Threads
//!
//! | types | `Send` | `Sync` |
//! |---|---|---|
//! | [`Database`], [`SharedDatabase`], [`Reader`], [`Keyspace`], [`Archive`], options | yes | yes |
//! | [`Snapshot`], [`Pinned`], [`Transaction`], [`TransactionView`], [`Batch`] | yes | yes |
//! | [`ChangesCloser`] | yes | yes |
//! | [`Iter`], [`Keys`], [`Cursor`], [`BulkLoad`], [`Changes`] | yes | no |
//!
//! # Callbacks
//!
//! Merge operators, compaction filters and event listeners run on any thread, while the engine
//! may hold locks. Inside a callback, a call of any Firn database therefore panics. A handle that
//! a callback drops is freed by another thread.
//!
//! A panic in a callback is caught and loses no data: the merge fails, the filter keeps the entry,
//! or the event is skipped.
//!
//! # Aborts
//!
//! Like Rust's own collections, the engine aborts the process if it cannot allocate memory. It also
//! aborts if it detects a bug in itself. No C++ exception unwinds through the caller.
#![deny(missing_docs)]

mod archive;
mod batch;
mod bulk_load;
mod callbacks;
mod changes;
mod changes_closer;
mod cursor;
mod database;
#[cfg(feature = "s3")]
mod encryption;
mod error;
mod ffi;
mod handle;
mod iter;
mod keyspace;
mod mirror;
mod option_value;
mod options;
mod pinned;
mod range;
mod reader;
mod shared_database;
mod snapshot;
mod statistics;
mod status_lines;
mod time;
mod transact;
mod transaction;
mod tuple_key;
mod write_outcome;
mod write_settings;
mod xxh3;

// Only the engine calls these, and rustc links no crate that is not named.
#[cfg(feature = "bundled")]
use {lz4_sys as _, zstd_sys as _};

pub use archive::{Archive, ArchivePoint, ArchiveReport, ArchiveSpan, ArchiveStatus, Moment};
pub use batch::{Batch, BatchInKeyspace};
pub use bulk_load::BulkLoad;
pub use callbacks::{Event, EventKind, FilterVerdict, MergeResult};
pub use changes::{Change, ChangeOptions, Changes, Operation};
pub use changes_closer::ChangesCloser;
pub use cursor::{Cursor, Entry};
pub use database::Database;
#[cfg(feature = "s3")]
pub use encryption::{ArchiveKey, OldKey};
pub use error::{Error, ErrorKind, Result};
pub use iter::{Iter, Keys};
pub use keyspace::Keyspace;
pub use mirror::{MirrorState, MirrorStatus};
pub use option_value::OptionValue;
pub use options::{
    Compression, Durability, KeyspaceOptions, MutableOption, Options, Resources, WalAppend,
    WriteOptions,
};
pub use pinned::Pinned;
pub use range::{KeyRange, Prefix};
pub use reader::{Reader, ReaderStatus};
pub use shared_database::SharedDatabase;
pub use snapshot::Snapshot;
pub use statistics::{Estimate, ScrubStatus, Statistics};
pub use transaction::{Transaction, TransactionView};
pub use tuple_key::{parse_tuple_key, tuple_key, tuple_range};
pub use write_outcome::WriteOutcome;

/// Returns the version of the linked library.
///
/// ```
/// assert_eq!(firn::version(), env!("CARGO_PKG_VERSION"));
/// ```
pub fn version() -> String {
    // SAFETY: The function returns a string literal.
    unsafe { ffi::text(ffi::firn_version()) }.into_owned()
}

#[cfg(doctest)]
#[doc = include_str!("../tests/misuse.md")]
struct Misuse;

#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

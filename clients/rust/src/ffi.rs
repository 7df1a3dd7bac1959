// SPDX-License-Identifier: Apache-2.0
//! The declarations of `firn/c.h` that the crate uses. `ffi/tests.rs` has a C compiler compare them
//! with the header. `u8` stands for `char` where the bytes are not a C string.
#![allow(non_camel_case_types)]
// The functions of libfirn_s3 and libfirn_client.
#![cfg_attr(not(all(feature = "s3", feature = "client")), allow(dead_code))]

use std::borrow::Cow;
use std::ffi::{CStr, c_char, c_int, c_uint, c_void};

/// Defines a function that calls the foreign function of the same name. A C++ exception is defined
/// behaviour only through "C-unwind", and aborts the process when it reaches the "C" wrapper.
macro_rules! guarded {
    (fn $name:ident($($argument:ident: $type:ty),*) $(-> $result:ty)?) => {
        #[inline]
        pub unsafe extern "C" fn $name($($argument: $type),*) $(-> $result)? {
            unsafe extern "C-unwind" {
                fn $name($($argument: $type),*) $(-> $result)?;
            }
            // SAFETY: The caller follows the rules of the foreign function.
            unsafe { $name($($argument),*) }
        }
    };
}

macro_rules! functions {
    ($(fn $name:ident($($argument:ident: $type:ty),*) $(-> $result:ty)?;)*) => {
        $(guarded!(fn $name($($argument: $type),*) $(-> $result)?);)*

        #[cfg(test)]
        fn functions() -> Vec<(&'static str, String)> {
            use tests::CType;
            vec![$((
                stringify!($name),
                tests::function(&[$(<$result>::in_c())?], &[$(<$type>::in_c()),*]),
            )),*]
        }
    };
}

macro_rules! callbacks {
    ($(type $name:ident = fn($($argument:ident: $type:ty),*) $(-> $result:ty)?;)*) => {$(
        pub type $name = unsafe extern "C" fn($($argument: $type),*) $(-> $result)?;

        #[cfg(test)]
        impl tests::CType for $name {
            fn in_c() -> String {
                tests::function(&[$(<$result>::in_c())?], &[$(<$type>::in_c()),*]) + "*"
            }
        }
    )*};
}

macro_rules! objects {
    ($($name:ident => $free:ident,)*) => {$(
        #[repr(C)]
        pub struct $name([u8; 0]);

        impl Object for $name {
            const FREE: unsafe extern "C" fn(*mut Self) = $free;
        }

        #[cfg(test)]
        impl tests::CType for $name {
            fn in_c() -> String {
                stringify!($name).into()
            }
        }
    )*};
}

macro_rules! constants {
    ($($name:ident: $type:ty = $value:expr,)*) => {
        $(pub const $name: $type = $value;)*

        #[cfg(test)]
        const CONSTANTS: &[(&str, u64)] = &[$((stringify!($name), $name as u64)),*];
    };
}

#[cfg(test)]
mod tests;

/// An opaque type that the library allocates.
pub trait Object: 'static {
    const FREE: unsafe extern "C" fn(*mut Self);
}

objects! {
    firn_batch => firn_batch_free,
    firn_bulk_load => firn_bulk_load_free,
    firn_change_stream => firn_change_stream_free,
    firn_database => firn_database_free,
    firn_error => firn_error_free,
    firn_iterator => firn_iterator_free,
    firn_options => firn_options_free,
    firn_resources => firn_resources_free,
    firn_snapshot => firn_snapshot_free,
    firn_store => firn_store_free,
    firn_transaction => firn_transaction_free,
    firn_value => firn_value_free,
    firn_write_options => firn_write_options_free,
}

constants! {
    FIRN_INVALID_ARGUMENT: c_int = 1,
    FIRN_NOT_FOUND: c_int = 2,
    FIRN_ALREADY_EXISTS: c_int = 3,
    FIRN_BUSY: c_int = 4,
    FIRN_CORRUPTION: c_int = 5,
    FIRN_IO: c_int = 6,
    FIRN_NO_SPACE: c_int = 7,
    FIRN_READ_ONLY: c_int = 8,
    FIRN_UNSUPPORTED: c_int = 9,
    FIRN_CLOSED: c_int = 10,
    FIRN_CONFLICT: c_int = 11,
    FIRN_UNAVAILABLE: c_int = 12,
    FIRN_UNKNOWN_OUTCOME: c_int = 13,
    FIRN_SNAPSHOT_LOST: c_int = 14,
    FIRN_WRITE_APPLIED: c_int = 1,
    FIRN_WRITE_NEVER_APPLIED: c_int = 2,
    FIRN_WRITE_FORGOTTEN: c_int = 3,
    FIRN_MERGE_FAILED: usize = usize::MAX,
    FIRN_KEEP: c_int = 0,
    FIRN_DELETE: c_int = 1,
    FIRN_REPLACE: c_int = 2,
    FIRN_ENTRY_PUT: c_int = 0,
    FIRN_ENTRY_DELETE: c_int = 1,
    FIRN_ENTRY_DELETE_RANGE: c_int = 2,
    FIRN_ENTRY_MERGE: c_int = 3,
    FIRN_ENTRY_ADD: c_int = 4,
    FIRN_ENTRY_APPEND: c_int = 5,
}

#[repr(C)]
pub struct firn_entry {
    pub kind: c_int,
    pub key: *const u8,
    pub key_size: usize,
    pub value: *const u8,
    pub value_size: usize,
    pub keyspace: *const u8,
    pub keyspace_size: usize,
    pub expires: u64,
    pub sequence: u64,
    pub expire_after: u64,
}

#[repr(C)]
pub struct firn_archive_point {
    pub time: u64,
    pub sequence: u64,
}

#[repr(C)]
pub struct firn_archive_span {
    pub first: firn_archive_point,
    pub last: firn_archive_point,
    pub cause: *const c_char,
}

callbacks! {
    type firn_merge_function = fn(context: *mut c_void, key: *const u8, key_size: usize,
        value: *const u8, value_size: usize, operand: *const u8, operand_size: usize,
        result: *mut *mut u8, result_size: *mut usize);
    type firn_filter_function = fn(context: *mut c_void, keyspace: *const c_char, key: *const u8,
        key_size: usize, value: *const u8, value_size: usize, result: *mut *mut u8,
        result_size: *mut usize) -> c_int;
    type firn_event_function = fn(context: *mut c_void, kind: *const c_char, text: *const c_char);
    type span_visitor = fn(context: *mut c_void, span: *const firn_archive_span);
    type transaction_body = fn(context: *mut c_void, transaction: *mut firn_transaction)
        -> *mut firn_error;
}

// It throws no exception, and rustc refuses to declare it as "C-unwind".
unsafe extern "C" {
    pub fn malloc(size: usize) -> *mut c_void;
}

functions! {
    fn firn_error_new(code: c_int, text: *const c_char) -> *mut firn_error;
    fn firn_error_code(error: *const firn_error) -> c_int;
    fn firn_error_text(error: *const firn_error) -> *const c_char;
    fn firn_error_write_id(error: *const firn_error) -> *const c_char;
    fn firn_error_free(error: *mut firn_error);
    fn firn_version() -> *const c_char;
    fn firn_value_data(value: *const firn_value) -> *const u8;
    fn firn_value_size(value: *const firn_value) -> usize;
    fn firn_value_free(value: *mut firn_value);

    fn firn_options_new() -> *mut firn_options;
    fn firn_options_set(options: *mut firn_options, name: *const c_char, value: u64)
        -> *mut firn_error;
    fn firn_options_set_double(options: *mut firn_options, name: *const c_char, value: f64)
        -> *mut firn_error;
    fn firn_options_set_string(options: *mut firn_options, name: *const c_char, value: *const u8,
        value_size: usize) -> *mut firn_error;
    fn firn_options_free(options: *mut firn_options);
    fn firn_resources_new_with_threads(memory_budget_bytes: usize, background_threads: c_uint)
        -> *mut firn_resources;
    fn firn_options_set_resources(options: *mut firn_options, resources: *const firn_resources);
    fn firn_resources_free(resources: *mut firn_resources);
    fn firn_options_set_merge(options: *mut firn_options, function: firn_merge_function,
        context: *mut c_void);
    fn firn_options_set_merge_operator(options: *mut firn_options, keyspace: *const c_char,
        function: firn_merge_function, context: *mut c_void, associative: c_int);
    fn firn_options_set_filter(options: *mut firn_options, function: firn_filter_function,
        context: *mut c_void);
    fn firn_options_set_event(options: *mut firn_options, function: firn_event_function,
        context: *mut c_void);

    fn firn_open(directory: *const c_char, options: *const firn_options,
        database: *mut *mut firn_database) -> *mut firn_error;
    fn firn_close(database: *mut firn_database) -> *mut firn_error;
    fn firn_database_free(database: *mut firn_database);
    fn firn_is_remote(database: *const firn_database) -> c_int;
    fn firn_client_enable();
    fn firn_destroy(directory: *const c_char) -> *mut firn_error;
    fn firn_restore(backup: *const c_char, directory: *const c_char) -> *mut firn_error;
    fn firn_open_reader(directory: *const c_char, options: *const firn_options,
        reader: *mut *mut firn_database) -> *mut firn_error;
    fn firn_catch_up(reader: *mut firn_database, timeout_milliseconds: u64) -> *mut firn_error;
    fn firn_get_reader_status(reader: *const firn_database, sequence: *mut u64,
        lag_microseconds: *mut u64) -> *mut firn_error;
    fn firn_keyspace(database: *const firn_database, name: *const u8, name_size: usize,
        options: *const firn_options, keyspace: *mut *mut firn_database) -> *mut firn_error;
    fn firn_drop_keyspace(database: *mut firn_database, name: *const u8, name_size: usize)
        -> *mut firn_error;
    fn firn_keyspaces(database: *const firn_database, names: *mut *mut firn_value)
        -> *mut firn_error;

    fn firn_write_options_new() -> *mut firn_write_options;
    fn firn_write_options_set(options: *mut firn_write_options, name: *const c_char, value: u64)
        -> *mut firn_error;
    fn firn_write_options_free(options: *mut firn_write_options);
    fn firn_put(database: *mut firn_database, key: *const u8, key_size: usize, value: *const u8,
        value_size: usize, options: *const firn_write_options) -> *mut firn_error;
    fn firn_delete(database: *mut firn_database, key: *const u8, key_size: usize,
        options: *const firn_write_options) -> *mut firn_error;
    fn firn_delete_range(database: *mut firn_database, lower: *const u8, lower_size: usize,
        upper: *const u8, upper_size: usize, options: *const firn_write_options)
        -> *mut firn_error;
    fn firn_merge(database: *mut firn_database, key: *const u8, key_size: usize,
        operand: *const u8, operand_size: usize, options: *const firn_write_options)
        -> *mut firn_error;
    fn firn_add(database: *mut firn_database, key: *const u8, key_size: usize, number: i64,
        options: *const firn_write_options) -> *mut firn_error;
    fn firn_increment(database: *mut firn_database, key: *const u8, key_size: usize, number: i64,
        options: *const firn_write_options, sum: *mut i64) -> *mut firn_error;
    fn firn_append(database: *mut firn_database, key: *const u8, key_size: usize, bytes: *const u8,
        size: usize, options: *const firn_write_options) -> *mut firn_error;
    fn firn_write(database: *mut firn_database, batch: *const firn_batch,
        options: *const firn_write_options) -> *mut firn_error;
    fn firn_sync(database: *mut firn_database) -> *mut firn_error;
    fn firn_settle(database: *const firn_database, write_id: *const c_char, outcome: *mut c_int)
        -> *mut firn_error;
    fn firn_set_option(database: *mut firn_database, name: *const c_char, value: u64)
        -> *mut firn_error;

    fn firn_get(database: *const firn_database, key: *const u8, key_size: usize,
        snapshot: *const firn_snapshot, value: *mut *mut firn_value) -> *mut firn_error;
    fn firn_contains(database: *const firn_database, key: *const u8, key_size: usize,
        snapshot: *const firn_snapshot, found: *mut c_int) -> *mut firn_error;
    fn firn_count(database: *const firn_database, lower: *const u8, lower_size: usize,
        upper: *const u8, upper_size: usize, snapshot: *const firn_snapshot, count: *mut u64)
        -> *mut firn_error;
    fn firn_multi_get(database: *const firn_database, count: usize, keys: *const *const u8,
        key_sizes: *const usize, snapshot: *const firn_snapshot, values: *mut *mut firn_value)
        -> *mut firn_error;
    fn firn_take_snapshot(database: *const firn_database) -> *mut firn_snapshot;
    fn firn_snapshot_status(snapshot: *const firn_snapshot) -> *mut firn_error;
    fn firn_snapshot_sequence(snapshot: *const firn_snapshot) -> u64;
    fn firn_snapshot_free(snapshot: *mut firn_snapshot);

    fn firn_batch_new() -> *mut firn_batch;
    fn firn_batch_free(batch: *mut firn_batch);
    fn firn_batch_clear(batch: *mut firn_batch);
    fn firn_batch_count(batch: *const firn_batch) -> usize;
    fn firn_batch_for(batch: *mut firn_batch, keyspace: *const firn_database);
    fn firn_batch_put(batch: *mut firn_batch, key: *const u8, key_size: usize, value: *const u8,
        value_size: usize);
    fn firn_batch_put_until(batch: *mut firn_batch, key: *const u8, key_size: usize,
        value: *const u8, value_size: usize, expires: u64);
    fn firn_batch_delete(batch: *mut firn_batch, key: *const u8, key_size: usize);
    fn firn_batch_delete_range(batch: *mut firn_batch, lower: *const u8, lower_size: usize,
        upper: *const u8, upper_size: usize);
    fn firn_batch_merge(batch: *mut firn_batch, key: *const u8, key_size: usize,
        operand: *const u8, operand_size: usize);
    fn firn_batch_add(batch: *mut firn_batch, key: *const u8, key_size: usize, number: i64);
    fn firn_batch_append(batch: *mut firn_batch, key: *const u8, key_size: usize, bytes: *const u8,
        size: usize);
    fn firn_batch_put_with_expiry(batch: *mut firn_batch, key: *const u8, key_size: usize,
        value: *const u8, value_size: usize, expire_after: u64);
    fn firn_batch_merge_with_expiry(batch: *mut firn_batch, key: *const u8, key_size: usize,
        operand: *const u8, operand_size: usize, expire_after: u64);
    fn firn_batch_add_with_expiry(batch: *mut firn_batch, key: *const u8, key_size: usize,
        number: i64, expire_after: u64);
    fn firn_batch_append_with_expiry(batch: *mut firn_batch, key: *const u8, key_size: usize,
        bytes: *const u8, size: usize, expire_after: u64);

    fn firn_iterator_new(database: *const firn_database, lower: *const u8, lower_size: usize,
        upper: *const u8, upper_size: usize, snapshot: *const firn_snapshot) -> *mut firn_iterator;
    fn firn_iterator_free(iterator: *mut firn_iterator);
    fn firn_iterator_skip_values(iterator: *mut firn_iterator);
    fn firn_iterator_seek_to_first(iterator: *mut firn_iterator);
    fn firn_iterator_seek_to_last(iterator: *mut firn_iterator);
    fn firn_iterator_seek(iterator: *mut firn_iterator, key: *const u8, key_size: usize);
    fn firn_iterator_seek_for_prev(iterator: *mut firn_iterator, key: *const u8, key_size: usize);
    fn firn_iterator_next(iterator: *mut firn_iterator);
    fn firn_iterator_prev(iterator: *mut firn_iterator);
    fn firn_iterator_valid(iterator: *const firn_iterator) -> c_int;
    fn firn_iterator_key(iterator: *const firn_iterator, size: *mut usize) -> *const u8;
    fn firn_iterator_value(iterator: *const firn_iterator, size: *mut usize) -> *const u8;
    fn firn_iterator_expires(iterator: *const firn_iterator) -> u64;
    fn firn_iterator_status(iterator: *const firn_iterator) -> *mut firn_error;

    fn firn_begin(database: *const firn_database) -> *mut firn_transaction;
    fn firn_transaction_free(transaction: *mut firn_transaction);
    fn firn_transaction_for(transaction: *mut firn_transaction, keyspace: *const firn_database);
    fn firn_transaction_set_write_options(transaction: *mut firn_transaction,
        options: *const firn_write_options);
    fn firn_transaction_get(transaction: *mut firn_transaction, key: *const u8, key_size: usize,
        value: *mut *mut firn_value) -> *mut firn_error;
    fn firn_transaction_multi_get(transaction: *mut firn_transaction, count: usize,
        keys: *const *const u8, key_sizes: *const usize, values: *mut *mut firn_value)
        -> *mut firn_error;
    fn firn_transaction_contains(transaction: *mut firn_transaction, key: *const u8,
        key_size: usize, found: *mut c_int) -> *mut firn_error;
    fn firn_transaction_count(transaction: *mut firn_transaction, lower: *const u8,
        lower_size: usize, upper: *const u8, upper_size: usize, count: *mut u64) -> *mut firn_error;
    fn firn_transaction_iterator(transaction: *mut firn_transaction, lower: *const u8,
        lower_size: usize, upper: *const u8, upper_size: usize) -> *mut firn_iterator;
    fn firn_transaction_put(transaction: *mut firn_transaction, key: *const u8, key_size: usize,
        value: *const u8, value_size: usize);
    fn firn_transaction_delete(transaction: *mut firn_transaction, key: *const u8,
        key_size: usize);
    fn firn_transaction_delete_range(transaction: *mut firn_transaction, lower: *const u8,
        lower_size: usize, upper: *const u8, upper_size: usize);
    fn firn_transaction_merge(transaction: *mut firn_transaction, key: *const u8, key_size: usize,
        operand: *const u8, operand_size: usize);
    fn firn_transaction_add(transaction: *mut firn_transaction, key: *const u8, key_size: usize,
        number: i64);
    fn firn_transaction_append(transaction: *mut firn_transaction, key: *const u8, key_size: usize,
        bytes: *const u8, size: usize);
    fn firn_transaction_commit(transaction: *mut firn_transaction,
        options: *const firn_write_options) -> *mut firn_error;
    fn firn_transact(database: *const firn_database, body: transaction_body, context: *mut c_void,
        options: *const firn_write_options) -> *mut firn_error;

    fn firn_begin_bulk_load(database: *mut firn_database, load: *mut *mut firn_bulk_load)
        -> *mut firn_error;
    fn firn_bulk_load_put(load: *mut firn_bulk_load, key: *const u8, key_size: usize,
        value: *const u8, value_size: usize) -> *mut firn_error;
    fn firn_bulk_load_put_until(load: *mut firn_bulk_load, key: *const u8, key_size: usize,
        value: *const u8, value_size: usize, expires: u64) -> *mut firn_error;
    fn firn_bulk_load_put_with_expiry(load: *mut firn_bulk_load, key: *const u8, key_size: usize,
        value: *const u8, value_size: usize, expire_after: u64) -> *mut firn_error;
    fn firn_bulk_load_finish(load: *mut firn_bulk_load) -> *mut firn_error;
    fn firn_bulk_load_free(load: *mut firn_bulk_load);

    fn firn_changes_since(database: *const firn_database, sequence: u64,
        stream: *mut *mut firn_change_stream) -> *mut firn_error;
    fn firn_changes_since_with_options(database: *const firn_database, sequence: u64,
        prefix: *const u8, prefix_size: usize, wait_milliseconds: u64,
        stream: *mut *mut firn_change_stream) -> *mut firn_error;
    fn firn_change_stream_next(stream: *mut firn_change_stream, entry: *mut firn_entry,
        has_entry: *mut c_int) -> *mut firn_error;
    fn firn_change_stream_ends_batch(stream: *const firn_change_stream) -> c_int;
    fn firn_change_stream_write_time(stream: *const firn_change_stream) -> u64;
    fn firn_change_stream_sequence(stream: *const firn_change_stream) -> u64;
    fn firn_change_stream_close(stream: *const firn_change_stream);
    fn firn_change_stream_free(stream: *mut firn_change_stream);

    fn firn_open_directory_store(directory: *const c_char, store: *mut *mut firn_store)
        -> *mut firn_error;
    fn firn_open_store(url: *const c_char, store: *mut *mut firn_store) -> *mut firn_error;
    fn firn_read_archive_key(path: *const c_char, key: *mut *mut firn_value) -> *mut firn_error;
    fn firn_open_encrypted_store(store: *const firn_store, key: *const u8, key_size: usize,
        encrypted: *mut *mut firn_store) -> *mut firn_error;
    fn firn_rotate_archive_key(store: *const firn_store, old_key: *const u8, old_key_size: usize,
        new_key: *const u8, new_key_size: usize, keep_old_key: c_int) -> *mut firn_error;
    fn firn_store_free(store: *mut firn_store);
    fn firn_options_set_archive(options: *mut firn_options, store: *const firn_store);
    fn firn_sync_archive(database: *mut firn_database, timeout_milliseconds: u64)
        -> *mut firn_error;
    fn firn_get_archive_status(database: *const firn_database, status: *mut *mut firn_value)
        -> *mut firn_error;
    fn firn_list_archive(store: *const firn_store, visit: span_visitor, context: *mut c_void)
        -> *mut firn_error;
    fn firn_verify_archive(store: *const firn_store, objects: *mut u64, bytes: *mut u64)
        -> *mut firn_error;
    fn firn_restore_archive_with_options(store: *const firn_store, directory: *const c_char,
        time: *const u64, sequence: *const u64, options: *const firn_options,
        restored: *mut firn_archive_point) -> *mut firn_error;
    fn firn_open_archive_at(store: *const firn_store, scratch_directory: *const c_char,
        time: *const u64, sequence: *const u64, options: *const firn_options,
        database: *mut *mut firn_database) -> *mut firn_error;
    fn firn_open_archive_reader(store: *const firn_store, cache_directory: *const c_char,
        options: *const firn_options, reader: *mut *mut firn_database) -> *mut firn_error;

    fn firn_flush(database: *mut firn_database) -> *mut firn_error;
    fn firn_compact_range(database: *mut firn_database, lower: *const u8, lower_size: usize,
        upper: *const u8, upper_size: usize) -> *mut firn_error;
    fn firn_checkpoint(database: *mut firn_database, directory: *const c_char) -> *mut firn_error;
    fn firn_backup(database: *mut firn_database, folder: *const c_char,
        directory: *mut *mut firn_value) -> *mut firn_error;
    fn firn_verify(database: *const firn_database, bytes_read: *mut u64) -> *mut firn_error;
    fn firn_set_scrub(database: *mut firn_database, bytes_per_second: u64, pause_milliseconds: u64)
        -> *mut firn_error;
    fn firn_get_scrub_status(database: *const firn_database, passes: *mut u64,
        bytes_read: *mut u64) -> *mut firn_error;
    fn firn_get_mirror_status(database: *const firn_database) -> *mut firn_value;
    fn firn_estimate(database: *const firn_database, lower: *const u8, lower_size: usize,
        upper: *const u8, upper_size: usize, bytes: *mut u64, entries: *mut u64)
        -> *mut firn_error;
    fn firn_statistics(database: *const firn_database) -> *mut firn_value;
    fn firn_applied_index(database: *const firn_database) -> u64;
}

/// # Safety
///
/// `data` is null, or points to `size` bytes that stay unchanged for `'a`.
#[inline]
pub unsafe fn bytes<'a>(data: *const u8, size: usize) -> &'a [u8] {
    // SAFETY: Guaranteed by the caller. C++ may use null for an empty string, which Rust may not.
    if data.is_null() { &[] } else { unsafe { std::slice::from_raw_parts(data, size) } }
}

/// # Safety
///
/// `data` points to a C string that stays unchanged for `'a`.
pub unsafe fn text<'a>(data: *const c_char) -> Cow<'a, str> {
    // SAFETY: Guaranteed by the caller.
    unsafe { CStr::from_ptr(data) }.to_string_lossy()
}

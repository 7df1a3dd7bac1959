/* SPDX-License-Identifier: Apache-2.0
 *
 * The C API, also intended for bindings to other languages. It covers all of firn/database.h, whose
 * documentation applies here too.
 *
 *   firn_database* database = NULL;
 *   firn_error* error = firn_open("app.db", NULL, &database);
 *   if (error != NULL) {
 *     fprintf(stderr, "%s\n", firn_error_text(error));
 *     firn_error_free(error);
 *     return 1;
 *   }
 *   error = firn_put(database, "user:1", 6, "Alice", 5, NULL);
 *
 * Functions that can fail return NULL on success, or an error that the caller must free. Keys and
 * values are arbitrary bytes with a length. Free each returned object with its type's free
 * function, which accepts NULL. A function named after a C++ method has the same behavior and
 * thread safety.
 *
 * A program that links libfirn_client (pkg-config: firn-client) may pass a URL such as
 * "firn://db1,db2,db3" to firn_open and firn_open_reader. The comments in firn/database.h say what
 * differs on a cluster.
 *
 * A program runs without a rebuild on the next release, if that release's library has the same
 * SONAME. The changelog lists each change of behavior. */
#ifndef FIRN_C_H_
#define FIRN_C_H_

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define FIRN_API __attribute__((visibility("default")))

/* Errors. */

enum {
  FIRN_INVALID_ARGUMENT = 1, /* The request can never succeed as it stands. */
  FIRN_NOT_FOUND = 2,
  FIRN_ALREADY_EXISTS = 3,
  FIRN_BUSY = 4,       /* Another handle or process has the database open. */
  FIRN_CORRUPTION = 5, /* Other data stays readable. */
  FIRN_IO = 6,
  FIRN_NO_SPACE = 7,  /* Free space and retry; no need to reopen. */
  FIRN_READ_ONLY = 8, /* Reopen the database. */
  FIRN_UNSUPPORTED = 9,
  FIRN_CLOSED = 10,
  FIRN_CONFLICT = 11,        /* Retry the transaction. */
  FIRN_UNAVAILABLE = 12,     /* The cluster or the archive's store is failing. Retry later. */
  FIRN_UNKNOWN_OUTCOME = 13, /* A cluster may or may not apply the write: see firn_settle. */
  FIRN_SNAPSHOT_LOST = 14    /* The member that held the snapshot has dropped it. Start again. */
};

typedef struct firn_error firn_error;
/* Creates an error for the body of firn_transact to return. Copies `text`. */
FIRN_API firn_error* firn_error_new(int code, const char* text);

FIRN_API int firn_error_code(const firn_error* error);
FIRN_API const char* firn_error_text(const firn_error* error); /* The full error message. */
/* Returns the ID of the write whose outcome the error leaves unknown, or NULL. The error owns it.
 */
FIRN_API const char* firn_error_write_id(const firn_error* error);

FIRN_API void firn_error_free(firn_error* error);

/* Returns the version of the loaded library, such as "0.2.0". */
FIRN_API const char* firn_version(void);

/* A byte string that stays valid until it is freed. */

typedef struct firn_value firn_value;
FIRN_API const char* firn_value_data(const firn_value* value);
FIRN_API size_t firn_value_size(const firn_value* value);
FIRN_API void firn_value_free(firn_value* value);

/* Options are set by their names in the manual's reference. As integers, booleans are 0 or 1;
 * durability is 0 (process) or 1 (disk); compression is 0 (none), 1 (LZ4) or 2 (Zstd); durations
 * are in milliseconds. The default compression has only its name, "dense". An unknown name, or a
 * value that the option cannot hold, returns FIRN_INVALID_ARGUMENT. A NULL function removes a
 * callback. */

typedef struct firn_options firn_options;
FIRN_API firn_options* firn_options_new(void);
FIRN_API firn_error* firn_options_set(firn_options* options, const char* name, uint64_t value);
/* For real numbers. An integer option accepts a whole number. */
FIRN_API firn_error* firn_options_set_double(firn_options* options, const char* name, double value);
/* For strings, which may hold any bytes and are copied, and for enumerations by name: "zstd". */
FIRN_API firn_error* firn_options_set_string(firn_options* options, const char* name,
                                             const char* value, size_t value_size);
FIRN_API void firn_options_free(firn_options* options);

/* Memory and threads that several databases share. May be freed while they are open. */
typedef struct firn_resources firn_resources;
FIRN_API firn_resources* firn_resources_new(size_t memory_budget_bytes);
/* `background_threads` is as the option of that name, for all the databases together. */
FIRN_API firn_resources* firn_resources_new_with_threads(size_t memory_budget_bytes,
                                                         unsigned background_threads);

FIRN_API void firn_options_set_resources(firn_options* options, const firn_resources* resources);
FIRN_API void firn_resources_free(firn_resources* resources);

/* Callbacks may run on any thread and must not call the database. They must allocate `result` with
 * malloc; the library frees it. */

/* Stores the merged value in `result`. `value` is NULL if the key has no value.
 *
 * To fail, set `result_size` to FIRN_MERGE_FAILED, and `result` to NULL or the cause as a C string.
 * Reads of the key then return FIRN_UNSUPPORTED, and compactions keep its operands. */
#define FIRN_MERGE_FAILED SIZE_MAX
typedef void (*firn_merge_function)(void* context, const char* key, size_t key_size,
                                    const char* value, size_t value_size, const char* operand,
                                    size_t operand_size, char** result, size_t* result_size);
FIRN_API void firn_options_set_merge(firn_options* options, firn_merge_function function,
                                     void* context);
/* The merge operator of one keyspace ("" is the database itself), in place of the function above.
 * If `associative` is not 0, `value` may also be an older operand. */
FIRN_API void firn_options_set_merge_operator(firn_options* options, const char* keyspace,
                                              firn_merge_function function, void* context,
                                              int associative);
enum { FIRN_KEEP = 0, FIRN_DELETE = 1, FIRN_REPLACE = 2 };
/* Returns one of the constants above, and sets `result` for FIRN_REPLACE. `keyspace` is empty for
 * the database itself. */
typedef int (*firn_filter_function)(void* context, const char* keyspace, const char* key,
                                    size_t key_size, const char* value, size_t value_size,
                                    char** result, size_t* result_size);
FIRN_API void firn_options_set_filter(firn_options* options, firn_filter_function function,
                                      void* context);
/* `kind` as in EVENTS.log: "flushed", "merged", … */
typedef void (*firn_event_function)(void* context, const char* kind, const char* text);
FIRN_API void firn_options_set_event(firn_options* options, firn_event_function function,
                                     void* context);

/* Databases. Options may be NULL. */

typedef struct firn_database firn_database;
typedef struct firn_snapshot firn_snapshot;
typedef struct firn_iterator firn_iterator;
typedef struct firn_batch firn_batch;
typedef struct firn_transaction firn_transaction;
typedef struct firn_bulk_load firn_bulk_load;
typedef struct firn_change_stream firn_change_stream;

FIRN_API firn_error* firn_open(const char* directory, const firn_options* options,
                               firn_database** database);
FIRN_API firn_error* firn_close(firn_database* database);
FIRN_API void firn_database_free(firn_database* database); /* Also closes the database. */
FIRN_API firn_error* firn_destroy(const char* directory);
FIRN_API firn_error* firn_restore(const char* backup, const char* directory);
/* Returns 1 if the database was opened by a cluster's URL, or else 0. */
FIRN_API int firn_is_remote(const firn_database* database);

/* This function is in libfirn_client. A call before firn_open keeps the linker from dropping that
 * library, which the flags from CMake and pkg-config also do. Thread-safe, and may be repeated. */
FIRN_API void firn_client_enable(void);

/* Readers: see firn/reader.h. A reader is a database handle that follows a writer in another
 * process. Its options also include poll_interval. The other two functions take a reader or one of
 * its keyspaces, and return FIRN_INVALID_ARGUMENT for any other database. */
FIRN_API firn_error* firn_open_reader(const char* directory, const firn_options* options,
                                      firn_database** reader);
FIRN_API firn_error* firn_catch_up(firn_database* reader, uint64_t timeout_milliseconds);
/* Stores the reader's position. Returns why it does not follow the writer, or NULL if it does. */
FIRN_API firn_error* firn_get_reader_status(const firn_database* reader, uint64_t* sequence,
                                            uint64_t* lag_microseconds);

/* Opens a keyspace handle. `options` may be NULL; only compression and expire_after apply. */
FIRN_API firn_error* firn_keyspace(const firn_database* database, const char* name,
                                   size_t name_size, const firn_options* options,
                                   firn_database** keyspace);
FIRN_API firn_error* firn_drop_keyspace(firn_database* database, const char* name,
                                        size_t name_size);
/* Returns the names, each followed by a zero byte. A name with that byte is FIRN_UNSUPPORTED. */
FIRN_API firn_error* firn_keyspaces(const firn_database* database, firn_value** names);

/* Per-write options. Passing NULL to a write uses the database's defaults. */
typedef struct firn_write_options firn_write_options;
FIRN_API firn_write_options* firn_write_options_new(void);
/* As a write's expire_after, makes the value permanent, even in a keyspace that has a lifetime. */
#define FIRN_NEVER_EXPIRES UINT64_MAX
/* Accepts durability, expire_after and applied_index. */
FIRN_API firn_error* firn_write_options_set(firn_write_options* options, const char* name,
                                            uint64_t value);
FIRN_API void firn_write_options_free(firn_write_options* options);

FIRN_API firn_error* firn_put(firn_database* database, const char* key, size_t key_size,
                              const char* value, size_t value_size,
                              const firn_write_options* options);
FIRN_API firn_error* firn_delete(firn_database* database, const char* key, size_t key_size,
                                 const firn_write_options* options);
/* In all ranges, `upper` is exclusive, and NULL means no upper bound. */
FIRN_API firn_error* firn_delete_range(firn_database* database, const char* lower,
                                       size_t lower_size, const char* upper, size_t upper_size,
                                       const firn_write_options* options);

FIRN_API firn_error* firn_merge(firn_database* database, const char* key, size_t key_size,
                                const char* operand, size_t operand_size,
                                const firn_write_options* options);
FIRN_API firn_error* firn_add(firn_database* database, const char* key, size_t key_size,
                              int64_t number, const firn_write_options* options);
/* Adds like firn_add, and returns the sum. */
FIRN_API firn_error* firn_increment(firn_database* database, const char* key, size_t key_size,
                                    int64_t number, const firn_write_options* options,
                                    int64_t* sum);
FIRN_API firn_error* firn_append(firn_database* database, const char* key, size_t key_size,
                                 const char* bytes, size_t size, const firn_write_options* options);
FIRN_API firn_error* firn_write(firn_database* database, const firn_batch* batch,
                                const firn_write_options* options);
FIRN_API firn_error* firn_sync(firn_database* database);
/* After FIRN_UNKNOWN_OUTCOME, settle the write before you repeat it, or read through the same
 * handle. A read through another handle or process can miss a write that is applied afterwards.
 * `write_id` comes from firn_error_write_id, and any handle of the same user can settle it.
 * `outcome` is 0 after an error. */
enum {
  FIRN_WRITE_APPLIED = 1,
  FIRN_WRITE_NEVER_APPLIED = 2, /* It is safe to repeat the write. */
  FIRN_WRITE_FORGOTTEN = 3      /* It can no longer be applied, but it may have been. Read. */
};
FIRN_API firn_error* firn_settle(const firn_database* database, const char* write_id, int* outcome);
/* Accepts memory_budget_bytes, memtable_bytes, durability, auto_compaction, compact_when_idle and
 * background_bytes_per_second. */
FIRN_API firn_error* firn_set_option(firn_database* database, const char* name, uint64_t value);

/* Reads. `snapshot` may be NULL. The value of a missing key is NULL. */
FIRN_API firn_error* firn_get(const firn_database* database, const char* key, size_t key_size,
                              const firn_snapshot* snapshot, firn_value** value);
/* `values` must have room for `count` pointers. */
FIRN_API firn_error* firn_multi_get(const firn_database* database, size_t count,
                                    const char* const* keys, const size_t* key_sizes,
                                    const firn_snapshot* snapshot, firn_value** values);
/* These read only keys. `found` gets a 1 or 0 for each key. */
FIRN_API firn_error* firn_contains(const firn_database* database, const char* key, size_t key_size,
                                   const firn_snapshot* snapshot, int* found);
FIRN_API firn_error* firn_multi_contains(const firn_database* database, size_t count,
                                         const char* const* keys, const size_t* key_sizes,
                                         const firn_snapshot* snapshot, int* found);
FIRN_API firn_error* firn_count(const firn_database* database, const char* lower, size_t lower_size,
                                const char* upper, size_t upper_size, const firn_snapshot* snapshot,
                                uint64_t* count);

FIRN_API firn_snapshot* firn_take_snapshot(const firn_database* database);
/* Fails if a cluster did not open the snapshot. Its reads then fail too, and its sequence is 0. */
FIRN_API firn_error* firn_snapshot_status(const firn_snapshot* snapshot);

FIRN_API uint64_t firn_snapshot_sequence(const firn_snapshot* snapshot);
FIRN_API void firn_snapshot_free(firn_snapshot* snapshot);

/* Batches. */

FIRN_API firn_batch* firn_batch_new(void);
FIRN_API void firn_batch_free(firn_batch* batch);
FIRN_API void firn_batch_clear(firn_batch* batch);
FIRN_API size_t firn_batch_count(const firn_batch* batch);
/* A NULL keyspace selects the handle that writes the batch. */
FIRN_API void firn_batch_for(firn_batch* batch, const firn_database* keyspace);
FIRN_API void firn_batch_put(firn_batch* batch, const char* key, size_t key_size, const char* value,
                             size_t value_size);
/* `expires` is Unix time in milliseconds. */
FIRN_API void firn_batch_put_until(firn_batch* batch, const char* key, size_t key_size,
                                   const char* value, size_t value_size, uint64_t expires);

FIRN_API void firn_batch_delete(firn_batch* batch, const char* key, size_t key_size);
FIRN_API void firn_batch_delete_range(firn_batch* batch, const char* lower, size_t lower_size,
                                      const char* upper, size_t upper_size);
FIRN_API void firn_batch_merge(firn_batch* batch, const char* key, size_t key_size,
                               const char* operand, size_t operand_size);
FIRN_API void firn_batch_add(firn_batch* batch, const char* key, size_t key_size, int64_t number);
FIRN_API void firn_batch_append(firn_batch* batch, const char* key, size_t key_size,
                                const char* bytes, size_t size);
/* `expire_after` is in milliseconds, and has the effect of the write option. */
FIRN_API void firn_batch_put_with_expiry(firn_batch* batch, const char* key, size_t key_size,
                                         const char* value, size_t value_size,
                                         uint64_t expire_after);
FIRN_API void firn_batch_merge_with_expiry(firn_batch* batch, const char* key, size_t key_size,
                                           const char* operand, size_t operand_size,
                                           uint64_t expire_after);
FIRN_API void firn_batch_add_with_expiry(firn_batch* batch, const char* key, size_t key_size,
                                         int64_t number, uint64_t expire_after);
FIRN_API void firn_batch_append_with_expiry(firn_batch* batch, const char* key, size_t key_size,
                                            const char* bytes, size_t size, uint64_t expire_after);
FIRN_API void firn_batch_append_batch(firn_batch* batch, const firn_batch* other);

/* One operation of a batch, or a change. */
enum {
  FIRN_ENTRY_PUT = 0,
  FIRN_ENTRY_DELETE = 1,
  FIRN_ENTRY_DELETE_RANGE = 2,
  FIRN_ENTRY_MERGE = 3,
  FIRN_ENTRY_ADD = 4,
  FIRN_ENTRY_APPEND = 5
};
typedef struct firn_entry {
  int kind;
  const char* key;
  size_t key_size;
  const char* value; /* For a range delete, the upper bound or NULL. */
  size_t value_size;
  const char* keyspace; /* NULL: the handle that writes the batch. Empty: the database itself. */
  size_t keyspace_size;
  uint64_t expires;  /* Unix time in milliseconds; 0 means no expiry. */
  uint64_t sequence; /* Set only by change streams. */
  /* Set only by batches: the lifetime that a call ending in _with_expiry has given, or else 0. A
   * lifetime of 0 appears as 1. */
  uint64_t expire_after;
} firn_entry;
FIRN_API void firn_batch_for_each(const firn_batch* batch,
                                  void (*visit)(void* context, const firn_entry* entry),
                                  void* context);

/* Iterators cover [lower, upper); either bound may be NULL. A new iterator is not positioned, so
 * seek first. Keys and values are valid until the next move. */

FIRN_API firn_iterator* firn_iterator_new(const firn_database* database, const char* lower,
                                          size_t lower_size, const char* upper, size_t upper_size,
                                          const firn_snapshot* snapshot);
FIRN_API void firn_iterator_free(firn_iterator* iterator);
/* Makes it scan only keys: all values are empty from now on. */
FIRN_API void firn_iterator_skip_values(firn_iterator* iterator);

FIRN_API void firn_iterator_seek_to_first(firn_iterator* iterator);
FIRN_API void firn_iterator_seek_to_last(firn_iterator* iterator);
FIRN_API void firn_iterator_seek(firn_iterator* iterator, const char* key, size_t key_size);
FIRN_API void firn_iterator_seek_for_prev(firn_iterator* iterator, const char* key,
                                          size_t key_size);
FIRN_API void firn_iterator_next(firn_iterator* iterator);
FIRN_API void firn_iterator_prev(firn_iterator* iterator);
FIRN_API int firn_iterator_valid(const firn_iterator* iterator);
FIRN_API const char* firn_iterator_key(const firn_iterator* iterator, size_t* size);
FIRN_API const char* firn_iterator_value(const firn_iterator* iterator, size_t* size);
/* Returns Unix time in milliseconds, or 0 if the value does not expire. */
FIRN_API uint64_t firn_iterator_expires(const firn_iterator* iterator);
/* Call it when the iterator is not valid, to tell the end of the range from an error. */
FIRN_API firn_error* firn_iterator_status(const firn_iterator* iterator);

/* Transactions: see firn/transaction.h. Freeing an uncommitted transaction discards it. */

FIRN_API firn_transaction* firn_begin(const firn_database* database);
FIRN_API void firn_transaction_free(firn_transaction* transaction);
FIRN_API void firn_transaction_for(firn_transaction* transaction, const firn_database* keyspace);
/* Copies the options of subsequent writes. NULL means the database's defaults. */
FIRN_API void firn_transaction_set_write_options(firn_transaction* transaction,
                                                 const firn_write_options* options);

FIRN_API firn_error* firn_transaction_get(firn_transaction* transaction, const char* key,
                                          size_t key_size, firn_value** value);
FIRN_API firn_error* firn_transaction_multi_get(firn_transaction* transaction, size_t count,
                                                const char* const* keys, const size_t* key_sizes,
                                                firn_value** values);
FIRN_API firn_error* firn_transaction_contains(firn_transaction* transaction, const char* key,
                                               size_t key_size, int* found);
FIRN_API firn_error* firn_transaction_count(firn_transaction* transaction, const char* lower,
                                            size_t lower_size, const char* upper, size_t upper_size,
                                            uint64_t* count);
FIRN_API firn_iterator* firn_transaction_iterator(firn_transaction* transaction, const char* lower,
                                                  size_t lower_size, const char* upper,
                                                  size_t upper_size);
FIRN_API void firn_transaction_put(firn_transaction* transaction, const char* key, size_t key_size,
                                   const char* value, size_t value_size);
FIRN_API void firn_transaction_delete(firn_transaction* transaction, const char* key,
                                      size_t key_size);
FIRN_API void firn_transaction_delete_range(firn_transaction* transaction, const char* lower,
                                            size_t lower_size, const char* upper,
                                            size_t upper_size);
FIRN_API void firn_transaction_merge(firn_transaction* transaction, const char* key,
                                     size_t key_size, const char* operand, size_t operand_size);
FIRN_API void firn_transaction_add(firn_transaction* transaction, const char* key, size_t key_size,
                                   int64_t number);
FIRN_API void firn_transaction_append(firn_transaction* transaction, const char* key,
                                      size_t key_size, const char* bytes, size_t size);
FIRN_API firn_error* firn_transaction_commit(firn_transaction* transaction,
                                             const firn_write_options* options);
/* Runs `body` in a transaction and commits it, retrying on conflict like Database::Transact. If
 * `body` returns an error, nothing is written, and the call returns that error. But if a cluster
 * has lost the transaction's snapshot, or if `body` has read stale data from a mirror, the call
 * frees the error and runs `body` again. If it cannot ask the cluster whether the mirror was stale,
 * it frees the error and returns that failure. */
FIRN_API firn_error* firn_transact(const firn_database* database,
                                   firn_error* (*body)(void* context, firn_transaction*),
                                   void* context, const firn_write_options* options);

/* Bulk loads: see firn/bulk_load.h. */

FIRN_API firn_error* firn_begin_bulk_load(firn_database* database, firn_bulk_load** load);
FIRN_API firn_error* firn_bulk_load_put(firn_bulk_load* load, const char* key, size_t key_size,
                                        const char* value, size_t value_size);
/* `expires` is Unix time in milliseconds. */
FIRN_API firn_error* firn_bulk_load_put_until(firn_bulk_load* load, const char* key,
                                              size_t key_size, const char* value, size_t value_size,
                                              uint64_t expires);
/* `expire_after` is in milliseconds from this call, or FIRN_NEVER_EXPIRES. */
FIRN_API firn_error* firn_bulk_load_put_with_expiry(firn_bulk_load* load, const char* key,
                                                    size_t key_size, const char* value,
                                                    size_t value_size, uint64_t expire_after);

FIRN_API firn_error* firn_bulk_load_finish(firn_bulk_load* load);
FIRN_API void firn_bulk_load_free(firn_bulk_load* load);

/* Changes: see firn/change_stream.h. */

FIRN_API firn_error* firn_changes_since(const firn_database* database, uint64_t sequence,
                                        firn_change_stream** stream);
/* Streams the writes to this handle's keyspace, or to the keys in it that start with `prefix`. If
 * `prefix` is NULL, the database's own handle streams all keyspaces. firn_change_stream_next waits
 * for a change for up to `wait_milliseconds`, or without a limit if that is UINT64_MAX. */
FIRN_API firn_error* firn_changes_since_with_options(const firn_database* database,
                                                     uint64_t sequence, const char* prefix,
                                                     size_t prefix_size, uint64_t wait_milliseconds,
                                                     firn_change_stream** stream);
/* Sets `has_entry` to 0 if there is no new change. `entry` is valid until the next call. */
FIRN_API firn_error* firn_change_stream_next(firn_change_stream* stream, firn_entry* entry,
                                             int* has_entry);
/* Returns 1 if the entry from the last call was the last operation of an atomic batch, or else 0.
 */
FIRN_API int firn_change_stream_ends_batch(const firn_change_stream* stream);
/* If the entry from the last call was a merge, add or append, returns when it was written, as Unix
 * time in milliseconds, or else 0. A key that expires at or before that time counts as missing. The
 * entry's `expires` applies only if the key is missing. */
FIRN_API uint64_t firn_change_stream_write_time(const firn_change_stream* stream);
/* Returns the resume point: the sequence up to which the stream has returned all changes. It also
 * advances with writes to other keys. */
FIRN_API uint64_t firn_change_stream_sequence(const firn_change_stream* stream);
/* Ends a wait on another thread. That call of firn_change_stream_next and all later ones return
 * FIRN_CLOSED. It may run beside any function of the stream except firn_change_stream_free, which
 * is still required. It is not async-signal-safe. */
FIRN_API void firn_change_stream_close(const firn_change_stream* stream);
FIRN_API void firn_change_stream_free(firn_change_stream* stream);

/* Tuple keys, which sort by their parts: see firn/tuple_key.h.
 *
 *   firn_tuple_part parts[] = {{.type = FIRN_TUPLE_TEXT, .data = "order", .size = 5},
 *                              {.type = FIRN_TUPLE_INTEGER, .integer = 7}};
 *   error = firn_tuple_key(parts, 2, &key); */

enum {
  FIRN_TUPLE_TEXT = 0,  /* In `data` and `size`. It equals a string of C++. */
  FIRN_TUPLE_BYTES = 1, /* In `data` and `size`. It equals Python's bytes, and sorts before text. */
  FIRN_TUPLE_INTEGER = 2,  /* In `integer`. */
  FIRN_TUPLE_UNSIGNED = 3, /* In `unsigned_integer`. It equals an integer of the same value. */
  FIRN_TUPLE_DOUBLE = 4,   /* In `real`. */
  FIRN_TUPLE_BOOL = 5      /* In `integer`. */
};
typedef struct firn_tuple_part {
  int type;
  int is_null; /* The part has no value, and sorts first. */
  const char* data;
  size_t size;
  int64_t integer;
  uint64_t unsigned_integer;
  double real;
} firn_tuple_part;
FIRN_API firn_error* firn_tuple_key(const firn_tuple_part* parts, size_t count, firn_value** key);
/* Returns the bounds of all keys that begin with these parts. */
FIRN_API firn_error* firn_tuple_range(const firn_tuple_part* parts, size_t count,
                                      firn_value** lower, firn_value** upper);
/* Fills in the parts, whose types the caller has set. Their `data` points into `storage`. Returns
 * FIRN_INVALID_ARGUMENT if the key's parts differ in number or type. */
FIRN_API firn_error* firn_parse_tuple_key(const char* key, size_t key_size, firn_tuple_part* parts,
                                          size_t count, firn_value** storage);

/* Archives: see firn/archive.h. Times are Unix time in milliseconds. */

typedef struct firn_store firn_store;
FIRN_API firn_error* firn_open_directory_store(const char* directory, firn_store** store);
/* Takes a URL such as "s3://bucket/prefix" (firn/s3.h). This function is in libfirn_s3. */
FIRN_API firn_error* firn_open_store(const char* url, firn_store** store);
FIRN_API void firn_store_free(firn_store* store); /* Options and databases keep their store. */

/* Encryption: see firn/encryption.h. These functions are in libfirn_s3. A key has 32 bytes. */
FIRN_API firn_error* firn_read_archive_key(const char* path, firn_value** key);
FIRN_API firn_error* firn_open_encrypted_store(const firn_store* store, const char* key,
                                               size_t key_size, firn_store** encrypted);
FIRN_API firn_error* firn_rotate_archive_key(const firn_store* store, const char* old_key,
                                             size_t old_key_size, const char* new_key,
                                             size_t new_key_size, int keep_old_key);

/* Makes firn_open archive the database in `store`; NULL turns that off. The options
 * archive_retention, archive_interval, local_bytes_max, archive_backlog_bytes_max,
 * archive_close_timeout and archive_take_over then apply. */
FIRN_API void firn_options_set_archive(firn_options* options, const firn_store* store);
FIRN_API firn_error* firn_sync_archive(firn_database* database, uint64_t timeout_milliseconds);
/* Returns one "name: value" line per field. There is an "error" line only while archiving fails. */
FIRN_API firn_error* firn_get_archive_status(const firn_database* database, firn_value** status);

typedef struct firn_archive_point {
  uint64_t time;
  uint64_t sequence;
} firn_archive_point;
typedef struct firn_archive_span {
  firn_archive_point first;
  firn_archive_point last;
  const char* cause;
} firn_archive_span;
FIRN_API firn_error* firn_list_archive(const firn_store* store,
                                       void (*visit)(void* context, const firn_archive_span* span),
                                       void* context);
/* Stores what it has checked. Returns FIRN_CORRUPTION with a line for each damaged object. */
FIRN_API firn_error* firn_verify_archive(const firn_store* store, uint64_t* objects,
                                         uint64_t* bytes);
/* `time` or `sequence` selects a moment; if both are NULL, the newest. `restored` may be NULL. */
FIRN_API firn_error* firn_restore_archive(const firn_store* store, const char* directory,
                                          const uint64_t* time, const uint64_t* sequence,
                                          firn_archive_point* restored);
FIRN_API firn_error* firn_restore_archive_with_options(const firn_store* store,
                                                       const char* directory, const uint64_t* time,
                                                       const uint64_t* sequence,
                                                       const firn_options* options,
                                                       firn_archive_point* restored);
FIRN_API firn_error* firn_open_archive_at(const firn_store* store, const char* scratch_directory,
                                          const uint64_t* time, const uint64_t* sequence,
                                          const firn_options* options, firn_database** database);
/* Opens a reader that follows the archive (firn/archive_reader.h). Its options also include
 * poll_interval and cache_bytes. If `cache_directory` is NULL, the option of that name
 * applies; by default the cache is in memory. */
FIRN_API firn_error* firn_open_archive_reader(const firn_store* store, const char* cache_directory,
                                              const firn_options* options, firn_database** reader);

/* Maintenance and inspection. A cluster serves only firn_estimate. The other functions return
 * FIRN_UNSUPPORTED there, or an empty report if they cannot fail. */

FIRN_API firn_error* firn_flush(firn_database* database);
/* Flushes, and compacts all tables that overlap [lower, upper); a NULL `upper` is no bound. Then
 * rewrites each of their blob files that has a dead value or an old codec. May take minutes. */
FIRN_API firn_error* firn_compact_range(firn_database* database, const char* lower,
                                        size_t lower_size, const char* upper, size_t upper_size);

FIRN_API firn_error* firn_compact_level(firn_database* database, int level);
FIRN_API firn_error* firn_checkpoint(firn_database* database, const char* directory);
/* Sets `directory` to the path of the new backup. */
FIRN_API firn_error* firn_backup(firn_database* database, const char* folder,
                                 firn_value** directory);
FIRN_API firn_error* firn_verify(const firn_database* database, uint64_t* bytes_read);
/* Starts or changes the background scrub; a rate of 0 stops it. */
FIRN_API firn_error* firn_set_scrub(firn_database* database, uint64_t bytes_per_second,
                                    uint64_t pause_milliseconds);
/* Stores the scrub's counters. Returns the first known damage, or NULL if there is none. */
FIRN_API firn_error* firn_get_scrub_status(const firn_database* database, uint64_t* passes,
                                           uint64_t* bytes_read);
/* Returns NULL unless the database's URL asks for a mirror. Never waits for the cluster. The value
 * has one "name: value" line for each of state, sequence, lag_us, memory_bytes, local_reads,
 * remote_reads and copies: see MirrorStatus in firn/statistics.h. An "error" line may follow. */
FIRN_API firn_value* firn_get_mirror_status(const firn_database* database);
FIRN_API firn_error* firn_estimate(const firn_database* database, const char* lower,
                                   size_t lower_size, const char* upper, size_t upper_size,
                                   uint64_t* bytes, uint64_t* entries);
/* Returns one tab-separated line per table: level, name, bytes, entries, smallest and largest key.
 * Unprintable bytes in keys are escaped as \xNN, and keys over 64 bytes are truncated. */
FIRN_API firn_value* firn_levels(const firn_database* database);
/* Returns one tab-separated line per blob file: name, bytes and estimated bytes of garbage. */
FIRN_API firn_value* firn_blob_files(const firn_database* database);
/* Returns one "name: value" line per counter. */
FIRN_API firn_value* firn_statistics(const firn_database* database);
FIRN_API uint64_t firn_applied_index(const firn_database* database);

#ifdef __cplusplus
}
#endif

#endif /* FIRN_C_H_ */

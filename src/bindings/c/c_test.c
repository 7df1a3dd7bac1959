/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the functions of firn/c.h from a C program. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "firn/c.h"

static int failures = 0;

static void Check(int holds, const char* what, int line) {
  if (!holds) {
    ++failures;
    fprintf(stderr, "c_test.c:%d: %s\n", line, what);
  }
}
#define CHECK(condition) Check(condition, #condition, __LINE__)

static void Ok(firn_error* error, int line) {
  if (error != NULL) {
    Check(0, firn_error_text(error), line);
    firn_error_free(error);
  }
}
#define OK(call) Ok(call, __LINE__)

static void Fails(firn_error* error, int code, int line) {
  Check(error != NULL && firn_error_code(error) == code, "another error was expected", line);
  firn_error_free(error);
}
#define FAILS(call, code) Fails(call, code, __LINE__)

/* NULL: the key is absent. */
static int Holds(firn_database* database, const char* key, const char* value) {
  firn_value* found = NULL;
  OK(firn_get(database, key, strlen(key), NULL, &found));
  const int holds = value == NULL ? found == NULL
                                  : found != NULL && firn_value_size(found) == strlen(value) &&
                                        memcmp(firn_value_data(found), value, strlen(value)) == 0;
  firn_value_free(found);
  return holds;
}

static void Longer(void* context, const char* key, size_t key_size, const char* value,
                   size_t value_size, const char* operand, size_t operand_size, char** result,
                   size_t* result_size) {
  (void)context;
  (void)key;
  (void)key_size;
  const int keeps = value != NULL && value_size >= operand_size;
  *result_size = keeps ? value_size : operand_size;
  *result = malloc(*result_size + 1);
  memcpy(*result, keeps ? value : operand, *result_size);
}

static int DropOld(void* context, const char* keyspace, const char* key, size_t key_size,
                   const char* value, size_t value_size, char** result, size_t* result_size) {
  (void)context;
  (void)keyspace;
  (void)key;
  (void)key_size;
  (void)result;
  (void)result_size;
  return value_size == 3 && memcmp(value, "old", 3) == 0 ? FIRN_DELETE : FIRN_KEEP;
}

static void CountEvent(void* context, const char* kind, const char* text) {
  (void)text;
  *(int*)context += strcmp(kind, "opened") == 0;
}

static void CountEntry(void* context, const firn_entry* entry) {
  *(int*)context += entry->kind == FIRN_ENTRY_PUT ? 1 : 100;
}

static void TestBatches(firn_database* database, firn_database* users) {
  firn_batch* batch = firn_batch_new();
  firn_batch_put(batch, "b1", 2, "1", 1);
  firn_batch_for(batch, users);
  firn_batch_put_until(batch, "b2", 2, "2", 1, 1);
  firn_batch_put(batch, "b3", 2, "3", 1);
  firn_batch_for(batch, NULL);
  firn_batch_put(batch, "b4", 2, "4", 1);
  int entries = 0;
  firn_batch_for_each(batch, CountEntry, &entries);
  CHECK(entries == 4 && firn_batch_count(batch) == 4);
  firn_batch* more = firn_batch_new();
  firn_batch_delete(more, "b1", 2);
  firn_batch_delete_range(more, "x", 1, NULL, 0);
  firn_batch_merge(more, "m", 1, "long", 4);
  firn_batch_add(more, "n", 1, -3);
  firn_batch_append(more, "a", 1, "x", 1);
  firn_batch_append_batch(batch, more);
  firn_batch_free(more);
  OK(firn_write(database, batch, NULL));
  CHECK(Holds(database, "b1", NULL) && Holds(database, "n", "-3") && Holds(database, "m", "long"));
  CHECK(Holds(users, "b2", NULL) && Holds(users, "b3", "3") && Holds(database, "b4", "4"));
  firn_batch_clear(batch);
  CHECK(firn_batch_count(batch) == 0);
  firn_batch_free(batch);
}

/* With a time to live of 0, a value expires at once. */
static void TestExpiryOfEachWrite(firn_database* database) {
  firn_batch* batch = firn_batch_new();
  firn_batch_merge_with_expiry(batch, "e1", 2, "x", 1, 0);
  firn_batch_add_with_expiry(batch, "e2", 2, 7, 0);
  firn_batch_append_with_expiry(batch, "e3", 2, "x", 1, UINT64_MAX);
  OK(firn_write(database, batch, NULL));
  firn_batch_free(batch);
  CHECK(Holds(database, "e1", NULL) && Holds(database, "e2", NULL) && Holds(database, "e3", "x"));

  firn_write_options* at_once = firn_write_options_new();
  OK(firn_write_options_set(at_once, "expire_after", 0));
  firn_transaction* transaction = firn_begin(database);
  firn_transaction_put(transaction, "e1", 2, "1", 1);
  firn_transaction_set_write_options(transaction, NULL);
  firn_transaction_put(transaction, "e2", 2, "2", 1);
  firn_transaction_set_write_options(transaction, at_once);
  firn_transaction_put(transaction, "e3", 2, "3", 1);
  OK(firn_transaction_commit(transaction, at_once));
  firn_transaction_free(transaction);
  firn_write_options_free(at_once);
  CHECK(Holds(database, "e1", NULL) && Holds(database, "e2", "2") && Holds(database, "e3", NULL));
  OK(firn_delete(database, "e2", 2, NULL));
}

static firn_error* AddOne(void* context, firn_transaction* transaction) {
  firn_value* value = NULL;
  OK(firn_transaction_get(transaction, "n", 1, &value));
  CHECK(value != NULL);
  firn_value_free(value);
  if (*(int*)context == 0) {
    *(int*)context = 1;
  }
  firn_transaction_add(transaction, "n", 1, 1);
  return NULL;
}

static firn_error* Refuse(void* context, firn_transaction* transaction) {
  firn_transaction_put(transaction, "refused", 7, "", 0);
  return *(firn_error**)context = firn_error_new(FIRN_CONFLICT, "sold out");
}

static firn_error* ChangeWhatItReads(void* database, firn_transaction* transaction) {
  int found = 0;
  OK(firn_transaction_contains(transaction, "own", 3, &found));
  firn_transaction_put(transaction, "refused", 7, "", 0);
  return firn_delete(database, "own", 3, NULL);
}

static unsigned long long Statistic(const firn_database* database, const char* label) {
  firn_value* statistics = firn_statistics(database);
  const char* const line = strstr(firn_value_data(statistics), label);
  const unsigned long long number = strtoull(strchr(line, ' '), NULL, 10);
  firn_value_free(statistics);
  return number;
}

static unsigned long long TableBytesRead(const firn_database* database) {
  return Statistic(database, "table_bytes_read: ");
}

static void NoteLifetime(void* context, const firn_entry* entry) {
  ((uint64_t*)context)[entry->key[0] - 'a'] = entry->expire_after;
}

/* Writes the keys "a" to "i", of which only "e" and "f" expire. */
static void WriteWithLifetimes(firn_database* keyspace) {
  firn_batch* batch = firn_batch_new();
  firn_batch_put_with_expiry(batch, "a", 1, "1", 1, FIRN_NEVER_EXPIRES);
  firn_batch_add_with_expiry(batch, "b", 1, 1, FIRN_NEVER_EXPIRES);
  firn_batch_append_with_expiry(batch, "c", 1, "1", 1, FIRN_NEVER_EXPIRES);
  firn_batch_put_with_expiry(batch, "e", 1, "1", 1, 7200000);
  firn_batch_put(batch, "f", 1, "1", 1);
  firn_batch* copy = firn_batch_new();
  firn_batch_append_batch(copy, batch);
  firn_batch_free(batch);
  uint64_t shown[6] = {1, 1, 1, 1, 1, 1};
  firn_batch_for_each(copy, NoteLifetime, shown);
  CHECK(shown[0] == FIRN_NEVER_EXPIRES && shown[1] == shown[0] && shown[2] == shown[0]);
  CHECK(shown[4] == 7200000 && shown[5] == 0);
  OK(firn_write(keyspace, copy, NULL));
  firn_batch_free(copy);

  firn_write_options* permanent = firn_write_options_new();
  OK(firn_write_options_set(permanent, "expire_after", FIRN_NEVER_EXPIRES));
  int64_t sum = 0;
  OK(firn_increment(keyspace, "d", 1, 1, permanent, &sum));
  OK(firn_put(keyspace, "g", 1, "1", 1, permanent));
  firn_transaction* transaction = firn_begin(keyspace);
  firn_transaction_put(transaction, "h", 1, "1", 1);
  OK(firn_transaction_commit(transaction, permanent));
  firn_transaction_free(transaction);
  firn_write_options_free(permanent);
  firn_bulk_load* load = NULL;
  OK(firn_begin_bulk_load(keyspace, &load));
  OK(firn_bulk_load_put_with_expiry(load, "i", 1, "1", 1, FIRN_NEVER_EXPIRES));
  OK(firn_bulk_load_finish(load));
  firn_bulk_load_free(load);
}

static void TestPermanentValues(firn_database* database) {
  firn_options* options = firn_options_new();
  OK(firn_options_set(options, "expire_after", 3600000));
  firn_database* tokens = NULL;
  OK(firn_keyspace(database, "tokens", 6, options, &tokens));
  firn_options_free(options);
  WriteWithLifetimes(tokens);
  firn_iterator* rows = firn_iterator_new(tokens, NULL, 0, NULL, 0, NULL);
  firn_iterator_seek_to_first(rows);
  for (char key = 'a'; key <= 'i' && firn_iterator_valid(rows); ++key) {
    size_t size = 0;
    CHECK(*firn_iterator_key(rows, &size) == key);
    CHECK((firn_iterator_expires(rows) != 0) == (key == 'e' || key == 'f'));
    firn_iterator_next(rows);
  }
  firn_iterator_free(rows);
  CHECK(Holds(tokens, "i", "1"));
  firn_database_free(tokens);
}

static void TestIncrements(firn_database* database) {
  int64_t sum = 0;
  OK(firn_put(database, "n", 1, "100\n", 4, NULL));
  OK(firn_increment(database, "n", 1, -58, NULL, &sum));
  CHECK(sum == 42);
  FAILS(firn_increment(database, "n", 1, INT64_MAX, NULL, &sum), FIRN_INVALID_ARGUMENT);
  FAILS(firn_add(database, "n", 1, INT64_MAX, NULL), FIRN_INVALID_ARGUMENT);
  CHECK(sum == 0 && Holds(database, "n", "42"));
}

static void TestWritesAtDefaultDurability(const char* directory) {
  firn_options* options = firn_options_new();
  OK(firn_options_set(options, "sync_interval", 0));
  firn_database* database = NULL;
  OK(firn_open(directory, options, &database));
  firn_options_free(options);
  const unsigned long long syncs = Statistic(database, "wal_syncs: ");
  OK(firn_put(database, "k", 1, "1", 1, NULL));
  firn_write_options* write = firn_write_options_new();
  OK(firn_put(database, "k", 1, "2", 1, write));
  OK(firn_write_options_set(write, "durability", 0));
  OK(firn_put(database, "k", 1, "3", 1, write));
  firn_write_options_free(write);
  CHECK(Statistic(database, "wal_syncs: ") == syncs + 2);
  TestIncrements(database);
  TestPermanentValues(database);
  firn_database_free(database);
  OK(firn_destroy(directory));
}

static void TestKeysCostNoValueReads(void) {
  static char value[100000];
  firn_options* options = firn_options_new();
  OK(firn_options_set(options, "in_memory", 1));
  OK(firn_options_set(options, "compression", 0));
  firn_database* database = NULL;
  OK(firn_open("keys", options, &database));
  firn_options_free(options);
  OK(firn_put(database, "a", 1, value, sizeof value, NULL));
  OK(firn_put(database, "b", 1, value, sizeof value, NULL));
  OK(firn_flush(database));
  firn_snapshot* snapshot = firn_take_snapshot(database);
  OK(firn_delete(database, "b", 1, NULL));
  const unsigned long long before = TableBytesRead(database);

  int found[2] = {-1, -1};
  uint64_t count = 0;
  const char* const keys[] = {"a", "b"};
  const size_t sizes[] = {1, 1};
  OK(firn_multi_contains(database, 2, keys, sizes, NULL, found));
  CHECK(found[0] == 1 && found[1] == 0);
  OK(firn_contains(database, "b", 1, snapshot, &found[1]));
  OK(firn_count(database, NULL, 0, NULL, 0, snapshot, &count));
  CHECK(found[1] == 1 && count == 2);
  firn_transaction* transaction = firn_begin(database);
  OK(firn_transaction_contains(transaction, "a", 1, &found[0]));
  OK(firn_transaction_contains(transaction, "b", 1, &found[1]));
  OK(firn_transaction_count(transaction, "a", 1, "z", 1, &count));
  CHECK(found[0] == 1 && found[1] == 0 && count == 1);
  firn_transaction_free(transaction);
  firn_iterator* rows = firn_iterator_new(database, NULL, 0, NULL, 0, NULL);
  firn_iterator_skip_values(rows);
  firn_iterator_seek_to_first(rows);
  size_t size = 1;
  CHECK(firn_iterator_valid(rows) && firn_iterator_value(rows, &size) != NULL && size == 0);
  firn_iterator_free(rows);
  CHECK(TableBytesRead(database) - before < sizeof value / 4);
  CHECK(!Holds(database, "a", "") && TableBytesRead(database) - before >= sizeof value);
  firn_snapshot_free(snapshot);
  firn_database_free(database);
}

static void TestTransactions(firn_database* database, firn_database* users) {
  firn_transaction* transaction = firn_begin(database);
  firn_transaction_put(transaction, "t1", 2, "1", 1);
  firn_transaction_append(transaction, "t1", 2, "2", 1);
  firn_transaction_merge(transaction, "m", 1, "x", 1);
  firn_transaction_delete(transaction, "a", 1);
  firn_transaction_delete_range(transaction, "b", 1, "c", 1);
  firn_iterator* rows = firn_transaction_iterator(transaction, "t", 1, NULL, 0);
  firn_iterator_seek_to_first(rows);
  size_t size = 0;
  CHECK(firn_iterator_valid(rows) && memcmp(firn_iterator_value(rows, &size), "12", 2) == 0);
  firn_iterator_free(rows);
  firn_transaction_for(transaction, users);
  firn_transaction_put(transaction, "t2", 2, "2", 1);
  OK(firn_put(database, "t0", 2, "x", 1, NULL)); /* In the part of the range that was read. */
  FAILS(firn_transaction_commit(transaction, NULL), FIRN_CONFLICT);
  firn_transaction_free(transaction);
  CHECK(Holds(database, "t1", NULL) && Holds(users, "t2", NULL));
  int calls = 0;
  OK(firn_transact(database, AddOne, &calls, NULL));
  CHECK(Holds(database, "n", "-2"));
  firn_error* made = NULL;
  firn_error* const refused = firn_transact(database, Refuse, (void*)&made, NULL);
  CHECK(refused == made && strcmp(firn_error_text(refused), "sold out") == 0);
  FAILS(refused, FIRN_CONFLICT);
  FAILS(firn_transact(database, ChangeWhatItReads, database, NULL), FIRN_CONFLICT);
  CHECK(Holds(database, "refused", NULL));
}

static void TestReads(firn_database* database) {
  firn_snapshot* snapshot = firn_take_snapshot(database);
  CHECK(firn_snapshot_sequence(snapshot) > 0);
  OK(firn_put(database, "k", 1, "2", 1, NULL));
  const char* keys[] = {"k", "absent"};
  const size_t sizes[] = {1, 6};
  firn_value* values[2];
  OK(firn_multi_get(database, 2, keys, sizes, snapshot, values));
  CHECK(values[0] != NULL && *firn_value_data(values[0]) == '1' && values[1] == NULL);
  firn_value_free(values[0]);
  firn_iterator* rows = firn_iterator_new(database, "k", 1, "l", 1, snapshot);
  firn_snapshot_free(snapshot);
  firn_iterator_seek_to_last(rows);
  size_t size = 0;
  CHECK(firn_iterator_valid(rows) && *firn_iterator_value(rows, &size) == '1');
  firn_iterator_next(rows);
  CHECK(!firn_iterator_valid(rows));
  OK(firn_iterator_status(rows));
  firn_iterator_seek(rows, "", 0);
  CHECK(*firn_iterator_key(rows, &size) == 'k' && size == 1);
  firn_iterator_seek_for_prev(rows, "kz", 2);
  firn_iterator_prev(rows);
  CHECK(!firn_iterator_valid(rows));
  firn_iterator_free(rows);
}

static void TestTree(firn_database* database, const char* directory) {
  firn_bulk_load* load = NULL;
  OK(firn_begin_bulk_load(database, &load));
  OK(firn_bulk_load_put(load, "load1", 5, "1", 1));
  FAILS(firn_bulk_load_put(load, "load0", 5, "1", 1), FIRN_INVALID_ARGUMENT);
  const uint64_t year_2200 = 7258118400000;
  OK(firn_bulk_load_put_until(load, "load2", 5, "2", 1, 1));
  OK(firn_bulk_load_put_until(load, "load3", 5, "3", 1, year_2200));
  OK(firn_bulk_load_finish(load));
  firn_bulk_load_free(load);
  CHECK(Holds(database, "load1", "1") && Holds(database, "load2", NULL));
  firn_iterator* rows = firn_iterator_new(database, "load1", 5, NULL, 0, NULL);
  firn_iterator_seek_to_first(rows);
  CHECK(firn_iterator_expires(rows) == 0);
  firn_iterator_next(rows);
  CHECK(firn_iterator_expires(rows) == year_2200);
  firn_iterator_free(rows);
  OK(firn_flush(database));
  OK(firn_compact_level(database, 0));
  OK(firn_put(database, "stale", 5, "old", 3, NULL));
  OK(firn_compact_range(database, NULL, 0, NULL, 0));
  CHECK(Holds(database, "stale", NULL));
  uint64_t bytes = 0;
  uint64_t entries = 0;
  OK(firn_verify(database, &bytes));
  CHECK(bytes > 0);
  uint64_t passes = 1;
  OK(firn_get_scrub_status(database, &passes, &bytes));
  CHECK(passes == 0 && bytes == 0);
  CHECK(firn_get_mirror_status(database) == NULL);
  OK(firn_set_scrub(database, UINT64_MAX, 60000));
  while (passes == 0) {
    OK(firn_get_scrub_status(database, &passes, &bytes));
  }
  CHECK(bytes > 0);
  OK(firn_estimate(database, NULL, 0, NULL, 0, &bytes, &entries));
  CHECK(entries > 0);
  firn_value* levels = firn_levels(database);
  CHECK(firn_value_size(levels) > 0);
  firn_value_free(levels);
  static const char large[20000] = "large";
  OK(firn_put(database, "large", 5, large, sizeof large, NULL));
  OK(firn_flush(database));
  firn_value* blob_files = firn_blob_files(database);
  CHECK(firn_value_size(blob_files) > 0 && firn_value_data(blob_files)[0] == 'B');
  firn_value_free(blob_files);
  firn_value* statistics = firn_statistics(database);
  CHECK(firn_value_size(statistics) > 0);
  firn_value_free(statistics);
  CHECK(firn_applied_index(database) == 0);
  OK(firn_set_option(database, "auto_compaction", 0));
  FAILS(firn_set_option(database, "wal", 0), FIRN_INVALID_ARGUMENT);
  char path[4096];
  snprintf(path, sizeof path, "%s.copy", directory);
  OK(firn_checkpoint(database, path));
  OK(firn_destroy(path));
  snprintf(path, sizeof path, "%s.backups", directory);
  firn_value* backup = NULL;
  OK(firn_backup(database, path, &backup));
  char from[4096];
  snprintf(from, sizeof from, "%.*s", (int)firn_value_size(backup), firn_value_data(backup));
  firn_value_free(backup);
  snprintf(path, sizeof path, "%s.restored", directory);
  OK(firn_restore(from, path));
  OK(firn_destroy(path));
  OK(firn_destroy(from));
}

static void TestChanges(firn_database* database) {
  firn_snapshot* snapshot = firn_take_snapshot(database);
  OK(firn_snapshot_status(snapshot));
  firn_change_stream* changes = NULL;
  OK(firn_changes_since(database, firn_snapshot_sequence(snapshot), &changes));
  firn_snapshot_free(snapshot);
  firn_entry entry;
  int has_entry = 1;
  OK(firn_change_stream_next(changes, &entry, &has_entry));
  CHECK(!has_entry);
  OK(firn_delete(database, "k", 1, NULL));
  OK(firn_change_stream_next(changes, &entry, &has_entry));
  CHECK(has_entry && entry.kind == FIRN_ENTRY_DELETE && *entry.key == 'k' && entry.sequence > 0);
  firn_batch* batch = firn_batch_new();
  firn_batch_delete(batch, "k", 1);
  firn_batch_delete(batch, "l", 1);
  OK(firn_write(database, batch, NULL));
  firn_batch_free(batch);
  for (int i = 0; i < 3; ++i) {
    OK(firn_change_stream_next(changes, &entry, &has_entry));
    CHECK(has_entry == (i < 2) && firn_change_stream_ends_batch(changes) == (i == 1));
  }
  firn_batch* expired = firn_batch_new();
  firn_batch_put_until(expired, "k", 1, "", 0, 0);
  OK(firn_write(database, expired, NULL));
  firn_batch_free(expired);
  OK(firn_change_stream_next(changes, &entry, &has_entry));
  CHECK(has_entry && entry.expires == 1 && firn_change_stream_write_time(changes) == 0);
  firn_change_stream_free(changes);
}

static void TestWatch(firn_database* database) {
  firn_snapshot* snapshot = firn_take_snapshot(database);
  const uint64_t start = firn_snapshot_sequence(snapshot);
  firn_snapshot_free(snapshot);
  firn_change_stream* changes = NULL;
  OK(firn_changes_since_with_options(database, start, "eu/!", 3, 1, &changes));
  CHECK(firn_change_stream_sequence(changes) == start);
  OK(firn_delete(database, "eu/1", 4, NULL));
  OK(firn_delete(database, "us/1", 4, NULL));
  firn_entry entry;
  int has_entry = 0;
  OK(firn_change_stream_next(changes, &entry, &has_entry));
  CHECK(has_entry && *entry.key == 'e' && firn_change_stream_sequence(changes) == entry.sequence);
  const uint64_t seen = entry.sequence;
  OK(firn_change_stream_next(changes, &entry, &has_entry));
  CHECK(!has_entry && firn_change_stream_sequence(changes) > seen);
  firn_change_stream_free(changes);

  OK(firn_changes_since_with_options(database, seen, NULL, 0, UINT64_MAX, &changes));
  OK(firn_change_stream_next(changes, &entry, &has_entry));
  CHECK(has_entry && *entry.key == 'u');
  firn_change_stream_close(changes);
  FAILS(firn_change_stream_next(changes, &entry, &has_entry), FIRN_CLOSED);
  firn_change_stream_free(changes);
}

static int Equals(const firn_value* value, const char* bytes, size_t size) {
  return value != NULL && firn_value_size(value) == size &&
         memcmp(firn_value_data(value), bytes, size) == 0;
}

static void TestMultiGetInATransaction(firn_database* database) {
  const char* const keys[] = {"mine", "theirs"};
  const size_t sizes[] = {4, 6};
  firn_value* values[2];
  firn_transaction* transaction = firn_begin(database);
  firn_transaction_put(transaction, "mine", 4, "1", 1);
  OK(firn_put(database, "theirs", 6, "2", 1, NULL));
  OK(firn_transaction_multi_get(transaction, 2, keys, sizes, values));
  CHECK(Equals(values[0], "1", 1) && values[1] == NULL);
  firn_value_free(values[0]);
  FAILS(firn_transaction_commit(transaction, NULL), FIRN_CONFLICT);
  firn_transaction_free(transaction);
}

static void TestTupleKeys(void) {
  enum { kCount = 7 };
  /* The upper bound from Python's tuple_range. The key lacks its last byte. */
  static const char bound[] =
      "\x02\x61\0\xff\0\x01\x62\0\x12\xfe\xff\x1c\xff\xff\xff\xff\xff\xff\xff\xff"
      "\x21\x3f\xf3\xff\xff\xff\xff\xff\xff\x27\0\xff";
  const size_t size = sizeof bound - 2;
  firn_tuple_part parts[kCount] = {{.type = FIRN_TUPLE_TEXT, .data = "a", .size = 2},
                                   {.type = FIRN_TUPLE_BYTES, .data = "b", .size = 1},
                                   {.type = FIRN_TUPLE_INTEGER, .integer = -256},
                                   {.type = FIRN_TUPLE_UNSIGNED, .unsigned_integer = UINT64_MAX},
                                   {.type = FIRN_TUPLE_DOUBLE, .real = -3.5},
                                   {.type = FIRN_TUPLE_BOOL, .integer = 1},
                                   {.is_null = 1}};
  firn_value* key = NULL;
  firn_value* upper = NULL;
  OK(firn_tuple_range(parts, kCount, &key, &upper));
  CHECK(Equals(key, bound, size) && Equals(upper, bound, size + 1));
  firn_value_free(key);
  firn_value_free(upper);

  for (int i = 0; i < kCount; ++i) {
    parts[i] = (firn_tuple_part){.type = parts[i].type};
  }
  firn_value* storage = NULL;
  OK(firn_parse_tuple_key(bound, size, parts, kCount, &storage));
  OK(firn_tuple_key(parts, kCount, &key));
  CHECK(Equals(key, bound, size));
  firn_value_free(key);
  firn_value_free(storage);

  for (size_t cut = 0; cut < size; ++cut) {
    FAILS(firn_parse_tuple_key(bound, cut, parts, kCount, &storage), FIRN_INVALID_ARGUMENT);
  }
  FAILS(firn_parse_tuple_key(bound, size, parts, 2, &storage), FIRN_INVALID_ARGUMENT);
  parts[0].type = 99;
  FAILS(firn_tuple_range(parts, 1, &key, &upper), FIRN_INVALID_ARGUMENT);
  CHECK(key == NULL && upper == NULL && storage == NULL);
}

static void TestOptionLimits(void) {
  firn_options* options = firn_options_new();
  FAILS(firn_options_set(options, "level_ratio", (1ULL << 32) + 10), FIRN_INVALID_ARGUMENT);
  FAILS(firn_options_set(options, "durability", 256), FIRN_INVALID_ARGUMENT);
  FAILS(firn_options_set(options, "compression", 3), FIRN_INVALID_ARGUMENT);
  FAILS(firn_options_set(options, "expire_after", UINT64_MAX), FIRN_INVALID_ARGUMENT);
  firn_write_options* write = firn_write_options_new();
  FAILS(firn_write_options_set(write, "durability", 2), FIRN_INVALID_ARGUMENT);
  firn_write_options_free(write);

  OK(firn_options_set(options, "in_memory", 1));
  firn_options_set_filter(options, NULL, NULL);
  firn_options_set_event(options, NULL, NULL);
  firn_database* database = NULL;
  OK(firn_open("/limits", options, &database));
  FAILS(firn_set_option(database, "durability", 256), FIRN_INVALID_ARGUMENT);
  firn_batch* batch = firn_batch_new();
  firn_batch_put_until(batch, "k", 1, "v", 1, UINT64_MAX);
  OK(firn_write(database, batch, NULL));
  firn_batch_free(batch);
  OK(firn_compact_range(database, NULL, 0, NULL, 0));
  CHECK(Holds(database, "k", "v"));
  firn_database_free(database);
  firn_options_free(options);
}

static void LongerUnlessBroken(void* context, const char* key, size_t key_size, const char* value,
                               size_t value_size, const char* operand, size_t operand_size,
                               char** result, size_t* result_size) {
  if (*(const int*)context) {
    *result_size = FIRN_MERGE_FAILED;
  } else {
    Longer(NULL, key, key_size, value, value_size, operand, operand_size, result, result_size);
  }
}

static void TestFailingMergeKeepsOperands(int associative) {
  int is_broken = 1;
  firn_options* options = firn_options_new();
  OK(firn_options_set(options, "in_memory", 1));
  OK(firn_options_set(options, "auto_compaction", 0));
  firn_options_set_merge_operator(options, "", LongerUnlessBroken, &is_broken, associative);
  firn_database* database = NULL;
  OK(firn_open("/merges", options, &database));
  firn_batch* batch = firn_batch_new(); /* Only operands of the same time are folded. */
  firn_batch_merge(batch, "m", 1, "long", 4);
  firn_batch_merge(batch, "m", 1, "x", 1);
  OK(firn_write(database, batch, NULL));
  OK(firn_compact_range(database, NULL, 0, NULL, 0));
  firn_value* value = NULL;
  FAILS(firn_get(database, "m", 1, NULL, &value), FIRN_UNSUPPORTED);
  is_broken = 0;
  CHECK(Holds(database, "m", "long"));
  firn_batch_free(batch);
  firn_database_free(database);
  firn_options_free(options);
}

static void LimitThreads(const char* directory) {
  firn_database* database = NULL;
  firn_options* options = firn_options_new();
  OK(firn_options_set(options, "in_memory", 1));
  OK(firn_options_set(options, "background_threads", 1025));
  FAILS(firn_open(directory, options, &database), FIRN_INVALID_ARGUMENT);
  OK(firn_options_set(options, "background_threads", 0));
  firn_resources* resources = firn_resources_new_with_threads(64 << 20, 1025);
  firn_options_set_resources(options, resources);
  firn_resources_free(resources);
  FAILS(firn_open(directory, options, &database), FIRN_INVALID_ARGUMENT);
  firn_options_free(options);
}

static void TestReader(firn_database* writer, const char* directory) {
  uint64_t sequence = 0;
  uint64_t lag = 0;
  FAILS(firn_catch_up(writer, 1000), FIRN_INVALID_ARGUMENT);
  FAILS(firn_get_reader_status(writer, &sequence, &lag), FIRN_INVALID_ARGUMENT);
  firn_database* reader = NULL;
  FAILS(firn_open_reader("/no/such/database", NULL, &reader), FIRN_NOT_FOUND);
  firn_options* options = firn_options_new();
  OK(firn_options_set(options, "poll_interval", 0));
  firn_options_set_merge_operator(options, "", Longer, NULL, 0);
  OK(firn_open_reader(directory, options, &reader));
  firn_options_free(options);
  OK(firn_merge(writer, "followed", 8, "abc", 3, NULL));
  CHECK(Holds(reader, "followed", NULL));

  firn_database* users = NULL;
  OK(firn_keyspace(reader, "users", 5, NULL, &users));
  OK(firn_catch_up(users, UINT64_MAX));
  CHECK(Holds(reader, "followed", "abc"));
  OK(firn_get_reader_status(reader, &sequence, &lag));
  firn_snapshot* snapshot = firn_take_snapshot(writer);
  CHECK(sequence == firn_snapshot_sequence(snapshot) && lag > 0);
  firn_snapshot_free(snapshot);
  FAILS(firn_put(reader, "k", 1, "v", 1, NULL), FIRN_READ_ONLY);
  firn_database_free(reader);
  FAILS(firn_catch_up(users, 1000), FIRN_CLOSED);
  FAILS(firn_get_reader_status(users, &sequence, &lag), FIRN_CLOSED);
  firn_database_free(users);
}

static void KeepSpan(void* context, const firn_archive_span* span) {
  *(firn_archive_point*)context = span->last;
}

static int HasText(const firn_value* value, const char* part) {
  char text[1024] = "";
  if (value != NULL) {
    snprintf(text, sizeof text, "%.*s", (int)firn_value_size(value), firn_value_data(value));
  }
  return strstr(text, part) != NULL;
}

/* Returns a path beside `directory`, which is valid until the next call. */
static const char* Beside(const char* directory, const char* suffix) {
  static char path[1024];
  snprintf(path, sizeof path, "%s-%s", directory, suffix);
  return path;
}

static void TestRestores(const firn_store* store, const char* directory) {
  firn_archive_point last = {0, 0};
  OK(firn_list_archive(store, KeepSpan, &last));
  CHECK(last.sequence == 2 && last.time > 0);
  uint64_t objects = 0;
  uint64_t bytes = 0;
  OK(firn_verify_archive(store, &objects, &bytes));
  CHECK(objects > 0 && bytes > 0);

  const uint64_t first = 1;
  firn_archive_point restored = {0, 0};
  firn_database* database = NULL;
  FAILS(firn_restore_archive(store, Beside(directory, "early"), &first, NULL, NULL),
        FIRN_NOT_FOUND);
  OK(firn_restore_archive(store, Beside(directory, "restored"), NULL, &first, &restored));
  OK(firn_open(Beside(directory, "restored"), NULL, &database));
  CHECK(restored.sequence == 1 && Holds(database, "k", "old"));
  FAILS(firn_sync_archive(database, 0), FIRN_INVALID_ARGUMENT);
  firn_database_free(database);
  OK(firn_open_archive_at(store, Beside(directory, "past"), &last.time, NULL, NULL, &database));
  CHECK(Holds(database, "k", "new"));
  FAILS(firn_put(database, "k", 1, "v", 1, NULL), FIRN_READ_ONLY);
  firn_database_free(database);
}

static void TestArchive(const char* directory) {
  firn_store* store = NULL;
  OK(firn_open_directory_store(Beside(directory, "store"), &store));
  FAILS(firn_list_archive(store, KeepSpan, NULL), FIRN_NOT_FOUND);
  firn_options* options = firn_options_new();
  firn_options_set_archive(options, store);
  firn_database* database = NULL;
  OK(firn_options_set(options, "local_bytes_max", 1));
  FAILS(firn_open(Beside(directory, "archived"), options, &database), FIRN_INVALID_ARGUMENT);
  OK(firn_options_set(options, "local_bytes_max", 1 << 20));
  OK(firn_options_set(options, "archive_retention", 3600 * 1000));
  OK(firn_open(Beside(directory, "archived"), options, &database));
  OK(firn_put(database, "k", 1, "old", 3, NULL));
  OK(firn_put(database, "k", 1, "new", 3, NULL));
  OK(firn_sync_archive(database, UINT64_MAX));
  firn_database* reader = NULL;
  OK(firn_options_set(options, "cache_bytes", 1));
  FAILS(firn_open_archive_reader(store, NULL, options, &reader), FIRN_INVALID_ARGUMENT);
  OK(firn_open_archive_reader(store, Beside(directory, "cache"), NULL, &reader));
  OK(firn_catch_up(reader, 60000));
  CHECK(Holds(reader, "k", "new"));
  firn_database_free(reader);
  firn_value* status = NULL;
  OK(firn_get_archive_status(database, &status));
  CHECK(HasText(status, "archived_sequence: 2\n") && !HasText(status, "error"));
  firn_value_free(status);
  firn_database_free(database);
  firn_options_free(options);
#if FIRN_HAS_S3
  firn_store_free(store);
  FAILS(firn_open_store("ftp://127.0.0.1/archive", &store), FIRN_INVALID_ARGUMENT);
  OK(firn_open_store(Beside(directory, "store"), &store));
#endif
  TestRestores(store, directory);
  firn_store_free(store);
}

int main(int argc, char** argv) {
  const char* directory = argc > 1 ? argv[1] : "c_test.db";
  firn_error_free(firn_destroy(directory)); /* Clean up after an earlier run. */
  LimitThreads(directory);
  TestWritesAtDefaultDurability(directory);
  int opened = 0;
  firn_resources* resources = firn_resources_new(64 << 20);
  firn_options* options = firn_options_new();
  OK(firn_options_set(options, "memtable_bytes", 1 << 20));
  OK(firn_options_set(options, "keep_changes_for", 0));
  OK(firn_options_set(options, "change_retention", 3600 * 1000));
  OK(firn_options_set(options, "background_threads", 3));
  FAILS(firn_options_set(options, "no_such_option", 1), FIRN_INVALID_ARGUMENT);
  firn_options_set_merge(options, Longer, NULL);
  firn_options_set_merge_operator(options, "unmerged", NULL, NULL, 0);
  firn_options_set_filter(options, DropOld, NULL);
  firn_options_set_event(options, CountEvent, &opened);
  firn_options_set_resources(options, resources);
  firn_resources_free(resources);
  firn_database* database = NULL;
  OK(firn_open(directory, options, &database));
  if (database == NULL) {
    return 1;
  }
  CHECK(opened == 1 && strlen(firn_version()) > 0);
  firn_database* second = NULL;
  FAILS(firn_open(directory, options, &second), FIRN_BUSY);

  firn_write_options* durable = firn_write_options_new();
  OK(firn_write_options_set(durable, "durability", 1));
  OK(firn_put(database, "k", 1, "1", 1, durable));
  firn_write_options_free(durable);
  OK(firn_merge(database, "m", 1, "abc", 3, NULL));
  OK(firn_add(database, "n", 1, 5, NULL));
  OK(firn_append(database, "n", 1, "0", 1, NULL));
  CHECK(Holds(database, "m", "abc") && Holds(database, "n", "50"));
  OK(firn_delete(database, "n", 1, NULL));
  OK(firn_delete_range(database, "m", 1, "n", 1, NULL));
  CHECK(Holds(database, "m", NULL) && Holds(database, "n", NULL));
  OK(firn_sync(database));

  firn_database* users = NULL;
  OK(firn_keyspace(database, "users", 5, options, &users));
  firn_value* names = NULL;
  OK(firn_keyspaces(database, &names));
  CHECK(firn_value_size(names) == 6 && strcmp(firn_value_data(names), "users") == 0);
  firn_value_free(names);
  firn_database* binary = NULL;
  OK(firn_keyspace(database, "a\0b", 3, NULL, &binary));
  FAILS(firn_keyspaces(database, &names), FIRN_UNSUPPORTED);
  OK(firn_drop_keyspace(database, "a\0b", 3));
  firn_database_free(binary);
  TestBatches(database, users);
  TestExpiryOfEachWrite(database);
  TestTransactions(database, users);
  TestReads(database);
  TestTree(database, directory);
  TestOptionLimits();
  TestKeysCostNoValueReads();
  TestFailingMergeKeepsOperands(0);
  TestFailingMergeKeepsOperands(1);
  TestArchive(directory);
  TestChanges(database);
  TestWatch(database);
  TestReader(database, directory);
  TestMultiGetInATransaction(database);
  TestTupleKeys();
  CHECK(!firn_is_remote(database));
  OK(firn_drop_keyspace(database, "users", 5));
  FAILS(firn_put(users, "k", 1, "1", 1, NULL), FIRN_NOT_FOUND);
  firn_database_free(users);
  firn_database* unmerged = NULL;
  OK(firn_keyspace(database, "unmerged", 8, NULL, &unmerged));
  OK(firn_merge(unmerged, "m", 1, "abc", 3, NULL));
  FAILS(firn_get(unmerged, "m", 1, NULL, &names), FIRN_UNSUPPORTED);
  firn_database_free(unmerged);
  OK(firn_close(database));
  firn_database_free(database);
  firn_options_free(options);
  OK(firn_destroy(directory));
  return failures == 0 ? 0 : 1;
}

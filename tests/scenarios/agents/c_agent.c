/* SPDX-License-Identifier: Apache-2.0
 *
 * The scenarios' agent for C. ../agent.py defines the protocol. */
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "firn/c.h"

enum { kWordsMax = 16, kWorkersMax = 16, kNumberBytes = 24, kLineBytes = 1 << 20 };

/* Every request is decoded into the same buffer. */
static char request[kLineBytes];
static const char* words[kWordsMax];
static size_t sizes[kWordsMax];
static size_t word_count;
#define WORD(index) words[index], sizes[index]

static char reply[kLineBytes];
static size_t reply_size;

static firn_database* database;
static firn_batch* batch;
static firn_transaction* begun;
static firn_snapshot* snapshot;

static int word_is(size_t index, const char* text) { return strcmp(words[index], text) == 0; }
static int64_t number_at(size_t index) { return strtoll(words[index], NULL, 10); }

static void add_bytes(const char* data, size_t size) {
  if (reply_size + 2 * size + 3 > sizeof reply) {
    abort();
  }
  reply_size += (size_t)sprintf(reply + reply_size, data == NULL ? " -" : " x");
  for (size_t at = 0; at < size; ++at) {
    reply_size += (size_t)sprintf(reply + reply_size, "%02x", (unsigned char)data[at]);
  }
}

static void add_text(const char* text) { add_bytes(text, strlen(text)); }

static void add_number(uint64_t number) {
  char text[kNumberBytes];
  sprintf(text, "%" PRIu64, number);
  add_text(text);
}

static void add_and_free(firn_value* value) {
  add_bytes(value ? firn_value_data(value) : NULL, value ? firn_value_size(value) : 0);
  firn_value_free(value);
}

static void start_reply(const char* status) {
  reply_size = 0;
  add_text(status);
}

static void send_reply(void) {
  puts(reply);
  fflush(stdout);
}

static int read_request(void) {
  if (fgets(request, sizeof request, stdin) == NULL) {
    return 0;
  }
  word_count = 0;
  for (char* word = strtok(request, " \n"); word && word_count < kWordsMax;
       word = strtok(NULL, " \n")) {
    const size_t size = strlen(word) / 2;
    words[word_count] = word[0] == '-' ? NULL : word;
    sizes[word_count++] = size;
    for (size_t at = 0; at < size; ++at) {
      const char digits[] = {word[2 * at + 1], word[2 * at + 2], 0};
      word[at] = (char)strtol(digits, NULL, 16);
    }
    word[size] = 0;
  }
  start_reply("ok");
  return 1;
}

static void keep_operand(void* context, const char* key, size_t key_size, const char* value,
                         size_t value_size, const char* operand, size_t operand_size, char** result,
                         size_t* result_size) {
  (void)context, (void)key, (void)key_size, (void)value, (void)value_size;
  *result = memcpy(malloc(operand_size), operand, operand_size);
  *result_size = operand_size;
}

static int drop_empty(void* context, const char* keyspace, const char* key, size_t key_size,
                      const char* value, size_t value_size, char** result, size_t* result_size) {
  (void)context, (void)keyspace, (void)key, (void)key_size, (void)value, (void)result,
      (void)result_size;
  return value_size == 0 ? FIRN_DELETE : FIRN_KEEP;
}

static firn_error* open_database(void) {
  if (word_is(2, "reader")) {
    return firn_open_reader(words[1], NULL, &database);
  }
  firn_options* options = firn_options_new();
  firn_error* error = NULL;
  if (word_is(2, "read_only")) {
    error = firn_options_set(options, "read_only", 1);
  } else if (word_is(2, "changes")) {
    error = firn_options_set(options, "change_retention", 3600000);
  } else if (word_is(2, "resources")) {
    firn_resources* resources = firn_resources_new(64 << 20);
    firn_options_set_resources(options, resources);
    firn_resources_free(resources);
  } else if (word_is(2, "callbacks")) {
    firn_options_set_merge(options, keep_operand, NULL);
    firn_options_set_filter(options, drop_empty, NULL);
  }
  error = error ? error : firn_open(words[1], options, &database);
  firn_options_free(options);
  return error;
}

static firn_error* close_database(void) {
  firn_error* error = database ? firn_close(database) : NULL;
  firn_database_free(database);
  firn_transaction_free(begun);
  firn_snapshot_free(snapshot);
  firn_batch_clear(batch);
  database = NULL;
  begun = NULL;
  snapshot = NULL;
  return error;
}

static firn_error* begin(void) {
  if (word_is(1, "batch")) {
    firn_batch_clear(batch);
  } else if (word_is(1, "transaction")) {
    firn_transaction_free(begun);
    begun = firn_begin(database);
  } else {
    firn_snapshot_free(snapshot);
    snapshot = firn_take_snapshot(database);
    add_number(firn_snapshot_sequence(snapshot));
    return firn_snapshot_status(snapshot);
  }
  return NULL;
}

static firn_error* commit(void) {
  return word_is(1, "batch") ? firn_write(database, batch, NULL)
                             : firn_transaction_commit(begun, NULL);
}

static firn_error* scan(firn_iterator* iterator) {
  const int reverse = word_is(5, "reverse");
  (reverse ? firn_iterator_seek_to_last : firn_iterator_seek_to_first)(iterator);
  while (firn_iterator_valid(iterator)) {
    size_t size = 0;
    const char* data = firn_iterator_key(iterator, &size);
    add_bytes(data, size);
    data = firn_iterator_value(iterator, &size);
    add_bytes(data, size);
    add_number(firn_iterator_expires(iterator));
    (reverse ? firn_iterator_prev : firn_iterator_next)(iterator);
  }
  firn_error* error = firn_iterator_status(iterator);
  firn_iterator_free(iterator);
  return error;
}

static firn_error* read_keys(const firn_database* keyspace, firn_transaction* transaction) {
  const firn_snapshot* at = word_is(1, "snapshot") ? snapshot : NULL;
  if (word_is(0, "scan")) {
    return scan(transaction ? firn_transaction_iterator(transaction, WORD(3), WORD(4))
                            : firn_iterator_new(keyspace, WORD(3), WORD(4), at));
  }
  const size_t count = word_count - 3;
  firn_value* values[kWordsMax];
  firn_error* error = NULL;
  if (word_is(0, "get")) {
    error = transaction ? firn_transaction_get(transaction, WORD(3), values)
                        : firn_get(keyspace, WORD(3), at, values);
  } else {
    error = transaction
                ? firn_transaction_multi_get(transaction, count, words + 3, sizes + 3, values)
                : firn_multi_get(keyspace, count, words + 3, sizes + 3, at, values);
  }
  for (size_t index = 0; !error && index < count; ++index) {
    add_and_free(values[index]);
  }
  return error;
}

static firn_error* write_to_database(firn_database* keyspace, const firn_write_options* options) {
  if (word_is(0, "delete")) {
    return firn_delete(keyspace, WORD(3), options);
  }
  if (word_is(0, "delete_range")) {
    return firn_delete_range(keyspace, WORD(3), WORD(4), options);
  }
  if (word_is(0, "add")) {
    return firn_add(keyspace, WORD(3), number_at(4), options);
  }
  return (word_is(0, "append") ? firn_append : firn_put)(keyspace, WORD(3), WORD(4), options);
}

static void write_to_batch(void) {
  if (word_is(0, "delete")) {
    firn_batch_delete(batch, WORD(3));
  } else if (word_is(0, "add") && words[5] != NULL) {
    firn_batch_add_with_expiry(batch, WORD(3), number_at(4), (uint64_t)number_at(5));
  } else if (word_is(0, "add")) {
    firn_batch_add(batch, WORD(3), number_at(4));
  } else if (word_is(0, "append") && words[5] != NULL) {
    firn_batch_append_with_expiry(batch, WORD(3), WORD(4), (uint64_t)number_at(5));
  } else if (word_is(0, "append")) {
    firn_batch_append(batch, WORD(3), WORD(4));
  } else if (words[5] != NULL) {
    firn_batch_put_with_expiry(batch, WORD(3), WORD(4), (uint64_t)number_at(5));
  } else {
    firn_batch_put(batch, WORD(3), WORD(4));
  }
}

static void write_to_transaction(firn_transaction* transaction) {
  if (word_is(0, "delete")) {
    firn_transaction_delete(transaction, WORD(3));
  } else if (word_is(0, "delete_range")) {
    firn_transaction_delete_range(transaction, WORD(3), WORD(4));
  } else if (word_is(0, "add")) {
    firn_transaction_add(transaction, WORD(3), number_at(4));
  } else if (word_is(0, "append")) {
    firn_transaction_append(transaction, WORD(3), WORD(4));
  } else {
    firn_transaction_put(transaction, WORD(3), WORD(4));
  }
}

static firn_error* write_key(firn_database* keyspace, firn_transaction* transaction) {
  firn_write_options* options = firn_write_options_new();
  firn_error* error = NULL;
  if (word_count > 5 && words[5] != NULL) {
    error = firn_write_options_set(options, "expire_after", (uint64_t)number_at(5));
  }
  if (transaction) {
    firn_transaction_set_write_options(transaction, options);
    write_to_transaction(transaction);
  } else if (word_is(1, "batch")) {
    firn_batch_for(batch, keyspace);
    write_to_batch();
  } else if (!error) {
    error = write_to_database(keyspace, options);
  }
  firn_write_options_free(options);
  return error;
}

static firn_error* access_keys(firn_transaction* current) {
  firn_database* named = NULL;
  firn_error* error = sizes[2] > 0 ? firn_keyspace(database, WORD(2), NULL, &named) : NULL;
  if (error) {
    return error;
  }
  firn_database* keyspace = named ? named : database;
  firn_transaction* transaction = word_is(1, "transaction") ? current : NULL;
  if (transaction) {
    firn_transaction_for(transaction, keyspace);
  }
  const int is_read = word_is(0, "get") || word_is(0, "multi_get") || word_is(0, "scan");
  error = is_read ? read_keys(keyspace, transaction) : write_key(keyspace, transaction);
  firn_database_free(named);
  return error;
}

static firn_error* serve_body(void* context, firn_transaction* transaction) {
  (void)context;
  firn_error* error = NULL;
  start_reply("attempt");
  while (!error) {
    send_reply();
    if (!read_request() || word_is(0, "return")) {
      break;
    }
    error = word_is(0, "raise") ? firn_error_new(FIRN_IO, "gave up") : access_keys(transaction);
  }
  return error;
}

static firn_error* transact(void) {
  firn_write_options* options = firn_write_options_new();
  firn_error* error = firn_write_options_set(options, "durability", 1);
  error = error ? error : firn_transact(database, serve_body, NULL, options);
  firn_write_options_free(options);
  return error;
}

static firn_error* get_number(firn_transaction* transaction, const char* key, long* number) {
  firn_value* value = NULL;
  firn_error* error = firn_transaction_get(transaction, key, strlen(key), &value);
  if (!error) {
    char text[kNumberBytes];
    snprintf(text, sizeof text, "%.*s", (int)firn_value_size(value), firn_value_data(value));
    *number = strtol(text, NULL, 10);
    firn_value_free(value);
  }
  return error;
}

static firn_error* increment(void* is_below, firn_transaction* transaction) {
  long counter = 0;
  long goal = 0;
  firn_error* error = get_number(transaction, "counter", &counter);
  error = error ? error : get_number(transaction, "goal", &goal);
  *(int*)is_below = counter < goal;
  if (counter < goal) {
    char text[kNumberBytes];
    sprintf(text, "%ld", counter + 1);
    firn_transaction_put(transaction, "counter", 7, text, strlen(text));
  }
  return error;
}

static void* count_to_goal(void* counted) {
  firn_error* error = NULL;
  for (int is_below = 1; !error && is_below;) {
    error = firn_transact(counted, increment, &is_below, NULL);
    if (!error && is_below) {
      error = firn_add(counted, "sum", 3, 1, NULL);
    }
  }
  return error;
}

static firn_error* run_workers(void) {
  pthread_t workers[kWorkersMax];
  firn_error* last_error = NULL;
  for (int index = 0; index < number_at(1); ++index) {
    if (index == kWorkersMax ||
        pthread_create(&workers[index], NULL, count_to_goal, database) != 0) {
      abort();
    }
  }
  for (int index = 0; index < number_at(1); ++index) {
    void* error = NULL;
    pthread_join(workers[index], &error);
    if (error) {
      firn_error_free(last_error);
      last_error = error;
    }
  }
  return last_error;
}

static firn_error* changes(void) {
  const char* const kinds[] = {"put", "delete", "delete_range", "merge", "add", "append"};
  firn_change_stream* stream = NULL;
  firn_error* error = firn_changes_since(database, (uint64_t)number_at(1), &stream);
  while (!error) {
    firn_entry entry;
    int has_entry = 0;
    error = firn_change_stream_next(stream, &entry, &has_entry);
    if (error || !has_entry) {
      break;
    }
    add_number(entry.sequence);
    add_text(kinds[entry.kind]);
    add_bytes(entry.keyspace ? entry.keyspace : "", entry.keyspace_size);
    add_bytes(entry.key, entry.key_size);
    add_bytes(entry.kind == FIRN_ENTRY_DELETE ? "" : entry.value, entry.value_size);
    add_number((uint64_t)firn_change_stream_ends_batch(stream));
    add_number(entry.expires);
    add_number(firn_change_stream_write_time(stream));
  }
  firn_change_stream_free(stream);
  return error;
}

static firn_error* watch(void) {
  firn_change_stream* stream = NULL;
  firn_error* error =
      firn_changes_since_with_options(database, (uint64_t)number_at(1), words[2], strlen(words[2]),
                                      (uint64_t)number_at(3), &stream);
  while (!error) {
    firn_entry entry;
    int has_entry = 0;
    error = firn_change_stream_next(stream, &entry, &has_entry);
    if (error || !has_entry || entry.value_size == 0) {
      break;
    }
    add_bytes(entry.value, entry.value_size);
  }
  firn_change_stream_free(stream);
  return error;
}

static firn_error* settle(void) {
  const char* const outcomes[] = {"", "applied", "never applied", "forgotten"};
  int outcome = 0;
  firn_error* error = firn_settle(database, words[1], &outcome);
  add_text(outcomes[outcome]);
  return error;
}

static firn_error* keyspaces(void) {
  firn_value* names = NULL;
  firn_error* error = firn_keyspaces(database, &names);
  for (size_t at = 0; !error && at < firn_value_size(names);) {
    add_text(firn_value_data(names) + at);
    at += strlen(firn_value_data(names) + at) + 1;
  }
  firn_value_free(names);
  return error;
}

static firn_error* bulk_load(void) {
  firn_bulk_load* load = NULL;
  firn_error* error = firn_begin_bulk_load(database, &load);
  for (size_t at = 1; !error && at < word_count; at += 2) {
    error = firn_bulk_load_put(load, WORD(at), WORD(at + 1));
  }
  error = error ? error : firn_bulk_load_finish(load);
  firn_bulk_load_free(load);
  return error;
}

static firn_error* tuple_key(void) {
  const firn_tuple_part parts[] = {{.type = FIRN_TUPLE_TEXT, .data = words[1], .size = sizes[1]},
                                   {.type = FIRN_TUPLE_INTEGER, .integer = number_at(2)}};
  firn_value* key = NULL;
  firn_error* error = firn_tuple_key(parts, 2, &key);
  add_and_free(key);
  return error;
}

static firn_error* rotate_key(void) {
  firn_store* store = NULL;
  firn_error* error = firn_open_directory_store(words[1], &store);
  error = error ? error : firn_rotate_archive_key(store, WORD(2), WORD(3), 0);
  firn_store_free(store);
  return error;
}

static firn_error* backup(void) {
  firn_value* directory = NULL;
  firn_error* error = firn_backup(database, words[1], &directory);
  add_and_free(directory);
  return error;
}

static firn_error* verify(void) {
  uint64_t bytes = 0;
  return firn_verify(database, &bytes);
}

static firn_error* drop_keyspace(void) { return firn_drop_keyspace(database, WORD(1)); }
static firn_error* checkpoint(void) { return firn_checkpoint(database, words[1]); }
static firn_error* compact(void) { return firn_compact_range(database, "", 0, NULL, 0); }
static firn_error* merge(void) { return firn_merge(database, WORD(1), WORD(2), NULL); }
static firn_error* describe(void) { return NULL; } /* A handle has no text. */

static firn_error* execute(void) {
  const struct {
    const char* name;
    firn_error* (*run)(void);
  } commands[] = {{"open", open_database},
                  {"close", close_database},
                  {"describe", describe},
                  {"begin", begin},
                  {"commit", commit},
                  {"transact", transact},
                  {"count", run_workers},
                  {"changes", changes},
                  {"watch", watch},
                  {"keyspaces", keyspaces},
                  {"drop_keyspace", drop_keyspace},
                  {"checkpoint", checkpoint},
                  {"backup", backup},
                  {"compact", compact},
                  {"verify", verify},
                  {"merge", merge},
                  {"bulk_load", bulk_load},
                  {"tuple_key", tuple_key},
                  {"rotate_key", rotate_key},
                  {"settle", settle}};
  for (size_t index = 0; index < sizeof commands / sizeof commands[0]; ++index) {
    if (word_is(0, commands[index].name)) {
      return commands[index].run();
    }
  }
  return access_keys(begun);
}

int main(void) {
  batch = firn_batch_new();
  while (read_request()) {
    firn_error* error = execute();
    if (error) {
      start_reply("error");
      add_number((uint64_t)firn_error_code(error));
      add_text(firn_error_text(error));
      const char* write_id = firn_error_write_id(error);
      add_bytes(write_id, write_id ? strlen(write_id) : 0);
      firn_error_free(error);
    }
    send_reply();
  }
  firn_batch_free(batch);
  return 0;
}

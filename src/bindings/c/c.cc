// SPDX-License-Identifier: Apache-2.0
//
// Implements the C API (firn/c.h) on top of the C++ API.
#include "firn/c.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/printable.h"
#include "bindings/c/handles.h"
#include "db/remote/unsupported.h"
#include "firn/database.h"
#include "firn/reader.h"
#include "firn/resources.h"
#include "format/expiry.h"
#include "format/merge_failure.h"

struct firn_resources {
  std::shared_ptr<firn::Resources> resources;
};
struct firn_snapshot {
  firn::Snapshot snapshot;
};
struct firn_iterator {
  firn::Iterator iterator;
};
struct firn_batch {
  firn::WriteBatch batch;
};
struct firn_transaction {
  firn::Transaction transaction;
};
struct firn_bulk_load {
  firn::BulkLoad load;
};
struct firn_change_stream {
  firn::ChangeStream stream;
  bool ends_batch = false;
};

namespace firn::c {

inline std::optional<std::string_view> End(const char* data, std::size_t size) {
  return data == nullptr ? std::nullopt : std::optional(std::string_view(data, size));
}
inline firn_change_stream* HandleOfChanges(ChangeStream changes) {
  return new firn_change_stream{std::move(changes)};
}
inline ReadOptions At(const firn_snapshot* snapshot) {
  return {.snapshot = snapshot == nullptr ? nullptr : &snapshot->snapshot};
}
inline ScanOptions Range(const char* lower, std::size_t lower_size, const char* upper,
                         std::size_t upper_size, const firn_snapshot* snapshot = nullptr) {
  ScanOptions range;
  range.lower = View(lower, lower_size);
  range.upper = End(upper, upper_size);
  range.snapshot = At(snapshot).snapshot;
  return range;
}

inline std::vector<std::string_view> Views(std::size_t count, const char* const* data,
                                           const std::size_t* sizes) {
  std::vector<std::string_view> views;
  views.reserve(count);
  for (std::size_t i = 0; i < count; ++i) {
    views.push_back(View(data[i], sizes[i]));
  }
  return views;
}
// Sets `*out` to the number, or to 0 on error.
template <typename T, typename Out>
firn_error* GiveNumber(const Result<T>& result, Out* out) {
  *out = result ? Out{*result} : 0;
  return ErrorOf(result);
}
// Sets each of `values`, to NULL for a missing key or on error.
inline firn_error* GiveValues(Result<std::vector<std::optional<std::string>>> found,
                              std::size_t count, firn_value** values) {
  for (std::size_t i = 0; i < count; ++i) {
    values[i] = found && (*found)[i] ? ValueOf(*std::move((*found)[i])) : nullptr;
  }
  return ErrorOf(found);
}

inline WriteOptions Or(const firn_write_options* options) {
  return options == nullptr ? WriteOptions() : options->options;
}

inline std::chrono::system_clock::time_point ExpiryAt(std::uint64_t milliseconds) {
  constexpr std::uint64_t kLatest = INT64_MAX / 1'000'000;  // The clock counts nanoseconds.
  return std::chrono::system_clock::time_point(Milliseconds(std::min(milliseconds, kLatest)));
}
// Zero means no time, so a key that expired at the start of 1970 gets a millisecond more.
inline std::uint64_t TimeOrZero(std::optional<std::chrono::system_clock::time_point> time) {
  return time ? static_cast<std::uint64_t>(std::max(UnixTimeOf(*time), UnixTime(1)).count()) : 0;
}

// Zero means no lifetime, so the shortest one is a millisecond.
inline std::uint64_t LifetimeOrZero(std::optional<std::chrono::milliseconds> lifetime) {
  if (lifetime == kNeverExpires) {
    return FIRN_NEVER_EXPIRES;
  }
  return lifetime ? static_cast<std::uint64_t>(std::max<std::int64_t>(lifetime->count(), 1)) : 0;
}

inline Result<std::string> KeyspaceNamesOf(const Database& database) {
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, database.Keyspaces());
  std::string text;
  for (const std::string& name : names) {
    if (name.contains('\0')) {
      return Error{ErrorCode::kUnsupported,
                   "cannot list the keyspaces, because the name " + Printable(name) +
                       " has a zero byte: list them with 'firn keyspace list'"};
    }
    text.append(name).push_back('\0');
  }
  return text;
}

firn_error* NotAReader() {
  return ErrorOf(
      {ErrorCode::kInvalidArgument, "the database is not a reader: open it with firn_open_reader"});
}

firn_entry EntryOf(const BatchEntry& entry, std::uint64_t sequence) {
  const std::string_view value =
      entry.kind == BatchEntry::Kind::kDeleteRange ? entry.upper.value_or("") : entry.value;
  const bool has_end = entry.kind != BatchEntry::Kind::kDeleteRange || entry.upper;
  return {.kind = static_cast<int>(entry.kind),
          .key = entry.key.data(),
          .key_size = entry.key.size(),
          .value = has_end ? (value.data() == nullptr ? "" : value.data()) : nullptr,
          .value_size = value.size(),
          .keyspace = entry.keyspace ? entry.keyspace->data() : nullptr,
          .keyspace_size = entry.keyspace ? entry.keyspace->size() : 0,
          .expires = TimeOrZero(entry.expires),
          .sequence = sequence,
          .expire_after = LifetimeOrZero(entry.expire_after)};
}

}  // namespace firn::c

using namespace firn;
using namespace firn::c;

static_assert(FIRN_SNAPSHOT_LOST == static_cast<int>(ErrorCode::kSnapshotLost) + 1);
static_assert(FIRN_WRITE_NEVER_APPLIED == static_cast<int>(WriteOutcome::kNeverApplied) + 1);
static_assert(FIRN_WRITE_FORGOTTEN == static_cast<int>(WriteOutcome::kForgotten) + 1);
static_assert(FIRN_REPLACE == static_cast<int>(FilterVerdict::Action::kReplace));

firn_error* firn_error_new(int code, const char* text) { return new firn_error{code, text}; }
int firn_error_code(const firn_error* error) { return error->code; }
const char* firn_error_text(const firn_error* error) { return error->text.c_str(); }
const char* firn_error_write_id(const firn_error* error) {
  return error->write_id.empty() ? nullptr : error->write_id.c_str();
}
void firn_error_free(firn_error* error) { delete error; }

const char* firn_version(void) { return FIRN_VERSION; }

const char* firn_value_data(const firn_value* value) { return value->view().data(); }
size_t firn_value_size(const firn_value* value) { return value->view().size(); }
void firn_value_free(firn_value* value) { delete value; }

firn_error* firn_open(const char* directory, const firn_options* options,
                      firn_database** database) {
  return Give(OrDefaults(options).Open(directory), database, HandleOfDatabase);
}
firn_error* firn_close(firn_database* database) { return ErrorOf(database->database.Close()); }
void firn_database_free(firn_database* database) { delete database; }
firn_error* firn_destroy(const char* directory) { return ErrorOf(Database::Destroy(directory)); }
firn_error* firn_restore(const char* backup, const char* directory) {
  return ErrorOf(Database::Restore(backup, directory));
}
int firn_is_remote(const firn_database* database) { return database->database.is_remote() ? 1 : 0; }

firn_error* firn_open_reader(const char* directory, const firn_options* options,
                             firn_database** reader) {
  return Give(OrDefaults(options).OpenReader(directory), reader, HandleOfReader);
}
firn_error* firn_catch_up(firn_database* reader, uint64_t timeout_milliseconds) {
  return reader->reader == nullptr
             ? NotAReader()
             : ErrorOf(reader->reader->CatchUp(Milliseconds(timeout_milliseconds)));
}
firn_error* firn_get_reader_status(const firn_database* reader, uint64_t* sequence,
                                   uint64_t* lag_microseconds) {
  const ReaderStatus status =
      reader->reader != nullptr ? reader->reader->GetStatus() : ReaderStatus();
  *sequence = status.sequence;
  *lag_microseconds = static_cast<uint64_t>(status.lag / std::chrono::microseconds(1));
  if (reader->reader == nullptr) {
    return NotAReader();
  }
  return status.error ? ErrorOf(*status.error) : nullptr;
}

firn_error* firn_keyspace(const firn_database* database, const char* name, size_t name_size,
                          const firn_options* options, firn_database** keyspace) {
  return Give(options == nullptr
                  ? database->database.Keyspace(View(name, name_size))
                  : database->database.Keyspace(View(name, name_size), options->keyspace),
              keyspace, [database](Database opened) {
                return new firn_database{std::move(opened), database->reader};
              });
}
firn_error* firn_drop_keyspace(firn_database* database, const char* name, size_t name_size) {
  return ErrorOf(database->database.DropKeyspace(View(name, name_size)));
}
firn_error* firn_keyspaces(const firn_database* database, firn_value** names) {
  return Give(KeyspaceNamesOf(database->database), names,
              [](std::string text) { return ValueOf(std::move(text)); });
}

firn_error* firn_put(firn_database* database, const char* key, size_t key_size, const char* value,
                     size_t value_size, const firn_write_options* options) {
  return ErrorOf(database->database.Put(View(key, key_size), View(value, value_size), Or(options)));
}
firn_error* firn_delete(firn_database* database, const char* key, size_t key_size,
                        const firn_write_options* options) {
  return ErrorOf(database->database.Delete(View(key, key_size), Or(options)));
}
firn_error* firn_delete_range(firn_database* database, const char* lower, size_t lower_size,
                              const char* upper, size_t upper_size,
                              const firn_write_options* options) {
  return ErrorOf(
      database->database.DeleteRange(View(lower, lower_size), End(upper, upper_size), Or(options)));
}
firn_error* firn_merge(firn_database* database, const char* key, size_t key_size,
                       const char* operand, size_t operand_size,
                       const firn_write_options* options) {
  return ErrorOf(
      database->database.Merge(View(key, key_size), View(operand, operand_size), Or(options)));
}
firn_error* firn_add(firn_database* database, const char* key, size_t key_size, int64_t number,
                     const firn_write_options* options) {
  return ErrorOf(database->database.Add(View(key, key_size), number, Or(options)));
}
firn_error* firn_increment(firn_database* database, const char* key, size_t key_size,
                           int64_t number, const firn_write_options* options, int64_t* sum) {
  return GiveNumber(database->database.Increment(View(key, key_size), number, Or(options)), sum);
}
firn_error* firn_append(firn_database* database, const char* key, size_t key_size,
                        const char* bytes, size_t size, const firn_write_options* options) {
  return ErrorOf(database->database.Append(View(key, key_size), View(bytes, size), Or(options)));
}
firn_error* firn_write(firn_database* database, const firn_batch* batch,
                       const firn_write_options* options) {
  return ErrorOf(database->database.Write(batch->batch, Or(options)));
}
firn_error* firn_sync(firn_database* database) { return ErrorOf(database->database.Sync()); }
firn_error* firn_settle(const firn_database* database, const char* write_id, int* outcome) {
  const Result<WriteOutcome> settled =
      database->database.Settle(write_id != nullptr ? write_id : "");
  *outcome = settled ? static_cast<int>(*settled) + 1 : 0;
  return ErrorOf(settled);
}

firn_error* firn_get(const firn_database* database, const char* key, size_t key_size,
                     const firn_snapshot* snapshot, firn_value** value) {
  return Give(database->database.GetPinned(View(key, key_size), At(snapshot)), value,
              [](std::optional<PinnedValue> found) {
                return found ? new firn_value{*std::move(found)} : nullptr;
              });
}
firn_error* firn_multi_get(const firn_database* database, size_t count, const char* const* keys,
                           const size_t* key_sizes, const firn_snapshot* snapshot,
                           firn_value** values) {
  return GiveValues(database->database.MultiGet(Views(count, keys, key_sizes), At(snapshot)), count,
                    values);
}
firn_error* firn_contains(const firn_database* database, const char* key, size_t key_size,
                          const firn_snapshot* snapshot, int* found) {
  return GiveNumber(database->database.Contains(View(key, key_size), At(snapshot)), found);
}
firn_error* firn_multi_contains(const firn_database* database, size_t count,
                                const char* const* keys, const size_t* key_sizes,
                                const firn_snapshot* snapshot, int* found) {
  const auto answers =
      database->database.MultiContains(Views(count, keys, key_sizes), At(snapshot));
  for (size_t i = 0; i < count; ++i) {
    found[i] = answers && (*answers)[i] ? 1 : 0;
  }
  return ErrorOf(answers);
}
firn_error* firn_count(const firn_database* database, const char* lower, size_t lower_size,
                       const char* upper, size_t upper_size, const firn_snapshot* snapshot,
                       uint64_t* count) {
  return GiveNumber(database->database.Count(Range(lower, lower_size, upper, upper_size, snapshot)),
                    count);
}

firn_snapshot* firn_take_snapshot(const firn_database* database) {
  return new firn_snapshot{database->database.TakeSnapshot()};
}
firn_error* firn_snapshot_status(const firn_snapshot* snapshot) {
  return ErrorOf(snapshot->snapshot.status());
}
uint64_t firn_snapshot_sequence(const firn_snapshot* snapshot) {
  return snapshot->snapshot.sequence();
}
void firn_snapshot_free(firn_snapshot* snapshot) { delete snapshot; }

firn_error* firn_flush(firn_database* database) { return ErrorOf(database->database.Flush()); }
firn_error* firn_compact_range(firn_database* database, const char* lower, size_t lower_size,
                               const char* upper, size_t upper_size) {
  return ErrorOf(database->database.CompactRange(View(lower, lower_size), End(upper, upper_size)));
}
firn_error* firn_compact_level(firn_database* database, int level) {
  return ErrorOf(database->database.CompactLevel(level));
}
firn_error* firn_checkpoint(firn_database* database, const char* directory) {
  return ErrorOf(database->database.Checkpoint(directory));
}
firn_error* firn_backup(firn_database* database, const char* folder, firn_value** directory) {
  return Give(database->database.Backup(folder), directory,
              [](BackupInfo info) { return ValueOf(std::move(info.directory)); });
}
firn_error* firn_verify(const firn_database* database, uint64_t* bytes_read) {
  return GiveNumber(database->database.Verify(), bytes_read);
}
firn_error* firn_set_scrub(firn_database* database, uint64_t bytes_per_second,
                           uint64_t pause_milliseconds) {
  return ErrorOf(database->database.SetScrub(
      {.bytes_per_second = bytes_per_second, .pause = Milliseconds(pause_milliseconds)}));
}
firn_error* firn_get_scrub_status(const firn_database* database, uint64_t* passes,
                                  uint64_t* bytes_read) {
  const firn::ScrubStatus status = database->database.GetScrubStatus();
  *passes = status.passes;
  *bytes_read = status.bytes_read;
  if (database->database.is_remote()) {
    return ErrorOf(remote::Unsupported("a scrub", "the members check their own files"));
  }
  return status.damage ? ErrorOf(*status.damage) : nullptr;
}
firn_error* firn_estimate(const firn_database* database, const char* lower, size_t lower_size,
                          const char* upper, size_t upper_size, uint64_t* bytes,
                          uint64_t* entries) {
  const Result<RangeEstimate> estimate =
      database->database.Estimate(View(lower, lower_size), End(upper, upper_size));
  *bytes = estimate ? estimate->bytes : 0;
  *entries = estimate ? estimate->entries : 0;
  return ErrorOf(estimate);
}
firn_value* firn_levels(const firn_database* database) {
  std::string text;
  for (const LevelInfo& level : database->database.Levels()) {
    for (const TableInfo& table : level.tables) {
      text += std::to_string(level.level) + "\t" + table.name + "\t" +
              std::to_string(table.size_bytes) + "\t" + std::to_string(table.entries) + "\t" +
              Printable(table.min_key) + "\t" + Printable(table.max_key) + "\n";
    }
  }
  return ValueOf(std::move(text));
}
firn_value* firn_blob_files(const firn_database* database) {
  std::string text;
  for (const BlobFileInfo& file : database->database.BlobFiles()) {
    text += file.name + "\t" + std::to_string(file.size_bytes) + "\t" +
            std::to_string(file.garbage_bytes) + "\n";
  }
  return ValueOf(std::move(text));
}
firn_value* firn_statistics(const firn_database* database) {
  return ValueOf(Describe(database->database.GetStatistics()));
}
uint64_t firn_applied_index(const firn_database* database) {
  return database->database.AppliedIndex();
}

namespace firn::c {

namespace {

// Copies and frees a buffer allocated by a callback.
std::string Taken(char* bytes, std::size_t size) {
  std::string taken(View(bytes, size));
  std::free(bytes);
  return taken;
}

MergeFunction MergeFunctionOf(firn_merge_function function, void* context) {
  if (function == nullptr) {
    return nullptr;
  }
  return [=](std::string_view key, std::optional<std::string_view> value,
             std::string_view operand) {
    char* result = nullptr;
    std::size_t size = 0;
    // NULL means absent, so an empty value needs a non-NULL pointer.
    const char* const bytes = value ? (value->data() == nullptr ? "" : value->data()) : nullptr;
    function(context, key.data(), key.size(), bytes, value.value_or("").size(), operand.data(),
             operand.size(), &result, &size);
    if (size == FIRN_MERGE_FAILED) {
      throw MergeFailure(result != nullptr ? Taken(result, std::strlen(result)) : "no cause given");
    }
    return Taken(result, size);
  };
}

}  // namespace
}  // namespace firn::c

firn_options* firn_options_new(void) { return new firn_options; }
void firn_options_free(firn_options* options) { delete options; }

firn_resources* firn_resources_new(size_t memory_budget_bytes) {
  return new firn_resources{Resources::Make(memory_budget_bytes)};
}
firn_resources* firn_resources_new_with_threads(size_t memory_budget_bytes,
                                                unsigned background_threads) {
  return new firn_resources{Resources::Make(memory_budget_bytes, background_threads)};
}
void firn_resources_free(firn_resources* resources) { delete resources; }
void firn_options_set_resources(firn_options* options, const firn_resources* resources) {
  options->open.options().resources = resources == nullptr ? nullptr : resources->resources;
}

void firn_options_set_merge(firn_options* options, firn_merge_function function, void* context) {
  options->open.options().callbacks.merge = MergeFunctionOf(function, context);
}

void firn_options_set_merge_operator(firn_options* options, const char* keyspace,
                                     firn_merge_function function, void* context, int associative) {
  options->open.SetMergeOperator(
      keyspace, {.merge = MergeFunctionOf(function, context), .associative = associative != 0});
}

void firn_options_set_filter(firn_options* options, firn_filter_function function, void* context) {
  if (function == nullptr) {
    options->open.options().callbacks.filter = nullptr;
    return;
  }
  options->open.options().callbacks.filter = [=](std::string_view keyspace, std::string_view key,
                                                 std::string_view value) {
    char* result = nullptr;
    std::size_t size = 0;
    const int verdict = function(context, std::string(keyspace).c_str(), key.data(), key.size(),
                                 value.data(), value.size(), &result, &size);
    return FilterVerdict{.action = static_cast<FilterVerdict::Action>(verdict),
                         .value = Taken(result, size)};
  };
}

void firn_options_set_event(firn_options* options, firn_event_function function, void* context) {
  if (function == nullptr) {
    options->open.options().callbacks.event = nullptr;
    return;
  }
  options->open.options().callbacks.event = [=](const Event& event) {
    function(context, std::string(Name(event.kind)).c_str(), event.text.c_str());
  };
}

firn_write_options* firn_write_options_new(void) { return new firn_write_options; }
void firn_write_options_free(firn_write_options* options) { delete options; }

firn_batch* firn_batch_new(void) { return new firn_batch; }
void firn_batch_free(firn_batch* batch) { delete batch; }
void firn_batch_clear(firn_batch* batch) { batch->batch.Clear(); }
size_t firn_batch_count(const firn_batch* batch) { return batch->batch.count(); }
void firn_batch_for(firn_batch* batch, const firn_database* keyspace) {
  if (keyspace != nullptr) {
    batch->batch.For(keyspace->database);
  } else {
    batch->batch.Append(WriteBatch());  // A new batch starts with the handle that writes it.
  }
}
void firn_batch_put(firn_batch* batch, const char* key, size_t key_size, const char* value,
                    size_t value_size) {
  batch->batch.Put(View(key, key_size), View(value, value_size));
}
void firn_batch_put_until(firn_batch* batch, const char* key, size_t key_size, const char* value,
                          size_t value_size, uint64_t expires) {
  batch->batch.Put(View(key, key_size), View(value, value_size), ExpiryAt(expires));
}
void firn_batch_delete(firn_batch* batch, const char* key, size_t key_size) {
  batch->batch.Delete(View(key, key_size));
}
void firn_batch_delete_range(firn_batch* batch, const char* lower, size_t lower_size,
                             const char* upper, size_t upper_size) {
  batch->batch.DeleteRange(View(lower, lower_size), End(upper, upper_size));
}
void firn_batch_merge(firn_batch* batch, const char* key, size_t key_size, const char* operand,
                      size_t operand_size) {
  batch->batch.Merge(View(key, key_size), View(operand, operand_size));
}
void firn_batch_add(firn_batch* batch, const char* key, size_t key_size, int64_t number) {
  batch->batch.Add(View(key, key_size), number);
}
void firn_batch_append(firn_batch* batch, const char* key, size_t key_size, const char* bytes,
                       size_t size) {
  batch->batch.Append(View(key, key_size), View(bytes, size));
}
void firn_batch_put_with_expiry(firn_batch* batch, const char* key, size_t key_size,
                                const char* value, size_t value_size, uint64_t expire_after) {
  batch->batch.PutWithExpiry(View(key, key_size), View(value, value_size),
                             Milliseconds(expire_after));
}
void firn_batch_merge_with_expiry(firn_batch* batch, const char* key, size_t key_size,
                                  const char* operand, size_t operand_size, uint64_t expire_after) {
  batch->batch.MergeWithExpiry(View(key, key_size), View(operand, operand_size),
                               Milliseconds(expire_after));
}
void firn_batch_add_with_expiry(firn_batch* batch, const char* key, size_t key_size, int64_t number,
                                uint64_t expire_after) {
  batch->batch.AddWithExpiry(View(key, key_size), number, Milliseconds(expire_after));
}
void firn_batch_append_with_expiry(firn_batch* batch, const char* key, size_t key_size,
                                   const char* bytes, size_t size, uint64_t expire_after) {
  batch->batch.AppendWithExpiry(View(key, key_size), View(bytes, size), Milliseconds(expire_after));
}
void firn_batch_append_batch(firn_batch* batch, const firn_batch* other) {
  batch->batch.Append(other->batch);
}
void firn_batch_for_each(const firn_batch* batch,
                         void (*visit)(void* context, const firn_entry* entry), void* context) {
  batch->batch.ForEach([=](const BatchEntry& entry) {
    const firn_entry shown = EntryOf(entry, 0);
    visit(context, &shown);
  });
}

firn_error* firn_changes_since(const firn_database* database, uint64_t sequence,
                               firn_change_stream** stream) {
  return Give(database->database.ChangesSince(sequence), stream, HandleOfChanges);
}
firn_error* firn_changes_since_with_options(const firn_database* database, uint64_t sequence,
                                            const char* prefix, size_t prefix_size,
                                            uint64_t wait_milliseconds,
                                            firn_change_stream** stream) {
  const ChangeOptions options{.prefix = std::optional<std::string>(End(prefix, prefix_size)),
                              .wait = Milliseconds(wait_milliseconds)};
  return Give(database->database.ChangesSince(sequence, options), stream, HandleOfChanges);
}
firn_error* firn_change_stream_next(firn_change_stream* stream, firn_entry* entry, int* has_entry) {
  const Result<std::optional<Change>> change = stream->stream.Next();
  *has_entry = change && *change ? 1 : 0;
  *entry = *has_entry != 0 ? EntryOf((*change)->entry, (*change)->sequence) : firn_entry{};
  stream->ends_batch = *has_entry != 0 && (*change)->ends_batch;
  return ErrorOf(change);
}
int firn_change_stream_ends_batch(const firn_change_stream* stream) {
  return stream->ends_batch ? 1 : 0;
}
uint64_t firn_change_stream_write_time(const firn_change_stream* stream) {
  return TimeOrZero(stream->stream.write_time());
}
uint64_t firn_change_stream_sequence(const firn_change_stream* stream) {
  return stream->stream.sequence();
}
void firn_change_stream_close(const firn_change_stream* stream) { stream->stream.Close(); }
void firn_change_stream_free(firn_change_stream* stream) { delete stream; }

firn_error* firn_begin_bulk_load(firn_database* database, firn_bulk_load** load) {
  return Give(database->database.BeginBulkLoad(), load,
              [](BulkLoad begun) { return new firn_bulk_load{std::move(begun)}; });
}
firn_error* firn_bulk_load_put(firn_bulk_load* load, const char* key, size_t key_size,
                               const char* value, size_t value_size) {
  return ErrorOf(load->load.Put(View(key, key_size), View(value, value_size)));
}
firn_error* firn_bulk_load_put_until(firn_bulk_load* load, const char* key, size_t key_size,
                                     const char* value, size_t value_size, uint64_t expires) {
  return ErrorOf(load->load.Put(View(key, key_size), View(value, value_size), ExpiryAt(expires)));
}
firn_error* firn_bulk_load_put_with_expiry(firn_bulk_load* load, const char* key, size_t key_size,
                                           const char* value, size_t value_size,
                                           uint64_t expire_after) {
  return ErrorOf(load->load.PutWithExpiry(View(key, key_size), View(value, value_size),
                                          Milliseconds(expire_after)));
}
firn_error* firn_bulk_load_finish(firn_bulk_load* load) { return ErrorOf(load->load.Finish()); }
void firn_bulk_load_free(firn_bulk_load* load) { delete load; }

firn_iterator* firn_iterator_new(const firn_database* database, const char* lower,
                                 size_t lower_size, const char* upper, size_t upper_size,
                                 const firn_snapshot* snapshot) {
  return new firn_iterator{
      database->database.NewIterator(Range(lower, lower_size, upper, upper_size, snapshot))};
}
void firn_iterator_free(firn_iterator* iterator) { delete iterator; }
void firn_iterator_skip_values(firn_iterator* iterator) { iterator->iterator.SkipValues(); }
void firn_iterator_seek_to_first(firn_iterator* iterator) { iterator->iterator.SeekToFirst(); }
void firn_iterator_seek_to_last(firn_iterator* iterator) { iterator->iterator.SeekToLast(); }
void firn_iterator_seek(firn_iterator* iterator, const char* key, size_t key_size) {
  iterator->iterator.Seek(View(key, key_size));
}
void firn_iterator_seek_for_prev(firn_iterator* iterator, const char* key, size_t key_size) {
  iterator->iterator.SeekForPrev(View(key, key_size));
}
void firn_iterator_next(firn_iterator* iterator) { iterator->iterator.Next(); }
void firn_iterator_prev(firn_iterator* iterator) { iterator->iterator.Prev(); }
int firn_iterator_valid(const firn_iterator* iterator) { return iterator->iterator.valid(); }
const char* firn_iterator_key(const firn_iterator* iterator, size_t* size) {
  const std::string_view key = iterator->iterator.key();
  *size = key.size();
  return key.data();
}
const char* firn_iterator_value(const firn_iterator* iterator, size_t* size) {
  const std::string_view value = iterator->iterator.value();
  *size = value.size();
  return value.data();
}
uint64_t firn_iterator_expires(const firn_iterator* iterator) {
  return TimeOrZero(iterator->iterator.expires());
}
firn_error* firn_iterator_status(const firn_iterator* iterator) {
  return ErrorOf(iterator->iterator.status());
}

firn_transaction* firn_begin(const firn_database* database) {
  return new firn_transaction{database->database.Begin()};
}
void firn_transaction_free(firn_transaction* transaction) { delete transaction; }
void firn_transaction_for(firn_transaction* transaction, const firn_database* keyspace) {
  transaction->transaction.For(keyspace->database);
}
void firn_transaction_set_write_options(firn_transaction* transaction,
                                        const firn_write_options* options) {
  transaction->transaction.SetWriteOptions(Or(options));
}
firn_error* firn_transaction_get(firn_transaction* transaction, const char* key, size_t key_size,
                                 firn_value** value) {
  return Give(transaction->transaction.Get(View(key, key_size)), value,
              [](std::optional<std::string> found) {
                return found ? ValueOf(*std::move(found)) : nullptr;
              });
}
firn_error* firn_transaction_multi_get(firn_transaction* transaction, size_t count,
                                       const char* const* keys, const size_t* key_sizes,
                                       firn_value** values) {
  return GiveValues(transaction->transaction.MultiGet(Views(count, keys, key_sizes)), count,
                    values);
}
firn_error* firn_transaction_contains(firn_transaction* transaction, const char* key,
                                      size_t key_size, int* found) {
  return GiveNumber(transaction->transaction.Contains(View(key, key_size)), found);
}
firn_error* firn_transaction_count(firn_transaction* transaction, const char* lower,
                                   size_t lower_size, const char* upper, size_t upper_size,
                                   uint64_t* count) {
  return GiveNumber(transaction->transaction.Count(Range(lower, lower_size, upper, upper_size)),
                    count);
}
firn_iterator* firn_transaction_iterator(firn_transaction* transaction, const char* lower,
                                         size_t lower_size, const char* upper, size_t upper_size) {
  return new firn_iterator{
      transaction->transaction.NewIterator(Range(lower, lower_size, upper, upper_size))};
}
void firn_transaction_put(firn_transaction* transaction, const char* key, size_t key_size,
                          const char* value, size_t value_size) {
  transaction->transaction.Put(View(key, key_size), View(value, value_size));
}
void firn_transaction_delete(firn_transaction* transaction, const char* key, size_t key_size) {
  transaction->transaction.Delete(View(key, key_size));
}
void firn_transaction_delete_range(firn_transaction* transaction, const char* lower,
                                   size_t lower_size, const char* upper, size_t upper_size) {
  transaction->transaction.DeleteRange(View(lower, lower_size), End(upper, upper_size));
}
void firn_transaction_merge(firn_transaction* transaction, const char* key, size_t key_size,
                            const char* operand, size_t operand_size) {
  transaction->transaction.Merge(View(key, key_size), View(operand, operand_size));
}
void firn_transaction_add(firn_transaction* transaction, const char* key, size_t key_size,
                          int64_t number) {
  transaction->transaction.Add(View(key, key_size), number);
}
void firn_transaction_append(firn_transaction* transaction, const char* key, size_t key_size,
                             const char* bytes, size_t size) {
  transaction->transaction.Append(View(key, key_size), View(bytes, size));
}
firn_error* firn_transaction_commit(firn_transaction* transaction,
                                    const firn_write_options* options) {
  return ErrorOf(transaction->transaction.Commit(Or(options)));
}

firn_error* firn_transact(const firn_database* database,
                          firn_error* (*body)(void* context, firn_transaction*), void* context,
                          const firn_write_options* options) {
  const Error body_failure{ErrorCode::kInvalidArgument, {}};
  std::unique_ptr<firn_error> failed;  // An attempt that failed may be followed by another.
  const Result<void> committed = database->database.Transact(
      [&](Transaction& transaction) -> Result<void> {
        firn_transaction lent{std::move(transaction)};
        failed.reset(body(context, &lent));
        transaction = std::move(lent.transaction);
        return failed == nullptr ? Result<void>() : body_failure;
      },
      Or(options));
  return failed != nullptr && committed.error() == body_failure ? failed.release()
                                                                : ErrorOf(committed);
}

// SPDX-License-Identifier: Apache-2.0
//
// Errors, values and databases of firn/c.h.
#include "base/text.h"
#include "bindings/c/handles.h"

namespace firn::c {

// The numbers of C begin at 1.
firn_error* ErrorOf(const Error& error) {
  return new firn_error{static_cast<int>(error.code) + 1, error.Describe()};
}

}  // namespace firn::c

using namespace firn;
using namespace firn::c;

static_assert(FIRN_CONFLICT == static_cast<int>(ErrorCode::kConflict) + 1);
static_assert(FIRN_REPLACE == static_cast<int>(FilterVerdict::Action::kReplace));

int firn_error_code(const firn_error* error) { return error->code; }
const char* firn_error_text(const firn_error* error) { return error->text.c_str(); }
void firn_error_free(firn_error* error) { delete error; }

const char* firn_version(void) { return FIRN_VERSION; }

const char* firn_value_data(const firn_value* value) { return value->view().data(); }
size_t firn_value_size(const firn_value* value) { return value->view().size(); }
void firn_value_free(firn_value* value) { delete value; }

firn_error* firn_open(const char* directory, const firn_options* options,
                      firn_database** database) {
  return Give(options == nullptr
                  ? Database::Open(directory)
                  : Database::Open(directory, options->options, options->merge_operators),
              database, [](Database opened) { return new firn_database{std::move(opened)}; });
}
firn_error* firn_close(firn_database* database) { return ErrorOf(database->database.Close()); }
void firn_database_free(firn_database* database) { delete database; }
firn_error* firn_destroy(const char* directory) { return ErrorOf(Database::Destroy(directory)); }
firn_error* firn_restore(const char* backup, const char* directory) {
  return ErrorOf(Database::Restore(backup, directory));
}

firn_error* firn_keyspace(const firn_database* database, const char* name, size_t name_size,
                          const firn_options* options, firn_database** keyspace) {
  return Give(options == nullptr
                  ? database->database.Keyspace(View(name, name_size))
                  : database->database.Keyspace(View(name, name_size), options->keyspace),
              keyspace, [](Database opened) { return new firn_database{std::move(opened)}; });
}
firn_error* firn_drop_keyspace(firn_database* database, const char* name, size_t name_size) {
  return ErrorOf(database->database.DropKeyspace(View(name, name_size)));
}
firn_error* firn_keyspaces(const firn_database* database, firn_value** names) {
  return Give(database->database.Keyspaces(), names, [](const std::vector<std::string>& all) {
    std::string text;
    for (const std::string& name : all) {
      text.append(name).push_back('\0');
    }
    return ValueOf(std::move(text));
  });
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
firn_error* firn_append(firn_database* database, const char* key, size_t key_size,
                        const char* bytes, size_t size, const firn_write_options* options) {
  return ErrorOf(database->database.Append(View(key, key_size), View(bytes, size), Or(options)));
}
firn_error* firn_write(firn_database* database, const firn_batch* batch,
                       const firn_write_options* options) {
  return ErrorOf(database->database.Write(batch->batch, Or(options)));
}
firn_error* firn_sync(firn_database* database) { return ErrorOf(database->database.Sync()); }

firn_error* firn_get(const firn_database* database, const char* key, size_t key_size,
                     const firn_snapshot* snapshot, firn_value** value) {
  const ReadOptions options{.snapshot = snapshot == nullptr ? nullptr : &snapshot->snapshot};
  return Give(database->database.GetPinned(View(key, key_size), options), value,
              [](std::optional<PinnedValue> found) {
                return found ? new firn_value{*std::move(found)} : nullptr;
              });
}
firn_error* firn_multi_get(const firn_database* database, size_t count, const char* const* keys,
                           const size_t* key_sizes, const firn_snapshot* snapshot,
                           firn_value** values) {
  std::vector<std::string_view> wanted;
  for (size_t i = 0; i < count; ++i) {
    wanted.push_back(View(keys[i], key_sizes[i]));
    values[i] = nullptr;
  }
  const ReadOptions options{.snapshot = snapshot == nullptr ? nullptr : &snapshot->snapshot};
  auto found = database->database.MultiGet(wanted, options);
  if (!found) {
    return ErrorOf(found.error());
  }
  for (size_t i = 0; i < count; ++i) {
    if ((*found)[i]) {
      values[i] = ValueOf(*std::move((*found)[i]));
    }
  }
  return nullptr;
}

firn_snapshot* firn_take_snapshot(const firn_database* database) {
  return new firn_snapshot{database->database.TakeSnapshot()};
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
  const Result<std::uint64_t> read = database->database.Verify();
  *bytes_read = read ? *read : 0;
  return ErrorOf(read);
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
firn_value* firn_statistics(const firn_database* database) {
  return ValueOf(Describe(database->database.GetStatistics()));
}
uint64_t firn_applied_index(const firn_database* database) {
  return database->database.AppliedIndex();
}

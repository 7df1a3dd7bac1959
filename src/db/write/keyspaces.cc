// SPDX-License-Identifier: Apache-2.0
#include "db/write/keyspaces.h"

#include <optional>
#include <utility>

#include "base/check.h"
#include "base/printable.h"
#include "db/read/read_path.h"
#include "db/tree/engine_state.h"
#include "db/version/local_read_scope.h"
#include "format/keyspace_row.h"
#include "wal/operations.h"

namespace firn {
namespace {

Result<std::optional<KeyspaceRow>> ReadRow(const ReadPath& reads, std::string_view name) {
  FIRN_TRY_ASSIGN(const TracedRead read, reads.Get(KeyspaceRowKey(name), {}));
  return DecodeKeyspaceRow(name, read.value);
}

Error NoSuchKeyspace(std::string_view name) {
  return {ErrorCode::kNotFound, "keyspace \"" + Printable(name, 64) + "\" does not exist"};
}

}  // namespace

Error DroppedKeyspace(const internal::Keyspace& keyspace) {
  return {ErrorCode::kNotFound, "keyspace \"" + Printable(keyspace.name, 64) + "\" was dropped"};
}

Keyspaces::Keyspaces(const EngineState& state, ReadPath& reads, Writer write)
    : state_(state),
      reads_(reads),
      write_(std::move(write)),
      codecs_(*state.setup.codecs),
      merges_(state.setup.merges.get()) {}

Result<std::optional<KeyspaceOptions>> Keyspaces::GetOptions(std::string_view name) const {
  FIRN_TRY_ASSIGN(const std::optional<KeyspaceRow> row, ReadRow(reads_, name));
  if (!row || name.empty()) {
    return std::optional<KeyspaceOptions>();
  }
  return std::optional(
      KeyspaceOptions{.compression = row->compression,
                      .expire_after = std::chrono::milliseconds(row->expire_after_ms)});
}

void Keyspaces::Load() {
  reads_.OpenTablesAt(kKeyspaceMark);
  const LocalReadScope local;
  ScanOptions options;
  options.prefix = kKeyspaceMark;
  const auto rows = reads_.NewIterator(options);
  rows->SeekToFirst();
  const bool retains_changes = state_.setup.options.change_retention().count() > 0;
  if (rows->valid() || !rows->status() || retains_changes) {
    reads_.ExpectKeyspaces();
  }
  if (rows->valid()) {
    BindAll();
  }
  is_load_deferred_ = local.has_given_up();
}

bool Keyspaces::BindAll() {
  Result<std::vector<std::string>> names = Names();
  bool is_complete = names.has_value();
  for (const std::string& name : std::move(names).value_or(std::vector<std::string>())) {
    const auto row = ReadRow(reads_, name);
    is_complete = is_complete && row;
    if (row && *row && merges_ != nullptr) {
      merges_->BindKeyspace((*row)->number, name);
    }
    if (row && *row && state_.setup.options.callbacks.filter) {
      MutexLock lock(names_mutex_);
      names_[(*row)->number] = name;  // The compactions of Close can no longer read it.
    }
    if (row && *row && (*row)->compression) {
      codecs_.Set((*row)->number, *(*row)->compression);
    }
  }
  return is_complete;
}

Result<Keyspaces::Reference> Keyspaces::Open(std::string_view name) {
  FIRN_TRY(state_.CheckOpen());
  if (name.empty() || name.size() > kKeyBytesMax - kKeyspacePrefixBytes) {
    return Error{ErrorCode::kInvalidArgument,
                 "keyspace name of " + std::to_string(name.size()) +
                     " bytes: the length must be 1 to " +
                     std::to_string(kKeyBytesMax - kKeyspacePrefixBytes)};
  }
  MutexLock lock(mutex_);
  if (const auto found = opened_.find(name); found != opened_.end()) {
    return found->second;
  }
  FIRN_TRY_ASSIGN(std::optional<KeyspaceRow> row, ReadRow(reads_, name));
  if (is_load_deferred_ && BindAll()) {
    is_load_deferred_ = false;
  }
  if (!row) {
    if (state_.setup.options.read_only) {
      return NoSuchKeyspace(name);
    }
    FIRN_TRY_ASSIGN(const std::uint32_t number, Create(name));
    row = KeyspaceRow{.number = number};
  }
  if (merges_ != nullptr) {
    merges_->BindKeyspace(row->number, name);
  }
  auto keyspace = std::make_shared<internal::Keyspace>(std::string(name), row->number);
  keyspace->expire_after_ms = row->expire_after_ms;
  opened_.emplace(name, keyspace);
  return keyspace;
}

Result<std::uint32_t> Keyspaces::Create(std::string_view name) {
  FIRN_TRY_ASSIGN(const std::optional<KeyspaceRow> next, ReadRow(reads_, ""));
  const std::uint32_t number = next ? next->number : kFirstKeyspaceNumber;
  if (number + 1 >= kChangesNumber) {
    return Error{ErrorCode::kUnsupported, "cannot create a keyspace: all keyspace IDs are used"};
  }
  reads_.ExpectKeyspaces();
  std::string operations;
  EncodePut(operations, KeyspaceRowKey(""), Encode(KeyspaceRow{.number = number + 1}));
  EncodePut(operations, KeyspaceRowKey(name), Encode(KeyspaceRow{.number = number}));
  FIRN_TRY(write_(operations));
  return number;
}

Result<void> Keyspaces::SetOptions(std::string_view name, const KeyspaceOptions& options) {
  FIRN_TRY_ASSIGN(const Reference keyspace, Open(name));
  MutexLock lock(mutex_);
  FIRN_TRY_ASSIGN(std::optional<KeyspaceRow> row, ReadRow(reads_, name));
  if (!row) {
    return NoSuchKeyspace(name);
  }
  const std::string before = Encode(*row);
  row = row->With(options);
  if (Encode(*row) != before) {
    std::string operations;
    EncodePut(operations, KeyspaceRowKey(name), Encode(*row));
    FIRN_TRY(write_(operations));
  }
  keyspace->expire_after_ms = row->expire_after_ms;
  if (row->compression) {
    codecs_.Set(row->number, *row->compression);
  }
  return {};
}

Result<std::string> Keyspaces::DropOperations(std::string_view name) const {
  FIRN_TRY_ASSIGN(const std::optional<KeyspaceRow> row, ReadRow(reads_, name));
  if (!row || name.empty()) {
    return NoSuchKeyspace(name);
  }
  std::string operations;
  EncodeDelete(operations, KeyspaceRowKey(name));
  EncodeRangeDelete(operations, KeyspacePrefix(row->number), KeyspacePrefix(row->number + 1));
  return operations;
}

Result<void> Keyspaces::Drop(std::string_view name) {
  FIRN_TRY(state_.CheckOpen());
  MutexLock lock(mutex_);
  FIRN_TRY_ASSIGN(const std::string operations, DropOperations(name));
  const auto opened = opened_.find(name);
  if (opened != opened_.end()) {
    opened->second->is_dropped.store(true, std::memory_order_seq_cst);
  }
  if (Result<void> written = write_(operations); !written) {
    if (opened != opened_.end()) {
      opened->second->is_dropped.store(false, std::memory_order_seq_cst);
    }
    return written;
  }
  if (opened != opened_.end()) {
    opened_.erase(opened);
  }
  return {};
}

Result<void> Keyspaces::NoteDropped() {
  MutexLock lock(mutex_);
  for (auto entry = opened_.begin(); entry != opened_.end();) {
    FIRN_TRY_ASSIGN(const std::optional<KeyspaceRow> row, ReadRow(reads_, entry->first));
    if (row && row->number == entry->second->number) {
      ++entry;
    } else {
      entry->second->is_dropped.store(true, std::memory_order_seq_cst);
      entry = opened_.erase(entry);
    }
  }
  return {};
}

// Keys of a dropped keyspace need no filtering: its range tombstone removes them.
FilterVerdict Keyspaces::Filter(std::string_view key, std::string_view value) {
  const EntryFilter& filter = state_.setup.options.callbacks.filter;
  if (!IsKeyspaceKey(key)) {
    return filter("", key, value);
  }
  const std::uint32_t number = NumberOf(key);
  if (number == 0) {
    return {};
  }
  const std::string name = NameOf(number).value_or("");  // After an error, keep the entry.
  return name.empty() ? FilterVerdict{} : filter(name, key.substr(kKeyspacePrefixBytes), value);
}

Result<std::string> Keyspaces::NameOf(std::uint32_t number) {
  MutexLock lock(names_mutex_);
  if (!names_.contains(number)) {
    FIRN_TRY_ASSIGN(const std::vector<std::string> names, Names());
    std::optional<Error> error;
    for (const std::string& name : names) {
      if (const auto row = ReadRow(reads_, name); !row) {
        error = row.error();
      } else if (*row) {
        names_[(*row)->number] = name;
      }
    }
    if (error && !names_.contains(number)) {
      return *error;
    }
  }
  return names_[number];
}

Result<std::vector<std::string>> Keyspaces::Names() const {
  ScanOptions options;
  options.prefix = KeyspacePrefix(0);
  const auto rows = reads_.NewIterator(options);
  std::vector<std::string> names;
  for (rows->SeekToFirst(); rows->valid(); rows->Next()) {
    if (rows->key().size() > kKeyspacePrefixBytes) {
      names.emplace_back(rows->key().substr(kKeyspacePrefixBytes));
    }
  }
  FIRN_TRY(rows->status());
  return names;
}

}  // namespace firn

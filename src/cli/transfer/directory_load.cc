// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/directory_load.h"

#include <algorithm>

#include "base/check.h"
#include "db/keyspace_options.h"
#include "format/expiry.h"

namespace firn::transfer {
namespace {

template <typename Target>
auto PutEntry(Target& target, const BatchEntry& entry) {
  return entry.expires        ? target.Put(entry.key, entry.value, *entry.expires)
         : entry.expire_after ? target.PutWithExpiry(entry.key, entry.value, *entry.expire_after)
                              : target.Put(entry.key, entry.value);
}

}  // namespace

std::size_t SortMemory(std::size_t memory_bytes) { return memory_bytes / 4 * 3; }

// A table's filter and index are built in memory, so smaller tables need less of it.
Options DatabaseOptionsWithin(std::size_t memory_bytes) {
  Options options;
  options.durability = Durability::kProcess;  // DirectoryLoad syncs many keyspaces at once.
  options.memory_budget_bytes = memory_bytes - SortMemory(memory_bytes);
  options.memtable_bytes = std::min(options.memtable_bytes, options.memory_budget_bytes / 4);
  options.table_bytes = std::min(options.table_bytes, options.memory_budget_bytes);
  return options;
}

Result<void> DirectoryLoad::Run(const Progress& progress) {
  constexpr std::size_t kProgressBytes = std::size_t{256} << 10;
  progress_ = progress;
  std::size_t bytes = kProgressBytes;
  Result<void> loaded = staged_.ForEach([&](const Record& record) -> Result<void> {
    bytes += record.key.size() + record.value.size();
    if (bytes >= kProgressBytes) {
      bytes = 0;
      FIRN_TRY(ReportProgress());
    }
    return Put(record);
  });
  while (loaded && current_ < staged_.keyspaces().size()) {
    loaded = FinishKeyspace();
  }
  const Result<void> synced = finished_ < current_ ? SyncBatches() : Result<void>();
  if (!loaded) {
    AbandonKeyspace();
  }
  return loaded ? synced : loaded;
}

Result<void> DirectoryLoad::Put(const Record& record) {
  while (record.keyspace != current().name) {
    FIRN_TRY(FinishKeyspace());
  }
  if (keys_ == 0) {
    FIRN_TRY(BeginKeyspace());
  }
  ++keys_;
  if (!load_ && batch_.bytes() + record.key.size() + record.value.size() > batch_bytes_max_) {
    FIRN_TRY(BeginBulkLoad());
  }
  BatchEntry entry{.key = record.key, .value = record.value};
  if (record.expires_at_ms != 0) {
    entry.expires = TimePointOf(UnixTime(record.expires_at_ms));
  } else if (staged_.ignores_lifetimes() && !record.keyspace.empty()) {
    entry.expire_after = kNeverExpires;
  }
  if (load_) {
    return PutEntry(*load_, entry);
  }
  PutEntry(batch_, entry);
  return {};
}

Result<void> DirectoryLoad::BeginKeyspace() {
  FIRN_TRY(ReportProgress());
  const StagedKeyspace& staged = current();
  if (!staged.name.empty()) {
    FIRN_TRY_ASSIGN(options_before_, StoredKeyspaceOptions(database_, staged.name));
    FIRN_TRY_ASSIGN(keyspace_, database_.Keyspace(staged.name, staged.options));
  }
  return current_ == 0 ? BeginBulkLoad() : Result<void>();
}

Result<void> DirectoryLoad::BeginBulkLoad() {
  const bool is_named = !current().name.empty();
  if (is_named) {
    FIRN_TRY(SyncBatches());  // The tables must not survive a power loss without the keyspace.
  }
  FIRN_TRY_ASSIGN(load_, (is_named ? keyspace_ : database_).BeginBulkLoad());
  Result<void> moved;
  batch_.ForEach([&](const BatchEntry& entry) {
    if (moved) {
      moved = PutEntry(*load_, entry);
    }
  });
  return moved;
}

Result<void> DirectoryLoad::SyncBatches() {
  FIRN_TRY(database_.Sync());
  NoteDurable();
  return {};
}

void DirectoryLoad::NoteDurable() {
  finished_ = current_;
  written_keys_ += std::exchange(unsynced_keys_, 0);
}

Result<void> DirectoryLoad::FinishKeyspace() {
  if (keys_ == 0) {
    FIRN_TRY(BeginKeyspace());
  }
  if (Result<void> finished = load_ ? load_->Finish() : keyspace_.Write(batch_); !finished) {
    // After a failure of the manifest or the log, the next open may or may not find the keys.
    is_in_doubt_ = finished.error().code == ErrorCode::kIo;
    return finished;
  }
  unsynced_keys_ += std::exchange(keys_, 0);
  ++current_;
  if (load_) {
    NoteDurable();
  }
  load_.reset();
  batch_.Clear();
  keyspace_ = {};
  return {};
}

void DirectoryLoad::AbandonKeyspace() {
  load_.reset();
  if (!keyspace_.is_open() || is_in_doubt_) {
    return;
  }
  keyspace_ = {};
  if (options_before_) {
    static_cast<void>(database_.Keyspace(current().name, *options_before_).has_value());
  } else {
    static_cast<void>(database_.DropKeyspace(current().name).has_value());
  }
}

std::string DirectoryLoad::DescribeWritten() const {
  if (is_unchanged()) {
    return kNothingWritten;
  }
  const std::vector<StagedKeyspace>& all = staged_.keyspaces();
  const auto name = [&all](std::size_t i) {
    return all[i].name.empty() ? "the database itself" : "keyspace " + Quoted(all[i].name);
  };
  const auto span = [&name](std::size_t first, std::size_t last) {
    return first == last ? name(first)
                         : name(first) + " to " + name(last) + ", in the order of the file";
  };
  std::string text;
  if (finished_ > 0) {
    text +=
        "written: all " + Counted(written_keys_, "key") + " of " + span(0, finished_ - 1) + "\n";
  }
  const std::size_t next = finished_ + keyspaces_in_doubt();
  if (keyspaces_in_doubt() == 1) {
    text += "unknown: all or none of the " + Counted(is_in_doubt_ ? keys_ : unsynced_keys_, "key") +
            " of " + name(finished_) + "\n";
  } else if (keyspaces_in_doubt() > 1) {
    text += "unknown: all or none of the keys of each of " + span(finished_, next - 1) + "\n";
  }
  if (next < all.size()) {
    text += "not written: " + span(next, all.size() - 1) + "\n";
  }
  return text + "to finish, repeat the load";
}

}  // namespace firn::transfer

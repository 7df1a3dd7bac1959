// SPDX-License-Identifier: Apache-2.0
#include "bindings/leveldb/database.h"

#include <charconv>
#include <optional>
#include <string_view>
#include <utility>

#include "leveldb/iterator.h"
#include "leveldb/slice.h"
#include "leveldb/write_batch.h"

namespace leveldb {
namespace {

std::string_view View(const Slice& slice) { return {slice.data(), slice.size()}; }
Slice SliceOf(std::string_view bytes) { return {bytes.data(), bytes.size()}; }

template <typename T>
Status StatusFrom(const firn::Result<T>& result) {
  return result ? Status::OK() : StatusOf(result.error());
}

const firn::Snapshot* SnapshotOf(const ReadOptions& options) {
  return options.snapshot == nullptr ? nullptr
                                     : &static_cast<const HeldSnapshot*>(options.snapshot)->get();
}

class FirnIterator final : public Iterator {
 public:
  explicit FirnIterator(firn::Iterator iterator) : iterator_(std::move(iterator)) {}

  bool Valid() const override { return iterator_.valid(); }
  void SeekToFirst() override { iterator_.SeekToFirst(); }
  void SeekToLast() override { iterator_.SeekToLast(); }
  void Seek(const Slice& target) override { iterator_.Seek(View(target)); }
  void Next() override { iterator_.Next(); }
  void Prev() override { iterator_.Prev(); }
  Slice key() const override { return SliceOf(iterator_.key()); }
  Slice value() const override { return SliceOf(iterator_.value()); }
  Status status() const override { return StatusFrom(iterator_.status()); }

 private:
  firn::Iterator iterator_;
};

firn::WriteOptions OptionsOf(const WriteOptions& options) {
  firn::WriteOptions result;
  result.durability = options.sync ? firn::Durability::kDisk : firn::Durability::kProcess;
  return result;
}

std::string DescribeTables(const firn::Database& database) {
  std::string text;
  for (const firn::LevelInfo& level : database.Levels()) {
    text += "--- level " + std::to_string(level.level) + " ---\n";
    for (const firn::TableInfo& table : level.tables) {
      text += " " + table.name + ":" + std::to_string(table.size_bytes) + "['" + table.min_key +
              "' .. '" + table.max_key + "']\n";
    }
  }
  return text;
}

std::optional<std::size_t> TablesAt(const firn::Database& database, std::string_view level) {
  int number = 0;
  const auto [end, error] = std::from_chars(level.data(), level.data() + level.size(), number);
  constexpr int kLevels = 7;
  if (error != std::errc() || end != level.data() + level.size() || number >= kLevels) {
    return std::nullopt;
  }
  for (const firn::LevelInfo& info : database.Levels()) {
    if (info.level == number) {
      return info.tables.size();
    }
  }
  return 0;
}

}  // namespace

Status StatusOf(const firn::Error& error, const std::string& place) {
  const std::string text = error.Describe();
  const Slice first = place.empty() ? Slice(text) : Slice(place);
  const Slice second = place.empty() ? Slice() : Slice(text);
  switch (error.code) {
    case firn::ErrorCode::kInvalidArgument:
    case firn::ErrorCode::kNotFound:
    case firn::ErrorCode::kAlreadyExists: return Status::InvalidArgument(first, second);
    case firn::ErrorCode::kCorruption: return Status::Corruption(first, second);
    case firn::ErrorCode::kUnsupported: return Status::NotSupported(first, second);
    default: return Status::IOError(first, second);
  }
}

Status FirnDatabase::Put(const WriteOptions& options, const Slice& key, const Slice& value) {
  return StatusFrom(database_.Put(View(key), View(value), OptionsOf(options)));
}

Status FirnDatabase::Delete(const WriteOptions& options, const Slice& key) {
  return StatusFrom(database_.Delete(View(key), OptionsOf(options)));
}

Status FirnDatabase::Write(const WriteOptions& options, WriteBatch* updates) {
  class Copy final : public WriteBatch::Handler {
   public:
    void Put(const Slice& key, const Slice& value) override { batch.Put(View(key), View(value)); }
    void Delete(const Slice& key) override { batch.Delete(View(key)); }
    firn::WriteBatch batch;
  };
  Copy copy;
  const Status read = updates->Iterate(&copy);
  return read.ok() ? StatusFrom(database_.Write(copy.batch, OptionsOf(options))) : read;
}

Status FirnDatabase::Get(const ReadOptions& options, const Slice& key, std::string* value) {
  firn::Result<std::optional<std::string>> found =
      database_.Get(View(key), {.snapshot = SnapshotOf(options), .fill_cache = options.fill_cache});
  if (!found) {
    return StatusOf(found.error());
  }
  if (!*found) {
    return Status::NotFound(Slice());
  }
  *value = std::move(**found);
  return Status::OK();
}

Iterator* FirnDatabase::NewIterator(const ReadOptions& options) {
  firn::ScanOptions scan;
  scan.snapshot = SnapshotOf(options);
  scan.fill_cache = options.fill_cache;
  return std::make_unique<FirnIterator>(database_.NewIterator(scan)).release();
}

const Snapshot* FirnDatabase::GetSnapshot() {
  auto snapshot = std::make_unique<HeldSnapshot>(database_.TakeSnapshot());
  const firn::MutexLock lock(snapshots_mutex_);
  return snapshots_.emplace(snapshot.get(), std::move(snapshot)).first->first;
}

void FirnDatabase::ReleaseSnapshot(const Snapshot* snapshot) {
  const firn::MutexLock lock(snapshots_mutex_);
  snapshots_.erase(static_cast<const HeldSnapshot*>(snapshot));
}

bool FirnDatabase::GetProperty(const Slice& property, std::string* value) {
  constexpr std::string_view kFilesAt = "leveldb.num-files-at-level";
  const std::string_view name = View(property);
  value->clear();
  if (name.starts_with(kFilesAt)) {
    const auto count = TablesAt(database_, name.substr(kFilesAt.size()));
    *value = count ? std::to_string(*count) : "";
    return count.has_value();
  }
  if (name == "leveldb.stats") {
    *value = firn::Describe(database_.GetStatistics());
  } else if (name == "leveldb.sstables") {
    *value = DescribeTables(database_);
  } else if (name == "leveldb.approximate-memory-usage") {
    const firn::Statistics statistics = database_.GetStatistics();
    *value = std::to_string(statistics.memtable_bytes + statistics.cache_bytes);
  } else {
    return false;
  }
  return true;
}

void FirnDatabase::GetApproximateSizes(const Range* ranges, int count, std::uint64_t* sizes) {
  for (int i = 0; i < count; ++i) {
    const auto estimate = database_.Estimate(View(ranges[i].start), View(ranges[i].limit));
    sizes[i] = estimate ? estimate->bytes : 0;
  }
}

// LevelDB's end is in the range, and it has no way to tell an error.
void FirnDatabase::CompactRange(const Slice* begin, const Slice* end) {
  const std::string lower = begin == nullptr ? "" : begin->ToString();
  const std::optional<std::string> upper =
      end == nullptr ? std::nullopt : std::optional(end->ToString() + '\0');
  if (!upper || lower < *upper) {
    static_cast<void>(database_.CompactRange(lower, upper).has_value());
  }
}

}  // namespace leveldb

// SPDX-License-Identifier: Apache-2.0
//
// Implements LevelDB's API (leveldb/db.h from Debian's libleveldb-dev) on a Firn database.
// Batches and the C interface remain LevelDB's own code. CMakeLists.txt explains how existing
// programs load the library.
#include <algorithm>
#include <charconv>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "db/directory/directory.h"
#include "db/directory/directory_format.h"
#include "db/directory/leveldb_guard.h"
#include "db/directory/location.h"
#include "env/posix_file_system.h"
#include "firn/database.h"
#include "format/entry.h"
#include "leveldb/comparator.h"
#include "leveldb/db.h"
#include "leveldb/env.h"
#include "leveldb/helpers/memenv.h"
#include "leveldb/iterator.h"
#include "leveldb/options.h"
#include "leveldb/slice.h"
#include "leveldb/status.h"
#include "leveldb/write_batch.h"

namespace leveldb {

// Converts a Firn error to a Status, prefixing the message with `place`.
Status StatusOf(const firn::Error& error, const std::string& place = "") {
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

class HeldSnapshot final : public Snapshot {
 public:
  explicit HeldSnapshot(firn::Snapshot snapshot) : snapshot_(std::move(snapshot)) {}
  ~HeldSnapshot() override = default;
  const firn::Snapshot& get() const { return snapshot_; }

 private:
  const firn::Snapshot snapshot_;
};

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

class FirnDatabase final : public DB {
 public:
  explicit FirnDatabase(firn::Database database) : database_(std::move(database)) {}

  Status Put(const WriteOptions& options, const Slice& key, const Slice& value) override {
    return StatusFrom(database_.Put(View(key), View(value), OptionsOf(options)));
  }

  Status Delete(const WriteOptions& options, const Slice& key) override {
    return StatusFrom(database_.Delete(View(key), OptionsOf(options)));
  }

  Status Write(const WriteOptions& options, WriteBatch* updates) override {
    class Copy final : public WriteBatch::Handler {
     public:
      void Put(const Slice& key, const Slice& value) override { batch.Put(View(key), View(value)); }
      void Delete(const Slice& key) override { batch.Delete(View(key)); }
      firn::WriteBatch batch;
    };
    Copy copy;
    // LevelDB accepts a null batch and writes nothing.
    const Status read = updates == nullptr ? Status::OK() : updates->Iterate(&copy);
    return read.ok() ? StatusFrom(database_.Write(copy.batch, OptionsOf(options))) : read;
  }

  Status Get(const ReadOptions& options, const Slice& key, std::string* value) override {
    firn::Result<std::optional<std::string>> found = database_.Get(
        View(key), {.snapshot = SnapshotOf(options), .fill_cache = options.fill_cache});
    if (!found) {
      return StatusOf(found.error());
    }
    if (!*found) {
      return Status::NotFound(Slice());
    }
    *value = std::move(**found);
    return Status::OK();
  }

  Iterator* NewIterator(const ReadOptions& options) override {
    firn::ScanOptions scan;
    scan.snapshot = SnapshotOf(options);
    scan.fill_cache = options.fill_cache;
    return std::make_unique<FirnIterator>(database_.NewIterator(scan)).release();
  }

  const Snapshot* GetSnapshot() override {
    auto snapshot = std::make_unique<HeldSnapshot>(database_.TakeSnapshot());
    const firn::MutexLock lock(snapshots_mutex_);
    return snapshots_.emplace(snapshot.get(), std::move(snapshot)).first->first;
  }

  void ReleaseSnapshot(const Snapshot* snapshot) override {
    const firn::MutexLock lock(snapshots_mutex_);
    snapshots_.erase(static_cast<const HeldSnapshot*>(snapshot));
  }

  bool GetProperty(const Slice& property, std::string* value) override {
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

  void GetApproximateSizes(const Range* ranges, int count, std::uint64_t* sizes) override {
    for (int i = 0; i < count; ++i) {
      const auto estimate = database_.Estimate(View(ranges[i].start), View(ranges[i].limit));
      sizes[i] = estimate ? estimate->bytes : 0;
    }
  }

  // In LevelDB's API, `end` is inclusive and errors cannot be reported.
  void CompactRange(const Slice* begin, const Slice* end) override {
    const std::string lower = begin == nullptr ? "" : begin->ToString();
    const std::optional<std::string> upper =
        end == nullptr ? std::nullopt : std::optional(end->ToString() + '\0');
    if (!upper || lower < *upper) {
      static_cast<void>(database_.CompactRange(lower, upper).has_value());
    }
  }

 private:
  firn::Database database_;
  // Owns the snapshots, so that leaked ones do not prevent reopening the database.
  firn::Mutex snapshots_mutex_;
  std::map<const HeldSnapshot*, std::unique_ptr<const HeldSnapshot>> snapshots_
      FIRN_GUARDED_BY(snapshots_mutex_);
};

namespace {

// Environment variable: comma-separated names of comparators that the user declares to be bytewise.
constexpr const char* kBytewiseComparators = "FIRN_LEVELDB_BYTEWISE_COMPARATORS";

bool IsDeclaredBytewise(std::string_view name) {
  const char* const setting = std::getenv(kBytewiseComparators);
  std::string_view names = setting == nullptr ? "" : setting;
  while (!names.empty()) {
    const std::size_t end = std::min(names.find(','), names.size());
    if (names.substr(0, end) == name) {
      return true;
    }
    names.remove_prefix(std::min(end + 1, names.size()));
  }
  return false;
}

// Identifies comparators by name, as LevelDB does. Sampling keys cannot prove that a comparator is
// bytewise, because it may treat keys of a certain length differently.
Status CheckComparator(const std::string& place, const Comparator* comparator) {
  if (comparator == nullptr || comparator == BytewiseComparator() ||
      std::strcmp(comparator->Name(), BytewiseComparator()->Name()) == 0 ||
      IsDeclaredBytewise(comparator->Name())) {
    return Status::OK();
  }
  const std::string name = comparator->Name();
  return Status::NotSupported(
      place, "Firn orders keys by their bytes, not by the comparator " + name +
                 ": encode keys to sort bytewise, as firn/tuple_key.h does. If " + name +
                 " does order all keys by their bytes, set " + kBytewiseComparators + "=" + name);
}

// Identifies the dynamic type by its vtable pointer. LevelDB is usually built without RTTI, so
// typeid would crash.
const void* ClassOf(const Env& env) {
  const void* table = nullptr;
  std::memcpy(static_cast<void*>(&table), static_cast<const void*>(&env), sizeof table);
  return table;
}

// Detects LevelDB's in-memory Env (helpers/memenv.h), which programs use in their tests.
bool IsInMemory(const Env* env) {
  static const void* const in_memory =
      ClassOf(*std::unique_ptr<const Env>(NewMemEnv(Env::Default())));
  return env != nullptr && env != Env::Default() && ClassOf(*env) == in_memory;
}

// Runs before all other checks, because their errors quote the name, which may hold a password.
Status RefuseCluster(const std::string& name, const Env* env) {
  if (IsInMemory(env) || !firn::IsClusterUrl(name)) {
    return Status::OK();
  }
  return Status::InvalidArgument(
      "expected a path, not a URL",
      "LevelDB's API cannot reach a cluster; name a local directory, or use Firn's own API");
}

// Rejects a custom Env: Firn would bypass any encryption, accounting or redirection that it does.
Status CheckEnv(const std::string& place, const Env* env) {
  if (env == nullptr || env == Env::Default() || IsInMemory(env)) {
    return Status::OK();
  }
  return Status::NotSupported(place,
                              "Firn does not support a custom Env "
                              "(Options::env): open the database with Env::Default()");
}

Status CheckLocation(const std::string& place, const Env* env) {
  const Status local = RefuseCluster(place, env);
  return local.ok() ? CheckEnv(place, env) : local;
}

Status Check(const std::string& place, const Options& options) {
  const Status location = CheckLocation(place, options.env);
  return location.ok() ? CheckComparator(place, options.comparator) : location;
}

firn::Options OptionsOf(const Options& options) {
  firn::Options result;
  result.create_if_missing = options.create_if_missing;
  result.error_if_exists = options.error_if_exists;
  result.in_memory = IsInMemory(options.env);
  result.memtable_bytes = std::clamp<std::size_t>(options.write_buffer_size, 64 << 10, 1 << 30);
  // By default, LevelDB has two memtables and an 8 MiB cache.
  result.memory_budget_bytes =
      std::max<std::size_t>(std::size_t{32} << 20, 4 * result.memtable_bytes);
  result.block_bytes = std::clamp<std::size_t>(options.block_size, 1 << 10, 1 << 20);
  result.bloom_bits_per_key = 10;
  result.compression =
      options.compression == kNoCompression ? firn::Compression::kNone : firn::Compression::kDense;
  return result;
}

firn::DirectoryFormat FormatAt(const std::string& name) {
  const std::shared_ptr<firn::FileSystem> files = firn::PosixFileSystem();
  return firn::FormatOf(*files, name, files->List(name).value_or(std::vector<std::string>()));
}

// Rejects the files of other engines, so that the program neither replaces nor deletes them.
Status CheckFormat(const std::string& name, firn::DirectoryFormat format) {
  switch (format) {
    case firn::DirectoryFormat::kLevelDB:
      return Status::InvalidArgument(
          name,
          "contains a LevelDB database: run 'firn import leveldb " + name + "' to migrate it");
    case firn::DirectoryFormat::kRocksDB:
      return Status::InvalidArgument(name, "contains a RocksDB database, which Firn cannot open");
    default: return Status::OK();
  }
}

// Opens with the guard against LevelDB itself. If that cannot be created, the next open retries.
firn::Result<firn::Database> OpenGuarded(const std::string& name, const firn::Options& options,
                                         firn::DirectoryFormat format) {
  const bool is_new = format == firn::DirectoryFormat::kNone;
  if (!options.in_memory && !name.empty() &&
      (is_new ? options.create_if_missing : !options.error_if_exists) &&
      firn::CheckDatabaseLocation(name, is_new).has_value()) {
    const std::shared_ptr<firn::FileSystem> files = firn::PosixFileSystem();
    static_cast<void>(files->CreateDirectory(name));
    static_cast<void>(files->CreateDirectory(firn::JoinPath(name, firn::kGuardDirectoryName)));
  }
  return firn::Database::Open(name, options);
}

}  // namespace

// Default implementations for subclasses, as in LevelDB.
Status DB::Put(const WriteOptions& options, const Slice& key, const Slice& value) {
  WriteBatch batch;
  batch.Put(key, value);
  return Write(options, &batch);
}
Status DB::Delete(const WriteOptions& options, const Slice& key) {
  WriteBatch batch;
  batch.Delete(key);
  return Write(options, &batch);
}

Status DB::Open(const Options& options, const std::string& name, DB** database) {
  *database = nullptr;
  if (const Status usable = Check(name, options); !usable.ok()) {
    return usable;
  }
  const auto format = IsInMemory(options.env) ? firn::DirectoryFormat::kNone : FormatAt(name);
  if (const Status own = CheckFormat(name, format); !own.ok()) {
    return own;
  }
  firn::Result<firn::Database> opened = OpenGuarded(name, OptionsOf(options), format);
  if (opened) {
    *database = std::make_unique<FirnDatabase>(*std::move(opened)).release();
    return Status::OK();
  }
  const std::string text = opened.error().Describe();
  switch (opened.error().code) {  // Programs match on these messages.
    case firn::ErrorCode::kNotFound:
      return Status::InvalidArgument(name, "does not exist (create_if_missing is false): " + text);
    case firn::ErrorCode::kAlreadyExists:
      return Status::InvalidArgument(name, "exists (error_if_exists is true): " + text);
    case firn::ErrorCode::kBusy: return Status::IOError("lock " + name + "/LOCK", text);
    default: return StatusOf(opened.error(), name);
  }
}

// As in LevelDB, destroying a missing database succeeds.
Status DestroyDB(const std::string& name, const Options& options) {
  // An in-memory database is already gone, and real files of the same name must not be deleted.
  if (const Status usable = CheckLocation(name, options.env);
      !usable.ok() || IsInMemory(options.env)) {
    return usable;
  }
  if (const Status own = CheckFormat(name, FormatAt(name)); !own.ok()) {
    return own;
  }
  const firn::Result<void> destroyed = firn::Database::Destroy(name);
  if (destroyed) {
    return Status::OK();
  }
  if (destroyed.error().code == firn::ErrorCode::kNotFound) {
    const auto left = firn::ListDirectory(*firn::PosixFileSystem(), name);
    return !left || (left->tables.empty() && left->segments.empty())
               ? Status::OK()
               : Status::Corruption(name, "has tables or logs but no SUPER; nothing was deleted");
  }
  return destroyed.error().code == firn::ErrorCode::kBusy
             ? Status::IOError("lock " + name + "/LOCK", destroyed.error().Describe())
             : StatusOf(destroyed.error(), name);
}

// Only opens the database: Firn either recovers it or returns an error that says what to do.
Status RepairDB(const std::string& name, const Options& options) {
  if (const Status usable = Check(name, options); !usable.ok()) {
    return usable;
  }
  // A program whose repair fails moves the directory aside and starts empty. So leave the files of
  // another engine as they are, and let the next Open say what to do.
  const auto format = IsInMemory(options.env) ? firn::DirectoryFormat::kNone : FormatAt(name);
  if (!CheckFormat(name, format).ok()) {
    return Status::OK();
  }
  firn::Options existing = OptionsOf(options);
  existing.create_if_missing = true;  // As LevelDB does.
  existing.error_if_exists = false;
  const firn::Result<firn::Database> opened = OpenGuarded(name, existing, format);
  if (!opened && opened.error().code == firn::ErrorCode::kNotFound) {
    return Status::NotFound(name, "No such file or directory");  // Programs match on this message.
  }
  return opened ? Status::OK() : StatusOf(opened.error(), name);
}

}  // namespace leveldb

// SPDX-License-Identifier: Apache-2.0
#include "engines.h"

#ifdef FIRN_BENCH_ROCKSDB
#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>
#include <rocksdb/write_buffer_manager.h>
#endif
#ifdef FIRN_BENCH_LEVELDB
#include <leveldb/cache.h>
#include <leveldb/db.h>
#include <leveldb/filter_policy.h>
#endif
#ifdef FIRN_BENCH_LMDB
#include <lmdb.h>
#endif
#include <lz4.h>
#include <zstd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <thread>

#include "firn/database.h"
#include "stats.h"

namespace firn::bench {
namespace {

// Exits instead of throwing, because it is called on load threads.
[[noreturn]] void Die(const std::string& message) {
  std::fprintf(stderr, "firn bench: %s\n", message.c_str());
  std::_Exit(1);
}

template <typename Value>
void Check(const Result<Value>& result) {
  if (!result) {
    Die(result.error().Describe());
  }
}

// Checks a RocksDB or LevelDB status.
void Check(const auto& status) {
  if (!status.ok()) {
    Die(status.ToString());
  }
}

const char* CodecName(Compression codec) {
  return codec == Compression::kNone ? "none" : codec == Compression::kLz4 ? "lz4" : "zstd";
}

// The names sort in the order of their numbers.
std::string KeyspaceName(unsigned number) { return "keyspace" + std::to_string(1000 + number); }

std::string_view View(const auto& slice) { return {slice.data(), slice.size()}; }

inline std::uint64_t Digest(std::string_view bytes) {
  std::uint64_t sum = 0;
  std::size_t i = 0;
  for (; i + 8 <= bytes.size(); i += 8) {
    std::uint64_t word;
    std::memcpy(&word, bytes.data() + i, 8);
    sum += word;
  }
  for (; i < bytes.size(); ++i) {
    sum += static_cast<unsigned char>(bytes[i]);
  }
  return sum;
}

// Adapts any engine's iterator. Reading many entries costs a single virtual call.
template <typename Pointer>
class CursorOver final : public Cursor {
 public:
  explicit CursorOver(auto&&... arguments) : it_(std::forward<decltype(arguments)>(arguments)...) {}
  void SeekToFirst() override { it_->SeekToFirst(); }
  void SeekToLast() override { it_->SeekToLast(); }
  void Seek(std::string_view key) override { it_->Seek({key.data(), key.size()}); }
  std::string_view Key() override { return Valid() ? View(it_->key()) : ""; }
  std::uint64_t ReadForward(std::uint64_t entries, std::uint64_t& digest) override {
    return Read(entries, digest, [this] { it_->Next(); });
  }
  std::uint64_t ReadBack(std::uint64_t entries, std::uint64_t& digest) override {
    return Read(entries, digest, [this] { it_->Prev(); });
  }
  void VisitFrom(std::string_view key, std::size_t entries, Visitor& visitor) {
    for (Seek(key); entries > 0 && Valid();) {
      visitor.OnEntry(View(it_->key()), View(it_->value()));
      if (--entries > 0) {
        it_->Next();
      }
    }
  }

 private:
  bool Valid() {
    bool valid = false;
    if constexpr (requires(Pointer it) { it->valid(); }) {
      valid = it_->valid();
    } else {
      valid = it_->Valid();
    }
    if (!valid) [[unlikely]] {
      Check(it_->status());
    }
    return valid;
  }
  std::uint64_t Read(std::uint64_t entries, std::uint64_t& digest, auto step) {
    std::uint64_t count = 0;
    std::uint64_t sum = 0;
    while (count < entries && Valid()) {
      sum += Digest(View(it_->key())) + Digest(View(it_->value()));
      if (++count < entries) {
        step();
      }
    }
    digest += sum;
    return count;
  }

  Pointer it_;  // A pointer, or an optional for iterators that are values.
};

class FirnEngine final : public Engine {
 public:
  explicit FirnEngine(const EngineOptions& options)
      : db_(Database::Open(options.directory, Convert(options))) {
    Check(db_);
    for (unsigned number = 1; number <= options.keyspaces; ++number) {
      Result<Database> keyspace = db_->Keyspace(KeyspaceName(number));
      Check(keyspace);
      keyspaces_.push_back(std::move(*keyspace));
    }
  }
  static std::string Settings(const EngineOptions& options) {
    if (const std::optional<Tuning>& tuning = options.tuning) {
      return "memory_budget_bytes=" + std::to_string(tuning->memory_budget_bytes) +
             ", memtable_bytes=" + std::to_string(tuning->memtable_bytes) +
             ", background_threads=" + std::to_string(tuning->background_threads) +
             ", compact_when_idle=false";
    }
    if (options.default_options) {
      return "default options (memory_budget_bytes=" +
             std::to_string(Options().memory_budget_bytes) +
             "), with durability=process and the family's codec";
    }
    return "memory_budget_bytes=" + std::to_string(Convert(options).memory_budget_bytes) +
           " (cache and three memtables), memtable_bytes=" +
           std::to_string(options.memtable_bytes) +
           ", bloom_bits_per_key=" + std::to_string(options.bloom_bits_per_key) +
           ", durability=process, sync_interval=0, compression=" + CodecName(options.compression);
  }
  void Put(std::string_view key, std::string_view value, bool sync) override {
    const WriteOptions options{.durability = sync ? Durability::kDisk : Durability::kProcess,
                               .applied_index = {}};
    Check(db_->Put(key, value, options));
  }
  void Delete(std::string_view key) override { Check(db_->Delete(key)); }
  bool Get(std::string_view key, std::uint64_t& digest) override {
    const auto found = db_->GetPinned(key);
    Check(found);
    if (*found) {
      digest += Digest((*found)->view());
    }
    return found->has_value();
  }
  std::size_t MultiGet(std::span<const std::string_view> keys, std::uint64_t& digest) override {
    const auto values = db_->MultiGet(keys);
    Check(values);
    std::size_t found = 0;
    for (const auto& value : *values) {
      if (value) {
        digest += Digest(*value);
        ++found;
      }
    }
    return found;
  }
  std::unique_ptr<Cursor> NewCursor() override {
    return std::make_unique<CursorOver<std::optional<Iterator>>>(db_->NewIterator());
  }
  bool IsBusy() override { return db_->GetStatistics().compactions_pending > 0; }
  bool CompactAll() override {
    Check(db_->CompactRange());
    return true;
  }
  void Write(std::span<const BatchPut> batch) override {
    WriteBatch native;
    for (const BatchPut& put : batch) {
      native.For(put.keyspace == 0 ? *db_ : keyspaces_.at(put.keyspace - 1))
          .Put(put.key, put.value);
    }
    Check(db_->Write(native));
  }
  void Flush() override { Check(db_->Flush()); }
  void Visit(std::string_view key, Visitor& visitor) override {
    const auto found = db_->GetPinned(key);
    Check(found);
    if (*found) {
      visitor.OnEntry(key, (*found)->view());
    }
  }
  void VisitFrom(std::string_view key, std::size_t entries, Visitor& visitor) override {
    CursorOver<std::optional<Iterator>>(db_->NewIterator()).VisitFrom(key, entries, visitor);
  }

 private:
  static Options Convert(const EngineOptions& options) {
    Options firn;
    firn.durability = Durability::kProcess;  // The rivals sync only the writes that ask for it.
    firn.compression = options.compression;
    if (const std::optional<Tuning>& tuning = options.tuning) {
      firn.memory_budget_bytes = tuning->memory_budget_bytes;
      firn.memtable_bytes = tuning->memtable_bytes;
      firn.background_threads = tuning->background_threads;
      firn.compact_when_idle = options.real_records;
    }
    if (options.default_options) {
      firn.sync_interval = options.sync_interval.value_or(firn.sync_interval);
      return firn;
    }
    firn.memory_budget_bytes = options.cache_bytes + 3 * options.memtable_bytes;
    firn.memtable_bytes = options.memtable_bytes;
    firn.bloom_bits_per_key = options.bloom_bits_per_key;
    // Match the other engines, which leave unsynced writes to the operating system.
    firn.sync_interval = std::chrono::milliseconds(0);
    return firn;
  }

  Result<Database> db_;
  std::vector<Database> keyspaces_;
};

// The API that RocksDB inherited from LevelDB.
template <typename Db, typename DbReadOptions, typename DbWriteOptions>
class LevelDbApi : public Engine {
 public:
  void Put(std::string_view key, std::string_view value, bool sync) override {
    DbWriteOptions options;
    options.sync = sync;
    Check(db_->Put(options, {key.data(), key.size()}, {value.data(), value.size()}));
  }
  void Delete(std::string_view key) override { Check(db_->Delete({}, {key.data(), key.size()})); }
  std::unique_ptr<Cursor> NewCursor() override {
    using DbIterator = std::remove_pointer_t<decltype(db_->NewIterator(read_))>;
    return std::make_unique<CursorOver<std::unique_ptr<DbIterator>>>(db_->NewIterator(read_));
  }

 protected:
  void Open(auto& native, const EngineOptions& options) {
    native.create_if_missing = true;
    if constexpr (requires(std::unique_ptr<Db> db) { Db::Open(native, "", &db); }) {
      Check(Db::Open(native, options.directory, &db_));  // Recent versions of RocksDB.
    } else {
      Db* db = nullptr;
      Check(Db::Open(native, options.directory, &db));
      db_.reset(db);
    }
  }
  static bool Consume(const auto& status, const auto& value, std::uint64_t& digest) {
    if (status.IsNotFound()) {
      return false;
    }
    Check(status);
    digest += Digest(View(value));
    return true;
  }
  static std::string CommonSettings(const EngineOptions& options) {
    return "block_cache=LRUCache(" + std::to_string(options.cache_bytes) +
           "), write_buffer_size=" + std::to_string(options.memtable_bytes) +
           ", filter_policy=bloom(" + std::to_string(options.bloom_bits_per_key) + "), ";
  }

  const DbReadOptions read_{};
  std::unique_ptr<Db> db_;
};

#ifdef FIRN_BENCH_ROCKSDB
class RocksEngine final
    : public LevelDbApi<rocksdb::DB, rocksdb::ReadOptions, rocksdb::WriteOptions> {
 public:
  explicit RocksEngine(const EngineOptions& options)
      : rewrites_last_level_(options.rewrites_last_level) {
    rocksdb::Options rocks = options.real_records      ? ForRecords(options)
                             : options.default_options ? Tuned(options)
                                                       : Equal(options);
    Open(rocks, options);
    families_.push_back(db_->DefaultColumnFamily());
    for (unsigned number = 1; number <= options.keyspaces; ++number) {
      Check(db_->CreateColumnFamily(rocks, KeyspaceName(number), &families_.emplace_back()));
    }
  }
  ~RocksEngine() override {
    for (rocksdb::ColumnFamilyHandle* family : std::span(families_).subspan(1)) {
      Check(db_->DestroyColumnFamilyHandle(family));
    }
  }
  static std::string Settings(const EngineOptions& options) {
    if (options.blob_files) {
      return "as rocksdb, with enable_blob_files, enable_blob_garbage_collection, "
             "min_blob_size=4096, the block cache as blob_cache, and the family's codec for blobs "
             "(Zstd level 1 if this version has blob_compression_opts, else 3)";
    }
    if (options.default_options) {
      const std::string memory =
          options.tuning
              ? std::to_string(options.tuning->cache_bytes) +
                    "), write_buffer_size=" + std::to_string(options.tuning->memtable_bytes)
              : std::to_string(Options().memory_budget_bytes) + ") with memtables charged to it";
      return "block_cache=LRUCache(" + memory +
             ", max_write_buffer_number=4, IncreaseParallelism(16), "
             "max_subcompactions=8, level_compaction_dynamic_level_bytes, filter_policy=bloom(10), "
             "the family's codec (Zstd level 1, like Firn), reads by PinnableSlice";
    }
    return CommonSettings(options) + "format_version=5, max_background_jobs=2, compression=" +
           CodecName(options.compression) + ", reads by PinnableSlice";
  }
  bool Get(std::string_view key, std::uint64_t& digest) override {
    rocksdb::PinnableSlice value;
    return Consume(db_->Get(read_, db_->DefaultColumnFamily(), key, &value), value, digest);
  }
  std::size_t MultiGet(std::span<const std::string_view> keys, std::uint64_t& digest) override {
    const std::vector<rocksdb::Slice> slices(keys.begin(), keys.end());
    std::vector<rocksdb::PinnableSlice> values(keys.size());
    std::vector<rocksdb::Status> statuses(keys.size());
    db_->MultiGet(read_, db_->DefaultColumnFamily(), keys.size(), slices.data(), values.data(),
                  statuses.data());
    std::size_t found = 0;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      found += Consume(statuses[i], values[i], digest) ? 1 : 0;
    }
    return found;
  }
  bool IsBusy() override {
    auto any = [this](const char* property) {
      std::uint64_t value = 0;
      db_->GetAggregatedIntProperty(property, &value);
      return value > 0;
    };
    return any("rocksdb.num-running-compactions") || any("rocksdb.compaction-pending") ||
           any("rocksdb.num-running-flushes") || any("rocksdb.mem-table-flush-pending");
  }
  bool CompactAll() override {
    rocksdb::CompactRangeOptions options;
    if (rewrites_last_level_) {
      options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
    }
    for (rocksdb::ColumnFamilyHandle* family : families_) {
      Check(db_->CompactRange(options, family, nullptr, nullptr));
    }
    return true;
  }
  void Write(std::span<const BatchPut> batch) override {
    rocksdb::WriteBatch native;
    for (const BatchPut& put : batch) {
      Check(native.Put(families_.at(put.keyspace), put.key, put.value));
    }
    Check(db_->Write({}, &native));
  }
  void Flush() override { Check(db_->Flush({}, families_)); }
  void Visit(std::string_view key, Visitor& visitor) override {
    rocksdb::PinnableSlice value;
    if (const auto status = db_->Get(read_, families_[0], key, &value); !status.IsNotFound()) {
      Check(status);
      visitor.OnEntry(key, View(value));
    }
  }
  void VisitFrom(std::string_view key, std::size_t entries, Visitor& visitor) override {
    CursorOver<std::unique_ptr<rocksdb::Iterator>>(db_->NewIterator(read_))
        .VisitFrom(key, entries, visitor);
  }

 private:
  static rocksdb::CompressionType Convert(Compression codec) {
    return codec == Compression::kNone  ? rocksdb::kNoCompression
           : codec == Compression::kLz4 ? rocksdb::kLZ4Compression
                                        : rocksdb::kZSTD;
  }
  static rocksdb::Options Equal(const EngineOptions& options) {
    rocksdb::BlockBasedTableOptions table;
    table.block_cache = rocksdb::NewLRUCache(options.cache_bytes);
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(options.bloom_bits_per_key));
    table.format_version = 5;
    rocksdb::Options rocks;
    rocks.write_buffer_size = options.memtable_bytes;
    rocks.max_background_jobs = 2;
    rocks.compression = Convert(options.compression);
    rocks.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    return rocks;
  }
  static rocksdb::Options Tuned(const EngineOptions& options) {
    rocksdb::BlockBasedTableOptions table;
    table.block_cache = rocksdb::NewLRUCache(options.tuning ? options.tuning->cache_bytes
                                                            : Options().memory_budget_bytes);
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
    rocksdb::Options rocks;
    rocks.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    if (options.tuning) {
      rocks.write_buffer_size = options.tuning->memtable_bytes;
    } else {  // As in Firn, the cache gets whatever the memtables do not use.
      rocks.write_buffer_manager =
          std::make_shared<rocksdb::WriteBufferManager>(0, table.block_cache);
    }
    rocks.max_write_buffer_number = 4;
    rocks.IncreaseParallelism(16);
    rocks.max_subcompactions = 8;
    rocks.level_compaction_dynamic_level_bytes = true;
    rocks.compression = Convert(options.compression);
    if (options.compression == Compression::kZstd) {
      rocks.compression_opts.level = 1;
    }
    if (options.blob_files) {
      EnableBlobFiles(rocks);
      rocks.blob_cache = table.block_cache;
    }
    return rocks;
  }
  static rocksdb::Options ForRecords(const EngineOptions& options) {
    rocksdb::BlockBasedTableOptions table;
#if ROCKSDB_MAJOR >= 9  // Earlier versions need to know the size of an entry.
    table.block_cache =
        rocksdb::HyperClockCacheOptions(options.tuning->cache_bytes, 0).MakeSharedCache();
#else
    table.block_cache = rocksdb::NewLRUCache(options.tuning->cache_bytes);
#endif
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
    rocksdb::Options rocks;
    rocks.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    rocks.IncreaseParallelism(static_cast<int>(std::max(2U, std::thread::hardware_concurrency())));
    rocks.max_write_buffer_number = 3;
    rocks.write_buffer_size = options.tuning->memtable_bytes;
    rocks.info_log_level = rocksdb::ERROR_LEVEL;
    rocks.compression = Convert(options.compression);
    if (options.blob_files) {
      EnableBlobFiles(rocks);
      rocks.blob_cache = table.block_cache;
    }
    if (options.compression == Compression::kZstd) {  // Blob files have no dictionaries.
      rocks.compression_opts.max_dict_bytes = 64 << 10;
      rocks.compression_opts.zstd_max_train_bytes = 100 * rocks.compression_opts.max_dict_bytes;
    }
    return rocks;
  }
  static void EnableBlobFiles(auto& rocks) {
    rocks.enable_blob_files = rocks.enable_blob_garbage_collection = true;
    rocks.min_blob_size = 4096;
    rocks.blob_compression_type = rocks.compression;
    if constexpr (requires { rocks.blob_compression_opts; }) {  // Recent versions of RocksDB.
      rocks.blob_compression_opts = rocks.compression_opts;
    }
  }

  const bool rewrites_last_level_;
  std::vector<rocksdb::ColumnFamilyHandle*> families_;  // By keyspace number.
};
#endif

#ifdef FIRN_BENCH_LEVELDB
class LevelEngine final
    : public LevelDbApi<leveldb::DB, leveldb::ReadOptions, leveldb::WriteOptions> {
 public:
  explicit LevelEngine(const EngineOptions& options)
      : cache_(leveldb::NewLRUCache(options.cache_bytes)),
        filter_(leveldb::NewBloomFilterPolicy(static_cast<int>(options.bloom_bits_per_key))) {
    leveldb::Options level;
    level.block_cache = cache_.get();
    level.filter_policy = filter_.get();
    level.max_open_files = 10000;
    level.write_buffer_size = options.memtable_bytes;
    level.compression = options.compression == Compression::kNone ? leveldb::kNoCompression
                                                                  : leveldb::kSnappyCompression;
    Open(level, options);
  }
  ~LevelEngine() override { db_.reset(); }  // The database uses the cache and the filter.
  static std::string Settings(const EngineOptions& options) {
    return CommonSettings(options) + "max_open_files=10000, compression=" +
           (options.compression == Compression::kNone ? "none" : "snappy");
  }
  bool Get(std::string_view key, std::uint64_t& digest) override {
    thread_local std::string value;  // LevelDB always copies, so reuse the buffer.
    return Consume(db_->Get(read_, {key.data(), key.size()}, &value), value, digest);
  }
  bool CompactAll() override {
    db_->CompactRange(nullptr, nullptr);
    return true;
  }

 private:
  std::unique_ptr<leveldb::Cache> cache_;
  std::unique_ptr<const leveldb::FilterPolicy> filter_;
};
#endif

#ifdef FIRN_BENCH_LMDB
// Returns false for MDB_NOTFOUND.
bool CheckMdb(int code) {
  if (code != MDB_SUCCESS && code != MDB_NOTFOUND) {
    Die(mdb_strerror(code));
  }
  return code == MDB_SUCCESS;
}
MDB_val ToMdb(std::string_view bytes) { return {bytes.size(), const_cast<char*>(bytes.data())}; }
std::string_view FromMdb(MDB_val val) { return {static_cast<char*>(val.mv_data), val.mv_size}; }

class LmdbIterator {
 public:
  // Takes ownership of `txn`.
  LmdbIterator(MDB_txn* txn, MDB_dbi tree) : txn_(txn) {
    CheckMdb(mdb_cursor_open(txn, tree, &cursor_));
  }
  LmdbIterator(const LmdbIterator&) = delete;
  ~LmdbIterator() {
    mdb_cursor_close(cursor_);
    mdb_txn_abort(txn_);
  }
  // Ends the snapshot. Renewing it is faster than a new transaction.
  void Reset() { mdb_txn_reset(txn_); }
  MDB_txn* RenewTransaction() {
    CheckMdb(mdb_txn_renew(txn_));
    return txn_;
  }
  void Renew() { CheckMdb(mdb_cursor_renew(RenewTransaction(), cursor_)); }
  void SeekToFirst() { Move(MDB_FIRST); }
  void SeekToLast() { Move(MDB_LAST); }
  void Seek(std::string_view key) {
    key_ = ToMdb(key);
    Move(MDB_SET_RANGE);
  }
  void Next() { Move(MDB_NEXT); }
  void Prev() { Move(MDB_PREV); }
  bool valid() const { return valid_; }
  Result<void> status() const { return {}; }  // Move has already exited on errors.
  std::string_view key() const { return FromMdb(key_); }
  std::string_view value() const { return FromMdb(value_); }

 private:
  void Move(MDB_cursor_op op) { valid_ = CheckMdb(mdb_cursor_get(cursor_, &key_, &value_, op)); }

  MDB_txn* const txn_;
  MDB_cursor* cursor_ = nullptr;
  MDB_val key_{};
  MDB_val value_{};
  bool valid_ = false;
};

class LmdbEngine final : public Engine {
 public:
  explicit LmdbEngine(const EngineOptions& options) {
    std::filesystem::create_directories(options.directory);
    CheckMdb(mdb_env_create(&env_));
    CheckMdb(mdb_env_set_mapsize(env_, std::size_t{64} << 30));  // Address space, not disk space.
    CheckMdb(mdb_env_set_maxreaders(env_, 256));
    const unsigned flags = options.real_records ? MDB_WRITEMAP : MDB_NOTLS | MDB_NORDAHEAD;
    CheckMdb(mdb_env_open(env_, options.directory.c_str(), MDB_NOSYNC | flags, 0644));
    Commit([&](MDB_txn* txn) { return mdb_dbi_open(txn, nullptr, 0, &tree_); });
  }
  LmdbEngine(const LmdbEngine&) = delete;
  ~LmdbEngine() override { mdb_env_close(env_); }
  static std::string Settings(const EngineOptions&) {
    return "MDB_NOSYNC (mdb_env_sync for synced writes), MDB_NOTLS, MDB_NORDAHEAD, one transaction "
           "per write, OS page cache";
  }
  void Put(std::string_view key, std::string_view value, bool sync) override {
    MDB_val mdb_key = ToMdb(key);
    MDB_val mdb_value = ToMdb(value);
    Commit([&](MDB_txn* txn) { return mdb_put(txn, tree_, &mdb_key, &mdb_value, 0); });
    if (sync) {
      Flush();
    }
  }
  void Delete(std::string_view key) override {
    MDB_val mdb_key = ToMdb(key);
    Commit([&](MDB_txn* txn) { return mdb_del(txn, tree_, &mdb_key, nullptr); });
  }
  bool Get(std::string_view key, std::uint64_t& digest) override {
    return MultiGet({&key, 1}, digest) == 1;
  }
  std::size_t MultiGet(std::span<const std::string_view> keys, std::uint64_t& digest) override {
    MDB_txn* const txn = Begin(MDB_RDONLY);
    std::size_t found = 0;
    for (const std::string_view key : keys) {
      MDB_val mdb_key = ToMdb(key);
      if (MDB_val value{}; CheckMdb(mdb_get(txn, tree_, &mdb_key, &value))) {
        digest += Digest(FromMdb(value));
        ++found;
      }
    }
    mdb_txn_abort(txn);
    return found;
  }
  std::unique_ptr<Cursor> NewCursor() override {
    return std::make_unique<CursorOver<std::optional<LmdbIterator>>>(std::in_place,
                                                                     Begin(MDB_RDONLY), tree_);
  }
  bool CompactAll() override { return false; }
  void Flush() override { CheckMdb(mdb_env_sync(env_, 1)); }
  void Visit(std::string_view key, Visitor& visitor) override {
    LmdbIterator& reader = ReaderOfThread();
    MDB_val mdb_key = ToMdb(key);
    if (MDB_val value{}; CheckMdb(mdb_get(reader.RenewTransaction(), tree_, &mdb_key, &value))) {
      visitor.OnEntry(key, FromMdb(value));
    }
    reader.Reset();
  }
  void VisitFrom(std::string_view key, std::size_t entries, Visitor& visitor) override {
    LmdbIterator& reader = ReaderOfThread();
    reader.Renew();
    CursorOver<LmdbIterator*>(&reader).VisitFrom(key, entries, visitor);
    reader.Reset();
  }

 private:
  LmdbIterator& ReaderOfThread() {
    thread_local std::optional<LmdbIterator> reader;
    if (!reader) {
      reader.emplace(Begin(MDB_RDONLY), tree_).Reset();
    }
    return *reader;
  }
  MDB_txn* Begin(unsigned flags) {
    MDB_txn* txn = nullptr;
    CheckMdb(mdb_txn_begin(env_, nullptr, flags, &txn));
    return txn;
  }
  void Commit(auto change) {
    if (MDB_txn* const txn = Begin(0); CheckMdb(change(txn))) {
      CheckMdb(mdb_txn_commit(txn));
    } else {
      mdb_txn_abort(txn);
    }
  }

  MDB_env* env_ = nullptr;
  MDB_dbi tree_ = 0;
};
#endif

template <typename Adapter>
EngineKind KindOf(const char* name, const std::string& version, bool has_default_options = false,
                  bool has_blob_files = false) {
  const auto open = [](const EngineOptions& options) -> std::unique_ptr<Engine> {
    return std::make_unique<Adapter>(options);
  };
  return {name, version, open, Adapter::Settings, has_default_options, has_blob_files};
}

std::string Dotted(auto... numbers) { return Join({std::to_string(numbers)...}, "."); }

}  // namespace

void Engine::Write(std::span<const BatchPut>) { Die("this engine's adapter has no batches"); }
void Engine::Flush() { Die("this engine's adapter has no flush"); }
void Engine::Visit(std::string_view, Visitor&) { Die("this engine's adapter has no visits"); }
void Engine::VisitFrom(std::string_view key, std::size_t, Visitor& visitor) {
  Engine::Visit(key, visitor);
}

std::string CodecVersions() {
  return Join({"LZ4", LZ4_versionString(), "and Zstd", ZSTD_versionString()}, " ");
}

const std::vector<EngineKind>& EngineKinds() {
  static const std::vector<EngineKind> kinds = {
      KindOf<FirnEngine>("firn", FIRN_VERSION, /*has_default_options=*/true),
#ifdef FIRN_BENCH_ROCKSDB
      KindOf<RocksEngine>("rocksdb", rocksdb::GetRocksVersionAsString(),
                          /*has_default_options=*/true, /*has_blob_files=*/true),
#endif
#ifdef FIRN_BENCH_LEVELDB
      KindOf<LevelEngine>("leveldb", Dotted(leveldb::kMajorVersion, leveldb::kMinorVersion)),
#endif
#ifdef FIRN_BENCH_LMDB
      KindOf<LmdbEngine>("lmdb", Dotted(MDB_VERSION_MAJOR, MDB_VERSION_MINOR, MDB_VERSION_PATCH)),
#endif
  };
  return kinds;
}

const EngineKind* FindEngineKind(std::string_view name) {
  static const EngineKind previous =
      KindOf<FirnEngine>(kPrevious, FIRN_VERSION, /*has_default_options=*/true);
  const auto found = std::ranges::find(EngineKinds(), name, &EngineKind::name);
  return found != EngineKinds().end() ? &*found : name == kPrevious ? &previous : nullptr;
}

}  // namespace firn::bench

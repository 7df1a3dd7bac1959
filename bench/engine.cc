// SPDX-License-Identifier: Apache-2.0
#include "engine.h"

#include <cstdio>
#include <cstdlib>

#include "firn/database.h"

namespace firn::bench {

// --- Engine registry.

const std::vector<EngineKind>& EngineKinds() {
  static const std::vector<EngineKind> kinds = {
      FirnKind(),
#ifdef FIRN_BENCH_ROCKSDB
      RocksDbKind(),
#endif
#ifdef FIRN_BENCH_LEVELDB
      LevelDbKind(),
#endif
#ifdef FIRN_BENCH_LMDB
      LmdbKind(),
#endif
  };
  return kinds;
}

std::vector<std::string> MissingEngines() {
  std::vector<std::string> missing;
#ifndef FIRN_BENCH_ROCKSDB
  missing.emplace_back("rocksdb (install librocksdb-dev)");
#endif
#ifndef FIRN_BENCH_LEVELDB
  missing.emplace_back("leveldb (install libleveldb-dev)");
#endif
#ifndef FIRN_BENCH_LMDB
  missing.emplace_back("lmdb (install liblmdb-dev)");
#endif
  return missing;
}

void Die(const std::string& message) {
  std::fprintf(stderr, "firn bench: %s\n", message.c_str());
  std::exit(1);
}

// --- Firn engine.

namespace {

template <typename Value>
void Check(const Result<Value>& result) {
  if (!result) {
    Die("firn: " + result.error().Describe());
  }
}

class FirnIterator {
 public:
  explicit FirnIterator(Iterator iterator) : iterator_(std::move(iterator)) {}
  void SeekToFirst() { iterator_.SeekToFirst(); }
  void SeekToLast() { iterator_.SeekToLast(); }
  void Seek(std::string_view key) { iterator_.Seek(key); }
  void Next() { iterator_.Next(); }
  void Prev() { iterator_.Prev(); }
  bool Valid() {
    const bool valid = iterator_.valid();
    if (!valid) [[unlikely]] {
      Check(iterator_.status());
    }
    return valid;
  }
  std::string_view Key() { return iterator_.key(); }
  std::string_view Value() { return iterator_.value(); }

 private:
  Iterator iterator_;
};

class FirnEngine final : public Engine {
 public:
  explicit FirnEngine(Database database) : database_(std::move(database)) {}

  void Put(std::string_view key, std::string_view value, bool sync) override {
    const WriteOptions options{.durability = sync ? Durability::kDisk : Durability::kProcess,
                               .applied_index = {}};
    Check(database_.Put(key, value, options));
  }
  void Delete(std::string_view key) override { Check(database_.Delete(key)); }
  bool Get(std::string_view key, std::uint64_t& digest) override {
    const auto found = database_.GetPinned(key);
    Check(found);
    if (*found) {
      digest += Digest((*found)->view());
    }
    return found->has_value();
  }
  std::size_t MultiGet(std::span<const std::string_view> keys, std::uint64_t& digest) override {
    const auto values = database_.MultiGet(keys);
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
    return std::make_unique<CursorOver<FirnIterator>>(FirnIterator(database_.NewIterator()));
  }
  bool IsBusy() override { return database_.GetStatistics().compactions_pending > 0; }
  bool CompactAll() override {
    Check(database_.CompactRange());
    return true;
  }

 private:
  Database database_;
};

Options OptionsOf(const EngineOptions& options) {
  Options firn;
  firn.memory_budget_bytes = options.cache_bytes + 3 * options.memtable_bytes;
  firn.memtable_bytes = options.memtable_bytes;
  firn.bloom_bits_per_key = options.bloom_bits_per_key;
  // Match the other engines, which leave unsynced writes to the operating system.
  firn.sync_interval = std::chrono::milliseconds(0);
  firn.compression = options.compress ? Compression::kLz4 : Compression::kNone;
  return firn;
}

std::unique_ptr<Engine> Open(const EngineOptions& options) {
  auto database = Database::Open(options.directory, OptionsOf(options));
  Check(database);
  return std::make_unique<FirnEngine>(*std::move(database));
}

std::vector<std::string> Settings(const EngineOptions& options) {
  const Options firn = OptionsOf(options);
  return {"memory_budget_bytes=" + std::to_string(firn.memory_budget_bytes) +
              " (cache and three memtables)",
          "memtable_bytes=" + std::to_string(firn.memtable_bytes),
          "bloom_bits_per_key=" + std::to_string(firn.bloom_bits_per_key), "sync_interval=0",
          options.compress ? "compression=lz4" : "compression=none"};
}

}  // namespace

EngineKind FirnKind() {
  return {.name = "firn", .version = FIRN_VERSION, .open = Open, .settings = Settings};
}

}  // namespace firn::bench

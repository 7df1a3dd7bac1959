// SPDX-License-Identifier: Apache-2.0
//
// The functions of LevelDB that make, open and delete a database. Everything else of it, such as
// its batches and its interface for C, is LevelDB's own and comes to these.
#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>

#include "bindings/leveldb/database.h"
#include "leveldb/comparator.h"
#include "leveldb/env.h"
#include "leveldb/helpers/memenv.h"
#include "leveldb/options.h"
#include "leveldb/write_batch.h"

namespace leveldb {
namespace {

namespace fs = std::filesystem;

// Names of comparators, with commas between them, that the user knows to order keys by their bytes.
constexpr const char* kBytewiseComparators = "FIRN_LEVELDB_BYTEWISE_COMPARATORS";

bool IsVouchedFor(std::string_view name) {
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

// No sample of keys tells the order of a program's own comparator: it may depend on a part of keys
// that have a certain length. LevelDB too knows comparators by their names.
Status CheckComparator(const std::string& place, const Comparator* comparator) {
  if (comparator == nullptr || comparator == BytewiseComparator() ||
      std::strcmp(comparator->Name(), BytewiseComparator()->Name()) == 0 ||
      IsVouchedFor(comparator->Name())) {
    return Status::OK();
  }
  const std::string name = comparator->Name();
  return Status::NotSupported(
      place, "Firn orders keys by their bytes, not by the comparator " + name +
                 ": make keys whose bytes sort, as firn/tuple_key.h does. If " + name +
                 " does order all keys by their bytes, set " + kBytewiseComparators + "=" + name);
}

// The class of an object, as its pointer to virtual functions tells: LevelDB is mostly built
// without type information, so that typeid would crash.
const void* ClassOf(const Env& env) {
  const void* table = nullptr;
  std::memcpy(static_cast<void*>(&table), static_cast<const void*>(&env), sizeof table);
  return table;
}

// LevelDB's own Env in memory (helpers/memenv.h), which programs use in their tests.
bool IsInMemory(const Env* env) {
  static const void* const in_memory =
      ClassOf(*std::unique_ptr<const Env>(NewMemEnv(Env::Default())));
  return env != nullptr && env != Env::Default() && ClassOf(*env) == in_memory;
}

// Firn's files go past a program's Env, which may encrypt them, count them or keep them elsewhere.
Status CheckEnv(const std::string& place, const Env* env) {
  if (env == nullptr || env == Env::Default() || IsInMemory(env)) {
    return Status::OK();
  }
  return Status::NotSupported(place,
                              "Firn writes its files itself and cannot use the program's own Env "
                              "(Options::env): open the database with Env::Default()");
}

Status Check(const std::string& place, const Options& options) {
  const Status env = CheckEnv(place, options.env);
  return env.ok() ? CheckComparator(place, options.comparator) : env;
}

firn::Options OptionsOf(const Options& options) {
  firn::Options result;
  result.create_if_missing = options.create_if_missing;
  result.error_if_exists = options.error_if_exists;
  result.in_memory = IsInMemory(options.env);
  result.memtable_bytes = std::clamp<std::size_t>(options.write_buffer_size, 64 << 10, 1 << 30);
  // LevelDB has two memtables and a cache of 8 MiB unless a program says more.
  result.memory_budget_bytes =
      std::max<std::size_t>(std::size_t{32} << 20, 4 * result.memtable_bytes);
  result.block_bytes = std::clamp<std::size_t>(options.block_size, 1 << 10, 1 << 20);
  result.bloom_bits_per_key = 10;
  result.compression =
      options.compression == kNoCompression ? firn::Compression::kNone : firn::Compression::kLz4;
  return result;
}

bool HoldsLevelDB(const std::string& name) {
  std::error_code ignored;
  return fs::exists(name + "/CURRENT", ignored) && !fs::exists(name + "/SUPER", ignored);
}

}  // namespace

// What is here for classes that do not override them, as in LevelDB.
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
  if (!IsInMemory(options.env) && HoldsLevelDB(name)) {
    return Status::InvalidArgument(
        name, "holds a database of LevelDB: 'firn import leveldb " + name + "' makes it Firn's");
  }
  firn::Result<firn::Database> opened = firn::Database::Open(name, OptionsOf(options));
  if (opened) {
    *database = std::make_unique<FirnDatabase>(*std::move(opened)).release();
    return Status::OK();
  }
  const std::string text = opened.error().Describe();
  switch (opened.error().code) {  // Programs look for these words.
    case firn::ErrorCode::kNotFound:
      return Status::InvalidArgument(name, "does not exist (create_if_missing is false): " + text);
    case firn::ErrorCode::kAlreadyExists:
      return Status::InvalidArgument(name, "exists (error_if_exists is true): " + text);
    case firn::ErrorCode::kBusy: return Status::IOError("lock " + name + "/LOCK", text);
    default: return StatusOf(opened.error(), name);
  }
}

// Nothing to delete is no error, as in LevelDB.
Status DestroyDB(const std::string& name, const Options& options) {
  // What is in memory has ended with its database, and files of the same name are not meant.
  if (const Status usable = CheckEnv(name, options.env); !usable.ok() || IsInMemory(options.env)) {
    return usable;
  }
  const firn::Result<void> destroyed = firn::Database::Destroy(name);
  if (destroyed || destroyed.error().code == firn::ErrorCode::kNotFound) {
    return Status::OK();
  }
  return destroyed.error().code == firn::ErrorCode::kBusy
             ? Status::IOError("lock " + name + "/LOCK", destroyed.error().Describe())
             : StatusOf(destroyed.error(), name);
}

// What LevelDB repairs Firn opens as it is, or says what to do.
Status RepairDB(const std::string& name, const Options& options) {
  if (const Status usable = Check(name, options); !usable.ok()) {
    return usable;
  }
  firn::Options existing = OptionsOf(options);
  existing.create_if_missing = true;  // As LevelDB does.
  existing.error_if_exists = false;
  const firn::Result<firn::Database> opened = firn::Database::Open(name, existing);
  if (!opened && opened.error().code == firn::ErrorCode::kNotFound) {
    return Status::NotFound(name, "No such file or directory");  // Programs look for these words.
  }
  return opened ? Status::OK() : StatusOf(opened.error(), name);
}

}  // namespace leveldb

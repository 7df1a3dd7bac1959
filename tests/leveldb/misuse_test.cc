// SPDX-License-Identifier: Apache-2.0
//
// What programs that were built for LevelDB bring along and Firn cannot follow: it refuses, and
// neither crashes nor does something else in silence. Built as LevelDB is, without run-time type
// information, and run with libfirn-leveldb before LevelDB's own library.
#include <dlfcn.h>
#include <gtest/gtest.h>
#include <leveldb/c.h>
#include <leveldb/comparator.h>
#include <leveldb/db.h>
#include <leveldb/env.h>
#include <leveldb/helpers/memenv.h>

#include <atomic>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace {

namespace fs = std::filesystem;

class LevelDBMisuse : public testing::Test {
 protected:
  LevelDBMisuse() { options_.create_if_missing = true; }
  ~LevelDBMisuse() override { fs::remove_all(folder_); }

  std::unique_ptr<leveldb::DB> Open(const std::string& name = "data") {
    leveldb::DB* opened = nullptr;
    status_ = leveldb::DB::Open(options_, folder_ + "/" + name, &opened);
    return std::unique_ptr<leveldb::DB>(opened);
  }

  std::string folder_ = [] {
    std::string name = (fs::temp_directory_path() / "firn-leveldb-XXXXXX").string();
    return std::string(mkdtemp(name.data()));
  }();
  leveldb::Options options_;
  leveldb::Status status_;
};

// Differs from the order of bytes for keys of 16 bytes alone.
class NewestFirst final : public leveldb::Comparator {
 public:
  explicit NewestFirst(const char* name) : name_(name) {}
  int Compare(const leveldb::Slice& a, const leveldb::Slice& b) const override {
    if (a.size() != 16 || b.size() != 16) {
      return a.compare(b);
    }
    const int series = std::memcmp(a.data(), b.data(), 8);
    return series != 0 ? series : std::memcmp(b.data() + 8, a.data() + 8, 8);
  }
  const char* Name() const override { return name_; }
  void FindShortestSeparator(std::string*, const leveldb::Slice&) const override {}
  void FindShortSuccessor(std::string*) const override {}

 private:
  const char* const name_;
};

TEST_F(LevelDBMisuse, AcceptsANullBatch) {
  const auto database = Open();
  ASSERT_NE(database, nullptr);
  EXPECT_TRUE(database->Write({}, nullptr).ok());
}

TEST_F(LevelDBMisuse, WaitsForTheDiskOnlyWithTheFlagSync) {
  const auto database = Open();
  ASSERT_NE(database, nullptr);
  constexpr int kPuts = 1000;
  const auto syncs_of_puts = [&](bool sync) {
    const auto count = [&] {
      std::string text;
      database->GetProperty("leveldb.stats", &text);
      return std::stoi(text.substr(text.find("wal_syncs: ") + std::strlen("wal_syncs: ")));
    };
    leveldb::WriteOptions options;
    options.sync = sync;
    const int before = count();
    for (int i = 0; i < kPuts; ++i) {
      EXPECT_TRUE(database->Put(options, "k", "v").ok());
    }
    return count() - before;
  };
  EXPECT_GE(syncs_of_puts(true), kPuts);
  EXPECT_LT(syncs_of_puts(false), kPuts / 2);  // The background syncs now and then.
}

TEST_F(LevelDBMisuse, RefusesAClusterWithoutQuotingItsUrl) {
  const std::string url = "firn+unix://ann:secret@" + folder_ + "/socket";
  leveldb::DB* opened = nullptr;
  for (const leveldb::Status& status :
       {leveldb::DB::Open(options_, url, &opened), leveldb::DB::Open({}, url, &opened),
        leveldb::DestroyDB(url, options_), leveldb::RepairDB(url, options_)}) {
    const std::string text = status.ToString();
    EXPECT_TRUE(status.IsInvalidArgument()) << text;
    EXPECT_NE(text.find("cannot reach a cluster"), std::string::npos) << text;
    EXPECT_EQ(text.find("secret"), std::string::npos) << text;
  }
}

TEST_F(LevelDBMisuse, RefusesAComparatorByItsName) {
  const NewestFirst comparator("example.NewestFirst");
  options_.comparator = &comparator;
  for (const char* const setting : {"", "example.Newest", ",other,example.NewestFirst2,"}) {
    setenv("FIRN_LEVELDB_BYTEWISE_COMPARATORS", setting, 1);
    EXPECT_EQ(Open(), nullptr);
    EXPECT_TRUE(status_.IsNotSupportedError());
    EXPECT_NE(status_.ToString().find("comparator example.NewestFirst"), std::string::npos);
    EXPECT_FALSE(leveldb::RepairDB(folder_ + "/data", options_).ok());
  }
  EXPECT_TRUE(fs::is_empty(folder_));
}

TEST_F(LevelDBMisuse, AcceptsAComparatorThatTheUserVouchesFor) {
  const NewestFirst comparator("example.NewestFirst");
  options_.comparator = &comparator;
  setenv("FIRN_LEVELDB_BYTEWISE_COMPARATORS", "other,example.NewestFirst", 1);
  EXPECT_NE(Open(), nullptr) << status_.ToString();
  unsetenv("FIRN_LEVELDB_BYTEWISE_COMPARATORS");
  EXPECT_EQ(Open(), nullptr);
  const NewestFirst bytewise("leveldb.BytewiseComparator");
  options_.comparator = &bytewise;
  EXPECT_NE(Open(), nullptr) << status_.ToString();
}

class OwnEnv final : public leveldb::EnvWrapper {
 public:
  OwnEnv() : EnvWrapper(leveldb::Env::Default()) {}
};

TEST_F(LevelDBMisuse, RefusesAnEnvOfTheProgram) {
  ASSERT_NE(Open(), nullptr);
  OwnEnv env;
  options_.env = &env;
  for (const char* const name : {"data", "new"}) {
    EXPECT_EQ(Open(name), nullptr);
    EXPECT_TRUE(status_.IsNotSupportedError());
    EXPECT_NE(status_.ToString().find("Env"), std::string::npos);
    EXPECT_FALSE(leveldb::RepairDB(folder_ + "/" + name, options_).ok());
    EXPECT_FALSE(leveldb::DestroyDB(folder_ + "/" + name, options_).ok());
  }
  EXPECT_FALSE(fs::exists(folder_ + "/new"));
  options_.env = leveldb::Env::Default();
  EXPECT_NE(Open(), nullptr) << "the database was harmed: " << status_.ToString();
}

TEST_F(LevelDBMisuse, KeepsADatabaseInMemoryForLevelDBsOwnEnvInMemory) {
  ASSERT_NE(Open(), nullptr);
  const std::unique_ptr<leveldb::Env> memory(leveldb::NewMemEnv(leveldb::Env::Default()));
  options_.env = memory.get();
  for (const char* const name : {"data", "new"}) {
    std::unique_ptr<leveldb::DB> database = Open(name);
    ASSERT_NE(database, nullptr) << status_.ToString();
    EXPECT_TRUE(database->Put({}, "key", "value").ok());
    std::string value;
    EXPECT_TRUE(database->Get({}, "key", &value).ok());
    EXPECT_EQ(value, "value");
    database = nullptr;
    EXPECT_TRUE(leveldb::DestroyDB(folder_ + "/" + name, options_).ok());
  }
  EXPECT_TRUE(fs::exists(folder_ + "/data")) << "that on the disk was meant";
  EXPECT_FALSE(fs::exists(folder_ + "/new"));
}

TEST_F(LevelDBMisuse, IteratorsOutliveTheDatabase) {
  std::unique_ptr<leveldb::DB> database = Open();
  ASSERT_NE(database, nullptr);
  ASSERT_TRUE(database->Put({}, "key", "value").ok());
  static_cast<void>(database->GetSnapshot());  // Never released.
  std::unique_ptr<leveldb::Iterator> iterator(database->NewIterator({}));
  database = nullptr;
  iterator->SeekToFirst();
  ASSERT_TRUE(iterator->Valid());
  EXPECT_EQ(iterator->value().ToString(), "value");
  iterator = nullptr;
  EXPECT_NE(Open(), nullptr) << status_.ToString();
}

TEST_F(LevelDBMisuse, AProgramEndsWhileItsThreadsWrite) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(
      {
        leveldb::DB* const database = Open().release();
        std::atomic<int> writes = 0;
        for (int i = 0; i < 4; ++i) {
          std::thread([&] {
            while (database->Put({}, "key", "value").ok()) {
              ++writes;
              writes.notify_all();
            }
          }).detach();
        }
        writes.wait(0);
        std::exit(0);
      },
      testing::ExitedWithCode(0), "");
}

TEST_F(LevelDBMisuse, TwoCopiesOfTheLibraryWorkInOneProcess) {
  Dl_info ours{};
  ASSERT_NE(dladdr(reinterpret_cast<const void*>(&leveldb_open), &ours), 0);
  ASSERT_NE(std::string(ours.dli_fname).find("libfirn-leveldb"), std::string::npos);
  const std::string copy = folder_ + "/copy.so";
  fs::copy_file(ours.dli_fname, copy);
  void* const library = dlopen(copy.c_str(), RTLD_NOW | RTLD_LOCAL | RTLD_DEEPBIND);
  ASSERT_NE(library, nullptr) << dlerror();
  // The function of the copy that goes by the same name.
  const auto of_copy = [library](const char* name, auto* function) {
    return reinterpret_cast<decltype(function)>(dlsym(library, name));
  };
  const auto open = of_copy("leveldb_open", &leveldb_open);
  const auto put = of_copy("leveldb_put", &leveldb_put);
  ASSERT_NE(open, &leveldb_open);

  const std::unique_ptr<leveldb::DB> database = Open();
  leveldb_options_t* const options = of_copy("leveldb_options_create", &leveldb_options_create)();
  of_copy("leveldb_options_set_create_if_missing", &leveldb_options_set_create_if_missing)(options,
                                                                                           1);
  leveldb_writeoptions_t* const writing =
      of_copy("leveldb_writeoptions_create", &leveldb_writeoptions_create)();
  char* error = nullptr;
  EXPECT_EQ(open(options, (folder_ + "/data").c_str(), &error), nullptr) << "two writers";
  EXPECT_NE(std::string(error).find("lock"), std::string::npos) << error;
  leveldb_free(std::exchange(error, nullptr));
  leveldb_t* const other = open(options, (folder_ + "/other").c_str(), &error);
  ASSERT_NE(other, nullptr) << error;
  for (int i = 0; i < 1000; ++i) {
    const std::string key = std::to_string(i);
    put(other, writing, key.data(), key.size(), "2", 1, &error);
    ASSERT_TRUE(database->Put({}, key, "1").ok());
  }
  EXPECT_EQ(error, nullptr);
  of_copy("leveldb_close", &leveldb_close)(other);
  std::string value;
  EXPECT_TRUE(database->Get({}, "7", &value).ok());
  EXPECT_EQ(value, "1");
  of_copy("leveldb_writeoptions_destroy", &leveldb_writeoptions_destroy)(writing);
  of_copy("leveldb_options_destroy", &leveldb_options_destroy)(options);
}

}  // namespace

// SPDX-License-Identifier: Apache-2.0
//
// What tests/smoke/keys_test.py cannot reach through the commands.
#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "cli/common/command_line.h"
#include "cli/store/directory_opener.h"
#include "cli/store/stores.h"
#include "env/testing/temporary_directory.h"
#include "firn/reader.h"

namespace firn::cli::store_test {
namespace {

TEST(DirectoryStore, ReadsBesideAWriterWithALargerBudget) {
  const TemporaryDirectory folder;
  Database writer = Database::Open(folder / "db").value();
  for (int i = 0; i < 24; ++i) {
    ASSERT_TRUE(writer.Put(std::to_string(i), std::string(std::size_t{1} << 20, 'v')));
  }
  Options small;
  small.memory_budget_bytes = std::size_t{16} << 20;
  small.memtable_bytes = std::size_t{2} << 20;
  ASSERT_FALSE(Reader::Open(folder / "db", small));
  CommandLine line;
  const auto followed = DirectoryOpener::AddTo(line.program()).Follow(folder / "db", small);
  EXPECT_EQ(NewDirectoryStore(Reader(followed.value()))->Count({}, {}).value(), 24U);
}

TEST(DirectoryStore, KeepsAnExpiryAndRefusesALease) {
  const TemporaryDirectory folder;
  const auto store = NewDirectoryStore(Database::Open(folder / "db").value());
  const StoreEntry expiring{.key = "k",
                            .expires = std::chrono::sys_days(std::chrono::year(2200) / 1 / 1)};
  const StoreEntry leased{.key = "l", .lease = 7};
  ASSERT_TRUE(store->Write({&expiring, 1}));
  EXPECT_FALSE(store->Write({&leased, 1}));
  int visited = 0;
  ASSERT_TRUE(store->Scan({}, [&](const StoreEntry& entry) {
    EXPECT_EQ(entry.expires, expiring.expires);
    return ++visited > 0;
  }));
  EXPECT_EQ(visited, 1);
}

TEST(DirectoryStore, SyncsEachWriteUnlessSyncsAreDeferred) {
  const TemporaryDirectory folder;
  const auto store =
      NewDirectoryStore(Database::Open(folder / "db", {.sync_interval = {}}).value());
  const auto syncs = [&] { return store->database()->GetStatistics().wal_syncs; };
  const StoreEntry entry{.key = "k", .value = "1"};
  const std::uint64_t before = syncs();
  ASSERT_TRUE(store->Write({&entry, 1}));
  ASSERT_TRUE(store->Increment("k", 1, {}));
  EXPECT_EQ(syncs() - before, 2U);
  for (int i = 0; i < 10; ++i) {
    ASSERT_TRUE(store->DeferSyncs(true));
    ASSERT_TRUE(store->Write({&entry, 1}));
  }
  EXPECT_EQ(syncs() - before, 2U);
  ASSERT_TRUE(store->DeferSyncs(false));
  EXPECT_EQ(syncs() - before, 3U);
}

TEST(DirectoryStore, ReadsNoValueToCountListOrDeleteKeys) {
  constexpr std::size_t kValueBytes = 100'000;
  const TemporaryDirectory folder;
  const auto store =
      NewDirectoryStore(Database::Open(folder / "db", {.compression = Compression::kNone}).value());
  Database& database = *store->database();
  database.Put("a", std::string(kValueBytes, 'v')).value();
  database.Put("b", std::string(kValueBytes, 'v')).value();
  database.Flush().value();
  const std::uint64_t before = database.GetStatistics().table_bytes_read;
  EXPECT_EQ(store->Count({}, {}).value(), 2U);
  EXPECT_FALSE(store->WriteIf({}, {.key = "a"}).value().applied);
  EXPECT_EQ(store->DeleteRange({"b", "c"}).value().keys, 1U);
  EXPECT_LT(database.GetStatistics().table_bytes_read - before, kValueBytes / 4);
}

TEST(EtcdUrl, NamesTheNodesMachineAndNotOurs) {
  const auto url_of = [](const std::string& advertised, const std::string& endpoint) {
    v1::GetStatusResponse status;
    status.add_etcd_urls("unix:///run/etcd.sock");
    status.add_etcd_urls(advertised);
    return EtcdUrlOf(status, endpoint);
  };
  EXPECT_EQ(url_of("https://etcd1:2379", "db1:7101"), "https://etcd1:2379");
  EXPECT_EQ(url_of("http://0.0.0.0:2379", "db1:7101"), "http://db1:2379");
  EXPECT_EQ(url_of("http://[::]:2379", "[::1]:7101"), "http://[::1]:2379");
  EXPECT_EQ(url_of("http://localhost:2379", "db1:7101"), "http://db1:2379");
  EXPECT_EQ(url_of("http://127.0.0.2:2379", "localhost:7101"), "http://127.0.0.2:2379");
  EXPECT_EQ(url_of("unix:other.sock", "db1:7101"), "");
  EXPECT_EQ(url_of("unix:///e", "unix:///s"), "unix:///e");
  EXPECT_EQ(url_of("http://127.0.0.1:2379", "unix:///s"), "http://127.0.0.1:2379");
}

}  // namespace
}  // namespace firn::cli::store_test

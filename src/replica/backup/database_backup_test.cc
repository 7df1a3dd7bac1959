// SPDX-License-Identifier: Apache-2.0
// Backs up and restores an embedded database, through a reader.
#include <gtest/gtest.h>

#include <map>

#include "base/random.h"
#include "db/database_handle.h"
#include "db/follow/directory_source.h"
#include "db/open_reader.h"
#include "env/testing/memory_file_system.h"
#include "env/thread_scheduler.h"
#include "replica/backup/backup_source.h"
#include "replica/backup/restoration.h"

namespace firn::database_backup_test {
namespace {

using Contents = std::map<std::string, std::string>;

Contents ContentsIn(const Database& database) {
  Contents contents;
  ScanRange range = database.Scan();
  for (auto [key, value] : range) {
    contents.emplace(key, value);
  }
  EXPECT_TRUE(range.status());
  return contents;
}

void WriteAtRandom(Database& database, Random& random) {
  const std::string key = std::to_string(random.Below(300));
  const std::string value(random.Below(20) == 0 ? 6'000 : 300,
                          static_cast<char>('a' + random.Below(26)));
  const std::uint64_t choice = random.Below(20);
  ASSERT_TRUE(choice == 0  ? database.DeleteRange(key, key + "5")
              : choice < 3 ? database.Delete(key)
              : choice < 9 ? database.Append(key, value)
                           : database.Put(key, value));
}

// The reader's memtables are smaller than the writer's, so it has frozen ones.
TEST(DatabaseBackup, HasEveryKindOfUnflushedWriteExactlyOnce) {
  const auto files = std::make_shared<MemoryFileSystem>();
  const Environment environment{.files = files, .scheduler = MakeThreadScheduler(), .seed = 1};
  Database writer = DatabaseOf(Engine::Open(environment, "/db", {}).value());
  Random random(79);
  for (int round = 0; round < 4; ++round) {
    for (int i = 0; i < 1'000 * round; ++i) {
      WriteAtRandom(writer, random);
    }
    const auto reader =
        OpenReader({.source = MakeDirectorySource(files, "/db"), .directory = "/db"},
                   MakeThreadScheduler(), {.memtable_bytes = 256 << 10}, {.poll_interval = {}})
            .value();
    const auto source = BackupSource::BeginUnflushed(*reader, {}).value();
    const Contents expected = ContentsIn(writer);
    ASSERT_TRUE(writer.CompactRange());

    const std::string target = "/restored" + std::to_string(round);
    {
      Restoration restoration({.environment = environment, .directory = target, .engine = {}},
                              "it");
      for (std::string bytes; !(bytes = source->Next().value()).empty();) {
        ASSERT_TRUE(restoration.Take(bytes));
      }
      ASSERT_TRUE(restoration.FinishDatabase());
    }
    Database restored = DatabaseOf(Engine::Open(environment, target, {}).value());
    EXPECT_TRUE(ContentsIn(restored) == expected) << "round " << round;
    ASSERT_TRUE(restored.Verify());
    ASSERT_TRUE(restored.CompactRange());
    EXPECT_TRUE(ContentsIn(restored) == expected) << "round " << round;
  }
}

}  // namespace
}  // namespace firn::database_backup_test

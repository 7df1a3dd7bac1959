// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/directory_load.h"

#include <gtest/gtest.h>

#include "base/check.h"
#include "cli/transfer/directory_dump.h"
#include "cli/transfer/dump_writer.h"
#include "cli/transfer/records_testing.h"
#include "engine/engine_testing.h"

namespace firn::transfer::directory_load_test {
namespace {

using namespace std::chrono_literals;

const DirectoryLoad::Progress kNoProgress = [](std::uint64_t) { return Result<void>(); };

Result<void> Stage(StagedLoad& staged, const std::string& file) {
  FIRN_TRY(ReadRecords("f", SourceOfBytes(file), {}, staged));
  return staged.Finish();
}

std::string StagingError(const std::string& file, const StagingOptions& options) {
  StagedLoad staged(options);
  const Result<void> done = Stage(staged, file);
  return done ? "" : done.error().context;
}

void Load(TestEngine& engine, const std::string& file, const StagingOptions& options = {}) {
  StagedLoad staged(options);
  Stage(staged, file).value();
  Database database = engine.Handle();
  DirectoryLoad(staged, database).Run(kNoProgress).value();
}

std::string List(TestEngine& engine, const DumpScope& scope = {}) {
  ListingSink sink;
  const Result<void> dumped = DumpDirectory(engine.Handle(), scope, sink);
  return dumped ? sink.text : dumped.error().Describe();
}

TEST(DirectoryLoad, ADumpAndItsLoadKeepBytesKeyspacesOptionsAndExpiry) {
  TestEngine source;
  source.Open(SmallOptions()).value();
  std::string file;
  {
    Database database = source.Handle();
    database.Put("", "").value();
    database.Put("\xff\xff", std::string(5000, '\x80'), {.expire_after = 1h}).value();
    database.Append("merged", "a").value();
    database.Keyspace("empty", {.compression = Compression::kZstd}).value();
    database.Keyspace("\xfe").value().Put("for ever", "v").value();
    database.Keyspace("\xfe", {.expire_after = 5s}).value().Put("brief", "v").value();
    DumpWriter writer({}, [&file](std::string_view bytes) -> Result<void> {
      file += bytes;
      return {};
    });
    DumpDirectory(database, {}, writer).value();
    writer.Finish().value();
  }
  const std::string expected = List(source);
  EXPECT_TRUE(expected.starts_with("[empty] zstd\n[\xfe] ttl 5000\n=\nmerged=a\n"));
  EXPECT_TRUE(expected.ends_with("[\xfe] brief=v until 1576800005000\n[\xfe] for ever=v\n"));
  TestEngine target;
  target.Open(SmallOptions()).value();
  for (int round = 0; round < 2; ++round) {  // The second finds a default TTL in the keyspace.
    Load(target, file);
    EXPECT_EQ(List(target), expected);
  }
  EXPECT_EQ(List(target, {.keyspace = "\xfe", .lower = "c"}), "for ever=v\n");
  EXPECT_EQ(List(target, {.keyspace = "", .upper = "n"}), "=\nmerged=a\n");
}

TEST(DirectoryLoad, DuplicatesFailOrKeepTheChosenRow) {
  const std::string file = "key,value\nb,1\na,2\nb,3\nb,4\n";
  EXPECT_TRUE(StagingError(file, {}).starts_with("f, line 4: the key \"b\" is also on line 2"));
  TestEngine engine;
  engine.Open(SmallOptions()).value();
  Load(engine, file, {.keyspace = "first", .duplicates = Duplicates::kKeepFirst});
  Load(engine, file, {.duplicates = Duplicates::kKeepLast});
  EXPECT_EQ(List(engine), "[first]\na=2\nb=4\n[first] a=2\n[first] b=1\n");
}

TEST(DirectoryLoad, AnExpiredRowChangesNothingAndStillSupersedesItsDuplicates) {
  TestEngine engine;
  engine.Open(SmallOptions()).value();
  Load(engine, "key,value\na,live\n");
  Load(engine,
       R"({"key":"a","value":"superseded"})"
       R"({"key":"a","value":"expired","expires_at_ms":1})"
       R"({"key":"b","value":"new"})",
       {.duplicates = Duplicates::kKeepLast, .now_ms = 1});
  EXPECT_EQ(List(engine), "a=live\nb=new\n");
}

TEST(DirectoryLoad, StagingRefusesWhatTheTargetCannotKeep) {
  const std::string keyspace = R"({"keyspace":"s"})";
  const std::string expiring = R"({"key":"k","value":"","expires_at_ms":1})";
  const std::string leased = R"({"key":"k","value":"","lease":"1","lease_ttl":1})";
  const auto refuses = [](const std::string& file, const StagingOptions& options) {
    return StagingError(file, options).starts_with("f, line 1: ");
  };
  for (const LoadTarget target : {LoadTarget::kDirectory, LoadTarget::kFirn, LoadTarget::kEtcd}) {
    const bool is_cluster = target != LoadTarget::kDirectory;
    EXPECT_EQ(refuses(keyspace, {.target = target}), target == LoadTarget::kEtcd);
    EXPECT_EQ(refuses(expiring, {.target = target}), target == LoadTarget::kEtcd);
    EXPECT_EQ(refuses(R"({"key":"","value":""})", {.target = target}), is_cluster);
    EXPECT_EQ(refuses(leased, {.target = target}), target != LoadTarget::kEtcd);
    EXPECT_FALSE(refuses(leased, {.target = target, .drops_expiry = true}));
  }
  EXPECT_TRUE(refuses(keyspace, {.keyspace = "other"}));
  EXPECT_TRUE(refuses(R"({"key_base64":"//FSTqc8m+Q=","value":""})", {}));
  const std::string longest = R"({"value":"","key":")" + std::string(kKeyBytesMax, 'k') + "\"}";
  EXPECT_FALSE(refuses(longest, {}));
  EXPECT_TRUE(refuses(longest, {.keyspace = "s"}));
}

// Three keyspaces, of which the first two exist and have a key that the load replaces.
class FaultyLoad {
 public:
  FaultyLoad() {
    engine.Open(SmallOptions()).value();
    Database database = engine.Handle();
    database.Put("k1", "old").value();
    database.Keyspace("old").value().Put("k1", "old").value();
    database.Sync().value();
    std::string file;
    for (const std::string name : kNames) {
      for (int i = 0; i < 4; ++i) {
        file += R"({"keyspace":")" + name + R"(","key":"k)" + std::to_string(i) + R"(","value":")" +
                std::string(i == 0 ? 2000 : 1, 'n') + "\"}\n";
      }
    }
    Stage(staged_, file).value();
  }

  // Loses power after the load, and compares the database with what the load has reported.
  void RunAndCheck(std::size_t batch_bytes_max) {
    std::size_t finished = 0;
    std::size_t in_doubt = 0;
    {
      Database database = engine.Handle();
      DirectoryLoad load(staged_, database, batch_bytes_max);
      const bool is_loaded = load.Run(kNoProgress).has_value();
      finished = load.finished_keyspaces();
      in_doubt = load.keyspaces_in_doubt();
      EXPECT_LE(in_doubt, batch_bytes_max == 0 ? 1U : 2U);
      EXPECT_EQ(is_loaded, finished == std::size(kNames));
      has_hit_fault = engine.files().faults_hit() > 0;
    }
    Random random(finished);
    engine.CrashByPowerLoss(random, survival_percent);
    engine.Open(SmallOptions()).value();
    for (std::size_t i = 0; i < std::size(kNames); ++i) {
      const std::string keys = List(engine, {.keyspace = kNames[i]});
      const bool is_new = keys == "k0=" + std::string(2000, 'n') + "\nk1=n\nk2=n\nk3=n\n";
      const bool is_old = keys == (i < 2 ? "k1=old\n" : "");
      EXPECT_TRUE(i < finished ? is_new : is_old || (is_new && i < finished + in_doubt))
          << "keyspace " << i << ", finished " << finished << ": " << keys.substr(0, 100);
    }
  }

  TestEngine engine;
  unsigned survival_percent = 0;
  bool has_hit_fault = false;

 private:
  static constexpr const char* kNames[] = {"", "old", "new"};
  StagedLoad staged_{{.memory_bytes = 1 << 16}};
};

void FailEachOperation(std::size_t batch_bytes_max) {
  using enum OperationKind;
  for (const OperationKind kind : {kCreate, kWrite, kCommit, kSync, kSyncDirectory, kOpen}) {
    for (const ErrorCode code : {ErrorCode::kIo, ErrorCode::kNoSpace}) {
      if (code == ErrorCode::kNoSpace && kind != kCreate && kind != kWrite && kind != kOpen) {
        continue;  // FileSystem never reports these as a full disk.
      }
      for (std::uint64_t nth = 1;; ++nth) {
        SCOPED_TRACE(std::string(Name(kind)) + " " + std::to_string(nth) + " " +
                     std::string(Name(code)));
        FaultyLoad load;
        load.survival_percent = code == ErrorCode::kNoSpace || nth % 2 == 0 ? 100 : 0;
        load.engine.files().Plant(
            {.kind = kind, .nth = nth, .for_ever = nth % 3 == 0, .code = code});
        load.RunAndCheck(batch_bytes_max);
        if (!load.has_hit_fault) {
          EXPECT_GT(nth, 1U);
          break;
        }
      }
    }
  }
}

TEST(DirectoryLoad, ReportsWhatIsWrittenWhicheverOperationFails) {
  FailEachOperation(0);
  FailEachOperation(DirectoryLoad::kBatchBytesMax);
}

TEST(DirectoryLoad, SmallKeyspacesShareASyncAndCanBeStopped) {
  TestEngine engine;
  engine.Open(SmallOptions()).value();
  StagedLoad staged({});
  for (int i = 0; i < 20; ++i) {
    staged.Add({.keyspace = std::to_string(i), .key = "k"}).value();
  }
  staged.Finish().value();
  engine.files().Plant({.kind = OperationKind::kSync, .nth = 10});
  Database database = engine.Handle();
  DirectoryLoad load(staged, database);
  EXPECT_FALSE(
      load.Run([](std::uint64_t keys) { return keys < 12 ? Result<void>() : BadInput("stop"); })
          .has_value());
  EXPECT_EQ(load.finished_keyspaces(), 13U);
  EXPECT_EQ(database.Keyspaces().value().size(), 12U);
}

TEST(DirectoryLoad, AKeyspaceThatOutgrowsItsBatchKeepsKeysAndExpiry) {
  TestEngine engine;
  engine.Open(SmallOptions()).value();
  const std::string large(DirectoryLoad::kBatchBytesMax, 'v');
  Load(engine, R"({"keyspace":"s","key":"a","value":"","expires_at_ms":4000000000000})"
               "\n"
               R"({"keyspace":"s","key":"b","value":")" +
                   large + "\"}");
  EXPECT_EQ(List(engine, {.keyspace = "s"}), "a= until 4000000000000\nb=" + large + "\n");
}

TEST(DirectoryLoad, AStoppedLoadNamesTheKeyspacesAndDropsTheOneItBegan) {
  TestEngine engine;
  engine.Open(SmallOptions()).value();
  StagedLoad staged({});
  const std::string value(200'000, 'v');
  for (const char* keyspace : {"b", "a", "c"}) {
    for (const char* key : {"1", "2"}) {
      staged.Add({.keyspace = keyspace, .key = key, .value = value}).value();
    }
  }
  staged.Finish().value();
  Database database = engine.Handle();
  DirectoryLoad load(staged, database);
  EXPECT_FALSE(
      load.Run([](std::uint64_t keys) { return keys < 4 ? Result<void>() : BadInput("stop"); })
          .has_value());
  EXPECT_EQ(
      load.DescribeWritten(),
      "written: all 2 keys of the database itself to keyspace \"b\", in the order of the file\n"
      "not written: keyspace \"a\" to keyspace \"c\", in the order of the file\n"
      "to finish, repeat the load");
  EXPECT_EQ(database.Keyspaces().value(), std::vector<std::string>{"b"});
}

}  // namespace
}  // namespace firn::transfer::directory_load_test

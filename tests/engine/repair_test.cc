// SPDX-License-Identifier: Apache-2.0
//
// Repairs damaged databases with a known history. The original never changes. A repair that reports
// no loss recovers everything. Otherwise it recovers only values that were once written, and minor
// damage loses little. An unfinished repair leaves nothing that can be opened.
#include "db/repair/repair.h"

#include <gtest/gtest.h>

#include <set>

#include "engine/damage_specimen.h"
#include "engine/run_testing.h"

namespace firn::repair_test {
namespace {

constexpr const char* kNew = "/new";

Result<std::shared_ptr<Engine>> OpenNew(const std::shared_ptr<FileSystem>& files, bool read_only) {
  Options options = SmallOptions();
  options.read_only = read_only;
  options.create_if_missing = false;
  return Engine::Open({.files = files, .scheduler = std::make_shared<SteppedScheduler>(1)}, kNew,
                      options);
}

std::map<std::string, std::string> BytesOf(FileSystem& files) {
  std::map<std::string, std::string> bytes;
  const std::vector<std::string> names = files.List(kTestDirectory).value();
  for (const std::string& name : names) {
    bytes[name] = ReadWholeFile(files, Specimen::PathOf(name)).value();
  }
  return bytes;
}

class Repaired : public testing::TestWithParam<SpecimenKind> {
 protected:
  using Values = std::map<std::string, std::set<std::string>>;

  Repaired() : specimen_(GetParam()) {
    for (const History::Write& write : specimen_.history().writes()) {
      for (const History::Operation& operation : write) {
        if (operation.value) {
          ever_[operation.key].insert(*operation.value);
        }
      }
    }
  }

  // Damages and repairs a copy. Returns how many keys differ from the original, or nullopt if the
  // repair fails.
  std::optional<std::size_t> Try(const std::function<void(MemoryFileSystem&)>& damage) {
    const std::shared_ptr<MemoryFileSystem> files = specimen_.files().CloneAfterKill();
    damage(*files);
    const auto before = BytesOf(*files);
    report_ = Repair({.files = files, .from = kTestDirectory, .to = kNew, .seed = 7});
    EXPECT_TRUE(BytesOf(*files) == before) << "the original has changed";
    if (!report_) {
      EXPECT_FALSE(files->List(kNew).has_value()) << "something is left";
      return std::nullopt;
    }
    const auto engine = OpenNew(files, false);
    if (!engine) {
      ADD_FAILURE() << engine.error().Describe();
      return std::nullopt;
    }
    const Result<History::Content> content = ReadAll(**engine);
    const Result<std::uint64_t> verified = (*engine)->Verify();
    EXPECT_TRUE(content.has_value() && verified.has_value());
    return content ? Compare(*content) : 0;
  }

  std::size_t Compare(const History::Content& content) {
    for (const auto& [key, value] : content) {
      EXPECT_TRUE(ever_[key].contains(value)) << key << " was never " << value;
    }
    std::size_t different = 0;
    for (const std::string& key : specimen_.keys()) {
      const auto is = content.find(key);
      const auto want = specimen_.content().find(key);
      const bool same = is == content.end()
                            ? want == specimen_.content().end()
                            : want != specimen_.content().end() && is->second == want->second;
      different += same ? 0 : 1;
    }
    return different;
  }

  std::string Losses() const {
    std::string text;
    for (const std::string& loss : report_->losses) {
      text += loss + "\n";
    }
    return text;
  }

  const Specimen specimen_;
  Values ever_;
  Result<RepairReport> report_ = RepairReport{};
};

TEST_P(Repaired, AnIntactDatabaseLosesNothing) {
  EXPECT_EQ(Try([](MemoryFileSystem&) {}), 0u);
  EXPECT_TRUE(report_->is_whole()) << Losses();
  EXPECT_TRUE(report_->notes.empty()) << report_->notes.front();
  EXPECT_GT(report_->tables, 3u);
}

TEST_P(Repaired, AFlippedBitLosesOneBlockOrRecordAndIsReported) {
  Random random(GetParam().closed ? 5 : 6);
  std::size_t whole = 0;
  for (const auto& [name, bytes] : specimen_.bytes()) {
    const std::size_t used = specimen_.UsedBytes(name);
    for (int round = 0; round < (IsSample() ? 4 : 40) && used > 0; ++round) {
      const std::size_t at = random.Below(used);
      SCOPED_TRACE(name + " @" + std::to_string(at));
      std::string damaged = bytes;
      damaged[at] = static_cast<char>(damaged[at] ^ (1 << random.Below(8)));
      const auto different =
          Try([&](MemoryFileSystem& files) { files.SetContent(Specimen::PathOf(name), damaged); });
      ASSERT_TRUE(different.has_value()) << report_.error().Describe();
      EXPECT_LE(*different, 40u);
      // After a kill, damage to the log tail may look like a torn write.
      if (GetParam().closed || !name.ends_with(".wal")) {
        EXPECT_TRUE(*different == 0 || !report_->is_whole());
      }
      whole += *different == 0 ? 1 : 0;
      if (HasFailure()) {
        std::printf("%s", Losses().c_str());
        return;
      }
    }
  }
  EXPECT_GT(whole, 0u);
}

TEST_P(Repaired, AMissingFileLosesOnlyItsOwnData) {
  for (const auto& [name, bytes] : specimen_.bytes()) {
    for (const std::string& left : {std::string(), bytes.substr(0, bytes.size() / 2)}) {
      SCOPED_TRACE(name + (left.empty() ? " lost" : " cut"));
      const auto different = Try([&](MemoryFileSystem& files) {
        files.Delete(Specimen::PathOf(name)).value();
        if (!left.empty()) {
          files.SetContent(Specimen::PathOf(name), left);
        }
      });
      ASSERT_TRUE(different.has_value()) << report_.error().Describe();
      const bool holds_keys = ParseTableName(name) || name.ends_with(".wal");
      if (!holds_keys) {
        EXPECT_EQ(*different, 0u) << Losses();
        EXPECT_EQ(report_->is_whole(), !Losses().contains("live tables is unknown")) << Losses();
      } else if (GetParam().closed) {
        EXPECT_TRUE(*different == 0 || !report_->is_whole());
      }
    }
  }
}

TEST_P(Repaired, OrdersVersionsBySequenceWithoutAManifest) {
  const auto different = Try([&](MemoryFileSystem& files) {
    files.Delete(Specimen::PathOf("SUPER")).value();
    for (const std::string& name : specimen_.NamesWith("MANIFEST")) {
      files.Delete(Specimen::PathOf(name)).value();
    }
  });
  EXPECT_EQ(different, 0u);
  ASSERT_EQ(report_->losses.size(), 1u) << Losses();
  EXPECT_NE(report_->losses.front().find("SUPER: missing"), std::string::npos);
}

// The manifest lacks its last edits, so it does not list every table.
TEST_P(Repaired, DoesNotTrustATruncatedManifest) {
  const std::string name = specimen_.NamesWith("MANIFEST").front();
  const auto different = Try([&](MemoryFileSystem& files) {
    const std::string& bytes = specimen_.bytes().at(name);
    files.SetContent(Specimen::PathOf(name), bytes.substr(0, bytes.size() / 4));
  });
  EXPECT_EQ(different, 0u) << Losses();
}

TEST_P(Repaired, ToleratesAReadError) {
  const std::shared_ptr<MemoryFileSystem> memory = specimen_.files().CloneAfterKill();
  const std::string table = specimen_.NamesWith(".sst").front();
  const auto files = std::make_shared<FaultyFileSystem>(memory);
  files->Plant({.kind = OperationKind::kRead, .name_part = table, .nth = 2});
  report_ = Repair({.files = files, .from = kTestDirectory, .to = kNew, .seed = 7});
  ASSERT_TRUE(report_.has_value()) << report_.error().Describe();
  EXPECT_GT(files->faults_hit(), 0u);
  EXPECT_EQ(Compare(ReadAll(**OpenNew(memory, false)).value()), 0u);
}

TEST_P(Repaired, AFullDiskAndAnInterruptLeaveNothing) {
  const std::shared_ptr<MemoryFileSystem> memory = specimen_.files().CloneAfterKill();
  const auto files = std::make_shared<FaultyFileSystem>(memory);
  files->SetQuota(3000);
  report_ = Repair({.files = files, .from = kTestDirectory, .to = kNew, .seed = 7});
  ASSERT_FALSE(report_.has_value());
  EXPECT_EQ(report_.error().code, ErrorCode::kNoSpace) << report_.error().Describe();
  EXPECT_FALSE(memory->List(kNew).has_value());

  int calls = 0;
  report_ = Repair({.files = memory,
                    .from = kTestDirectory,
                    .to = kNew,
                    .seed = 7,
                    .on_progress = [&](std::uint64_t read, std::uint64_t all) -> Result<void> {
                      EXPECT_LE(read, all);
                      return ++calls < 3 ? Result<void>()
                                         : Result<void>(Error{ErrorCode::kClosed, "enough"});
                    }});
  ASSERT_FALSE(report_.has_value());
  EXPECT_EQ(report_.error().context, "enough");
  EXPECT_FALSE(memory->List(kNew).has_value());
}

// Simulates kills and power losses throughout the repair.
TEST_P(Repaired, AKilledRepairIsCompleteOrDoesNotOpen) {
  const std::shared_ptr<MemoryFileSystem> memory = specimen_.files().CloneAfterKill();
  const auto files = std::make_shared<FaultyFileSystem>(memory);
  Random random(9);
  std::uint64_t refused = 0;
  std::uint64_t operations = 0;
  files->SetHook([&](const Operation&) {
    if (++operations % (IsSample() ? 97 : 7) != 0) {
      return;
    }
    const auto left =
        random.OneIn(2) ? memory->CloneAfterKill() : memory->CloneAfterPowerLoss(random);
    const auto engine = OpenNew(left, random.OneIn(2));
    if (engine) {
      const auto content = ReadAll(**engine);
      ASSERT_TRUE(content.has_value() && *content == specimen_.content());
    } else {
      ++refused;
      ASSERT_NE(engine.error().context.find(kNew), std::string::npos);
    }
  });
  report_ = Repair({.files = files, .from = kTestDirectory, .to = kNew, .seed = 7});
  ASSERT_TRUE(report_.has_value());
  EXPECT_GT(refused, 0u);
}

INSTANTIATE_TEST_SUITE_P(
    Specimens, Repaired,
    testing::Values(SpecimenKind{WalAppend::kWrite, false}, SpecimenKind{WalAppend::kMapped, false},
                    SpecimenKind{WalAppend::kWrite, true},
                    SpecimenKind{WalAppend::kWrite, true, Compression::kDense},
                    SpecimenKind{WalAppend::kWrite, true, Compression::kDense, true},
                    SpecimenKind{WalAppend::kWrite, true, Compression::kZstd}),
    [](const auto& test) { return test.param.Name(); });

TEST(Repair, RejectsBusyOrMissingSourcesAndExistingTargets) {
  const auto memory = std::make_shared<MemoryFileSystem>();
  TestEngine engine(1, memory);
  ASSERT_TRUE(engine.Open(SmallOptions()).has_value());
  ASSERT_TRUE(engine.Put("a", "1").has_value());
  const auto code = [&](const std::string& from, const std::string& to) {
    const auto report = Repair({.files = memory, .from = from, .to = to});
    return report ? std::string("done") : std::string(Name(report.error().code));
  };
  EXPECT_EQ(code(kTestDirectory, kNew), "busy");
  EXPECT_FALSE(memory->List(kNew).has_value());
  ASSERT_TRUE(engine.Close().has_value());
  EXPECT_EQ(code("/nowhere", kNew), "not found");
  ASSERT_TRUE(memory->CreateDirectory("/empty").has_value());
  EXPECT_EQ(code("/empty", kNew), "not found");
  EXPECT_EQ(code(kTestDirectory, kTestDirectory), "already exists");
  EXPECT_EQ(code(kTestDirectory, "/empty"), "done");
  EXPECT_EQ(code(kTestDirectory, "/empty"), "already exists");
}

// After a kill, no record shows the last sync, so earlier damage looks like a torn tail.
TEST(Repair, ReadsPastDamageThatLooksLikeATornTail) {
  const auto memory = std::make_shared<MemoryFileSystem>();
  TestEngine engine(1, memory);
  Options options = SmallOptions();
  options.memory_budget_bytes = 64 << 20;
  options.memtable_bytes = 8 << 20;
  ASSERT_TRUE(engine.Open(options).has_value());
  for (int i = 0; i < 1'000; ++i) {
    ASSERT_TRUE(engine.Put("key" + std::to_string(i), std::string(50, 'v')).has_value());
  }
  const auto files = memory->CloneAfterKill();
  for (const auto& [path, content] : BytesOf(*files)) {
    if (const std::size_t at = content.find("key500"); at != std::string::npos) {
      std::string damaged = content;
      damaged[at + 10] ^= 1;
      files->SetContent(Specimen::PathOf(path), damaged);
    }
  }
  const auto report = Repair({.files = files, .from = kTestDirectory, .to = kNew});
  ASSERT_TRUE(report.has_value()) << report.error().Describe();
  EXPECT_EQ(report->entries, 999u);
  EXPECT_EQ(report->losses.size(), 1u);
}

// Covers counters, lists and expiring values in tables and the log, with and without a manifest.
TEST(Repair, KeepsOperandsAndValuesThatExpire) {
  for (const bool has_manifest : {true, false}) {
    SCOPED_TRACE(has_manifest);
    const auto memory = std::make_shared<MemoryFileSystem>();
    TestEngine engine(1, memory);
    Options options = SmallOptions();
    options.auto_compaction = false;
    options.compact_when_idle = false;
    engine.Open(options).value();
    const std::chrono::system_clock::time_point end(engine.engine().UnixNow() +
                                                    std::chrono::hours(1));
    for (int round = 0; round < 4; ++round) {
      for (int i = 0; i < 3; ++i) {
        WriteBatch batch;
        batch.Add("visits", 1);
        batch.Append("list", std::to_string(round));
        if (round == 1) {
          batch.Put("session", "s", end);
          batch.Put("replaced", "70");
          batch.Delete("gone");
        } else {
          batch.Append("session", "+");
          batch.Add("replaced", 1);
          batch.Add("gone", 1);
        }
        engine.Write(batch).value();
      }
      if (round < 3) {
        engine.engine().Flush().value();
      }
    }
    const History::Content before = ReadAll(engine.engine()).value();
    EXPECT_EQ(before.at("visits"), "12");
    engine.Close().value();
    if (!has_manifest) {
      memory->Delete(Specimen::PathOf("SUPER")).value();
      for (const std::string& name : memory->List(kTestDirectory).value()) {
        if (name.starts_with("MANIFEST")) {
          memory->Delete(Specimen::PathOf(name)).value();
        }
      }
    }
    const auto report = Repair({.files = memory, .from = kTestDirectory, .to = kNew});
    ASSERT_TRUE(report.has_value()) << report.error().Describe();
    EXPECT_EQ(report->is_whole(), has_manifest);
    const auto repaired = OpenNew(memory, false).value();
    EXPECT_EQ(ReadAll(*repaired).value(), before);
    repaired->CompactRange({}).value();
    EXPECT_EQ(ReadAll(*repaired).value(), before);
  }
}

// A corrupt block held a tombstone, so the report must warn that deleted keys may be back.
TEST(Repair, ReportsWhereOlderValuesMayReappear) {
  const auto memory = std::make_shared<MemoryFileSystem>();
  TestEngine engine(1, memory);
  Options options = SmallOptions();
  options.auto_compaction = false;
  options.compact_when_idle = false;
  ASSERT_TRUE(engine.Open(options).has_value());
  for (int i = 100; i < 200; ++i) {
    ASSERT_TRUE(engine.Put("key" + std::to_string(i), std::string(50, 'v')).has_value());
  }
  ASSERT_TRUE(engine.engine().Flush().has_value());
  ASSERT_TRUE(engine.engine().CompactRange({}).has_value());
  ASSERT_TRUE(engine.Delete("key150").has_value());
  const std::string newest = engine.engine().Flush().value().table.name;
  ASSERT_TRUE(engine.Close().has_value());
  const std::string path = JoinPath(kTestDirectory, newest);
  std::string bytes = ReadWholeFile(*memory, path).value();
  bytes[30] = static_cast<char>(bytes[30] ^ 1);
  memory->SetContent(path, bytes);
  const auto report = Repair({.files = memory, .from = kTestDirectory, .to = kNew});
  ASSERT_TRUE(report.has_value()) << report.error().Describe();
  ASSERT_EQ(report->losses.size(), 1u);
  EXPECT_NE(report->losses.front().find(newest), std::string::npos);
  EXPECT_NE(report->losses.front().find("key150"), std::string::npos);
  EXPECT_NE(report->losses.front().find("deleted keys may reappear"), std::string::npos);
  EXPECT_EQ(report->entries, 100u);
}

}  // namespace
}  // namespace firn::repair_test

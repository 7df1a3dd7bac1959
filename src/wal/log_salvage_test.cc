// SPDX-License-Identifier: Apache-2.0
//
// Salvages a fully synced log, where any corruption is data loss. Salvage must return no wrong
// records, none that an earlier recovery dropped, and an accurate count of the lost ones.
#include "wal/log_salvage.h"

#include <gtest/gtest.h>

#include <numeric>

#include "base/random.h"
#include "wal/log_format.h"
#include "wal/log_testing.h"
#include "wal/operations.h"

namespace firn::log_salvage_test {
namespace {

constexpr std::uint64_t kWrites = 200;

std::string BatchOf(std::uint64_t write) {
  std::string payload;
  EncodePut(payload, "key" + std::to_string(write), PayloadOf(write));
  return payload;
}

struct Salvaged {
  std::vector<std::uint64_t> writes;
  SalvagedLog log;

  // Returns nullopt if any gap has an unknown size.
  std::optional<std::uint64_t> missing() const {
    std::uint64_t sum = 0;
    for (const LogGap& gap : log.gaps) {
      if (!gap.writes) {
        return std::nullopt;
      }
      sum += *gap.writes;
    }
    return sum;
  }
};

class Salvage : public ::testing::Test {
 protected:
  Salvage() {
    files_->CreateDirectory("/db").value();
    auto log = MakeLog({.files = *files_, .segment_bytes = 8192}).value();
    for (std::uint64_t write = 1; write <= kWrites; ++write) {
      AppendOne(*log, write, BatchOf(write)).value();
      if (write % 10 == 0) {
        log->Sync().value();
      }
    }
    log->MarkSynced().value();
    log->Sync().value();
    names_ = files_->List("/db").value();
    for (const std::string& name : names_) {
      bytes_[name] = ReadWholeFile(*files_, "/db/" + name).value();
    }
  }

  static Salvaged Read(FileSystem& files) {
    Salvaged salvaged;
    const LogReceiver receiver = [&](const LogRecord& record) -> Result<void> {
      EXPECT_EQ(record.payload, BatchOf(record.first.value));
      EXPECT_TRUE(salvaged.writes.empty() || salvaged.writes.back() < record.first.value);
      salvaged.writes.push_back(record.first.value);
      return {};
    };
    auto log = SalvageLog(files, "/db", {.min_live = {1}, .in_tables = {{0}}}, receiver);
    EXPECT_TRUE(log.has_value()) << log.error().Describe();
    salvaged.log = *std::move(log);
    return salvaged;
  }

  // Checks that each write is recovered or reported lost, with no holes unless there is a gap.
  void Check(MemoryFileSystem& files, std::uint64_t missing_max) {
    const Salvaged all = Read(files);
    EXPECT_GE(all.writes.size() + missing_max, kWrites);
    std::vector<std::uint64_t> expected(all.writes.size());
    std::iota(expected.begin(), expected.end(), 1);
    EXPECT_TRUE(!all.log.gaps.empty() || all.writes == expected);
    // A log that replays without repair may have lost a tail that no intact record refers to.
    if (const auto replayed = Replay(files, "/db")) {
      EXPECT_EQ(replayed->records.size(), expected.size());
      EXPECT_TRUE(all.log.gaps.empty());
      return;
    }
    const std::uint64_t known = all.writes.size() + all.missing().value_or(0);
    EXPECT_LE(known, kWrites);
    EXPECT_TRUE(known == kWrites || !all.missing()) << known;
    EXPECT_TRUE(!all.log.gaps.empty() || expected.size() == kWrites);
  }

  std::shared_ptr<MemoryFileSystem> files_ = std::make_shared<MemoryFileSystem>();
  std::vector<std::string> names_;
  std::map<std::string, std::string> bytes_;
};

TEST_F(Salvage, ReadsAnIntactLogCompletely) {
  ASSERT_GT(names_.size(), 3u);
  const Salvaged all = Read(*files_);
  EXPECT_EQ(all.writes.size(), kWrites);
  EXPECT_TRUE(all.log.gaps.empty());
  EXPECT_EQ(all.log.last_sequence, SequenceNumber{kWrites});
  EXPECT_EQ(all.log.durable_manifest, (ManifestPosition{{7}, 3}));
}

TEST_F(Salvage, AFlippedBitLosesAtMostTwoRecords) {
  Random random(1);
  std::uint64_t lost = 0;
  for (int round = 0; round < 1500; ++round) {
    SCOPED_TRACE(round);
    const std::string& name = names_[random.Below(names_.size())];
    std::string bytes = bytes_[name];
    const std::uint64_t used = bytes.find_last_not_of('\0') + 1;
    const std::uint64_t at =
        random.OneIn(8) ? random.Below(wal::kSegmentHeaderBytes) : random.Below(used);
    bytes[at] = static_cast<char>(bytes[at] ^ (1 << random.Below(8)));
    files_->SetContent("/db/" + name, bytes);
    Check(*files_, 2);
    lost += kWrites - Read(*files_).writes.size();
    files_->SetContent("/db/" + name, bytes_[name]);
    if (HasFailure()) {
      return;
    }
  }
  EXPECT_GT(lost, 0u);
  EXPECT_LT(lost, 1500u);
}

TEST_F(Salvage, ZeroedSectorsAndTruncationLoseOnlyAffectedRecords) {
  Random random(2);
  for (int round = 0; round < 500; ++round) {
    SCOPED_TRACE(round);
    const std::string& name = names_[random.Below(names_.size())];
    std::string bytes = bytes_[name];
    if (random.OneIn(2)) {
      bytes.replace(random.Below(bytes.size() / 512) * 512, 512, 512, '\0');
    } else {
      bytes.resize(random.Below(bytes.size()));
    }
    files_->SetContent("/db/" + name, bytes);
    Check(*files_, 60);
    files_->SetContent("/db/" + name, bytes_[name]);
    if (HasFailure()) {
      return;
    }
  }
}

TEST_F(Salvage, AMissingSegmentIsCounted) {
  for (std::size_t i = 0; i + 1 < names_.size(); ++i) {
    files_->Delete("/db/" + names_[i]).value();
    const Salvaged all = Read(*files_);
    ASSERT_EQ(all.log.gaps.size(), 1u) << names_[i];
    EXPECT_EQ(all.missing(), kWrites - all.writes.size());
    EXPECT_NE(Describe(all.log.gaps.front()).find(names_[i]), std::string::npos)
        << Describe(all.log.gaps.front());
    Check(*files_, 60);
    files_->SetContent("/db/" + names_[i], bytes_[names_[i]]);
  }
}

// A power loss tore writes 11 and 12, and their sequences were reused. The segment header that
// records this is corrupt.
TEST(SalvageAfterARecovery, DoesNotReviveDroppedRecords) {
  auto files = std::make_shared<MemoryFileSystem>();
  files->CreateDirectory("/db").value();
  auto log = MakeLog({.files = *files}).value();
  for (std::uint64_t write = 1; write <= 12; ++write) {
    AppendOne(*log, write, BatchOf(write)).value();
  }
  std::string bytes = ReadWholeFile(*files, "/db/000001.wal").value();
  const std::size_t torn = bytes.find("key11");
  bytes[torn] = 'K';
  files->SetContent("/db/000001.wal", bytes);
  const Replayed replayed = Replay(*files, "/db").value();
  ASSERT_EQ(replayed.records.size(), 10u);
  log = MakeLog({.files = *files, .after = &replayed.report}).value();
  std::string other;
  EncodeDelete(other, "key1");
  AppendOne(*log, 11, other).value();
  log->Sync().value();
  log->MarkSynced().value();
  bytes[torn] = 'k';  // Intact again, as after a transient read error.
  files->SetContent("/db/000001.wal", bytes);
  std::string second = ReadWholeFile(*files, "/db/000002.wal").value();
  second[40] = static_cast<char>(second[40] ^ 1);
  files->SetContent("/db/000002.wal", second);

  std::vector<std::uint64_t> sequences;
  std::string last;
  const auto salvaged = SalvageLog(*files, "/db", {.min_live = {1}, .in_tables = {{0}}},
                                   [&](const LogRecord& record) -> Result<void> {
                                     sequences.push_back(record.first.value);
                                     last = record.payload;
                                     return {};
                                   });
  ASSERT_TRUE(salvaged.has_value()) << salvaged.error().Describe();
  EXPECT_EQ(sequences.size(), 11u);
  EXPECT_EQ(last, other);
  EXPECT_TRUE(salvaged->gaps.empty());
}

}  // namespace
}  // namespace firn::log_salvage_test

// SPDX-License-Identifier: Apache-2.0
#include "db/version/manifest.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <span>
#include <string>
#include <vector>

#include "base/random.h"
#include "db/version/version_set.h"
#include "env/testing/faulty_file_system.h"
#include "env/testing/memory_file_system.h"
#include "golden/golden.h"

namespace firn::manifest_test {
namespace {

TableMeta Meta(std::uint64_t number) {
  TableMeta meta{.name = {.birth_level = 0, .number = {number}}, .properties = {}};
  meta.properties.entry_count = number;
  meta.properties.file_bytes = 100 * number;
  meta.properties.smallest_key = "a";
  meta.properties.largest_key = "k" + std::to_string(number);
  return meta;
}

VersionEdit EditFor(std::uint64_t number) {
  VersionEdit edit;
  edit.added.push_back({.level = 0, .table = Meta(number)});
  edit.last_sequence = SequenceNumber{10 * number};
  TableProperties& properties = edit.added[0].table.properties;
  properties.smallest_sequence = properties.largest_sequence = *edit.last_sequence;
  edit.min_wal = WalNumber{number};
  edit.applied_index = 7 * number;
  return edit;
}

std::shared_ptr<TableDirectory> Tables(const std::shared_ptr<FileSystem>& files) {
  return std::make_shared<TableDirectory>(files, "/db", nullptr);
}

// A directory in which `edits` were logged.
std::shared_ptr<MemoryFileSystem> Logged(int edits) {
  auto files = std::make_shared<MemoryFileSystem>();
  EXPECT_TRUE(files->CreateDirectory("/db"));
  auto versions = VersionSet::Fresh(files, "/db", Tables(files));
  EXPECT_TRUE(versions->StartManifest());
  for (int i = 1; i <= edits; ++i) {
    versions->NoteExisting(TableNumber{static_cast<std::uint64_t>(i)});
    EXPECT_TRUE(versions->Log(EditFor(static_cast<std::uint64_t>(i))));
  }
  return files;
}

std::string Read(FileSystem& files, const std::string& path) {
  return ReadWholeFile(files, path).value();
}

void Replace(MemoryFileSystem& files, const std::string& path, const std::string& bytes) {
  files.SetContent(path, bytes);
}

TEST(VersionEdit, RoundTripsEveryField) {
  VersionEdit edit = EditFor(3);
  edit.removed.push_back({.level = 2, .table = {.birth_level = 1, .number = {77}}});
  edit.next_table = TableNumber{78};
  edit.replica_state = std::string("\0state", 6);
  edit.added.front().table.range_deletes_applied_to = {29};
  edit.added.front().table.half_expired_at = UnixTime(1'800'000'000'000);
  edit.added.front().table.holds_operands = true;
  const SequenceNumber reader{40};
  edit.range_tombstones = RangeSet::Of({{.lower = "", .upper = "b", .sequence = {30}},
                                        {.lower = "k", .upper = std::nullopt, .sequence = {31}}},
                                       {&reader, 1});
  const VersionEdit back = DecodeVersionEdit(Encode(edit)).value();
  EXPECT_EQ(Encode(back), Encode(edit));
  EXPECT_EQ(back.removed.at(0).level, 2);
  EXPECT_EQ(back.replica_state, edit.replica_state);
  EXPECT_EQ(back.added.at(0).table.range_deletes_applied_to, SequenceNumber{29});
  EXPECT_EQ(back.added.at(0).table.half_expired_at, UnixTime(1'800'000'000'000));
  EXPECT_TRUE(back.added.at(0).table.holds_operands);
  EXPECT_EQ(back.range_tombstones.Newest("a", reader), SequenceNumber{30});
  EXPECT_EQ(back.range_tombstones.Newest("z", reader), SequenceNumber{31});
}

TEST(VersionEdit, NamesPackedPagesAsAFeatureSoThatEarlierReleasesRefuseThem) {
  const std::string feature = {11, 64};
  VersionEdit edit = EditFor(3);
  TableMeta& table = edit.added.front().table;
  table.properties.dense.is_settled = table.has_tried_packing = true;
  EXPECT_EQ(Encode(edit).find(feature), std::string::npos);
  table.properties.dense.has_packed_pages = true;
  EXPECT_NE(Encode(edit).find(feature), std::string::npos);
  const TableMeta back = DecodeVersionEdit(Encode(edit)).value().added.at(0).table;
  EXPECT_EQ(back.properties, table.properties);
  EXPECT_TRUE(back.has_tried_packing);
  EXPECT_FALSE(back.holds_operands);
}

TEST(VersionEdit, NarrowsATableOnlyWithinItsKeys) {
  VersionEdit edit = EditFor(3);
  TableMeta& table = edit.added.front().table;
  table.properties.smallest_key = "b";
  table.properties.largest_key = "d";
  for (const std::string key : {"a", "b", "c", "d", "e"}) {
    table.consumed_below = key;
    const Result<VersionEdit> back = DecodeVersionEdit(Encode(edit));
    ASSERT_EQ(back.has_value(), key == "c" || key == "d") << key;
    EXPECT_TRUE(!back || back->added.at(0).table.smallest_key() == key);
  }
}

TEST(VersionEdit, RejectsTruncationInsideField) {
  const std::string whole = Encode(EditFor(3));
  for (std::size_t length = 0; length < whole.size(); ++length) {
    const Result<VersionEdit> edit = DecodeVersionEdit(std::string_view(whole).substr(0, length));
    EXPECT_TRUE(!edit || Encode(*edit).size() == length) << length;
  }
  EXPECT_EQ(DecodeVersionEdit("\x63").error().code, ErrorCode::kUnsupported);
}

TEST(VersionEdit, RejectsSequencesBeyondTheLargest) {
  for (const SequenceNumber sequence : {kSequenceMax, kSequenceMax.Next()}) {
    std::vector<VersionEdit> edits(5, EditFor(3));
    edits[0].last_sequence = sequence;
    edits[1].added.front().table.properties.smallest_sequence = sequence;
    edits[2].added.front().table.properties.largest_sequence = sequence;
    edits[3].added.front().table.range_deletes_applied_to = sequence;
    edits[4].range_tombstones =
        RangeSet::Of({{.lower = "a", .upper = "b", .sequence = sequence}}, {&sequence, 1});
    for (const VersionEdit& edit : edits) {
      EXPECT_EQ(DecodeVersionEdit(Encode(edit)).has_value(), sequence == kSequenceMax);
    }
  }
}

TEST(VersionSet, RecoversLoggedEdits) {
  const auto files = Logged(5);
  const auto versions = VersionSet::Recover(files, "/db", Tables(files)).value();
  EXPECT_EQ(versions->version()->table_count(), 5u);
  EXPECT_EQ(versions->last_sequence(), SequenceNumber{50});
  EXPECT_EQ(versions->min_wal(), WalNumber{5});
  EXPECT_EQ(versions->version()->applied().index, 35u);
  EXPECT_EQ(versions->NewTableNumber(), TableNumber{6});
}

TEST(VersionSet, DetectsMissingEditThatLogReferences) {
  const auto files = Logged(2);
  const auto versions = VersionSet::Recover(files, "/db", Tables(files)).value();
  EXPECT_TRUE(versions->RequireDurable({.manifest = {1}, .edit = 3}));
  EXPECT_EQ(versions->RequireDurable({.manifest = {1}, .edit = 4}).error().context,
            "MANIFEST-000001: ends after 3 edits, but the log was written after edit 4 of "
            "MANIFEST-000001");
}

// Corrupts each byte of both files. Recovery must return the right state or name the file.
TEST(VersionSet, EveryFlippedByteIsDetectedOrHarmless) {
  const auto reference = Logged(4);
  const std::string want =
      Describe(*VersionSet::Recover(reference, "/db", Tables(reference)).value()->version());
  int refused = 0;
  for (const char* name : {"SUPER", "MANIFEST-000001"}) {
    const std::string path = JoinPath("/db", name);
    const std::string original = Read(*reference, path);
    for (std::size_t at = 0; at < original.size(); ++at) {
      std::string damaged = original;
      damaged[at] = static_cast<char>(damaged[at] ^ (1 << (at % 8)));
      Replace(*reference, path, damaged);
      const auto versions = VersionSet::Recover(reference, "/db", Tables(reference));
      if (versions) {
        ASSERT_EQ(Describe(*(*versions)->version()), want) << path << " @" << at;
      } else {
        ++refused;
        ASSERT_NE(versions.error().context.find(name), std::string::npos)
            << versions.error().Describe();
      }
    }
    Replace(*reference, path, original);
  }
  EXPECT_GT(refused, 100);
}

TEST(VersionSet, DetectsEveryManifestTruncation) {
  const auto files = Logged(4);
  const std::string path = "/db/MANIFEST-000001";
  const std::string original = Read(*files, path);
  for (std::size_t length = 0; length < original.size(); ++length) {
    Replace(*files, path, original.substr(0, length));
    const auto versions = VersionSet::Recover(files, "/db", Tables(files));
    ASSERT_FALSE(versions.has_value()) << length;
    ASSERT_EQ(versions.error().code, ErrorCode::kCorruption);
  }
}

TEST(VersionSet, IgnoresTornTailAfterDurableEdits) {
  const auto files = Logged(4);
  const std::string path = "/db/MANIFEST-000001";
  const std::string original = Read(*files, path);
  Replace(*files, path, original + EncodeManifestFrame({1}, original.size(), "x").substr(0, 8));
  EXPECT_EQ(VersionSet::Recover(files, "/db", Tables(files)).value()->version()->table_count(), 4u);
}

TEST(VersionSet, SurvivesPowerLossAtEverySync) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    Random random(seed);
    auto memory = std::make_shared<MemoryFileSystem>();
    auto files = std::make_shared<FaultyFileSystem>(memory);
    ASSERT_TRUE(files->CreateDirectory("/db"));
    std::uint64_t acknowledged = 0;
    auto check = [&] {
      auto clone = memory->CloneAfterPowerLoss(random);
      const auto versions = VersionSet::Recover(clone, "/db", Tables(clone));
      if (!versions) {
        EXPECT_EQ(acknowledged, 0u) << versions.error().Describe();
        return;
      }
      const std::uint64_t tables = (*versions)->version()->table_count();
      EXPECT_TRUE(tables == acknowledged || tables == acknowledged + 1) << tables;
    };
    files->SetHook([&](const Operation&) { check(); });
    auto versions = VersionSet::Fresh(files, "/db", Tables(files));
    ASSERT_TRUE(versions->StartManifest());
    for (std::uint64_t i = 1; i <= 10; ++i) {
      if (i % 4 == 0) {
        ASSERT_TRUE(versions->StartManifest());  // Simulates a rollover.
      }
      ASSERT_TRUE(versions->Log(EditFor(i)));
      acknowledged = i;
    }
  }
}

std::size_t ManifestsIn(FileSystem& files) {
  const std::vector<std::string> names = files.List("/db").value();
  return static_cast<std::size_t>(std::ranges::count_if(
      names, [](const std::string& name) { return ParseManifestName(name).has_value(); }));
}

// Some file systems need space to overwrite data. Frequent rollovers make kNoSpace also hit the
// switch between manifests.
TEST(VersionSet, SurvivesNoSpaceWhileWritingSuper) {
  for (const std::uint64_t roll_over_bytes : {std::uint64_t{1}, VersionSet::kRollOverBytes}) {
    for (const bool half_done : {false, true}) {
      for (std::uint64_t nth = 1; nth <= 6; ++nth) {
        SCOPED_TRACE(std::to_string(nth) + (half_done ? " half done, " : ", ") +
                     std::to_string(roll_over_bytes));
        auto memory = std::make_shared<MemoryFileSystem>();
        auto files = std::make_shared<FaultyFileSystem>(memory);
        ASSERT_TRUE(files->CreateDirectory("/db"));
        auto versions = VersionSet::Fresh(files, "/db", Tables(files));
        versions->set_roll_over_bytes(roll_over_bytes);
        ASSERT_TRUE(versions->StartManifest());
        files->Plant({.kind = OperationKind::kWrite,
                      .name_part = "SUPER",
                      .nth = nth,
                      .for_ever = true,
                      .code = ErrorCode::kNoSpace,
                      .half_done = half_done});
        Random random(nth);
        std::uint64_t logged = 0;
        for (std::uint64_t i = 1; i <= 10; ++i) {
          if (i == 7) {
            files->ClearFaults();
          }
          const Result<void> result = versions->Log(EditFor(i));
          ASSERT_TRUE(result || (i < 7 && result.error().code == ErrorCode::kNoSpace));
          logged += result ? 1 : 0;
          for (const auto& clone :
               {memory->CloneAfterKill(), memory->CloneAfterPowerLoss(random, 0),
                memory->CloneAfterPowerLoss(random)}) {
            const auto recovered = VersionSet::Recover(clone, "/db", Tables(clone));
            ASSERT_TRUE(recovered.has_value()) << recovered.error().Describe();
            ASSERT_EQ((*recovered)->version()->table_count(), logged);
          }
        }
        EXPECT_GT(files->faults_hit(), 0u);
        EXPECT_GE(logged, roll_over_bytes == 1 ? 4u : 10u);
        EXPECT_EQ(ManifestsIn(*files), 1u);
      }
    }
  }
}

TEST(VersionSet, KeepsCleanEndUntilNextManifest) {
  const auto files = Logged(2);
  const CleanEnd end{.segment = {7}, .last_sequence = {100}};
  {
    auto versions = VersionSet::Recover(files, "/db", Tables(files)).value();
    EXPECT_EQ(versions->clean_end(), std::nullopt);
    ASSERT_TRUE(versions->StartManifest());
    ASSERT_TRUE(versions->NoteCleanEnd(end));
  }
  auto versions = VersionSet::Recover(files, "/db", Tables(files)).value();
  EXPECT_EQ(versions->clean_end(), end);
  ASSERT_TRUE(versions->StartManifest());
  EXPECT_EQ(VersionSet::Recover(files, "/db", Tables(files)).value()->clean_end(), std::nullopt);
}

std::vector<std::string> EditsOf(FileSystem& files, const VersionSet& versions) {
  std::vector<std::string> encoded;
  for (const VersionEdit& edit :
       ReadManifest(files, "/db", versions.durable_position()).value().edits) {
    encoded.push_back(Encode(edit));
  }
  return encoded;
}

// This lets `firn levels` show how the tree grew, even after reopening.
TEST(VersionSet, CarriesShortHistoryIntoNextManifest) {
  const auto files = Logged(3);
  std::vector<std::string> before;
  for (int openings = 0; openings < 3; ++openings) {
    auto versions = VersionSet::Recover(files, "/db", Tables(files)).value();
    const std::vector<std::string> found = EditsOf(*files, *versions);
    EXPECT_GE(found.size(), 4u);
    EXPECT_TRUE(std::ranges::equal(before, std::span(found).first(before.size())));
    before = found;
    ASSERT_TRUE(versions->StartManifest());
    EXPECT_EQ(versions->version()->table_count(), 3u);
  }
  {
    auto versions = VersionSet::Recover(files, "/db", Tables(files)).value();
    ASSERT_TRUE(versions->StartManifest());
    VersionEdit large;
    large.applied_index = 100;
    large.replica_state = std::string(std::size_t{300} << 10, 's');
    ASSERT_TRUE(versions->Log(large));
  }
  auto versions = VersionSet::Recover(files, "/db", Tables(files)).value();
  ASSERT_TRUE(versions->StartManifest());
  EXPECT_EQ(EditsOf(*files, *versions).size(), 1u);
  EXPECT_EQ(versions->version()->table_count(), 3u);
}

// Open combines the edits, because there may be thousands of edits and of tables.
TEST(VersionEdit, CombinedEditEqualsSequentialEdits) {
  Random random(3);
  std::vector<VersionEdit> edits;
  auto version = std::make_shared<const Version>();
  for (std::uint64_t number = 1; number <= 200; ++number) {
    VersionEdit edit;
    const auto& level0 = version->level0_newest_first();
    if (!level0.empty() && random.OneIn(3)) {
      const TableMeta& moved = level0[random.Below(level0.size())]->meta();
      edit.removed.push_back({.level = 0, .table = moved.name});
      if (random.OneIn(2) && version->tables(3).empty()) {
        edit.added.push_back({.level = 3, .table = moved});
      }
    } else {
      edit = EditFor(number);
    }
    version = version->Apply(edit, nullptr).value();
    edits.push_back(std::move(edit));
  }
  const VersionEdit sum = Combine(edits).value();
  EXPECT_EQ(Describe(*Version().Apply(sum, nullptr).value()), Describe(*version));
  EXPECT_EQ(sum.min_wal->value * 10, sum.last_sequence->value);

  edits.push_back(EditFor(version->level0_newest_first().front()->meta().name.number.value));
  EXPECT_EQ(Combine(edits).error().code, ErrorCode::kCorruption);
  edits.back() = {};
  edits.back().removed.push_back({.level = 0, .table = {.birth_level = 0, .number = {999}}});
  EXPECT_EQ(Combine(edits).error().context,
            "edit 200: removes L0_999.sst, which is not in level 0");
}

// Models a terabyte of tables and a long manifest. Building a version per edit would time out.
TEST(VersionSet, RecoversAllEditsInOneStep) {
  constexpr std::uint64_t kTables = 16'000;
  constexpr std::uint64_t kFlushes = 150'000;
  VersionEdit everything;
  for (std::uint64_t number = 1; number <= kTables; ++number) {
    TableMeta meta = Meta(number);
    meta.properties.smallest_key = std::to_string(1'000'000 + 2 * number);
    meta.properties.largest_key = std::to_string(1'000'001 + 2 * number);
    everything.added.push_back({.level = 3, .table = std::move(meta)});
  }
  std::string bytes = EncodeManifestHeader({1});
  bytes += EncodeManifestFrame({1}, bytes.size(), Encode(everything));
  for (std::uint64_t number = kTables + 1; number <= kTables + kFlushes; ++number) {
    VersionEdit edit;
    edit.added.push_back({.level = 0, .table = Meta(number)});
    if (number > kTables + 1) {
      edit.removed.push_back({.level = 0, .table = Meta(number - 1).name});
    }
    bytes += EncodeManifestFrame({1}, bytes.size(), Encode(edit));
  }
  const auto files = Logged(0);
  Replace(*files, "/db/MANIFEST-000001", bytes);
  const auto versions = VersionSet::Recover(files, "/db", Tables(files));
  ASSERT_TRUE(versions.has_value()) << versions.error().Describe();
  EXPECT_EQ((*versions)->version()->table_count(), kTables + 1);
}

TEST(Super, FallsBackToTheOtherSlot) {
  const auto files = Logged(2);
  std::string bytes = Read(*files, "/db/SUPER");
  const SuperSlot newest = Superblock::Read(*files, "/db").value();
  bytes[newest.generation % 2 * kSlotBytes + 20] ^= 1;
  Replace(*files, "/db/SUPER", bytes);
  EXPECT_EQ(Superblock::Read(*files, "/db").value().generation, newest.generation - 1);
  bytes[(newest.generation + 1) % 2 * kSlotBytes + 20] ^= 1;
  Replace(*files, "/db/SUPER", bytes);
  EXPECT_EQ(Superblock::Read(*files, "/db").error().context,
            "/db/SUPER: checksum mismatch in both slots");
}

TEST(ManifestFormat, MatchesSpecificationExamples) {
  VersionEdit edit;
  edit.removed.push_back({.level = 0, .table = {.birth_level = 0, .number = {1}}});
  edit.added.push_back({.level = 1, .table = Meta(2)});
  edit.next_table = TableNumber{3};
  edit.min_wal = WalNumber{4};
  edit.last_sequence = SequenceNumber{300};
  golden::RunFile(
      "docs/internals/format/manifest.md", [&](const golden::Command& command) -> std::string {
        if (command.name == "header") {
          return golden::HexDump(EncodeManifestHeader({1}));
        }
        if (command.name == "frame") {
          return golden::HexDump(EncodeManifestFrame({1}, 28, Encode(edit)));
        }
        if (command.name == "super-slot") {
          const SuperSlot slot{.generation = 2, .durable = {.manifest = {1}, .edit = 1}};
          return golden::HexDump(Encode(slot, 0).substr(0, 48));
        }
        if (command.name == "closed-super-slot") {
          const SuperSlot slot{.generation = 3,
                               .durable = {.manifest = {1}, .edit = 1},
                               .clean_end = CleanEnd{.segment = {4}, .last_sequence = {305}}};
          return golden::HexDump(Encode(slot, 1).substr(0, 80));
        }
        return "unknown command";
      });
}

}  // namespace
}  // namespace firn::manifest_test

// SPDX-License-Identifier: Apache-2.0
#include "replica/log/vote_file.h"

#include <gtest/gtest.h>

#include "base/coding.h"
#include "base/crc.h"
#include "base/random.h"
#include "env/testing/faulty_file_system.h"
#include "env/testing/memory_file_system.h"

namespace firn::vote_file_test {
namespace {

constexpr const char* kPath = "/n/VOTE";

class VoteFileTest : public testing::Test {
 protected:
  VoteFileTest() { files_.CreateDirectory("/n").value(); }

  MemoryFileSystem files_;
};

TEST_F(VoteFileTest, RemembersTheLastVoteAcrossPowerLoss) {
  auto file = VoteFile::Create(files_, "/n", {}).value();
  EXPECT_EQ(file->record(), VoteRecord());
  Random random(1);
  for (std::uint64_t term = 1; term <= 5; ++term) {
    const VoteRecord record{.term = {term}, .vote = {term % 3}, .store = 1};
    file->Write(record).value();
    const auto after = files_.CloneAfterPowerLoss(random, 0);
    EXPECT_EQ(VoteFile::Open(*after, "/n").value()->record(), record);
  }
}

TEST_F(VoteFileTest, TornWriteKeepsThePreviousRecord) {
  auto file = VoteFile::Create(files_, "/n", {}).value();
  file->Write({.term = {1}, .vote = {2}, .store = 1}).value();
  const std::string before = ReadWholeFile(files_, kPath).value();
  file->Write({.term = {7}, .vote = {3}, .store = 1}).value();
  // The crash comes during the first of the two writes, which goes to slot 1.
  const std::string after =
      before.substr(0, kSlotBytes) + ReadWholeFile(files_, kPath).value().substr(kSlotBytes);
  for (std::size_t torn = 0; torn < before.size(); ++torn) {
    if (before[torn] == after[torn]) {
      continue;
    }
    std::string bytes = after;
    bytes[torn] = before[torn];
    files_.SetContent(kPath, bytes);
    EXPECT_EQ(VoteFile::Open(files_, "/n").value()->record().term, (Term{1})) << torn;
  }
}

TEST_F(VoteFileTest, DamageToOneSlotNeverRestoresAnOlderVote) {
  auto file = VoteFile::Create(files_, "/n", {}).value();
  file->Write({.term = {7}, .store = 1}).value();
  const VoteRecord record{{7}, {3}, 1, {5, {2}, 6}, {{4}, 4096, {9}}, {}, true};
  file->Write(record).value();
  const std::string intact = ReadWholeFile(files_, kPath).value();
  for (const std::size_t slot : {std::size_t{0}, kSlotBytes}) {
    for (std::size_t offset = slot; offset < slot + 160; ++offset) {
      std::string bytes = intact;
      bytes[offset] ^= 4;
      files_.SetContent(kPath, bytes);
      EXPECT_EQ(VoteFile::Open(files_, "/n").value()->record(), record) << offset;
      bytes.replace(offset, slot + 160 - offset, slot + 160 - offset, '\0');
      files_.SetContent(kPath, bytes);
      EXPECT_EQ(VoteFile::Open(files_, "/n").value()->record(), record) << "zeros from " << offset;
    }
  }
}

TEST_F(VoteFileTest, ReadsAFileOfAnEarlierReleaseOnlyIfBothSlotsAreIntact) {
  const VoteRecord voted{.term = {7}, .vote = {3}, .store = 1};
  std::string bytes = Encode(VoteSlot{4, {.term = {7}, .store = 1}, false}, 0) +
                      Encode(VoteSlot{5, voted, false}, 1);
  files_.SetContent(kPath, bytes);
  EXPECT_EQ(VoteFile::Open(files_, "/n").value()->record(), voted);
  bytes[kSlotBytes + 20] ^= 1;
  files_.SetContent(kPath, bytes);
  EXPECT_EQ(VoteFile::Open(files_, "/n").error().code, ErrorCode::kCorruption);
}

TEST_F(VoteFileTest, EarlierReleasesReadItUnlessTheNodeIsInDoubt) {
  constexpr SlotFormat kReleased{"VOTE", "FIRNVOTE", 1, 24};
  VoteSlot slot{.generation = 2, .record = {.term = {7}, .has_other_voters = true}};
  EXPECT_TRUE(DecodeSlot(kReleased, Encode(slot, 0), 0).value());
  slot.record.loss = {PossibleLoss::Kind::kLog, {{7}, {9}}};
  EXPECT_EQ(DecodeSlot(kReleased, Encode(slot, 0), 0).error().code, ErrorCode::kUnsupported);
  EXPECT_EQ(DecodeVoteSlot(Encode(slot, 0), 0).value()->record, slot.record);
}

TEST_F(VoteFileTest, TwoBadSlotsOrAMissingFileAreCorruption) {
  auto file = VoteFile::Create(files_, "/n", {}).value();
  file->Write({.term = {9}, .vote = {1}, .store = 1}).value();
  std::string bytes = ReadWholeFile(files_, kPath).value();
  bytes[20] ^= 1;
  bytes[kSlotBytes + 20] ^= 1;
  files_.SetContent(kPath, bytes);
  EXPECT_EQ(VoteFile::Open(files_, "/n").error().code, ErrorCode::kCorruption);
  EXPECT_EQ(VoteFile::Create(files_, "/n", {}).error().code, ErrorCode::kAlreadyExists);
  file.reset();
  files_.Delete(kPath).value();
  EXPECT_EQ(
      VoteFile::Open(files_, "/n").error(),
      (Error{ErrorCode::kCorruption, "/n/VOTE: file is missing, so this node's vote is lost"}));
}

TEST_F(VoteFileTest, RejectsANewerVersion) {
  VoteFile::Create(files_, "/n", {}).value();
  std::string bytes = Encode(VoteSlot{.generation = 1, .record = {{1}, {1}, 1}}, 1);
  bytes[8] = 3;
  const std::uint32_t crc = Crc32c(std::string_view(bytes).substr(0, 48), 1);
  StoreLittle(bytes.data() + 48, crc);
  EXPECT_EQ(DecodeVoteSlot(bytes, 1).error().code, ErrorCode::kUnsupported);
  EXPECT_FALSE(DecodeVoteSlot(bytes, 0).value()) << "a slot copied over the other";
}

TEST_F(VoteFileTest, AFailedSyncIsAnError) {
  const auto memory = std::make_shared<MemoryFileSystem>();
  FaultyFileSystem faulty(memory);
  faulty.CreateDirectory("/n").value();
  auto file = VoteFile::Create(faulty, "/n", {}).value();
  faulty.Plant({.kind = OperationKind::kSync});
  EXPECT_FALSE(file->Write({.term = {2}, .vote = {1}, .store = 1}));
}

}  // namespace
}  // namespace firn::vote_file_test

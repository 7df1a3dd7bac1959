// SPDX-License-Identifier: Apache-2.0
#include "replica/raft_log.h"

#include <gtest/gtest.h>

#include "base/coding.h"
#include "base/hash.h"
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
  const std::string after = ReadWholeFile(files_, kPath).value();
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
  bytes[8] = 2;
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

// SPDX-License-Identifier: Apache-2.0
//
// tests/etcd/takeover_test.py reads the logs of real servers. These are the cases that a server
// does not produce on request.
#include "cluster/takeover/etcd_wal.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/coding.h"
#include "base/crc.h"
#include "env/testing/memory_file_system.h"
#include "etcd/wal.pb.h"
#include "replica/types/identity.h"

namespace firn::cluster::etcd_wal_test {
namespace {

using etcd_wal::Record;
using Indexes = std::vector<std::uint64_t>;

constexpr const char* kPut = "\x22\x03\x0a\x01k";
constexpr const char* kNoOp = "";

class EtcdWalTest : public testing::Test {
 protected:
  EtcdWalTest() {
    files_.CreateDirectory("/wal").value();
    BeginFile(0);
  }

  void BeginFile(std::uint64_t index) {
    paths_.push_back("/wal/" + FormatId(paths_.size()) + "-" + FormatId(index) + ".wal");
    files_.CreateAppendable(paths_.back()).value();
    bytes_.clear();
    Add(Record::CHECKSUM, "");
    etcd_wal::Metadata metadata;
    metadata.set_member(7);
    Add(Record::METADATA, metadata.SerializeAsString());
  }
  void Add(Record::Type type, const std::string& data) {
    Record record;
    record.set_type(type);
    record.set_checksum(checksum_ = Crc32c(data, checksum_));
    record.set_data(data);
    const std::uint64_t size = record.ByteSizeLong();
    const std::uint64_t padding = (8 - size % 8) % 8;
    PutLittle(bytes_, size | (padding == 0 ? 0 : (0x80 | padding) << 56));
    bytes_ += record.SerializeAsString() + std::string(padding, '\0');
    files_.SetContent(paths_.back(), bytes_ + std::string(64, '\0'));
  }
  void AddEntry(std::uint64_t index, const std::string& request) {
    etcd_wal::Entry entry;
    entry.set_index(index);
    entry.set_data(request);
    Add(Record::ENTRY, entry.SerializeAsString());
  }
  // Returns {0} if the log is refused.
  Indexes WritesAfter(std::uint64_t index) {
    const Result<EtcdWal> wal = ReadEtcdWal(files_, "/wal", index);
    if (!wal) {
      EXPECT_EQ(wal.error().code, ErrorCode::kCorruption);
      return {0};
    }
    Indexes indexes;
    for (const EtcdWrite& write : wal->writes) {
      indexes.push_back(write.index);
    }
    return indexes;
  }

  MemoryFileSystem files_;
  std::vector<std::string> paths_;
  std::string bytes_;
  std::uint32_t checksum_ = 0;
};

TEST_F(EtcdWalTest, ANewLeadersEntryReplacesTheTail) {
  for (std::uint64_t index = 1; index <= 4; ++index) {
    AddEntry(index, kPut);
  }
  EXPECT_EQ(WritesAfter(1), (Indexes{2, 3, 4}));
  BeginFile(5);
  AddEntry(3, kNoOp);
  EXPECT_EQ(WritesAfter(1), Indexes{2});
}

TEST_F(EtcdWalTest, UnknownRequestsAndALeadersSnapshotCountAsWrites) {
  AddEntry(1, "\x82\x7d\x01x");  // Field 2000.
  AddEntry(2, "\xff");
  etcd_wal::SnapshotMark mark;
  mark.set_index(9);
  Add(Record::SNAPSHOT, mark.SerializeAsString());
  AddEntry(10, kNoOp);
  EXPECT_EQ(WritesAfter(0), (Indexes{1, 2, 9}));
  EXPECT_EQ(WritesAfter(9), Indexes{});
}

TEST_F(EtcdWalTest, NeedsOnlyTheFilesAfterTheIndexAndAllOfThose) {
  for (std::uint64_t index = 1; index <= 6; ++index) {
    if (index == 3 || index == 5) {
      BeginFile(index);
    }
    AddEntry(index, kPut);
  }
  files_.Delete(paths_[1]).value();
  EXPECT_EQ(WritesAfter(1), Indexes{0});
  files_.SetContent(paths_[0], "never read");
  EXPECT_EQ(WritesAfter(5), Indexes{6});
  files_.Delete(paths_[0]).value();
  EXPECT_EQ(WritesAfter(3), Indexes{0});
}

TEST_F(EtcdWalTest, RefusesACommitBeyondItsEntriesAndASecondMember) {
  etcd_wal::HardState state;
  state.set_commit(1);
  Add(Record::HARD_STATE, state.SerializeAsString());
  EXPECT_EQ(WritesAfter(0), Indexes{0});
  AddEntry(1, kPut);
  EXPECT_EQ(WritesAfter(0), Indexes{1});
  Add(Record::METADATA, "\x08\x02");
  EXPECT_EQ(WritesAfter(0), Indexes{0});
}

TEST_F(EtcdWalTest, DamageNeverHidesAWrite) {
  AddEntry(1, kNoOp);
  AddEntry(2, kPut);
  AddEntry(3, kNoOp);
  for (std::size_t bit = 0; bit < 8 * bytes_.size(); ++bit) {
    std::string flipped = bytes_;
    flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ (1 << bit % 8));
    files_.SetContent(paths_[0], flipped);
    const Indexes writes = WritesAfter(0);
    EXPECT_TRUE(writes == Indexes{0} || writes == Indexes{2}) << bit;
  }
  for (std::size_t offset = 0; offset + 16 < bytes_.size(); offset += 8) {
    files_.SetContent(paths_[0], std::string(bytes_).replace(offset, 8, 8, '\0'));
    EXPECT_EQ(WritesAfter(0), Indexes{0}) << offset;
  }
}

}  // namespace
}  // namespace firn::cluster::etcd_wal_test

// SPDX-License-Identifier: Apache-2.0
#include "cluster/member/node_keys.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <fstream>
#include <map>
#include <thread>

#include "env/posix_file_system.h"
#include "env/testing/temporary_directory.h"

namespace firn::cluster::node_keys_test {
namespace {

// Fakes the replicated store with a map.
class NodeKeysTest : public testing::Test {
 protected:
  std::unique_ptr<NodeKeys> OpenKeys(const Identity& identity) {
    const std::string directory = directory_ / FormatId(identity.directory);
    static_cast<void>(PosixFileSystem()->CreateDirectory(directory));
    return std::make_unique<NodeKeys>(
        NodeKeys::Cluster{
            .identity = identity,
            .members = [this] { return members_; },
            .read = [this](const std::string& row) -> Result<std::optional<std::string>> {
              MutexLock lock(mutex_);
              const auto found = rows_.find(row);
              return found == rows_.end() ? std::nullopt : std::optional(found->second);
            },
            .write = [this](const std::string& row, const std::string& value) -> Result<void> {
              MutexLock lock(mutex_);
              rows_[row] = value;
              ++writes_;
              return {};
            }},
        directory, clock_);
  }
  std::unique_ptr<NodeKeys> Join(const Identity& identity) {
    MemberStatus& member = members_.emplace_back();
    member.id = identity.node;
    member.member.directory = FormatId(identity.directory);
    return OpenKeys(identity);
  }
  std::string KeyFileOf(const Identity& identity) const {
    return directory_ / FormatId(identity.directory) + "/" + std::string(kNodeKeyFileName);
  }

  static constexpr Identity kOne{.cluster = 7, .node = {1}, .directory = 0x11};
  static constexpr Identity kTwo{.cluster = 7, .node = {2}, .directory = 0x22};

  TemporaryDirectory directory_;
  ManualClock clock_;
  std::vector<MemberStatus> members_;
  Mutex mutex_;
  std::map<std::string, std::string> rows_ FIRN_GUARDED_BY(mutex_);
  int writes_ FIRN_GUARDED_BY(mutex_) = 0;
};

TEST_F(NodeKeysTest, EveryMemberVerifiesWhatAMemberSigned) {
  const auto one = Join(kOne);
  const auto two = Join(kTwo);
  const std::string signature = one->Sign("token", "bytes").value();
  for (NodeKeys* keys : {one.get(), two.get()}) {
    EXPECT_TRUE(keys->Verify({1}, "token", "bytes", signature).value());
    EXPECT_FALSE(keys->Verify({1}, "token", "other", signature).value());
    EXPECT_FALSE(keys->Verify({1}, "join", "bytes", signature).value());
    EXPECT_FALSE(keys->Verify({2}, "token", "bytes", signature).value());
    EXPECT_FALSE(keys->Verify({3}, "token", "bytes", signature).value());
    EXPECT_FALSE(keys->Verify({1}, "token", "bytes", "").value());
  }
}

TEST_F(NodeKeysTest, CreatesKeyLazilyWithOwnerOnlyPermissions) {
  const auto keys = Join(kOne);
  struct stat about{};
  EXPECT_NE(::stat(KeyFileOf(kOne).c_str(), &about), 0);
  const std::string signature = keys->Sign("token", "bytes").value();
  ASSERT_EQ(::stat(KeyFileOf(kOne).c_str(), &about), 0);
  EXPECT_EQ(about.st_mode & 0777, 0600U);
  // After a restart, the node reuses the key without republishing it.
  const auto restarted = OpenKeys(kOne);
  EXPECT_TRUE(restarted->Verify({1}, "token", "bytes", signature).value());
  EXPECT_EQ(restarted->Sign("token", "bytes").value(), signature);
  MutexLock lock(mutex_);
  EXPECT_EQ(writes_, 1);
  EXPECT_EQ(rows_.begin()->second.size(), 1 + 1 + 16 + 1 + 32U);  // No private key.
}

TEST_F(NodeKeysTest, ConcurrentFirstCallersShareOneKey) {
  const auto keys = Join(kOne);
  std::vector<std::string> signatures(8);
  std::vector<std::thread> callers;
  callers.reserve(signatures.size());
  for (std::string& signature : signatures) {
    callers.emplace_back([&] { signature = keys->Sign("token", "bytes").value(); });
  }
  for (std::thread& caller : callers) {
    caller.join();
  }
  EXPECT_EQ(signatures, std::vector<std::string>(8, signatures[0]));
  MutexLock lock(mutex_);
  EXPECT_EQ(writes_, 1);
}

TEST_F(NodeKeysTest, StillRecognizesWhatARemovedNodeSigned) {
  const auto one = Join(kOne);
  const std::string signature = Join(kTwo)->Sign("token", "bytes").value();
  members_.pop_back();
  EXPECT_TRUE(one->VerifyEvenIfRemoved({2}, "token", "bytes", signature).value());
  EXPECT_FALSE(one->VerifyEvenIfRemoved({2}, "token", "other", signature).value());
  EXPECT_FALSE(one->VerifyEvenIfRemoved({3}, "token", "bytes", signature).value());
}

TEST_F(NodeKeysTest, RejectsSignaturesOfRemovedNode) {
  const auto one = Join(kOne);
  const auto two = Join(kTwo);
  const std::string signature = two->Sign("token", "bytes").value();
  ASSERT_TRUE(one->Verify({2}, "token", "bytes", signature).value());
  const std::uint64_t generation = one->Generation().value();
  members_.pop_back();
  clock_.Advance(NodeKeys::kRefreshInterval);
  EXPECT_FALSE(one->Verify({2}, "token", "bytes", signature).value());
  EXPECT_NE(one->Generation().value(), generation);
}

TEST_F(NodeKeysTest, RestoredClusterRejectsOldSignatures) {
  const auto one = Join(kOne);
  const std::string signature = one->Sign("token", "bytes").value();
  // Same store and node id, but new cluster and directory ids.
  members_.clear();
  constexpr Identity kRestored{.cluster = 8, .node = {1}, .directory = 0x33};
  const auto restored = Join(kRestored);
  EXPECT_FALSE(restored->Verify({1}, "token", "bytes", signature).value());
  const std::string own = restored->Sign("token", "bytes").value();
  EXPECT_TRUE(restored->Verify({1}, "token", "bytes", own).value());
  EXPECT_FALSE(restored->Verify({1}, "token", "bytes", signature).value());
}

TEST_F(NodeKeysTest, ReplacesAMissingOrCorruptKeyFile) {
  const auto one = Join(kOne);
  const auto two = Join(kTwo);
  const std::string former = one->Sign("token", "bytes").value();
  ASSERT_TRUE(two->Verify({1}, "token", "bytes", former).value());
  ASSERT_TRUE(PosixFileSystem()->Delete(KeyFileOf(kOne)));
  const std::string latter = OpenKeys(kOne)->Sign("token", "bytes").value();
  EXPECT_TRUE(two->Verify({1}, "token", "bytes", latter).value());  // No refresh delay.
  EXPECT_FALSE(two->Verify({1}, "token", "bytes", former).value());

  std::ofstream(KeyFileOf(kOne)) << "no key";
  const std::string replaced = OpenKeys(kOne)->Sign("token", "bytes").value();
  EXPECT_TRUE(two->Verify({1}, "token", "bytes", replaced).value());
  EXPECT_FALSE(two->Verify({1}, "token", "bytes", latter).value());
}

}  // namespace
}  // namespace firn::cluster::node_keys_test

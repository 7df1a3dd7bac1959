// SPDX-License-Identifier: Apache-2.0
#include "server/firn/address_conflict.h"

#include <gtest/gtest.h>

namespace firn::server::address_conflict_test {
namespace {

Member At(const std::string& directory, const std::string& peer_address) {
  return {.directory = directory, .peer_address = peer_address, .client_address = "c:1"};
}

class AddressConflictTest : public testing::Test {
 protected:
  AddressConflictTest() {
    for (const std::uint64_t id : {1U, 2U}) {
      MemberStatus& member = members_.emplace_back();
      member.id = {id};
      member.member = At("d" + std::to_string(id), "n" + std::to_string(id) + ":1");
    }
  }
  AddressConflict LookFor(const Member& newcomer) {
    return FindAddressConflict(newcomer, members_, [this](NodeId id) { return reach_[id]; });
  }

  std::vector<MemberStatus> members_;
  std::map<NodeId, PeerReach> reach_;
};

TEST_F(AddressConflictTest, ANewAddressIsFree) {
  const AddressConflict conflict = LookFor(At("d3", "n3:1"));
  EXPECT_FALSE(conflict.refusal);
  EXPECT_EQ(conflict.lost, NodeId{});
}

TEST_F(AddressConflictTest, NewcomerReplacesUnreachableMemberAtSameAddress) {
  EXPECT_EQ(LookFor(At("d3", "n2:1")).lost, NodeId{2});
  for (const PeerReach& there :
       {PeerReach{.has_incoming = true, .advertised = "n2:1", .address = {}},
        PeerReach{.has_incoming = false, .advertised = {}, .address = "n2:1"}}) {
    reach_[{2}] = there;
    const AddressConflict conflict = LookFor(At("d3", "n2:1"));
    ASSERT_TRUE(conflict.refusal);
    EXPECT_NE(conflict.refusal->text.find("node 2 is at n2:1 and is still running"),
              std::string::npos);
  }
}

TEST_F(AddressConflictTest, MemberMayMoveUnlessActiveAtOldAddress) {
  EXPECT_FALSE(LookFor(At("d2", "new:1")).refusal);
  reach_[{2}] = {.has_incoming = true, .advertised = "new:1", .address = {}};
  EXPECT_FALSE(LookFor(At("d2", "new:1")).refusal);
  reach_[{2}] = {.has_incoming = true, .advertised = "n2:1", .address = {}};
  const AddressConflict conflict = LookFor(At("d2", "new:1"));
  ASSERT_TRUE(conflict.refusal);
  EXPECT_NE(conflict.refusal->text.find("a copy of the same directory"), std::string::npos);
}

}  // namespace
}  // namespace firn::server::address_conflict_test

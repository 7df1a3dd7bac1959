// SPDX-License-Identifier: Apache-2.0
#include "server/firn/operator_validation.h"

#include <gtest/gtest.h>

namespace firn::server::operator_validation_test {
namespace {

v1::AddMemberRequest Joiner() {
  v1::AddMemberRequest request;
  request.set_peer_address("node4:7201");
  request.set_client_address("[::1]:7101");
  request.set_directory_id("0123456789abcdef");
  return request;
}

TEST(OperatorDemand, AddMemberKeepsIdsAndAddresses) {
  v1::AddMemberRequest request = Joiner();
  request.set_node_id(7);
  const auto validated = std::get<MembershipRequest>(Validate(request, {}));
  EXPECT_EQ(validated.kind, MembershipRequest::Kind::kAdd);
  EXPECT_EQ(validated.node, NodeId{7});
  EXPECT_EQ(validated.member, (Member{"0123456789abcdef", "node4:7201", "[::1]:7101"}));
}

TEST(OperatorDemand, RejectsInvalidAddress) {
  for (const std::string& address :
       {std::string(), std::string(":1"), std::string("a:"), std::string("a"), std::string("a:b"),
        std::string("a:123456"), std::string("a b:1"), std::string("\0:1", 3),
        std::string(300, 'a') + ":1"}) {
    v1::AddMemberRequest request = Joiner();
    request.set_peer_address(address);
    const auto validated = Validate(request, {});
    ASSERT_TRUE(std::holds_alternative<RpcError>(validated)) << address;
    EXPECT_EQ(std::get<RpcError>(validated).code, rpc::RpcCode::kInvalidArgument);
  }
}

TEST(OperatorDemand, RejectsInvalidDirectoryId) {
  for (const char* id : {"", "0123456789abcde", "0123456789abcdefa", "0123456789ABCDEF"}) {
    v1::AddMemberRequest request = Joiner();
    request.set_directory_id(id);
    EXPECT_TRUE(std::holds_alternative<RpcError>(Validate(request, {}))) << id;
  }
}

TEST(OperatorDemand, RejectsNodeIdZero) {
  v1::RemoveMemberRequest removal;
  EXPECT_TRUE(std::holds_alternative<RpcError>(Validate(removal)));
  removal.set_node_id(3);
  EXPECT_EQ(std::get<MembershipRequest>(Validate(removal)).node, NodeId{3});
  v1::PromoteMemberRequest promotion;
  EXPECT_TRUE(std::holds_alternative<RpcError>(Validate(promotion)));
  promotion.set_node_id(3);
  EXPECT_EQ(std::get<MembershipRequest>(Validate(promotion)).kind,
            MembershipRequest::Kind::kPromote);
}

TEST(OperatorDemand, RejectsCompactingLastLevelOrBeyond) {
  v1::TriggerCompactionRequest request;
  request.set_level(5);
  EXPECT_EQ(std::get<LevelsToCompact>(Validate(request)).level, 5);
  for (const std::uint32_t level : {6U, 7U, 0xffffffffU}) {
    request.set_level(level);
    EXPECT_TRUE(std::holds_alternative<RpcError>(Validate(request))) << level;
  }
}

}  // namespace
}  // namespace firn::server::operator_validation_test

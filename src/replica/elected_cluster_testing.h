// SPDX-License-Identifier: Apache-2.0
//
// A simulated cluster that has a leader, with requests that step it until they are answered.
#pragma once

#include <gtest/gtest.h>

#include "replica/client_testing.h"

namespace firn {

class ElectedCluster {
 public:
  explicit ElectedCluster(std::uint64_t count, std::uint64_t seed = 1) : world(count, seed) {
    ElectLeader(world);
    world.Steps(20);
  }

  TestReplica& leader() {
    EXPECT_TRUE(world.StepUntil([&] { return world.Leader() != nullptr; }));
    return *world.Leader();
  }
  CommandReply Put(const std::string& key, const std::string& value) {
    CommandReply reply;
    for (int attempt = 0; attempt < 20 && reply.status != CommandStatus::kDone; ++attempt) {
      Write& write = client.Put(leader(), key, value);
      EXPECT_TRUE(world.StepUntil([&] { return write.reply.has_value(); }));
      reply = write.reply.value_or(CommandReply());
      world.Step();
    }
    return reply;
  }
  // The values start with `tag` and do not compress.
  void Fill(int count, std::size_t value_bytes, const std::string& tag) {
    Random random(value_bytes);
    for (int i = 0; i < count; ++i) {
      std::string value = tag;
      while (value.size() < tag.size() + value_bytes) {
        value += static_cast<char>(random.Below(256));
      }
      client.Put(leader(), "key" + std::to_string(i), value);
      world.Step();
    }
    EXPECT_EQ(Put("filled", tag).status, CommandStatus::kDone);
  }
  MembershipReply Change(const MembershipRequest& request) {
    std::optional<MembershipReply> reply;
    leader().driver().ChangeMembership(request, [&](const MembershipReply& came) { reply = came; });
    EXPECT_TRUE(world.StepUntil([&] { return reply.has_value(); }));
    return reply.value_or(MembershipReply());
  }
  MembershipReply Add(std::uint64_t id) {
    return Change({.kind = MembershipRequest::Kind::kAdd,
                   .node = {id},
                   .member = TestReplica::MemberOf({id})});
  }
  MembershipReply Promote(std::uint64_t id) {
    return Change({.kind = MembershipRequest::Kind::kPromote, .node = {id}, .member = {}});
  }
  MembershipReply Remove(std::uint64_t id) {
    return Change({.kind = MembershipRequest::Kind::kRemove, .node = {id}, .member = {}});
  }
  bool CatchesUp(std::uint64_t id) {
    return world.StepUntil([&] {
      TestReplica* leads = world.Leader();
      return leads != nullptr && world.node(id).is_up() &&
             world.node(id).driver().applied() == leads->driver().applied();
    });
  }
  void ExpectSame(std::uint64_t id) {
    EXPECT_TRUE(CatchesUp(id));
    EXPECT_EQ(world.node(id).machine().state().checksum, leader().machine().state().checksum);
    EXPECT_EQ(ValueAt(world.node(id), "filled"), ValueAt(leader(), "filled"));
    EXPECT_EQ(ValueAt(world.node(id), "key0"), ValueAt(leader(), "key0"));
  }

  TestCluster world;
  Client client;
};

}  // namespace firn

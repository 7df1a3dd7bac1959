// SPDX-License-Identifier: Apache-2.0

#include "replica/state/replica_state.h"

#include <gtest/gtest.h>

#include <sstream>

#include "base/coding.h"
#include "golden/golden.h"
#include "replica/state/state_machine_testing.h"

namespace firn::replica_state_test {
namespace {

TEST(ReplicaStateFormat, RoundTripsAndRejectsMalformedInput) {
  const std::string bytes = Encode(kInitial);
  EXPECT_EQ(DecodeReplicaState(bytes).value(), kInitial);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(DecodeReplicaState(bytes.substr(0, size))) << size;
  }
  EXPECT_FALSE(DecodeReplicaState(bytes + "x"));
  ReplicaState stamped = kInitial;
  stamped.stamp = {.era = 3, .time = std::chrono::milliseconds(1'800'000'000'000)};
  EXPECT_EQ(DecodeReplicaState(Encode(stamped)).value(), stamped);
  std::string newer = bytes;
  newer[0] = 9;
  EXPECT_EQ(DecodeReplicaState(newer).error().code, ErrorCode::kUnsupported);
}

std::vector<NodeId> NodesOf(const std::string& list) {
  std::vector<NodeId> nodes;
  std::istringstream numbers(list);
  for (std::string number; std::getline(numbers, number, ',');) {
    nodes.push_back({std::stoull(number)});
  }
  return nodes;
}

std::string StateOf(const golden::Command& command) {
  const auto number = [&](const char* name) { return std::stoull(command.Get(name)); };
  ReplicaState state{.index = {number("index")},
                     .term = {number("term")},
                     .membership = {.voters = NodesOf(command.Get("voters")),
                                    .learners = NodesOf(command.Get("learners")),
                                    .outgoing_voters = NodesOf(command.Get("outgoing")),
                                    .leaves_automatically = command.named.contains("outgoing")},
                     .members = {},
                     .largest_node = {number("largest")},
                     .clock_ms = number("clock_ms"),
                     .checksum = number("checksum"),
                     .min_log_segment = {number("min_log_segment")}};
  for (const std::string& line : command.input) {
    NodeId node;
    Member member;
    std::istringstream(line) >> node.value >> member.directory >> member.peer_address >>
        member.client_address;
    state.members[node] = member;
  }
  return golden::HexDump(Encode(state));
}

// The outcomes and checksum after applying one entry, whose data is the input.
std::string ChecksumOf(const golden::Command& command) {
  std::string data;
  for (const std::string& line : command.input) {
    std::istringstream bytes(line);
    for (unsigned byte = 0; bytes >> std::hex >> byte;) {
      data.push_back(static_cast<char>(byte));
    }
  }
  const LogEntry entry{.term = {std::stoull(command.Get("term"))},
                       .index = {std::stoull(command.Get("index"))},
                       .kind = EntryKind::kData,
                       .data = data};
  Replayer replica;
  std::string text;
  for (const Outcome& outcome : replica.Apply(entry)) {
    text += "outcome code=" + std::to_string(static_cast<int>(outcome.code)) +
            " revision=" + std::to_string(outcome.revision) + "\n";
  }
  std::string checksum;
  PutLittle(checksum, replica.machine().state().checksum);
  return text + golden::HexDump(checksum);
}

// The rows of a session that is opened and used once.
std::string RowsOf(const golden::Command& command) {
  const auto number = [&](const char* name) { return std::stoull(command.Get(name)); };
  TestEngine engine;
  engine.Open(ReplicaOptions()).value();
  SessionTable table(engine.engine());
  std::string operations;
  const std::string owner = command.Get("owner");
  std::uint64_t count =
      table.Open(number("id"), {.user = owner, .now_ms = number("opened_ms")}, operations);
  count += table.Remember(
      {.session = number("id"), .sequence = number("sequence")},
      {.code = static_cast<Outcome::Code>(number("code")), .revision = number("revision")},
      {.user = owner, .now_ms = number("now_ms")}, operations);
  std::string text;
  VisitOperations(operations, [&](const BatchOperation& put) -> Result<void> {
    text += "key\n" + golden::HexDump(put.key) + "value\n" + golden::HexDump(put.value);
    --count;
    return {};
  }).value();
  EXPECT_EQ(count, 0u);
  return text;
}

// The worked examples of docs/internals/format/replica-state.md.
TEST(ReplicaStateFormat, MatchesTheDocumentation) {
  golden::RunFile("docs/internals/format/replica-state.md", [](const golden::Command& command) {
    if (command.name == "checksum") {
      return ChecksumOf(command);
    }
    return command.name == "session" ? RowsOf(command) : StateOf(command);
  });
}

}  // namespace

}  // namespace firn::replica_state_test

// SPDX-License-Identifier: Apache-2.0
//
// Checks the RPC error mapping against testdata/refusals.golden.
#include "server/member/rpc_error.h"

#include <google/protobuf/any.pb.h>
#include <google/protobuf/io/coded_stream.h>
#include <gtest/gtest.h>

#include "golden/golden.h"

namespace firn::server::rpc_error_test {
namespace {

std::string Describe(const RpcError& refusal) {
  const rpc::RpcStatus status = StatusOf(refusal);
  std::string text(Name(status.code));
  text += "\n  " + status.message;
  for (const auto& [name, value] : status.trailers) {
    if (!name.ends_with("-bin")) {
      text.append("\n  ").append(name).append(": ").append(value);
    }
  }
  text.append("\n  ").append(Name(status.cause)).append(", ").append(Name(status.effect));
  return text + "\n";
}

std::string DescribeStatuses(RequestKind kind, const LeaderHint& leader) {
  const char* reason = kind == RequestKind::kMembership ? "node 4 must catch up first" : "";
  std::string text;
  for (const CommandStatus status :
       {CommandStatus::kNotLeader, CommandStatus::kOverloaded, CommandStatus::kUnknown,
        CommandStatus::kStopped, CommandStatus::kTooStale, CommandStatus::kRefused,
        CommandStatus::kFull, CommandStatus::kUnfit, CommandStatus::kColdRows}) {
    text += std::string(Name(status)) + ": " + Describe(RpcErrorOf(status, kind, leader, reason));
  }
  return text;
}

std::string DescribeErrors() {
  std::string text;
  for (int code = 0; code <= static_cast<int>(ErrorCode::kClosed); ++code) {
    text += Describe(RpcErrorOf(Error{static_cast<ErrorCode>(code), "what happened where"}));
  }
  return text;
}

std::string DescribeOutcomes() {
  std::string text;
  for (const Outcome::Code code :
       {Outcome::Code::kApplied, Outcome::Code::kConditionFailed, Outcome::Code::kUnknownSession,
        Outcome::Code::kForgotten, Outcome::Code::kAuthChanged, Outcome::Code::kNoKeyspace,
        Outcome::Code::kReservedKey, Outcome::Code::kKeysUnderMark, Outcome::Code::kValueTooLarge,
        Outcome::Code::kTooManyKeyspaces, Outcome::Code::kClocksDisagree}) {
    const auto refusal = RpcErrorOf(Outcome{.code = code, .revision = 7});
    text += std::to_string(static_cast<int>(code)) + ": " +
            (refusal ? Describe(*refusal) : std::string("answered\n"));
  }
  return text;
}

std::string DescribeOwn() {
  return Describe(InvalidRequest("the key is empty: use at least one byte")) +
         Describe(Overloaded(CauseOf(Limit::kStreamedScans), "too many streaming scans", 1'000)) +
         Describe(ScanExpired("the snapshot at revision 9 has expired")) + Describe(Draining()) +
         Describe(Cancelled()) + Describe(KeysHeld(RequestKind::kRead)) +
         Describe(KeysHeld(RequestKind::kWrite));
}

TEST(Refusals, MatchGoldenFile) {
  golden::RunFile("src/server/member/testdata/refusals.golden", [](const golden::Command& command) {
    const LeaderHint leader{.node = {3}, .address = "10.0.0.3:7101"};
    const bool has_leader = command.Get("leader") == "known";
    if (command.name == "statuses") {
      const std::string kind = command.Get("asked");
      return DescribeStatuses(kind == "write"  ? RequestKind::kWrite
                              : kind == "read" ? RequestKind::kRead
                                               : RequestKind::kMembership,
                              has_leader ? leader : LeaderHint{});
    }
    if (command.name == "errors") {
      return DescribeErrors();
    }
    return command.name == "outcomes" ? DescribeOutcomes() : DescribeOwn();
  });
}

// The bytes are a google.rpc.Status: code, message, one detail.
TEST(Refusals, CarryReasonInStatusDetails) {
  const RpcError refusal =
      RpcErrorOf(CommandStatus::kNotLeader, RequestKind::kWrite, {.node = {3}, .address = "h:1"});
  const std::string bytes = StatusOf(refusal).trailers.front().second;
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const std::uint8_t*>(bytes.data()),
                                            static_cast<int>(bytes.size()));
  std::uint32_t code = 0;
  std::uint32_t length = 0;
  std::string message;
  std::string packed;
  ASSERT_EQ(in.ReadTag(), 1U << 3);
  ASSERT_TRUE(in.ReadVarint32(&code));
  EXPECT_EQ(code, static_cast<std::uint32_t>(rpc::RpcCode::kFailedPrecondition));
  ASSERT_EQ(in.ReadTag(), 2U << 3 | 2);
  ASSERT_TRUE(in.ReadVarint32(&length) && in.ReadString(&message, static_cast<int>(length)));
  EXPECT_EQ(message, refusal.text);
  ASSERT_EQ(in.ReadTag(), 3U << 3 | 2);
  ASSERT_TRUE(in.ReadVarint32(&length) && in.ReadString(&packed, static_cast<int>(length)));
  EXPECT_EQ(in.ReadTag(), 0U);
  google::protobuf::Any any;
  v1::ErrorDetail detail;
  ASSERT_TRUE(any.ParseFromString(packed) && any.UnpackTo(&detail));
  EXPECT_EQ(detail.reason(), v1::ErrorDetail::NOT_LEADER);
  EXPECT_EQ(detail.leader_id(), 3U);
  EXPECT_EQ(detail.leader_address(), "h:1");
  EXPECT_EQ(detail.cause(), v1::CAUSE_NOT_LEADER);
  EXPECT_EQ(detail.effect(), v1::EFFECT_NOT_APPLIED);
}

TEST(Refusals, DoNotDenyAnAppliedCommand) {
  RpcError error = Draining();
  const rpc::RpcStatus status = AsPossiblyApplied(StatusOf(error));
  error.effect = rpc::Effect::kPossiblyApplied;
  EXPECT_EQ(status.effect, error.effect);
  EXPECT_EQ(status.trailers, StatusOf(error).trailers);
}

}  // namespace
}  // namespace firn::server::rpc_error_test

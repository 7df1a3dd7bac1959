// SPDX-License-Identifier: Apache-2.0
#include "server/firn/write_validation.h"

#include <gtest/gtest.h>

#include "server/firn/database_validation.h"
#include "wal/operations.h"

namespace firn::server::write_validation_test {
namespace {

Limits SmallLimits() {
  Limits limits;
  limits.key_bytes_max = 8;
  limits.value_bytes_max = 16;
  limits.batch_operations_max = limits.write_operations_max = 3;
  limits.batch_bytes_max = 64;
  return limits;
}

std::string TextOf(const WriteOrError& validated) {
  const auto* refusal = std::get_if<RpcError>(&validated);
  return refusal == nullptr ? "" : refusal->text;
}

std::vector<std::string> OperationsOf(const WriteOrError& validated) {
  std::vector<std::string> shown;
  VisitOperations(std::get<ValidatedWrite>(validated).operations,
                  [&](const BatchOperation& operation) -> Result<void> {
                    shown.push_back(std::string(operation.kind == Kind::kPut ? "put " : "del ") +
                                    std::string(operation.key) + " " +
                                    std::string(operation.value));
                    return {};
                  })
      .value();
  return shown;
}

TEST(ValidatedWrite, PutEncodesOneOperation) {
  v1::PutRequest request;
  request.set_key("k");
  request.set_value("v");
  const WriteOrError validated = Validate(request, SmallLimits());
  EXPECT_EQ(OperationsOf(validated), std::vector<std::string>{"put k v"});
  EXPECT_EQ(std::get<ValidatedWrite>(validated).tag, RequestTag{});
}

TEST(ValidatedWrite, RejectsInvalidKeys) {
  v1::PutRequest request;
  EXPECT_EQ(TextOf(Validate(request, SmallLimits())), "the key is empty: use at least one byte");
  request.set_key("nine byte");
  EXPECT_EQ(TextOf(Validate(request, SmallLimits())), "key of 9 bytes exceeds the limit of 8");
  request.set_key("\xff\xff\xff\xff");
  EXPECT_NE(TextOf(Validate(request, SmallLimits())).find("ff ff ff ff"), std::string::npos);
  request.set_key("\xff\xff\xff");
  EXPECT_EQ(TextOf(Validate(request, SmallLimits())), "");
}

TEST(ValidatedWrite, RefusesValuesAboveTheLimit) {
  v1::PutRequest request;
  request.set_key("k");
  request.set_value(std::string(16, 'v'));
  EXPECT_EQ(TextOf(Validate(request, SmallLimits())), "");
  request.set_value(std::string(17, 'v'));
  EXPECT_EQ(TextOf(Validate(request, SmallLimits())),
            "value of 17 bytes exceeds the limit of 16; split it");
}

TEST(ValidatedWrite, RejectsPartialRequestId) {
  v1::DeleteRequest request;
  request.set_key("k");
  request.mutable_request_id();
  EXPECT_EQ(std::get<ValidatedWrite>(Validate(request, SmallLimits())).tag, RequestTag{});
  request.mutable_request_id()->set_session(5);
  EXPECT_NE(TextOf(Validate(request, SmallLimits())), "");
  request.mutable_request_id()->set_sequence(9);
  EXPECT_EQ(std::get<ValidatedWrite>(Validate(request, SmallLimits())).tag,
            (RequestTag{.session = 5, .sequence = 9}));
  request.mutable_request_id()->set_session(0);
  EXPECT_NE(TextOf(Validate(request, SmallLimits())), "");
}

TEST(ValidatedWrite, BatchPreservesOrder) {
  v1::BatchWriteRequest request;
  request.add_operations()->mutable_put()->set_key("a");
  request.add_operations()->mutable_delete_()->set_key("b");
  EXPECT_EQ(OperationsOf(Validate(request, SmallLimits())),
            (std::vector<std::string>{"put a ", "del b "}));
}

TEST(ValidatedWrite, RejectsEmptyOversizedOrIncompleteBatch) {
  v1::BatchWriteRequest request;
  EXPECT_NE(TextOf(Validate(request, SmallLimits())).find("empty"), std::string::npos);
  request.add_operations()->mutable_delete_()->set_key("a");
  request.add_operations();
  EXPECT_EQ(TextOf(Validate(request, SmallLimits())),
            "operation 1: neither a put nor a delete: set one");
  request.mutable_operations(1)->mutable_put()->set_key("b");
  request.mutable_operations(1)->mutable_put()->set_value(std::string(99, 'v'));
  EXPECT_NE(TextOf(Validate(request, SmallLimits())).find("split it"), std::string::npos);
  request.mutable_operations(1)->mutable_put()->clear_value();
  request.add_operations()->mutable_delete_()->set_key("c");
  EXPECT_EQ(TextOf(Validate(request, SmallLimits())), "");
  request.add_operations()->mutable_delete_()->set_key("d");
  EXPECT_EQ(
      TextOf(Validate(request, SmallLimits())),
      "batch of 4 operations exceeds the limit of 3; split it, or raise --batch-operations-max");
}

TEST(ValidatedWrite, CompareAndSetRequiresConditionAndUpdate) {
  v1::CompareAndSetRequest request;
  request.set_key("k");
  EXPECT_NE(TextOf(Validate(request, SmallLimits())).find("no condition"), std::string::npos);
  request.set_absent(false);
  EXPECT_NE(TextOf(Validate(request, SmallLimits())).find("absent is false"), std::string::npos);
  request.set_revision(0);
  EXPECT_NE(TextOf(Validate(request, SmallLimits())).find("revision is 0"), std::string::npos);
  request.set_value("old");
  EXPECT_NE(TextOf(Validate(request, SmallLimits())).find("no update"), std::string::npos);
  request.set_delete_(false);
  EXPECT_NE(TextOf(Validate(request, SmallLimits())).find("delete is false"), std::string::npos);
  request.set_delete_(true);
  const WriteOrError validated = Validate(request, SmallLimits());
  EXPECT_EQ(OperationsOf(validated), std::vector<std::string>{"del k "});
  const Condition& condition = std::get<ValidatedWrite>(validated).condition;
  EXPECT_EQ(condition.kind, Condition::Kind::kValue);
  EXPECT_EQ(condition.key, "k");
  EXPECT_EQ(condition.value, "old");
}

TEST(ValidatedWrite, CloseSessionRequiresSessionId) {
  v1::CloseSessionRequest request;
  EXPECT_NE(TextOf(Validate(request, SmallLimits())), "");
  request.set_session(7);
  const WriteOrError validated = Validate(request, SmallLimits());
  EXPECT_EQ(std::get<ValidatedWrite>(validated).AsCommand({}).kind, Command::Kind::kCloseSession);
  EXPECT_EQ(std::get<ValidatedWrite>(validated).AsCommand({}).tag.session, 7U);
}

TEST(Answers, FailedConditionIsErrorExceptForCompareAndSet) {
  const Outcome failed{.code = Outcome::Code::kConditionFailed, .revision = 12};
  v1::CompareAndSetResponse compared;
  EXPECT_FALSE(Answer(failed, compared).has_value());
  EXPECT_FALSE(compared.applied());
  EXPECT_EQ(compared.revision(), 12U);
  v1::PutResponse put;
  ASSERT_TRUE(Answer(failed, put).has_value());  // Reused a CompareAndSet's request id.
  EXPECT_EQ(Answer(failed, put)->code, rpc::RpcCode::kInvalidArgument);
  EXPECT_FALSE(Answer({.code = Outcome::Code::kApplied, .revision = 13}, put).has_value());
  EXPECT_EQ(put.revision(), 13U);
}

TEST(RpcErrorOf, DoesNotBlameTheDiskForAShortageOfDescriptors) {
  const Error error{ErrorCode::kNoSpace, "open 000007.log: too many open files"};
  EXPECT_EQ(RpcErrorOf(error).text,
            "out of file descriptors: open 000007.log: too many open files; try another node, and "
            "raise this one's open file limit (ulimit -n)");
}

TEST(CommitValidation, RefusesAnExpiryThatOnlyTheClustersTimeHasPassed) {
  const auto is_refused = [](std::uint64_t expires_at_ms, UnixTime ahead) {
    v1::CommitRequest request;
    request.add_mutations()->mutable_put();
    request.mutable_mutations(0)->set_expires_at_ms(expires_at_ms);
    return CheckExpiryTimes(request, UnixTime{90'000}, [ahead] { return ahead; }).has_value();
  };
  EXPECT_FALSE(is_refused(30'000, UnixTime{60'000}));
  EXPECT_TRUE(is_refused(30'001, UnixTime{60'000}));
  EXPECT_TRUE(is_refused(90'000, UnixTime{60'000}));
  EXPECT_FALSE(is_refused(90'001, UnixTime{60'000}));
  EXPECT_FALSE(is_refused(90'000, UnixTime{100}));
}

}  // namespace
}  // namespace firn::server::write_validation_test

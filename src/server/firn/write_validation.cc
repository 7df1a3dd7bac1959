// SPDX-License-Identifier: Apache-2.0
#include "server/firn/write_validation.h"

#include <string>
#include <string_view>
#include <utility>

#include "base/coding.h"
#include "limits/limit.h"
#include "replica/types/command.h"
#include "replica/types/wide_commits.h"
#include "rpc/deferred_list.h"
#include "server/firn/request_range.h"
#include "wal/operations.h"

namespace firn::server {

namespace {

std::optional<RpcError> AddPut(std::string_view key, std::string_view value, const Limits& limits,
                               std::string& operations) {
  if (auto error = CheckKey(key, limits)) {
    return error;
  }
  if (auto error = CheckValue(value, limits)) {
    return error;
  }
  EncodePut(operations, key, value);
  return std::nullopt;
}

std::optional<RpcError> AddDelete(std::string_view key, const Limits& limits,
                                  std::string& operations) {
  if (auto error = CheckKey(key, limits)) {
    return error;
  }
  EncodeDelete(operations, key);
  return std::nullopt;
}

std::optional<RpcError> AddOperation(const v1::Operation& operation, const Limits& limits,
                                     std::string& operations) {
  switch (operation.operation_case()) {
    case v1::Operation::kPut:
      return AddPut(operation.put().key(), operation.put().value(), limits, operations);
    case v1::Operation::kDelete: return AddDelete(operation.delete_().key(), limits, operations);
    case v1::Operation::OPERATION_NOT_SET: break;
  }
  return InvalidRequest("neither a put nor a delete: set one");
}

std::variant<Condition, RpcError> ConditionOf(const v1::CompareAndSetRequest& request,
                                              const Limits& limits) {
  switch (request.expected_case()) {
    case v1::CompareAndSetRequest::kAbsent:
      if (!request.absent()) {
        return InvalidRequest("expected.absent is false: expect a value or a revision instead");
      }
      return Condition{.kind = Condition::Kind::kAbsent, .key = request.key()};
    case v1::CompareAndSetRequest::kValue:
      if (auto error = CheckValue(request.value(), limits)) {
        return *std::move(error);
      }
      return Condition{
          .kind = Condition::Kind::kValue, .key = request.key(), .value = request.value()};
    case v1::CompareAndSetRequest::kRevision:
      if (request.revision() == 0) {
        return InvalidRequest(
            "expected.revision is 0: revisions start at 1; use absent for a missing key");
      }
      return Condition{
          .kind = Condition::Kind::kRevision, .key = request.key(), .revision = request.revision()};
    case v1::CompareAndSetRequest::EXPECTED_NOT_SET: break;
  }
  return InvalidRequest("no condition: set absent, value or revision, or use Put");
}

}  // namespace

std::optional<RpcError> CheckValue(std::string_view value, const Limits& limits) {
  if (value.size() > limits.value_bytes_max) {
    return OverLimit(Limit::kWriteSize, "value of " + std::to_string(value.size()) +
                                            " bytes exceeds the limit of " +
                                            std::to_string(limits.value_bytes_max) + "; split it");
  }
  return std::nullopt;
}

// Deduplication needs both session and sequence, so setting only one is an error.
WriteOrError WithRequestId(const v1::RequestId& id, ValidatedWrite validated) {
  if ((id.session() == 0) != (id.sequence() == 0)) {
    return InvalidRequest("request id with session " + std::to_string(id.session()) +
                          " and sequence " + std::to_string(id.sequence()) +
                          ": set both to nonzero values, or omit the id");
  }
  validated.tag = {.session = id.session(), .sequence = id.sequence()};
  return validated;
}

std::optional<RpcError> CheckKey(std::string_view key, const Limits& limits) {
  if (key.empty()) {
    return InvalidRequest("the key is empty: use at least one byte");
  }
  if (key.size() > limits.key_bytes_max) {
    return OverLimit(Limit::kKeySize, "key of " + std::to_string(key.size()) +
                                          " bytes exceeds the limit of " +
                                          std::to_string(limits.key_bytes_max));
  }
  if (key.starts_with(kReservedPrefix)) {
    return InvalidRequest("the key prefix ff ff ff ff is reserved: choose another key",
                          rpc::Cause::kReservedKey);
  }
  return std::nullopt;
}

std::size_t WriteOperationsMax(const Limits& limits) {
  return limits.write_operations_max != 0 ? limits.write_operations_max : kWideOperationsMax;
}

std::string AdviceForOperations(const Limits& limits) {
  return WriteOperationsMax(limits) < kWideOperationsMax
             ? "; split it, or raise --batch-operations-max"
             : "; split it";
}

RpcError MalformedElement(const google::protobuf::Message& request) {
  RpcError error = InvalidRequest(rpc::MalformedRequest(*request.GetDescriptor()).message);
  error.code = rpc::RpcCode::kInternal;
  return error;
}

WriteOrError Validate(const v1::PutRequest& request, const Limits& limits) {
  ValidatedWrite validated;
  if (auto error = AddPut(request.key(), request.value(), limits, validated.operations)) {
    return *std::move(error);
  }
  return WithRequestId(request.request_id(), std::move(validated));
}

WriteOrError Validate(const v1::DeleteRequest& request, const Limits& limits) {
  ValidatedWrite validated;
  if (auto error = AddDelete(request.key(), limits, validated.operations)) {
    return *std::move(error);
  }
  return WithRequestId(request.request_id(), std::move(validated));
}

WriteOrError Validate(const v1::DeleteRangeRequest& request, const Limits& limits) {
  if (request.end().empty()) {
    return InvalidRequest(
        "the range has no end: set it, or pass ff ff ff ff to delete through the last key");
  }
  if (auto error = CheckBoundSizes(request, limits.key_bytes_max, "range")) {
    return *std::move(error);
  }
  if (auto error = request.start().empty() ? std::nullopt : CheckKey(request.start(), limits)) {
    return *std::move(error);
  }
  const RequestRange range(request.start(), request.end());
  if (range.upper < range.lower) {
    return InvalidRequest("the range ends before it starts: swap start and end");
  }
  ValidatedWrite validated{.kind = Command::Kind::kDeleteRange};
  EncodeRangeDelete(validated.operations, range.lower, range.upper);
  return WithRequestId(request.request_id(), std::move(validated));
}

WriteOrError Validate(const v1::BatchWriteRequest& request, const Limits& limits) {
  const rpc::DeferredElements deferred(request);
  const std::size_t count = static_cast<std::size_t>(request.operations_size()) + deferred.Count();
  if (count == 0) {
    return InvalidRequest("the batch is empty: add at least one operation");
  }
  if (count > WriteOperationsMax(limits)) {
    return OverLimit(Limit::kOperations,
                     "batch of " + std::to_string(count) + " operations exceeds the limit of " +
                         std::to_string(WriteOperationsMax(limits)) + AdviceForOperations(limits));
  }
  // The client did not send the tag and the length with which a deferred list is attached.
  const std::size_t bytes =
      request.ByteSizeLong() - (deferred.empty() ? 0 : 1 + VarintBytes(deferred.bytes()));
  if (bytes > limits.batch_bytes_max) {
    return OverLimit(Limit::kWriteSize,
                     "batch of " + std::to_string(bytes) + " bytes exceeds the limit of " +
                         std::to_string(limits.batch_bytes_max) + kAdviceForBytes);
  }
  ValidatedWrite validated;
  validated.operations.reserve(bytes);
  std::optional<RpcError> error;
  std::size_t index = 0;
  const auto add = [&](const v1::Operation& operation) {
    error = AddOperation(operation, limits, validated.operations);
    index += error ? 0 : 1;
    return !error;
  };
  if (!rpc::VisitElements(request, request.operations(), add)) {
    return MalformedElement(request);
  }
  if (error) {
    error->text = "operation " + std::to_string(index) + ": " + error->text;
    return *std::move(error);
  }
  return WithRequestId(request.request_id(), std::move(validated));
}

WriteOrError Validate(const v1::CompareAndSetRequest& request, const Limits& limits) {
  if (auto error = CheckKey(request.key(), limits)) {
    return *std::move(error);
  }
  auto condition = ConditionOf(request, limits);
  if (auto* error = std::get_if<RpcError>(&condition)) {
    return std::move(*error);
  }
  ValidatedWrite validated;
  validated.condition = std::get<Condition>(condition);
  switch (request.update_case()) {
    case v1::CompareAndSetRequest::kNewValue:
      if (auto error = AddPut(request.key(), request.new_value(), limits, validated.operations)) {
        return *std::move(error);
      }
      break;
    case v1::CompareAndSetRequest::kDelete:
      if (!request.delete_()) {
        return InvalidRequest("update.delete is false: set new_value instead");
      }
      EncodeDelete(validated.operations, request.key());
      break;
    case v1::CompareAndSetRequest::UPDATE_NOT_SET:
      return InvalidRequest("no update: set new_value or delete");
  }
  return WithRequestId(request.request_id(), std::move(validated));
}

WriteOrError Validate(const v1::OpenSessionRequest&, const Limits&) {
  return ValidatedWrite{.kind = Command::Kind::kOpenSession};
}

WriteOrError Validate(const v1::CloseSessionRequest& request, const Limits&) {
  if (request.session() == 0) {
    return InvalidRequest("session 0 is invalid: pass the id that OpenSession returned");
  }
  return ValidatedWrite{.kind = Command::Kind::kCloseSession,
                        .tag = {.session = request.session()}};
}

}  // namespace firn::server

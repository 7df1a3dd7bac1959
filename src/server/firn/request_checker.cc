// SPDX-License-Identifier: Apache-2.0
#include "server/firn/request_checker.h"

#include "db/read/scan_bounds.h"
#include "format/keyspace_row.h"
#include "limits/limit.h"
#include "replica/types/database_commands.h"
#include "rpc/deferred_list.h"
#include "server/firn/write_validation.h"

namespace firn::server {
namespace {

constexpr const char* kNoKeyspaceId =
    "no keyspace: set it, to an empty KeyspaceId for the default keyspace";
constexpr const char* kUpgradeAdvice = ", which this member does not know: upgrade it";

// Returns the first possible key at or after `bound`, or nullopt if there is none.
std::optional<std::string_view> RoundUpToKey(std::string_view bound, std::size_t key_bytes_max,
                                             PrefixEnds& ends) {
  if (bound.size() <= key_bytes_max) {
    return bound;
  }
  ScanBounds bounds = BoundsOf({.prefix = std::string(bound.substr(0, key_bytes_max))}).value();
  if (!bounds.upper) {
    return std::nullopt;
  }
  return ends.emplace_front(*std::move(bounds.upper));
}

}  // namespace

RequestChecker::RequestChecker(const google::protobuf::Message& request, const Limits& limits,
                               bool may_have_unknown_fields)
    : limits_(limits) {
  if (may_have_unknown_fields) {
    CheckFieldsAreKnown(request);
  }
}

void RequestChecker::Refuse(const std::string& text, rpc::Cause cause) {
  if (!error_) {
    error_ = InvalidRequest(
        list_ == nullptr ? text : list_ + (" " + std::to_string(index_)) + ": " + text, cause);
  }
}

void RequestChecker::CheckOwnFieldsAreKnown(const google::protobuf::Message& message) {
  if (const auto& unknown = message.GetReflection()->GetUnknownFields(message);
      unknown.field_count() > (rpc::DeferredElements(message).empty() ? 0 : 1)) {
    Refuse(std::string(message.GetDescriptor()->full_name()) + " has field " +
               std::to_string(unknown.field(0).number()) + kUpgradeAdvice,
           rpc::Cause::kUnsupported);
  }
}

void RequestChecker::CheckFieldsAreKnown(const google::protobuf::Message& message) {
  using Field = google::protobuf::FieldDescriptor;
  const google::protobuf::Descriptor& type = *message.GetDescriptor();
  const google::protobuf::Reflection& fields = *message.GetReflection();
  CheckOwnFieldsAreKnown(message);
  for (int i = 0; i < type.field_count() && !error_; ++i) {
    const Field* field = type.field(i);
    const Field::Type kind = field->type();
    if (kind == Field::TYPE_ENUM) {
      const int value = fields.GetEnumValue(message, field);
      if (value != 0 && field->enum_type()->FindValueByNumber(value) == nullptr) {
        Refuse(std::string(field->full_name()) + " is " + std::to_string(value) + kUpgradeAdvice,
               rpc::Cause::kUnsupported);
      }
    } else if (kind == Field::TYPE_MESSAGE && field->is_repeated()) {
      for (int at = 0, count = fields.FieldSize(message, field); at < count; ++at) {
        CheckFieldsAreKnown(fields.GetRepeatedMessage(message, field, at));
      }
    } else if (kind == Field::TYPE_MESSAGE && fields.HasField(message, field)) {
      CheckFieldsAreKnown(fields.GetMessage(message, field));
    }
  }
}

void RequestChecker::CheckName(std::string_view name) {
  if (name.size() > kKeyspaceNameBytesMax && !error_) {
    NoteLimitReached(Limit::kKeySize);
    Refuse("keyspace name of " + std::to_string(name.size()) + " bytes exceeds the limit of " +
               std::to_string(kKeyspaceNameBytesMax),
           CauseOf(Limit::kKeySize));
  }
}

void RequestChecker::CheckKeyspace(const v1::KeyspaceId& id) {
  CheckName(id.name());
  Require(id.name().empty() == (id.number() == kDefaultKeyspace) && id.number() < kChangesNumber,
          "malformed keyspace: pass the name and the number that the Keyspace call returned");
  if (id.number() != kDefaultKeyspace &&
      keyspaces_.try_emplace(id.number(), id.name()).first->second != id.name()) {
    Refuse("keyspace " + std::to_string(id.number()) +
           " has two names in this request: open both again");
  }
}

void RequestChecker::CheckRange(const v1::KeyRange& range) {
  Require(range.has_end() || range.to_last_key(), "the range has no end: set end or to_last_key");
  Require(!range.has_end() || range.start() <= range.end(),
          "the range ends before it starts: swap start and end");
}

std::size_t RequestChecker::KeyBytesMaxOf(const Span& span) const {
  return limits_.key_bytes_max - (span.keyspace != kDefaultKeyspace ? kKeyspacePrefixBytes : 0);
}

void RequestChecker::CheckKeys(const Span& span) {
  if (error_) {
    return;
  }
  const bool is_named = span.keyspace != kDefaultKeyspace;
  const std::size_t bytes = std::max(span.start.size(), span.end.value_or("").size());
  // A bound may be the successor of the longest key.
  const std::size_t bytes_max = KeyBytesMaxOf(span) + (span.is_range ? 1 : 0);
  if (!is_named && !span.is_range) {
    if (const std::optional<RpcError> refusal = CheckKey(span.start, limits_)) {
      Refuse(refusal->text, refusal->cause);
    }
  } else if (bytes > bytes_max) {
    NoteLimitReached(Limit::kKeySize);
    Refuse((span.is_range ? "bound of " : "key of ") + std::to_string(bytes) +
               " bytes exceeds the limit of " + std::to_string(bytes_max) +
               (is_named ? " in a named keyspace" : ""),
           CauseOf(Limit::kKeySize));
  }
}

Span RequestChecker::CheckSpan(const v1::Span& message, PrefixEnds& ends) {
  Require(message.keys_case() != v1::Span::KEYS_NOT_SET, "no keys: set a key, a range or a prefix");
  Require(message.has_keyspace(), kNoKeyspaceId);
  CheckKeyspace(message.keyspace());
  if (message.has_range()) {
    CheckRange(message.range());
  }
  const Span span = SpanOf(message, ends);
  CheckKeys(span);
  return span;
}

Span RequestChecker::CheckSpan(const v1::Mutation& message, PrefixEnds& ends) {
  Require(message.operation_case() != v1::Mutation::OPERATION_NOT_SET,
          "no operation: set put, delete, delete_range, add or append");
  Require(message.has_keyspace(), kNoKeyspaceId);
  CheckKeyspace(message.keyspace());
  if (message.has_delete_range()) {
    CheckRange(message.delete_range());
  }
  const Span span = SpanOf(message);
  CheckKeys(span);
  if (!span.is_range) {
    return span;
  }
  const auto start = RoundUpToKey(span.start, KeyBytesMaxOf(span), ends);
  const auto end = span.end ? RoundUpToKey(*span.end, KeyBytesMaxOf(span), ends) : std::nullopt;
  return start ? Span::Range(span.keyspace, *start, end) : Span::Range(span.keyspace, "", "");
}

}  // namespace firn::server

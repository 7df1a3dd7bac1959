// SPDX-License-Identifier: Apache-2.0
#include "server/firn/span_messages.h"

#include <optional>
#include <utility>

#include "db/read/scan_bounds.h"

namespace firn::server {
namespace {

Span SpanOfRange(std::uint32_t keyspace, const v1::KeyRange& range) {
  return Span::Range(keyspace, range.start(),
                     range.has_end() ? std::optional<std::string_view>(range.end()) : std::nullopt);
}

}  // namespace

Span SpanOf(const v1::Span& message, PrefixEnds& ends) {
  const std::uint32_t keyspace = message.keyspace().number();
  if (message.has_key()) {
    return Span::Key(keyspace, message.key());
  }
  if (!message.has_prefix()) {
    return SpanOfRange(keyspace, message.range());
  }
  Span span = Span::Range(keyspace, message.prefix(), std::nullopt);
  if (ScanBounds bounds = BoundsOf({.prefix = message.prefix()}).value(); bounds.upper) {
    span.end = ends.emplace_front(*std::move(bounds.upper));
  }
  return span;
}

Span SpanOf(const v1::Mutation& message) {
  const std::uint32_t keyspace = message.keyspace().number();
  switch (message.operation_case()) {
    case v1::Mutation::kPut: return Span::Key(keyspace, message.put().key());
    case v1::Mutation::kDelete: return Span::Key(keyspace, message.delete_().key());
    case v1::Mutation::kAdd: return Span::Key(keyspace, message.add().key());
    case v1::Mutation::kAppend: return Span::Key(keyspace, message.append().key());
    case v1::Mutation::kDeleteRange:
    case v1::Mutation::OPERATION_NOT_SET: break;
  }
  return SpanOfRange(keyspace, message.delete_range());
}

void SetRange(const Span& span, v1::KeyRange& message) {
  message.set_start(std::string(span.start));
  span.end ? message.set_end(std::string(*span.end)) : message.set_to_last_key(true);
}

void SetKeyspaceId(std::string_view name, std::uint32_t number, v1::KeyspaceId& message) {
  message.set_name(std::string(name));
  message.set_number(number);
}

}  // namespace firn::server

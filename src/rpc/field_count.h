// SPDX-License-Identifier: Apache-2.0
//
// Counts the fields of a request before it is parsed. Two bytes on the wire can become an object of
// a hundred, so a limit on the size alone does not bound what parsing takes. Counting skips the
// contents of strings and stops at the first excess. Pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "rpc/rpc_status.h"

namespace google::protobuf {
class Descriptor;
}

namespace firn::rpc {

// The memory that parsing takes for one field, besides the contents of a string.
inline constexpr std::size_t kParsedFieldBytes = 128;
// Bounds the time for which one request occupies a thread.
inline constexpr std::size_t kRequestFieldsMax = 500'000;

// A repeated message field of the request that may be too long to parse at once (deferred_list.h).
struct DeferredList {
  int field_number = 0;  // 0: none.
  std::size_t length_max = 0;
  RpcStatus refusal{};
};

// A method's limit on the elements of each repeated field, at any depth.
struct ListLimit {
  std::size_t length_max = SIZE_MAX;
  RpcStatus refusal{};
  DeferredList deferred{};
};

struct FieldLimits {
  const ListLimit& list;
  std::size_t budget_bytes;  // The limit of the RequestBudget.

  // The most fields in a request, including nested and unknown ones and the elements of lists.
  std::size_t FieldsMax() const;
};

struct FieldCount {
  std::size_t fields = 0;
  RpcStatus status{};  // Unless this is OK, the request must not be parsed.
  // If true, the schema has every field and enum value. If false, it may still have them.
  bool are_all_known = false;
};

FieldCount CountFields(std::string_view message, const google::protobuf::Descriptor& type,
                       const FieldLimits& limits);
// Takes any number of concatenated values, and leaves syntax errors to the parser.
FieldCount CountJsonFields(std::string_view json, const FieldLimits& limits);

RpcStatus MalformedRequest(const google::protobuf::Descriptor& type);

}  // namespace firn::rpc

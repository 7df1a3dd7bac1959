// SPDX-License-Identifier: Apache-2.0
//
// Checks the parts that the requests of DatabaseService share. Like a Decoder, it keeps the first
// error, and its results mean nothing after that. Takes untrusted input.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "firn/v1/database.pb.h"
#include "server/config/limits.h"
#include "server/firn/span_messages.h"
#include "server/member/rpc_error.h"

namespace firn::server {

// Saturates.
inline std::chrono::milliseconds MillisecondsOf(std::uint64_t count) {
  return std::chrono::milliseconds(std::min<std::uint64_t>(count, INT64_MAX));
}

// The named keyspaces of a request, by number.
using KeyspaceNames = std::map<std::uint32_t, std::string_view>;

class RequestChecker {
 public:
  // Refuses unknown fields and enum values, at any depth. The search takes longer than parsing, so
  // frequent calls pass CallContext::MayHaveUnknownFields.
  RequestChecker(const google::protobuf::Message& request, const Limits& limits,
                 bool may_have_unknown_fields = true);

  const std::optional<RpcError>& error() const { return error_; }
  // Later errors start with this, as in "query 3: ".
  void SetPlace(const char* list, std::size_t index) {
    list_ = list;
    index_ = index;
  }
  void Refuse(const std::string& text, rpc::Cause cause = rpc::Cause::kInvalidRequest);
  void Require(bool holds, const char* text) {
    if (!holds) {
      Refuse(text);
    }
  }

  // The constructor does this for the request, but not for the elements of a deferred list.
  void CheckFieldsAreKnown(const google::protobuf::Message& message);
  // The same, without looking into nested messages.
  void CheckOwnFieldsAreKnown(const google::protobuf::Message& message);
  void CheckName(std::string_view name);
  void CheckKeyspace(const v1::KeyspaceId& id);
  Span CheckSpan(const v1::Span& message, PrefixEnds& ends);
  // No bound of the result is longer than a key, because the store keeps those of a range delete.
  Span CheckSpan(const v1::Mutation& message, PrefixEnds& ends);
  // Returns those that were checked since the last call.
  KeyspaceNames TakeKeyspaces() { return std::exchange(keyspaces_, {}); }

 private:
  void CheckRange(const v1::KeyRange& range);
  void CheckKeys(const Span& span);
  std::size_t KeyBytesMaxOf(const Span& span) const;

  const Limits& limits_;
  const char* list_ = nullptr;
  std::size_t index_ = 0;
  KeyspaceNames keyspaces_;
  std::optional<RpcError> error_;
};

}  // namespace firn::server

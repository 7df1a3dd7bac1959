// SPDX-License-Identifier: Apache-2.0
//
// The text and the cause that a call reports if it fails now. It keeps a node's reason for pushing
// back (overload, full disk), or for being passed over, even if a later attempt gets no response.
// Not thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "client/calls/retry_policy.h"

namespace firn::client {

class LastError {
 public:
  void Set(std::string text, rpc::Cause cause = rpc::Cause::kUnspecified) {
    text_ = std::move(text);
    cause_ = cause;
  }
  void OnAttempt(const std::string& endpoint, const Attempt& attempt, const Diagnosis& diagnosis);
  // For a node whose cluster shares no data with `own_cluster`.
  void OnUnrelatedNode(const std::string& endpoint, const Attempt& attempt,
                       std::uint64_t own_cluster);

  const std::string& text() const { return text_; }  // Empty before any failure.
  rpc::Cause cause() const { return cause_; }

 private:
  std::string text_;
  rpc::Cause cause_ = rpc::Cause::kUnspecified;
  std::string lasting_text_;
  rpc::Cause lasting_cause_ = rpc::Cause::kUnspecified;
};

}  // namespace firn::client

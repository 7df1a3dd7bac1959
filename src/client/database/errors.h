// SPDX-License-Identifier: Apache-2.0
//
// Turns the failures of calls into the library's errors.
#pragma once

#include "client/calls/failure.h"
#include "client/calls/retry_loop.h"
#include "client/calls/transport.h"
#include "firn/result.h"

namespace firn::client {

// Follows the failed attempts of one call, because a FailureKind is coarser than an ErrorCode.
class CallErrors {
 public:
  explicit CallErrors(bool is_write) : is_write_(is_write) {}

  // See CallSpec::review.
  void Review(const Attempt& attempt, Diagnosis& diagnosis);
  Error ErrorOf(const Failure& failure) const;

 private:
  ErrorCode CodeOf(const Failure& failure) const;

  const bool is_write_;
  rpc::RpcCode code_ = rpc::RpcCode::kOk;
  Reason reason_ = Reason::kUnspecified;
  int damaged_reads_ = 0;
};

// Explains why no address of a URL has answered.
Error ConnectErrorOf(const Failure& failure, bool has_tls);

Error ClosedError();

// Names the member whose response could not be decoded.
template <typename T>
Result<T> FromMember(const RetryLoop::Answer& answer, Result<T> decoded) {
  if (!decoded) {
    return Error{decoded.error().code, answer.endpoint + ": " + decoded.error().context};
  }
  return decoded;
}

}  // namespace firn::client

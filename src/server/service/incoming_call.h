// SPDX-License-Identifier: Apache-2.0
//
// What is known of a call before its first request, over gRPC or JSON. Constant during the call.
#pragma once

#include <string_view>

#include "server/access/credentials.h"
#include "server/service/bound_method.h"

namespace firn::server {

class IncomingCall {
 public:
  virtual ~IncomingCall() = default;

  const BoundMethod& method() const { return method_; }
  // Returns the first metadata or header value for the lower-case `name`, or "". Clients control
  // these values, so use the credentials for identity.
  virtual std::string_view Metadata(std::string_view name) const = 0;
  virtual Credentials GetCredentials() const = 0;
  // Every call asks for this, so a busy transport answers without copying the credentials.
  virtual bool IsTrusted() const { return GetCredentials().is_trusted; }

 protected:
  explicit IncomingCall(const BoundMethod& method) : method_(method) {}

 private:
  const BoundMethod& method_;
};

}  // namespace firn::server

// SPDX-License-Identifier: Apache-2.0
//
// HTTP messages as handlers see them.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "net/trust.h"

namespace firn::rpc {

class BodyCharge;

struct HttpRequest {
  std::string method{};
  std::string path{};   // As sent, without scheme, host and query.
  std::string query{};  // What follows the question mark.
  std::vector<std::pair<std::string, std::string>> headers{};  // Names in lower case.
  std::string body{};
  // Counts the body against the node's request budget for as long as the request exists.
  std::shared_ptr<BodyCharge> charge{};  // Null without a body or a budget.

  // The client's identity. Only the transport sets these.
  std::string certificate_name{};  // Common name of the verified client certificate; empty: none.
  std::string address{};           // Client address, without the port.
  bool has_certificate = false;    // A verified one, even if it names no user.
  net::Trust trust = net::Trust::kNone;

  // Returns the first value for the lower-case `name`, or "" if absent.
  std::string_view Header(std::string_view name) const {
    for (const auto& [each, value] : headers) {
      if (each == name) {
        return value;
      }
    }
    return {};
  }
};

struct HttpResponse {
  int status = 200;
  std::string type = "application/json";
  std::string body{};
};

}  // namespace firn::rpc

// SPDX-License-Identifier: Apache-2.0
//
// Options for a client and for a call.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/backoff.h"
#include "client/calls/routes.h"
#include "client/calls/tokens.h"
#include "firn/result.h"

namespace firn::client {

class RetryLoop;

// The strings hold PEM data, not paths.
struct TlsOptions {
  bool is_on = false;
  std::string authorities{};  // CA certificates. Empty uses the system's trust store.
  std::string certificate{};  // Client certificate, if the cluster requires one. Needs `key`.
  std::string key{};

  friend bool operator==(const TlsOptions&, const TlsOptions&) = default;
};

struct ClientOptions {
  // "host:port" of any nodes; the client discovers the others. See ReadEndpoint for
  // other accepted forms.
  std::vector<std::string> endpoints{"127.0.0.1:7101"};
  // Covers a whole call, including retries.
  std::chrono::milliseconds timeout{10'000};
  // Whether every call gets OutgoingRequest::overtime, and not only a page.
  bool finishes_transfers = false;
  // Silence before an attempt is abandoned and another node is tried. Extended for large requests
  // and after each timeout.
  std::chrono::milliseconds attempt_timeout{2'000};
  // Calls fail once all endpoints have been unreachable for this long. With 0 they retry until
  // their deadline, and so survive a full cluster restart.
  std::chrono::milliseconds absence_timeout{0};
  // Bounds the random wait before each retry, unless the node asks for a longer one.
  ExponentialBackoff back_off{.first = std::chrono::milliseconds(20),
                              .last = std::chrono::milliseconds(500)};
  TlsOptions tls{};
  // Optional. Runs before each new connection. Its result replaces `tls` if it is usable.
  std::function<Result<TlsOptions>()> reload_tls{};
  // Auth token from `firn etcd token`, if authentication is enabled.
  std::string token{};
  // Optional; see Tokens::LogIn. Calls then carry its token, and get a new one whenever a node
  // refuses it.
  std::function<void(RetryLoop&, std::chrono::milliseconds, Tokens::Callback)> log_in{};
  // Optional. Reads a GetStatusResponse, so that the client can probe addresses; see Endpoints.
  std::function<std::optional<Routes>(const std::string& endpoint, const std::string& response)>
      read_routes{};
  // What callers use instead of `timeout` for work that grows with the data.
  std::chrono::milliseconds long_timeout = std::chrono::days(365);
};

struct CallOptions {
  std::chrono::milliseconds timeout{0};  // 0 uses the client's timeout.
  // Pins the call to this node. If empty, the call goes to the leader, if known.
  std::string endpoint{};
  // Name-value pairs sent with each attempt. A value is binary if its name ends in "-bin".
  std::vector<std::pair<std::string, std::string>> metadata{};
  // For a call with a long timeout: no retry begins later than this. 0 retries until the timeout.
  std::chrono::milliseconds retry_timeout{0};
};

}  // namespace firn::client

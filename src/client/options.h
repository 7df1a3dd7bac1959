// SPDX-License-Identifier: Apache-2.0
//
// What a client has to be told, and what it may be told for one call.
#pragma once

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "client/failure.h"

namespace firn::client {

// PEM texts, not paths.
struct TlsOptions {
  bool is_on = false;
  std::string authorities{};  // Who may vouch for nodes; empty: those that the system trusts.
  std::string certificate{};  // Of this client, with its key, where the cluster asks for one.
  std::string key{};
};

struct ClientOptions {
  // "host:port" of any nodes; others are learned from them. Also as people write them: see
  // client.h.
  std::vector<std::string> endpoints{"127.0.0.1:7101"};
  // For a whole call with all its attempts.
  std::chrono::milliseconds timeout{10'000};
  // After this long an attempt counts as lost and another node is asked. Large requests have more,
  // and so has each attempt after one that was not answered in time.
  std::chrono::milliseconds attempt_timeout{2'000};
  // When for this long nobody was there at any endpoint, calls end. 0: they go on for as long as
  // they have time, and so survive the restart of a whole cluster.
  std::chrono::milliseconds absence_timeout{0};
  BackOffLimits back_off{};
  // To each node; calls take them in turn. More than one is of use for load generators.
  int connections = 1;
  // Writes are given ids, so that a write that is sent again is applied once. Without them, a write
  // whose answer is lost ends with kUnknownOutcome at once.
  bool has_request_ids = true;
  TlsOptions tls{};
  // Of a user, where users are enabled; `firn etcd token` gets one.
  std::string token{};
};

struct CallOptions {
  std::chrono::milliseconds timeout{0};  // 0: the client's.
  // Only this node is asked, whoever leads. Empty: the leader, where one is known.
  std::string endpoint{};
  // Sent with each attempt: names and values, which are bytes where the name ends with "-bin".
  std::vector<std::pair<std::string, std::string>> metadata{};
};

struct StreamOptions {
  // For each page of the stream with all its attempts; 0: the client's. A scan may take for ever.
  std::chrono::milliseconds timeout{0};
  std::string endpoint{};  // As of a call.
  // What becomes of a stream that breaks in the middle: the state that it was reading is gone with
  // it. Without this the scan ends with kScanExpired. With it the scan goes on behind the last
  // entry in another state, so that what it yields never was in the store at one moment.
  bool may_change_state = false;
};

}  // namespace firn::client

// SPDX-License-Identifier: Apache-2.0
//
// The client's I/O interfaces: Transport makes a single attempt, and Alarms provides timers.
// Production uses gRPC (grpc_transport.h); tests use scripts and virtual time. Both are thread-safe
// and run each callback exactly once, either inline or on their own thread.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "firn/v1/kv.pb.h"
#include "rpc/rpc_status.h"

namespace firn::client {

// The result of sending a request to a node once.
struct Attempt {
  rpc::RpcCode code = rpc::RpcCode::kOk;
  std::string text{};        // Error message.
  v1::ErrorDetail detail{};  // Set if the node gave a reason for the failure.
  std::string response{};    // Set on success.
  bool is_end = false;       // The stream ended cleanly; there is no response.
  bool was_sent = true;      // False if the node was unreachable.
  bool has_begun = false;    // The node had started to respond.
  std::string endpoint{};    // The responding node, if different from the target.
};

// The parameters of one attempt.
struct OutgoingRequest {
  const char* path = "";   // Static.
  std::string endpoint{};  // "host:port"
  std::string request{};   // Serialised.
  std::chrono::milliseconds timeout{0};
  bool may_forward = false;  // A follower may forward the request to the leader.
  std::vector<std::pair<std::string, std::string>> metadata{};
};

// The responses to one request, read in order. Destruction cancels the rest.
class ResponseStream {
 public:
  virtual ~ResponseStream() = default;
  // Reads the next response or the end of the stream. Fails if nothing arrives within `timeout`.
  // Any failure ends the stream. Only one read may be in flight.
  virtual void Read(std::chrono::milliseconds timeout, std::function<void(Attempt)> done) = 0;
};

class Transport {
 public:
  virtual ~Transport() = default;
  virtual void Send(OutgoingRequest outgoing, std::function<void(Attempt)> done) = 0;
  // Starts a streaming call. Ignores `sending.timeout`; each read has its own.
  virtual std::unique_ptr<ResponseStream> Open(OutgoingRequest outgoing) = 0;
  // Makes all current and future calls fail promptly with kCancelled.
  virtual void CancelAll() = 0;
};

class Alarms {
 public:
  virtual ~Alarms() = default;
  virtual void After(std::chrono::milliseconds delay, std::function<void()> wake) = 0;
  // Makes all pending and future alarms fire promptly.
  virtual void CancelAll() = 0;
};

}  // namespace firn::client
